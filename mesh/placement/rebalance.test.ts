import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { actorKey, bootId, peerId, peerOfBoot, shardKey } from '../ids.ts'
import { chooseMoves, type Move } from './rebalance.ts'
import { type HostedShard, Places } from './replicas.ts'
import {
  anyPeer,
  anyShards,
  assignOwners,
  candidatesOf,
  loadOf,
  type Owners,
  objection,
  type Peer,
} from './test-support/hosts.ts'

/** Peers that come and go, with shards that get an owner as soon as there is one for them. */
class Town {
  peers: Peer[] = []
  readonly owners: Owners = new Map()
  readonly #shards: readonly HostedShard[]

  constructor(shards: readonly HostedShard[]) {
    this.#shards = shards
  }

  /** The lowest name is the head's, as in a mesh. */
  join(peer: Peer): void {
    this.peers = [...this.peers.filter(({ boot }) => boot !== peer.boot), peer].sort((a, b) =>
      a.peer < b.peer ? -1 : 1,
    )
    this.settle()
  }
  leave(name: string): void {
    this.peers = this.peers.filter(({ peer }) => peer !== name)
    for (const [key, { owner }] of this.owners) if (peerOfBoot(owner) === name) this.owners.delete(key)
    this.settle()
  }
  settle(): void {
    const waiting = this.#shards.filter(({ key }) => !this.owners.has(key))
    for (const [key, owner] of assignOwners(waiting, candidatesOf(this.peers, this.owners)))
      this.owners.set(key, { shard: this.#shards.find((shard) => shard.key === key)!, owner })
  }
  propose(most: number, pinnedOnly = false): Move[] {
    return chooseMoves({
      places: new Places(candidatesOf(this.peers, this.owners)),
      shards: [...this.owners.values()],
      steady: new Set(this.peers.map(({ boot }) => boot)),
      swings: new Map(),
      most,
      pinnedOnly,
    })
  }
  carryOut({ shard: key, to }: Move): void {
    const { shard } = this.owners.get(key)!
    this.owners.delete(key)
    this.owners.set(key, { shard, owner: to })
  }

  /** [moves-converge], counted out. */
  potential(): number[] {
    const all = [...this.owners.values()]
    const head = this.peers.find(({ live }) => live)
    const types = [...new Set(all.map(({ shard }) => shard.type))]
    const squares = (weigh: (shard: HostedShard) => number, isPerCore: boolean): number =>
      this.peers.reduce((sum, { boot, resources }) => {
        const load = all.reduce((load, { shard, owner }) => load + (owner === boot ? weigh(shard) : 0), 0)
        return sum + load ** 2 / (isPerCore ? (resources?.['cpu'] ?? 1) : 1)
      }, 0)
    return [
      all.filter(({ shard, owner }) => shard.placement?.owner === 'head' && owner !== head?.boot).length,
      squares(({ busyThreads = 0 }) => busyThreads, true),
      types.reduce(
        (sum, each) =>
          sum + squares(({ type, busyThreads }) => Number(type === each && busyThreads !== undefined), true),
        0,
      ),
      squares(({ busyThreads }) => Number(busyThreads === undefined), false),
    ]
  }
}

const smaller = (a: readonly number[], b: readonly number[]): boolean => {
  const at = a.findIndex((part, i) => part !== b[i])
  return at >= 0 && a[at]! < b[at]!
}

const steady = (name: string) => anyPeer(name).map((peer) => ({ ...peer, live: true, leaving: false }))
const change = fc
  .integer({ min: 0, max: 7 })
  .chain((n) =>
    fc.oneof(
      { weight: 2, arbitrary: steady(`p${n}`).map((join) => ({ join })) },
      { weight: 1, arbitrary: fc.constant({ leave: `p${n}` }) },
    ),
  )

test('[move-needs-reason] [moves-converge] [moves-keep-constraints] after any joins and leaves there is an end to moves, each is for the better, and none breaks a rule', async () => {
  await fc.assert(
    fc.property(
      anyShards(30),
      fc.array(change, { minLength: 1, maxLength: 12 }),
      fc.integer({ min: 1, max: 5 }),
      fc.array(fc.constantFrom(undefined, 0, 1, 1, 3), { maxLength: 30 }),
      (shards, changes, most, threads) => {
        const town = new Town(
          shards.map((shard, n) =>
            threads[n] === undefined ? shard : { ...shard, busyThreads: threads[n] },
          ),
        )
        for (const each of changes) {
          if ('join' in each) {
            // A peer comes back as another one: what was there went with it.
            town.leave(each.join.peer)
            town.join(each.join)
          } else town.leave(each.leave)
          for (let round = 0, end = false; !end; round++) {
            if (round > 500) throw new Error('no end to moves')
            const moves = town.propose(most)
            expect(moves.length).toBeLessThanOrEqual(most)
            end = moves.length === 0
            for (const move of moves) {
              const before = town.potential()
              town.carryOut(move)
              expect(smaller(town.potential(), before)).toBe(true)
            }
            for (const { shard, owner } of town.owners.values()) {
              const problem = objection(
                shard,
                town.peers.find(({ boot }) => boot === owner)!,
                town.peers,
                town.owners,
              )
              // What is pinned stays at a former head where the present one cannot run it, or has no room.
              if (problem !== 'not the head') expect(problem).toBe('')
            }
            // Room was made: who waited comes first, as in a mesh.
            town.settle()
          }
        }
      },
    ),
    { numRuns: 200 },
  )
})

const plain = (name: string, peer: Partial<Peer> = {}): Peer => ({
  boot: bootId(peerId(name), '1'),
  peer: peerId(name),
  live: true,
  leaving: false,
  canHost: true,
  labels: {},
  types: ['Counter'],
  ...peer,
})
const counters = (count: number, placement: HostedShard['placement'] = {}): HostedShard[] =>
  Array.from({ length: count }, (_, i) => ({
    key: actorKey('Counter', `${i}`),
    type: 'Counter',
    labels: {},
    placement: placement ?? {},
  }))
const loads = ({ peers, owners }: Town): number[] => peers.map((peer) => loadOf(peer, owners))
function balance(town: Town, pinnedOnly = false): number {
  for (let count = 0; ; count++) {
    const [move] = town.propose(1, pinnedOnly)
    if (!move) return count
    town.carryOut(move)
  }
}

test('a newcomer gets its share, up to the margin, and only the others pay', () => {
  const town = new Town(counters(300))
  for (const name of ['a', 'b', 'c']) town.join(plain(name))
  balance(town)
  expect(balance(town)).toBe(0)
  town.join(plain('d'))
  const moves = balance(town)
  expect(Math.max(...loads(town)) - Math.min(...loads(town))).toBeLessThanOrEqual(15) // a fifth of the mean of 75
  expect(moves).toBe(loads(town)[3])
})

test('four more shards are no reason to move any, five are', () => {
  const town = new Town(counters(4))
  town.join(plain('a'))
  town.join(plain('b'))
  expect(balance(town)).toBe(0)
  const fuller = new Town(counters(5))
  fuller.join(plain('a'))
  fuller.join(plain('b'))
  expect(balance(fuller)).toBe(1)
})

test('what is pinned follows the head, also where nothing else moves, and stays where the head has no room', () => {
  const town = new Town([...counters(1, { owner: 'head', resources: { slots: 1 } })])
  town.join(plain('b', { resources: { slots: 1 } }))
  town.join(plain('a'))
  expect(balance(town, true)).toBe(0)
  town.join(plain('0', { resources: { slots: 1 } }))
  expect([balance(town, true), loads(town)]).toEqual([1, [1, 0, 0]])
  const others = new Town(counters(20))
  others.join(plain('a'))
  others.join(plain('b'))
  expect(balance(others, true)).toBe(0)
})

test('[moves-keep-constraints] two moves do not count on the same room', () => {
  const town = new Town(counters(20, { resources: { slots: 1 } }))
  town.join(plain('a', { resources: { slots: 20 } }))
  town.join(plain('b', { resources: { slots: 1 } }))
  expect(town.propose(2)).toHaveLength(1)
})

test('nothing is sent to a peer that has just come', () => {
  const town = new Town(counters(20))
  town.join(plain('a'))
  town.join(plain('b'))
  const request = { swings: new Map(), shards: [...town.owners.values()], most: 3, pinnedOnly: false }
  const places = () => new Places(candidatesOf(town.peers, town.owners))
  expect(chooseMoves({ ...request, places: places(), steady: new Set([town.peers[0]!.boot]) })).toEqual([])
  expect(chooseMoves({ ...request, places: places(), steady: new Set([town.peers[1]!.boot]) }).length).toBe(3)
})

test('[group-moves-together] [moves-converge] groups of any size are reunited, and then spread until the moves end', async () => {
  const anyGroups = fc.array(fc.array(fc.nat(3), { minLength: 1, maxLength: 9 }), { maxLength: 8 })
  const types = Array.from({ length: 9 }, (_, n) => `T${n}`)
  const able = { types, canHost: true, capabilities: {}, hasWrongClock: false }
  const anyHosts = fc.tuple(
    ...['p0', 'p1', 'p2', 'p3'].map((name) => steady(name).map((peer): Peer => ({ ...peer, ...able }))),
  )
  await fc.assert(
    fc.property(anyHosts, anyGroups, (hosts, groups) => {
      const shards = groups.flatMap((owners, group) =>
        owners.map((at, n) => ({
          shard: { key: shardKey(types[n]!, group), type: types[n]!, labels: {} },
          owner: hosts[at]!.boot,
          group,
        })),
      )
      for (let round = 0; ; round++) {
        expect(round).toBeLessThan(100)
        const owners: Owners = new Map(shards.map((each) => [each.shard.key, each]))
        const places = new Places(candidatesOf(hosts, owners))
        const steady = new Set(hosts.map(({ boot }) => boot))
        const moves = chooseMoves({ places, shards, steady, swings: new Map(), most: 3, pinnedOnly: false })
        if (moves.length === 0) break
        for (const { shard: key, to } of moves) {
          const { group, owner } = shards.find(({ shard }) => shard.key === key)!
          for (const each of shards) if (each.group === group && each.owner === owner) each.owner = to
        }
      }
      for (const members of Map.groupBy(shards, ({ group }) => group).values())
        expect(new Set(members.map(({ owner }) => owner)).size).toBe(1)
    }),
    { seed: 7, numRuns: 200 },
  )
})
