// The demands of an actor on its home, and whether a boot fulfils them. Pure functions about one actor and one
// candidate.
//
// P3 A home has everything that its actors need: a version of their type that can read their states, their labels,
//    their key, and enough resources. No actor there must stay apart from them. If an actor is pinned to the head or to
//    a peer, its home is that one. why.ts says what an actor is waiting for.

import { type Abilities, versionAt } from '../abilities.ts'
import type { ActorKey, BootId, PeerId } from '../ids.ts'
import { amountOf, type Resources, thousandths } from '../resources.ts'
import { hasKey, hasLabels, type KeyIds } from './candidates.ts'
import type { Occupancy, Occupant } from './occupancy.ts'

export interface HostCandidate extends KeyIds {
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
  readonly abilities?: Abilities
  readonly resources?: Resources
  /** The peer is the head. */
  readonly head: boolean
  /** The resources and neighbours that are there already. */
  readonly occupancy: Occupancy
}

export interface HostActor extends Occupant {
  readonly key: ActorKey
  /** Only peers with all these labels may host it. */
  readonly labels: Readonly<Record<string, string>>
  /** Only peers with this key may host it. */
  readonly keyId?: string
  /** Version of its state; 0 if left out. */
  readonly version?: number
  /** Boots on which it could not start with its state. */
  readonly unfit?: readonly BootId[]
}

/** Whether the peer is present and takes actors. */
export const isOpen = ({ live, leaving, canHost }: HostCandidate): boolean => live && !leaving && canHost

/** The part of P3 that does not depend on other actors. */
export const suits = (
  candidate: HostCandidate,
  { type, labels, placement, keyId, version = 0, unfit = [] }: Omit<HostActor, 'key'>,
): boolean =>
  candidate.types.includes(type) &&
  versionAt(candidate, type) >= version &&
  !unfit.includes(candidate.boot) &&
  hasKey(candidate, keyId) &&
  hasLabels(candidate.labels, labels) &&
  (placement?.home !== 'head' || candidate.head) &&
  (placement?.peer === undefined || placement.peer === candidate.peer)

/** The rest of P3: there are enough resources left, and no actor there must stay apart from this one. */
export function hasRoom(
  { type, placement }: Occupant,
  offered: Resources | undefined,
  there: Occupancy,
): boolean {
  if (there.shuns(type) || placement?.apartFrom?.some((other) => there.hosts(other))) return false
  if (placement?.resources === undefined) return true
  return Object.entries(placement.resources).every(
    ([name, amount]) => there.used(name) + thousandths(amount) <= thousandths(amountOf(offered, name)),
  )
}

/** Number of preferred labels that the peer does not have. */
export function unmet({ placement }: Occupant, { labels }: HostCandidate): number {
  const { preferLabels = {}, spread } = placement ?? {}
  const missed = Object.keys(preferLabels).filter((label) => labels[label] !== preferLabels[label])
  // A peer without the label belongs to none of the values over which the actors are spread.
  const isNowhere = spread !== undefined && spread !== 'peer' && !Object.hasOwn(labels, spread)
  return missed.length + Number(isNowhere)
}

/** The peer's value of the label over which the type is spread; undefined if it has none, or the type is not spread. */
export function spreadValue({ placement }: Occupant, { peer, labels }: HostCandidate): string | undefined {
  const spread = placement?.spread
  if (spread === undefined || spread === 'peer') return spread && peer
  return Object.hasOwn(labels, spread) ? labels[spread] : undefined
}
