// What an actor stores about the first rounds of its methods (calls/rounds.ts).
//
// Until its first checkpoint, a computation does just what an ordinary method does, whose abort has to reach its signal and its calls.
// So the first round of a method that nobody knows yet is aborted, too. Only the checkpoint of a later call shows what has happened:
//
//     train(5)    the fast worker makes its step. The caller cancels              the actor notes that `train` was cut
//     train(5)    both workers make a step, the fast one its second. Checkpoint   AMBIGUOUS_RERUN
//     train(5)    goes on from that checkpoint
//
// - [split-round-is-reported] If an abort has cut a run short that may have changed other actors, the next call of that method that takes
//   a checkpoint fails there. The checkpoint is stored, because its round is whole. A repeat of the cut call itself has followed the
//   trail, has made no write twice, and does not fail.
// - [actor-remembers-rounds] An actor notes the methods that have taken a checkpoint, so that a move or a restart does not make them unknown.
//
// A note is an entry of the key table, because that table outlives an actor which the aborted call has failed to create.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { SettledKey } from '../../../../checkpoint/records/key-table.ts'
import { MeshError } from '../../../api/errors.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { UNDEFINED } from '../../type/stored-work.ts'
import type { MethodCall } from '../calls/call.ts'
import { isSend } from '../shared/callers.ts'
import { entryIdOf } from './entered-calls.ts'

/** Notes expire, because a release may remove a method or its checkpoints. A tombstone keeps its notes only for a day. */
const NOTE_MS = 90 * 24 * 60 * 60_000

/** Any other note is the entry ID of the one call that was cut. */
const HAS_ROUNDS = '#rounds'
const SEVERAL_CUT = '#several'

/** No key of an app has such a name: those are hashes. */
const slotOf = ({ method }: CallFrame) => ({ name: `#${method}`, n: 0 })

function noteOn({ keys }: ActorLog, frame: CallFrame): string | undefined {
  const found = keys?.lookup(slotOf(frame))
  return typeof found === 'object' ? found.digest : undefined
}

const keyEntryOf = (frame: CallFrame, note: string, wall: number): SettledKey => ({
  ...slotOf(frame),
  floor: 0,
  digest: note,
  until: wall + NOTE_MS,
  result: UNDEFINED,
  isError: false,
})

/** [actor-remembers-rounds] */
export const isNotedWithRounds = (log: ActorLog, frame: CallFrame): boolean =>
  noteOn(log, frame) === HAS_ROUNDS

export const roundsNote = (frame: CallFrame, wall: number): SettledKey => keyEntryOf(frame, HAS_ROUNDS, wall)

/** Whether another call of the frame's method was cut, and no call has reported that yet. */
export function followsCutCall(log: ActorLog, frame: CallFrame): boolean {
  const note = noteOn(log, frame)
  return note !== undefined && note !== HAS_ROUNDS && note !== entryIdOf(frame)
}

/** The note for a call that an abort has ended, if it needs one. A send needs none: it is repeated, or becomes a dead letter. */
export function cutNote(log: ActorLog, call: MethodCall, wall: number): SettledKey | undefined {
  const { frame, isEntered, hasRounds, nested } = call
  if (!isEntered || hasRounds || isSend(frame.id) || nested?.writes === undefined) return undefined
  return keyEntryOf(frame, followsCutCall(log, frame) ? SEVERAL_CUT : entryIdOf(frame), wall)
}

/** [split-round-is-reported] */
export const roundWasSplit = ({ actor, method }: CallFrame): Error =>
  new MeshError(
    'AMBIGUOUS_RERUN',
    `an earlier call of ${actor}.${method} was cancelled or timed out before its first checkpoint, after it had written to other actors. This call has made that round again, so those actors may have its writes twice. Check or reset them, and call ${method} again: it goes on from the checkpoint that is now stored. A method that returns a checkpoint before its first write cannot be split like this`,
    { executed: 'unknown' },
  )
