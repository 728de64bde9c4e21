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

/**
 * For each host, by a sender and its target, the first old send that has run there and called an actor [unbegun-old-send-runs]. Not
 * in the target's log, because a send that fails discards a provisional actor.
 */
const firstCallingSends = new WeakMap<object, Map<string, number>>()

const queueOf = ({ id, actor }: CallFrame): string => `${id.caller} ${actor}`

/** Whether the frame delivers a send or an alarm of 0.5 or 0.4. The retry of a dead letter has another ID than its root. */
export const isOldRoot = ({ id, seed: { old } }: CallFrame): boolean =>
  id.path === '' && old?.caller === id.caller && old.n === id.n

/** Notes that the old send in `frame` calls an actor, which shows that later sends of its queue have never begun. */
export function noteCallOfOldSend(host: object, frame: CallFrame): void {
  firstCallingSends.getOrInsert(host, new Map()).getOrInsert(queueOf(frame), frame.id.n)
}

/** The frame of an old send, with `isUnbegun` if an earlier send has shown that. */
export function withProofOfNoRun(host: object, frame: CallFrame): CallFrame {
  const { id, seed } = frame
  const first = firstCallingSends.get(host)?.get(queueOf(frame)) ?? id.n
  return seed.old && id.n > first
    ? { ...frame, seed: { ...seed, old: { ...seed.old, isUnbegun: true } } }
    : frame
}

/** The seed of the next nested call of old work, whose `old` is that call's ID. `count` numbers the occurrences of a text. */
export function oldSeedOf(
  { id: seedId, at, throws = 0 }: Seed,
  { followsRead: _ofCaller, ...root }: OldRoot,
  count: (text: string) => number,
  { target, method, args, key }: Pick<CallFrame, 'method' | 'args' | 'key'> & { readonly target: Target },
  hasRead: boolean,
): Seed {
  const isRead = target.info?.readOnly.has(method) === true
  const { path, seedText } = OLD_NAMINGS[root.release].name(
    { path: root.path, seedId, throws, count, decodeArguments, encode },
    { actor: target.key, method, args, key: key && placeOf(key), isRead },
  )
  const followsRead = hasRead && !isRead && !root.isUnbegun
  return { id: hashOf(seedText), at, old: { ...root, path, ...(followsRead && { followsRead }) } }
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
  if (typeof earlier === 'object') return { ...id, path: earlier.path }
  if (earlier === 'new' && !seed.old.followsRead) return undefined
  if (earlier === 'new')
    return new MeshError(
      'AMBIGUOUS_RERUN',
      `actor-mesh ${seed.old.release} may have left this work half done, and its rerun has read something anew. So ${actor}.${method}, which has not run, could take the place of another write. If the work has had no effects, retry it with force. Otherwise finish it by hand`,
    ) // [old-read-ends-new-writes]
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
