// Has schemathesis compare a gateway with its own description: once with a budget that lets all requests through, and once
// with one that refuses most. It needs `pip install schemathesis`. Arguments are passed on:
//
//   npm run test:openapi -- --max-examples 500

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNode } from '../node/index.ts'
import { createGateway, type UserBudget } from '../node/web/http/index.ts'
import { AUTHORIZATION, described, Shelf } from '../node/web/http/test-support/described.ts'

const AMPLE: Partial<UserBudget> = { requestsPerSecond: 1e6, callMsPerSecond: 1e6, newActorsPerMinute: 1e6 }
/** The refusals of valid requests. 422, because schemathesis sends one Idempotency-Key with different arguments. */
const CONFIG = 'checks.positive_data_acceptance.expected-statuses = [200, 401, 403, 404, 409, 422, 429]'

const cwd = await mkdtemp(join(tmpdir(), 'mesh-openapi-'))
const node = await createNode({ dataDir: join(cwd, 'data'), actors: { Shelf } })
try {
  await writeFile(join(cwd, 'schemathesis.toml'), CONFIG)
  for (const budget of [AMPLE, { requestsPerSecond: 2 }]) {
    await using server = createServer()
    createGateway(node, { ...described, budget }).attach(server)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/mesh/openapi.json`
    const args = [
      'run',
      url,
      '--checks=all',
      `--header=Authorization: ${AUTHORIZATION}`,
      ...process.argv.slice(2),
    ]
    const [code] = await once(spawn('schemathesis', args, { cwd, stdio: 'inherit' }), 'exit')
    if (code !== 0) process.exitCode = 1
  }
} finally {
  await node.leave()
  await rm(cwd, { recursive: true })
}
