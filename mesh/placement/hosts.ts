// Chooses the boot that runs an actor. Pure and deterministic, like keepers.ts. fit P3 says what a home must have.
//
// P4 Among the possible homes, these decide, in this order: most of the preferred labels, fewest actors of the same
//    kind if the type is spread, the oldest class that can read the state, a steady link, a peer with the actor's
//    journal, the least busy peer, and the hash. rebalance.ts relies on the first two. The oldest class comes first
//    because a migrated state cannot go back. So while only few peers are upgraded, few states are migrated, and the
//    upgrade can be undone. Before all of that, a peer with a wrong clock gets only what no other can run.

import { versionAt } from '../abilities.ts'
import type { ActorKey, BootId, PeerId } from '../ids.ts'
import { type HostActor, type HostCandidate, hasRoom, isOpen, spreadValue, suits, unmet } from './fit.ts'
import { rendezvousScore } from './hash.ts'
import type { Occupancy, Occupant } from './occupancy.ts'

/**
 * A peer with the oldest class starts an actor without a migration. So it may be busier than the mean, by this factor and
 * a few more actors, so that the rule also works in a nearly empty mesh.
 */
const OLDEST_FACTOR = 1.5
/**
 * The same for a peer with the actor's journal. Callers wait for such actors, and they wait much longer where the journal
 * has to be fetched first. The balancer evens the load out afterwards.
 */
const HOLDER_FACTOR = 2
const EXTRA_ACTORS = 4

/** A candidate, and its actors after all planned moves. */
export interface Place {
  readonly candidate: HostCandidate
  readonly occupancy: Occupancy
}

/** The items with the smallest measure, in their order. */
function smallest<Item>(items: readonly Item[], measure: (item: Item) => number): readonly Item[] {
  const sizes = items.map(measure)
  const least = Math.min(...sizes)
  return sizes.every((size) => size === least) ? items : items.filter((_, at) => sizes[at] === least)
}

/** The least busy place; rendezvous hashing decides among equals, so that equal peers share the actors. */
function leastBusy(key: ActorKey, places: readonly Place[]): Place | undefined {
  const least = smallest(places, ({ occupancy }) => occupancy.load)
  return least.length < 2
    ? least[0]
    : smallest(least, ({ candidate }) => -rendezvousScore(key, candidate.boot))[0]
}

/** How busy a preferred place may be. */
export function busiestPreferred(places: readonly Place[], factor = OLDEST_FACTOR): number {
  const mean = places.reduce((sum, place) => sum + place.occupancy.load, 0) / Math.max(1, places.length)
  return factor * mean + EXTRA_ACTORS
}

function withOldestClass(type: string, able: readonly Place[]): readonly Place[] {
  const oldest = smallest(able, ({ candidate }) => versionAt(candidate, type))
  if (oldest.length === able.length) return able
  const limit = busiestPreferred(able)
  const free = oldest.filter(({ occupancy }) => occupancy.load <= limit)
  return free.length > 0 ? free : able
}

function nearest(key: ActorKey, able: readonly Place[], prefer: ReadonlySet<PeerId>): Place | undefined {
  if (prefer.size > 0) {
    const limit = busiestPreferred(able, HOLDER_FACTOR)
    const holder = leastBusy(
      key,
      able.filter((place) => prefer.has(place.candidate.peer) && place.occupancy.load <= limit),
    )
    if (holder !== undefined) return holder
  }
  return leastBusy(key, able)
}

const WHOLE = { load: 1, room: 1 } as const
const GONE = { load: -1, room: -1 } as const

/** The candidates with all planned moves. Each placed actor counts before the next one is placed. */
export class Places {
  readonly #places: readonly Place[]
  readonly #byBoot: ReadonlyMap<BootId, Place>
  readonly #suitable = new Map<string, readonly Place[]>()

  constructor(candidates: readonly HostCandidate[]) {
    this.#places = candidates.map((candidate) => ({ candidate, occupancy: candidate.occupancy.copy() }))
    this.#byBoot = new Map(this.#places.map((place) => [place.candidate.boot, place]))
  }

  /** Places that take actors. */
  get open(): readonly Place[] {
    return this.#places.filter(({ candidate }) => isOpen(candidate))
  }
  at(boot: BootId): Place | undefined {
    return this.#byBoot.get(boot)
  }

  /** The actor moves to another boot: it will burden only that one, but needs room at both. */
  send(actor: Occupant, home: BootId, to: BootId): void {
    this.#byBoot.get(home)?.occupancy.count(actor, { load: -1, room: 0 })
    this.#byBoot.get(to)?.occupancy.count(actor, WHOLE)
  }
  /** Undoes {@link send}. */
  callBack(actor: Occupant, home: BootId, to: BootId): void {
    this.#byBoot.get(home)?.occupancy.count(actor, { load: 1, room: 0 })
    this.#byBoot.get(to)?.occupancy.count(actor, GONE)
  }
  /** The actor has left that home. */
  withdraw(actor: Occupant, home: BootId): void {
    this.#byBoot.get(home)?.occupancy.count(actor, GONE)
  }
  settle(actor: Occupant, home: BootId): void {
    this.#byBoot.get(home)?.occupancy.count(actor, WHOLE)
  }

  /** Whether the boot fulfils the actor's demands (fit P3), present or not. */
  allows(actor: HostActor, boot: BootId): boolean {
    const place = this.#byBoot.get(boot)
    return place !== undefined && suits(place.candidate, actor) && this.#hasRoom(place, actor)
  }

  /** Number of actors of its kind on peers with this value of the label. */
  alike(actor: Occupant, value: string | undefined): number {
    let alike = 0
    for (const { candidate, occupancy } of this.#places)
      if (candidate.live && spreadValue(actor, candidate) === value) alike += occupancy.alike(actor)
    return alike
  }

  /** The best home for an actor (P4, fit P3). The actor must not be counted at any place that `may` be chosen. */
  choose(
    actor: HostActor,
    prefer: readonly PeerId[] = [],
    may: (place: Place) => boolean = () => true,
  ): Place | undefined {
    let able = this.#suitableFor(actor).filter((place) => may(place) && this.#hasRoom(place, actor))
    able = smallest(able, ({ candidate }) => (candidate.hasWrongClock ? 1 : 0)).slice()
    const { placement } = actor
    if (placement?.preferLabels || placement?.spread)
      able = smallest(able, ({ candidate }) => unmet(actor, candidate)).slice()
    if (placement?.spread)
      able = smallest(able, ({ candidate }) => this.alike(actor, spreadValue(actor, candidate))).slice()
    const steady = smallest(withOldestClass(actor.type, able), ({ candidate }) => (candidate.shaky ? 1 : 0))
    return nearest(actor.key, steady, new Set(prefer))
  }

  #hasRoom({ candidate, occupancy }: Place, actor: HostActor): boolean {
    return hasRoom(actor, candidate.resources, occupancy)
  }

  #suitableFor(actor: HostActor): readonly Place[] {
    const { home, peer } = actor.placement ?? {}
    const { type, labels, keyId, version, unfit } = actor
    const needs = JSON.stringify([type, Object.entries(labels), keyId, version, unfit, home, peer])
    let suitable = this.#suitable.get(needs)
    if (suitable === undefined) {
      suitable = this.open.filter(({ candidate }) => suits(candidate, actor))
      this.#suitable.set(needs, suitable)
    }
    return suitable
  }
}

/** A home for one actor; undefined when no live peer can run it. `prefer`: peers that hold its journal. */
export function chooseHost(question: {
  readonly candidates: readonly HostCandidate[]
  readonly actor: HostActor
  readonly prefer: readonly PeerId[]
}): BootId | undefined {
  const homes = assignHomes([{ ...question.actor, prefer: question.prefer }], question.candidates)
  return homes.get(question.actor.key)
}

/**
 * Homes for many actors at once, each counted before the next is placed, in the order given. An actor that no live peer
 * can run is missing from the result. Costs one hash per actor and equally busy peer.
 */
export function assignHomes(
  actors: readonly (HostActor & { readonly prefer?: readonly PeerId[] })[],
  candidates: readonly HostCandidate[],
): Map<ActorKey, BootId> {
  const places = new Places(candidates)
  const homes = new Map<ActorKey, BootId>()
  for (const actor of actors) {
    const boot = places.choose(actor, actor.prefer)?.candidate.boot
    if (boot === undefined) continue
    places.settle(actor, boot)
    homes.set(actor.key, boot)
  }
  return homes
}
