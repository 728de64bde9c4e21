import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { peerId, storeId } from '../ids.ts'
import type { JournalClass, Replica } from '../log-types.ts'
import { canKeepNow } from './candidates.ts'
import {
  chooseReplicas,
  coldSegmentReplicas,
  mayKeep,
  type ReplicaCandidate,
  replicasNeedChange,
} from './replicas.ts'

const candidate = (peer: string, change: Partial<ReplicaCandidate> = {}): ReplicaCandidate => ({
  peer: peerId(peer),
  store: storeId(`store-${peer}`),
  name: `name-${peer}`,
  labels: {},
  canKeep: true,
  live: true,
  leaving: false,
  load: 0,
  ...change,
})
const replica = (peer: string): Replica => ({ peer: peerId(peer), store: storeId(`store-${peer}`) })
const spec = (replicas: number, change: Partial<JournalClass> = {}): JournalClass => ({
  replicas,
  ...change,
})
const peersOf = (replicas: readonly Replica[]): string[] => replicas.map(({ peer }) => peer)

const candidates = fc.uniqueArray(fc.constantFrom(...'abcdefghij'), { maxLength: 10 }).chain((peers) =>
  fc.tuple(
    ...peers.map((peer) =>
      fc
        .record({
          zone: fc.option(fc.constantFrom('north', 'south', 'west'), { nil: undefined }),
          disk: fc.constantFrom('ssd', 'hdd'),
          canKeep: fc.integer({ min: 0, max: 9 }).map((n) => n > 0),
          live: fc.integer({ min: 0, max: 4 }).map((n) => n > 0),
          away: fc.integer({ min: 0, max: 4 }).map((n) => n === 0),
          leaving: fc.integer({ min: 0, max: 9 }).map((n) => n === 0),
          load: fc.nat(20),
          relayed: fc.integer({ min: 0, max: 2 }).map((n) => n === 0),
        })
        .map(({ zone, disk, ...rest }) =>
          candidate(peer, { ...rest, labels: zone === undefined ? { disk } : { disk, zone } }),
        ),
    ),
  ),
)
const request = fc.record({
  candidates,
  spec: fc.record({
    replicas: fc.integer({ min: 0, max: 6 }),
    labels: fc.constantFrom<Record<string, string>>({}, { disk: 'ssd' }),
    peers: fc.constantFrom<string[]>(['a', 'b', 'name-c', 'd', 'e', 'f'], [...'abcdefghij']),
  }),
  host: fc.option(fc.constantFrom(...'abcdefghijz').map(replica), { nil: undefined }),
  head: fc.option(fc.constantFrom(...'abcdefghijz').map(peerId), { nil: undefined }),
  seed: fc.string(),
})

/** By counting, without the code under test: whether `count` of these peers can be taken with no majority in one zone. */
function canAvoidMajority(peers: readonly ReplicaCandidate[], count: number): boolean {
  const most = Math.max(1, Math.floor(count / 2))
  const zones = [...Map.groupBy(peers, ({ labels }) => labels.zone)]
  return zones.reduce((sum, [zone, { length }]) => sum + (zone ? Math.min(most, length) : length), 0) >= count
}

describe('[no-zone-has-majority]', () => {
  const isSpread = (replicas: readonly Replica[], all: readonly ReplicaCandidate[]): boolean =>
    canAvoidMajority(
      all.filter(({ peer }) => peersOf(replicas).includes(peer)),
      replicas.length,
    )
  const withCurrent = request.chain((q) =>
    fc.record({
      q: fc.constant(q),
      current: fc.shuffledSubarray(q.candidates.map(({ peer }) => replica(peer))),
    }),
  )

  test('from any replicas, a journal is spread after one change at most, if the present peers allow it', async () => {
    await fc.assert(
      fc.property(withCurrent, ({ q, current }) => {
        const able = q.candidates.filter((each) => canKeepNow(each) && mayKeep(each, q.spec))
        const chosen = chooseReplicas(q)
        if (canAvoidMajority(able, chosen.length)) expect(isSpread(chosen, able)).toBe(true)
        if (chosen.length >= current.length && isSpread(chosen, able) && !isSpread(current, q.candidates))
          expect(replicasNeedChange({ ...q, replicas: current })).not.toBe(false)
      }),
      { numRuns: 2000 },
    )
  })

  test('[replica-choice-is-stable]: so is a cold segment, which then stays where it is', async () => {
    await fc.assert(
      fc.property(withCurrent, ({ q, current }) => {
        const wanted = { ...q.spec, replicas: Math.max(1, q.spec.replicas) }
        const able = q.candidates.filter((each) => canKeepNow(each) && mayKeep(each, wanted))
        const next = coldSegmentReplicas(q.candidates, wanted, current, q.seed)
        if (next.length > 0 && canAvoidMajority(able, next.length))
          expect(isSpread(next, q.candidates)).toBe(true)
        expect(peersOf(coldSegmentReplicas(q.candidates, wanted, next, 'other')).sort()).toEqual(
          peersOf(next).sort(),
        )
      }),
      { numRuns: 2000 },
    )
  })

  test.each([
    ['the head is taken if it is alone in its zone', 'xxyz', 'd', 'xyz'],
    ['the head’s five replicas are two, two and one', 'xxxxyyz', 'a', 'xxyyz'],
    ['the head has three replicas if one zone would have three of five', 'xxxyz', 'a', 'xyz'],
    ['with two zones, the head has five', 'xxxyy', 'a', 'xxxyy'],
  ])('%s', (_, zones, head, expected) => {
    const all = [...zones].map((zone, n) => candidate('abcdefg'[n]!, { labels: { zone } }))
    const chosen = chooseReplicas({
      candidates: all,
      spec: spec(3),
      host: replica('a'),
      head: peerId(head),
      seed: '',
    })
    expect(
      all.flatMap(({ peer, labels }) => (peersOf(chosen).includes(peer) ? labels.zone : [])).join(''),
    ).toBe(expected)
  })
})

describe('chooseReplicas', () => {
  test('any request: able stores of different peers, as many as there are, the host first', async () => {
    await fc.assert(
      fc.property(request, (q) => {
        const chosen = chooseReplicas(q)
        const able = q.candidates.filter(
          (c) =>
            c.canKeep &&
            c.live &&
            !c.away &&
            !c.leaving &&
            Object.entries(q.spec.labels).every(([label, value]) => c.labels[label] === value) &&
            (q.spec.peers.includes(c.peer) || q.spec.peers.includes(c.name)),
        )
        const ablePeers = able.map((c) => c.peer)
        expect(new Set(peersOf(chosen)).size).toBe(chosen.length)
        for (const { peer } of chosen) expect(ablePeers).toContain(peer)
        const asked = Math.max(1, q.spec.replicas)
        const known = q.candidates.filter((c) => !c.leaving && mayKeep(c, q.spec))
        const zones = new Set(known.flatMap(({ labels }) => labels.zone ?? []))
        const fitsFive = able.length >= 5 && (zones.size < 3 || canAvoidMajority(able, 5))
        const wanted =
          q.host?.peer === q.head && q.head && asked >= 3 && fitsFive ? Math.max(asked, 5) : asked
        expect(chosen.length).toBe(Math.min(wanted, able.length))
        if (q.host !== undefined && ablePeers.includes(q.host.peer)) expect(chosen[0]).toEqual(q.host)
        const withoutHead = able.filter(({ peer, relayed }) => peer !== q.head && !relayed)
        if (q.head !== q.host?.peer && canAvoidMajority(withoutHead, chosen.length))
          expect(peersOf(chosen)).not.toContain(q.head)
      }),
      { numRuns: 3000 },
    )
  })

  test('[replica-choice-is-stable]: a set just chosen needs no change', async () => {
    await fc.assert(
      fc.property(request, (q) => {
        const replicas = chooseReplicas(q)
        if (replicas.length > 0) expect(replicasNeedChange({ ...q, replicas })).toBe(false)
      }),
      { numRuns: 3000 },
    )
  })

  test('does not depend on the order of candidates', async () => {
    await fc.assert(
      fc.property(request, (q) => {
        const reversed = { ...q, candidates: [...q.candidates].reverse() }
        expect(chooseReplicas(reversed)).toEqual(chooseReplicas(q))
      }),
      { numRuns: 1000 },
    )
  })

  test('spreads over zones, the host’s included; an unknown zone before a used one', () => {
    const zoned = [
      candidate('a', { labels: { zone: 'north' } }),
      candidate('b', { labels: { zone: 'north' } }),
      candidate('c', { labels: { zone: 'north' } }),
      candidate('d', { labels: { zone: 'south' } }),
      candidate('e'),
    ]
    for (let seed = 0; seed < 50; seed++) {
      const chosen = chooseReplicas({
        candidates: zoned,
        spec: spec(3),
        host: replica('a'),
        head: undefined,
        seed: `${seed}`,
      })
      expect(peersOf(chosen)).toEqual(['a', 'd', 'e'])
    }
  })

  test('spreads journals over equal peers, and prefers the less loaded', () => {
    const equal = [...'abcdefgh'].map((peer) => candidate(peer, { load: peer === 'h' ? 9 : 0 }))
    const kept = new Map<string, number>()
    for (let i = 0; i < 4000; i++) {
      for (const { peer } of chooseReplicas({
        candidates: equal,
        spec: spec(3),
        host: replica('a'),
        head: peerId('b'),
        seed: `j${i}`,
      })) {
        kept.set(peer, (kept.get(peer) ?? 0) + 1)
      }
    }
    expect(kept.get('a')).toBe(4000)
    expect(kept.get('b')).toBeUndefined()
    for (const peer of 'cdefg') expect(kept.get(peer)).toBeGreaterThan(1300)
    expect(kept.get('h')).toBeLessThan(400)
  })

  test('two peers: both copies are wanted, though both must answer', () => {
    const two = [candidate('a'), candidate('b')]
    const q = { candidates: two, spec: spec(3), host: replica('b'), head: peerId('a'), seed: '' }
    expect(peersOf(chooseReplicas(q))).toEqual(['b', 'a'])
  })

  test('a store that is not the host’s present one is not its replica', () => {
    const replaced = { peer: peerId('a'), store: storeId('wiped') }
    const q = {
      candidates: [candidate('a'), candidate('b')],
      spec: spec(2),
      host: replaced,
      head: undefined,
      seed: '',
    }
    expect(peersOf(chooseReplicas(q))).toEqual(['b'])
    expect(replicasNeedChange({ ...q, replicas: chooseReplicas(q) })).toBe(false)
  })
})

describe('replicasNeedChange', () => {
  const all = [...'abcde'].map((peer) => candidate(peer))
  const ask = (given: { replicas: string; candidates?: ReplicaCandidate[]; head?: string; want?: number }) =>
    replicasNeedChange({
      replicas: [...given.replicas].map(replica),
      candidates: given.candidates ?? all,
      spec: spec(given.want ?? 3),
      host: replica('b'),
      head: given.head === undefined ? undefined : peerId(given.head),
    })
  const without = (peer: string, change?: Partial<ReplicaCandidate>, of = all) =>
    of.flatMap((c) => (c.peer !== peer ? [c] : change === undefined ? [] : [{ ...c, ...change }]))

  test.each([
    ['a full live set', ask({ replicas: 'bcd' }), false],
    ['a store gone', ask({ replicas: 'bcd', candidates: without('c') }), /store of replica c is gone/],
    ['a wiped store', ask({ replicas: 'bcd', candidates: without('c', { store: storeId('new') }) }), /gone/],
    ['a leaver', ask({ replicas: 'bcd', candidates: without('c', { leaving: true }) }), /leaving/],
    [
      'a replica that may be restarting',
      ask({ replicas: 'bcd', candidates: without('c', { away: true }) }),
      false,
    ],
    [
      'fewer than wanted, the only other may be restarting',
      ask({ replicas: 'bc', candidates: without('d', { away: true }, all.slice(1, 4)) }),
      false,
    ],
    ['a dead replica', ask({ replicas: 'bcd', candidates: without('c', { live: false }) }), /lost/],
    [
      'a dead replica and nobody to replace it',
      ask({ replicas: 'bcd', candidates: without('c', { live: false }, all.slice(0, 4)).slice(1) }),
      false,
    ],
    ['fewer than wanted', ask({ replicas: 'bc' }), /2 of 3 replicas/],
    ['fewer than wanted, nobody else', ask({ replicas: 'bc', candidates: all.slice(1, 3) }), false],
    [
      'host and head are the majority',
      ask({ replicas: 'bac', head: 'a' }),
      /head a together hold a majority/,
    ],
    [
      'host and head, and nobody else',
      ask({ replicas: 'bac', head: 'a', candidates: all.slice(0, 3) }),
      false,
    ],
    ['the head keeps and the host does not', ask({ replicas: 'acd', head: 'a' }), false],
    [
      'the head is the host: nobody beside it may take its majority',
      ask({ replicas: 'bcd', head: 'b' }),
      /3 of 5/,
    ],
    [
      'the head is the host, of four',
      ask({ replicas: 'bcd', head: 'b', candidates: all.slice(0, 4) }),
      false,
    ],
    ['the host was the head', ask({ replicas: 'abcde' }), false],
    ['the head is the host, and one copy is asked for', ask({ replicas: 'b', head: 'b', want: 1 }), false],
    ['head and host of five', ask({ replicas: 'abcde', head: 'a', want: 5 }), false],
    [
      'two of five are lost and nobody replaces them: three that are there outlive more',
      ask({ replicas: 'abcde', candidates: all.map((c) => ({ ...c, live: !'de'.includes(c.peer) })) }),
      /3 of 5 replicas are left/,
    ],
    [
      'one of five is lost: what is left outlives as much as three would',
      ask({ replicas: 'abcde', candidates: without('e', { live: false }) }),
      false,
    ],
    ['nobody may keep', ask({ replicas: 'bcd', candidates: [] }), false],
  ])('%s', (_, reason, expected) => {
    if (typeof expected === 'boolean') expect(reason).toBe(expected)
    else expect(reason).toMatch(expected)
  })
})

test.each([
  ['stays while it is well', {}, 'd', 'abc'],
  ['is replaced when it is lost', { live: false }, 'd', 'abd'],
  ['stays when it is lost and has no successor', { live: false }, '', 'abc'],
  ['is replaced when it may keep no more', { canKeep: false }, 'd', 'abd'],
  ['can leave without a successor', { leaving: true }, '', 'ab'],
])('the replica of a cold segment %s', (_, change, spares, wanted) => {
  const all = [candidate('c', change), ...[...`ab${spares}`].map((peer) => candidate(peer))]
  expect(peersOf(coldSegmentReplicas(all, spec(3), [...'abc'].map(replica), 'seed')).join('')).toBe(wanted)
})

test('a cold segment never gives up its last replica, and takes a new disk for another replica', () => {
  const after = (change: Partial<ReplicaCandidate>) =>
    coldSegmentReplicas([candidate('a', change)], spec(3), [replica('a')], 'seed')
  expect(after({ leaving: true })).toEqual([replica('a')])
  expect(after({ store: storeId('new') })).toEqual([{ peer: 'a', store: 'new' }])
})

describe('[prefer-direct-replicas] relayed links', () => {
  const far = [...'uvwxyz'].map((peer) => candidate(peer, { relayed: true }))
  const near = [...'abh'].map((peer) => candidate(peer))
  const asked = {
    candidates: [...far, ...near],
    spec: spec(3),
    host: replica('a'),
    head: peerId('h'),
    seed: 's',
  }

  test('replicas with direct links come first, even the head', () => {
    const replicas = chooseReplicas(asked)
    expect(peersOf(replicas)).toEqual(['a', 'b', 'h'])
    expect(replicasNeedChange({ ...asked, replicas })).toBe(false)
  })

  test('another zone is worth a relay', () => {
    const office = candidate('o', { relayed: true, labels: { zone: 'office' } })
    expect(peersOf(chooseReplicas({ ...asked, candidates: [...asked.candidates, office] }))).toContain('o')
  })

  test('a journal changes its replicas only if its writes wait for a relay without need', () => {
    const reason = (peers: string) => replicasNeedChange({ ...asked, replicas: [...peers].map(replica) })
    expect([reason('auv'), reason('abu')]).toEqual([expect.stringContaining('waits for a relay'), false])
  })
})
