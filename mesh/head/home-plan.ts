// Plans homes for the actors of one registry. Each placed actor counts before the next one is placed.

import type { ActorKey, BootId, PeerId } from '../ids.ts'
import { type HostActor, type HostCandidate, Places } from '../placement/keepers.ts'
import { occupantOf } from '../registry/actor-table.ts'
import { neededVersion } from '../registry/homes.ts'
import type { ActorEntry, RegistryState } from '../registry/types.ts'

export const hostActorOf = (actor: ActorEntry): HostActor => ({
  ...occupantOf(actor),
  key: actor.key,
  labels: actor.options.labels,
  ...(actor.options.keyId === undefined ? {} : { keyId: actor.options.keyId }),
  version: neededVersion(actor),
  ...(actor.unfit && { unfit: actor.unfit }),
})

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
    for (const actor of actors) {
      const home = this.#placeOne(actor)
      if (home !== undefined) homes.set(actor.key, home)
    }
    return homes
  }

  /** A better home than the present one, which has everything that the actor needs. */
  betterFor(actor: ActorEntry, may = (_candidate: HostCandidate): boolean => true): PeerId | undefined {
    const { places } = this
    const found = places.choose(
      hostActorOf(actor),
      this.#holders(actor),
      ({ candidate }) => candidate.boot !== actor.home && may(candidate),
    )
    if (found && actor.home !== null) places.send(occupantOf(actor), actor.home, found.candidate.boot)
    return found?.candidate.peer
  }

  #placeOne(actor: ActorEntry): BootId | undefined {
    const { places } = this
    const asked = hostActorOf(actor)
    const to = this.#target(actor)
    if (actor.home !== null && to) places.callBack(asked, actor.home, to)
    if (actor.home !== null) places.withdraw(asked, actor.home)
    // The target of its move, unless the actor cannot live there.
    const chosen = (of: HostActor) => places.choose(of, this.#holders(actor))?.candidate.boot
    // A peer on which it could not start before is better than no home: it is tried there again.
    const home = to && places.allows(asked, to) ? to : (chosen(asked) ?? chosen({ ...asked, unfit: [] }))
    if (home !== undefined) places.settle(asked, home)
    return home
  }

  #target({ status }: ActorEntry): BootId | undefined {
    return status.kind === 'moving' && status.to ? this.#state.peers.get(status.to)?.boot : undefined
  }
}
