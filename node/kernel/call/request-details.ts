// The *details* of a request: all that changes what the request does or answers, besides its title, its arguments and the version of
// the called class. A trail compares them too (trail.ts). They are one text, such as `init=Kq3… mustExist=true`, which most requests lack.
//
// - [whole-request-is-compared] A rerun gets a stored answer only for the very same request. Otherwise it could pass a new secret to
//   a constructor, and go on as if the actor had that one.
//
// `timeoutMs`, `maxRetries` and `signal` are no details. They say only how long the caller waits, and may follow from the clock.
// An `idempotencyKey` with its `keyOwner` takes the place of the arguments (`requestOf`). From mesh version 3 on, their digest is a
// detail, or a rerun would go on as if the call had been made with its new arguments.
//
// The seed of a nested call includes its details. Two calls that differ only in those may change places in a rerun, and each has to
// keep its ID. Work from mesh version 1 has to keep its seeds, so its requests have no details [work-keeps-its-version].

import { hash } from 'node:crypto'
import type { CallFrame } from '../messages/frames.ts'
import { splitVersion } from '../type/stored-work.ts'
import type { Target } from './target.ts'

/** The first mesh version whose trails have details. */
export const DETAILS_VERSION = 2

/** By name, what an error calls each detail. An error never shows a value, because the arguments of a constructor may be secrets. */
const DETAILS = {
  digest: 'its arguments',
  init: "the arguments of the actor's constructor",
  mustExist: 'the option mustExist',
  durability: 'the option durability',
  classVersion: 'the version of the class whose states it reads',
  definition: 'the definition of the index',
} as const

export type RequestDetails = { readonly [Name in keyof typeof DETAILS]?: string | number | true | undefined }

const NAMES = Object.keys(DETAILS) as readonly (keyof typeof DETAILS)[]

/** Undefined if there are no details. */
export function textOfDetails(details: RequestDetails): string | undefined {
  const given = NAMES.filter((name) => details[name] !== undefined)
  return given.map((name) => `${name}=${encodeURIComponent(details[name] ?? '')}`).join(' ') || undefined
}

/** A reference with large arguments for its constructor may make many calls, and is hashed only once. */
const hashes = new WeakMap<Uint8Array, string>()

/** Leaves out the version of the class, or a retry in the next release would get other keys [keys-follow-the-work]. */
function hashOfInit(init: Uint8Array): string | undefined {
  if (init.length === 0) return undefined
  const known = hashes.get(init) ?? hash('sha256', splitVersion(init).args, 'base64url')
  hashes.set(init, known)
  return known
}

/** Any call may create its actor, and a read of a missing actor sees the state from the constructor. So `init` counts for all. */
export function detailsOfCall(
  { init }: Pick<Target, 'init'>,
  { mustExist, durability }: Pick<CallFrame, 'mustExist' | 'durability'>,
  digest?: string,
): string | undefined {
  if (init.length === 0 && !mustExist && !durability && !digest) return undefined
  return textOfDetails({ digest, init: hashOfInit(init), mustExist, durability })
}

/** For an error: the details in which two results of {@link textOfDetails} differ. */
export function differingDetails(one = '', other = ''): readonly string[] {
  const entryIn = (text: string, name: string): string | undefined =>
    text.split(' ').find((entry) => entry.startsWith(`${name}=`))
  return NAMES.filter((name) => entryIn(one, name) !== entryIn(other, name)).map((name) => DETAILS[name])
}
