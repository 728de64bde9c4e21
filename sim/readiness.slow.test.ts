// When a peer says that another one may be ended, and when it wants requests.

import { expect, test } from 'vitest'
import type { LogKey, PeerId } from '../mesh/ids.ts'
import type { JournalEntry } from '../mesh/registry/types.ts'
import type { ReplicaStatus, UnreadyType } from '../node/modules/queries/index.ts'
import { Readiness } from '../node/ops/observe/readiness.ts'
import { risksOf } from '../node/ops/observe/risks.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'
import { Ledger } from './ledger.ts'

/** With an actor on the first peer, which says that the mesh is ready. */
async function readyMesh(
  size: number,
  maxCopies = 5,
  { settings, ...options }: Parameters<typeof meshOf>[1] = {},
) {
  const at = await meshOf(size, { ...options, settings: { ...settings, maxCopies } })
  const ids = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', ids[0], 'first')
  await at.settled('a')
  const indexes = new Map<PeerId, ReplicaStatus[]>()
  const verdicts = new Map<PeerId, UnreadyType[]>()
  const all = new Map(
    at.live.map(({ id, driver, clock }) => [
      id,
      new Readiness(
        driver,
        clock,
        () => false,
        () => indexes.get(id) ?? [],
        () => verdicts.get(id) ?? [],
      ),
    ]),
  )
  const whyNotReady = (id = ids[0]) => at.mesh.await(all.get(id)!.whyNotReady())
  const whyNotServing = (id = ids[0]) => at.mesh.await(all.get(id)!.whyNotServing())
  const ready = async (id = ids[0]): Promise<void> => {
    for (let polls = 0; await whyNotReady(id); polls++) {
      expect(polls, await whyNotReady(id)).toBeLessThan(100)
      await at.mesh.clock.run(50)
    }
  }
  await ready()
  return { at, ids, indexes, verdicts, whyNotReady, whyNotServing, ready }
}

test('[readiness-is-fresh]: a kill counts before anybody has noticed it, also where copies are to spare', async () => {
  const { at, ids, whyNotReady } = await readyMesh(7)
  const { driver } = at.live[0]!
  const replicas = at.journals('a').flatMap((journal) => journal.replicas.map(({ peer }) => peer))
  at.mesh.freeze(ids.findLast((id) => !replicas.includes(id) && id !== driver.head())!)
  expect(await whyNotReady()).toEqual(expect.stringMatching(/does not answer|is lost/))
})

test('[readiness-is-fresh]: a peer that gets no news of the registry is not ready', async () => {
  const { at, ids, whyNotReady } = await readyMesh(3)
  const { driver } = at.live.find((peer) => peer.driver.isHead)!
  const stale = ids.find((id) => id !== driver.self)
  at.mesh.network.fate = (_from, to, { kind }) => (to === stale && kind === 'records' ? 'lost' : 0)
  await at.mesh.await(driver.command({ kind: 'noop' }))
  expect(await whyNotReady(stale)).toEqual(expect.stringMatching(/no head answers/))
})

test.each(['a journal', 'the registry'])(
  '[count-complete-replicas]: one block of %s is missing',
  async (log) => {
    const { at, ids, whyNotReady, whyNotServing, ready } = await readyMesh(3)
    const { driver } = at.live[0]!
    at.mesh.network.fate = (_from, to, message) =>
      to === ids[2] &&
      message.kind === 'append' &&
      (message.class === 'registry') === (log === 'the registry')
        ? 'lost'
        : 0
    await at.call(ids[0], 'a', 'add', 'second')
    await at.mesh.await(driver.command({ kind: 'noop' }))
    expect(await whyNotReady()).toEqual(expect.stringMatching(/peer-02 has lagging replicas/))
    expect(await whyNotServing(ids[2])).toEqual(expect.stringMatching(/peer-02 has lagging replicas/))
    expect(risksOf(driver)).toEqual([])
    at.mesh.network.fate = undefined
    await ready()
    expect(await whyNotServing(ids[2])).toBeUndefined()
  },
)

/** Actors are soon passivated, and journals soon full. */
const SMALL = { idleMs: 400, settings: { shards: 1, journalMaxBytes: 32 * 1024 } }

/** Writes until a cold segment has `whole` complete replicas, and returns that segment. */
async function coldSegmentIn(at: ActorMesh, whole: number): Promise<JournalEntry> {
  for (let n = 0; n < 80; n++) {
    await at.call(at.ids[0]!, `n${n}`, 'add', `${n}`.padEnd(600, '.'))
    await at.mesh.clock.run(50)
  }
  const find = () =>
    at
      .registry()
      .journals.values()
      .find(({ coldSegment }) => coldSegment?.whole.length === whole)
  await at.mesh.until(`a cold segment has ${whole} complete replicas`, () => find() !== undefined)
  return find()!
}

/** Damages the first block of a replica, and waits until its peer has noticed. */
async function rot(at: ActorMesh, id: PeerId, log: LogKey): Promise<void> {
  const { store, driver } = at.mesh.peers.get(id)!
  at.mesh.disks.get(id)!.rot(log, 0)
  await at.mesh.await(code(store.read(log, 0, 1)))
  await at.mesh.until('the damage is found', () => driver.damagedCopies().length > 0)
}

test('[risk-stops-no-serving]: nobody waits for cold segments that a full disk cannot take', {
  tags: 'night',
}, async () => {
  const { at, ids, whyNotReady, whyNotServing, ready } = await readyMesh(3, 5, SMALL)
  const slow = at.mesh.peers.get(ids[2])!.driver
  at.mesh.network.fate = (_from, to, message) => {
    const isOfJournal = message.kind === 'append' && message.class !== 'registry'
    return to === slow.self && (isOfJournal || message.kind === 'fetched') ? 'lost' : 0
  }
  await coldSegmentIn(at, 2)
  slow.diskChanged('full')
  await at.mesh.clock.run(1500)
  at.mesh.network.fate = undefined
  await at.mesh.clock.run(30_000)
  for (const id of [ids[1], ids[2]]) expect(await whyNotServing(id)).toBeUndefined()
  expect(await whyNotReady()).toMatch(/peer-02 has lagging replicas. Make room on the disk of peer-02/)
  slow.diskChanged(undefined)
  await ready()
})

test('[risk-stops-no-serving]: nobody waits for the replacement of a lost replica on a full disk', {
  tags: 'night',
}, async () => {
  const { at, ids, whyNotReady, whyNotServing, ready } = await readyMesh(4, 3, SMALL)
  const replicas = (await coldSegmentIn(at, 3)).replicas.map(({ peer }) => peer)
  const spare = at.mesh.peers.get(at.others(...replicas)[0]!)!.driver
  const [asked, lost] = replicas.filter((id) => id !== ids[0]) as [PeerId, PeerId]
  spare.diskChanged('full')
  at.mesh.kill(lost)
  await at.mesh.clock.run(120_000)
  expect(await whyNotServing(asked)).toBeUndefined()
  expect(await whyNotReady(asked)).toMatch(`Make room on the disk of ${spare.self}`)
  spare.diskChanged(undefined)
  await ready(asked)
})

test('[risk-stops-no-serving]: nobody waits for cold segments to reach a third zone whose disk is full', {
  tags: 'night',
}, async () => {
  const describe = (id: PeerId) => ({ labels: { zone: 'aabc'[Number(id.at(-1))]! } })
  const { at } = await readyMesh(3, 3, { ...SMALL, describe })
  await coldSegmentIn(at, 3)
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'fetched' ? 'lost' : 0)
  await at.mesh.start(nameOf(3))
  const { driver, clock } = at.mesh.peers.get(nameOf(3))!
  const added = new Readiness(driver, clock, () => false)
  driver.diskChanged('full')
  await at.mesh.clock.run(1500)
  at.mesh.network.fate = undefined
  await at.mesh.clock.run(120_000)
  expect(await at.mesh.await(added.whyNotServing())).toBeUndefined()
  expect(risksOf(driver).at(-1)?.text).toMatch(/zone a. Make room on the disk of peer-03/)
  driver.diskChanged(undefined)
  await at.mesh.until('the replicas are spread', () => risksOf(driver).length === 0)
})

test('[risk-stops-no-serving]: a peer waits for the repair of a cold segment, unless the damaged disk is full', async () => {
  const { at, ids, whyNotReady, whyNotServing, ready } = await readyMesh(3, 5, SMALL)
  const { key } = await coldSegmentIn(at, 3)
  const damaged = at.mesh.peers.get(ids[2])!.driver
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'fetched' ? 'lost' : 0)
  await rot(at, ids[2], key)
  expect(await whyNotServing(ids[1])).toMatch(/peer-02 has damaged replicas/)
  damaged.diskChanged('full')
  await at.mesh.clock.run(1500)
  at.mesh.network.fate = undefined
  await at.mesh.clock.run(30_000)
  expect(await whyNotServing(ids[1])).toBeUndefined()
  expect(await whyNotReady()).toMatch(/peer-02 has damaged replicas. Make room on the disk of peer-02/)
  damaged.diskChanged(undefined)
  await ready()
})

test('[risk-stops-no-serving]: nobody waits for the repair of a log that has no other replica', async () => {
  class Solo extends Ledger {
    static readonly actorName = 'Ledger'
    static override readonly options = { ...Ledger.options, replicas: 1 }
  }
  const { at, ids, whyNotReady, whyNotServing } = await readyMesh(3, 5, { ...SMALL, types: [Solo] })
  const { key, replicas } = await coldSegmentIn(at, 1)
  await rot(at, replicas[0]!.peer, key)
  await at.mesh.clock.run(30_000)
  for (const id of [ids[1], ids[2]]) expect(await whyNotServing(id)).toBeUndefined()
  expect(await whyNotReady(ids[1])).toMatch(/Ledger actors: .* has damaged replicas/)
})

test('[risk-stops-no-serving]: two peers of three are not ready, but go on serving, or begin to', async () => {
  const { at, ids, whyNotReady, whyNotServing } = await readyMesh(3)
  at.mesh.freeze(ids[2])
  expect(await whyNotServing()).toBeUndefined()
  at.mesh.kill(ids[2])
  await at.mesh.clock.run(10_000)
  expect(await whyNotReady(ids[1])).toEqual(expect.stringMatching(/peer-02 is lost/))
  expect(await whyNotServing(ids[1])).toBeUndefined()
})

test.each([0, 1])(
  '[serving-needs-head]: the last peer of three serves only when another is back (%i)',
  async (n) => {
    const { at, ids, whyNotServing, ready } = await readyMesh(3)
    await ready(ids[n])
    for (const id of at.others(ids[n]!)) at.mesh.kill(id)
    expect(await whyNotServing(ids[n])).toEqual(expect.stringMatching(/no head answers/))
    await at.mesh.start(ids[2])
    expect(await at.tokens(ids[n]!, 'a')).toEqual(['first'])
    expect(await whyNotServing(ids[n])).toBeUndefined()
  },
)

test('[serving-needs-head]: a head is not enough while most actors wait for lost replicas', async () => {
  const { at, ids, whyNotServing, ready } = await readyMesh(7)
  await at.place('a', ids[3], 'second')
  const lost = [ids[3], at.replicas('a').find((id) => id !== ids[3])!]
  const asked = at.others(...lost)[0]!
  await ready(asked)
  for (const id of lost) at.mesh.kill(id)
  await at.mesh.clock.run(10_000)
  expect(await whyNotServing(asked)).toEqual(expect.stringMatching(/^1 of 1 actors wait/))
  for (const name of ['wide-b', 'wide-c']) await at.place(name, asked, 'first')
  expect(await whyNotServing(asked)).toBeUndefined()
})

test('peer after peer is killed at the signal, and the actor goes on', async () => {
  const { at, ids, ready } = await readyMesh(7, 3)
  const last = ids.at(-1)!
  for (const id of ids.slice(0, 5)) {
    await ready(last)
    at.mesh.kill(id)
  }
  await at.call(last, 'a', 'add', 'second')
  expect(await at.call(last, 'a', 'all')).toMatchObject({ size: 2 })
})

test('the inventory delays only the first readiness of a peer', async () => {
  const { at, ids, whyNotReady, ready } = await readyMesh(3)
  for (const { driver } of at.live) driver.background.backlog.inventory++
  expect([await whyNotReady(ids[0]), await whyNotReady(ids[1])]).toEqual([
    undefined,
    'the peer is still taking the inventory of its replicas',
  ])
  for (const { driver } of at.live) driver.background.backlog.inventory--
  await ready(ids[1])
})

test('[last-index-replica-stays]: the only ready replica of an index waits for a build, and for nothing else', async () => {
  const { ids, indexes, whyNotReady, whyNotServing } = await readyMesh(3)
  const given = (...states: string[]) => {
    for (const [n, state] of states.entries())
      indexes.set(ids[n]!, [
        {
          title: 'mine',
          ready: state === 'ready',
          isBuilding: state === 'building',
          type: 'A',
          why: '',
          failure: '',
          actors: 0,
          failed: 0,
          outdated: 0,
          failsBroadly: false,
          isVerifying: false,
          progress: 0,
          rows: 0,
        },
      ])
    return whyNotReady()
  }
  expect(await given('building', 'building', 'ready')).toEqual(expect.stringMatching(/only .* has mine/))
  expect(await whyNotServing(ids[0])).toBeUndefined()
  expect(await whyNotServing(ids[1])).toMatch(/still building/)
  expect(await given('building', 'ready', 'ready')).toBeUndefined()
  expect(await given('building', 'building', 'building')).toBeUndefined()
  expect(await given('failed', 'failed', 'ready')).toBeUndefined()
})

test('[broken-release-is-not-ready]: a host waits briefly for its trial, and a bad verdict stops only a roll-out', async () => {
  const { at, ids, verdicts, whyNotReady, whyNotServing } = await readyMesh(3)
  verdicts.set(ids[0], [{ type: 'A', why: '' }])
  expect(await whyNotReady()).toMatch(/still trying its class A/)
  at.live[0]!.clock.setTimer(500, () => verdicts.delete(ids[0]))
  expect(await whyNotReady()).toBeUndefined()

  verdicts.set(ids[0], [
    { type: 'A', why: '' },
    { type: 'B', why: 'its class B fails' },
  ])
  expect(await whyNotReady()).toBe('its class B fails')
  expect([await whyNotServing(), await whyNotReady(ids[1])]).toEqual([undefined, undefined])
})

test('[only-copy-stays]: a second server serves once it has the journals, and is not ready', async () => {
  const { at, ids, whyNotReady, whyNotServing } = await readyMesh(1)
  at.mesh.network.fate = (_from, to, message) =>
    to !== ids[0] && message.kind === 'append' && message.class !== 'registry' ? 'lost' : 0
  await at.mesh.start(nameOf(1))
  const { driver, clock } = at.live[1]!
  const second = new Readiness(driver, clock, () => false)
  await at.mesh.clock.run(1000)
  expect(await at.mesh.await(second.whyNotServing())).toEqual(expect.stringMatching(/the last replica/))
  expect(await whyNotServing()).toBeUndefined()
  at.mesh.network.fate = undefined
  await at.mesh.clock.run(10_000)
  expect([await at.mesh.await(second.whyNotServing()), await whyNotReady()]).toEqual([undefined, undefined])
  expect(await at.mesh.await(second.whyNotReady())).toEqual(
    expect.stringMatching(/only peer-00 keeps the registry/),
  )
})
