// The places of an actor that a tracked read has used, or that records have changed: a read set or a write set. It is
// a tree that follows the state, as a patch does.
//
// - [footprint-only-widens] A footprint may cover more than was used, but never less. To stay small, it puts many keys
//   together, as in `items[*].owner`, and in the end takes containers as a whole.

import { KEYS, type Patch, PIECES } from '../../../checkpoint/records/patches.ts'
import { invariant } from '../../../mesh/invariant.ts'
import { memberOf } from './diff.ts'

/** A node of the tree, for one value of the state. Plain data, so that a worker can send it to the peer. */
export interface FootprintNode {
  /** Everything inside the value was read or changed. */
  isWhole: boolean
  /** The set of keys or their order was read or changed. For a list, that is its length. */
  hasKeys: boolean
  members: Map<unknown, FootprintNode> | undefined
  /** One node for all the keys that have none in `members`: the `*` in `items[*].owner`. */
  others: FootprintNode | undefined
}

/** The most keys of one container that get their own nodes. A method that reads more is probably searching all of them. */
const FEW_KEYS = 32
/** Beyond `MOST_NAMED` nodes, new keys share `others`; beyond `MOST_PLACES`, no node is added. That caps the tree at 150 kB. */
const MOST_NAMED = 400
const MOST_PLACES = 500
const LONGEST_KEY = 100

const newPlace = (): FootprintNode => ({
  isWhole: false,
  hasKeys: false,
  members: undefined,
  others: undefined,
})

export class Footprint {
  /** The whole actor. Its members are `state`, and the parts given to {@link addPart}. */
  readonly root = newPlace()
  #places = 0

  get state(): FootprintNode {
    return this.at(this.root, 'state')
  }

  addEverything(): void {
    this.root.isWhole = true
  }

  /** Adds a part of the actor beside its state, such as a member of its context. */
  addPart(name: string): void {
    this.at(this.root, name).isWhole = true
  }

  /** Returns the node for a member of `place`, also for an absent one. `isExact`: name the key even beyond `FEW_KEYS`. */
  at(place: FootprintNode, key: unknown, isExact = false): FootprintNode {
    if (place.isWhole) return place
    const hasName = typeof key === 'number' || (typeof key === 'string' && key.length <= LONGEST_KEY)
    const known = hasName ? place.members?.get(key) : undefined
    if (known !== undefined) return known
    if (hasName && this.#places < MOST_NAMED && (isExact || (place.members?.size ?? 0) < FEW_KEYS)) {
      const member = this.#add()
      place.members ??= new Map()
      place.members.set(key, member)
      return member
    }
    if (this.#places < MOST_PLACES) place.others ??= this.#add()
    if (place.others === undefined) place.isWhole = true // No node is left, so widen [footprint-only-widens].
    return place.others ?? place
  }

  /** Adds what the patch is going to change in `before`. */
  addPatch(before: unknown, patch: Patch, place = this.state): void {
    if (place.isWhole) return
    if (patch[0] === KEYS) {
      for (const key of patch[1]) this.at(place, key, true).isWhole = true
      place.hasKeys ||= patch[1].length > 0
    } else if (patch[0] === PIECES && Array.isArray(before) && movesNothing(patch[1], before.length))
      place.hasKeys ||= patch[1].length > 2
    else {
      place.isWhole = true
      return
    }
    for (let at = 2; at < patch.length; at += 2) {
      const key = patch[at]
      place.hasKeys ||= !holds(before as object, key)
      this.addPatch(memberOf(before as object, key), patch[at + 1] as Patch, this.at(place, key, true))
    }
  }

  #add(): FootprintNode {
    invariant(this.#places < MOST_PLACES, 'a footprint stays within its limit')
    this.#places++
    return newPlace()
  }
}

const movesNothing = ([from, to]: readonly unknown[], length: number): boolean => from === 0 && to === length

const holds = (container: object, key: unknown): boolean =>
  container instanceof Map || container instanceof Set
    ? container.has(key)
    : Object.hasOwn(container, key as string)

/** Whether a write set may affect a read set. A false alarm is possible, but never a miss. */
export function overlap(read: FootprintNode | undefined, changed: FootprintNode | undefined): boolean {
  if (read === undefined || changed === undefined) return false
  if (read.isWhole || changed.isWhole || (read.hasKeys && changed.hasKeys)) return true
  for (const [key, member] of changed.members ?? [])
    if (overlap(read.members?.get(key), member) || overlap(read.others, member)) return true
  const { others } = changed
  return (
    others !== undefined &&
    [read.others, ...(read.members?.values() ?? [])].some((member) => overlap(member, others))
  )
}
