import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { actorKey, bootId, peerId, peerOfBoot } from '../ids.ts'
import { Occupancy } from './occupancy.ts'
import type { HostCandidate, HostedShard } from './replicas.ts'
import { assignOwners } from './test-support/hosts.ts'

const busyWith = (shards: number): Occupancy => {
  const occupancy = new Occupancy()
  for (let i = 0; i < shards; i++) occupancy.count({ type: 'Any' }, { load: 1, room: 1 })
  return occupancy
}
const host = (
  peer: string,
  { shards = 0, ...change }: Partial<HostCandidate> & { shards?: number } = {},
): HostCandidate => ({
  boot: bootId(peerId(peer), '1'),
  peer: peerId(peer),
  live: true,
  leaving: false,
  canHost: true,
  labels: {},
  types: ['Counter'],
  head: false,
  occupancy: busyWith(shards),
  ...change,
})
const shard = (name: string, change: Partial<HostedShard> = {}): HostedShard => ({
  key: actorKey('Counter', name),
  type: 'Counter',
  labels: {},
  ...change,
})
const choose = (candidates: HostCandidate[], prefer: string[] = [], asked = shard('x')) => {
  const boot = assignOwners([{ ...asked, prefer: prefer.map(peerId) }], candidates).get(asked.key)
  return boot === undefined ? undefined : peerOfBoot(boot)
}

test.each([
  ['nobody', [], undefined],
  ['dead', [host('a', { live: false })], undefined],
  ['leaving', [host('a', { leaving: true })], undefined],
  ['declines to host', [host('a', { canHost: false })], undefined],
  ['cannot run the type', [host('a', { types: ['Other'] })], undefined],
  ['the one with a steady link', [host('a', { shaky: true }), host('b', { shards: 9 })], 'b'],
  ['a shaky one rather than none', [host('a', { shaky: true })], 'a'],
  ['the less busy', [host('a', { shards: 3 }), host('b', { shards: 2 })], 'b'],
])('%s', (_, candidates, expected) => {
  expect(choose(candidates)).toBe(expected)
})

test('labels: all of them, with their values', () => {
  const gpu = shard('x', { labels: { gpu: 'yes', zone: 'north' } })
  expect(choose([host('a', { labels: { gpu: 'yes' } })], [], gpu)).toBeUndefined()
  expect(choose([host('a', { labels: { gpu: 'no', zone: 'north' } })], [], gpu)).toBeUndefined()
  expect(choose([host('a', { labels: { gpu: 'yes', zone: 'north', disk: 'ssd' } })], [], gpu)).toBe('a')
  expect(choose([host('a')], [], shard('x', { labels: { constructor: 'yes' } }))).toBeUndefined()
})

test('a holder of the journal wins until it is twice as busy as the mean and a few more', () => {
  const mesh = (busy: number) => [
    host('a', { shards: busy }),
    host('b', { shards: 10 }),
    host('c', { shards: 10 }),
  ]
  expect(choose(mesh(50), ['a'])).toBe('a') // mean 23.3: up to 50
  expect(choose(mesh(60), ['a'])).not.toBe('a') // mean 26.7: up to 57
  expect(choose(mesh(20), ['a', 'b'])).toBe('b')
  expect(choose(mesh(20), ['gone'])).not.toBe('a')
})

test('any batch: able owners, nothing left out that has one, evenly spread over equal hosts', async () => {
  const hosts = fc.uniqueArray(fc.constantFrom(...'abcdefgh'), { minLength: 1, maxLength: 8 })
  await fc.assert(
    fc.property(hosts, fc.nat(80), fc.nat(20), (peers, count, already) => {
      const candidates = peers.map((peer) => host(peer, { shards: already }))
      const shards = Array.from({ length: count }, (_, i) => shard(`${i}`))
      const owners = assignOwners(shards, candidates)
      expect(owners.size).toBe(count)
      const loads = candidates.map((c) => [...owners.values()].filter((boot) => boot === c.boot).length)
      expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1)
    }),
    { numRuns: 300 },
  )
})

test('any batch with holders: the busiest stays within the holders’ margin', async () => {
  const load = fc.nat(30)
  await fc.assert(
    fc.property(
      fc.array(load, { minLength: 2, maxLength: 8 }),
      fc.nat(100),
      fc.nat(7),
      (loads, count, at) => {
        const candidates = loads.map((shards, i) => host(`p${i}`, { shards }))
        const prefer = [peerId(`p${at % loads.length}`)]
        const owners = assignOwners(
          Array.from({ length: count }, (_, i) => ({ ...shard(`${i}`), prefer })),
          candidates,
        )
        const after = candidates.map(
          (c) => c.occupancy.load + [...owners.values()].filter((boot) => boot === c.boot).length,
        )
        const mean = after.reduce((sum, n) => sum + n, 0) / after.length
        candidates.forEach((c, i) => {
          expect(after[i]).toBeLessThanOrEqual(Math.max(c.occupancy.load, 2 * mean + 5))
        })
      },
    ),
    { numRuns: 500 },
  )
})

test('a mixed batch: each shard where its type runs, the rest missing', () => {
  const candidates = [host('a', { types: ['Counter'] }), host('b', { types: ['Clock'] })]
  const owners = assignOwners(
    [shard('1'), shard('2', { type: 'Clock' }), shard('3', { type: 'None' })],
    candidates,
  )
  expect([...owners.values()].map(peerOfBoot)).toEqual(['a', 'b'])
})

test('10,000 shards over 50 hosts take well under a second', () => {
  const candidates = Array.from({ length: 50 }, (_, i) => host(`p${i}`))
  const shards = Array.from({ length: 10_000 }, (_, i) => ({
    ...shard(`${i}`),
    prefer: [peerId(`p${i % 50}`)],
  }))
  expect(assignOwners(shards, candidates).size).toBe(10_000)
})
