// `mesh node --processes`, with real processes.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createNode } from '../node/index.ts'
import { ControlClient } from '../node/ops/control/client.ts'
import { lastHolderOf } from '../node/peer/directory/holder-lock.ts'
import { createClient } from '../node/web/client/index.ts'
import { cli, tempDir } from './test-support/run-cli.ts'

const APP = `import { Actor } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
console.log('loaded', process.pid, process.execArgv.join())
process.on('SIGUSR2', () => { for (;;); })
export class Counter extends Actor {
  static options = { methods: { get: { read: true } } }
  state = { n: 0 }
  add() { return ++this.state.n }
  get() { return this.state.n }
}
export const gateway = defineGateway({
  user: () => ({ id: 'guest' }),
  actors: (expose) => ({ Counter: expose(Counter, { allow: () => true, methods: { add: [], get: [] } }) }),
})`
const PATIENT = { timeout: 60_000, interval: 50 }

function start(flags: readonly string[] = [], input = '') {
  const cwd = tempDir()
  writeFileSync(join(cwd, 'app.mjs'), APP)
  const argv = ['node', '--actors', 'app.mjs', '--http', '0', ...flags]
  const child = spawn(process.execPath, [join(import.meta.dirname, '../bin/mesh.mjs'), ...argv], {
    cwd,
    env: { ...process.env, MESH_PROCESSES: '2', NODE_OPTIONS: '' },
  })
  child.stdin.end(input)
  let printed = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (printed += text))
  // The workers share the pipes, so `close` also says that no worker is left.
  const code = once(child, 'close').then(([code]) => code)
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await code
  })
  const all = (pattern: RegExp) =>
    Array.from(printed.matchAll(new RegExp(pattern, 'g')), (found) => found.at(-1)!)
  return {
    child,
    code,
    all,
    dataDir: join(cwd, 'mesh-data'),
    pids: () => all(/loaded (\d+)/).map(Number),
    up: (times = 1) =>
      vi.waitFor(() => expect(all(/all 2 processes are up/), printed).toHaveLength(times), PATIENT),
  }
}

test('the processes share a port, a killed holder is replaced, and a signal for all of them hands over', async () => {
  const run = start()
  await run.up()
  expect(run.all(/starting a peer|is up|the gateway is at|attached/)).toEqual([
    'starting a peer',
    'is up',
    'the gateway is at',
  ])
  expect(run.all(/loaded \d+ (\S*)/)).toEqual(Array(2).fill('--max-semi-space-size=8'))
  const url = run.all(/the gateway is at (\S+)/)[0]!
  const counters = (['websocket', 'websocket', 'http', 'http'] as const).map((transport) => {
    const client = createClient<never>({ url, transport })
    onTestFinished(() => client.close())
    return client.actor('Counter', 'a') as unknown as {
      add(): Promise<number>
      watch: { get(): AsyncIterable<number> }
    }
  })
  const seen = counters.map(() => -1)
  for (const [n, counter] of counters.entries())
    void (async () => {
      for await (const value of counter.watch.get()) seen[n] = value
    })().catch(() => {}) // The clients are closed at the end.
  const addEverywhere = async (total: number) => {
    for (const counter of counters) await counter.add()
    await vi.waitFor(() => expect(seen).toEqual(counters.map(() => total)), PATIENT)
  }
  await addEverywhere(4)

  process.kill(run.pids()[0]!, 'SIGKILL')
  await run.up(2)
  await addEverywhere(8)

  for (const pid of [...run.pids().slice(1), run.child.pid!]) process.kill(pid, 'SIGINT')
  expect(await run.code).toBe(0)
  expect(run.all(/has ended \(\w+\)|stopping;|stopped\n/)).toEqual([
    'has ended (SIGKILL)',
    'stopping;',
    'stopped\n',
  ])
}, 120_000)

test.each([
  ['is stopped', 'SIGSTOP'],
  ['is in an endless loop', 'SIGUSR2'],
])(
  'a holder that %s is replaced, and another frozen worker is not',
  async (_, signal) => {
    const run = start(['--busy-timeout', '5s', '--processes', '3'])
    await vi.waitFor(() => expect(run.all(/all 3 processes are up/)).toHaveLength(1), PATIENT)
    const [holder, other] = run.pids()
    process.kill(other!, 'SIGSTOP')
    onTestFinished(() => void process.kill(other!, 'SIGKILL'))
    process.kill(holder!, signal)
    await vi.waitFor(() => expect(run.all(/all 3 processes are up/)).toHaveLength(2), PATIENT)
    expect(run.all(/process (\d+), which holds \S+, was frozen/)).toEqual([`${holder}`])
    expect(run.pids()).toHaveLength(4)
  },
  120_000,
)

test('a holder that freezes during its start is replaced', async () => {
  const run = start(['--busy-timeout', '5s'])
  await vi.waitFor(async () => expect((await lastHolderOf(run.dataDir))?.pid).toBeDefined(), {
    ...PATIENT,
    interval: 5,
  })
  process.kill(run.pids()[0]!, 'SIGSTOP')
  await run.up()
  expect(run.all(/was frozen/)).toHaveLength(1)
}, 120_000)

test('an invite with one use is enough, also on standard input, and a removal ends the command', async () => {
  const founder = await createNode({ dataDir: tempDir(), control: true })
  onTestFinished(async () => void (await founder.leave()))
  const run = start(['--invite-file', '-', '--name', 'b'], await founder.admin.members.invite({ uses: 1 }))
  await run.up()
  expect(founder.admin.members.list()).toHaveLength(2)
  expect(await cli(['members', 'remove', 'b', '--yes', '--data-dir', founder.dataDir])).toMatchObject({
    code: 0,
  })
  expect(await run.code).toBe(0)
  expect(run.pids()).toHaveLength(2)
}, 120_000)

test('mesh leave ends the command', async () => {
  const run = start(['--metrics', '0'])
  await run.up()
  expect(await new ControlClient(run.dataDir).send('POST /v1/leave')).toEqual({ handedOver: true })
  expect(await run.code).toBe(0)
  expect(run.pids()).toHaveLength(2)
}, 120_000)

test('no worker outlives a killed primary', async () => {
  const run = start()
  await run.up()
  run.child.kill('SIGKILL')
  expect(await run.code).toBe(null)
}, 120_000)

test('a start that fails ends the command with its code, and one message', async () => {
  const run = start(['--page', 'nowhere'])
  expect(await run.code).toBe(2)
  expect(run.all(/mesh: .*/)).toEqual(['mesh: --page: there is no folder nowhere'])
})

test('a wrong number names its setting', async () => {
  expect((await cli(['node', '--processes', '0'])).err).toContain(
    '--processes: "0" is not a whole number from 1',
  )
  expect((await cli(['node'], { env: { MESH_PROCESSES: 'all' } })).err).toContain(
    'MESH_PROCESSES: "all" is not',
  )
  expect((await cli(['chaos', '--faults', 'reload'])).err).toContain('add --processes')
})
