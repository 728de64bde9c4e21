// Remembers the answers of an actor, so that a retry gets the same answer and does not run. The answer of a call that has changed
// the state is in that call's record [exactly-once-in-state].
//
// - [cache-unwritten-answers] An error, or a result without a change, is remembered until the caller has it. So a duplicate
//   of the call cannot run after its caller had an answer. Only a passivated actor has these answers in a record. At a new
//   owner the call may run again, on a state that it did not change.
// - [earlier-answers-go-first] An app calls `remove('tea')`, which finds nothing, and at once `add('tea')`. If only `add` had a record,
//   a crash would let the retry of `remove` run after it. So a write's first record follows one for each earlier write of its
//   caller that has none, and whose answer the caller may lack.
// - [nested-write-leaves-record] The answer of a nested write is always recorded. Its caller may have gone on from that answer,
//   while a former host of the caller still sends the call.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { type CallId, CallTable, LARGE_PAYLOAD_BYTES } from '../../../../checkpoint/records/call-table.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import { isErased } from '../../../../checkpoint/records/erased.ts'
import { kept } from '../../../../checkpoint/records/kept.ts'
import { type CallerId, isBoot } from '../../../../mesh/ids.ts'
import { MeshError } from '../../../api/errors.ts'
import { type Answer, attemptOf, type CallFrame, errorAnswer, type Reply } from '../../messages/frames.ts'
import type { LiveActorInit } from '../calls/live-actor-init.ts'
import { errorIdOf, finalErrorIdOf, isSend } from '../shared/callers.ts'
import type { OutputGate } from './output-gate.ts'

/** Once `unrecorded` has this many callers, the answers for ended callers are removed. */
const MIN_CALLERS_TO_SWEEP = 64

export class AnsweredCalls {
  readonly #log: ActorLog
  readonly #isGone: (caller: CallerId) => boolean
  readonly #gate: OutputGate
  readonly #pending: LiveActorInit['pending']
  readonly #reads: ReadonlySet<string>
  #sweepAt = MIN_CALLERS_TO_SWEEP
  /** By caller, the methods of the writes for [earlier-answers-go-first], by their numbers. Made on demand. */
  #awaitingRecord: Map<CallerId, Map<number, string>> | undefined

  constructor(parts: Pick<LiveActorInit, 'log' | 'services' | 'pending' | 'info'>, gate: OutputGate) {
    const { log, services } = parts
    this.#pending = parts.pending
    this.#reads = parts.info.readOnly
    this.#log = log
    this.#isGone = services.isGone
    this.#gate = gate
  }

  /** Raises the caller's low-water marks, which drops the answers that the caller has received. */
  raise({ id, lowWaterMarks }: CallFrame): void {
    this.#log.calls.raise(id.caller, lowWaterMarks)
    this.#log.unrecorded?.raiseKnown(id.caller, lowWaterMarks)
  }

  isExpired(id: CallId): boolean {
    return this.#log.calls.lookup(id).kind === 'expired'
  }

  /**
   * False for a send whose predecessor has not taken effect [send-names-predecessor], or whose sender has ended while the send
   * waited [ended-caller-is-final]. For a call of the app [post-names-predecessor], a predecessor that has thrown counts too:
   * nobody retries it, and its error is recorded ahead of the call's change [earlier-answers-go-first].
   */
  isInTurn(frame: CallFrame): boolean {
    const { id, after } = frame
    if (after === undefined) return true
    if (this.#isGone(id.caller)) return false
    const before = { ...id, n: after }
    if (this.#log.calls.lookup(before).kind !== 'new') return true
    return isBoot(id.caller) && rememberedAnswer(this.#log, { ...frame, id: before }) !== undefined
  }

  /** Gives a retry the first answer, once that may leave. False if the call is new. */
  answer(frame: CallFrame, reply: Reply): boolean {
    const known = rememberedAnswer(this.#log, frame)
    if (known === undefined) return false
    const { answer, sequence } = known
    // Under a relaxed policy the first answer did not wait for the record, so the retry does not either.
    const isEarly = answer.kind === 'result' && this.#gate.relaxed(frame) !== undefined
    if (sequence === undefined || isEarly) reply(answer)
    else this.#gate.written(sequence)(() => reply(answer))
    return true
  }

  /** Remembers the answer, so that a duplicate cannot run later [cache-unwritten-answers]. */
  addUnrecorded(frame: CallFrame, base: number, answer: Answer): void {
    this.#log.unrecorded ??= new CallTable()
    const { unrecorded } = this.#log
    const isLarge = payloadOf(answer) >= LARGE_PAYLOAD_BYTES
    const own = answer.kind === 'result' && !isLarge ? { ...answer, result: kept(answer.result) } : answer
    const { caller, n, path } = attemptOf(frame)
    const result = isLarge ? encode(own) : () => encode(own) // Encode large ones now, to be weighed.
    unrecorded.settle({ caller, n, path, lowWaterMarks: frame.lowWaterMarks, result }, base)
    if (unrecorded.callers < this.#sweepAt) return
    unrecorded.forget(this.#isGone)
    this.#sweepAt = Math.max(MIN_CALLERS_TO_SWEEP, 2 * unrecorded.callers)
  }

  /** Notes a write that has left no record, after {@link addUnrecorded} [earlier-answers-go-first]. */
  noteUnrecordedWrite(frame: CallFrame): void {
    const { id, method, lowWaterMarks } = frame
    if (id.path !== '' || !isBoot(id.caller)) return
    if (this.#gate.relaxed(frame) !== undefined) return // The answer leaves at once, long before any later record.
    this.#awaitingRecord ??= new Map()
    const callers = this.#awaitingRecord
    if (!callers.has(id.caller))
      for (const caller of callers.keys()) if (this.#isGone(caller)) callers.delete(caller)
    const writes = callers.get(id.caller) ?? new Map<number, string>()
    for (const n of writes.keys()) {
      if (n >= lowWaterMarks.own) break
      writes.delete(n)
    }
    callers.set(id.caller, writes.set(id.n, method))
  }

  /** Call it in the turn of a write, before anything of that write is recorded [earlier-answers-go-first]. */
  recordEarlier(frame: CallFrame): void {
    this.#pending.refused?.recordBefore(frame, this.#log, this.#reads) // [refusals-go-first]
    const { caller } = frame.id
    const writes = this.#awaitingRecord?.get(caller)
    if (writes === undefined) return
    this.#awaitingRecord?.delete(caller)
    for (const [n, method] of writes) {
      const id = { caller, n, path: '' }
      const known = this.#log.unrecorded?.lookup(id)
      if (known?.kind !== 'settled') continue // The caller has confirmed the answer.
      const answer = answerIn(known.result, frame)
      const isResult = answer.kind === 'result'
      const settled = isResult
        ? { ...id, result: answer.result }
        : { ...errorIdOf({ id }), result: known.result }
      const label = isResult ? method : `#threw ${method}`
      this.#log.commit(undefined, { ...settled, lowWaterMarks: { own: 0, all: 0 } }, [], false, label)
    }
  }
}

/** An estimate of the answer's size, in bytes. */
export function payloadOf(answer: Answer): number {
  if (answer.kind === 'error') return encode(answer.error).length
  return answer.kind === 'result' ? answer.result.length : 0
}

/** The bytes of the large answers that an actor remembers for one caller, or for all. */
export const rememberedBytes = ({ calls, unrecorded }: ActorLog, caller?: CallerId): number =>
  calls.largeBytes(caller) + (unrecorded?.largeBytes(caller) ?? 0)

type CallTables = Pick<ActorLog, 'calls'> & Partial<Pick<ActorLog, 'unrecorded'>>

export interface RememberedAnswer {
  readonly answer: Answer
  /** The sequence number of the answer's record, if it has one. */
  readonly sequence?: number
}

/** The answer that the log has for the call's ID, with or without a record. Undefined if the call is new. */
export function rememberedAnswer(
  log: CallTables | undefined,
  frame: CallFrame,
): RememberedAnswer | undefined {
  if (log === undefined) return undefined
  const unrecorded = log.unrecorded?.lookup(attemptOf(frame))
  // A duplicate must not run after its caller had an answer [cache-unwritten-answers].
  if (unrecorded?.kind === 'settled') return { answer: answerIn(unrecorded.result, frame) }
  const known = log.calls.lookup(frame.id)
  if (known.kind === 'new') return undefined
  if (known.kind === 'settled')
    return {
      answer: ifErased(known.result, frame) ?? { kind: 'result', result: known.result },
      sequence: known.sequence,
    }
  const message = `call ${frame.id.n} to ${frame.actor} was already answered or abandoned, and its result is gone. ${frame.id.path === '' ? 'Make a new call' : 'Await it in the method that makes it, or use ref.send. If a dead letter was retried, check whether the call had its effect: another retry repeats it'}`
  return { answer: errorAnswer(new MeshError('CALL_EXPIRED', message, { executed: 'unknown' })) }
}

/** The recorded error of a nested write or an entered call that has run before. */
export function storedError(log: CallTables | undefined, frame: CallFrame): Answer | undefined {
  const final = log?.calls.lookup(finalErrorIdOf(frame.id))
  const threw = final?.kind === 'settled' ? final : log?.calls.lookup(errorIdOf(frame))
  return threw?.kind === 'settled' ? answerIn(threw.result, frame) : undefined
}

/** The error that a repeat gets if an erasure has removed its result. Undefined for a send, whose result nobody reads. */
export function ifErased(result: Uint8Array, { actor, id }: CallFrame): Answer | undefined {
  if (!isErased(result) || isSend(id)) return undefined
  const message = `${actor} has answered this call, and was deleted. The answer is erased, and the call does not run again`
  return errorAnswer(new MeshError('CALL_EXPIRED', message, { executed: 'unknown' }))
}

/** Decodes a stored answer. The bytes may come from another peer's disk, so unreadable ones become an error for the caller. */
export function answerIn(bytes: Uint8Array, { id, actor }: CallFrame): Answer {
  try {
    return decode(bytes) as Answer
  } catch {
    const message = `call ${id.n} to ${actor} was already answered, but its result can't be read any more. Make a new call`
    return errorAnswer(new MeshError('CALL_EXPIRED', message, { executed: 'unknown' }))
  }
}
