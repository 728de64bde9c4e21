// What an actor stores about the first rounds of its methods (calls/rounds.ts).
//
// Until its first checkpoint, a computation does just what an ordinary method does, whose abort has to reach its signal and its calls.
// So the first round of a method that nobody knows yet is aborted, too. Only the checkpoint of a later call shows what has happened:
//
//     train(5)    the fast worker makes its step. The caller cancels              the actor notes the cut call and its writes
//     train(9)    both workers make a step, the fast one its second. Checkpoint   AMBIGUOUS_RERUN
//     train(9)    goes on from that checkpoint
//
// - [split-round-is-reported] A call fails after its first checkpoint if it repeats a cut call of its method: it has the same
//   arguments, or has made one of the same writes. The checkpoint is stored, because its round is whole. A retry of the cut call
//   itself has followed the trail, has made no write twice, and does not fail.
// - [actor-remembers-rounds] An actor notes the methods that have taken a checkpoint, so that a move or a restart does not make them unknown.
//
// A note is an entry of the key table, because that table outlives an actor which the cut call has failed to create.

import { hash } from 'node:crypto'
import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { SettledKey } from '../../../../checkpoint/records/key-table.ts'
import { MeshError } from '../../../api/errors.ts'
import { storedWrites } from '../../call/writes.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { UNDEFINED } from '../../type/stored-work.ts'
import type { MethodCall } from '../calls/call.ts'
import { isSend } from '../shared/callers.ts'
import { entryIdOf } from './entered-calls.ts'

/** Notes expire, because a release may remove a method or its checkpoints. A tombstone keeps its notes only for a day. */
const NOTE_MS = 90 * 24 * 60 * 60_000
/** A repeat begins with the same writes as the cut call, so the first ones are enough to know it by. */
const NOTED_WRITES = 32
/** An ordinary method may be aborted any number of times, and its note must not grow with that. */
const NOTED_CALLS = 8

interface CutCall {
  readonly entryId: string
  /** Hashes of the call's arguments, and of each of its writes. */
  readonly marks: readonly string[]
}

interface MethodNote {
  readonly hasRounds?: true
  /** A call has repeated a cut call, and no error has said so yet. */
  readonly isSplit?: true | undefined
  /** The newest last. */
  readonly cut?: readonly CutCall[]
}

const NO_NOTE: MethodNote = {}

/** No key of an app has such a name: those are hashes. */
const slotOf = ({ method }: CallFrame): Pick<SettledKey, 'name' | 'n'> => ({ name: `#${method}`, n: 0 })

export function noteOn({ keys }: ActorLog, frame: CallFrame): MethodNote {
  const found = keys?.lookup(slotOf(frame))
  return typeof found === 'object' ? JSON.parse(found.digest) : NO_NOTE
}

/** The note is no `result`, because a tombstone's results are erased. */
const keyEntryOf = (frame: CallFrame, note: MethodNote, wall: number): SettledKey => ({
  ...slotOf(frame),
  floor: 0,
  digest: JSON.stringify(note),
  until: wall + NOTE_MS,
  result: UNDEFINED,
  isError: false,
})

const markOf = (data: Uint8Array | string): string => hash('sha256', data, 'base64').slice(0, 11)

/** Call it while the log has the trail of the call's first run. */
function marksOf({ taskQueue }: ActorLog, frame: CallFrame): readonly string[] {
  const writes = storedWrites(taskQueue.trail(taskQueue.call(entryIdOf(frame))?.n ?? 0))
  return [markOf(frame.args), ...writes.map(({ title, args }) => markOf(title + markOf(args)))]
}

const otherThan = (frame: CallFrame, { cut = [] }: MethodNote): readonly CutCall[] =>
  cut.filter(({ entryId }) => entryId !== entryIdOf(frame))

/** For a call that an abort has ended. A send needs no note: it is repeated, or becomes a dead letter. */
export function noteOfAbort(log: ActorLog, call: MethodCall, wall: number): SettledKey | undefined {
  const { frame, isEntered, hasRounds, nested } = call
  if (!isEntered || hasRounds || isSend(frame.id) || nested?.writes === undefined) return undefined
  const note = noteOn(log, frame)
  const own: CutCall = { entryId: entryIdOf(frame), marks: marksOf(log, frame).slice(0, 1 + NOTED_WRITES) }
  return keyEntryOf(frame, { ...note, cut: [...otherThan(frame, note), own].slice(-NOTED_CALLS) }, wall)
}

/** For the record of a call's first checkpoint. */
export function noteOfCheckpoint(log: ActorLog, frame: CallFrame, wall: number): SettledKey {
  const note = noteOn(log, frame)
  const others = otherThan(frame, note)
  const own = new Set(others.length === 0 ? [] : marksOf(log, frame))
  const cut = others.filter(({ marks }) => !marks.some((mark) => own.has(mark)))
  const isSplit = cut.length < others.length || note.isSplit
  return keyEntryOf(frame, { hasRounds: true, isSplit, cut }, wall)
}

/** For a call that has failed with {@link roundWasSplit}. */
export const noteOfReport = (log: ActorLog, frame: CallFrame, wall: number): SettledKey =>
  keyEntryOf(frame, { ...noteOn(log, frame), isSplit: undefined }, wall)

/** [split-round-is-reported] */
export const roundWasSplit = ({ actor, method }: CallFrame): Error =>
  new MeshError(
    'AMBIGUOUS_RERUN',
    `an earlier call of ${actor}.${method} was cancelled or timed out before its first checkpoint, after it had written to other actors. That round has now been made again, so those actors may have its writes twice. Check or reset them, and call ${method} again: it goes on from the checkpoint that is now stored. A method that returns a checkpoint before its first write cannot be split like this`,
    { executed: 'unknown' },
  )
