// Several nodes on one data directory, with its real lock and socket. Those that get killed are processes of their own.

import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdir } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { z } from 'zod'
import { temporaryDirectory } from '../../checkpoint/store/test-support/temporary-directory.ts'
import { CLOSE } from '../api/close.ts'
import { outside } from '../api/current-call.ts'
import type { Transaction } from '../api/transactions.ts'
import { MESH, type MeshHandle } from '../driver/mesh-handle.ts'
import {
  Actor,
  createNode,
  index,
  type MeshNode,
  type NodeOptions,
  PublicError,
  type RefOf,
} from '../index.ts'
import { type InternalOptions, ON_COST, SESSION } from '../kernel/call/internal-options.ts'
import { historyOfRef, statusOfRef } from '../kernel/test-support/refs.ts'
import { RESUME, type SocketOptions } from '../modules/connections/index.ts'
import { restoreOne } from '../modules/past/backup/test-support/restore-one.ts'
import { ControlClient } from '../ops/control/client.ts'
import { ControlSocket } from '../ops/control/socket.ts'
import { HolderLock } from '../peer/directory/holder-lock.ts'
import { Runtime } from '../runtime.ts'
import { createClient } from '../web/client/index.ts'
import { balance, listening } from '../web/client/test-support/balancer.ts'
import { createGateway } from '../web/http/index.ts'
import type { ReloadableNode } from './process-node.ts'
import { BEAT_MS } from './silence.ts'
import { Lobby, Purse } from './test-support/app.ts'

const soon = <T>(read: () => T) => expect.poll(read, { timeout: 20_000 })
const holds = (node: MeshNode): boolean => node.admin.status().attached === undefined
const meshOf = (node: MeshNode): MeshHandle => Reflect.get(node, MESH)

/** Collects the codes of warnings from now on, without BLOCKED, which any stall of a shared machine causes. */
function warningsOf(nodes: readonly MeshNode[]): readonly string[] {
  const codes: string[] = []
  for (const node of nodes) node.on('warning', ({ code }) => void (code !== 'BLOCKED' && codes.push(code)))
  return codes
}

async function machine(shared: Partial<NodeOptions> = {}) {
  const dataDir = await temporaryDirectory()
  return {
    dataDir,
    async start(options: Partial<NodeOptions> = {}) {
      const node = await createNode({ dataDir, actors: { Purse }, ...shared, ...options })
      onTestFinished(() => node[CLOSE]())
      return node
    },
    async spawn(...flags: 'lobby'[]) {
      const child = fork(
        join(import.meta.dirname, 'test-support/server.ts'),
        [JSON.stringify({ dataDir, ...shared }), ...flags],
        { execArgv: [] },
      )
      const ended = once(child, 'exit')
      const end = async (signal: NodeJS.Signals = 'SIGKILL') => void (child.kill(signal) && (await ended))
      onTestFinished(() => end())
      await once(child, 'message')
      return { child, end }
    },
  }
}

test('an attached node has the API of its holder, and is no member of its own', async () => {
  const { start, dataDir } = await machine()
  const [holder, node] = [await start(), await start()]
  expect(node.admin.status()).toMatchObject({
    attached: true,
    peerId: holder.peerId,
    members: 1,
    processes: [{}, {}],
  })
  const purse = node.actor(Purse, 'ada')
  expect([await holder.actor(Purse, 'ada').add(), await purse.add()]).toEqual([1, 2])
  await expect(purse.refuse()).rejects.toBeInstanceOf(PublicError)
  await expect(node.actor(Purse, 'nobody').with({ mustExist: true }).add()).rejects.toMatchObject({
    code: 'NOT_FOUND',
    executed: 'no',
  })
  const slow = node.actor(Purse, 'slow').with({ signal: AbortSignal.timeout(50) })
  await expect(slow.addTo('other', 300)).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
  await purse.send.add(40)
  expect(await purse.add(0)).toBe(42)
  expect(await node.index(Purse, 'byCoins').page({ gte: 42, states: true })).toMatchObject({
    rows: [{ name: 'ada', state: { coins: 42 } }],
  })
  expect(await node.states(Purse, ['ada'])).toEqual(await holder.states(Purse, ['ada']))
  expect(await historyOfRef(purse)).toEqual(await holder.admin.actors.history(Purse, 'ada'))
  await node.kv.put('key', new Date(1))
  expect((await holder.kv.get('key'))?.value).toEqual(new Date(1))
  await soon(() => statusOfRef(purse)).toMatchObject({ name: 'ada', status: 'running' })
  expect((await node.admin.actors.list({ type: Purse })).actors).toContainEqual(
    expect.objectContaining({ name: 'ada' }),
  )
  await node.admin.members.invite()
  expect(node.admin.members.invites()).toHaveLength(1)
  const { file } = await node.admin.backup(join(dataDir, 'backup'))
  await node.deleteActor(Purse, 'ada')
  expect(await node.hasActor(Purse, 'ada')).toBe(false)
  await restoreOne(node, 'Purse', 'ada', { source: file })
  await purse.send.add()
  await node.leave()
  expect(await holder.actor(Purse, 'ada').coins()).toBe(43)
  await expect(purse.add()).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE', executed: 'no' })
  await soon(() => [...meshOf(holder).registry!.peers.keys()]).toEqual([holder.peerId])
})

test('its transactions commit together or not at all', async () => {
  const { start } = await machine()
  const [, node] = [await start(), await start()]
  const pay = async (tx: Transaction) => {
    await tx.actor(Purse, 'ada').add(-1)
    return tx.actor(Purse, 'bob').add()
  }
  await Promise.all(Array.from({ length: 10 }, () => node.transaction(pay)))
  const mistake = new RangeError('no')
  let late: Promise<unknown> | undefined
  const failing = node.transaction(async (tx) => {
    await pay(tx)
    await tx.actor(Purse, 'bob').send.add()
    await tx.kv.put('paid', true)
    await tx.createActor(Purse, 'cid')
    await outside(() => node.actor(Purse, 'stranger').add())
    expect((await tx.index(Purse, 'byCoins').get(11))?.name).toBe('bob')
    late = sleep(200)
      .then(() => tx.actor(Purse, 'bob').add())
      .catch((error) => error.code)
    throw mistake
  })
  await expect(failing).rejects.toBe(mistake)
  expect(await late).toBe('BAD_STATE_CHANGE')
  expect([await node.kv.get('paid'), await node.hasActor(Purse, 'cid')]).toEqual([undefined, false])
  const once = { idempotencyKey: 'once', name: 'pay', args: [node.actor(Purse, 'bob')] }
  for (const _ of [1, 2]) expect(await node.transaction(pay, once)).toBe(11)
  await expect(node.transaction(pay, { ...once, args: [] })).rejects.toMatchObject({ code: 'KEY_REUSED' })
  await expect(node.transaction((_) => node.actor(Purse, 'stranger').add())).rejects.toThrow('through tx')
  const coins = (name: string) => node.actor(Purse, name).coins()
  expect(await Promise.all(['ada', 'bob', 'stranger'].map(coins))).toEqual([-11, 11, 1])
})

/** Keeps a node busy with every kind of change. The returned function ends that, and checks that each took effect once. */
function load(node: MeshNode, prefix = ''): () => Promise<void> {
  const purse = (name: string) => node.actor(Purse, prefix + name)
  let isStopped = false
  const loop = async (step: (n: number) => Promise<unknown>): Promise<number> => {
    let n = 0
    while (!isStopped) await step(n++)
    return n
  }
  const counts = Promise.all([
    loop((n) =>
      Promise.all([
        purse('list').note(2 * n),
        purse('list').note(2 * n + 1),
        purse('inbox').send.note(2 * n),
        purse('inbox').send.note(2 * n + 1),
      ]),
    ),
    loop(() => purse('outer').addTo(`${prefix}inner`, 20)),
    loop(() =>
      node.transaction((tx) =>
        Promise.all([tx.actor(Purse, `${prefix}from`).add(-1), tx.actor(Purse, `${prefix}to`).add()]),
      ),
    ),
    loop((n) =>
      node.createActor(Purse, `${prefix}${n}`).then(() => node.deleteActor(Purse, `${prefix}${n}`)),
    ),
  ])
  counts.catch(() => {})
  return async () => {
    isStopped = true
    const [notes, nested, transfers] = await counts
    const tokens = Array.from({ length: 2 * notes }, (_, n) => n)
    expect(await purse('list').tokens()).toEqual(tokens)
    await expect.poll(() => purse('inbox').tokens(), { timeout: 20_000 }).toEqual(tokens)
    const coins = ['outer', 'inner', 'from', 'to'].map((name) => purse(name).coins())
    expect(await Promise.all(coins)).toEqual([nested, nested, -transfers, transfers])
  }
}

test.each([1, 3])(
  '[processes-outlive-holder]: nothing is lost or doubled when holders end, in a mesh of %i',
  { timeout: 120_000 },
  async (machines) => {
    const { start, spawn } = await machine({ host: true })
    let holder = await spawn()
    const script = await start({ host: false })
    for (let n = 1; n < machines; n++)
      await (await machine()).start({ invite: await script.admin.members.invite(), keep: true })
    const checks = [load(script)]
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      const next = await spawn()
      await holder.end(signal)
      holder = next
    }
    const worker = await start()
    checks.push(load(worker, 'worker '))
    await worker.actor(Purse, 'up').addTo('also up', 300)
    await holder.end()
    await soon(() => holds(worker)).toBe(true)
    for (const check of checks) await check()
    expect([holds(script), worker.admin.members.list().length]).toEqual([false, machines])
  },
)

/** The process and the object that run each of some actors, whose shards differ. */
const placesOf = (node: MeshNode) =>
  Promise.all(Array.from({ length: 24 }, (_, n) => node.actor(Purse, `p${n}`).place()))
const pidsOf = async (node: MeshNode) => new Set((await placesOf(node)).map(({ pid }) => pid))

test('all servers run actors, a script only calls, and a kill moves only the actors of its process', async () => {
  const { start, spawn, dataDir } = await machine({ host: true })
  const servers = [await spawn(), await spawn(), await spawn(), await spawn()]
  const script = await createNode({ dataDir, actors: { Purse } })
  onTestFinished(() => script[CLOSE]())
  const folders = async () => (await readdir(join(dataDir, 'processes'))).length
  await soon(() => pidsOf(script)).toEqual(new Set(servers.map(({ child }) => child.pid)))
  const check = load(script)
  // First a server that is attached, and then the holder.
  for (const [{ child, end }, left] of [
    [servers[1]!, 3],
    [servers[0]!, 3],
  ] as const) {
    const kept = (await placesOf(script)).filter(({ pid }) => pid !== child.pid)
    await end()
    expect(await placesOf(script)).toEqual(expect.arrayContaining(kept))
    await soon(folders).toBe(left)
  }
  await check()
  expect([holds(script), script.admin.members.list().length]).toEqual([false, 1])

  await script.leave()
  await Promise.all(servers.map(({ end }) => end('SIGTERM')))
  expect([servers[2]!.child.exitCode, servers[3]!.child.exitCode, await folders()]).toEqual([0, 0, 0])
  expect(await (await start()).actor(Purse, 'outer').coins()).toBeGreaterThan(0)
})

test('[sole-process-has-one-peer]: after a reload, the new server hands its actors to the peer of the directory', async () => {
  const { start, dataDir } = await machine({ host: true })
  const [old, next] = [await start(), await start()]
  const check = load(next)
  expect(await old.leave()).toEqual({ handedOver: true })
  await next.admin.members.invite() // Waits for the take-over.
  await check()
  await soon(() => readdir(join(dataDir, 'processes'))).toEqual([])
  expect([meshOf(next).self, await next.leave()]).toEqual([next.peerId, { handedOver: true }])
})

test('the servers share the memory budget, and a script takes no part of it', async () => {
  using loads = vi.spyOn(Runtime.prototype, 'load') // Each peer calls it once a second.
  const { start } = await machine({ memoryBytes: 2 ** 29 })
  const shares = (...nodes: MeshNode[]) =>
    nodes.map((node) => {
      const runtime = (loads.mock.contexts as Runtime[]).find(({ parts }) => parts.mesh === meshOf(node))
      return runtime && 2 ** 29 / 8 / runtime.parts.limits.keyBytes
    })
  const [holder, server] = [await start({ host: true }), await start({ host: true }), await start()]
  await soon(() => shares(holder, server)).toEqual([2, 2])
  await server.leave()
  await soon(() => shares(holder)).toEqual([1])
})

test('a new release uses its methods, classes and indexes while a server of the old one holds', async () => {
  class Next extends Purse {
    static override readonly indexes = {
      ...Purse.indexes,
      byDebt: index((state: { coins: number }) => ({ key: -state.coins })),
    }
    double() {
      return this.add(this.state.coins)
    }
  }
  const { start } = await machine({ host: true })
  const old = await start({ release: 'v1' })
  await old.actor(Purse, 'ada').add(2)
  const next = await start({ release: 'v2', actors: { Purse: Next, Lobby } })
  expect([await next.actor(Next, 'ada').double(), await next.actor(Lobby, 'a').events()]).toEqual([4, []])
  expect((await next.index(Next, 'byDebt').get(-4))?.name).toBe('ada')
  expect([holds(old), await old.actor(Purse, 'ada').add()]).toEqual([true, 5])
})

test('a script without classes reads the past and large results, and leaves quietly while no server runs', async () => {
  const { start } = await machine()
  const holder = await start({ host: true })
  const script = await start({ actors: {}, host: false })
  const warnings = warningsOf([script])
  await script.transaction((tx) => tx.actor('Purse', 'ada').add!(2))
  expect(await script.admin.actors.history('Purse', 'ada')).toEqual(
    await holder.admin.actors.history(Purse, 'ada'),
  )
  expect(await script.admin.jobs.list()).toEqual([])
  const bytes = randomBytes(20 * 2 ** 20)
  expect(bytes.equals((await script.call('Purse', 'ada', 'echo', [bytes])) as Uint8Array)).toBe(true)
  await holder[CLOSE]()
  expect([await script.leave(), warnings]).toEqual([{ handedOver: true }, []])
})

test('the servers go on through a reload of the holder and of each other', async () => {
  const { start, dataDir } = await machine({ host: true })
  const options = { dataDir, actors: { Purse }, host: true }
  const nodes = [await start(), await start(), await start()] as ReloadableNode[]
  const checks = nodes.map((node, n) => load(node, `${n} `))
  const watch = nodes[2]!.actor(Purse, 'ada').watch.coins()
  const seen: unknown[] = []
  watch.subscribe(({ value }) => seen.push(value))
  for (const node of nodes.slice(0, 2)) await node.reload(options, options)
  await nodes[0]!.actor(Purse, 'ada').add()
  await soon(() => seen.at(-1)).toBe(1)
  for (const check of checks) await check()
})

test.each(['leave', 'mesh leave'])(
  '"%s" ends a process with two peers and its neighbours in order',
  async (how) => {
    const { start, dataDir } = await machine({ host: true, control: true })
    const [first, ...nodes] = [await start(), await start(), await start(), await start()]
    const warnings = warningsOf(nodes)
    await placesOf(first)
    await first.leave()
    await nodes[0]!.admin.members.invite() // Waits for the take-over.
    await Promise.all(Array.from({ length: 24 }, (_, n) => nodes[0]!.actor(Purse, `p${n}`).add()))
    if (how === 'mesh leave') {
      await new ControlSocket(dataDir, { what: 'the node', notRunning: 'no node' }).send(
        'POST /v1/leave',
        {},
        20_000,
      )
      await Promise.all(nodes.map(({ closed }) => closed))
    }
    for (const outcome of await Promise.all(nodes.map((node) => node.leave())))
      expect(outcome).toEqual({ handedOver: true })
    expect([warnings, await readdir(join(dataDir, 'processes'))]).toEqual([[], []])
    expect(await (await start()).index(Purse, 'byCoins').count({ gte: 1 })).toBe(24)
  },
)

test('classes that need the machine run at the peer of the directory, also beside an attached peer', async () => {
  class Trainer extends Purse {
    static override readonly options = { ...Purse.options, resources: { gpu: 1 } }
  }
  const { start } = await machine({ host: true, actors: { Purse, Trainer }, resources: { gpu: 1 } })
  const [first, node] = [await start(), await start(), await start()]
  expect(await node.actor(Trainer, 'a').add()).toBe(1)
  await first.leave()
  expect(await node.actor(Trainer, 'a').add()).toBe(2)
  await expect(node.actor(Trainer, 'b').with({ timeoutMs: 500 }).add()).rejects.toThrow('gpu')
})

test('a watch is told if an unsaved value has died with the holder', async () => {
  const { start, spawn } = await machine()
  const holder = await spawn()
  const purse = (await start()).actor(Purse, 'ada')
  await purse.note(1)
  await purse.guess(2)
  const seen: unknown[] = []
  purse.watch.tokens().subscribe(({ value, restarts }) => seen.push(`${value} after ${restarts}`))
  await soon(() => seen.at(-1)).toBe('1,2 after 0')
  await holder.end()
  await soon(() => seen.at(-1)).toBe('1 after 1')
})

test('[requests-end-with-their-peer]: a new release takes over, and all that the old one has open goes on', async () => {
  class Next extends Purse {
    double() {
      return this.add(this.state.coins)
    }
  }
  const { start } = await machine({ settings: { leaveTimeoutMs: 300 } })
  const old = await start()
  const purse = (await old.actor(Purse, 'bob').friend('ada')) as RefOf<typeof Purse>
  await purse.add(1_000_000)
  const seen = { coins: 0 as unknown, rich: 0 as unknown, fed: 0 as unknown, activations: 0 }
  const watch = purse.watch.coins()
  watch.subscribe(({ value }) => Object.assign(seen, { coins: value }))
  old
    .index(Purse, 'byCoins')
    .watchCount({ gt: 1_000_000 })
    .subscribe(({ value }) => Object.assign(seen, { rich: value }))
  old.on('actor:activated', ({ name }) => name === 'fresh' && seen.activations++)
  const feed = (async () => {
    for await (const { name, state } of old.changes(Purse)) if (name === 'ada') seen.fed = state?.coins
  })().catch((error) => error.code)
  const check = load(old)
  const long = old.actor(Purse, 'long').addTo('longer', 1000)

  const next = await start({ actors: { Purse: Next } })
  expect(await next.actor(Next, 'ada').double()).toBe(2_000_000)
  await watch.fresh()
  expect([seen.coins, await long, holds(old), holds(next)]).toEqual([2_000_000, 1, false, true])
  await soon(() => seen).toMatchObject({ coins: 2_000_000, rich: 1, fed: 2_000_000 })

  await next.leave()
  await purse.add(-2_000_000)
  await old.actor(Purse, 'fresh').add()
  await soon(() => seen).toEqual({ coins: 0, rich: 0, fed: 0, activations: 1 })
  await check()
  await old[CLOSE]()
  expect(await feed).toBe('MESH_UNAVAILABLE')
})

test('[finite-pass-keeps-cut]: a pass that the next release takes over ends where it would have', async () => {
  class Next extends Purse {
    added(): void {}
  }
  const { start } = await machine()
  const old = await start()
  const names = Array.from({ length: 20 }, (_, n) => `p${n}`).sort()
  await Promise.all(names.map((name) => old.actor(Purse, name).add()))
  const seen: string[] = []
  let after: string | undefined
  for await (const { name, cursor } of old.changes(Purse, { follow: false })) {
    after = cursor
    if (seen.push(name) !== 3) continue
    await Promise.all([name, 'later'].map((each) => old.actor(Purse, each).add()))
    await start({ actors: { Purse: Next } })
  }
  const rest: string[] = []
  for await (const { name } of old.changes(Purse, { after, follow: false })) rest.push(name)
  expect([holds(old), seen.toSorted(), rest.sort()]).toEqual([false, names, ['later', seen[2]]])
})

test('after a migration, the old release reads states in its own shape', async () => {
  type State = Purse['state']
  class InCents extends Purse {
    static readonly version = 1
    static migrate = (state: State) => ({ ...state, coins: state.coins * 100 })
    static downgrade = (state: State) => ({ ...state, coins: state.coins / 100 })
  }
  const { start } = await machine()
  const old = await start()
  await old.actor(Purse, 'ada').add(2)
  const script = await start({ actors: { Purse: InCents }, host: false })
  await expect(script.states(InCents, ['ada'], { timeoutMs: 1000 })).rejects.toThrow('an older class')
  await start({ actors: { Purse: InCents } })
  expect(await script.states(InCents, ['ada'])).toMatchObject([{ coins: 200 }])
  expect(await old.states(Purse, ['ada'])).toMatchObject([{ coins: 2 }])
  const page = await old.index(Purse, 'byCoins').page({ states: true })
  expect(page.rows).toMatchObject([{ state: { coins: 2 } }])
  await expect(old.changes(Purse)[Symbol.asyncIterator]().next()).rejects.toThrow('with the newer class')
})

test('neither an old release nor a script displaces a server, but a server displaces a script', async () => {
  class Report extends Actor {}
  const { start } = await machine()
  const script = await start()
  const v1 = await start({ release: 'v1', services: {} })
  const v2 = await start({ release: 'v2', services: {} })
  const others = [
    await start({ release: 'v1', services: {} }),
    await start({ release: 'v3', services: {}, actors: { Report } }),
  ]
  const second = await start({ release: 'v2', services: {} })
  await soon(() => [script, v1, v2, ...others, second].filter(holds)).toEqual([v2])
  await v2.leave()
  await soon(() => holds(second)).toBe(true)
})

test('a release that cannot start leaves the directory to the one before', async () => {
  const { start } = await machine()
  const old = await start({ release: 'v1' })
  const check = load(old)
  const { host } = new URL((await listening(createServer())).url)
  await expect(start({ release: 'v2', listen: [host] })).rejects.toMatchObject({ code: 'PORT_IN_USE' })
  await check()
  expect(holds(old)).toBe(true)
})

test('a process with a broken declaration fails at its start, and not at its take-over', async () => {
  const { start } = await machine()
  await start({ control: true })
  await expect(start({ jobs: { nightly: {} } } as never)).rejects.toMatchObject({ code: 'BAD_INPUT' })
})

test('[planned-move-is-free]: without retries, only the calls that a leave has not begun go on', async () => {
  const { start } = await machine({ settings: { leaveTimeoutMs: 1000 } })
  const [holder, node] = [await start(), await start()]
  const purse = (name: string) => node.actor(Purse, name).with({ maxRetries: 0 })
  const cut = purse('called')
    .addTo('inner', 20_000)
    .catch((error) => error.executed)
  await purse('sent').send.addTo('inner', 20_000)
  await soon(() => purse('inner').coins()).toBe(2)
  const left = holder.leave()
  while (!holds(node)) await purse('busy').add()
  await left
  expect([await cut, await purse('sent').add()]).toEqual(['unknown', 2]) // A stored send is always finished.
})

test('a script of a newer release that has found the lock free makes way for the server', async () => {
  const { start } = await machine()
  await (await start({ release: 'v1' }))[CLOSE]()
  await start({ release: 'v2', host: false })
  expect(holds(await start({ release: 'v1' }))).toBe(true)
})

test('a busy attached node loses no call to an edit, and leaves without one in doubt', async () => {
  const { start, dataDir } = await machine()
  const [holder, node] = [await start(), (await start()) as ReloadableNode]
  const options = { dataDir, actors: { Purse } }
  const check = load(node)
  const long = node.actor(Purse, 'long').addTo('longer', 500)
  await node.actor(Purse, 'up').addTo('also up', 100)
  await node.reload(options, options)
  await check()
  expect(await long).toBe(1)
  expect(await holder.admin.deadLetters.list()).toEqual([]) // A send that is repeated has not failed.

  let coins = 0
  const busy = (async () => {
    for (;;) coins = await node.actor(Purse, 'ada').add()
  })().catch((error) => error.executed)
  await node.leave()
  expect([await busy, await holder.actor(Purse, 'ada').coins()]).toEqual(['no', coins])
})

test('sockets outlast the holder, the take-over by their own process, and its reload', async () => {
  const { start, spawn, dataDir } = await machine()
  const options = { dataDir, actors: { Purse, Lobby } }
  const holder = await spawn('lobby')
  const node = (await start(options)) as ReloadableNode
  const lobby = node.actor(Lobby, 'a')
  const [ada, bob] = [lobby.connect({ user: 'ada' }), lobby.connect({ user: 'bob' })]
  await expect(lobby.connect({ user: 'mallory' }).opened).rejects.toMatchObject({ code: 'BANNED' })
  const absent = node.actor(Lobby, 'absent').with({ mustExist: true }).connect()
  await expect(absent.opened).rejects.toMatchObject({ code: 'NOT_FOUND' })
  const [heard, shared] = [[] as unknown[], new Set<object>()]
  ada.subscribe((_, broadcast) => shared.add(broadcast))
  bob.subscribe((message, broadcast) => shared.add(broadcast) && heard.push(message))
  let [sent, waits] = [0, 0]
  const talk = async (count: number) => {
    for (const end = sent + count; sent < end;) if (!ada.send(sent++) && ++waits) await ada.drained()
  }
  await talk(500)
  await soon(() => heard.length).toBe(500)
  expect([shared.size, waits > 0]).toEqual([500, true])

  await holder.end()
  await soon(() => [holds(node), ada.live, ada.resumes > 0]).toEqual([true, true, true])
  await Promise.all([node.reload(options, options), talk(500)])
  await soon(() => heard.at(-1)).toBe(999)
  expect(heard).toEqual(Array.from({ length: 1000 }, (_, n) => n))
  expect(await lobby.events()).toEqual(['+ada', '+bob'])
})

test('the connections of an attached process end with it, unless they are resumed', async () => {
  const { start } = await machine({ actors: { Lobby } })
  const [holder, leaving, dying] = [await start(), await start(), await start()]
  const key = crypto.randomUUID()
  const resuming = (attempt?: number): SocketOptions =>
    attempt === undefined ? {} : { [RESUME]: { key, attempt } }
  const connect = (node: MeshNode, user: string, attempt?: number) =>
    node.actor(Lobby, 'a').with(resuming(attempt)).connect({ user })
  await connect(leaving, 'ada').opened
  await Promise.all([connect(dying, 'bob', 0).opened, connect(dying, 'cid').opened])
  await Promise.all([leaving.leave(), dying[CLOSE]()])
  await connect(holder, 'bob', 1).opened
  const events = ['+ada', '+bob', '+cid', '-ada 1001', '-cid 1006']
  await soon(() => holder.actor(Lobby, 'a').events()).toEqual(events)
})

test('an attached process serves raw sockets, and "mesh leave" ends their connections before the peer', async () => {
  const { start, dataDir } = await machine({ actors: { Lobby }, control: true })
  const [holder, node] = [await start(), await start()]
  const server = createServer()
  createGateway(node, {
    user: () => ({ id: 'ada' }),
    actors: (expose) => ({
      Lobby: expose(Lobby, { allow: () => true, methods: {}, connect: { raw: z.string() } }),
    }),
  }).attach(server)
  const socket = new WebSocket(`${(await listening(server)).url}/Lobby/a`)
  await once(socket, 'open')
  socket.send('hello')
  expect(String((await once(socket, 'message'))[0])).toBe('hello')
  await holder.actor(Lobby, 'a').connect({ user: 'bob' }).opened
  const closed = once(socket, 'close')
  const control = new ControlSocket(dataDir, { what: 'the node', notRunning: 'no node' })
  await Promise.all([control.send('POST /v1/leave', {}, 20_000), holder.closed, node.closed])
  expect((await closed)[0]).toBe(1001)
  const events = await (await start()).actor(Lobby, 'a').events()
  expect(events.filter((event) => event.endsWith(' 1001'))).toHaveLength(2)
})

test('nodes that start together found one mesh, and "mesh leave" ends them all', async () => {
  const { start, dataDir } = await machine({ control: true })
  const nodes = await Promise.all([start(), start(), start()])
  expect((await Promise.all(nodes.map((node) => node.actor(Purse, 'a').add()))).sort()).toEqual([1, 2, 3])
  await new ControlSocket(dataDir, { what: 'the node', notRunning: 'no node' }).send(
    'POST /v1/leave',
    {},
    20_000,
  )
  await Promise.all(nodes.map(({ closed }) => closed))
})

test('a process that differs in having a key for the archive, or has the invite of another mesh, does not attach', async () => {
  const { start } = await machine()
  const archive = { url: await temporaryDirectory(), key: randomBytes(32) }
  await start({ archive })
  await expect(start()).rejects.toThrow('only one has a key')
  const plain = await machine()
  const invite = await (await plain.start()).admin.members.invite()
  await expect(plain.start({ archive })).rejects.toThrow('only one has a key')
  await expect(start({ archive, invite })).rejects.toMatchObject({ code: 'DATA_DIR_OTHER_MESH' })
})

test('[lock-makes-holder]: a frozen holder keeps the directory, and calls keep their limits', async () => {
  const { start, spawn } = await machine()
  const { child } = await spawn()
  const purse = (await start()).actor(Purse, 'ada')
  await purse.add()
  child.kill('SIGSTOP')
  await expect(purse.with({ timeoutMs: 200 }).coins()).rejects.toThrow('did not answer within 200 ms')
  child.kill('SIGCONT')
  await expect(purse.with({ maxRetries: 0 }).crash()).rejects.toMatchObject({
    code: 'ACTOR_UNAVAILABLE',
    executed: 'unknown',
  })
  expect(await purse.add()).toBe(2)
})

/** A frozen process gets the shortest time that there is. */
const IMPATIENT = { settings: { busyTimeoutMs: 5000 } }

async function freeAddress(): Promise<string> {
  const port = await listening(createServer())
  port.kill()
  return new URL(port.url).host
}

test('a frozen holder is named in the status, the warnings, the errors and /livez, until it goes on', async () => {
  const { start, spawn } = await machine(IMPATIENT)
  const { child } = await spawn()
  const metrics = await freeAddress()
  const node = await start({ metrics })
  const warnings = warningsOf([node])
  const live = async () => (await fetch(`http://${metrics}/livez`)).status
  const purse = node.actor(Purse, 'ada')
  const named = `kill -9 ${child.pid}`
  await purse.add()
  child.kill('SIGSTOP')
  await soon(() => node.admin.status().warnings[0]).toContain(named)
  expect(await live()).toBe(200)
  const requests = [
    purse.with({ timeoutMs: 200 }).coins(),
    node.transaction((tx) => tx.actor(Purse, 'bob').add(), { timeoutMs: 200 }),
    node.index(Purse, 'byCoins').with({ timeoutMs: 200 }).page(),
    node.admin.members.invite(),
  ]
  await Promise.all(requests.map((request) => expect(request).rejects.toThrow(named)))
  expect(await live()).toBe(503)
  expect(warnings).toContain('PEER_BUSY')
  child.kill('SIGCONT')
  expect(await purse.add()).toBe(2)
  expect(await live()).toBe(200)
  expect(node.admin.status().warnings.join()).not.toContain(named)
}, 60_000)

test('a holder that is slow in its take-over is not named, but one that freezes there is', async () => {
  const { start, dataDir } = await machine(IMPATIENT)
  const holder = await start()
  const node = await start({ host: false })
  await holder.leave()
  const lock = new HolderLock(dataDir)
  expect(await lock.take()).toBe(true)
  const showingLife = setInterval(() => lock.showLife(), BEAT_MS)
  const warnings = warningsOf([node])
  await sleep(8 * BEAT_MS)
  clearInterval(showingLife)
  expect(warnings).not.toContain('PEER_BUSY')
  await soon(() => node.admin.status().warnings[0]).toContain(`kill -9 ${process.pid}`)
  await lock.unlock()
  await soon(() => node.admin.status().warnings.join()).not.toContain('kill -9')
}, 60_000)

test('"mesh leave" has not handed over if a server of the directory is frozen', async () => {
  const { start, spawn, dataDir } = await machine({ host: true, settings: { leaveTimeoutMs: 1000 } })
  const holder = await start({ control: true })
  const { child } = await spawn()
  await soon(() => holder.admin.status().processes?.[1]?.host).toBe(true)
  child.kill('SIGSTOP')
  expect(await new ControlClient(dataDir).send('POST /v1/leave')).toEqual({ handedOver: false })
}, 60_000)

test('the session of a call and the cost of a query pass through the holder', async () => {
  const { start } = await machine()
  const [holder, node] = [await start(), await start()]
  const inSession: InternalOptions = { [SESSION]: { id: 'tab', n: 1, floor: 1 } }
  for (const each of [node, holder, node])
    expect(await each.actor(Purse, 'ada').with(inSession).add()).toBe(1)
  const onCost = vi.fn()
  const metered: InternalOptions = { [ON_COST]: onCost }
  await node.index(Purse, 'byCoins').with(metered).page()
  await soon(() => onCost.mock.lastCall?.[0]).toBeGreaterThan(0)
})

test('the gateways of all processes share their event streams, and each process answers health checks', async () => {
  const { start } = await machine()
  const metrics = await freeAddress()
  const nodes = [await start(), await start({ metrics }), await start({ metrics })]
  const servers = nodes.map((node) => {
    const server = createServer()
    createGateway(node, {
      user: () => ({ id: 'ada' }),
      actors: (expose) => ({ Purse: expose(Purse, { allow: () => true, methods: { add: [] } }) }),
    }).attach(server)
    return server
  })
  const { url, seen } = await balance(servers, 'refuse')
  const client = createClient({ url, transport: 'http' })
  onTestFinished(client.close)
  const purse = client.actor('Purse' as never, 'ada') as unknown as RefOf<typeof Purse>
  for (let n = 1; n <= 6; n++) expect(await purse.add()).toBe(n)
  expect(seen.streams).toBe(1)
  const health = async () => (await fetch(`http://${metrics}/servingz`)).status
  await soon(health).toBe(200)
  await nodes[1]!.leave()
  await soon(health).toBe(200)
})

test.each([1, 3])(
  '[restart-is-no-cut]: the gateway of an attached process serves through take-overs, in a mesh of %i',
  { timeout: 120_000 },
  async (machines) => {
    const { start, spawn } = await machine({ host: true })
    const first = await spawn()
    const node = await start()
    const gateway = createGateway(node, {
      user: () => ({ id: 'ada' }),
      actors: (expose) => ({ Purse: expose(Purse, { allow: () => true, methods: { add: [] } }) }),
    })
    const add = async () => {
      const headers = { 'idempotency-key': crypto.randomUUID() }
      return gateway.fetch(new Request('http://localhost/mesh/Purse/ada/add', { method: 'POST', headers }))
    }
    const others = []
    for (let n = 1; n < machines; n++) {
      const other = await machine({ invite: await node.admin.members.invite(), keep: true })
      others.push(await other.spawn())
    }
    await soon(() => meshOf(node).pointer?.replicas.length).toBe(machines)
    const ended = first.end()
    do expect((await add()).status).toBe(200)
    while (!holds(node))
    await ended
    expect((await add()).status).toBe(200)
    if (others.length === 0) return

    // [cut-off-peer-lets-go] holds for the peer that the process has now, and for one that is attached to that.
    const attached = await start()
    await Promise.all(others.map(({ end }) => end()))
    expect(await (await add()).json()).toMatchObject({ status: 503, data: { isCutOff: true } })
    await soon(() => meshOf(attached).isCutOff).toBe(true)
    expect(await (await add()).json()).toMatchObject({ status: 503, executed: 'no' })
  },
)
