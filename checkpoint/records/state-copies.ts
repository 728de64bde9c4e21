// An actor's state in memory. A record changes it in place, so that its cost does not depend on the size of the state. A
// reader that outlasts a change holds its copy, and the changes then go to another copy.
//
// - [held-copy-is-immutable] A held copy never changes.
// - [copy-on-write] Copies share the containers in which they agree. Each changes only those that it owns, which it never
//   shares.
//
// A new copy owns nothing, so its first change of a large Map copies the Map. Reads beside writes would pay that again
// and again. So a copy that is free again catches up with the changes that it has missed, and becomes the newest.

import { invariant } from '../../mesh/invariant.ts'
import { decodePatch } from './large-value.ts'
import { type Owned, type Patch, patched } from './patches.ts'
import type { MakeRef } from './reference.ts'
import type { Bytes } from './rope.ts'

/** Applying a small patch takes about as long as copying containers of a state with this many bytes. */
const PATCH_WORK_BYTES = 1000

/** The state after some record. The next record changes `state` in place, unless the copy is held. */
export interface StateCopy {
  readonly state: object
  /** Keeps `state` as it is, until {@link letGo} was called once for each `hold`. */
  hold(): StateCopy
  letGo(): void
}

class SharedStateCopy implements StateCopy {
  state: object
  holders = 0
  /** The containers that this copy may change in place. Undefined: all of them, because there is no other copy. */
  owned: Owned | undefined
  /** The patches since this copy was the newest. Undefined if catching up would cost more than a new copy. */
  missed: Patch[] | undefined
  missedBytes = 0

  constructor(state: object) {
    this.state = state
  }

  hold(): StateCopy {
    this.holders++
    return this
  }

  letGo(): void {
    this.holders--
  }

  apply(patch: Patch): void {
    invariant(this.holders <= 0, '[held-copy-is-immutable]')
    this.state = patched(this.state, patch, this.owned) as object
  }
}

export class StateCopies {
  #newest: SharedStateCopy
  /** Older copies that are held, or can catch up. Undefined if there are none: a host has many idle actors. */
  #older: SharedStateCopy[] | undefined
  /** The state shares containers with the state that was given to {@link borrowing}, so it never owns all of them. */
  #isBorrowed = false

  /** Takes ownership of `state`. */
  constructor(state: object) {
    this.#newest = new SharedStateCopy(state)
  }

  /** Begins with `state`, but never changes it: patches copy the containers that they change. */
  static borrowing(state: object, owned: Owned = new WeakSet()): StateCopies {
    const copies = new StateCopies(state)
    copies.#newest.owned = owned
    copies.#isBorrowed = true
    return copies
  }

  get newest(): StateCopy {
    return this.#newest
  }

  /** Applies an encoded patch, as a replay does. `stateBytes`: about the size of the encoded state. */
  apply(
    bytes: Bytes,
    makeRef: MakeRef | undefined,
    stateBytes: number,
    willPatch?: (patch: Patch) => void,
  ): void {
    const patch = decodePatch(bytes, makeRef)
    if (patch === undefined) return
    willPatch?.(patch)
    if (this.#newest.holders > 0) this.#makeNewest(this.#takeFree() ?? this.#share(this.#newest.state))
    this.#newest.apply(patch)
    if (this.#older === undefined) return
    for (const copy of this.#older) {
      copy.missed?.push(patch)
      copy.missedBytes += bytes.length + PATCH_WORK_BYTES
      // A copy that has missed half of the state's size would only keep old arrays in memory.
      if (copy.missedBytes > stateBytes || bytes.length > stateBytes / 2) copy.missed = undefined
    }
    this.prune()
  }

  /** Drops the older copies that are neither held nor able to catch up. */
  prune(): void {
    if (this.#older === undefined) return
    this.#older = this.#older.filter(({ holders, missed }) => holders > 0 || missed !== undefined)
    if (this.#older.length > 0) return
    this.#older = undefined
    if (!this.#isBorrowed) this.#newest.owned = undefined
  }

  /** Continues with another state, which may share containers with the newest copy. */
  replace(state: object): void {
    this.#makeNewest(this.#share(state))
    for (const copy of this.#older ?? []) copy.missed = undefined
  }

  /** A new copy that shares containers with the newest copy. From now on, neither owns any of those [copy-on-write]. */
  #share(state: object): SharedStateCopy {
    const copy = new SharedStateCopy(state)
    copy.owned = new WeakSet()
    this.#newest.owned = new WeakSet()
    return copy
  }

  /** Takes an older copy that nobody holds, and brings it up to date. */
  #takeFree(): SharedStateCopy | undefined {
    const free = this.#older?.findLast(({ holders, missed }) => holders === 0 && missed !== undefined)
    if (free?.missed === undefined) return undefined
    this.#older?.splice(this.#older.indexOf(free), 1)
    for (const patch of free.missed) free.apply(patch)
    return free
  }

  #makeNewest(next: SharedStateCopy): void {
    this.#newest.missed = []
    this.#newest.missedBytes = 0
    this.#older ??= []
    this.#older.push(this.#newest)
    this.#newest = next
    next.missed = undefined
  }
}
