// The waiting and running calls of one live actor, with everybody who waits for each.

import type { AlarmEntry } from '../../../checkpoint/records/agenda.ts'
import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { actorOfCaller, type BootId, peerOfBoot } from '../../../mesh/ids.ts'
import { MailboxFullError } from '../../api/errors.ts'
import type { Clock } from '../../ports.ts'
import { MAX_TIMEOUT_MS } from '../../timing.ts'
import { Cancellation } from '../call/cancellation.ts'
import type { Waits } from '../call/waits.ts'
import type { Answer, CallFrame, CancelFrame, Reply } from '../messages/frames.ts'
import { refusal } from '../messages/frames.ts'
import { type Activity, type RunDetails, type Running, type Unfinished, waitingOf } from './activity.ts'
import { isSend } from './callers.ts'
import { Mailbox } from './mailbox.ts'
import type { EndTrial } from './trials.ts'

/** A cancelled method has this long to clean up, or to finish with its effect. Then the actor goes on without it. */
export const GRACE_MS = 5000

export interface Job {
  readonly frame: CallFrame
  /** The callers' attempts that wait for its answer, by token. */
  readonly replies: Map<string, Reply>
  readonly cancellation: Cancellation
  readonly arrivedAt: number
  /** When the last of its callers stops waiting. */
  deadline: number
  /** Set while its method waits for something; see {@link Jobs.whileWanted}. */
  timer?: { cancel(): void } | undefined
  /** Set if it is the run of an alarm, not somebody's call. */
  readonly alarm: AlarmEntry | undefined
  /** When its method began; undefined if it has not begun. */
  runsSince: number | undefined
  /** Its change is in the log. */
  isRecorded: boolean
  /** Set while the registry has it on record (trials.ts). */
  endTrial?: EndTrial
  /** The calls for which its run waits, once it has begun. */
  waits?: Waits
}

/** A job for a call that has just arrived. */
export const jobOf = (frame: CallFrame, reply: Reply, now: number, alarm?: AlarmEntry): Job => ({
  frame,
  replies: new Map<string, Reply>().set(frame.token, reply),
  cancellation: new Cancellation(),
  arrivedAt: now,
  deadline: now + frame.leftMs,
  alarm,
  runsSince: undefined,
  isRecorded: false,
})

function unwatch(job: Job): void {
  job.timer?.cancel()
  job.timer = undefined
}

const isSameId = (a: CallId, b: CallId): boolean => a.n === b.n && a.caller === b.caller && a.path === b.path
const idText = (id: CallId): string => `${id.caller} ${id.n} ${id.path}`

export class Jobs {
  /**
   * By the number of the call, which is found fast, or by its whole ID if another job has that number. Made on demand:
   * most actors are idle most of the time, and a table needs more memory than all else here.
   */
  #jobs: Map<number | string, Job> | undefined
  /** Some job is, or was, kept under its whole ID. */
  #hasTexts = false
  readonly #queue = new Mailbox<Job>()
  readonly #clock: Clock
  #usedAt: number
  #isOver = false

  constructor(clock: Clock) {
    this.#clock = clock
    this.#usedAt = clock.now()
  }

  /** When a call last arrived or was answered. */
  get usedAt(): number {
    return this.#usedAt
  }
  /** All calls were ended by {@link abandon}. Methods that still run have no effect. */
  get isOver(): boolean {
    return this.#isOver
  }

  /** Number of waiting and running calls. */
  get size(): number {
    return this.#jobs?.size ?? 0
  }
  /** Number of waiting calls. */
  get queued(): number {
    return this.#queue.size
  }

  /** Notes that the actor is in use. Returns the time. */
  touch(): number {
    this.#usedAt = this.#clock.now()
    return this.#usedAt
  }

  /** True if the same call is here already; then this attempt gets its answer, too (live-actor L3). */
  attach(frame: CallFrame, reply: Reply): boolean {
    const job = this.find(frame.id)
    if (job === undefined) return false
    job.replies.set(frame.token, reply)
    job.deadline = Math.max(job.deadline, this.#clock.now() + frame.leftMs)
    return true
  }

  add(job: Job): void {
    this.#jobs ??= new Map()
    const { id } = job.frame
    const isTaken = this.#jobs.has(id.n)
    this.#hasTexts ||= isTaken
    this.#jobs.set(isTaken ? idText(id) : id.n, job)
  }
  queue(job: Job): void {
    this.#queue.push(job.frame.id.caller, job)
  }
  next(): Job | undefined {
    return this.#queue.shift()
  }
  /** The waiting calls, in the order of their turns. */
  get waiting(): Iterable<Job> {
    return this.#queue
  }

  cancel({ id, token }: CancelFrame): void {
    const job = this.find(id)
    if (job?.replies.delete(token) !== true || job.replies.size > 0) return // live-actor L5
    if (this.#queue.remove(id.caller, job)) this.#drop(job)
    else job.cancellation.cancel()
  }

  /**
   * Settles like the run of the job's method, which is cancelled at its deadline (live-actor L5). Resolves with
   * undefined if it is still running {@link GRACE_MS} after a cancellation. The host measures the time itself, because
   * a caller that has died or is cut off cancels nothing.
   */
  whileWanted<T>(job: Job, run: Promise<T>): Promise<T | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
    const leftMs = (): number => Math.min(Math.max(0, job.deadline - this.#clock.now()), MAX_TIMEOUT_MS)
    const look = (): void => {
      if (leftMs() > 0) job.timer = this.#clock.setTimer(leftMs(), look)
      else job.cancellation.cancel()
    }
    job.timer = this.#clock.setTimer(leftMs(), look)
    job.cancellation.listen(() => {
      if (job.timer === undefined) return
      job.timer.cancel()
      job.timer = this.#clock.setTimer(GRACE_MS, () => resolve(undefined))
    })
    run.finally(() => unwatch(job)).then(resolve, reject)
    return promise
  }

  running(): readonly Job[] {
    return [...(this.#jobs?.values() ?? [])].filter(({ runsSince }) => runsSince !== undefined)
  }

  activity(): Activity {
    const now = this.#clock.now()
    const running = this.running().map(({ frame, runsSince = now, waits }): Running => {
      const awaits = waits?.calls?.[0]?.actor
      return { method: frame.method, forMs: now - runsSince, ...(awaits && { awaits }) }
    })
    const jobs = [...(this.#jobs?.values() ?? [])]
    const hasReturned = ({ runsSince, waits }: Job): boolean => runsSince === undefined && waits !== undefined
    const { waiting: saving, waitingMs: savingMs } = waitingOf(jobs.filter(hasReturned), now)
    return { ...waitingOf(this.#queue, now), saving, savingMs, running }
  }

  /** The calls that have begun. If none has, one stands for those that wait. */
  unfinished(): readonly Unfinished[] {
    if (this.#jobs === undefined) return []
    const now = this.#clock.now()
    const begun = [...this.#jobs.values()].flatMap(({ runsSince, waits }) =>
      waits
        ? { forMs: now - (runsSince ?? now), isHalfDone: runsSince === undefined || waits.hasCalled }
        : [],
    )
    return begun.length > 0 ? begun : [{ forMs: 0, isHalfDone: false }]
  }

  /** Those that run, the longest first. */
  runs(): readonly RunDetails[] {
    const now = this.#clock.now()
    return this.running()
      .map(({ frame: { method, chain, id }, runsSince = now, waits }) => ({
        method,
        forMs: now - runsSince,
        by: chain.at(-1) ?? actorOfCaller(id.caller)?.actor ?? peerOfBoot(id.caller as BootId),
        waitsFor: waits?.actors ?? [],
      }))
      .sort((a, b) => b.forMs - a.forMs)
  }

  /** Does nothing if it was answered before. */
  answer(job: Job, answer: Answer): void {
    if (!this.#drop(job)) return
    this.touch()
    unwatch(job)
    job.endTrial?.()
    for (const reply of job.replies.values()) reply(answer)
  }

  /** False if the job was not here. */
  #drop({ frame: { id } }: Job): boolean {
    const isHere = this.#jobs?.delete(this.#keyOf(id)) ?? false
    if (this.#jobs?.size !== 0) return isHere
    this.#jobs = undefined
    this.#hasTexts = false
    return isHere
  }

  find(id: CallId): Job | undefined {
    return this.#jobs?.get(this.#keyOf(id))
  }

  /** A key without a job if the call is not here. */
  #keyOf(id: CallId): number | string {
    const first = this.#jobs?.get(id.n)
    if (first !== undefined && isSameId(first.frame.id, id)) return id.n
    return this.#hasTexts ? idText(id) : ''
  }

  /** Does nothing if it has begun, or is not here. */
  refuse(id: CallId, answer: Answer): void {
    const job = this.find(id)
    if (job !== undefined && this.#queue.remove(id.caller, job)) this.answer(job, answer)
  }

  /** Takes out the calls that have not begun. */
  takeQueued(): readonly Job[] {
    return this.#queue.takeAll()
  }

  /**
   * Ends all calls: waiting ones with `answer`, running ones with `begun`. `isLost`: the thread of the running ones is
   * gone, too.
   */
  abandon(answer: Answer, begun: Answer, isLost: boolean): void {
    this.#isOver = true
    for (const job of this.#jobs?.values() ?? []) {
      const { runsSince, replies, endTrial } = job
      unwatch(job)
      endTrial?.(runsSince !== undefined && isLost)
      for (const reply of replies.values()) reply(runsSince === undefined ? answer : begun)
    }
    this.#jobs = undefined
    this.#queue.takeAll()
  }

  /** A waiting call of another caller, which gives its place to this one (mailbox M3). */
  givingWay({ id }: CallFrame): Job | undefined {
    return this.#queue.giveWay(id.caller)
  }
}

/** A send gets a temporary refusal, because it can wait until there is room. */
export function mailboxFull({ id }: CallFrame, type: string, mailboxLimit: number): Answer {
  if (isSend(id)) return { kind: 'retry', why: 'its mailbox is full' }
  return refusal(
    new MailboxFullError(
      `${type} has ${mailboxLimit} waiting calls, which is its limit. Call it less often, or wait for answers`,
    ),
  )
}
