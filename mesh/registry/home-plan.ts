// Plans homes for the actors of one registry. Each placed actor counts before the next one is placed.

import { type ActorKey, type BootId, type PeerId, typeOfActor } from '../ids.ts'
import { hasLabels } from '../placement/candidates.ts'
import { type HostActor, type HostCandidate, Places } from '../placement/keepers.ts'
import { occupantOf } from './actor-table.ts'
import { sameClass } from './class.ts'
import { neededVersion } from './homes.ts'
import type { ActorEntry, RegistryState } from './types.ts'

export const hostActorOf = (actor: ActorEntry): HostActor => ({
  ...occupantOf(actor),
  key: actor.key,
  labels: actor.options.labels,
  ...(actor.options.keyId === undefined ? {} : { keyId: actor.options.keyId }),
  version: neededVersion(actor),
  ...(actor.unfit && { unfit: actor.unfit }),
})

/** A choice compares all peers, while callers wait. Beyond this many actors of a type, those with the same needs share one. */
const CHOICES = 256

/** Groups actors that can go to one home together. A batch is small enough to keep each type evenly spread. */
function batchesOf(actors: readonly ActorEntry[]): readonly (readonly ActorEntry[])[] {
  const ofType = Map.groupBy(actors, ({ key }) => typeOfActor(key))
  // The actors that avoid such a type would take all other peers before its second batch.
  const shunned = new Set(actors.flatMap(({ options }) => options.placement?.apartFrom ?? []))
  const byFirst = new Map<ActorEntry, ActorEntry[]>()
  for (const [type, all] of ofType) {
    const size = shunned.has(type) ? 1 : Math.ceil(all.length / CHOICES)
    let batch: ActorEntry[] | undefined
    for (const actor of all)
      if (batch && batch.length < size && haveSameNeeds(batch[0]!, actor)) batch.push(actor)
      else {
        batch = [actor]
        byFirst.set(actor, batch)
      }
  }
  return actors.map((actor) => byFirst.get(actor)).filter((batch) => batch !== undefined)
}

const needsOwnChoice = ({ options, status, unfit }: ActorEntry): boolean =>
  options.placement !== undefined || unfit !== undefined || status.kind !== 'running'

/** For actors of one type. Home, class and newest source decide which peers have an actor's journal. */
const haveSameNeeds = (a: ActorEntry, b: ActorEntry): boolean =>
  !needsOwnChoice(a) &&
  !needsOwnChoice(b) &&
  a.version === b.version &&
  a.options.keyId === b.options.keyId &&
  hasLabels(a.options.labels, b.options.labels) &&
  hasLabels(b.options.labels, a.options.labels) &&
  a.home === b.home &&
  sameClass(a.options.class, b.options.class) &&
  a.sources[0]?.journal === b.sources[0]?.journal

export class HomePlan {
  readonly #state: RegistryState
  readonly #candidates: () => readonly HostCandidate[]
  readonly #holders: (actor: ActorEntry) => readonly PeerId[]
  #made: Places | undefined

  constructor(
    state: RegistryState,
    candidates: () => readonly HostCandidate[],
    holders: (actor: ActorEntry) => readonly PeerId[],
  ) {
    this.#state = state
    this.#candidates = candidates
    this.#holders = holders
  }

  /** The places after all running moves have ended. */
  get places(): Places {
    if (this.#made) return this.#made
    const places = new Places(this.#candidates())
    for (const actor of this.#state.actors.unusual()) {
      const to = this.#target(actor)
      if (actor.home !== null && to) places.send(occupantOf(actor), actor.home, to)
    }
    this.#made = places
    return places
  }

  /** New homes, also for actors that are about to lose theirs. Actors that nobody can run are missing. */
  place(actors: readonly ActorEntry[]): ReadonlyMap<ActorKey, BootId> {
    const homes = new Map<ActorKey, BootId>()
    for (const batch of batchesOf(actors)) {
      const home = this.#placeBatch(batch[0]!, batch.length)
      if (home !== undefined) for (const { key } of batch) homes.set(key, home)
    }
    return homes
  }

  /** A better home than the present one, which has everything that the actor needs. */
  betterFor(actor: ActorEntry): PeerId | undefined {
    const { places } = this
    const found = places.choose(
      hostActorOf(actor),
      this.#holders(actor),
      ({ candidate }) => candidate.boot !== actor.home,
    )
    if (found && actor.home !== null) places.send(occupantOf(actor), actor.home, found.candidate.boot)
    return found?.candidate.peer
  }

  /** One home for `count` actors like this one. */
  #placeBatch(actor: ActorEntry, count: number): BootId | undefined {
    const { places } = this
    const asked = hostActorOf(actor)
    const to = this.#target(actor)
    if (actor.home !== null && to) places.callBack(asked, actor.home, to)
    if (actor.home !== null) places.withdraw(asked, actor.home, count)
    // The target of its move, unless the actor cannot live there.
    const chosen = (of: HostActor) => places.choose(of, this.#holders(actor))?.candidate.boot
    // A peer on which it could not start before is better than no home: it is tried there again.
    const home = to && places.allows(asked, to) ? to : (chosen(asked) ?? chosen({ ...asked, unfit: [] }))
    if (home !== undefined) places.settle(asked, home, count)
    return home
  }

  #target({ status }: ActorEntry): BootId | undefined {
    return status.kind === 'moving' && status.to ? this.#state.peers.get(status.to)?.boot : undefined
  }
}
