// Reruns the entered calls in the task queue until each has returned, has thrown, or is paused [enqueued-call-finishes]. A rerun
// has the ID of the call that it resumes, so the caller's retry joins it, and can cancel it.

import type { CallEntry } from '../../../checkpoint/records/task-queue.ts'
import { actorOfCaller, type CallerId, isBoot } from '../../../mesh/ids.ts'
import { MeshError } from '../../api/errors.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff, NO_LIMIT_MS } from '../../ports/timing.ts'
import { DEFAULT_TIMEOUT_MS } from '../call/long-calls.ts'
import type { Answer, CallFrame, Reply } from '../messages/frames.ts'
import { type ErrorFrame, plainError, toFrame } from '../messages/remote-error.ts'
import type { TaskQueueServices } from './services.ts'
import type { TaskQueueDelegate } from './task-queue-runner.ts'

/** The time-out of a rerun. No caller may wait for a rerun, so without a limit it could block its actor for ever. */
export const FINISH_MS = 5 * 60_000
/** The pauses between reruns. They grow, because each rerun may block the actor for as long as a nested call waits. */
const AGAIN_FIRST_MS = 2000
const AGAIN_MOST_MS = 5 * 60_000

interface FinisherDelegate extends Pick<TaskQueueDelegate, 'entry' | 'log'> {
  readonly services: {
    readonly clock: Clock
    readonly taskQueue: Pick<TaskQueueServices, 'isPaused' | 'resumed'>
    readonly isMissing: (caller: CallerId) => boolean
    warn(entry: FinisherDelegate['entry'], text: string, error: Error): void
  }
}

interface UnfinishedCall {
  readonly id: string
  readonly method: string
  readonly pause: Backoff
  timer?: { cancel(): void }
}

/** Runs the call before all others. `alarm`: the ID of the alarm, if the call is the run of one. */
export type ResumeCall = (frame: CallFrame, reply: Reply, alarm: string | undefined) => void

/** Reports that a call cannot run, for example because a new release has removed its method. */
type ReportRefusal = (entry: CallEntry, error: ErrorFrame) => void

/** Whether the call is a send or an alarm. Its sender repeats it without a time limit, or makes a dead letter of it. */
const isTask = ({ waiter: { id } }: CallEntry): boolean => id.path === '' && !isBoot(id.caller)

/** Whether the call is a computation of the app whose `timeoutMs` has passed at the time `wall`. */
export const hasTimedOut = ({ progress, waiter: { id, deadline } }: CallEntry, wall: number): boolean =>
  progress !== undefined && id.path === '' && deadline !== undefined && deadline <= wall

export class Finisher {
  readonly #init: FinisherDelegate
  readonly #resume: ResumeCall
  readonly #refused: ReportRefusal
  /** The calls that are running or waiting for a rerun, by the IDs of their entries. */
  readonly #pending = new Map<string, UnfinishedCall>()

  constructor(init: FinisherDelegate, resume: ResumeCall, refused: ReportRefusal) {
    this.#refused = refused
    this.#init = init
    this.#resume = resume
  }

  get isQuiet(): boolean {
    return this.#pending.size === 0
  }

  /** Reruns the calls that the actor's previous object has left unfinished. The latest goes first: it has seen the present state. */
  resume(): void {
    const { entry: actor, log, services } = this.#init
    const isHeld = services.taskQueue.isPaused(actor.key) // [pause-holds-stored-work]
    for (const entry of [...log.taskQueue.calls()].reverse()) {
      const pending = this.#add(entry)
      if (!isHeld || entry.isPaused) this.#run(pending)
      else
        void services.taskQueue.resumed.then(
          () => this.#pending.get(entry.id) === pending && this.#run(pending),
        )
    }
  }

  /** Reruns the call after a pause, unless its caller's retry has finished it by then. */
  postpone(entry: CallEntry): void {
    if (!this.#pending.has(entry.id)) this.#runLater(this.#add(entry))
  }

  stop(): void {
    for (const { timer } of this.#pending.values()) timer?.cancel()
    this.#pending.clear()
  }

  /** Whether a new call has to wait for an unfinished one of its caller: a compensation must not overtake what it undoes. */
  holdsBack({ id, chain, actor }: CallFrame): boolean {
    // A call that has come back to this actor passes: the unfinished call may be waiting for it, which would be a deadlock.
    if (chain.length > 1 && chain.includes(actor)) return false
    return this.#pending.keys().some((entryId) => {
      const { by, ofStep } = this.#unfinished(entryId) ?? {}
      if (!ofStep || by === undefined) return false
      if (isBoot(id.caller)) return actorOfCaller(by.caller)?.actor === chain.at(-1) // A read has no number of its actor.
      return by.caller === id.caller && by.n <= id.n
    })
  }

  /** Undefined if the call needs no further run. */
  #unfinished(id: string): CallEntry | undefined {
    const entry = this.#init.log.taskQueue.call(id)
    return entry?.isPaused ? undefined : entry
  }

  #add({ id, method }: CallEntry): UnfinishedCall {
    const pending = { id, method, pause: new Backoff(AGAIN_FIRST_MS, AGAIN_MOST_MS) }
    this.#pending.set(id, pending)
    return pending
  }

  #runLater(pending: UnfinishedCall): void {
    pending.timer = this.#init.services.clock.setTimer(pending.pause.next(), () => this.#run(pending))
  }

  #run(pending: UnfinishedCall): void {
    const entry = this.#unfinished(pending.id)
    if (entry === undefined) return void this.#pending.delete(pending.id)
    const frame = this.#frameOf(entry)
    const reply: Reply = (answer) => this.#answered(pending, answer)
    if (frame.leftMs > 0) return this.#resume(frame, reply, entry.waiter.alarm)
    const late = `the timeout of ${frame.actor}.${frame.method} expired before the call could continue from its checkpoint`
    reply({ kind: 'error', error: toFrame(new MeshError('CALL_TIMEOUT', late, { executed: 'unknown' })) })
  }

  #answered(pending: UnfinishedCall, answer: Answer): void {
    const { entry: actor, services } = this.#init
    const { id, method } = pending
    if (answer.kind === 'waiting' || answer.kind === 'running' || this.#pending.get(id) !== pending) return
    const unfinished = this.#unfinished(id)
    const goesOn =
      unfinished !== undefined &&
      (isTemporary(answer, unfinished) || services.isMissing(unfinished.waiter.id.caller)) // [missing-caller-hears-nothing]
    if (goesOn) this.#runLater(pending)
    else this.#pending.delete(id)
    if (answer.kind !== 'error') return
    if (unfinished !== undefined && !goesOn) this.#refused(unfinished, answer.error)
    const next = goesOn ? 'will be retried' : 'may stay half done'
    services.warn(actor, `an interrupted call of ${method} failed, and ${next}`, plainError(answer.error))
  }

  #frameOf(entry: CallEntry): CallFrame {
    const { key, method, args, version, seed, ofStep, progress } = entry
    const { id, deadline, failures, retryOf, sender } = entry.waiter
    const { key: actor, incarnation, epoch } = this.#init.entry
    return {
      kind: 'call',
      token: '',
      id,
      lowWaterMarks: { own: 0, all: 0 },
      chain: [],
      actor,
      incarnation,
      epoch,
      method,
      args,
      version,
      key,
      seed,
      ofStep,
      failures,
      retryOf,
      sender,
      alarm: true, // The method may be one that only the actor itself can call.
      lost: 1, // The call may have crashed its last host, so ask for a poison check.
      leftMs: this.#leftMs(entry),
      isTimed: progress && deadline !== undefined ? true : undefined,
    }
  }

  /** A call without checkpoints is finished whatever its time-out was. A computation keeps its time-out, or its lease. */
  #leftMs(entry: CallEntry): number {
    const { id, deadline } = entry.waiter
    if (isTask(entry)) return NO_LIMIT_MS
    if (entry.progress === undefined) return FINISH_MS
    const wall = this.#init.services.clock.wall()
    if (entry.n > 0 && hasTimedOut(entry, wall)) return DEFAULT_TIMEOUT_MS // [call-stops-between-rounds]
    const storedMs = deadline === undefined ? DEFAULT_TIMEOUT_MS : deadline - wall
    // The deadline of a nested call may have been only the end of a lease, which was renewed after the checkpoint.
    return id.path === '' ? storedMs : Math.max(storedMs, DEFAULT_TIMEOUT_MS)
  }
}

function isTemporary(answer: Answer, entry: CallEntry): boolean {
  if (answer.kind !== 'error') return answer.kind !== 'result'
  if (answer.isInterrupted || answer.isPostponed) return true
  return answer.error.code === 'QUARANTINED' && !isTask(entry) // The sender makes a dead letter of it [call-has-one-owner].
}
