// Calls with an idempotency key or a session (ADR 0108). A page sends `deposit(5)`, loses its gateway, and sends it again
// through another one. These are two calls with two IDs, and only their key says that the second is a repeat.
//
//     through     call                 the account                                                  answer
//     gateway A   deposit(5), key k    runs it. One record has the new balance, k and the result    105, lost with A
//     gateway B   deposit(5), key k    finds k in its key table, and runs nothing                   105
//     gateway B   deposit(9), key k    finds k, but with the digest of other arguments              KEY_REUSED
//     gateway B   deposit(5), key k    two days later: it has forgotten k, and runs the call        110
//
// The key is in the same record as the change, so the second line is the same if the account has failed over in between.
// Its answer waits until that record is acknowledged. Had the first call thrown before any change, k would be free for another
// try: such an error is kept under a key that is made from the call's ID (`errorKeyOf`), where only a retry of that very call finds it.
//
// Each key takes room for a day. A *session* is cheaper: its client numbers its calls, and says below which number it has
// all answers. The actor forgets those results, and answers a late repeat of one with CALL_EXPIRED.
//
// This file only looks keys up. endings.ts records them, and checkpoint/records/key-table.ts holds them.
//
// - [keyed-write-once] A keyed write that returns commits an entry in the key table [key-commits-with-change], even if it
//   changed nothing. Each write checks that table in its turn, so only one of a call and its repeats takes effect.
// - [repeats-share-answer] Repeats that wait while a call runs get its answer, and it is not cancelled while one of
//   them waits.
// - [force-overrides-kept-error] The forced retry of a dead letter runs a call again whose key has an error. That error only
//   guards against repeated writes [changed-call-keeps-key], and a person has just accepted those.
// - [keyed-read-stores-nothing] A read stores nothing, and its repeat reads again.

import { decode } from '../../../../checkpoint/records/codec.ts'
import { type CallKey, type KeptAnswer, KeyTable, ownerIn } from '../../../../checkpoint/records/key-table.ts'
import { MeshError } from '../../../api/errors.ts'
import { hashOf } from '../../call/keys.ts'
import {
  type Answer,
  attemptOf,
  type CallFrame,
  errorAnswer,
  type Reply,
  refusal,
} from '../../messages/frames.ts'
import type { ErrorFrame } from '../../messages/remote-error.ts'
import { ifResultOutdated, type VersionedClass } from '../../type/releases.ts'
import { UNDEFINED } from '../../type/stored-work.ts'
import type { PendingCall } from '../calls/call.ts'
import type { ActorParts, LiveActorInit } from '../calls/live-actor-init.ts'
import { isRunning } from '../calls/stages.ts'
import { isSend } from '../shared/callers.ts'
import { ifErased, type RememberedAnswer } from './answered-calls.ts'
import type { OutputGate } from './output-gate.ts'

const MINUTE_MS = 60_000
export const KEY_MS = 24 * 60 * MINUTE_MS
/** How long a session's answer is kept: three times as long as a client resends a call. */
const SESSION_MS = 15 * MINUTE_MS
/** Keys are kept this much longer, because the clock of the next owner may be ahead. */
const CLOCKS_DIFFER_MS = 5 * MINUTE_MS

/** Until when a call is remembered, in wall-clock milliseconds. */
export const expiryOf = (key: CallKey | undefined, wall: number): number =>
  wall + (key?.isSession ? SESSION_MS : KEY_MS) + CLOCKS_DIFFER_MS

/** The key under which the error of this very attempt is stored, so that `key` itself stays free [throw-frees-key]. */
export function errorKeyOf(frame: CallFrame, key: CallKey): CallKey {
  if (key.isSession) return key
  const { caller, n, path } = attemptOf(frame)
  return { ...key, name: ownerIn(key.name) + hashOf(`threw ${n} ${path} ${caller}`), isSession: true }
}

/** Answers a repeat from the key table, or refuses a key that a running or half-done call has with other arguments. False if new. */
export function answerByKey(
  parts: LiveActorInit,
  gate: OutputGate,
  frame: CallFrame,
  key: CallKey,
  reply: Reply,
): boolean {
  const { log, info, pending, services } = parts
  const known = answerOfKey(log.keys, info, frame, key, services.clock.wall())
  if (known !== undefined) gate.written(known.sequence ?? 0)(() => reply(known.answer))
  else {
    const isTaken = (other: PendingCall): boolean =>
      isRunning(other) && other.frame.key?.digest !== key.digest
    if (!pending.withKey(key).some(isTaken) && !isHalfDoneOtherwise(parts, key)) return false
    reply(reused(frame, key))
  }
  return true
}

/** Whether a half-done call has the key with other arguments. A new call would repeat its changes [changed-call-keeps-key]. */
function isHalfDoneOtherwise({ log, services }: ActorParts, key: CallKey): boolean {
  if (log.taskQueue.callCount === 0) return false
  const wall = services.clock.wall()
  const entries = [...log.taskQueue.calls()].filter(
    (entry) => entry.key?.name === key.name && entry.key.n === key.n,
  )
  if (entries.some((entry) => entry.key?.digest === key.digest)) return false
  return entries.some(({ n, progress, until }) => (n > 0 || progress !== undefined) && until > wall)
}

/** The refusal of a new write if the key table has no room for its key; otherwise undefined. */
export function ifNoRoom(parts: LiveActorInit, frame: CallFrame, key: CallKey): Answer | undefined {
  const { log, info, services } = parts
  if (info.readOnly.has(frame.method)) return undefined
  log.keys ??= new KeyTable()
  const hasRoom = log.keys.hasRoom(key, [...log.taskQueue.calls()], services.limits.keyBytes)
  return hasRoom ? undefined : tooMany(frame, key)
}

/** The answer that the key table has for `key`. Undefined if the call is new. `wall`: the wall-clock time in milliseconds. */
export function answerOfKey(
  keys: KeyTable | undefined,
  info: VersionedClass,
  frame: CallFrame,
  key: CallKey,
  wall: number,
): RememberedAnswer | undefined {
  if (keys === undefined) return undefined
  keys.forget(wall)
  const kept = keys.lookup(key)
  const isOverridden = frame.seed.isForced && !key.isSession && typeof kept === 'object' && kept.isError
  const own = isOverridden ? 'new' : kept // [force-overrides-kept-error]
  const known = own !== 'new' || key.isSession ? own : keys.lookup(errorKeyOf(frame, key))
  if (known === 'new') return undefined
  if (known === 'expired') return { answer: expired(frame, key) }
  const { digest, result, sequence } = known
  if (digest !== key.digest) return { answer: reused(frame, key), sequence }
  return { answer: ifErased(result, frame) ?? ifOutdated(known, info, frame) ?? answerOf(known), sequence }
}

/** [results-keep-their-version]. Nobody reads the result of a send, and `undefined` means the same in every version. */
function ifOutdated(
  { result, version }: KeptAnswer,
  info: VersionedClass,
  { id }: CallFrame,
): Answer | undefined {
  if (isSend(id) || Buffer.compare(result, UNDEFINED) === 0) return undefined
  const error = ifResultOutdated(info, version)
  return error && errorAnswer(error)
}

const answerOf = ({ result, isError }: KeptAnswer): Answer =>
  isError ? { kind: 'error', error: decode(result) as ErrorFrame } : { kind: 'result', result }

function reused({ actor }: CallFrame, { isSession, n }: CallKey): Answer {
  const what = isSession ? `number ${n} of this session` : 'this idempotency key'
  return refusal(
    new MeshError(
      'KEY_REUSED',
      `${actor} knows ${what} from a call with another method or other arguments. Repeat that call exactly, or take a new ${isSession ? 'number' : 'key'}`,
    ),
  )
}

function tooMany({ actor }: CallFrame, key: CallKey): Answer {
  const whose = ownerIn(key.name) && ' of this keyOwner'
  return refusal(
    new MeshError(
      'TOO_MANY_KEYS',
      `${actor} has no room for more idempotency keys${whose}. Call again when older ones have expired, spread the calls over more actors, or return smaller results`,
    ),
  )
}

function expired({ actor }: CallFrame, { n }: CallKey): Answer {
  const message = `call ${n} of this session to ${actor} is below the session's floor, so its result is gone. Make a new call`
  return errorAnswer(new MeshError('CALL_EXPIRED', message, { executed: 'unknown' }))
}
