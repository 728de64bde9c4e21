// Restate: three servers on this machine, two synced copies of its log, and one process with the objects.

import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Bench } from '../harness/case.ts'
import type { Subject } from '../harness/compare.ts'
import type { Plan } from '../harness/drive.ts'
import type { Servers } from '../live/meshes.ts'
import { startWebClient } from '../mesh/mesh.ts'
import { Foreign, freePort, versionOf } from './foreign.ts'

export const RESTATE_HOW = 'npm install --no-save @restatedev/restate-server @restatedev/restate-sdk'

const OBJECTS = fileURLToPath(new URL('./restate/objects.cjs', import.meta.url))

export interface Restate {
  readonly version: string
  readonly servers: Servers
  /** Calls any handler of restate/objects.cjs, on that many objects in turn. */
  calls(object: string, handler: string, plan: Plan, actors: number): Subject
}

export async function startRestate(bench: Bench): Promise<Restate | undefined> {
  const program = installed()
  const version = program && versionOf(program, ['--version'])
  if (!program || !version) return undefined
  const directory = bench.directory()
  const three = () => Promise.all([0, 1, 2].map(freePort))
  const [nodes, admins, ports, objects] = await Promise.all([three(), three(), three(), freePort()])
  const servers = nodes.map((port, n) => {
    const file = join(directory, `${n}.toml`)
    writeFileSync(
      file,
      `node-name = "n${n}"
base-dir = ${JSON.stringify(directory)}
auto-provision = ${n === 0}
default-replication = 2
disable-telemetry = true
log-filter = "error"
listen-mode = "tcp"
bind-ip = "127.0.0.1"
advertised-host = "127.0.0.1"
bind-port = ${port}
metadata-client.addresses = ${JSON.stringify(nodes.map(urlOf))}
admin.bind-address = "127.0.0.1:${admins[n]}"
ingress.bind-address = "127.0.0.1:${ports[n]}"
`,
    )
    return Foreign.start(bench, program, ['-c', file, '--no-logo'])
  })
  servers.push(Foreign.start(bench, process.execPath, [OBJECTS, `${objects}`]))
  bench.teardown(() => servers.map((server) => server.kill()))
  await accepted(`${urlOf(admins[0]!)}/deployments`, {
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ uri: urlOf(objects) }),
  })
  // Enough names to reach every partition, each of which first has to find its leader.
  for (let n = 0; n < 200; n++) await accepted(`${urlOf(ports[n % 3]!)}/Counter/c${n}/increment`)
  const client = await startWebClient(bench)
  return {
    version,
    servers: { title: 'Restate', processes: servers, ports },
    calls: (object, handler, plan, actors) => ({
      name: 'Restate',
      measure: () => client.run('http2', { ...plan, ports, actors, path: `/${object}/*/${handler}` }),
      watched: [client],
      servers,
    }),
  }
}

const urlOf = (port: number): string => `http://127.0.0.1:${port}`

async function accepted(url: string, init?: RequestInit): Promise<void> {
  for (let tries = 0; tries < 90; tries++) {
    const response = await fetch(url, { method: 'POST', ...init }).catch(() => undefined)
    await response?.text()
    if (response?.ok) return
    await sleep(1000)
  }
  throw new Error(`Restate does not answer at ${url}`)
}

/** The path of its server. NODE_PATH can name another folder with its packages. */
function installed(): string | undefined {
  const { resolve } = createRequire(import.meta.url)
  try {
    resolve('@restatedev/restate-sdk')
    return resolve(`@restatedev/restate-server-${process.platform}-${process.arch}/bin/restate-server`)
  } catch {
    return undefined
  }
}
