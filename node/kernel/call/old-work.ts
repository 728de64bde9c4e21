// The kernel's side of checkpoint/old-formats/old-work.ts, which says how the work of 0.5 and 0.4 ends.

import { earlierWrite, OLD_NAMINGS, type OldRoot } from '../../../checkpoint/old-formats/old-work.ts'
import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import { placeOf } from '../../../checkpoint/records/key-table.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import type { OldRelease } from '../../../mesh/registry/old-work.ts'
import { MeshError } from '../../api/errors.ts'
import type { CallFrame } from '../messages/frames.ts'
import type { ErrorFrame } from '../messages/remote-error.ts'
import type { CallIdentity } from './call-numbers.ts'
import { hashOf } from './keys.ts'
import type { Target } from './target.ts'

export interface OldNumbers {
  /** The release before 0.6 that has given this task number. Undefined if a later one has. */
  readonly oldReleaseOf: (n: number) => OldRelease | undefined
}

/** The seed of the work with the ID `root`. It stays as it is unless that work is old [old-work-keeps-its-ids]. */
export function seedAtRoot({ oldReleaseOf }: OldNumbers, seed: Seed, { caller, n, path }: CallId): Seed {
  const release = oldReleaseOf(n)
  return release === undefined ? seed : { ...seed, old: { release, caller, n, path } }
}

/** The seed of the next nested call of old work, whose `old` is that call's ID. `count` numbers the occurrences of a text. */
export function oldSeedOf(
  { id: seedId, at, throws = 0 }: Seed,
  root: OldRoot,
  count: (text: string) => number,
  { target, method, args, key }: Pick<CallFrame, 'method' | 'args' | 'key'> & { readonly target: Target },
): Seed {
  const isRead = target.info?.readOnly.has(method) === true
  const { path, seedText } = OLD_NAMINGS[root.release].name(
    { path: root.path, seedId, throws, count, decodeArguments, encode },
    { actor: target.key, method, args, key: key && placeOf(key), isRead },
  )
  return { id: hashOf(seedText), at, old: { ...root, path } }
}

const decodeArguments = (args: Uint8Array): unknown => decodeUser(args, ({ type, name }) => `${type}/${name}`)

/**
 * The identity of a nested write of old work, which its release may have sent already. It passes on the low-water mark of `outer`,
 * the call that makes it. Otherwise its target would keep the results of a whole queue of sends.
 */
export function oldIdentity({ caller, n, path }: OldRoot, outer: OuterCall | undefined): CallIdentity {
  const all = outer?.id.caller === caller ? Math.min(n, outer.lowWaterMarks.all) : 0
  return { id: { caller, n, path }, lowWaterMarks: () => ({ own: 0, all }) }
}

export type OuterCall = Pick<CallFrame, 'id' | 'lowWaterMarks'>

/**
 * For a nested write that `log` does not know by its ID: the ID under which old work has made the same write before, or the error
 * that refuses it [old-write-is-not-replaced]. Undefined if it may run.
 */
export function earlierOldWrite(log: ActorLog, frame: CallFrame): CallId | MeshError | undefined {
  const { id, seed, actor, method } = frame
  if (seed.old === undefined) return undefined
  const entered = [...log.taskQueue.calls()].flatMap(({ by }) =>
    by?.caller === id.caller && by.n === id.n ? by.path : [],
  )
  const earlier = earlierWrite(seed.old, [...log.calls.pathsOf(id), ...entered])
  if (earlier === 'new') return undefined
  if (earlier !== 'replaced') return { ...id, path: earlier.path }
  return new MeshError(
    'AMBIGUOUS_RERUN',
    `actor-mesh ${seed.old.release} has left this work half done, and had made another write to ${actor} where the rerun calls ${method}: one with other arguments, or of another method. Check the effects of the work, because a retry makes all its calls anew`,
  )
}

/**
 * The error that ends a run of old work if a nested call has failed with `error`. Undefined unless that error leaves open what the
 * first run has done. Code that caught it could make the write again, under the next ID.
 */
export const doubtIn = ({ code, message }: ErrorFrame): MeshError | undefined =>
  code === 'AMBIGUOUS_RERUN' || code === 'CALL_EXPIRED'
    ? new MeshError('AMBIGUOUS_RERUN', message)
    : undefined
