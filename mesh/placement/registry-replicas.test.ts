import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { peerId, storeId } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import { canKeepNow, type ReplicaCandidate } from './candidates.ts'
import { chooseRegistryReplicas, type RegistryRequest } from './registry-replicas.ts'

const candidate = (peer: string, change: Partial<ReplicaCandidate> = {}): ReplicaCandidate => ({
  peer: peerId(peer),
  store: storeId(`store-${peer}`),
  name: peer,
  labels: {},
  canKeep: true,
  live: true,
  leaving: false,
  load: 0,
  ...change,
})
const replicas = (peers: string): Replica[] =>
  [...peers].map((peer) => ({ peer: peerId(peer), store: storeId(`store-${peer}`) }))
const choose = (
  candidates: readonly ReplicaCandidate[],
  current: string,
  more: Partial<RegistryRequest> = {},
): string =>
  chooseRegistryReplicas({ candidates, current: replicas(current), copies: current.length, most: 5, ...more })
    .map(({ peer }) => peer)
    .sort()
    .join('')
const live = (peers: string, dead = '') =>
  [...peers].map((peer) => candidate(peer, { live: !dead.includes(peer) }))

const setting = fc.record({
  candidates: fc.uniqueArray(fc.constantFrom(...'abcdefgh'), { maxLength: 8 }).chain((peers) =>
    fc.tuple(
      ...peers.map((peer) =>
        fc
          .record({ live: fc.boolean(), busy: fc.nat(9), zone: fc.constantFrom('x', 'y', 'z') })
          .map(({ live, busy, zone }) =>
            candidate(peer, {
              live: live || busy > 3,
              away: busy === 3,
              canKeep: busy !== 1,
              leaving: busy === 2,
              load: busy,
              labels: { zone },
            }),
          ),
      ),
    ),
  ),
  current: fc.constantFrom('a', 'z', 'abc', 'cdz', 'abcde', 'defgh'),
  head: fc.constantFrom(...'abcdefghz').map(peerId),
})

test('whoever is present, there are never fewer replicas than copies, and a set just chosen needs no change', async () => {
  await fc.assert(
    fc.property(setting, ({ candidates, current, head }) => {
      const able = candidates.filter(canKeepNow).length
      fc.pre(able > 0 || current.length > 1)
      const chosen = choose(candidates, current, { head })
      const zonesOf = (peers: readonly ReplicaCandidate[]) => [
        ...Map.groupBy(peers, ({ labels }) => labels.zone).values(),
      ]
      const zones = zonesOf(candidates.filter(canKeepNow))
      const known = zonesOf(candidates.filter(({ canKeep, leaving }) => canKeep && !leaving)).length
      const fitsFive = zones.reduce((sum, { length }) => sum + Math.min(2, length), 0) >= 5
      const size = Math.max(current.length, able >= 5 && (known < 3 || fitsFive) ? 5 : able >= 3 ? 3 : 1)
      expect(new Set(chosen).size).toBe(size)
      // [no-zone-has-majority]
      if (size === 5 ? fitsFive : zones.length === 3)
        for (const { length } of zonesOf(candidates.filter(({ peer }) => chosen.includes(peer))))
          expect(length).toBeLessThan(size / 2)
      expect(choose(candidates, chosen)).toBe(chosen)
    }),
    { numRuns: 3000 },
  )
})

const c = (change: Partial<ReplicaCandidate>) => candidate('c', change)

test.each<[string, ReplicaCandidate[], string, string, Partial<RegistryRequest>?]>([
  ['two peers: the one that had it', live('ab'), 'b', 'b', { head: peerId('a') }],
  ['a third peer', live('abc'), 'a', 'abc'],
  ['a fourth peer', live('abcd'), 'abc', 'abc'],
  ['a fifth peer', live('abcde'), 'abc', 'abcde'],
  ['a fifth peer in a group that expects three', live('abcde'), 'abc', 'abc', { most: 3 }],
  ['a fifth member that is away', live('abcde', 'e'), 'abc', 'abc'],
  ['one of three away, nobody to replace it', live('abc', 'c'), 'abc', 'abc'],
  ['one of three away, a fourth is there', live('abcd', 'c'), 'abc', 'abd'],
  ['one of three away, and a fourth too', live('abcd', 'ad'), 'bcd', 'bcd'],
  ['two of five away', live('abcde', 'de'), 'abcde', 'abcde'],
  ['two of five removed', live('abc'), 'abcde', 'abc', { copies: 3 }],
  ['a replica stops', [...live('ab'), c({ live: false, stopping: true })], 'abc', 'abc'],
  ['a replica declines, nobody to replace it', [...live('ab'), c({ canKeep: false })], 'abc', 'abc'],
  ['a replica declines, a fourth is there', [...live('abd'), c({ canKeep: false })], 'abc', 'abd'],
  [
    'a removed replica is needed for the majority',
    [...live('abd', 'bd'), c({ leaving: true })],
    'abc',
    'abc',
  ],
  ['one of three may be restarting, a fourth is there', [...live('abd'), c({ away: true })], 'abc', 'abc'],
  ['a third peer that may be restarting', [...live('ab'), c({ away: true })], 'a', 'a'],
  ['nobody is there', live('abc', 'abc'), 'abc', 'abc'],
])('%s', (_, candidates, current, expected, more = {}) => {
  expect(choose(candidates, current, more)).toBe(expected)
})

test('spreads over zones', () => {
  const zoned = [...'abcdef'].map((peer, i) => candidate(peer, { labels: { zone: i < 4 ? 'x' : peer } }))
  expect(choose(zoned, 'a', { head: peerId('a') })).toContain('ef')
  expect(choose(zoned.slice(2), 'c', { head: peerId('c') })).toBe('cef')
})

test.each([
  ['a zone returns', 'xxyz', '', 'abc', 'acd'],
  ['a zone is away, and another peer takes its place', 'xxyz', 'd', 'acd', 'abc'],
  ['a third zone joins five replicas', 'xxxyyz', '', 'abcde', /^a[bc]def$/],
  ['five replicas would have their majority in one zone', 'xxxyz', '', 'ade', 'ade'],
  ['no growth while a zone is away', 'xxxxyz', 'f', 'aef', /^a[bcd]e$/],
])('[no-zone-has-majority]: %s', (_, zones, dead, current, expected) => {
  const zoned = live('abcdef'.slice(0, zones.length), dead).map((each, n) => ({
    ...each,
    labels: { zone: zones[n]! },
  }))
  expect(choose(zoned, current, { head: peerId('a') })).toMatch(expected)
})
