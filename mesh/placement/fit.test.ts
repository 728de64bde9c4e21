import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { actorKey, bootId, type PeerId, peerId, peerOfBoot } from '../ids.ts'
import { withClasses } from '../test-support/classes.ts'
import { rendezvousScore } from './hash.ts'
import { Occupancy } from './occupancy.ts'
import type { HostCandidate, HostedShard } from './replicas.ts'
import {
  anyPeers,
  anyShards,
  assignOwners,
  candidatesOf,
  loadOf,
  type Owners,
  objection,
  type Peer,
} from './test-support/hosts.ts'
import { whyNoOwner } from './why.ts'

/** By the first numbers that differ. */
const compare = (a: readonly number[], b: readonly number[]): number =>
  a.reduce((order, mine, i) => order || mine - b[i]!, 0)

/** One shard after the other, each to the best of all peers that nothing speaks against. */
function dumbly(shards: readonly HostedShard[], peers: readonly Peer[]): Owners {
  const owners: Owners = new Map()
  for (const shard of shards) {
    const able = peers.filter((peer) => objection(shard, peer, peers, owners) === '')
    const mean = able.reduce((sum, peer) => sum + loadOf(peer, owners), 0) / able.length
    const version = (peer: Peer) => peer.capabilities?.[shard.type]?.version ?? 0
    const isSpared = (peer: Peer): boolean =>
      version(peer) === Math.min(...able.map(version)) && loadOf(peer, owners) <= 1.5 * mean + 4
    const rank = (peer: Peer) => [
      isSpared(peer) ? 0 : 1,
      loadOf(peer, owners),
      -rendezvousScore(shard.key, peer.boot),
    ]
    const [best] = able.sort((a, b) => compare(rank(a), rank(b)))
    if (best) owners.set(shard.key, { shard, owner: best.boot })
  }
  return owners
}

test('[owner-meets-constraints], [owner-preference-order]: any batch of any shards: the owners are those of the rules in words', async () => {
  await fc.assert(
    fc.property(anyPeers(), anyShards(), (peers, shards) => {
      const expected = new Map([...dumbly(shards, peers)].map(([key, { owner }]) => [key, owner]))
      expect(assignOwners(shards, candidatesOf(peers, new Map()))).toEqual(expected)
    }),
    { numRuns: 500 },
  )
})

test('[owner-meets-constraints] on peers that have shards already, nothing is overcommitted, and who is left out has a cause', async () => {
  await fc.assert(
    fc.property(anyPeers(), anyShards(), anyShards(), (peers, early, late) => {
      const owners = dumbly(early, peers)
      const renamed = late.map((shard) => ({ ...shard, key: actorKey(shard.type, `late ${shard.key}`) }))
      for (const [key, owner] of assignOwners(renamed, candidatesOf(peers, owners)))
        owners.set(key, { shard: renamed.find((shard) => shard.key === key)!, owner })
      for (const { shard, owner } of owners.values())
        expect(objection(shard, peers.find(({ boot }) => boot === owner)!, peers, owners)).toBe('')
      for (const shard of renamed) {
        const able = peers.some((peer) => objection(shard, peer, peers, owners) === '')
        const why = whyNoOwner(shard, candidatesOf(peers, owners), String)
        if (!owners.has(shard.key)) expect([able, why === '']).toEqual([false, false])
      }
    }),
    { numRuns: 300 },
  )
})

const host = (name: string, change: Partial<HostCandidate> = {}, there: readonly HostedShard[] = []) => {
  const occupancy = new Occupancy()
  for (const shard of there) occupancy.count(shard, { load: 1, room: 1 })
  return {
    boot: bootId(peerId(name), '1'),
    peer: peerId(name),
    live: true,
    leaving: false,
    canHost: true,
    labels: {},
    types: ['Trainer', 'Index'],
    head: false,
    occupancy,
    ...change,
  }
}
const one = (type: string, placement: HostedShard['placement'] = {}, labels = {}): HostedShard => ({
  key: actorKey(type, 'a'),
  type,
  labels,
  placement: placement ?? {},
})
const gpu = one('Trainer', { resources: { gpu: 1 } })
const full = host('atlas', { resources: { gpu: 2 } }, [gpu, gpu])

test.each<[string, HostedShard, HostCandidate[], string]>([
  ['nobody is there', gpu, [], 'no connected peer can run Trainer'],
  ['nobody knows the type', gpu, [host('atlas', { types: [] })], 'no connected peer can run Trainer'],
  [
    'a newer state',
    { ...one('Trainer'), version: 2 },
    [host('atlas'), host('borea', withClasses({ Trainer: { version: 1 } }))],
    'its state has version 2 of Trainer, but the connected peers have version 1. Start a peer with the newer class, or see docs/operating/upgrades.md for the way back',
  ],
  ['no room', gpu, [full], 'needs gpu=1: atlas has 0 of 2 left'],
  ['no room anywhere', gpu, [full, host('borea')], 'needs gpu=1: atlas has 0 of 2 left, borea offers none'],
  [
    'many without',
    gpu,
    ['a', 'b', 'c', 'd', 'e'].map((name) => host(name)),
    'needs gpu=1: a offers none, b offers none, c offers none, 2 more alike',
  ],
  [
    'no room, and nobody with the label',
    one('Trainer', { resources: { gpu: 1 } }, { zone: 'b' }),
    [full],
    'needs gpu=1: atlas has 0 of 2 left; needs a peer with zone=b, and there is none',
  ],
  [
    'room, and somewhere else the label',
    one('Trainer', { resources: { gpu: 1 } }, { zone: 'b' }),
    [host('atlas', { resources: { gpu: 2 } }), host('borea', { labels: { zone: 'b' } })],
    'needs gpu=1: borea offers none',
  ],
  [
    'labels that nobody has together',
    one('Trainer', {}, { zone: 'b', disk: 'ssd' }),
    [host('a', { labels: { zone: 'b' } }), host('b', { labels: { disk: 'ssd' } })],
    'needs a peer with zone=b, disk=ssd, and none has all of them',
  ],
  [
    'the head is none for it',
    one('Trainer', { owner: 'head' }),
    [host('atlas'), host('borea', { head: true, types: [] })],
    'it may run only on the head, and the head cannot run it',
  ],
  ['somebody can', gpu, [full, host('borea', { resources: { gpu: 1 } })], ''],
])('why it waits: %s', (_, shard, candidates, expected) => {
  expect(whyNoOwner(shard, candidates, String)).toBe(expected)
  expect(assignOwners([shard], candidates).size).toBe(expected === '' ? 1 : 0)
})

test('three times 0.1 is 0.3, and a name of Object is a name like any other', () => {
  const third = (name: string) => ({
    ...one('Trainer', { resources: { slots: 0.1 } }),
    key: actorKey('Trainer', name),
  })
  const shards = ['1', '2', '3', '4'].map(third)
  expect(assignOwners(shards, [host('a', { resources: { slots: 0.3 } })]).size).toBe(3)
  const odd = one('Trainer', { resources: { constructor: 1, toString: 1 } })
  expect(whyNoOwner(odd, [host('a')], String)).toContain('needs constructor=1: a offers none')
})

test('the holder of the journal comes before the least busy', () => {
  const peers = [host('a', {}, [one('Index')]), host('b')]
  const shard = one('Trainer')
  const at = (...prefer: PeerId[]) => peerOfBoot(assignOwners([{ ...shard, prefer }], peers).get(shard.key)!)
  expect([at(), at(peerId('a'))]).toEqual(['b', 'a'])
})
