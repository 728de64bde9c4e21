// The calls that an actor has answered, with their answers, so that a retry gets the same answer: calls that the state
// contains (guarantees G3), and calls that changed nothing and left no record (live-actor L4).

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { type CallId, CallTable } from '../../../checkpoint/records/call-table.ts'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import { kept } from '../../../checkpoint/records/kept.ts'
import type { CallerId } from '../../../mesh/ids.ts'
import { CallExpiredError } from '../../api/errors.ts'
import type { Answer, CallFrame, Reply } from '../messages/frames.ts'
import { attemptOf, errorAnswer } from '../messages/frames.ts'
import type { ActorParts } from './live-actor-init.ts'
import { OPEN, type OutputGate } from './output-gate.ts'

/** Once this many callers have answers in the log's `unrecorded`, those that are over are removed. */
const MIN_CALLERS_TO_SWEEP = 64

export class AnsweredCalls {
  readonly #log: ActorLog
  readonly #isGone: (caller: CallerId) => boolean
  readonly #gate: OutputGate
  #sweepAt = MIN_CALLERS_TO_SWEEP

  constructor({ log, services }: ActorParts, gate: OutputGate) {
    this.#log = log
    this.#isGone = services.isGone
    this.#gate = gate
  }

  /** Removes answers that the caller has received. */
  raise({ id, floors }: CallFrame): void {
    this.#log.calls.raise(id.caller, floors)
    this.#log.unrecorded?.raiseKnown(id.caller, floors)
  }

  isExpired(id: CallId): boolean {
    return this.#log.calls.lookup(id).kind === 'expired'
  }

  /** False for a send that must not begin yet (outbox S8), or whose sender has ended while it waited (callers Y1). */
  isInTurn({ id, after }: CallFrame): boolean {
    if (after === undefined) return true
    return this.#log.calls.lookup({ ...id, n: after }).kind !== 'new' && !this.#isGone(id.caller)
  }

  /** False if the call is new. */
  answer(frame: CallFrame, reply: Reply): boolean {
    const unrecorded = this.#log.unrecorded?.lookup(attemptOf(frame))
    if (unrecorded?.kind === 'settled') {
      // A copy must not run after its caller had an answer (live-actor L4).
      const answer = answerIn(unrecorded.result, frame)
      this.#gate.answer(answer, OPEN, reply)
      return true
    }
    const known = this.#log.calls.lookup(frame.id)
    if (known.kind === 'new') return false
    if (known.kind === 'expired') {
      const message = `call ${frame.id.n} to ${frame.actor} was already answered or abandoned, and its result is gone. ${frame.id.path === '' ? 'Make a new call' : 'Await it in the method that makes it, or use ref.send. If a dead letter was retried, check whether the call had its effect: another retry repeats it'}`
      reply(errorAnswer(new CallExpiredError(message, { executed: 'unknown' })))
      return true
    }
    const { result, sequence } = known
    // An answer that was given before its record was durable is given so again.
    const gate = this.#gate.relaxed(frame) === undefined ? this.#gate.written(sequence) : OPEN
    this.#gate.answer({ kind: 'result', result }, gate, reply)
    return true
  }

  /** Remembers the answer, so that a copy of the call cannot run later (live-actor L4). */
  addUnrecorded(frame: CallFrame, base: number, answer: Answer): void {
    this.#log.unrecorded ??= new CallTable()
    const { unrecorded } = this.#log
    const own = answer.kind === 'result' ? { ...answer, result: kept(answer.result) } : answer
    const { caller, n, path } = attemptOf(frame)
    unrecorded.settle({ caller, n, path, floors: frame.floors, result: () => encode(own) }, base)
    if (unrecorded.callers < this.#sweepAt) return
    unrecorded.forget(this.#isGone)
    this.#sweepAt = Math.max(MIN_CALLERS_TO_SWEEP, 2 * unrecorded.callers)
  }
}

/** Decodes an answer, which may come from another peer's disk. */
export function answerIn(bytes: Uint8Array, { id, actor }: CallFrame): Answer {
  try {
    return decode(bytes) as Answer
  } catch {
    const message = `call ${id.n} to ${actor} was already answered, but its result can't be read any more. Make a new call`
    return errorAnswer(new CallExpiredError(message, { executed: 'unknown' }))
  }
}
