// How the work ends that 0.5 or 0.4 has left open: a send, a begun alarm or step, or a stored call.
//
// Those releases kept no trail. The ID of a nested call followed from the ID of its *root*, the stored work, and the target
// recognised a repeat by that ID. So nothing at the caller says how far a run had come, or even whether a send had begun:
//
//     0.5       a send runs `pay`, which debits the account, and calls the bank's `charge`. That pays outside, and all peers stop
//     present   `pay` runs again. The account must not be debited again, and `charge` must pay under the same idempotencyKey
//
// Such work therefore goes on under the rules of its release. Its seed carries an `OldRoot`, and passes one on to each nested call.
// Work that had not begun simply runs that way too. New work has no such root, and pays nothing.
//
// - [old-work-keeps-its-ids] The nested calls of old work get the IDs and seeds that its release gave them, at every depth, and in
//   every rerun. So a target answers a repeat from its call table, and a call that was running pays under its first key. That ends
//   with the next checkpoint, after which the old release made new calls too.
// - [old-work-never-begins-anew] A run that throws may not have come as far as the first run, so the mesh never retries it with new
//   calls. If it has asked for no write, its retry keeps the IDs. Otherwise it gets no retry, like any work that has changed an actor.
// - [old-write-is-not-replaced] A write is refused if the target has another one in its place, as after a change of the code or of
//   an argument. Its work then becomes a dead letter.
// - [old-read-ends-new-writes] The first run's reads are not stored, so a rerun that reads may take another branch, and pay from
//   another account. After a read, a write is therefore refused unless its target knows it, and the work becomes a dead letter.
// - [unbegun-old-send-runs] That does not hold for a send which has never begun. Both releases began a send only after the one before
//   it had a record at their target, and recorded each that called an actor. So if one calls an actor now, no later one has begun.
// - [old-results-stay] No low-water mark passes the number of an old send, and no trail of old work counts as void. Otherwise the
//   results of its earlier writes could no longer be found.

import type { OldRelease } from '../../mesh/registry/old-work.ts'
import type { CallerId } from '../mesh-types.ts'
import { NAMING_OF_0_4 } from './0.4-calls.ts'
import { NAMING_OF_0_5, type OldNaming } from './0.5-calls.ts'

/** The ID of a call of old work, from which those of its nested calls follow. */
export interface OldRoot {
  readonly release: OldRelease
  readonly caller: CallerId
  readonly n: number
  readonly path: string
  /** The old release has never begun the work [unbegun-old-send-runs]. */
  readonly isUnbegun?: true | undefined
  /** The run that makes this call has read something before [old-read-ends-new-writes]. */
  readonly followsRead?: true | undefined
}

export const OLD_NAMINGS: Readonly<Record<OldRelease, OldNaming>> = {
  '0.4': NAMING_OF_0_4,
  '0.5': NAMING_OF_0_5,
}

/**
 * Compares a write whose path its target does not know with the `known` paths below the same root. Returns the path under which the
 * target knows that write, which a rerun may have made in another order [old-write-is-not-replaced].
 */
export function earlierWrite(
  { release, path }: OldRoot,
  known: readonly string[],
): { readonly path: string } | 'new' | 'replaced' {
  const { identityOf, placesOf } = OLD_NAMINGS[release]
  // An error is stored under its call's path with a `!`. With a `=`, 0.4 has noted which call it took for a repeat of which.
  const paths = known
    .filter((each) => isOldPath(each) && !each.includes('='))
    .map((each) => each.replace(/!+$/, ''))
  const same = paths.find((each) => identityOf(each) === identityOf(path))
  if (same !== undefined) return { path: same }
  const places = placesOf(path)
  return paths.some((each) => placesOf(each).some((place) => places.includes(place))) ? 'replaced' : 'new'
}

/** Whether 0.5 or 0.4 would give a nested call this path. A present one begins with a short number. */
export const isOldPath = (path: string): boolean => path.indexOf('.') === 12

/** The text whose hash both releases took as the ID of the entry of a step's call. */
export const entryTextOf = ({ caller, n, path }: Omit<OldRoot, 'release'>): string =>
  `${n} ${NAMING_OF_0_5.identityOf(path)} ${caller}`

/** The text whose hash both releases took as the name of an entry's dead letter. `self`: the actor that has the entry. */
export const letterTextOf = (entryId: string, self: CallerId): string => `${entryId} ${self}`
