// A promised history survives lost hosts and journals, and each of its records can be restored.

import { describe, expect, test } from 'vitest'
import type { KeptHistory } from '../../../mesh/capabilities.ts'
import { actorKey, type PeerId, peerId, peerOfBoot } from '../../../mesh/ids.ts'
import { type RuntimeMesh, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import type { ActorRef } from '../../api/actor.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { BadInputError } from '../../api/errors.ts'
import { HistoryReach, keptHistoryOf, type Written } from './kept-history.ts'
import { describeType } from './type-info.ts'

class Logbook extends Actor<{ lines: string[] }> {
  static readonly options: ActorOptions = { history: { records: 12 }, readOnly: ['all'], idleMs: 2000 }
  override state = { lines: [] as string[] }
  write(line: string): number {
    return this.state.lines.push(line)
  }
  all(): readonly string[] {
    return this.state.lines
  }
}

const SEEDS = 8
async function peers(names: string, seed = 1): Promise<RuntimeMesh> {
  const mesh = runtimeMesh(seed)
  for (const name of names) await mesh.add(name, [Logbook])
  return mesh
}
const logbook = (mesh: RuntimeMesh, at: string): ActorRef<Logbook> => mesh.node(at).runtime.ref(Logbook, 'x')
const entry = (mesh: RuntimeMesh) => mesh.registry.shards.of(actorKey('Logbook', 'x'))!

const others = (mesh: RuntimeMesh): string[] =>
  [...mesh.nodes.keys()].filter((id) => id !== mesh.hostOf('Logbook/x'))

/** The registry and each journal keep a quorum without that peer. */
const hasMajorities = (mesh: RuntimeMesh, lost: PeerId): boolean =>
  [mesh.registry, ...mesh.registry.journals.values()].every(
    ({ replicas }) =>
      replicas.filter(({ peer }) => peer !== lost && mesh.nodes.has(peer)).length > replicas.length / 2,
  )

/** The actor has an owner, and all journals except the present one are retired. */
const settled = (mesh: RuntimeMesh): Promise<void> =>
  mesh.untilTrue(() => {
    const { owner, segments, status } = entry(mesh)
    const journals = [...mesh.registry.journals.values()]
    const isAlone = journals.filter(({ boot }) => boot === owner).length === 1
    const isThere = owner !== null && mesh.nodes.has(peerOfBoot(owner)) && status.kind === 'running'
    return (
      isThere && isAlone && segments.length === 0 && journals.every((each) => each.status.kind === 'open')
    )
  }, 60_000)

test('the promised records survive lost hosts, rolls, moves and passivations in any order, and each can be restored', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const mesh = await peers('abcdefg', seed)
    const at = (): string => others(mesh)[0]!
    const states = new Map<number, readonly string[]>()
    let lines: readonly string[] = []
    const write = async (): Promise<void> => {
      await mesh.await(logbook(mesh, at()).write(`line ${lines.length}`))
      lines = [...lines, `line ${lines.length}`]
      const { records } = await mesh.await(logbook(mesh, at()).history({ limit: 1 }))
      states.set(records[0]!.record, lines)
    }
    const trouble = [
      () => {
        const host = mesh.hostOf('Logbook/x')
        if (mesh.nodes.size > 4 && hasMajorities(mesh, peerId(host))) mesh.crash(host)
      },
      () => mesh.await(mesh.roll(mesh.hostOf('Logbook/x'))),
      () => mesh.await(mesh.move('Logbook/x')),
      () => mesh.clock.run(6000), // the actor is passivated meanwhile
    ]
    for (let n = 0; n < 10; n++) {
      for (let more = Math.floor(mesh.random() * 4); more >= 0; more--) await write()
      await trouble[Math.floor(mesh.random() * trouble.length)]!()
      if (mesh.random() < 0.4) await settled(mesh)
    }
    await settled(mesh)
    const { records, promised } = await mesh.await(logbook(mesh, at()).history())
    const newest = records[0]!.record
    const from = Math.max(1, newest - 11)
    expect(promised).toEqual({ from, since: undefined })
    const numbers = records.map(({ record }) => record)
    const wanted = Array.from({ length: newest - from + 1 }, (_, back) => newest - back)
    expect(numbers.slice(0, wanted.length), `seed ${seed}`).toEqual(wanted)
    const kept = [...states].filter(([record]) => record > newest - 12)
    expect(kept.length).toBeGreaterThan(2)
    for (const [record, state] of kept) {
      const stored = await mesh.await(mesh.node(at()).runtime.stateOf(actorKey('Logbook', 'x'), record))
      expect(stored.state).toMatchObject({ lines: state })
    }
  }
})

test('[carry-before-retire]: the copy waits for the records of a rolled journal that is not closed yet', async () => {
  const mesh = await peers('abcde')
  for (const line of ['1', '2', '3']) await mesh.await(logbook(mesh, 'a').write(line))
  mesh.crash(mesh.hostOf('Logbook/x'))
  const at = (): string => others(mesh)[0]!
  await mesh.await(logbook(mesh, at()).write('4'))
  const owner = mesh.hostOf('Logbook/x')
  // A record of another actor there stays unacknowledged, so the journal remains open for a while.
  const neighbour = mesh.node(owner).runtime
  await mesh.untilTrue(() => entry(mesh).segments.length > 0)
  mesh.lose(['append'], mesh.journalsOf(owner)[0]!.key)
  for (let n = 0; n < 8; n++)
    neighbour
      .ref(Logbook, `y${n}`)
      .write('late')
      .catch(() => {})
  await mesh.clock.run(30)
  await mesh.await(mesh.roll(owner))
  await mesh.await(logbook(mesh, at()).write('5'))
  await mesh.clock.run(3000)
  mesh.lose([])
  await settled(mesh)
  const { records } = await mesh.await(logbook(mesh, at()).history())
  const calls = records.filter(({ kind }) => kind === 'call').map(({ record, method }) => [record, method])
  expect(calls).toHaveLength(5)
})

test('[history-starts-with-snapshot]: every promised record can be restored, however far it is from the last whole state', async () => {
  const mesh = await peers('abcd')
  for (let n = 1; n <= 30; n++) await mesh.await(logbook(mesh, 'a').write(`${n}`))
  mesh.crash(mesh.hostOf('Logbook/x'))
  const at = (): string => others(mesh)[0]!
  await mesh.await(logbook(mesh, at()).write('31'))
  await settled(mesh)
  const { records } = await mesh.await(logbook(mesh, at()).history())
  for (const { record, restorable } of records)
    if (restorable) await mesh.await(mesh.node(at()).runtime.stateOf(actorKey('Logbook', 'x'), record))
  expect(records.length).toBeGreaterThan(12)
})

describe('how far back', () => {
  const HOUR = 3_600_000
  /** The lowest number of the records that are kept of these. */
  const reachOf = (kept: KeptHistory, written: readonly Written[]): number => {
    const reach = new HistoryReach(kept)
    return (written.toReversed().find((each) => reach.isEndedBy(each)) ?? written[0]!).from
  }
  const each = (hours: readonly number[], whole = 1): readonly Written[] =>
    hours.map((hour, n) => ({ from: n + 1, to: n + 1, at: 1e12 + hour * HOUR, isBeginning: n % whole === 0 }))
  const hourly = Array.from({ length: 200 }, (_, n) => n)

  test('records are counted from the newest, and begin with a whole state', () => {
    expect(reachOf({ records: 10, days: 0 }, each(hourly))).toBe(191)
    expect(reachOf({ records: 10, days: 0 }, each(hourly, 50))).toBe(151)
    expect(reachOf({ records: 500, days: 0 }, each(hourly))).toBe(1)
  })

  test('days are counted by the times of records, plus one; with both options, both hold', () => {
    expect(reachOf({ records: 0, days: 2 }, each(hourly))).toBe(200 - 73)
    expect(reachOf({ records: 10, days: 2 }, each(hourly))).toBe(200 - 73)
    expect(reachOf({ records: 100, days: 2 }, each(hourly))).toBe(101)
  })

  test('a clock that jumps does not shorten the promise', () => {
    const year = 365 * 24
    const ahead = hourly.map((hour) => (hour >= 190 && hour < 195 ? hour + year : hour))
    expect(reachOf({ records: 0, days: 2 }, each(ahead))).toBeLessThanOrEqual(200 - 48)
    const stays = hourly.map((hour) => (hour >= 190 ? hour + year : hour))
    expect(reachOf({ records: 0, days: 2 }, each(stays))).toBeLessThanOrEqual(200 - 48)
    const back = hourly.map((hour) => (hour >= 190 ? hour - year : hour))
    expect(reachOf({ records: 0, days: 2 }, each(back))).toBeLessThanOrEqual(200 - 48)
  })
})

test('an invalid option is refused, with the valid ones', () => {
  expect(keptHistoryOf('A', {})).toBeUndefined()
  expect(keptHistoryOf('A', { history: { days: 0.5 } })).toEqual({ records: 0, days: 0.5 })
  expect(describeType(Logbook).history).toEqual({ records: 12, days: 0 })
  const wrong: unknown[] = [
    7,
    null,
    {},
    { records: 0 },
    { records: 1.5 },
    { days: -1 },
    { days: '7' },
    { weeks: 1 },
  ]
  for (const history of wrong)
    expect(() => keptHistoryOf('A', { history } as ActorOptions)).toThrow(BadInputError)
  expect(() => keptHistoryOf('A', { history: { weeks: 1 } } as ActorOptions)).toThrow(
    'A.options.history is {"weeks":1}: { records, days } with one of them or both',
  )
})
