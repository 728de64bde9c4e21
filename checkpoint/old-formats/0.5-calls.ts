// The IDs and seeds that 0.5 gave to nested calls (old-work.ts). A path has five fields:
//
//     route.position.slot.throws~identity
//
// `identity` says which call it is: it follows from the parent call, the target, the method, and the arguments or the key. The rest
// says where the run has made the call: `route` and `position` among the calls of that method, `slot` among the writes to that actor.

import { hash } from 'node:crypto'

/** One nested call of a run. */
export interface OldCall {
  readonly actor: string
  readonly method: string
  readonly args: Uint8Array
  /** The place of its idempotency key in the key table, if it has a key. */
  readonly key: string | undefined
  readonly isRead: boolean
}

/** The run that makes a nested call. */
export interface OldRun {
  /** The path of the run's own call. */
  readonly path: string
  readonly seedId: string
  readonly throws: number
  /** Returns how often the run has passed this text before. */
  count(text: string): number
  /** The values in encoded arguments, with each reference as `type/name`. */
  decodeArguments(args: Uint8Array): unknown
  encode(value: unknown): Uint8Array
}

/** How a release has named nested calls. */
export interface OldNaming {
  /** The call's path, and the text whose hash is the ID of its seed. */
  name(run: OldRun, call: OldCall): { readonly path: string; readonly seedText: string }
  /** What a call has in common with its repeats, in whatever order they are made. */
  identityOf(path: string): string
  /** The places that a call takes in its run. No two calls of one run share a place. */
  placesOf(path: string): readonly string[]
}

export const partOf = (data: string | Uint8Array): string => hash('sha256', data, 'base64url').slice(0, 12)

const identityOf = (path: string): string => path.slice(path.indexOf('~') + 1)

/** Empty for the path of a call that is not nested. */
function placesOf(path: string): readonly string[] {
  const [route, position, slot] = path.split('.')
  return slot === undefined ? [] : [`${route}.${position}`, slot]
}

export const NAMING_OF_0_5: OldNaming = {
  name({ path: above, seedId, throws, count }, { actor, method, args, key, isRead }) {
    const to = JSON.stringify([actor, method, key])
    const what = key === undefined ? `${to} ${partOf(args)}` : to
    const which = `${count(`equal ${what}`)} ${what}`
    const identity = partOf(`${identityOf(above)} ${which}`)
    const parent = placesOf(above)[0] ?? `${seedId} ${above}`
    const place = key === undefined ? `${partOf(`${parent} ${to}`)}.${count(to)}` : `${identity}.0`
    const slot = partOf(key === undefined && !isRead ? `${parent} ${count(actor)} ${actor}` : place)
    return { path: `${place}.${slot}.${throws}~${identity}`, seedText: `${seedId} ${throws} ${which}` }
  },
  identityOf,
  placesOf,
}
