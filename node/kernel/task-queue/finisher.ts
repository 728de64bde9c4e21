// Reruns the half-done calls in the task queue until each has returned or thrown: calls with a key [enqueued-call-finishes],
// below a step [step-call-is-postponed], or with a checkpoint [checkpointed-call-outlives-caller].

import type { CallEntry, CallProgress } from '../../../checkpoint/records/task-queue.ts'
import { actorCaller, type CallerId } from '../../../mesh/ids.ts'
import { MeshError } from '../../api/errors.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff } from '../../ports/timing.ts'
import { DEFAULT_TIMEOUT_MS } from '../call/long-calls.ts'
import type { Answer, CallFrame, Reply } from '../messages/frames.ts'
import { type ErrorFrame, plainError, toFrame } from '../messages/remote-error.ts'
import { ownCall, type TaskQueueDelegate } from './task-queue-runner.ts'

/** The path of a call that its actor finishes by itself [enqueued-call-finishes]. No nested call has such a path. */
export const FROM_TASK_QUEUE = 'taskQueue'
/** The time-out of a rerun. No caller waits for a rerun, so without a limit it could block its actor for ever. */
export const FINISH_MS = 5 * 60_000
/** The pauses between reruns. They grow, because each rerun may block the actor for as long as a nested call waits. */
const AGAIN_FIRST_MS = 2000
const AGAIN_MOST_MS = 5 * 60_000

interface FinisherDelegate extends Pick<TaskQueueDelegate, 'entry' | 'log'> {
  readonly services: {
    readonly clock: Clock
    warn(entry: FinisherDelegate['entry'], text: string, error: Error): void
  }
}

interface UnfinishedCall {
  readonly entry: CallEntry
  readonly pause: Backoff
  timer?: { cancel(): void }
}

export type ReceiveCall = (frame: CallFrame, reply: Reply, isFromCheckpoint: boolean) => void

/** Reports that a call cannot run, for example because a new release has removed its method. */
type ReportRefusal = (entry: CallEntry, error: ErrorFrame) => void

export class Finisher {
  readonly #init: FinisherDelegate
  readonly #receive: ReceiveCall
  readonly #refused: ReportRefusal
  /** The calls that are running or waiting for a rerun, by task number. */
  readonly #pending = new Map<number, UnfinishedCall>()

  constructor(init: FinisherDelegate, receive: ReceiveCall, refused: ReportRefusal) {
    this.#refused = refused
    this.#init = init
    this.#receive = receive
  }

  get isQuiet(): boolean {
    return this.#pending.size === 0
  }

  /** Reruns the calls that the actor's previous object has left unfinished. */
  resume(): void {
    for (const entry of [...this.#init.log.taskQueue.calls()]) this.#run(this.#add(entry))
  }

  /** Reruns the call after a pause, unless its caller's retry has finished it by then. */
  postpone(entry: CallEntry): void {
    if (!this.#pending.has(entry.n)) this.#runLater(this.#add(entry))
  }

  stop(): void {
    for (const { timer } of this.#pending.values()) timer?.cancel()
    this.#pending.clear()
  }

  /** Undefined if the call with that number needs no further run. */
  entryOf(n: number): CallEntry | undefined {
    const pending = this.#pending.get(n)
    const entry = pending && this.#init.log.taskQueue.call(pending.entry.id)
    return entry?.n === n && !entry.isInterrupted ? entry : undefined
  }

  /** Whether a new call has to wait for an unfinished one of its caller: a compensation must not overtake what it undoes. */
  holdsBack({ id, chain, actor }: CallFrame): boolean {
    // A call that has come back to this actor passes: the unfinished call may be waiting for it, which would be a deadlock.
    if (chain.length > 1 && chain.includes(actor)) return false
    if (id.caller === this.#self && this.#pending.has(id.n)) return false
    return this.#pending.keys().some((n) => {
      const { by, ofStep } = this.entryOf(n) ?? {}
      return ofStep && by?.caller === id.caller && by.n <= id.n
    })
  }

  #add(entry: CallEntry): UnfinishedCall {
    const pending = { entry, pause: new Backoff(AGAIN_FIRST_MS, AGAIN_MOST_MS) }
    this.#pending.set(entry.n, pending)
    return pending
  }

  #runLater(pending: UnfinishedCall): void {
    pending.timer = this.#init.services.clock.setTimer(pending.pause.next(), () => this.#run(pending))
  }

  #run(pending: UnfinishedCall): void {
    const { n } = pending.entry
    const entry = this.entryOf(n)
    if (entry === undefined) return void this.#pending.delete(n)
    const frame = { ...this.#frameOf(entry), ...(entry.progress && this.#ofCaller(entry.progress)) }
    const reply: Reply = (answer) => this.#answered(pending, answer)
    if (frame.leftMs > 0) return this.#receive(frame, reply, entry.progress !== undefined)
    const late = `the time-out of ${frame.actor}.${frame.method} was over before the call could go on from its checkpoint`
    reply({ kind: 'error', error: toFrame(new MeshError('CALL_TIMEOUT', late, { executed: 'unknown' })) })
  }

  /** A call that continues from a checkpoint keeps its original ID, so the caller's retry joins the rerun, and can cancel it. */
  #ofCaller({ call, deadline }: CallProgress): Partial<CallFrame> {
    const storedMs = deadline === undefined ? DEFAULT_TIMEOUT_MS : deadline - this.#init.services.clock.wall()
    // The deadline of a nested call may have been only the end of a lease, which was renewed after the checkpoint.
    const leftMs = call.path === '' ? storedMs : Math.max(storedMs, DEFAULT_TIMEOUT_MS)
    return { id: call, leftMs, isTimed: deadline === undefined ? undefined : true, alarm: true }
  }

  #answered(pending: UnfinishedCall, answer: Answer): void {
    const { entry: actor, services } = this.#init
    const { n, method } = pending.entry
    if (answer.kind === 'waiting' || answer.kind === 'running' || !this.#pending.has(n)) return
    const unfinished = this.entryOf(n)
    const goesOn = unfinished !== undefined && isTemporary(answer)
    if (goesOn) this.#runLater(pending)
    else this.#pending.delete(n)
    if (answer.kind !== 'error') return
    if (unfinished !== undefined && !goesOn) this.#refused(unfinished, answer.error)
    const next = goesOn ? 'will be retried' : 'may stay half done'
    services.warn(actor, `an interrupted call of ${method} failed, and ${next}`, plainError(answer.error))
  }

  #frameOf({ n, key, method, args, version, seed, ofStep }: CallEntry): CallFrame {
    return {
      ...ownCall(this.#init.entry, n, FROM_TASK_QUEUE),
      lowWaterMarks: { own: 0, all: 0 },
      method,
      args,
      version,
      key,
      seed,
      ofStep,
      lost: 1, // The call may have crashed its last host, so ask for a poison check.
      leftMs: FINISH_MS,
    }
  }

  get #self(): CallerId {
    const { key, incarnation } = this.#init.entry
    return actorCaller(key, incarnation)
  }
}

const isTemporary = (answer: Answer): boolean =>
  answer.kind === 'error'
    ? answer.isInterrupted === true || answer.isPostponed === true || answer.error.code === 'QUARANTINED'
    : answer.kind !== 'result'
