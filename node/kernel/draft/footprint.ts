// The places of an actor that a tracked read has used, or that records have changed: a read set or a write set. It is
// a tree that follows the state, as a patch does.
//
// - [footprint-only-widens] A footprint may cover more than was used, but never less. To stay small, it puts many keys
//   together, as in `items[*].owner`, and in the end takes containers as a whole.

import { KEYS, type Patch, PIECES } from '../../../checkpoint/records/patches.ts'
import { memberOf } from './diff.ts'

/** A value that was reached. Plain data, so that it can leave a worker. */
export interface Place {
  /** With everything in it. */
  isWhole: boolean
  /** Which keys it has, and their order. For a list, its length. */
  hasKeys: boolean
  members: Map<unknown, Place> | undefined
  /** Stands for any key. */
  others: Place | undefined
}

/** A method that looks at more keys of one container probably searches all of it. */
const FEW_KEYS = 32
/** Beyond these places no key is named, and beyond the next ones none is added. That is at most about 150 kB. */
const MOST_NAMED = 400
const MOST_PLACES = 500
const LONGEST_KEY = 100

const newPlace = (): Place => ({ isWhole: false, hasKeys: false, members: undefined, others: undefined })

export class Footprint {
  /** The actor. */
  readonly root = newPlace()
  #places = 0

  get state(): Place {
    return this.at(this.root, 'state')
  }

  addEverything(): void {
    this.root.isWhole = true
  }

  /** Adds a part of the actor beside its state, such as a member of its context. */
  addPart(name: string): void {
    this.at(this.root, name).isWhole = true
  }

  /** Adds a member, which may be absent. `isExact`: its key is worth a name, even among many. */
  at(place: Place, key: unknown, isExact = false): Place {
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
    if (place.others === undefined) place.isWhole = true // [footprint-only-widens]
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

  #add(): Place {
    this.#places++
    return newPlace()
  }
}

const movesNothing = ([from, to]: readonly unknown[], length: number): boolean => from === 0 && to === length

const holds = (container: object, key: unknown): boolean =>
  container instanceof Map || container instanceof Set
    ? container.has(key)
    : Object.hasOwn(container, key as string)

/** Whether the changes may concern what was read. */
export function overlap(read: Place | undefined, changed: Place | undefined): boolean {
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
