// The continuous backup under wrong clocks, slow disks, deployments and outages. A moment is read straight from the archive,
// so that hundreds of them can be judged.

import { zstdDecompressSync } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { Cipher } from '../checkpoint/archive/cipher.ts'
import { type ListingHints, MemoryObjects, StoreUnavailable } from '../checkpoint/archive/object-store.ts'
import { PATIENCE_MS } from '../checkpoint/archive/requests.ts'
import { Timelines } from '../checkpoint/archive/timelines.ts'
import { stampOf } from '../checkpoint/records/records.ts'
import type { PeerId } from '../mesh/ids.ts'
import { historyOfRef } from '../node/kernel/test-support/refs.ts'
import { restoreOne } from '../node/modules/past/backup/test-support/restore-one.ts'
import type { ArchiveInit } from '../node/modules/past/index.ts'
import {
  ArchiveLease,
  ArchiveReader,
  asFounder,
  LEASE_MS,
  lengthOf,
  newestIn,
  type PlacedBlock,
  RESTING_LEASE_MS,
  reachOf,
  verifyObjects,
} from '../node/modules/past/index.ts'
import { ArchiveWarnings } from '../node/ops/observe/archive-warnings.ts'
import { LastingWarnings, type Warning } from '../node/ops/observe/lasting-warnings.ts'
import { Readiness } from '../node/ops/observe/readiness.ts'
import { leave } from '../node/peer/leave.ts'
import { sweep } from '../test/sweep.ts'
import { EPOCH } from '../testnet/in-process/mesh.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { takeBackup } from './backup.ts'
import { Ledger, type LedgerState } from './ledger.ts'

const DAY_MS = 86_400_000
const HOUR_MS = 3600_000

async function archivedMesh(peers: number, options: ActorMeshOptions = {}, retentionMs = 7 * DAY_MS) {
  const objects = new MemoryObjects()
  const at = await meshOf(peers, { ...options, archive: { objects, retentionMs } })
  const now = (): number => Math.floor(EPOCH + at.mesh.clock.now)
  const status = () => at.runtimes.get(at.others()[0]!)!.past.archiver.status!
  return {
    at,
    objects,
    now,
    status,
    open: () => ArchiveReader.open(objects, undefined),
    caughtUp: (time = now()) =>
      at.mesh.until('the archive has caught up', () => (status()?.newest ?? 0) > time),
  }
}

/** The tokens of those ledgers in a restore to that time. */
async function restored(at: ActorMesh, reader: ArchiveReader, time: number | undefined, ...names: string[]) {
  const moment = await reader.moment(time)
  const blocks: PlacedBlock[] = []
  for (const journal of moment.registry.journals.values()) {
    let blockNumber = 0
    for await (const some of reader.log(journal.key).scan(0, lengthOf(journal)))
      for (const block of some) blocks.push({ log: journal.key, blockNumber: blockNumber++, block })
  }
  expect(blocks.filter(({ block }) => stampOf(block)! > moment.stamp)).toEqual([])
  const replayer = {
    makeRef: () => undefined,
    pause: async () => {},
  }
  const tokensOf = async (name: string): Promise<readonly string[]> => {
    const shard = moment.registry.shards.of(at.key(name))
    const found = shard && (await newestIn(blocks, at.key(name), shard, replayer))
    return (found?.state as LedgerState | undefined)?.tokens ?? []
  }
  return { ...moment, tokens: await Promise.all(names.map(tokensOf)) }
}

/** The tokens that `b` has received although `a` has not sent them. */
const uncaused = ([a, b]: readonly (readonly string[])[]): readonly string[] =>
  b!.filter((token) => token.endsWith('.sent') && !a!.includes(token.replace('.sent', '')))

async function deploy(at: ActorMesh, ids = at.ids): Promise<void> {
  for (const id of ids) {
    const runtime = at.runtimes.get(id)!
    await at.mesh.await(leave(at.mesh.peers.get(id)!.driver, runtime))
    at.mesh.kill(id)
    runtime.close()
    const { driver } = await at.mesh.start(id)
    await at.mesh.until(`${id} is back`, () => driver.admitted)
  }
}

/** Adds tokens to `a`, and returns when each was answered. */
async function write({ at, now }: { at: ActorMesh; now: () => number }, prefix: string, count: number) {
  const times: [token: string, time: number][] = []
  for (let n = 0; n < count; n++) {
    await at.call(at.others()[0]!, 'a', 'add', `${prefix}${n}`)
    times.push([`${prefix}${n}`, now() + 1])
    await at.mesh.clock.run(30)
  }
  return times
}

test('[stamps-follow-causes]: no moment has a send without its sender, although the receiver has a slow clock', async () => {
  const { at, now, caughtUp, open } = await archivedMesh(3, {
    aheadMs: (id) => (id === 'peer-02' ? -3000 : 0),
  })
  const [, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a')
  await at.place('b', two, 'b')
  const since = now()
  for (let n = 0; n < 30; n++) await at.call(one, 'a', 'post', `${n}`, 'Ledger', 'b')
  const until = now() + 50
  await caughtUp(until)
  const reader = await open()
  for (let time = since; time < until; time += 3)
    expect(uncaused((await restored(at, reader, time, 'a', 'b')).tokens)).toEqual([])
  expect((await restored(at, reader, undefined, 'b')).tokens[0]).toHaveLength(31)
})

test('[watermark-is-final]: the newest moment has every block up to it, also one that was on its way', async () => {
  const { at, open } = await archivedMesh(3)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a')
  for (const id of at.ids) at.mesh.diskSlowness.set(id, 100)
  const seen: Awaited<ReturnType<typeof restored>>[] = []
  for (let n = 0; n < 40; n++) {
    await at.call(zero, 'a', 'add', `${n}`)
    seen.push(await restored(at, await open(), undefined, 'a'))
  }
  await at.mesh.clock.run(5000)
  const reader = await open()
  for (const { at: time, tokens } of seen)
    expect((await restored(at, reader, time, 'a')).tokens).toEqual(tokens)
})

test('[moment-has-sealed-ends]: a recovery that is stamped before the last blocks of its host is in no moment without them', async () => {
  const { at, now, caughtUp, open } = await archivedMesh(3)
  const [zero, , two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', two, 'a')
  const { driver } = at.mesh.peers.get(two)!
  driver.sendService = () => false // Nobody hears its clock.
  const ahead = now() + 8000
  driver.stamps.witness(ahead)
  await at.call(two, 'a', 'add', 'ahead')
  const since = now()
  // The head reads the journal only after its recovery, as one that is no replica would.
  const unaware = vi.spyOn(at.mesh.peers.get(zero)!.driver.stamps, 'witness').mockReturnValue()
  at.mesh.kill(two)
  await at.recovered(driver.boot)
  unaware.mockRestore()
  await at.call(zero, 'a', 'add', 'after')
  await caughtUp(ahead + 100)
  const reader = await open()
  for (let time = since; time < ahead; time += 250)
    expect((await restored(at, reader, time, 'a')).tokens).toEqual([['a']])
  expect((await restored(at, reader, undefined, 'a')).tokens).toEqual([['a', 'ahead', 'after']])
})

test.each([1, 3])(
  '[position-follows-uploads]: after an outage with a deployment of %i peers, each moment of it is there',
  { tags: 'night' },
  async (peers) => {
    const mesh = await archivedMesh(peers, { settings: { journalMaxBlocks: 8 } })
    const { at, objects, status } = mesh
    const times = await write(mesh, 'before', 10)
    objects.isAway = true
    times.push(...(await write(mesh, 'away', 30)))
    await deploy(at)
    times.push(...(await write(mesh, 'deployed', 30)))
    await at.mesh.clock.run(3000)
    for (const {
      past: { archiver },
    } of at.runtimes.values())
      expect(archiver.status!.problem).toContain('does not answer')
    objects.isAway = false
    // It fails again half-way, and another process goes on.
    const put = vi.spyOn(objects, 'put')
    await at.mesh.until('it uploads', () => put.mock.calls.length > 3)
    objects.isAway = true
    await deploy(at)
    objects.isAway = false
    await mesh.caughtUp()
    expect(status()).toMatchObject({ gaps: [], problem: undefined })
    const reader = await mesh.open()
    for (const [n, [, time]] of times.entries())
      expect((await restored(at, reader, time, 'a')).tokens).toEqual([
        times.slice(0, n + 1).map(([token]) => token),
      ])
  },
)

test('[span-needs-all-logs]: what was retired in an outage and not retained is a gap with a name', async () => {
  const mesh = await archivedMesh(3, { settings: { journalMaxBlocks: 8 } })
  const { at, objects, status } = mesh
  const { texts } = watchWarnings(at)
  at.mesh.retainedBytes = 0
  await deploy(at)
  const before = await write(mesh, 'before', 2)
  await mesh.caughtUp()
  objects.isAway = true
  const away = await write(mesh, 'away', 60)
  objects.isAway = false
  await mesh.caughtUp()
  const [, time] = away[20]!
  expect(status().gaps.at(-1)).toMatchObject({ why: expect.stringContaining('no host had retained') })
  const reader = await mesh.open()
  expect(await restored(at, reader, time, 'a')).toMatchObject({
    gap: status().gaps.at(-1),
    tokens: [before.map(([token]) => token)],
  })
  expect((await restored(at, reader, undefined, 'a')).tokens[0]).toHaveLength(62)
  expect((await verifyObjects(objects, undefined)).problems).toEqual([])
  await at.mesh.clock.run(2000)
  for (const id of at.ids) expect(texts(id)).toMatch(/^the archive has a gap from .+ no host had retained/)
})

test('a history reaches into the archive on any peer, and does without it while that is away', async () => {
  const mesh = await archivedMesh(3, { settings: { journalMaxBlocks: 8 } })
  const { at, objects } = mesh
  await write(mesh, 'old', 40)
  await mesh.caughtUp()
  for (const { driver } of at.live) await at.mesh.await(driver.retained.free(Number.MAX_SAFE_INTEGER))
  const ledgerAt = (id: PeerId) => at.runtimes.get(id)!.ref('Ledger', 'a')
  for (const id of at.ids)
    expect(await at.mesh.await(historyOfRef(ledgerAt(id), { limit: 1000 }))).toMatchObject({ missing: [] })
  objects.isAway = true
  const { missing, unreadable } = await at.mesh.await(historyOfRef(ledgerAt(at.ids[1]!), { limit: 1000 }))
  expect([missing.length, unreadable]).toEqual([1, [expect.stringContaining('may be in the archive')]])
  objects.isAway = false
  await at.mesh.await(restoreOne(at.runtimes.get(at.ids[1]!)!.past.backups, 'Ledger', 'a', { record: 3 }))
  expect(await at.tokens(at.ids[1]!, 'a')).toEqual(['old0', 'old1'])
})

test('what was erased leaves the archive after the retention', async () => {
  const mesh = await archivedMesh(3, {}, 60_000)
  const { at, objects } = mesh
  const runtime = at.runtimes.get(at.ids[0]!)!
  await at.call(at.ids[0]!, 'b', 'add', 'a secret')
  await write(mesh, 'stays', 2)
  await at.mesh.await(runtime.delete('Ledger', 'b'))
  expect(await at.mesh.await(runtime.eraser.erase())).toMatchObject({ done: true })
  await mesh.caughtUp()
  const hasSecret = async (): Promise<boolean> => {
    const reader = await mesh.open()
    const blocks: Uint8Array[] = []
    for (const key of reader.catalog.logs.keys())
      for await (const some of reader.log(key).scan()) blocks.push(...some)
    const strays = [...objects.objects.keys()].filter(
      (name) => name.includes('logs/') && !reader.catalog.logs.has(name.split('/')[2] as never),
    )
    expect(strays).toEqual([])
    return Buffer.concat(blocks).includes('a secret')
  }
  expect(await hasSecret()).toBe(true)
  await at.mesh.clock.run(75_000)
  expect(await hasSecret()).toBe(false)
  expect((await restored(at, await mesh.open(), undefined, 'a')).tokens).toEqual([['stays0', 'stays1']])
})

test('[sharing-ends-at-erasure]: no later journal keeps what was erased', async () => {
  const mesh = await archivedMesh(3, {}, 60_000)
  const { at, objects } = mesh
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', zero, 'a')
  await at.place('b', one, 'b')
  await at.place('c', two, 'c')
  const addToAll = (names: string, token: (name: string) => string) =>
    at.mesh.await(Promise.all([...names].map((name) => at.send(zero, name, 'add', [token(name)]))))
  // Reads the objects themselves, because the catalog may have forgotten some. Each zstd frame in them is a part.
  const withSecret = (): string[] =>
    [...objects.objects].flatMap(([name, content]) => {
      const parts = Buffer.from(content)
        .toString('latin1')
        .split(/(?=\x28\xb5\x2f\xfd)/)
        .slice(1)
      const plain = (part: string) => zstdDecompressSync(Buffer.from(part, 'latin1'))
      return name.includes('logs/') && parts.some((part) => plain(part).includes('a secret')) ? name : []
    })
  await mesh.caughtUp()
  await addToAll('abc', (name) => (name === 'b' ? 'a secret' : 'first'))
  await mesh.caughtUp()
  expect(withSecret()).toEqual([expect.stringContaining('logs/shared-')])

  // One round has the secret's journal, whose host is slow to roll it, and the journals that the others have opened since.
  const resume = hangPuts(objects)
  await addToAll('a', () => 'held')
  await at.mesh.clock.run(2500)
  await addToAll('b', () => 'a secret, too')
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'b'))
  at.mesh.network.fate = (_from, to, { kind }) => (to === one && kind === 'roll' ? 'lost' : 0)
  const erasing = at.runtimes.get(zero)!.eraser.erase()
  await at.mesh.clock.run(2000)
  await addToAll('ac', () => 'later')
  resume()
  await mesh.caughtUp()
  at.mesh.network.fate = undefined
  expect(await at.mesh.await(erasing)).toMatchObject({ done: true })
  await at.mesh.clock.run(75_000)
  expect(withSecret()).toEqual([])
  expect((await verifyObjects(objects, undefined)).problems).toEqual([])
  expect((await restored(at, await mesh.open(), undefined, 'a', 'c')).tokens).toEqual([
    ['a', 'first', 'held', 'later'],
    ['c', 'first', 'later'],
  ])
})

test('with one busy host, each byte is uploaded once, with few requests, and with none but those for the lease at rest', {
  tags: 'night',
}, async () => {
  const mesh = await archivedMesh(3)
  const { at, objects, status, now } = mesh
  await write(mesh, 'first', 1)
  await mesh.caughtUp()
  const spies = (['put', 'get', 'list', 'remove'] as const).map((method) => vi.spyOn(objects, method))
  const names = (): string[] => spies.flatMap((spy) => spy.mock.calls.map(([name]) => `${name}`))
  const requests = (): number => names().filter((name) => !name.startsWith('leases/')).length
  const since = now()
  await write(mesh, 'busy', 600)
  expect(requests() / ((now() - since) / 1000)).toBeLessThan(1.3)
  await at.mesh.clock.run(10_000)
  const atRest = requests()
  await at.mesh.clock.run(120_000)
  expect(requests()).toBe(atRest)
  expect(now() - status().newest!).toBeLessThan(5000)
  const chunks = [...objects.objects].filter(([name]) => name.includes('/logs/'))
  expect(chunks.reduce((sum, [, { length }]) => sum + length, 0)).toBe(status().bytes)
})

test('a round takes as many requests with 24 busy hosts as with three', { tags: 'night' }, async () => {
  const requestsWith = async (hosts: number): Promise<number> => {
    const mesh = await archivedMesh(hosts, { describe: (id) => ({ canKeep: id < 'peer-03' }) })
    const { at, objects } = mesh
    // Ledgers in one shard would have one host.
    const byShard = new Map<string, string>()
    for (let n = 0; byShard.size < hosts; n++) {
      await at.call(at.head, `${n}`, 'add', 'made')
      byShard.set(at.entry(`${n}`)!.key, `${n}`)
    }
    const ledgers = [...byShard.values()]
    for (const [n, name] of ledgers.entries()) await at.place(name, at.ids[n]!, 'placed')
    const writeAtAll = async (times: number): Promise<void> => {
      for (let n = 0; n < times; n++) {
        for (const name of ledgers) void at.send(at.head, name, 'add', [`${at.mesh.clock.now}`])
        await at.mesh.clock.run(1000)
      }
    }
    await writeAtAll(4)
    const spies = (['put', 'get', 'list', 'remove'] as const).map((method) => vi.spyOn(objects, method))
    await writeAtAll(10)
    const names = spies.flatMap((spy) => spy.mock.calls.map(([name]) => `${name}`))
    await mesh.caughtUp()
    const { tokens } = await restored(at, await mesh.open(), undefined, ...ledgers)
    expect(tokens.map(({ length }) => length)).toEqual(ledgers.map(() => 16))
    expect(new Set(ledgers.map((name) => at.owner(name))).size).toBe(hosts)
    const chunks = [...objects.objects].filter(([name]) => name.includes('/logs/'))
    expect(chunks.reduce((sum, [, { length }]) => sum + length, 0)).toBe(mesh.status().bytes)
    const count = (part: string): number => names.filter((name) => name.includes(part)).length
    return (names.length - count('leases/')) / count('manifests/')
  }
  expect([await requestsWith(3), await requestsWith(24)]).toEqual([2, 2])
})

test('[horizon-before-removal]: old logs expire, also at rest, and the oldest moment is whole at any time', async () => {
  const mesh = await archivedMesh(1, { settings: { journalMaxBlocks: 8 } }, 20_000)
  const { at, objects, now } = mesh
  const remove = objects.remove.bind(objects)
  const seen: (readonly unknown[])[] = []
  objects.remove = async (names) => {
    await remove(names)
    seen.push((await verifyObjects(objects, undefined)).problems)
  }
  await write(mesh, 'old', 60)
  await at.mesh.clock.run(10_000)
  const [[, recent]] = (await write(mesh, 'recent', 30)) as [[string, number]]
  await at.mesh.clock.run(14_000)
  const reader = await mesh.open()
  expect(now() - reachOf(reader.catalog).oldest!).toBeGreaterThanOrEqual(20_000)
  expect((await restored(at, reader, recent, 'a')).tokens[0]!.at(-1)).toBe('recent0')
  await expect(reader.moment(recent - 11_000)).rejects.toThrow('has no restore point up to')
  await at.mesh.clock.run(20_000)
  const journals = new Set(
    [...objects.objects.keys()].flatMap((name) => /logs\/(\w{64})/.exec(name)?.[1] ?? []),
  )
  expect([...journals].filter((key) => !at.registry().journals.has(key as never))).toEqual([])
  expect((await restored(at, await mesh.open(), undefined, 'a')).tokens[0]).toHaveLength(90)
  expect(seen.length).toBeGreaterThan(3)
  expect(seen.flat()).toEqual([])
})

test('the only machine is a day ahead and then corrected: later moments are found by the right time', async () => {
  const mesh = await archivedMesh(1)
  const { at } = mesh
  const { clock } = at.live[0]!
  const times = await write(mesh, 'right', 2)
  clock.jump(DAY_MS)
  await at.mesh.clock.run(20_000)
  await write(mesh, 'ahead', 2)
  clock.jump(-DAY_MS)
  await at.mesh.clock.run(20_000)
  times.push(...(await write(mesh, 'corrected', 2)))
  await at.mesh.clock.run(5000)
  const reader = await mesh.open()
  for (const [token, time] of times) {
    const moment = await restored(at, reader, time, 'a')
    expect([moment.tokens[0]!.at(-1), moment.at]).toEqual([token, time])
  }
})

test('[one-manifest-per-number]: an archiver that was frozen in a round finds that it has been replaced', async () => {
  const mesh = await archivedMesh(3)
  const { at, objects } = mesh
  const [zero] = at.ids as [PeerId]
  await write(mesh, 'first', 2)
  const put = objects.put.bind(objects)
  const thawed = Promise.withResolvers<void>()
  objects.put = async (name, bytes) => {
    if (!name.includes('manifests/')) return put(name, bytes)
    objects.put = put
    at.mesh.freeze(zero)
    await thawed.promise
    return put(name, bytes)
  }
  await at.mesh.until('it is frozen', () => at.mesh.peers.get(zero)!.frozen)
  await at.call(at.ids[1]!, 'a', 'add', 'second')
  await at.mesh.until(
    'another one archives',
    () => at.runtimes.get(at.ids[1]!)!.past.archiver.status!.archiver !== zero,
  )
  at.mesh.thaw(zero)
  thawed.resolve()
  await write(mesh, 'third', 1)
  await mesh.caughtUp()
  expect((await verifyObjects(objects, undefined)).problems).toEqual([])
  expect((await restored(at, await mesh.open(), undefined, 'a')).tokens).toEqual([
    ['first0', 'first1', 'second', 'third0'],
  ])
})

test('a store that somebody has emptied is noticed, and filled again', async () => {
  const mesh = await archivedMesh(1)
  await write(mesh, 'first', 2)
  await mesh.caughtUp()
  mesh.objects.objects.clear()
  await write(mesh, 'second', 2)
  await mesh.at.mesh.clock.run(60_000)
  await write(mesh, 'third', 2)
  await mesh.caughtUp()
  expect((await restored(mesh.at, await mesh.open(), undefined, 'a')).tokens[0]).toHaveLength(6)
})

test('a long run keeps two bases, and a damaged one leaves the moments of the other', {
  tags: 'night',
}, async () => {
  const mesh = await archivedMesh(1)
  const { at, objects } = mesh
  for (let n = 0; n < 530; n++) {
    await at.call(at.ids[0]!, 'a', 'add', `${n}`)
    await at.mesh.await(at.runtimes.get(at.ids[0]!)!.past.archiver.flush())
  }
  const manifests = (await objects.list('1/manifests/')).map(({ name }) => name)
  expect(manifests[0]).toBe('1/manifests/0000000257')
  objects.objects.delete('1/manifests/0000000513')
  const reader = await mesh.open()
  await expect(reader.moment()).rejects.toThrow('1/manifests/0000000513 is missing')
  expect((await restored(at, reader, reachOf(reader.catalog).newest, 'a')).tokens[0]!.length).toBeGreaterThan(
    500,
  )
})

/** Has each running peer look at the archive every second. `shown` has the code of every warning that any status has had. */
function watchWarnings(at: ActorMesh) {
  const watchers = new WeakMap<object, readonly [ArchiveWarnings, LastingWarnings]>()
  const present = new Map<PeerId, readonly Warning[]>()
  const logs = new Map(at.ids.map((id) => [id, [] as string[]]))
  const shown = new Set<string>()
  const look = (): void => {
    const { now } = at.mesh.clock
    for (const { id, driver } of at.live) {
      const { archiver } = at.runtimes.get(id)!.past
      if (!watchers.has(archiver))
        watchers.set(archiver, [new ArchiveWarnings(driver, archiver), new LastingWarnings()])
      const [warnings, lasting] = watchers.get(archiver)!
      present.set(id, warnings.look(now))
      for (const { code } of present.get(id)!) shown.add(code)
      logs
        .get(id)!
        .push(...lasting.toReport(present.get(id)!, now).map(({ code, text }) => `${code} ${text}`))
    }
    at.mesh.clock.set(1000, look)
  }
  look()
  const texts = (id: PeerId): string =>
    present
      .get(id)!
      .map(({ text }) => text)
      .join('\n')
  return { logs, shown, texts }
}

/** Holds back the puts whose names match, until the returned function is called. */
function hangPuts(objects: MemoryObjects, names = /./): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  const put = objects.put.bind(objects)
  objects.put = async (name, bytes) => {
    if (names.test(name)) await promise
    return put(name, bytes)
  }
  return resolve
}

test.each([1, 3])(
  '%i peers do not warn of their archive at rest, or in a deployment after it',
  async (peers) => {
    const mesh = await archivedMesh(peers)
    const { shown } = watchWarnings(mesh.at)
    await write(mesh, 'a', 3)
    await mesh.at.mesh.clock.run(120_000)
    await deploy(mesh.at)
    await mesh.at.mesh.clock.run(40_000)
    expect([...shown]).toEqual([])
  },
)

test.each([
  ['refuses', 6000, 'it does not answer'],
  ['hangs', 35_000, 'its store is slow or does not answer'],
])('each peer warns once of a store that %s, and says when that is over', async (how, withinMs, why) => {
  const mesh = await archivedMesh(3)
  const { at, objects } = mesh
  const { logs } = watchWarnings(at)
  await mesh.caughtUp()
  const resume = hangPuts(objects, how === 'hangs' ? /./ : /^$/)
  objects.isAway = how === 'refuses'
  await write(mesh, 'a', 1)
  await at.mesh.clock.run(withinMs)
  const warning = expect.stringMatching(`^ARCHIVE_BEHIND the archive memory has nothing after .+${why}`)
  for (const log of logs.values()) expect(log).toEqual([warning])
  await at.mesh.clock.run(60_000)
  resume()
  objects.isAway = false
  await at.mesh.clock.run(15_000)
  for (const log of logs.values())
    expect(log).toEqual([warning, 'ARCHIVE_BEHIND resolved: uploads to the archive work again'])
})

test('a long first upload is a warning with its progress', async () => {
  const options: { archive?: ArchiveInit } = {}
  const at = await meshOf(1, options)
  const { logs, shown } = watchWarnings(at)
  await at.call(at.head, 'a', 'add', 'old')
  await at.mesh.clock.run(40_000)
  expect([...shown]).toEqual([])
  const objects = new MemoryObjects()
  const resume = hangPuts(objects, /logs/)
  options.archive = { objects, retentionMs: DAY_MS }
  await deploy(at)
  await at.mesh.clock.run(35_000)
  resume()
  await at.mesh.clock.run(15_000)
  expect(logs.get(at.head)).toEqual([
    expect.stringMatching(/^ARCHIVE_BEGINS the first upload to the archive memory is at \d\d? %/),
    expect.stringMatching(/^ARCHIVE_BEGINS resolved/),
  ])
})

test('hosts warn if they differ in their archives, and if none can write it any more', async () => {
  const archive = { objects: new MemoryObjects(), retentionMs: DAY_MS }
  const options: { archive?: ArchiveInit } = { archive }
  const at = await meshOf(3, options)
  const { texts, shown } = watchWarnings(at)
  const [first, second, third] = at.ids as [PeerId, PeerId, PeerId]
  options.archive = { ...archive, objects: Object.assign(new MemoryObjects(), { address: 'elsewhere' }) }
  await deploy(at, [second])
  delete options.archive
  await deploy(at, [third])
  await at.mesh.clock.run(60_000)
  expect([...shown]).toEqual([])
  await at.mesh.clock.run(65_000)
  expect(texts(first)).toContain(`is missing on ${at.registry().peers.get(third)!.name}.`)
  expect(texts(second)).toContain('has the archive elsewhere, but the archiver writes to memory')
  await deploy(at, [second, first])
  await at.mesh.clock.run(35_000)
  expect(texts(third)).toMatch(/^the archive memory has nothing after \S+ no live peer can write it[^\n]+$/)
})

test('[writer-ends-with-boot]: an archiver that was frozen for long does not write among the manifests that were removed meanwhile', {
  tags: 'night',
}, async () => {
  const mesh = await archivedMesh(3)
  const { at, objects } = mesh
  const [zero, one] = at.ids as [PeerId, PeerId]
  const put = objects.put.bind(objects)
  const resume = hangPuts(objects, /logs/)
  await write(mesh, 'first', 1)
  await at.mesh.clock.run(3000)
  at.mesh.freeze(zero)
  objects.put = put
  await at.recovered(at.boot(zero))
  for (let n = 0; n < 520; n++) {
    await at.mesh.await(at.runtimes.get(one)!.kv.put('n', n))
    await at.mesh.await(at.runtimes.get(one)!.past.archiver.flush())
  }
  const boot = at.boot(zero)
  at.mesh.thaw(zero)
  await at.mesh.until('it is back', () => at.boot(zero) !== boot && at.mesh.peers.get(zero)!.driver.admitted)
  resume()
  await write(mesh, 'last', 1)
  await mesh.caughtUp()
  expect((await restored(at, await mesh.open(), undefined, 'a')).tokens).toEqual([['first0', 'last0']])
})

test('a copy of one disk that is rescued elsewhere adds nothing to the timeline of its origin', async () => {
  const mesh = await archivedMesh(3)
  const { at, objects } = mesh
  const [zero] = at.ids as [PeerId]
  const [[, time]] = (await write(mesh, 'origin', 1)) as [[string, number]]
  await mesh.caughtUp()
  const namesInFirst = async () => (await objects.list('1/')).map(({ name }) => name)
  for (const id of at.ids) at.mesh.kill(id)
  const before = await namesInFirst()
  const { driver } = await at.mesh.start(zero)
  expect(await at.mesh.await(driver.rescue(true))).toMatchObject({ ok: true })
  await write(mesh, 'rescued', 1)
  await mesh.caughtUp()
  expect(await namesInFirst()).toEqual(before)
  expect((await restored(at, await mesh.open(), undefined, 'a')).tokens).toEqual([['origin0', 'rescued0']])
  const earlier = (await at.runtimes.get(zero)!.past.archiver.open(time))!
  expect((await restored(at, earlier, time, 'a')).tokens).toEqual([['origin0']])
})

test('[strays-expire]: what was uploaded without a manifest leaves the archive, although the mesh has forgotten its log', async () => {
  const mesh = await archivedMesh(1, { settings: { journalMaxBlocks: 8 } }, 20_000)
  const { at, objects } = mesh
  at.mesh.retainedBytes = 0
  await mesh.caughtUp()
  const resume = hangPuts(objects, /manifests/)
  await write(mesh, 'stray', 3)
  await at.mesh.clock.run(3000)
  const strays = [...objects.objects.keys()].filter((name) => /logs\/\w{64}/.test(name))
  expect(strays).not.toEqual([])
  objects.isAway = true
  resume()
  await write(mesh, 'away', 30)
  for (let n = 0; n < 4; n++) await deploy(at)
  await at.mesh.clock.run(5000)
  objects.isAway = false
  await at.mesh.clock.run(40_000)
  expect(strays.filter((name) => objects.objects.has(name))).toEqual([])
  expect((await verifyObjects(objects, undefined)).problems).toEqual([])
})

test('an erasure waits for a store that fails for a few seconds, and leaves no gap', async () => {
  const mesh = await archivedMesh(3, { settings: { journalMaxBlocks: 8 } })
  const { at, objects } = mesh
  const runtime = at.runtimes.get(at.ids[1]!)!
  await mesh.caughtUp()
  objects.isAway = true
  await write(mesh, 'erased', 20)
  await at.mesh.await(runtime.delete('Ledger', 'a'))
  at.mesh.clock.set(15_000, () => {
    objects.isAway = false
  })
  await at.mesh.clock.run(3000)
  expect(await at.mesh.await(runtime.eraser.erase())).toMatchObject({ done: true })
  await mesh.caughtUp()
  expect(mesh.status().gaps).toEqual([])
})

class SingleLedger extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...Ledger.options, replicas: 1 }
}

test('[span-needs-all-logs]: the time before an accepted loss is a gap, because answered calls of it are missing', async () => {
  const mesh = await archivedMesh(3, { types: [SingleLedger] })
  const { at, objects, status } = mesh
  const [zero, , two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', two, 'kept')
  await mesh.caughtUp()
  objects.isAway = true
  const [[, time]] = (await write(mesh, 'lost', 1)) as [[string, number]]
  await at.mesh.await(at.runtimes.get(zero)!.kv.put('waits for its upload', 1))
  const boot = at.boot(two)
  at.mesh.wipe(two)
  await at.mesh.clock.run(20_000)
  const { driver } = at.mesh.peers.get(zero)!
  expect(await at.mesh.await(driver.command({ kind: 'acceptLoss', boot, refusal: null }))).toMatchObject({
    ok: true,
  })
  await at.recovered(boot)
  objects.isAway = false
  await mesh.caughtUp()
  expect(await restored(at, await mesh.open(), time, 'a')).toMatchObject({
    gap: { why: expect.stringContaining('loss') },
    tokens: [['kept']],
  })
  expect(status().problem).toBeUndefined()
})

/** Its actors have names that begin with `wide`. */
const cacheWith = (replicas: number) =>
  class Cache extends Ledger {
    static readonly actorName = 'WideLedger'
    static override readonly options = { ...Ledger.options, replicas }
  }

/** Ledger `a` is at the first peer. The last one has ledger `b`, and the only copy of `wide`. */
async function meshWithCache(options: ActorMeshOptions = {}) {
  const mesh = await archivedMesh(3, { ...options, types: [Ledger, cacheWith(1)] })
  const [zero, , two] = mesh.at.ids as [PeerId, PeerId, PeerId]
  await mesh.at.place('a', zero, 'a')
  await mesh.at.place('b', two, 'b')
  await mesh.at.place('wide', two, 'cached')
  await mesh.caughtUp()
  const newest = async (time?: number) => restored(mesh.at, await mesh.open(), time, 'a', 'b', 'wide')
  return { ...mesh, zero, two, newest }
}

test.each(['kill', 'freeze'] as const)(
  '[moment-names-lacks] [replicas-stand-in]: moments pass the only copy of a journal, and are whole once it is back (%s)',
  async (fault) => {
    const { at, objects, zero, two, now, caughtUp, status, newest } = await meshWithCache()
    const { texts } = watchWarnings(at)
    const resume = hangPuts(objects)
    await at.call(zero, 'a', 'add', 'held')
    await at.mesh.clock.run(2500)
    await at.call(zero, 'b', 'add', 'last')
    await at.call(zero, 'wide', 'post', 'tail', 'Ledger', 'a')
    await at.mesh.clock.run(100)
    at.mesh[fault](two)
    resume()
    await at.mesh.clock.run(15_000)
    await at.call(zero, 'a', 'add', 'after')
    await at.mesh.await(at.runtimes.get(zero)!.past.archiver.flush())
    const time = now()
    const lacking = await newest()
    const a = ['a', 'held', 'tail.sent', 'after']
    expect(lacking).toMatchObject({ lacks: [{ type: 'WideLedger' }], tokens: [a, ['b', 'last'], ['cached']] })
    expect(status()).toMatchObject({ lacks: lacking.lacks, problem: undefined })
    expect(texts(zero)).toMatch(/^the archive goes on, but lacks changes of WideLedger \(whole at [^\n]+$/)
    expect(await verifyObjects(objects, undefined)).toMatchObject({
      problems: [],
      timelines: [{ lacks: lacking.lacks }],
    })
    expect(await newest(lacking.lacks[0]!.wholeAt)).toMatchObject({
      lacks: [],
      tokens: [['a', 'held'], ['b'], ['cached']],
    })

    if (fault === 'kill') await at.mesh.start(two)
    else at.mesh.thaw(two)
    await at.tokens(zero, 'wide')
    await caughtUp()
    expect(status()).not.toHaveProperty('lacks')
    expect(await newest(time)).toMatchObject({ lacks: [], tokens: [a, ['b', 'last'], ['cached', 'tail']] })
  },
)

sweep(['kill', 'freeze'] as const)(
  'another peer takes over from a lost archiver whose recovery waits (%s)',
  async (fault) => {
    const { at, open, now } = await archivedMesh(3, { types: [Ledger, cacheWith(1)] })
    const [zero, one] = at.ids as [PeerId, PeerId]
    const { past, kv } = at.runtimes.get(one)!
    const { archiver } = past
    const caughtUp = (time = now()) =>
      at.mesh.until('it has caught up', () => (archiver.status?.newest ?? 0) > time)
    const newest = async () => restored(at, await open(), undefined, 'a', 'wide')
    await at.place('a', one, 'a')
    await at.place('wide', zero, 'cached')
    await caughtUp()
    expect(archiver.status!.archiver).toBe(zero)
    at.mesh[fault](zero)
    await at.mesh.clock.run(20_000)
    await at.call(one, 'a', 'add', 'after')
    await caughtUp()
    expect(await newest()).toMatchObject({
      lacks: [{ type: 'WideLedger' }],
      tokens: [['a', 'after'], ['cached']],
    })

    // Until the manifest that would be the next one of the former archiver has been removed.
    for (let n = 0; fault === 'freeze' && n < 520; n++) {
      await at.mesh.await(kv.put('n', n))
      await at.mesh.await(archiver.flush())
    }
    await at.mesh.clock.run(60_000)
    if (fault === 'kill') await at.mesh.start(zero)
    else at.mesh.thaw(zero)
    await at.call(one, 'wide', 'add', 'back')
    await caughtUp()
    expect(await newest()).toMatchObject({
      lacks: [],
      tokens: [
        ['a', 'after'],
        ['cached', 'back'],
      ],
    })
  },
)

test('[moment-names-lacks]: after the loss is accepted, earlier moments still name it, and the last whole one brings the actors back', async () => {
  const { at, zero, two, now, caughtUp, newest } = await meshWithCache()
  const { backups } = at.runtimes.get(zero)!.past
  const boot = at.boot(two)
  at.mesh.wipe(two)
  await at.mesh.clock.run(20_000)
  await at.call(zero, 'a', 'add', 'after')
  const time = now() + 1
  await caughtUp(time)
  await at.mesh.await(at.mesh.peers.get(zero)!.driver.command({ kind: 'acceptLoss', boot, refusal: null }))
  await at.recovered(boot)
  await caughtUp()
  expect((await newest()).lacks).toEqual([])
  const { lacks, tokens } = await newest(time)
  expect([lacks.length, tokens]).toEqual([1, [['a', 'after'], ['b'], ['cached']]])
  await expect(at.mesh.await(backups.restoreActors('WideLedger', { at: time }))).rejects.toThrow(
    'lacks changes of WideLedger',
  )
  await at.mesh.await(backups.restoreActors('WideLedger', { at: lacks[0]!.wholeAt }))
  expect(await at.tokens(zero, 'wide')).toEqual(['cached'])
})

test('[moment-names-lacks]: a first upload, a backup and a restore of other actors pass ended journals that are out of reach', async () => {
  const { at, objects, zero, two, now, caughtUp, newest } = await meshWithCache()
  const { backups } = at.runtimes.get(zero)!.past
  const before = now()
  await at.mesh.await(at.runtimes.get(zero)!.past.archiver.flush())
  const { driver } = at.mesh.peers.get(two)!
  for (const { key } of at.journals('wide')) driver.roll(key)
  await at.mesh.until('a journal has ended', () => at.entry('wide')!.segments.length > 0)
  at.mesh.kill(two)
  objects.objects.clear()
  await at.mesh.clock.run(60_000)
  await at.call(zero, 'a', 'add', 'after')
  await at.mesh.clock.run(3000)
  await caughtUp()
  const { lacks, tokens } = await newest()
  expect([lacks, tokens]).toEqual([[{ type: 'WideLedger' }], [['a', 'after'], ['b'], []]])
  const backup = await at.mesh.await(takeBackup(at.mesh, at.runtimes.get(zero)!))
  expect(backup.lacks).toEqual(lacks)
  expect(backup.registry.shards.of(at.key('wide'))).toMatchObject({ segments: [], losses: 1 })
  expect(backup.registry.shards.of(at.key('b'))!.segments).not.toEqual([])
  await at.mesh.await(backups.restoreActors('Ledger', { at: before, name: 'a' }), 90_000)
  expect(await at.tokens(zero, 'a')).toEqual(['a'])
  await expect(
    at.mesh.await(backups.restoreActors('WideLedger', { at: before }), 90_000),
  ).rejects.toMatchObject({
    code: 'MESH_UNAVAILABLE',
  })
})

test('[moment-names-lacks]: a journal without a quorum holds back no other one of its living writer', async () => {
  const mesh = await archivedMesh(5, { types: [Ledger, cacheWith(2)] })
  const { at, caughtUp, status } = mesh
  const [zero] = at.ids as [PeerId]
  await at.place('a', zero, 'a')
  await at.place('wide', zero, 'cached')
  const { key } = at.journals('wide').find(({ replicas }) => replicas.length === 2)!
  at.mesh.network.fate = (_from, _to, message) => ('log' in message && message.log === key ? 'lost' : 0)
  const stalled = at.send(zero, 'wide', 'add', ['stalled'])
  await at.mesh.clock.run(100)
  await at.call(zero, 'a', 'add', 'after')
  await caughtUp()
  expect(await restored(at, await mesh.open(), undefined, 'a', 'wide')).toMatchObject({
    lacks: [{ type: 'WideLedger' }],
    tokens: [['a', 'after'], ['cached']],
  })
  at.mesh.network.fate = undefined
  await at.mesh.await(stalled)
  await caughtUp()
  expect(status()).not.toHaveProperty('lacks')
})

/** A peer with an empty disk that waits for the lease, and then begins a timeline unless `work` fails. Its clock shows another year. */
function founder({ mesh }: ActorMesh, objects: MemoryObjects, self = 'founder', work = async () => {}) {
  const clock = {
    now: () => mesh.clock.now + 400 * DAY_MS,
    wall: () => 0,
    setTimer: (delayMs: number, callback: () => void) => mesh.clock.set(delayMs, callback),
  }
  return asFounder({ objects, key: undefined, clock, self, patienceMs: DAY_MS }, async (claim) => {
    await work()
    await claim.confirm()
    const timelines = new Timelines(objects, undefined)
    await timelines.begin(await timelines.all(), { meshId: self, at: 0 })
    return claim.isComplete
  })
}

/** The same objects, by a way that can fail on its own. */
const otherWayTo = ({ objects }: MemoryObjects): MemoryObjects =>
  Object.assign(new MemoryObjects(), { objects })

test('[founder-holds-lease] [expiry-needs-no-clock]: a founder waits through rest, changes of the archiver, wrong clocks and outages', async () => {
  const mesh = await archivedMesh(3)
  const { at, objects } = mesh
  const [zero] = at.ids as [PeerId]
  const founding = founder(at, objects)
  const seen = watch(founding)
  await at.mesh.clock.run(3 * LEASE_MS)
  await deploy(at)
  at.mesh.freeze(zero)
  await at.mesh.clock.run(2 * LEASE_MS)
  at.mesh.thaw(zero)
  for (const { clock } of at.live) clock.jump(-DAY_MS)
  objects.isAway = true
  await at.mesh.clock.run(2 * LEASE_MS)
  await write(mesh, 'away', 1)
  objects.isAway = false
  await at.mesh.clock.run(2 * LEASE_MS)
  await write(mesh, 'back', 1)
  expect(seen.settled).toBe(false)
  for (const id of at.ids) at.mesh.kill(id)
  expect(await at.mesh.await(founding, RESTING_LEASE_MS + 1000)).toBe(false)
})

test('[founder-holds-lease]: one of two founders follows an orderly stop at once, also after a third has failed', async () => {
  const mesh = await archivedMesh(1)
  const { at, objects } = mesh
  const failing = code(founder(at, objects, 'failing', () => Promise.reject('no room')))
  await write(mesh, 'last', 1)
  const runtime = at.runtimes.get(at.head)!
  await at.mesh.await(runtime.finish('closing').then(() => runtime.past.archiver.finish()))
  expect(await at.mesh.await(failing, 1000)).toBe('no room')
  const slowly = () => new Promise<void>((resolve) => at.mesh.clock.set(3 * LEASE_MS, resolve))
  at.mesh.kill(at.head)
  const both = ['one', 'other'].map((self) => founder(at, objects, self, slowly))
  expect(await at.mesh.await(Promise.race(both), 3 * LEASE_MS + 1000)).toBe(true)
  expect(await new Timelines(objects, undefined).numbers()).toEqual([1, 2])
  expect((await restored(at, await mesh.open(), undefined, 'a')).tokens).toEqual([['last0']])
})

test('[highest-lease-counts]: a holder that wakes up does not get a number that was used and removed', async () => {
  const [objects, clock] = [new MemoryObjects(), { now: () => 0 } as never]
  const [frozen, successor] = [
    new ArchiveLease(objects, undefined, clock),
    new ArchiveLease(objects, undefined, clock),
  ]
  await frozen.write('frozen')
  await successor.look()
  for (let n = 0; n < 200; n++) await successor.write('successor')
  expect(objects.objects.has('leases/999999999997')).toBe(false)
  expect(await frozen.write('frozen')).toBe(false)
  expect(await successor.write('successor')).toBe(true)
})

test.each([1, 3])(
  '[superseded-mesh-takes-no-writes]: %i peers that were cut off from their store find a successor, until a person decides',
  { tags: 'night' },
  async (peers) => {
    const mesh = await archivedMesh(peers)
    const { at, objects } = mesh
    const { texts } = watchWarnings(at)
    const runtime = () => at.runtimes.get(at.ids.at(-1)!)!
    await write(mesh, 'before', 1)
    await mesh.caughtUp()
    objects.isAway = true
    await at.mesh.await(founder(at, otherWayTo(objects)))
    await write(mesh, 'unaware', 1) // [only-a-successor-supersedes]
    objects.isAway = false
    await at.mesh.clock.run(7000)
    const tokens = ['before0', 'unaware0']
    const expectRefusals = async (): Promise<void> => {
      for (const change of [
        () => at.send(at.ids[0]!, 'a', 'add', ['refused']),
        () => at.send(at.ids[0]!, 'new', 'add', ['refused']),
        () => runtime().kv.put('key', 1),
        () => runtime().delete('Ledger', 'a'),
        () => runtime().transactions.run((tx) => tx.actor(Ledger, 'a').add('refused')),
      ])
        expect(await at.mesh.await(code(change()))).toBe('ARCHIVE_TAKEN_OVER')
      expect(await at.tokens(at.ids[0]!, 'a')).toEqual(tokens)
      for (const { id, driver, clock } of at.live) {
        expect(texts(id)).toContain('mesh archive take-over')
        expect(await new Readiness(driver, clock, () => false).whyNotServing()).toBe(texts(id))
      }
    }
    await expectRefusals()
    const own = await ArchiveReader.open(objects, undefined, { timeline: 1 })
    expect((await restored(at, own, undefined, 'a')).tokens).toEqual([tokens])
    await at.mesh.clock.run(2 * LEASE_MS)
    objects.isAway = true
    await deploy(at)
    await at.mesh.clock.run(2000)
    await expectRefusals()
    objects.isAway = false
    await at.mesh.await(runtime().past.archiver.takeOver())
    await at.mesh.clock.run(6000)
    await write(mesh, 'again', 1)
    await mesh.caughtUp()
    expect((await restored(at, await mesh.open(), undefined, 'a')).tokens).toEqual([[...tokens, 'again0']])
  },
)

/** A mesh whose peers have the option `restore`, with a ledger on each of them, which is named after its peer. */
async function leasedMesh(peers: number) {
  const objects = new MemoryObjects()
  const at = await meshOf(peers, { archive: { objects, needsLease: true } })
  for (const id of at.ids) await at.place(id, id, 'first')
  await at.mesh.clock.run(LEASE_MS)
  const add = (id: PeerId, token: string) => code(at.send(id, id, 'add', [token]))
  return {
    at,
    objects,
    add,
    /** Expects that each ledger takes a write. */
    async expectWrites(token: string): Promise<void> {
      for (const { id } of at.live) await at.call(id, id, 'add', token)
    },
  }
}

test.each([1, 3])(
  '[no-lease-no-write]: %i peers that are cut off from their store take no write once a successor has begun',
  async (peers) => {
    const { at, objects, add } = await leasedMesh(peers)
    const { texts } = watchWarnings(at)
    const runtime = at.runtimes.get(at.ids.at(-1)!)!
    objects.isAway = true
    await at.mesh.await(founder(at, otherWayTo(objects)))
    const changes = [
      ...at.ids.map((id) => add(id, 'refused')),
      code(runtime.kv.put('key', 1)),
      code(runtime.delete('Ledger', at.ids[0]!)),
      code(runtime.transactions.run((tx) => tx.actor(Ledger, at.ids[0]!).add('refused'))),
    ]
    expect(new Set(await at.mesh.await(Promise.all(changes)))).toEqual(new Set(['ARCHIVE_TAKEN_OVER']))
    await at.mesh.clock.run(1000)
    for (const { id } of at.live) {
      expect(await at.tokens(id, id)).toEqual(['first'])
      expect(texts(id)).toContain('could not be renewed')
    }
  },
)

test('[no-lease-no-write]: a short outage stops no write, and a long one only until it ends, also through a restart', async () => {
  const { at, objects, add, expectWrites } = await leasedMesh(1)
  objects.isAway = true
  await at.mesh.clock.run(LEASE_MS / 2)
  await expectWrites('short')
  await at.mesh.clock.run(LEASE_MS)
  expect(await at.mesh.await(add(at.head, 'long'))).toBe('ARCHIVE_TAKEN_OVER')
  // A platform would replace a server that is not ready, and its last changes would be lost with its disk.
  const { driver, clock } = at.mesh.peers.get(at.head)!
  expect(await at.mesh.await(new Readiness(driver, clock, () => false).whyNotServing())).toBeUndefined()
  await deploy(at)
  expect(await at.mesh.await(add(at.head, 'restarted'))).toBe('ARCHIVE_TAKEN_OVER')
  objects.isAway = false
  await at.mesh.clock.run(6000)
  await expectWrites('back')
  expect(await at.tokens(at.head, at.head)).toEqual(['first', 'short', 'back'])
})

test('[no-lease-no-write]: one renewal serves all hosts, and no write fails at rest, in a deployment or without the archiver', async () => {
  const { at, objects, expectWrites } = await leasedMesh(3)
  const leases = () =>
    objects.objects
      .keys()
      .filter((name) => name.startsWith('leases/'))
      .toArray().length
  const before = leases()
  await at.mesh.clock.run(60_000)
  expect(leases() - before).toBeLessThanOrEqual(12)
  await expectWrites('rested')
  for (const id of at.ids) {
    await deploy(at, [id])
    await expectWrites(`deployed ${id}`)
  }
  at.mesh.kill(at.runtimes.get(at.head)!.past.archiver.status!.archiver as PeerId)
  for (let n = 0; n < 20; n++) {
    await expectWrites(`killed ${n}`)
    await at.mesh.clock.run(2000)
  }
})

test('[no-lease-no-write]: a server that was frozen for longer than its lease renews it before its next write', async () => {
  const { at, objects, add, expectWrites } = await leasedMesh(1)
  const [id] = at.ids as [PeerId]
  at.mesh.freeze(id)
  await at.mesh.clock.run(2 * LEASE_MS)
  at.mesh.thaw(id)
  await expectWrites('thawed')
  at.mesh.freeze(id)
  objects.isAway = true
  await at.mesh.await(founder(at, otherWayTo(objects)))
  at.mesh.thaw(id)
  expect(await at.mesh.await(add(id, 'refused'))).toBe('ARCHIVE_TAKEN_OVER')
})

test('[newest-timeline-regains-lease]: a founder that hangs stops the writes only until its lease expires, and then founds nothing', async () => {
  const mesh = await archivedMesh(1)
  const { at, objects } = mesh
  await mesh.caughtUp()
  const [way, hasLease, thawed] = [
    otherWayTo(objects),
    Promise.withResolvers<void>(),
    Promise.withResolvers<void>(),
  ]
  objects.isAway = true
  const founding = founder(at, way, 'founder', () => {
    way.isAway = true
    hasLease.resolve()
    return thawed.promise
  })
  await at.mesh.await(hasLease.promise)
  objects.isAway = false
  await at.mesh.clock.run(6000)
  expect(await at.mesh.await(code(at.send(at.head, 'a', 'add', ['refused'])))).toBe('ARCHIVE_TAKEN_OVER')
  await at.mesh.clock.run(LEASE_MS + 5000)
  await write(mesh, 'again', 1)
  way.isAway = false
  thawed.resolve()
  expect(await at.mesh.await(code(founding))).toBe('MESH_UNAVAILABLE')
})

test.each(['refuses', 'hangs'])(
  '[cleaning-stops-no-upload]: a store that %s when it is to delete',
  async (how) => {
    const mesh = await archivedMesh(1, { settings: { journalMaxBlocks: 8 } }, 20_000)
    const { at, objects, status } = mesh
    const { shown } = watchWarnings(at)
    const mended = Promise.withResolvers<void>()
    const remove = vi
      .spyOn(objects, 'remove')
      .mockImplementation(() =>
        how === 'hangs' ? mended.promise : Promise.reject(new Error('it is locked')),
      )
    await write(mesh, 'old', 30)
    await at.mesh.clock.run(60_000)
    expect(remove).toHaveBeenCalled()
    await write(mesh, 'new', 1)
    await at.mesh.await(at.runtimes.get(at.head)!.past.archiver.flush())
    expect((await restored(at, await mesh.open(), undefined, 'a')).tokens[0]).toHaveLength(31)
    expect([...shown]).toEqual(how === 'hangs' ? [] : ['ARCHIVE_NOT_CLEANED'])
    remove.mockRestore()
    mended.resolve()
    await at.mesh.clock.run(10_000)
    expect(status().uncleaned).toBeUndefined()
    expect((await mesh.open()).journals().length).toBeLessThanOrEqual(at.registry().journals.size + 1)
    expect(
      (await mesh.open()).catalog.logs.values().some((log) => log.retiredAt! < mesh.now() - 30_000),
    ).toBe(false)
  },
)

test('[retention-belongs-to-archive]: the longest option of any peer stays, and only a command shortens it', {
  tags: 'night',
}, async () => {
  const objects = new MemoryObjects()
  const options: ActorMeshOptions & { archive: ArchiveInit } = {
    archive: { objects, retentionMs: 20_000 },
    settings: { journalMaxBlocks: 8 },
  }
  const at = await meshOf(3, options)
  const now = (): number => Math.floor(EPOCH + at.mesh.clock.now)
  const last = at.ids[2]!
  const shorten = () => at.mesh.await(at.runtimes.get(last)!.past.archiver.setRetention(20_000 / DAY_MS))
  options.archive = { objects, retentionMs: 30 * DAY_MS }
  await deploy(at, [last])
  await at.mesh.clock.run(5000)
  await expect(shorten()).rejects.toThrow('keeps 30 days, because a running peer asks for that')
  const [[, time]] = (await write({ at, now }, 'old', 30)) as [[string, number]]
  const then = async () =>
    (await restored(at, await ArchiveReader.open(objects, undefined), time, 'a')).tokens
  for (const archive of [{ objects, retentionMs: 20_000 }, { objects }]) {
    options.archive = archive
    await deploy(at)
    await at.mesh.clock.run(40_000)
    expect(await then()).toEqual([['old0']])
  }
  await shorten()
  await at.mesh.clock.run(5000)
  await expect(then()).rejects.toThrow('has no restore point up to')
})

const spoil = (objects: MemoryObjects, names: RegExp, bytes?: Uint8Array): void => {
  for (const name of [...objects.objects.keys()].filter((each) => names.test(each)))
    if (bytes) objects.objects.set(name, bytes)
    else objects.objects.delete(name)
}

test.each([
  ['a damaged marker', /^timelines/, Uint8Array.of(1)],
  ['a missing marker', /^timelines/, undefined],
  ['damaged manifests', /manifests/, Uint8Array.of(1)],
  ['nothing but damage', /^timelines|^1/, Uint8Array.of(1)],
  ['missing objects of a log that it has to finish', /logs/, undefined],
])(
  '[damage-ends-timeline]: after %s, a new timeline has all, and the old one expires',
  async (_, names, bytes) => {
    const mesh = await archivedMesh(1, {}, 60_000)
    const { at, objects, status } = mesh
    at.mesh.retainedBytes = 0
    await deploy(at)
    await write(mesh, 'before', 2)
    await mesh.caughtUp()
    at.mesh.kill(at.ids[0]!)
    spoil(objects, names, bytes)
    await at.mesh.start(at.ids[0]!)
    await write(mesh, 'after', 1)
    await mesh.caughtUp()
    expect(status()).toMatchObject({ timeline: 2, problem: undefined })
    expect((await restored(at, await mesh.open(), undefined, 'a')).tokens[0]).toHaveLength(3)
    expect((await verifyObjects(objects, undefined)).problems).not.toEqual([])
    await deploy(at)
    await at.mesh.clock.run(80_000)
    expect(await objects.list('1/')).toEqual([])
    expect((await verifyObjects(objects, undefined)).problems).toEqual([])
  },
)

test.each([
  ['its marker', /^timelines/],
  ['objects that cannot be replaced', /logs/],
])('[damage-ends-timeline]: a verification has a running mesh go on after damage to %s', async (_, names) => {
  const mesh = await archivedMesh(1)
  const { at, objects, status } = mesh
  await write(mesh, 'before', 2)
  await mesh.caughtUp()
  spoil(objects, names, Uint8Array.of(1))
  objects.remove = () => Promise.reject(new Error('it is locked'))
  await at.mesh.await(at.runtimes.get(at.head)!.past.archiver.verify())
  await mesh.caughtUp()
  expect(status().problem).toBeUndefined()
  expect((await restored(at, await mesh.open(), undefined, 'a')).tokens[0]).toHaveLength(2)
})

test.each([
  ['another mesh', 'it has the archive of', undefined],
  ['another key', 'needs its key', new Cipher(new Uint8Array(32))],
])('[damage-ends-timeline]: a damaged marker opens no archive of %s', async (_, why, key) => {
  const objects = new MemoryObjects()
  const origin = await meshOf(1, { archive: { objects, key } })
  origin.mesh.kill(origin.ids[0]!)
  spoil(objects, /^timelines/, Uint8Array.of(1))
  const before = [...objects.objects.keys()]
  const at = await meshOf(1, { seed: 2, archive: { objects } })
  await at.mesh.clock.run(120_000)
  expect(at.runtimes.get(at.head)!.past.archiver.status!.problem).toContain(why)
  expect([...objects.objects.keys()]).toEqual(before)
})

test('[only-a-successor-supersedes]: a marker and a lease from somebody without the key stop neither writes nor uploads', async () => {
  const [objects, key] = [new MemoryObjects(), new Cipher(new Uint8Array(32))]
  const at = await meshOf(1, { archive: { objects, key } })
  await at.mesh.clock.run(5000)
  for (const name of ['timelines/7', 'leases/999999990000']) await objects.put(name, Uint8Array.of(1))
  for (const token of ['one', 'two']) {
    await at.mesh.clock.run(35_000)
    await at.call(at.head, 'a', 'add', token)
  }
  await at.mesh.clock.run(5000)
  const reader = await ArchiveReader.open(objects, key)
  expect((await restored(at, reader, undefined, 'a')).tokens).toEqual([['one', 'two']])
})

sweep([
  ['arrive after the lease is removed', 'late'],
  ['miss a lease that is listed', 'missing'],
  ['return half of a lease', 'cut'],
  ['sometimes miss the lease of a peer that was faster', 'raced'],
])('[only-a-successor-supersedes]: reads that %s stop no write', async (_, fault) => {
  const mesh = await archivedMesh(3)
  const { at, objects } = mesh
  await mesh.caughtUp()
  const get = objects.get.bind(objects)
  const put = objects.put.bind(objects)
  const pause = (ms: number) => new Promise<void>((resolve) => at.mesh.clock.set(ms, resolve))
  let reads = 0
  const spies = [
    // While uploads fail, all peers renew the lease, and so have to read each other's.
    vi.spyOn(objects, 'put').mockImplementation(async (name, ...rest) => {
      if (!name.startsWith('leases/')) throw new StoreUnavailable('it is overloaded')
      return (await put(name, ...rest)) && fault !== 'raced'
    }),
    vi.spyOn(objects, 'get').mockImplementation(async (name, range) => {
      if (!name.startsWith('leases/')) return get(name, range)
      if (fault === 'raced') return ++reads % 3 === 0 ? get(name, range) : undefined
      if (fault === 'late' && ++reads % 2 === 0) return pause(12_000).then(() => get(name, range))
      const found = await get(name, range)
      await pause(7000)
      return fault === 'late' ? found : fault === 'cut' ? found?.subarray(0, 20) : undefined
    }),
  ]
  for (let n = 0; n < 60; n++) {
    await at.call(at.head, 'a', 'add', `t${n}`)
    await at.mesh.clock.run(2000)
    for (const { parts } of at.runtimes.values()) expect(parts.mesh.quota.isSuperseded).toBe(false)
  }
  for (const spy of spies) spy.mockRestore()
  await at.mesh.clock.run(60_000)
  await mesh.caughtUp()
})

test('[unread-lease-proves-nothing]: a lease that is renewed during each read does not look damaged', async () => {
  const objects = new MemoryObjects()
  const clock = { now: () => 0 } as never
  const holder = new ArchiveLease(objects, undefined, clock)
  const reader = new ArchiveLease(objects, undefined, clock)
  await holder.write('holder')
  const get = objects.get.bind(objects)
  const late = vi.spyOn(objects, 'get').mockImplementation(async (name, range) => {
    for (let n = 0; n < 128; n++) await holder.write('holder')
    return get(name, range)
  })
  await expect(reader.look()).rejects.toThrow('renewed before it can be read')
  late.mockRestore()
  await reader.look()
  expect(reader.seen?.holder).toBe('holder')
})

test('[damage-ends-timeline]: a successor goes on after nothing but damage to its own timeline', async () => {
  const objects = new MemoryObjects()
  await new Timelines(objects, undefined).begin([], { meshId: 'former', at: EPOCH })
  const at = await meshOf(1, { archive: { objects } })
  const archiver = () => at.runtimes.get(at.head)!.past.archiver
  await at.mesh.await(archiver().takeOver())
  await at.mesh.clock.run(5000)
  expect(archiver().status).toMatchObject({ timeline: 2, problem: undefined })
  spoil(objects, /^timelines\/2|^2/, Uint8Array.of(1))
  await deploy(at)
  await at.mesh.clock.run(10_000)
  expect(archiver().status).toMatchObject({ timeline: 3, problem: undefined })
})

test('[highest-lease-counts]: an object with the last number does not make a lease that nobody can see', async () => {
  const [objects, clock] = [new MemoryObjects(), { now: () => 0 } as never]
  await objects.put('leases/900000000000', Uint8Array.of(1))
  const lease = new ArchiveLease(objects, undefined, clock)
  await lease.look()
  await expect(lease.write('holder')).rejects.toThrow('Remove the objects below leases/')
})

test('[highest-lease-counts]: in a store that deletes nothing and lists in any order, as a directory does', async () => {
  const objects = Object.assign(new MemoryObjects(), {
    remove: async () => {},
    async *pages(prefix: string) {
      const oldestFirst = (await objects.list(prefix)).toReversed()
      yield* [oldestFirst.slice(0, 100), oldestFirst.slice(100)]
    },
  })
  const [holder, other] = [0, 1].map(() => new ArchiveLease(objects, undefined, { now: () => 0 } as never))
  for (let n = 0; n < 101; n++) await holder!.write(n < 100 ? 'former' : 'present')
  await other!.look()
  expect(other!.seen?.holder).toBe('present')
})

test.each(['put', 'list'] as const)(
  '[founder-holds-lease]: one %s that hangs until it is given up does not cost the lease',
  async (method) => {
    const { at, objects, caughtUp } = await archivedMesh(1)
    if (method === 'list') Object.assign(objects, { isMounted: true }) // In a folder, each renewal lists.
    await caughtUp()
    const seen = watch(founder(at, otherWayTo(objects)))
    await at.mesh.clock.run(LEASE_MS)
    const hang = () =>
      new Promise<never>((_, reject) => at.mesh.clock.set(PATIENCE_MS, () => reject('too slow')))
    const spy = vi.spyOn(objects, method).mockImplementationOnce(hang)
    await at.mesh.clock.run(3 * LEASE_MS)
    expect(spy.mock.calls[0]![0]).toContain('leases/')
    expect(seen.settled).toBe(false)
  },
)

/** A bucket with versions. It counts its requests, and notes the delete markers that its listings pass. */
class VersionedObjects extends MemoryObjects {
  readonly isSorted = true
  readonly markers = new Set<string>()
  readonly passed = new Set<string>()
  requests = 0

  override put(name: string, bytes: Uint8Array): Promise<boolean> {
    this.requests++
    this.markers.delete(name)
    return super.put(name, bytes)
  }

  override get(...what: Parameters<MemoryObjects['get']>) {
    this.requests++
    return super.get(...what)
  }

  override remove(names: readonly string[]): Promise<void> {
    this.requests++
    for (const name of names) this.markers.add(name)
    return super.remove(names)
  }

  override async list(prefix: string) {
    return (await this.pages(prefix).next()).value!
  }

  async *pages(prefix: string, { after = '', firstPage = Number.POSITIVE_INFINITY }: ListingHints = {}) {
    const found = (await super.list(prefix)).filter(({ name }) => name > after)
    for (const page of [found.slice(0, firstPage), found.slice(firstPage)]) {
      const end = page.length === firstPage ? page.at(-1)!.name : '~'
      this.requests++
      for (const name of this.markers)
        if (name.startsWith(prefix) && name > after && name < end) this.passed.add(name)
      yield page
      if (end === '~') return
    }
  }
}

test('[steady-holder-lists-rarely]: an idle month takes under 180,000 requests, and keeps few leases', {
  tags: 'night',
}, async () => {
  const objects = new VersionedObjects()
  const at = await meshOf(1, { archive: { objects } })
  await at.mesh.clock.run(60_000)
  objects.requests = 0
  await at.mesh.clock.run(HOUR_MS)
  expect(objects.requests * 24 * 30).toBeLessThan(180_000)
  expect([objects.markers.size > 0, objects.passed.size]).toEqual([true, 0])
  expect((await objects.list('leases/')).length).toBeLessThanOrEqual(128)
})

test('[listings-avoid-markers]: a busy mesh and a refused copy pass only one for each expired timeline', {
  tags: 'night',
}, async () => {
  const objects = new VersionedObjects()
  const at = await meshOf(1, { archive: { objects, retentionMs: 60_000 } })
  await at.mesh.clock.run(10_000)
  objects.passed.clear()
  for (let n = 0; n < 800; n++) {
    await at.call(at.head, 'a', 'add', `${n}`)
    await at.mesh.clock.run(2000)
  }
  expect(objects.markers).toContain('1/manifests/0000000500')
  expect([...objects.passed]).toEqual([])
  const timelines = new Timelines(objects, undefined)
  const [expired] = await timelines.all()
  await timelines.begin([expired!], { meshId: 'successor', at: EPOCH })
  await timelines.remove(expired!)
  const copy = await meshOf(1, { seed: 2, archive: { objects } })
  await copy.mesh.clock.run(10_000)
  objects.passed.clear()
  await copy.mesh.clock.run(130_000)
  expect([...objects.passed]).toEqual(['timelines/1'])
})

test('[resting-lease-lasts-longer]: a mesh at rest may be cut off for 9 s, wherever that begins', async () => {
  const { at, objects, caughtUp } = await archivedMesh(1)
  await caughtUp()
  const seen = watch(founder(at, otherWayTo(objects)))
  for (let offsetMs = 0; offsetMs < 15_000; offsetMs += 1000) {
    await at.mesh.clock.run(60_000 + offsetMs)
    objects.isAway = true
    await at.mesh.clock.run(9000)
    objects.isAway = false
  }
  expect(seen.settled).toBe(false)
})

test('[steady-holder-lists-rarely]: a mesh that wakes up after its next number was removed finds its successor', async () => {
  const { at, objects, caughtUp } = await archivedMesh(1)
  await caughtUp()
  await at.mesh.clock.run(60_000)
  at.mesh.freeze(at.head)
  await at.mesh.await(
    founder(
      at,
      otherWayTo(objects),
      'founder',
      () => new Promise<void>((resolve) => at.mesh.clock.set(HOUR_MS / 4, resolve)),
    ),
    HOUR_MS,
  )
  at.mesh.thaw(at.ids[0]!)
  await at.mesh.clock.run(6000)
  expect(at.runtimes.get(at.ids[0]!)!.parts.mesh.quota.isSuperseded).toBe(true)
})
