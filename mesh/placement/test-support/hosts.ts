// Random peers and shards for placement tests, and a naive second implementation of the rules, written from
// docs/reference/options-and-errors.md.

import * as fc from 'fast-check'
import { type ActorKey, actorKey, type BootId, bootId, type PeerId, peerId } from '../../ids.ts'
import { withClasses } from '../../test-support/classes.ts'
import { Places } from '../hosts.ts'
import { Occupancy } from '../occupancy.ts'
import type { HostCandidate, HostedShard } from '../replicas.ts'

export type Owners = Map<ActorKey, { readonly shard: HostedShard; readonly owner: BootId }>

export interface Peer extends Omit<HostCandidate, 'occupancy' | 'head'> {}

/** The candidates with their occupancy. The first available one is the head. */
export function candidatesOf(peers: readonly Peer[], owners: Owners): HostCandidate[] {
  const head = headOf(peers)
  return peers.map((peer) => {
    const occupancy = new Occupancy()
    for (const { shard, owner } of owners.values())
      if (owner === peer.boot) occupancy.count(shard, { load: 1, room: 1 })
    return { ...peer, head: peer === head, occupancy }
  })
}

const headOf = (peers: readonly Peer[]): Peer | undefined => peers.find(({ live }) => live)

/** Why the shard must not live there beside the others; empty where it may. */
export function objection(shard: HostedShard, peer: Peer, peers: readonly Peer[], owners: Owners): string {
  const { resources = {}, owner } = shard.placement ?? {}
  if (!peer.live || peer.leaving || !peer.canHost) return 'not there'
  if (!peer.types.includes(shard.type)) return 'type'
  if ((peer.capabilities?.[shard.type]?.version ?? 0) < (shard.version ?? 0)) return 'version'
  for (const [label, value] of Object.entries(shard.labels)) if (peer.labels[label] !== value) return 'labels'
  if (owner === 'head' && peer !== headOf(peers)) return 'not the head'
  const there = [...owners.values()].filter(
    (other) => other.owner === peer.boot && other.shard.key !== shard.key,
  )
  for (const [name, amount] of Object.entries(resources)) {
    const used = there.reduce((sum, { shard: other }) => sum + (other.placement?.resources?.[name] ?? 0), 0)
    if (used + amount > (peer.resources?.[name] ?? 0) + 1e-9) return 'resources'
  }
  return ''
}

export const loadOf = ({ boot }: Peer, owners: Owners): number =>
  [...owners.values()].filter(({ owner }) => owner === boot).length

const maybe = <T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.option(arbitrary, { nil: undefined, freq: 2 })
const present = <T extends object>(record: T): T =>
  Object.fromEntries(Object.entries(record).filter(([, value]) => value !== undefined)) as T

const zone = fc.constantFrom('north', 'south', 'east')
const types = ['Counter', 'Clock', 'Cache']

export const anyPeer = (name: string): fc.Arbitrary<Peer> =>
  fc
    .record({
      zone: maybe(zone),
      disk: maybe(fc.constantFrom('ssd', 'hdd')),
      slots: fc.constantFrom(0, 0.3, 1, 5, 100),
      cpu: fc.constantFrom(1, 2, 2, 8),
      live: fc.constantFrom(true, true, true, false),
      leaving: fc.constantFrom(false, false, false, true),
      types: fc.constantFrom(types, types, ['Counter']),
      version: fc.constantFrom(0, 1, 1),
    })
    .map(({ slots, cpu, live, leaving, types: runs, version, ...labels }) => ({
      boot: bootId(peerId(name), '1'),
      peer: peerId(name),
      live,
      leaving,
      canHost: true,
      labels: present(labels) as Readonly<Record<string, string>>,
      types: runs,
      capabilities: withClasses({ Counter: { version } }).capabilities,
      resources: { slots, cpu },
    }))

const anyShard = (name: string): fc.Arbitrary<HostedShard> =>
  fc
    .record({
      type: fc.constantFrom(...types),
      labels: fc.constantFrom({}, {}, {}, { disk: 'ssd' }, { zone: 'north', disk: 'ssd' }),
      resources: maybe(fc.constantFrom({ slots: 0.1 }, { slots: 1 }, { slots: 0.25 })),
      owner: fc.option(fc.constant('head' as const), { nil: undefined, freq: 6 }),
      version: fc.constantFrom(0, 0, 1),
    })
    .map(({ type, labels, version, ...placement }) => ({
      key: actorKey(type, name),
      type,
      version: type === 'Counter' ? version : 0,
      labels: present(labels) as Readonly<Record<string, string>>,
      placement: present(placement) as NonNullable<HostedShard['placement']>,
    }))

export const anyPeers = (most = 6): fc.Arbitrary<Peer[]> =>
  fc
    .integer({ min: 1, max: most })
    .chain((count) => fc.tuple(...Array.from({ length: count }, (_, i) => anyPeer(`p${i}`))))
export const anyShards = (most = 25): fc.Arbitrary<HostedShard[]> =>
  fc
    .integer({ min: 0, max: most })
    .chain((count) => fc.tuple(...Array.from({ length: count }, (_, i) => anyShard(`${i}`))))

/** Each shard counts before the next is placed. One that no live peer can run is missing from the result. */
export function assignOwners(
  shards: readonly (HostedShard & { readonly prefer?: readonly PeerId[] })[],
  candidates: readonly HostCandidate[],
): Map<ActorKey, BootId> {
  const places = new Places(candidates)
  const owners = new Map<ActorKey, BootId>()
  for (const shard of shards) {
    const boot = places.choose(shard, shard.prefer)?.candidate.boot
    if (boot === undefined) continue
    places.settle(shard, boot)
    owners.set(shard.key, boot)
  }
  return owners
}
