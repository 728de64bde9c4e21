// One disk has less than it promised: blocks rot while nobody reads them, or a file comes back shorter.

import { expect, test } from 'vitest'
import { type LogKey, type PeerId, peerOfBoot } from '../mesh/ids.ts'
import { recoverBoot } from '../node/ops/giving-up.ts'
import { meshWarnings } from '../node/ops/observe/mesh-warnings.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'
import { type Stage, stage, threeCopies } from './stage.ts'

const diskOf = ({ mesh }: ActorMesh | Stage, id: PeerId) => mesh.disks.get(id)!
const driverOf = ({ mesh }: ActorMesh | Stage, id: PeerId) => mesh.peers.get(id)!.driver
const lengthOf = (on: ActorMesh | Stage, id: PeerId, log: LogKey): number =>
  diskOf(on, id).writtenLogs.get(log)?.length ?? 0
const warnings = (on: ActorMesh | Stage, id: PeerId): string =>
  meshWarnings(driverOf(on, id), 60_000)
    .map(({ text }) => text)
    .join('\n')

function rotAll(on: ActorMesh | Stage, id: PeerId, log: LogKey): void {
  for (let index = 0; index < lengthOf(on, id, log); index++) diskOf(on, id).rot(log, index)
}

/** That replica gets no more blocks of the log. */
function holdBack({ mesh }: ActorMesh | Stage, replica: PeerId, log: LogKey): void {
  mesh.network.fate = (_from, to, message) =>
    to === replica && message.kind === 'append' && message.log === log ? 'lost' : 0
}

/** Three peers. The newest acknowledged blocks of the host's journal are at the host and at `damaged`, and not at `late`. */
async function withLateReplica() {
  const on = await stage(41, 3)
  const [late, damaged, host] = on.ids as [PeerId, PeerId, PeerId]
  const { boot } = on.driver(host)
  const { key } = [...on.registry.journals.values()].findLast((journal) => journal.boot === boot)!
  holdBack(on, late, key)
  await on.mesh.clock.run(300)
  const acknowledged = on.oracle.acknowledged.get(key)!
  expect(lengthOf(on, late, key)).toBeLessThan(acknowledged)
  return { on, late, damaged, host, key, acknowledged }
}

test('[damaged-copy-proves-nothing]: a replica with a shortened journal is no witness: the recovery waits for the disk that has everything', async () => {
  const { on, late, damaged, host, key, acknowledged } = await withLateReplica()
  on.mesh.kill(host)
  on.mesh.kill(damaged)
  on.invariants.remember(diskOf(on, damaged))
  diskOf(on, damaged).shorten(key, 2)
  await on.start(damaged)
  await on.mesh.clock.run(15_000)
  expect(on.oracle.ended.get(key)).toBeUndefined()
  expect(warnings(on, late)).toMatch(`its journal is damaged at ${damaged}`)
  await on.whole()
  expect(on.oracle.ended.get(key)).toBeGreaterThanOrEqual(acknowledged)
})

test('[damaged-copy-proves-nothing]: a damaged replica counts if another one has all that it owes, so a dead host is recovered', async () => {
  const { on, late, damaged: sound, host, key, acknowledged } = await withLateReplica()
  on.mesh.kill(host)
  on.mesh.kill(late)
  on.invariants.remember(diskOf(on, late))
  diskOf(on, late).shorten(key, 0)
  await on.start(late)
  await on.mesh.until('the journal has ended', () => on.oracle.ended.has(key))
  expect(on.oracle.ended.get(key)).toBeGreaterThanOrEqual(acknowledged)
  expect(lengthOf(on, late, key)).toBe(lengthOf(on, sound, key))
  await on.whole()
})

test('a repair finds the only copy of the last blocks rotten: they were not acknowledged, and the recovery ends without them', async () => {
  const on = await stage(42, 5, { replicas: 5 })
  const [tail, host] = on.ids.slice(3) as [PeerId, PeerId]
  const { boot } = on.driver(host)
  const { key } = [...on.registry.journals.values()].findLast((journal) => journal.boot === boot)!
  on.mesh.network.fate = (from, to, message) => {
    if (message.kind === 'append' && message.log === key && to !== tail) return 'lost'
    return message.kind === 'sealed' && from === on.ids[2]
      ? 200
      : message.kind === 'sealed' && from === on.ids[1]
        ? 200
        : 0
  }
  await on.mesh.clock.run(200)
  on.mesh.kill(host)
  const length = lengthOf(on, tail, key)
  diskOf(on, tail).rot(key, length - 1)
  await on.mesh.until('the journal has ended', () => on.oracle.ended.has(key), 15_000)
  expect(on.oracle.ended.get(key)).toBe(length - 1)
  await on.whole()
})

test('a host returns with rot amid blocks that only it has: the journal ends with those that it can prove', async () => {
  const on = await stage(43, 3)
  const host = on.ids[2]!
  const journal = await on.mesh.await(on.driver(host).journal(threeCopies))
  const { key } = journal
  on.mesh.network.fate = (_from, to, message) =>
    message.kind === 'append' && message.log === key && to !== host ? 'lost' : 0
  for (let n = 0; n < 3; n++) journal.append(new Uint8Array(20)).catch(() => {})
  await on.mesh.clock.run(300)
  for (const id of on.ids) on.mesh.kill(id)
  const length = lengthOf(on, host, key)
  expect(length - 2).toBeGreaterThan(lengthOf(on, on.ids[0]!, key))
  diskOf(on, host).rot(key, length - 1)
  // The first two answers must include that of the damaged copy.
  on.mesh.network.fate = (from, _to, { kind }) => (kind === 'sealed' && from !== host ? 200 : 0)
  await Promise.all(on.ids.map((id) => on.start(id)))
  await on.mesh.until('the journal has ended', () => on.oracle.ended.has(key), 30_000)
  expect(on.oracle.ended.get(key)).toBe(length - 2)
  await on.whole()
})

test('[longest-copy-needs-proof]: a replica with a shortened registry elects no head with a replica that is behind', async () => {
  const at = await meshOf(3)
  const { head } = at
  const [damaged, late] = at.others(head) as [PeerId, PeerId]
  const { key } = driverOf(at, head).pointer!
  holdBack(at, late, key)
  await at.call(head, 'a', 'add', 'kept')
  for (const id of at.ids) at.mesh.kill(id)
  at.mesh.network.fate = undefined
  diskOf(at, damaged).shorten(key, 1)
  for (const id of [damaged, late]) await at.mesh.start(id)
  await at.mesh.clock.run(15_000)
  expect(driverOf(at, late).pointer?.key).toBe(key)
  expect(warnings(at, damaged)).toMatch(/its replica of the registry.*"mesh rescue"/)
  await at.mesh.start(head)
  expect(await at.tokens(late, 'a')).toEqual(['kept'])
})

test('a head whose own copy of the registry rots begins a new term, also as the only peer', async () => {
  for (const peers of [1, 3]) {
    const at = await meshOf(peers)
    const { head } = at
    await at.call(head, 'a', 'add', 'before')
    const { key } = driverOf(at, head).pointer!
    rotAll(at, head, key)
    await at.mesh.until('there is a new term', () => driverOf(at, head).pointer?.key !== key)
    await at.call(head, 'b', 'add', 'after')
    for (const id of at.ids) at.mesh.kill(id)
    for (const id of at.ids) await at.mesh.start(id)
    expect([await at.tokens(head, 'a'), await at.tokens(head, 'b')]).toEqual([['before'], ['after']])
  }
})

test('a mesh starts with two of three peers, although one of their copies of the registry is rotten', async () => {
  for (const index of [0, 1, 2]) {
    const at = await meshOf(3)
    await at.call(at.head, 'a', 'add', 'kept')
    await at.mesh.clock.run(500)
    const { key } = driverOf(at, at.head).pointer!
    for (const id of at.ids) at.mesh.kill(id)
    rotAll(at, at.ids[index]!, key)
    const present = [at.ids[index]!, at.ids[(index + 1) % 3]!]
    for (const id of present) await at.mesh.start(id)
    await at.mesh.until('there is a head', () => at.live.some(({ driver }) => driver.isHead), 10_000)
    expect(await at.tokens(present[0]!, 'a')).toEqual(['kept'])
  }
})

test('rot in a copy that nobody reads is found, reported and mended', async () => {
  const at = await meshOf(3)
  await at.call(at.head, 'a', 'add', 'kept')
  await at.mesh.clock.run(500)
  const [replica] = at.others(at.owner('a')) as [PeerId]
  const { key } = at.journals('a').at(-1)!
  const length = lengthOf(at, replica, key)
  rotAll(at, replica, key)
  await at.mesh.until('it is mended', () => !diskOf(at, replica).isDamaged(key))
  expect(lengthOf(at, replica, key)).toBe(length)
  expect(at.mesh.peers.get(replica)!.events).toContainEqual(expect.objectContaining({ code: 'COPY_DAMAGED' }))
  await at.mesh.clock.run(1000)
  expect(at.ids.map((id) => warnings(at, id))).toEqual(['', '', ''])
})

test('while a copy cannot be mended, every peer says so, and its replica acknowledges nothing', async () => {
  const at = await meshOf(3)
  await at.call(at.head, 'a', 'add', 'kept')
  await at.mesh.clock.run(500)
  const host = at.owner('a')
  const [replica, other] = at.others(host) as [PeerId, PeerId]
  const { key } = at.journals('a').at(-1)!
  const acknowledged: number[] = []
  rotAll(at, replica, key)
  at.mesh.network.fate = (from, _to, message) => {
    if (from === replica && message.kind === 'ack' && message.log === key) acknowledged.push(message.length)
    return message.kind === 'fetched' ? 'lost' : 0
  }
  await at.mesh.until('it is found', () => driverOf(at, replica).damagedCopies().length > 0)
  await at.call(host, 'a', 'add', 'later')
  await at.mesh.clock.run(2000)
  expect(new Set(acknowledged)).toEqual(new Set([0]))
  expect(warnings(at, replica)).toMatch(`its replica of journal ${key.slice(0, 8)} of ${host}`)
  expect(warnings(at, other)).toMatch(new RegExp(`one more loss .* ${replica} has damaged replicas`))
})

test('rot that the loss of the host brings to light stops no actor', async () => {
  const at = await meshOf(3)
  const [host, rotten] = at.others(at.head) as [PeerId, PeerId]
  const names = ['a', 'b', 'c', 'd']
  for (const name of names) await at.place(name, host, name)
  await at.mesh.clock.run(500)
  rotAll(at, rotten, at.journals('a').at(-1)!.key)
  // Its readers do not wait for the repair.
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'fetched' ? 'lost' : 0)
  at.mesh.kill(host)
  for (const name of names) expect(await at.tokens(rotten, name)).toEqual([name])
  expect(names.map((name) => at.owner(name))).toContain(rotten)
})

test('[damaged-writer-rolls]: a host whose own copy rots goes on in a new journal, with the actors that sleep in the old one', async () => {
  const at = await meshOf(3, { idleMs: 1000 })
  await at.call(at.head, 'a', 'add', 'kept')
  await at.mesh.clock.run(3000)
  const host = at.owner('a')
  const { key, boot } = at.journals('a').at(-1)!
  rotAll(at, host, key)
  await at.call(host, 'a', 'add', 'later')
  await at.mesh.until('the journal is retired', () => !at.registry().journals.has(key))
  expect(at.boot(host)).toBe(boot)
  at.mesh.kill(host)
  expect(await at.tokens(at.others()[0]!, 'a')).toEqual(['kept', 'later'])
})

test('[repair-in-place]: a rotten copy and one that is behind make a whole one', async () => {
  const at = await meshOf(3)
  for (const token of ['1', '2', '3']) await at.call(at.head, 'a', 'add', token)
  const host = at.owner('a')
  const [replica, late] = at.others(host) as [PeerId, PeerId]
  const { key } = at.journals('a').at(-1)!
  holdBack(at, late, key)
  await at.call(host, 'a', 'add', '4')
  at.mesh.kill(late)
  at.mesh.freeze(host)
  diskOf(at, replica).rot(key, 1)
  await at.mesh.until('it is found', () => driverOf(at, replica).damagedCopies().length > 0)
  await at.mesh.start(late)
  expect(await at.tokens(late, 'a')).toEqual(['1', '2', '3', '4'])
})

test('[repair-in-place]: a replica that ends in the middle of a repair still has all that it acknowledged', async () => {
  const { on, damaged, host, key, acknowledged } = await withLateReplica()
  const { fate } = on.mesh.network
  let isAnswered = false
  on.mesh.network.fate = (from, to, message) => {
    if (message.kind !== 'fetched') return fate!(from, to, message)
    isAnswered = true
    return 'lost'
  }
  diskOf(on, damaged).rot(key, 0)
  await on.mesh.await(code(on.mesh.peers.get(damaged)!.store.read(key, 0, 1)))
  await on.mesh.until('it has asked', () => isAnswered)
  for (const id of [damaged, host]) on.mesh.kill(id)
  await on.start(damaged)
  await on.mesh.clock.run(15_000)
  await on.whole()
  expect(on.oracle.ended.get(key)).toBeGreaterThanOrEqual(acknowledged)
})

test.each([
  ['two', [[2], [6]]],
  ['two', [[2, 8], [5]]],
  [
    'three',
    [
      [2, 5],
      [5, 8],
      [2, 8],
    ],
  ],
])('[repair-in-place]: %s copies that are rotten at the blocks %j mend each other', async (_, rotten) => {
  const at = await meshOf(3)
  const tokens = [...'abcdefghijkl']
  for (const token of tokens) await at.call(at.head, 'a', 'add', token)
  await at.mesh.clock.run(500)
  const { key } = at.journals('a').at(-1)!
  const length = lengthOf(at, at.head, key)
  const present = [...at.others(at.owner('a')), at.owner('a')].slice(0, rotten.length)
  for (const id of at.ids) at.mesh.kill(id)
  for (const [n, id] of present.entries()) for (const index of rotten[n]!) diskOf(at, id).rot(key, index)
  for (const id of present) await at.mesh.start(id)
  // All find their damage at the same moment.
  await at.mesh.await(
    Promise.all(present.map((id) => code(at.mesh.peers.get(id)!.store.read(key, 0, length)))),
  )
  await at.mesh.until('all are mended', () => present.every((id) => !diskOf(at, id).isDamaged(key)))
  expect(await at.tokens(present[0]!, 'a')).toEqual(tokens)
})

test('a single peer with a shortened disk loses nothing quietly, and the advice brings back what is left', async () => {
  const at = await meshOf(1)
  const [id] = at.ids as [PeerId]
  await at.call(id, 'a', 'add', 'kept')
  const { key, boot } = at.journals('a').at(-1)!
  const registry = driverOf(at, id).pointer!.key
  const lengths = [key, registry].map((log) => [log, lengthOf(at, id, log)] as const)
  await at.call(id, 'a', 'add', 'lost')
  await at.call(id, 'b', 'add', 'lost')
  at.mesh.kill(id)
  for (const [log, length] of lengths) diskOf(at, id).shorten(log, length)
  await at.mesh.start(id)
  expect(await at.mesh.await(code(at.send(id, 'a', 'all', [], 10_000)))).not.toMatch('kept')
  expect(warnings(at, id)).toMatch(/No other peer has a replica.*"mesh rescue"/)
  expect(await at.mesh.await(driverOf(at, id).rescue(true))).toMatchObject({ done: true })
  expect(await at.tokens(id, 'a')).toEqual(['kept'])
  expect(at.registry().reports.find((report) => report.boot === boot)?.shards).toMatchObject([
    { detail: expect.stringContaining('possible loss') },
  ])
})

test('a person may give up a journal that has ended, if its only complete copy at hand is damaged', async () => {
  const at = await meshOf(3, { describe: (id) => ({ canHost: id.endsWith('2') }) })
  const [late, replica, host] = at.ids as [PeerId, PeerId, PeerId]
  await at.call(host, 'a', 'add', 'kept')
  const { key, boot } = at.journals('a').at(-1)!
  await at.call(host, 'a', 'add', 'lost')
  await at.mesh.clock.run(500)
  at.mesh.kill(host)
  await at.recovered(boot)
  await expect(recoverBoot(driverOf(at, late), peerOfBoot(boot), false)).rejects.toThrow('has a majority')
  for (const id of [late, replica]) diskOf(at, id).rot(key, lengthOf(at, id, key) - 1)
  await at.mesh.until('both have found it', () =>
    at.live.every(({ driver }) => driver.damagedCopies().length > 0),
  )
  await at.mesh.clock.run(1000)
  expect(
    await at.mesh.await(driverOf(at, late).command({ kind: 'acceptLoss', boot, refusal: null })),
  ).toEqual({ ok: true })
  await at.mesh.until('it is cut', () => at.registry().cutJournals.has(key))
  await at.mesh.start(host)
  expect(await at.tokens(host, 'a')).toEqual(['kept'])
})
