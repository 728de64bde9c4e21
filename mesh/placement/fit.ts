// The demands of a shard on its owner, and whether a boot fulfils them. Pure functions about one shard and one
// candidate.
//
// - [owner-meets-constraints] An owner has everything that its shards need: a version of their type that can read their
//   states, their labels, their key, and enough resources. If a shard is pinned to the head, its owner is the head.
//   why.ts says what a shard is waiting for.

import { type Capabilities, versionAt } from '../capabilities.ts'
import type { ActorKey, BootId, PeerId } from '../ids.ts'
import { amountOf, type Resources, thousandths } from '../resources.ts'
import { hasLabels } from './candidates.ts'
import type { Occupancy, Occupant } from './occupancy.ts'

export interface HostCandidate {
  readonly boot: BootId
  readonly peer: PeerId
  readonly live: boolean
  /** The head's link to it is degraded. */
  readonly shaky?: boolean
  /** Methods that read the time would get a wrong one there. */
  readonly hasWrongClock?: boolean
  readonly leaving: boolean
  readonly canHost: boolean
  readonly labels: Readonly<Record<string, string>>
  readonly types: readonly string[]
  readonly capabilities?: Capabilities
  readonly resources?: Resources
  /** The peer is the head. */
  readonly head: boolean
  /** The shards that are there already. */
  readonly occupancy: Occupancy
}

export interface HostedShard extends Occupant {
  readonly key: ActorKey
  /** Only peers with all these labels may host it. */
  readonly labels: Readonly<Record<string, string>>
  /** Version of its state; 0 if left out. */
  readonly version?: number
}

/** Whether the peer is present and takes shards. */
export const isOpen = ({ live, leaving, canHost }: HostCandidate): boolean => live && !leaving && canHost

/** The part of [owner-meets-constraints] that does not depend on other shards. */
export const suits = (
  candidate: HostCandidate,
  { type, labels, placement, version = 0 }: Omit<HostedShard, 'key'>,
): boolean =>
  candidate.types.includes(type) &&
  versionAt(candidate, type) >= version &&
  hasLabels(candidate.labels, labels) &&
  (placement?.owner !== 'head' || candidate.head)

/** The rest of [owner-meets-constraints]: there are enough resources left. */
export function hasRoom({ placement }: Occupant, offered: Resources | undefined, there: Occupancy): boolean {
  if (placement?.resources === undefined) return true
  return Object.entries(placement.resources).every(
    ([name, amount]) => there.used(name) + thousandths(amount) <= thousandths(amountOf(offered, name)),
  )
}
