// `mesh node --http` as a real process.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { cli, tempDir } from './run-cli.ts'

export const ACTORS = `import { Actor, PublicError } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
export class Door extends Actor {
  static options = { isolation: 'worker', methods: { look: { read: true } } }
  look() { return 'shut' }
  open() { throw new PublicError('LOCKED', 'Knock first.', { status: 423, data: { knocks: 3 } }) }
}
`
export const GATEWAY = `export const gateway = defineGateway({
  user: () => ({ id: 'guest' }),
  actors: (expose) => ({ doors: expose(Door, { allow: () => true, methods: { look: [], open: [] } }) }),
})`

export function start(module: string, ...more: string[]) {
  const cwd = tempDir()
  writeFileSync(join(cwd, 'actors.mjs'), module)
  const flags = ['--data-dir', 'data', '--actors', 'actors.mjs', '--http', '0', ...more]
  const child = spawn(process.execPath, [join(import.meta.dirname, '../../bin/mesh.mjs'), 'node', ...flags], {
    cwd,
  })
  const closed = once(child, 'close')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await closed
  })
  let printed = ''
  const url = new Promise<string>((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        printed += text
        const found = /the gateway is at (\S+)\s/.exec(printed)
        if (found) resolve(found[1]!)
      })
  })
  return { child, dataDir: join(cwd, 'data'), url, ended: closed.then(([code]) => ({ code, printed })) }
}

const COUNTER = `import { setTimeout as sleep } from 'node:timers/promises'
import { Actor } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
export class Counter extends Actor {
  state = { count: 0 }
  add() { return ++this.state.count }
  onDeactivate() { return sleep(300) }
}
export const gateway = defineGateway({
  // The request has been accepted for a while when it calls its actor.
  user: () => sleep(100, { id: crypto.randomUUID() }),
  actors: (expose) => ({ counters: expose(Counter, { allow: () => true, methods: { add: [] } }) }),
})`

/** Stops a node under load, and expects that each request is answered or finds the port closed. */
export async function expectCleanStop(
  how: 'SIGTERM' | 'mesh leave',
  flags: readonly string[],
): Promise<void> {
  const { child, dataDir, url, ended } = start(COUNTER, ...flags)
  const address = `${await url}/counters/a/add`
  // Like a proxy, it keeps its connections, and repeats nothing.
  const agent = new Agent({ keepAlive: true })
  onTestFinished(() => agent.destroy())
  const post = () =>
    new Promise((resolve) =>
      request(address, { method: 'POST', agent }, (response) => resolve(response.resume().statusCode))
        .on('error', (error: NodeJS.ErrnoException) => resolve(error.code))
        .end(),
    )
  await Promise.all(Array.from({ length: 20 }, post))

  const stopping = how === 'SIGTERM' ? child.kill(how) : cli(['leave', '--data-dir', dataDir])
  const outcomes = []
  for (; child.exitCode === null; await sleep(20)) outcomes.push(post())
  await stopping
  expect(new Set(await Promise.all(outcomes))).toEqual(new Set([200, 'ECONNREFUSED']))
  expect((await ended).code).toBe(0)
}
