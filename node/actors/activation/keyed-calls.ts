// Calls with an idempotency key or a session, at one live actor (docs/adr/0038). Each is an ordinary call of the peer
// that makes it. Its key adds that other calls, from any peer, are its repeats.
//
//  U1 A keyed write that returns gets a record with its line (key-table K1), even if it changed nothing. A write looks
//     for its line when it has its turn. So of a call and its repeats, only one takes effect.
//  U2 Repeats that wait while a call runs get its answer, and it is not cancelled while one of them waits.
//  U3 Before its first call to others leaves, a keyed write enters the agenda, with a number. Its calls get their IDs
//     from that number, whoever has called and wherever it runs. The number is open until the record that ends the
//     call is acknowledged, so targets keep their results for just that long (outbox S3).
//  U4 A call that has entered is finished, whether or not anybody waits. A new object runs it before all others, so on
//     the same state.
//  U5 A call that throws leaves no key, and gives its number back: it may have undone what its calls did. But its own
//     retries get its error at any home, and so do the repeats in a session, which only a lost answer causes.
//  U6 A call that was interrupted keeps its number for its repeat: it was cancelled. So does one with a key if the
//     mesh has failed the last of its calls, or nobody waits for its error.
//  U7 A read leaves nothing, and its repeat reads again. The calls that it makes get keys that follow from its own.

import type { AgendaChange, CallEntry } from '../../../checkpoint/records/agenda.ts'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import {
  type CallKey,
  type KeptAnswer,
  KeyTable,
  MAX_ANSWER_BYTES,
  MAX_LINES,
  placeOf,
  type SettledKey,
} from '../../../checkpoint/records/key-table.ts'
import { actorCaller, type CallerId } from '../../../mesh/ids.ts'
import { CallExpiredError, KeyReusedError, TooManyKeysError } from '../../api/errors.ts'
import type { AgendaRunner } from '../agenda/agenda-runner.ts'
import { hashOf } from '../call/keys.ts'
import type { CallScopeInit, KeyedScope } from '../call/scope.ts'
import { type Answer, type CallFrame, errorAnswer, type Reply, refusal } from '../messages/frames.ts'
import type { ErrorFrame } from '../messages/remote-error.ts'
import { attemptOf, FROM_AGENDA, isFromAgenda } from './callers.ts'
import type { Job } from './jobs.ts'
import type { LiveActorInit } from './live-actor-init.ts'
import { type OutputGate, once } from './output-gate.ts'

const MINUTE_MS = 60_000
const KEY_MS = 24 * 60 * MINUTE_MS
/** Three times as long as a client resends. */
const SESSION_MS = 15 * MINUTE_MS
/** Lines are kept this much longer, because the clock of the next home may be ahead. */
const CLOCKS_DIFFER_MS = 5 * MINUTE_MS
/** A call that has entered the agenda has at least this long (U4). Without a limit, it could block its actor for ever. */
const FINISH_MS = 5 * MINUTE_MS

/** What the end of a keyed write adds to the log. */
export interface Ending {
  readonly line: SettledKey | undefined
  readonly changes: readonly AgendaChange[]
}

const entryIdOf = (key: CallKey): string => `${placeOf(key)} ${key.digest}`

/** The name of the line with the error of this very call (U5). */
function errorNameOf(frame: CallFrame): string {
  const { caller, n, path } = attemptOf(frame)
  return hashOf(`threw ${n} ${path} ${caller}`)
}

export class KeyedCalls {
  readonly #init: LiveActorInit
  readonly #gate: OutputGate
  readonly #agenda: AgendaRunner

  constructor(init: LiveActorInit, gate: OutputGate, agenda: AgendaRunner) {
    this.#init = init
    this.#gate = gate
    this.#agenda = agenda
  }

  /** The calls that had entered the agenda when the last object ended (U4). */
  unfinished(): readonly CallFrame[] {
    const entries = [...this.#init.log.agenda.calls()]
    return entries.filter(({ isInterrupted }) => !isInterrupted).map((entry) => this.#frameOf(entry))
  }

  /** False if the call is new. */
  answer(frame: CallFrame, key: CallKey, reply: Reply): boolean {
    const known = this.#lookup(frame, key)
    if (known === 'expired') reply(expired(frame, key))
    else if (known !== 'new') {
      const answer = known.digest === key.digest ? answerOf(known) : reused(frame, key)
      this.#gate.answer(answer, this.#gate.written(known.sequence), reply)
    } else {
      const isTaken = (other: Job): boolean =>
        other.runsSince !== undefined && other.frame.key?.digest !== key.digest
      if (!this.#init.jobs.withKey(key).some(isTaken)) return false
      reply(reused(frame, key))
    }
    return true
  }

  /** For a call that has its turn (U1). False if it may run. */
  answerInTurn(frame: CallFrame, key: CallKey, reply: Reply): boolean {
    if (this.answer(frame, key, reply)) return true
    const { log, info } = this.#init
    if (info.readOnly.has(frame.method) || log.agenda.call(entryIdOf(key)) !== undefined) return false
    log.keys ??= new KeyTable()
    if (log.keys.hasRoom(key, log.agenda.callCount)) return false
    this.#gate.answer(tooMany(frame), once(this.#gate.confirmed(log.sequence)), reply)
    return true
  }

  /** What is different in the scope of a keyed read (U7). */
  scopeOfRead({ frame }: Job, key: CallKey): Partial<CallScopeInit> {
    return { id: this.#idOf(key), keyed: { root: attemptOf(frame), ofRead: key, isInterrupted: false } }
  }

  /** The same for a write. Call it before the method can take numbers: they must not be below the floor of its calls. */
  scopeOfWrite(
    job: Job,
    key: CallKey,
    goesOn: () => boolean,
    isGivenUp: () => boolean,
  ): Partial<CallScopeInit> {
    const { log, services } = this.#init
    const { method, args } = job.frame
    const id = entryIdOf(key)
    const { n, floor } = this.#agenda.numberOf(log.agenda.call(id)) // U3
    const deadline = Math.max(job.deadline, services.clock.now() + FINISH_MS)
    const keyed: KeyedScope = { root: { caller: this.#self, n, path: '' }, isInterrupted: false }
    job.keyed = keyed
    const gate = async (): Promise<void> => {
      if (!goesOn()) return
      job.isEntered = true // U4
      job.deadline = Math.max(job.deadline, deadline)
      const changes = [['entered', id, n, key, method, args, this.#until(key)] as const]
      await this.#agenda.record(changes, () => log.commitAgenda(changes)) // which proves that this is still its home
    }
    // A run that ends without a record may be repeated by this very object (U6).
    const isOver = (): boolean => !goesOn() && (!job.isRecorded || isGivenUp())
    return { id: this.#idOf(key), keyed, floors: { own: 0, all: floor }, deadline, gate, isOver }
  }

  /** U1 */
  returned(key: CallKey, result: Uint8Array): Ending {
    const line = { ...key, until: this.#until(key), result, isError: false }
    return { line, changes: this.#change('ended', key) }
  }

  /** Undefined if it needs no record. */
  threw(job: Job, key: CallKey, error: ErrorFrame): Ending | undefined {
    const { keyed, cancellation } = job
    if (keyed === undefined) return undefined
    const hearer = [job, ...this.#init.jobs.repeatsOf(job)].find((each) => this.#isAwaited(each))
    if (cancellation.isCancelled || (!key.isSession && (keyed.isInterrupted || hearer === undefined))) {
      const changes = this.#change('interrupted', key) // U6
      return changes.length === 0 ? undefined : { line: undefined, changes }
    }
    const changes = this.#change('ended', key) // U5
    if (changes.length === 0 && !key.isSession) return undefined
    const own = key.isSession ? key : { ...key, name: errorNameOf(hearer!.frame), isSession: true }
    return { line: { ...own, until: this.#until(own), result: encode(error), isError: true }, changes }
  }

  #isAwaited({ frame, replies, arrivedAt }: Job): boolean {
    const { clock, isGone } = this.#init.services
    if (isFromAgenda(frame.id) || replies.size === 0 || isGone(frame.id.caller)) return false
    return clock.now() < arrivedAt + frame.leftMs
  }

  #lookup(frame: CallFrame, key: CallKey): ReturnType<KeyTable['lookup']> {
    const { keys } = this.#init.log
    if (keys === undefined) return 'new'
    keys.forget(this.#wall)
    const known = keys.lookup(key)
    return known !== 'new' || key.isSession ? known : keys.lookup({ name: errorNameOf(frame), n: 0 })
  }

  #change(kind: 'ended' | 'interrupted', key: CallKey): readonly AgendaChange[] {
    const id = entryIdOf(key)
    return this.#init.log.agenda.call(id) === undefined ? [] : [[kind, id]]
  }

  /** `callId` is made of this. */
  #idOf({ name, n, digest }: CallKey): CallFrame['id'] {
    return { caller: `${name} ${digest} ${this.#init.entry.key}` as CallerId, n, path: '' }
  }

  #frameOf({ n, key, method, args }: CallEntry): CallFrame {
    const { key: actor, incarnation, epoch } = this.#init.entry
    return {
      kind: 'call',
      token: '',
      id: { caller: this.#self, n, path: FROM_AGENDA },
      floors: { own: 0, all: 0 },
      chain: [],
      actor,
      incarnation,
      epoch,
      method,
      args,
      key,
      lost: 1, // it may have ended its last host
      leftMs: FINISH_MS,
    }
  }

  #until({ isSession }: CallKey): number {
    return this.#wall + (isSession ? SESSION_MS : KEY_MS) + CLOCKS_DIFFER_MS
  }

  get #wall(): number {
    return this.#init.services.agenda.clock.wall()
  }

  get #self(): CallerId {
    const { key, incarnation } = this.#init.entry
    return actorCaller(key, incarnation)
  }
}

const answerOf = ({ result, isError }: KeptAnswer): Answer =>
  isError ? { kind: 'error', error: decode(result) as ErrorFrame } : { kind: 'result', result }

function reused({ actor }: CallFrame, { isSession, n }: CallKey): Answer {
  const what = isSession ? `number ${n} of this session` : 'this idempotency key'
  return refusal(
    new KeyReusedError(
      `${actor} knows ${what} from a call with another method or other arguments. Repeat that call exactly, or take a new ${isSession ? 'number' : 'key'}`,
    ),
  )
}

function tooMany({ actor }: CallFrame): Answer {
  return refusal(
    new TooManyKeysError(
      `${actor} remembers ${MAX_LINES} idempotency keys and sessions, or ${MAX_ANSWER_BYTES / 2 ** 20} MiB of their results, which is its limit. Call again when older ones have expired, or spread the calls over more actors`,
    ),
  )
}

function expired({ actor }: CallFrame, { n }: CallKey): Answer {
  const message = `call ${n} of this session to ${actor} is below the session's floor, so its result is gone. Make a new call`
  return errorAnswer(new CallExpiredError(message, { executed: 'unknown' }))
}
