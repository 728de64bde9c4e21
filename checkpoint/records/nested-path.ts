// The path of a nested call, by which the actor that is called tells a repeat from another call. The caller stores nothing.
//
// A method books invoices, and its host crashes. The rerun is no replay: it reads the clock and other actors again.
//
//     first run              rerun
//     book(a), book(b)       book(b), book(a), book(c)    two repeats, and a new call at a free position
//     book(a, 12:00)         book(a, 12:01)               a repeat with a later time? ambiguous
//     book(a, 30)            book(b, 30)                  the next invoice? ambiguous: it looks just like the line above
//     book(a)                amend(a)                     it has seen its own first call? ambiguous
//
// So a path has two parts. Its `identity` says which call it is, and alone counts in a call's ID. The rest says where its
// run has made the call, and only ever leads to an error.
//
// - [rerun-finds-first-call] A nested call repeats the one with the same actor, method and arguments, or with the same key,
//   in whatever order they are made. No arguments are compared in part.
// - [ambiguous-rerun-fails] A new call in a place where an earlier run has made another one that took effect is not
//   executed. Its work fails.

/** No field contains a dot or a tilde, which separate the fields in a path. */
export interface NestedPath {
  /** A hash of the call's method, its target, and the place of its parent call. Calls with the same route are *siblings*. */
  readonly route: string
  /** How many siblings the same run has made before this call. */
  readonly position: number
  /** A hash of the call's position among the run's writes to the same target, whatever their methods. */
  readonly slot: string
  /** How often the parent call had thrown before this run. */
  readonly throws: number
  /** A hash of the parent's identity, of the target, method and arguments or key, and of the number of equal calls before. */
  readonly identity: string
}

export const writePath = ({ route, position, slot, throws, identity }: NestedPath): string =>
  `${route}.${position}.${slot}.${throws}~${identity}`

/** What the paths of a call and its repeats have in common. */
export const identityOf = (path: string): string => path.slice(path.indexOf('~') + 1)

/** Undefined if the call is not nested. */
export function readPath(path: string): NestedPath | undefined {
  const [place = '', identity] = path.split('~')
  const [route = '', position, slot = '', throws] = place.split('.')
  if (identity === undefined) return undefined
  return { route, position: Number(position), slot, throws: Number(throws), identity }
}

/** A call's place among its siblings. */
export const siblingPlace = ({ route, position }: Pick<NestedPath, 'route' | 'position'>): string =>
  `${route}.${position}`

/**
 * The places that a call occupies. No two calls of one run share a place [ambiguous-rerun-fails]. Empty if the call is not
 * nested.
 */
export function placesOf(path: string): readonly string[] {
  const call = readPath(path)
  return call ? [siblingPlace(call), call.slot] : []
}

/** The path under which a call table stores the error of the call with `path`. */
export const errorPath = (path: string): string => `${path}!`
