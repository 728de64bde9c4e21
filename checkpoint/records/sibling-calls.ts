// Finds the first call that a rerun's call repeats, although their arguments may differ.
//
// A method calls `shop.credit(30, new Date())`, and its host crashes. The rerun passes a later time, and must get the
// first result. But it may also have skipped some work, or its branches may go in another order:
//
//     first run                 rerun
//     credit(30, 12:00)         credit(30, 12:01)         the only such call: a repeat
//     take(a), take(b)          take(b), take(a)          the same arguments: repeats
//     take(a, 12:00), take(b…)  take(a, 12:01), take(b…)  `a` and `b` tell them apart: repeats
//     take(a)                   take(b)                   a new item, or a random ID in place of `a`? ambiguous
//     take(a, 1), take(b, 1)    take(c, 1)                `1` fits both: ambiguous
//
// "Siblings" are the calls of one piece of work to one method of one actor. The caller stores nothing, so the path of a
// call's ID has all that is needed, and the actor that was called compares it with those in its call table.
//
// - [rerun-finds-first-call] A call repeats the sibling with the same arguments, or else the one at the same position.
// - [ambiguous-rerun-fails] A match by position needs arguments of the same shape, with values that have stayed the same. It
//   counts only while those tell the call from all its siblings, also from later ones. Otherwise the call is neither
//   executed nor answered with a result.

/** The path of a nested call. No part has a dot. */
export interface NestedPath {
  /** A hash of the actors, methods and keys from the root call down to this one. Siblings have the same. */
  readonly route: string
  /** How many siblings were made before it, after the position of its parent: `0-2`. */
  readonly position: string
  /** A hash of the arguments of all calls above it. */
  readonly parent: string
  /** A hash of its arguments. */
  readonly args: string
  /** How often its parent has passed these before. */
  readonly times: string
  /** A short hash of the sizes of the lists and objects in the arguments. */
  readonly shape: string
  /** A short hash of each value in them. All dates have the same. */
  readonly values: readonly string[]
}

export const writePath = ({ route, position, parent, args, times, shape, values }: NestedPath): string =>
  [route, position, parent, args, times, shape, ...values].join('.')

/** Undefined if the call is not nested. */
export function readPath(path: string): NestedPath | undefined {
  const [route = '', position = '', parent = '', args = '', times, shape = '', ...values] = path.split('.')
  return times === undefined ? undefined : { route, position, parent, args, times, shape, values }
}

/** The same for calls with the same arguments at every depth, in whatever order they are made. */
export const contentOf = ({ parent, args, times }: NestedPath): string => `${parent} ${args} ${times}`

/** Besides results, a call table has the error of a call, and the match of a repeat, under these paths. */
export const errorPath = (path: string): string => `${path}!`
export const matchPath = (repeat: string, first: string): string => `${repeat}=${first}`

export type Match =
  | { readonly kind: 'new' | 'ambiguous' }
  /** `first` is a path. `isExact`: matched by the arguments at every depth. `isChanged`: its own arguments differ. */
  | {
      readonly kind: 'repeat'
      readonly first: string
      readonly isExact: boolean
      readonly isChanged: boolean
    }

export const NEW: Match = { kind: 'new' }

interface Pair {
  readonly repeat: NestedPath
  readonly first: NestedPath
}

export class SiblingCalls {
  /** The calls that have run. */
  readonly #byContent = new Map<string, NestedPath>()
  readonly #byPosition = new Map<string, NestedPath>()
  readonly #matches: Pair[] = []

  /** Takes any path of the call table. A call that is known already changes nothing. */
  add(path: string): void {
    const [call, first] = path.replace(/!$/, '').split('=').map(readPath)
    if (call === undefined) return
    if (first !== undefined) return void this.#matches.push({ repeat: call, first })
    this.#byContent.set(contentOf(call), call)
    this.#byPosition.set(call.position, call)
  }

  /**
   * `unwritten`: the call at that position in an earlier run, if it threw or changed nothing. The code may have tried it again
   * then, with success.
   */
  match(call: NestedPath, unwritten?: NestedPath): Match {
    const first = this.#byContent.get(contentOf(call)) ?? this.#byPosition.get(call.position) // [rerun-finds-first-call]
    const pair = first && { repeat: call, first }
    if (
      this.#matches.some((earlier) => disputes(call, earlier)) ||
      (pair && (!isAlike(pair) || this.#isDisputed(pair)))
    )
      return { kind: 'ambiguous' }
    if (pair === undefined)
      return unwritten && this.#isDisputed({ repeat: call, first: unwritten }) ? { kind: 'ambiguous' } : NEW
    const isChanged = pair.first.args !== call.args
    return { kind: 'repeat', first: writePath(pair.first), isExact: isExact(pair), isChanged }
  }

  #isDisputed(pair: Pair): boolean {
    if (isExact(pair)) return false
    if (this.#matches.some(({ repeat }) => disputes(repeat, pair))) return true
    return this.#byContent.values().some((other) => disputes(other, pair))
  }
}

const isExact = ({ repeat, first }: Pair): boolean => hasSameContent(repeat, first)

const isAlike = ({ repeat, first }: Pair): boolean =>
  repeat.args === first.args ||
  (repeat.shape === first.shape && first.values.some((value, n) => value === repeat.values[n]))

const hasSameContent = (a: NestedPath, b: NestedPath): boolean =>
  a.args === b.args && a.parent === b.parent && a.times === b.times

/** Whether another sibling could just as well be a partner in that match [ambiguous-rerun-fails]. */
function disputes(other: NestedPath, pair: Pair): boolean {
  const { repeat, first } = pair
  if (other.position === repeat.position || isExact(pair)) return false
  if (hasSameContent(other, first)) return true
  if (repeat.args === first.args) return false // Only a call above it has changed.
  if (repeat.parent === first.parent && other.parent !== first.parent) return false
  return first.values.every((value, n) => value !== repeat.values[n] || value === other.values[n])
}
