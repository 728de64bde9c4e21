// Peers in one process, with real disks and sockets: how starts, failed starts and ends look to an app.

import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Logger, pino } from 'pino'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../api/close.ts'
import type { MeshNode, NodeOptions } from '../api/node.ts'
import { Actor, createNode, MeshError } from '../index.ts'
import { JournalReader } from '../kernel/storage/read/journal-reader.ts'
import { statusOfRef } from '../kernel/test-support/refs.ts'
import { decodeInvite } from '../net/transport/index.ts'
import { LibP2pNetwork } from '../net/transport/network.ts'
import { SPREAD_MS } from './joining.ts'
import { ReservedPorts } from './platform/reserved-ports.ts'

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  increment(by = 1): number {
    this.state.count += by
    return this.state.count
  }
  value(): number {
    return this.state.count
  }
}

const open: MeshNode[] = []
const dirs: string[] = []
afterEach(async () => {
  await Promise.all(open.splice(0).map((node) => node[CLOSE]()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

function tempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'create-node-'))
  dirs.push(dir)
  return dir
}

async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const node = await createNode({ dataDir: tempDir(), actors: { Counter }, keep: true, ...options })
  open.push(node)
  return node
}

const fails = async (options: Partial<NodeOptions>): Promise<MeshError> => {
  const error = await start(options).catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(MeshError)
  const known = error as MeshError
  expect(known.message).not.toContain('\n')
  return known
}

const addressesOf = (node: MeshNode): readonly string[] =>
  node.admin.members.list().find((member) => member.self)?.addresses ?? []
const secretOf = (node: MeshNode): string => readFileSync(join(node.dataDir, 'mesh.secret'), 'utf8')
const seesAll = (nodes: readonly MeshNode[]): Promise<void> =>
  vi.waitFor(
    () => {
      for (const node of nodes)
        expect(node.admin.status()).toMatchObject({ admitted: true, members: nodes.length })
    },
    { timeout: 20_000 },
  )

test('a founder serves at once; others join by invite, and call the same actors', async () => {
  const a = await start({ name: 'a' })
  expect(a.admin.status()).toMatchObject({ isHead: true, members: 1, admitted: true })
  expect(await a.actor(Counter, 'x').increment(2)).toBe(2)
  const invite = await a.admin.members.invite({ uses: 2 })
  const b = await start({ name: 'b', invite })
  const c = await start({ name: 'c', invite })
  await seesAll([a, b, c])
  expect(await b.actor(Counter, 'x').increment(3)).toBe(5)
  expect(await c.call('Counter', 'x', 'increment', [])).toBe(6)
  expect(c.admin.status().meshId).toBe(a.admin.status().meshId)
})

test.each<[string, object]>([
  ['dataDir', { dataDir: new URL('file:///tmp/mesh') }],
  ['actor', { actor: { Counter } }],
  ['actors', { actors: Counter }],
  ['actors', { actors: new Map([['Counter', Counter]]) }],
  ['listen', { listen: '127.0.0.1:0' }],
  ['mdns', { mdns: 'false' }],
  ['joinTimeoutMs', { joinTimeoutMs: '5s' }],
  ['leaveTimeout', { settings: { leaveTimeout: 5000 } }],
  ['options.encryption', { encryption: { key: '7'.repeat(64) } }],
  ['archive.key must be', { archive: { url: '/archive', key: 'short' } }],
  ['archive.key is undefined', { archive: { url: '/archive', key: undefined } }],
  ['settings.leaveTimeoutMs', { settings: { leaveTimeoutMs: '5000' } }],
  ['settings.membership.probeTimeoutMs', { settings: { membership: { probeTimeoutMs: Number.NaN } } }],
])('an option that is mistyped is refused before anything is opened: %s, %o', async (name, options) => {
  const dataDir = join(tempDir(), 'new')
  const error = await fails({ dataDir, ...options })
  expect(error).toMatchObject({ code: 'BAD_INPUT', message: expect.stringContaining(name) })
  expect(existsSync(dataDir)).toBe(false)
})

test.each(['invite', 'secret'])('a mistyped %s is not in the message', async (name) => {
  const secret = 'c0ffee'.repeat(10)
  for (const value of [Promise.resolve(secret), Buffer.from(secret), 7, new Map([['key', secret]])])
    expect((await fails({ [name]: value })).message).not.toMatch(/c0ffee|7|63 30/)
})

test('options and settings that are undefined are left out', async () => {
  const { undefined: nothing } = process.env // as of a variable that is not set
  const settings = { leaveTimeoutMs: nothing, membership: { probeIntervalMs: 100 } }
  const node = await start({ listen: nothing, name: nothing, settings } as object)
  expect(await node.actor(Counter, 'x').increment(2)).toBe(2)
  await node.leave()
})

test('the founder may end as soon as a third peer has started: its actors have their copies by then', async ({
  skip,
}) => {
  const founder = await start()
  const names = Array.from({ length: 5 }, (_, n) => `c${n}`)
  const incrementAll = (node: MeshNode) =>
    Promise.all(names.map((name) => node.actor(Counter, name).increment()))
  await incrementAll(founder)
  const invite = await founder.admin.members.invite({ uses: 2 })
  await start({ invite })
  // A term that is this old ends at once, so the registry has its copies before the actors do.
  await expect.poll(() => founder.admin.status().uptimeMs).toBeGreaterThan(500)
  const since = performance.now()
  const third = await start({ invite })
  skip(
    performance.now() - since >= SPREAD_MS,
    'inconclusive: this machine needs longer for the copies than a joiner waits',
  )
  await founder[CLOSE]()
  expect(await incrementAll(third)).toEqual(names.map(() => 2))
})

test('joining by address needs the secret too, and works with it', async () => {
  const a = await start()
  expect(await fails({ join: addressesOf(a) })).toMatchObject({ code: 'BAD_INPUT' })
  const b = await start({ join: addressesOf(a), secret: secretOf(a) })
  await seesAll([a, b])
})

test('a wrong secret is refused within seconds, and both sides are told', async () => {
  const a = await start()
  const warnings: string[] = []
  a.on('warning', ({ code }) => warnings.push(code))
  const since = performance.now()
  const error = await fails({ join: addressesOf(a), secret: '0'.repeat(64) })
  expect(error.code).toBe('WRONG_SECRET')
  expect(error.message).toContain('invite')
  expect(performance.now() - since).toBeLessThan(5000)
  await expect.poll(() => warnings).toContain('WRONG_SECRET')
  expect(a.admin.status().members).toBe(1)
})

test('the announced address is in the invites, and a restarted peer keeps its port', async () => {
  const dataDir = tempDir()
  const a = await start({ dataDir, announce: ['box.example:14001'] })
  expect(addressesOf(a)).toEqual([`/dns/box.example/tcp/14001/p2p/${a.peerId}`])
  expect(decodeInvite(await a.admin.members.invite()).addresses).toEqual(addressesOf(a))
  await a[CLOSE]()
  const ports = () => JSON.parse(readFileSync(join(dataDir, 'listen.info'), 'utf8'))
  const before = ports()
  const again = await start({ dataDir, announce: ['box.example'] })
  expect(ports()).toEqual(before)
  expect(addressesOf(again)).toEqual([`/dns/box.example/tcp/${Object.values(before)[0]}/p2p/${a.peerId}`])
  expect(await fails({ announce: ['0.0.0.0'] })).toMatchObject({ code: 'BAD_INPUT' })
})

test('when the addresses of a machine change, the other peers learn the new ones', async () => {
  const a = await start()
  const b = await start({ invite: await a.admin.members.invite({ role: 'admin' }) })
  await seesAll([a, b])
  const real = LibP2pNetwork.prototype.addresses
  const moved = [`/ip4/192.0.2.7/tcp/4001/p2p/${a.peerId}`]
  const spy = vi.spyOn(LibP2pNetwork.prototype, 'addresses').mockImplementation(function (
    this: LibP2pNetwork,
  ) {
    return this.self === a.peerId ? moved : real.call(this)
  })
  onTestFinished(() => spy.mockRestore())
  const told = () => b.admin.members.list().find(({ peerId }) => peerId === a.peerId)?.addresses
  await vi.waitFor(() => expect(told()).toEqual(moved), 20_000)
  // The network, which names the addresses for an invite, hears of them after the membership.
  const invited = async () => decodeInvite(await b.admin.members.invite()).addresses
  await expect.poll(invited, { interval: 250, timeout: 5000 }).toEqual([...addressesOf(b), ...moved])
})

/** A logger that records its messages. */
function listening(): { readonly logger: Logger; readonly told: string[] } {
  const told: string[] = []
  return { logger: pino({ level: 'warn' }, { write: (line) => void told.push(JSON.parse(line).msg) }), told }
}

test('a peer that ends while it reads an actor back does not warn of its closed store', async () => {
  const first = await start()
  await first.actor(Counter, 'a').increment()
  await first[CLOSE]()
  const blocks = Promise.withResolvers<never>()
  const read = vi.spyOn(JournalReader.prototype, 'read').mockReturnValue(blocks.promise)
  onTestFinished(() => read.mockRestore())
  const { logger, told } = listening()
  const again = await start({ dataDir: first.dataDir, logger })
  await vi.waitFor(() => expect(read).toHaveBeenCalled(), 20_000)
  await again[CLOSE]()
  blocks.reject(new Error('The store is closed'))
  await new Promise(setImmediate)
  expect(told).toEqual([])
})

test('nobody to join at that address: JOIN_FAILED, and no mesh is founded instead', async () => {
  const dataDir = tempDir()
  const error = await fails({ dataDir, join: ['127.0.0.1:1'], secret: '0'.repeat(64), joinTimeoutMs: 300 })
  expect(error).toMatchObject({ code: 'JOIN_FAILED' })
  expect(error.message).toContain('127.0.0.1:1: connection refused')
  expect(existsSync(join(dataDir, 'mesh.secret'))).toBe(false)
})

test('a peer that joins before the others are up says what it waits for, and is admitted when they are', async () => {
  const a = await start()
  const invite = await a.admin.members.invite()
  await a[CLOSE]()
  const { logger, told } = listening()
  const joining = start({ invite, logger })
  await vi.waitFor(() => expect(told.join()).toMatch(/still joining.*connection refused/), 20_000)
  const again = await start({ dataDir: a.dataDir })
  await seesAll([again, await joining])
})

test('peers that all join each other are told that one of them has to found the mesh, and find the one that does', async () => {
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const [founder, ...others] = ports.map((port) => `127.0.0.1:${port}`)
  const secret = randomBytes(32).toString('hex')
  const { logger, told } = listening()
  const joining = others.map((address) =>
    start({ listen: [address], join: [founder!, ...others], secret, logger }),
  )
  await vi.waitFor(() => expect(told.join()).toMatch(/still joining.*it bootstraps the mesh/), 20_000)
  await seesAll([await start({ listen: [founder!], secret }), ...(await Promise.all(joining))])
})

test('all peers return at other addresses, and each knows the new address of only one', async () => {
  const a = await start()
  const invite = await a.admin.members.invite({ uses: 2 })
  const before = [a, await start({ invite }), await start({ invite })]
  await seesAll(before)
  await a.actor(Counter, 'x').increment(7)
  const [host, ...others] = before.map(({ dataDir }) => dataDir) as [string, string, string]
  await Promise.all(before.map((node) => node[CLOSE]()))
  const port = await freePort()
  const { logger, told } = listening()
  const options = { join: [`127.0.0.1:${port}`], logger }
  const early = await Promise.all(
    others.map(async (dataDir) => start({ dataDir, listen: [`127.0.0.1:${await freePort()}`], ...options })),
  )
  await vi.waitFor(() => expect(told.join()).toContain('still joining'), 20_000)
  const after = [...early, await start({ dataDir: host, listen: [`127.0.0.1:${port}`] })]
  await seesAll(after)
  expect(await early[0]!.actor(Counter, 'x').value()).toBe(7)
})

function freePort(): Promise<number> {
  const reserved = new ReservedPorts()
  onTestFinished(() => reserved.free())
  return reserved.take()
}

test('a port that is taken: PORT_IN_USE with the port', async () => {
  const server = await new Promise<Server>((resolve) => {
    const listening = createServer().listen(0, '127.0.0.1', () => resolve(listening))
  })
  const { port } = server.address() as { port: number }
  const error = await fails({ listen: [`127.0.0.1:${port}`] })
  server.close()
  expect(error.code).toBe('PORT_IN_USE')
  expect(error.message).toContain(String(port))
})

test('a data directory stays with its mesh: neither invite nor secret of another one is taken', async () => {
  const a = await start()
  const b = await start()
  const invite = await b.admin.members.invite()
  const secret = secretOf(b)
  const before = secretOf(a)
  await a[CLOSE]()
  expect(await fails({ dataDir: a.dataDir, invite })).toMatchObject({ code: 'DATA_DIR_OTHER_MESH' })
  expect(await fails({ dataDir: a.dataDir, join: addressesOf(b), secret })).toMatchObject({
    code: 'WRONG_SECRET',
  })
  expect(secretOf(a)).toBe(before)
  expect(await (await start({ dataDir: a.dataDir })).actor(Counter, 'x').increment()).toBe(1)
})

test.each([
  ['is a file', (dir: string) => writeFileSync(dir, 'x')],
  ['has a file where the store should be', (dir: string) => put(dir, 'store', 'x')],
  ['has garbage for an identity', (dir: string) => put(dir, 'identity.key', 'garbage')],
  ['has garbage for a secret', (dir: string) => put(dir, 'mesh.secret', 'garbage')],
  ['has garbage in its store', garbageStore],
])('a data directory that %s: DATA_DIR_UNREADABLE', async (_what, spoil) => {
  const dataDir = join(tempDir(), 'data')
  spoil(dataDir)
  expect(await fails({ dataDir })).toMatchObject({ code: 'DATA_DIR_UNREADABLE' })
})

function put(dir: string, file: string, text: string): void {
  mkdirSync(dir, { recursive: true })
  writeFileSync(join(dir, file), text, { mode: 0o600 })
}
function garbageStore(dir: string): void {
  const db = join(dir, 'store', 'logs', 'db')
  mkdirSync(db, { recursive: true })
  for (const file of ['hard-state', 'logs/CORESTORE']) writeFileSync(join(dir, 'store', file), 'garbage')
  for (const file of ['CURRENT', 'MANIFEST-000001']) writeFileSync(join(db, file), 'garbage')
}

test('started again on its disk it has its identity, its port and its actors; keys are for the owner only', async () => {
  const a = await start()
  await a.actor(Counter, 'x').increment(7)
  const addresses = addressesOf(a)
  await a[CLOSE]()
  for (const file of ['identity.key', 'mesh.secret'])
    expect(statSync(join(a.dataDir, file)).mode & 0o777, file).toBe(0o600)
  const again = await start({ dataDir: a.dataDir })
  expect([again.peerId, addressesOf(again)]).toEqual([a.peerId, addresses])
  expect(again.admin.status().boot).not.toBe(a.admin.status().boot)
  expect(await again.actor(Counter, 'x').value()).toBe(7)
})

test('the last peer that leaves keeps everything for its next start', async () => {
  const a = await start()
  await a.actor(Counter, 'x').increment(7)
  await a.leave()
  const again = await start({ dataDir: a.dataDir })
  expect(await again.actor(Counter, 'x').increment()).toBe(8)
})

test('peers are removed from a mesh of three one after the other, each quickly, and the actors move', async () => {
  const a = await start()
  const invite = await a.admin.members.invite({ uses: 2 })
  const nodes = [a, await start({ invite }), await start({ invite })]
  await seesAll(nodes)
  const names = ['u', 'v', 'w', 'x', 'y', 'z']
  for (const name of names) await a.actor(Counter, name).increment(3)
  for (const left of [2, 1]) {
    const leaving = nodes.pop() as MeshNode
    const since = performance.now()
    await a.admin.members.remove(leaving.peerId)
    await leaving.closed
    expect(performance.now() - since, `${left} left`).toBeLessThan(8000)
    for (const name of names) expect(await a.actor(Counter, name).value()).toBe(3)
  }
  expect((await a.admin.actors.list()).actors.map(({ restarts }) => restarts)).toEqual(names.map(() => 0))
})

test('close is idempotent, also during a leave, and ends calls with MESH_UNAVAILABLE', async () => {
  const a = await start()
  const b = await start({ invite: await a.admin.members.invite() })
  await seesAll([a, b])
  await b.actor(Counter, 'x').increment()
  const leaving = b.leave()
  await Promise.all([b[CLOSE](), b[CLOSE](), leaving, b.leave()])
  await b.closed
  await expect(b.actor(Counter, 'x').increment()).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
})

test('a closed node leaves no timer and no socket behind', async () => {
  const handles = (): readonly string[] =>
    process.getActiveResourcesInfo().filter((kind) => /TCP|Timeout|Pipe|Immediate/.test(kind))
  const before = handles()
  const a = await start({ control: true })
  const b = await start({ invite: await a.admin.members.invite() })
  await b.actor(Counter, 'x').increment()
  await Promise.all([a[CLOSE](), b[CLOSE]()])
  await vi.waitFor(() => expect(handles().length).toBeLessThanOrEqual(before.length), { timeout: 5000 })
})

test('an idle actor is passivated on a real disk, with its events, and its reference shows the status', async () => {
  class Napper extends Counter {
    static readonly options = { idleMs: 40 }
  }
  const node = await start({ name: 'a', actors: { Napper } })
  const told: string[] = []
  for (const event of ['actor:activated', 'actor:passivated', 'actor:left'] as const)
    node.on(event, ({ name, ...detail }) =>
      told.push([event, name, ...Object.values(detail).slice(2)].join(' ')),
    )
  const ref = node.actor(Napper, 'x')
  expect(statusOfRef(ref)).toBeUndefined()
  expect(await ref.increment(2)).toBe(2)
  expect(statusOfRef(ref)).toMatchObject({
    type: 'Napper',
    name: 'x',
    status: 'running',
    peer: { name: 'a' },
  })
  await expect.poll(() => told).toContain('actor:passivated x')
  expect(await ref.increment(3)).toBe(5)
  await node.admin.actors.restart('Napper', 'x', { force: true })
  expect(await ref.value()).toBe(5)
  expect(statusOfRef(ref)).toMatchObject({ epoch: 1, restarts: 0 })
  await node.deleteActor('Napper', 'x', { force: true, keepName: true })
  expect(statusOfRef(ref)).toMatchObject({ status: 'stopped', peer: null })
  await expect.poll(() => told).toContain('actor:left x stopped')
  await node.deleteActor('Napper', 'x')
  expect(await node.hasActor(Napper, 'x')).toBe(false)
  expect((await node.admin.actors.list()).actors).toEqual([])
  expect(await ref.increment(1)).toBe(1)
  expect(told[0]).toBe('actor:activated x false')
  expect(told.filter((line) => line.startsWith('actor:left'))).toEqual(['actor:left x stopped'])
})

test.each([
  [
    'two classes of one name',
    [
      class extends Counter {
        static readonly actorName = 'Counter'
      },
      class extends Actor {
        static readonly actorName = 'Counter'
      },
    ],
    'named Counter',
  ],
  ['a class that is no actor', [class Plain {} as never], 'extends Actor'],
  ['something that is no class', [{} as never], 'extends Actor'],
])('%s: BAD_INPUT, and the directory is free again', async (_what, actors, says) => {
  const dataDir = tempDir()
  const error = await fails({ dataDir, actors })
  expect(error).toMatchObject({ code: 'BAD_INPUT', message: expect.stringContaining(says) })
  await start({ dataDir })
})

test.each([
  ['listen', { listen: ['nonsense'] }],
  ['join', { join: ['a b c'], secret: '0'.repeat(64) }],
  ['invite', { invite: 'mesh2-nonsense' }],
  ['secret', { secret: 'short' }],
  ['data directory', { dataDir: '' }],
])('a bad %s: BAD_INPUT', async (_what, options) => {
  expect(await fails(options)).toMatchObject({ code: 'BAD_INPUT' })
})

test('an actor that fits nowhere waits and says for what, and status shows offered and used resources', async () => {
  class Trainer extends Counter {
    static readonly actorName = 'Trainer'
    static readonly options = { resources: { gpu: 1 } }
  }
  const node = await start({ name: 'atlas', actors: { Trainer }, resources: { gpu: 1, slots: 10 } })
  await node.actor(Trainer, 'a').increment()
  const why = 'needs gpu=1: atlas has 0 of 1 left'
  const error = await node.actor(Trainer, 'b').with({ timeoutMs: 1000 }).increment().catch(String)
  expect(error).toContain(`Trainer/b is unavailable: it has no owner: ${why}`)
  expect(node.admin.actors.status(Trainer, 'b')).toMatchObject({
    status: 'waiting',
    cause: why,
  })
  const cpu = { offered: availableParallelism(), used: 0 }
  const resources = { cpu, gpu: { offered: 1, used: 1 }, slots: { offered: 10, used: 0 } }
  expect(node.admin.status()).toMatchObject({ resources, warnings: [`Trainer/b waits for an owner: ${why}`] })
  expect(node.admin.members.list()).toMatchObject([{ resources }])
  await node.deleteActor('Trainer', 'a', { keepName: true })
  expect(await node.actor(Trainer, 'b').increment()).toBe(1)
  expect((await fails({ resources: { gpu: -1 } })).code).toBe('BAD_INPUT')
})

test('a class that does not fit its shards fails a restart, and the advice works', async () => {
  class Dedicated extends Counter {
    static readonly options = { resources: {} }
  }
  const first = await start()
  const changed = { dataDir: first.dataDir, actors: { Counter: Dedicated } }
  await first.actor(Counter, 'x').increment(1)
  await first[CLOSE]()
  expect((await fails(changed)).message).toMatch(
    /the type Counter .* "mesh actors delete --all" for that type/,
  )
  const bare = await start({ ...changed, actors: {} })
  await vi.waitFor(() => bare.admin.actors.deleteAll('Counter'), 10_000)
  await bare[CLOSE]()
  expect(await (await start(changed)).actor(Dedicated, 'x').increment(1)).toBe(1)
})
