// The unanswered calls of one activation, each with the attempts that wait for it. Calls queue here whether or not the
// actor has an object. Only the serving object takes them out.
//
// - [recheck-queued-calls] A call that was queued without an object is unchecked: the answered calls are a part of the
//   state, which may not be loaded yet. So a new object takes all of them out and checks each, before it runs any.
// - [dropped-object-is-silent] An object that is given up takes no more calls, and answers none. They belong to its
//   successor, even if they have the IDs of calls that it had.
// - [unchecked-may-have-run] An unchecked call may be the retry of one that was executed. So its refusal does not say
//   that it was not.
// - [users-take-turns] In the mailbox, each `keyOwner` of an app is a caller of its own. Otherwise one user's calls would
//   hold up all users of that gateway.
// - [oldest-joins-first] The nested calls of transactions wait apart, in the order of their ages [wound-wait]. The first of
//   them goes before any call that arrived after its transaction began, because it holds locks that others wait for.

import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { type CallKey, ownerIn, placeOf } from '../../../checkpoint/records/key-table.ts'
import { identityOf } from '../../../checkpoint/records/nested-path.ts'
import type { AlarmEntry } from '../../../checkpoint/records/task-queue.ts'
import { actorOfCaller, type BootId, peerOfBoot, typeOfActor } from '../../../mesh/ids.ts'
import { MailboxFullError } from '../../api/errors.ts'
import type { Clock } from '../../ports/ports.ts'
import { MAX_TIMEOUT_MS } from '../../ports/timing.ts'
import { callerGone } from '../call/call-errors.ts'
import { Cancellation } from '../call/cancellation.ts'
import type { Holder } from '../call/cycles.ts'
import { DEFAULT_TIMEOUT_MS, POLL_MS } from '../call/long-calls.ts'
import { GRACE_MS, type NestedCalls } from '../call/nested-calls.ts'
import type { Waits } from '../call/waits.ts'
import { Patience } from '../call/window.ts'
import type { Answer, CallFrame, CancelFrame, PollFrame, Reply } from '../messages/frames.ts'
import { refusal } from '../messages/frames.ts'
import { compareAges } from '../messages/transaction-frames.ts'
import { type Activity, type Lock, type RunDetails, type Running, waitingOf } from './activity.ts'
import { overloadedAnswer } from './backlog.ts'
import { isFromTaskQueue, isSend } from './callers.ts'
import type { FullDiskWrite } from './full-disk.ts'
import type { EndClaim } from './guards.ts'
import { Mailbox } from './mailbox.ts'
import type { EndPoisonCheck } from './poison-checks.ts'
import type { HostServices } from './services.ts'

export const MOVING: Answer = { kind: 'retry', why: 'the actor is moving' }
export const TOO_LATE: Answer = { kind: 'retry', why: 'it waited too long' }
const RUNNING: Answer = { kind: 'running' }

export interface PendingCall {
  /** Its call's ID as text. It is kept, because a new string would be hashed again for each lookup. */
  readonly name: string
  /** A rerun's call goes on under the ID of the first call, once that is found [rerun-finds-first-call]. */
  frame: CallFrame
  /** The callers' attempts that wait for its answer, by token. */
  readonly replies: Map<string, Reply>
  readonly cancellation: Cancellation
  readonly arrivedAt: number
  /** When the last of its callers stops waiting. */
  awaitedUntil: number
  /** When it is cancelled. That is later than `awaitedUntil` if its actor finishes it without a caller. */
  deadline: number
  /** Set while its method waits for something; see {@link PendingCalls.whileWanted}. */
  timer?: { cancel(): void } | undefined
  /** Set if the call runs an alarm, not a call. */
  readonly alarm: AlarmEntry | undefined
  /** It waits in the mailbox. */
  isQueued: boolean
  /** When its method began; undefined if it has not begun. */
  runsSince: number | undefined
  /** The milliseconds that its method ran before it returned or awaited, and those of the guards for its change. */
  costMs: number
  /** What it has in the backlog beside its arguments. */
  heldBytes: number
  /** Its change is in the log. */
  isRecorded: boolean
  /** Its method runs in a thread of its own. */
  isInThread?: boolean
  /** Its method has ended with a result. */
  hasReturned?: boolean
  /** Set while the call is registered for a poison check (poison-checks.ts). */
  endPoisonCheck?: EndPoisonCheck
  /** Set once the claims of its change are taken (guards.ts). */
  endClaim?: EndClaim
  /** Its claim waits for another owner, so a move interrupts it at once. */
  awaitsMove?: boolean
  /** The calls for which its run waits, once it has begun. */
  waits?: Waits
  /** Set once it has begun. */
  nested?: NestedCalls | undefined
  /** It is in the task queue, so its callers cannot cancel it any more [enqueued-call-finishes]. */
  isEntered?: true
  /** How many checkpoints its call has taken, also in earlier runs (progress.ts). */
  checkpoints?: number
  /** The time of the last one, on the monotonic clock. */
  checkpointedAt?: number
  /** Resolves when the last one of this run is durable. */
  checkpointed?: Promise<void>
  /** Why that was refused. The run ends with this error, even if its method catches it. */
  checkpointError?: unknown
  /** It has stopped at a checkpoint, and nothing of it is lost if its actor leaves [call-moves-at-checkpoint]. */
  isParked?: boolean
  /** Set if the actor itself resumes it from a checkpoint. It gets the answer, but is no caller. */
  resumedBy?: Reply
  /** Set if it stands for the lock of a transaction. */
  lock?: Lock
  /** It is a read that runs beside a write, although its class has `getState` (overtaking.ts). */
  overtakes?: boolean
  /** It is a transaction between two attempts. */
  isRetrying?: boolean
  /** Set if it has begun while a disk was full. */
  fullDisk?: FullDiskWrite | undefined
}

/** False for a run from the task queue. */
export const hasCaller = ({ alarm, frame }: PendingCall): boolean =>
  alarm === undefined && !isFromTaskQueue(frame.id)

/** Sends the answer to every waiting attempt. */
export function tell({ replies, resumedBy }: PendingCall, answer: Answer): void {
  resumedBy?.(answer)
  for (const reply of replies.values()) reply(answer)
}

/** [only-computations-run-long], for a call whose method runs or has just ended. */
export function isComputation(
  { isInThread, checkpointedAt = -Infinity, waits }: PendingCall,
  now: number,
): boolean {
  return (
    isInThread === true || now - Math.max(checkpointedAt, waits?.computedAt ?? -Infinity) < DEFAULT_TIMEOUT_MS
  )
}

/**
 * Such a call renews its own lease, because it has to be finished even if its caller has died [enqueued-call-finishes]. A caller
 * that has cancelled it, or set a time-out, does not want it to go on for hours.
 */
function outlivesCaller(
  { frame, isEntered, replies, checkpoints }: PendingCall,
  { isGone }: Services,
): boolean {
  const { id, key, ofStep, isTimed } = frame
  if (isFromTaskQueue(id)) return true
  if (isTimed) return false
  if (checkpoints) return key !== undefined || ofStep === true || isGone(id.caller) // [checkpointed-call-outlives-caller]
  return isEntered === true && replies.size > 0
}

function unwatch(call: PendingCall): void {
  call.timer?.cancel()
  call.timer = undefined
}

const nameOf = ({ caller, n, path }: CallId): string => `${caller} ${n} ${identityOf(path)}`

/** The calls of a method keep their order, whoever owns them. */
const userOf = ({ chain, key, owner = '' }: CallFrame): string =>
  chain.length > 0 ? '' : key ? ownerIn(key.name) : owner

/** [users-take-turns] */
const callerOf = (frame: CallFrame): string => userOf(frame) + frame.id.caller

/** Behind so many callers, a user's only call waits about as long as the one whose turn it is. */
const CROWD = 100

/** A sender makes a new attempt each time that it wakes, and only the latest counts. A few cover frames that come late. */
const SEND_ATTEMPTS = 4

const NO_CALLS: readonly PendingCall[] = []

type Services = Pick<HostServices, 'clock' | 'limits' | 'isGone' | 'backlog'>

/** An activation, or a stand-in. */
interface PendingCallsOwner {
  /** An object takes the calls. */
  readonly hasObject: boolean
  readonly isComputing?: boolean
  used?(): void
}

export class PendingCalls {
  readonly owner: PendingCallsOwner
  readonly #services: Services
  readonly #clock: Clock
  /** Undefined while it is empty: a host has many idle actors. */
  #byName: Map<string, PendingCall> | undefined
  /** Calls with an idempotency key or a session, by `placeOf(key)`. Made on demand. */
  #keyed: Map<string, readonly PendingCall[]> | undefined
  readonly #mailbox = new Mailbox<PendingCall>()
  /** [oldest-joins-first] */
  #joining = NO_CALLS
  readonly #patience = new Patience()
  /** The last call that had its turn, until it is answered. */
  #turn: PendingCall | undefined
  /** Made once: thousands of calls may be refused in one round of the event loop, and an error costs more than a call. */
  #fullAnswer: Answer | undefined
  #usedAt = 0
  /** When a computation was last seen to hold up the mailbox. */
  #computedAt = Number.NEGATIVE_INFINITY
  #problem = ''
  /** The calls that the latest hook or the deletion waits for, while the queued calls wait for that. */
  hook: Waits | undefined

  constructor(services: Services, owner: PendingCallsOwner) {
    this.#services = services
    this.#clock = services.clock
    this.owner = owner
  }

  /** Number of calls. */
  get size(): number {
    return this.#byName?.size ?? 0
  }
  /** Number of calls in the mailbox. */
  get queued(): number {
    return this.#mailbox.size + this.#joining.length
  }
  /** The calls in the mailbox, in the order of their turns. */
  get waiting(): Iterable<PendingCall> {
    return this.#joining.length === 0 ? this.#mailbox : this.#all()
  }
  *#all(): Iterable<PendingCall> {
    yield* this.#joining
    yield* this.#mailbox
  }
  /** Those that belong to transactions, the oldest first. */
  get joining(): readonly PendingCall[] {
    return this.#joining
  }
  get first(): PendingCall | undefined {
    const [oldest] = this.#joining
    for (const call of this.#mailbox) {
      const arrivedAt = oldest && this.#clock.wall() - (this.#clock.now() - call.arrivedAt)
      return arrivedAt === undefined || arrivedAt < oldest!.frame.transaction!.since ? call : oldest
    }
    return oldest
  }
  /** When a call last arrived or ended. */
  get usedAt(): number {
    return this.#usedAt
  }
  /** Why the actor has no usable object; empty if nothing is wrong. */
  get problem(): string {
    return this.#problem
  }
  /** The running call for which the mailbox waits. */
  get turn(): PendingCall | undefined {
    return this.#turn?.runsSince === undefined ? undefined : this.#turn
  }

  /** Notes that the actor is in use. */
  touch(): void {
    this.#usedAt = this.#clock.now()
    this.owner.used?.()
  }

  /** True if the same call is here already; then this attempt gets its answer, too [retry-joins-call]. */
  attach(frame: CallFrame, reply: Reply): boolean {
    const call = this.find(frame.id)
    if (call === undefined) return false
    if (!call.replies.has(frame.token)) call.replies.set(frame.token, reply)
    if (call.replies.size > SEND_ATTEMPTS && isSend(frame.id))
      call.replies.delete(call.replies.keys().next().value!)
    this.#extend(call, frame.leftMs)
    this.#tellProblem(call)
    if (this.#runsLong(call)) call.replies.get(frame.token)?.(RUNNING)
    return true
  }

  /** Renews the lease of a call (call/long-calls.ts). */
  poll({ id, token, leftMs }: PollFrame): void {
    const call = this.find(id)
    const reply = call?.replies.get(token)
    // Without an answer, a caller that is over sends the whole call, and learns that it has expired.
    if (
      call === undefined ||
      reply === undefined ||
      this.#services.isGone(id.caller) ||
      !this.#runsLong(call)
    )
      return
    this.#extend(call, leftMs)
    reply(RUNNING)
  }

  /** A caller waits for the call for `leftMs` more. */
  #extend(call: PendingCall, leftMs: number): void {
    call.awaitedUntil = Math.max(call.awaitedUntil, this.#clock.now() + leftMs)
    // The running call has to last as long as its repeat waits [repeats-share-answer].
    for (const each of [call, ...this.#twinsOf(call)])
      each.deadline = Math.max(each.deadline, call.awaitedUntil)
  }

  /** [only-computations-run-long] */
  #runsLong(call: PendingCall): boolean {
    if (!call.isQueued) return this.#computes(call)
    return !call.frame.transaction && !call.frame.system && this.#isHeldByComputation()
  }

  #computes(call: PendingCall): boolean {
    return call.runsSince !== undefined && isComputation(call, this.#clock.now())
  }

  #isHeldByComputation(): boolean {
    const isHeld = this.#turn !== undefined && this.#computes(this.#turn)
    if (isHeld) this.#computedAt = this.#clock.now()
    return isHeld
  }

  /** Makes the call for a new call. Undefined if there was no room; then the call has been answered. `isOwn`: the actor itself begins it. */
  add(
    frame: CallFrame,
    reply: Reply,
    alarm?: AlarmEntry,
    isOwn = alarm !== undefined,
  ): PendingCall | undefined {
    // An admin call gets in although the calls of a broken actor have filled the mailbox.
    const isExempt = isOwn || isFromTaskQueue(frame.id) || frame.system === true
    const refused = isExempt ? undefined : this.#admit(frame)
    if (refused !== undefined) {
      reply(this.#truthful(refused))
      return undefined
    }
    const arrivedAt = this.#clock.now()
    const call: PendingCall = {
      name: nameOf(frame.id),
      frame,
      replies: new Map<string, Reply>().set(frame.token, reply),
      cancellation: new Cancellation(),
      arrivedAt,
      awaitedUntil: arrivedAt + frame.leftMs,
      deadline: arrivedAt + frame.leftMs,
      alarm,
      isQueued: false,
      runsSince: undefined,
      costMs: 0,
      heldBytes: 0,
      isRecorded: false,
    }
    this.#byName ??= new Map()
    this.#byName.set(call.name, call)
    this.#services.backlog.add(frame)
    if (frame.key !== undefined) {
      this.#setWithKey(frame.key, [...this.withKey(frame.key), call])
      this.#extend(call, frame.leftMs)
    }
    return call
  }

  /** Counts the bytes in the backlog until the call ends [bounded-backlog]. */
  addBytes(call: PendingCall, bytes: number): void {
    if (!this.has(call)) return
    call.heldBytes += bytes
    this.#services.backlog.grow(bytes)
  }

  /** The calls here with that key, or that number of a session. */
  withKey(key: CallKey): readonly PendingCall[] {
    return this.#keyed?.get(placeOf(key)) ?? []
  }

  #setWithKey(key: CallKey, calls: readonly PendingCall[]): void {
    this.#keyed ??= new Map()
    if (calls.length === 0) this.#keyed.delete(placeOf(key))
    else this.#keyed.set(placeOf(key), calls)
  }

  /** The other calls here with the same key, method and arguments. */
  #twinsOf(call: PendingCall): readonly PendingCall[] {
    const { key } = call.frame
    if (key === undefined) return []
    return this.withKey(key).filter((other) => other !== call && other.frame.key?.digest === key.digest)
  }

  /** The queued calls with the same key, method and arguments. */
  repeatsOf(call: PendingCall): readonly PendingCall[] {
    return this.#twinsOf(call).filter(({ isQueued }) => isQueued)
  }

  /** The call, or else a repeat of it, if a caller still waits for that. */
  awaited(call: PendingCall): PendingCall | undefined {
    return [call, ...this.repeatsOf(call)].find(({ frame, replies, awaitedUntil }) => {
      if (isFromTaskQueue(frame.id) || replies.size === 0 || this.#services.isGone(frame.id.caller))
        return false
      return this.#clock.now() < awaitedUntil
    })
  }

  /** Dequeues the call's repeats, which share its answer. */
  takeRepeats(call: PendingCall): readonly PendingCall[] {
    const repeats = this.repeatsOf(call)
    for (const repeat of repeats) this.dequeue(repeat)
    return repeats
  }

  dequeue(call: PendingCall): void {
    if (call.isQueued && call.frame.transaction)
      this.#joining = this.#joining.filter((other) => other !== call)
    else if (call.isQueued) this.#mailbox.remove(callerOf(call.frame), call)
    call.isQueued = false
  }

  /** Makes room for a new call, or returns its refusal. */
  #admit(frame: CallFrame): Answer | undefined {
    const { backlog } = this.#services
    // [bounded-backlog]: actors that hang must not shut out the idle ones.
    const isFull = this.size > 0 ? backlog.isFull : backlog.isFullFor(frame.args.length)
    if (isSend(frame.id)) {
      if (isFull) return { kind: 'retry', why: 'its host is overloaded' }
    } else {
      // Calls that wait for a start are late for another reason, which their callers are told.
      const first = this.owner.hasObject ? this.#firstBefore(frame) : undefined
      if (isFull || backlog.isBehind(frame, first && this.#lateSince(first, frame), this.#patience))
        return overloadedAnswer()
    }
    return this.#makeRoom(frame) ? undefined : this.#full(frame)
  }

  /** The call whose wait shows how long this one would wait. */
  #firstBefore(frame: CallFrame): PendingCall | undefined {
    const isInCrowd = this.#mailbox.callers >= CROWD && userOf(frame) !== ''
    return this.#mailbox.firstOf(callerOf(frame)) ?? (isInCrowd ? this.first : undefined)
  }

  /** A new call without a time-out would wait for computations, so the time that `first` has spent behind them is no overload. */
  #lateSince(first: PendingCall, { isTimed }: CallFrame): number {
    if (isTimed) return first.arrivedAt
    return this.#isHeldByComputation() ? this.#clock.now() : Math.max(first.arrivedAt, this.#computedAt)
  }

  /** [unchecked-may-have-run] */
  #truthful(refused: Answer): Answer {
    if (this.owner.hasObject || refused.kind !== 'error') return refused
    return { ...refused, error: { ...refused.error, executed: 'unknown' } }
  }

  #makeRoom(frame: CallFrame): boolean {
    // A send that follows another one can wait at its sender, and leaves the room to calls that would fail.
    if (frame.after !== undefined) return this.size < this.#services.limits.mailboxLimit / 2
    if (this.size < this.#services.limits.mailboxLimit) return true
    const giving = this.#mailbox.giveWay(callerOf(frame))
    if (giving !== undefined) this.answer(giving, this.#truthful(this.#full(giving.frame)))
    return giving !== undefined
  }

  /** A send gets a temporary refusal, because it can wait until there is room. */
  #full({ id, actor }: CallFrame): Answer {
    if (isSend(id)) return { kind: 'retry', why: 'its mailbox is full' }
    const message = `${typeOfActor(actor)} has ${this.#services.limits.mailboxLimit} waiting calls, which is its limit. Call it less often, or wait for answers`
    this.#fullAnswer ??= refusal(new MailboxFullError(message))
    return this.#fullAnswer
  }

  queue(call: PendingCall): void {
    call.isQueued = true
    if (call.frame.transaction === undefined) this.#mailbox.push(callerOf(call.frame), call)
    else
      this.#joining = [...this.#joining, call].sort((a, b) =>
        compareAges(a.frame.transaction!, b.frame.transaction!),
      )
    this.#tellProblem(call)
  }

  /** Makes a call without a caller, which has the turn until it is dropped. */
  hold(frame: CallFrame): PendingCall {
    this.#turn = this.add({ ...frame, system: true }, () => {})!
    this.#turn.runsSince = this.#turn.arrivedAt
    return this.#turn
  }

  /** Takes a call out of the mailbox: by default the one whose turn it is. */
  next(chosen?: PendingCall): PendingCall | undefined {
    if (this.#joining.length > 0 && this.first === this.#joining[0]) chosen ??= this.#joining[0]
    if (chosen !== undefined) this.dequeue(chosen)
    this.#turn = chosen ?? this.#mailbox.shift()
    if (this.#turn !== undefined) this.#turn.isQueued = false
    return this.#turn
  }

  /** Empties the mailbox, in the order of the turns. */
  takeAll(): readonly PendingCall[] {
    const all = [...this.#joining, ...this.#mailbox.takeAll()]
    this.#joining = NO_CALLS
    for (const call of all) call.isQueued = false
    return all
  }

  /** Whether a call that has waited for the state may still run. If not, it has been answered. */
  mayRun(call: PendingCall): boolean {
    // The results for ended callers are dropped, so a duplicate could not be detected.
    if (this.#services.isGone(call.frame.id.caller)) this.answer(call, callerGone(call.frame, 'unknown'))
    else if (call.deadline <= this.#clock.now()) this.answer(call, TOO_LATE)
    return this.has(call)
  }

  /** Tells queued and future calls why the actor has no object. An empty text clears the problem. */
  report(problem: string): void {
    if (problem === this.#problem) return
    this.#problem = problem
    for (const call of this.waiting) this.#tellProblem(call)
  }

  #tellProblem(call: PendingCall): void {
    if (this.#problem !== '' && call.isQueued && !this.owner.hasObject)
      tell(call, { kind: 'waiting', why: this.#problem })
  }

  cancel({ id, token }: CancelFrame): void {
    const call = this.find(id)
    // The earlier attempts of a long call may be those of hosts that were lost, and no time limit ends them.
    if (call?.checkpoints && [...call.replies.keys()].at(-1) === token) call.replies.clear()
    else if (call?.replies.delete(token) !== true || call.replies.size > 0) return // [cancel-when-nobody-waits]: another attempt may still wait for it
    if (call.isQueued && !call.resumedBy) this.drop(call)
    for (const each of [call, ...this.#twinsOf(call)]) if (!this.#isWanted(each)) each.cancellation.cancel()
  }

  /**
   * A call that has called others has to be finished, and so has one for which a repeat waits [repeats-share-answer],
   * [enqueued-call-finishes]. A call with checkpoints stops at its next one.
   */
  #isWanted(call: PendingCall): boolean {
    return (
      call.replies.size > 0 ||
      (call.isEntered === true && !call.checkpoints) ||
      this.repeatsOf(call).length > 0
    )
  }

  /** Does nothing if the call has begun, or is not here. */
  refuse(id: CallId, answer: Answer): void {
    const call = this.find(id)
    if (call?.isQueued) this.answer(call, this.#truthful(answer))
  }

  /**
   * Settles like the run of the call's method, which is cancelled at its deadline [cancel-when-nobody-waits]. Resolves with
   * undefined if it is still running {@link GRACE_MS} after a cancellation. The host measures the time itself, because
   * a caller that has died or is cut off cancels nothing.
   */
  whileWanted<T>(call: PendingCall, run: Promise<T>): Promise<T | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
    const leftMs = (): number => Math.min(Math.max(0, call.deadline - this.#clock.now()), MAX_TIMEOUT_MS)
    // A lease is renewed long before its end, because nested calls have only the time that is left of it.
    const pauseMs = (): number =>
      Math.max(leftMs() - DEFAULT_TIMEOUT_MS + POLL_MS, Math.min(leftMs(), POLL_MS))
    const look = (): void => {
      if (outlivesCaller(call, this.#services) && this.#computes(call))
        call.deadline = Math.max(call.deadline, this.#clock.now() + DEFAULT_TIMEOUT_MS)
      if (leftMs() > 0) call.timer = this.#clock.setTimer(pauseMs(), look)
      else call.cancellation.cancel()
    }
    call.timer = this.#clock.setTimer(pauseMs(), look)
    // If each level of nested calls waited for the next frame of its caller, the first lease could end before it is renewed.
    if (call.waits && !call.alarm) call.waits.onLong = () => this.#computes(call) && tell(call, RUNNING)
    call.cancellation.listen(() => {
      if (call.timer === undefined) return
      call.timer.cancel()
      call.timer = this.#clock.setTimer(GRACE_MS, () => resolve(undefined))
    })
    run.finally(() => unwatch(call)).then(resolve, reject)
    return promise
  }

  /** Does nothing if it was answered before. */
  answer(call: PendingCall, answer: Answer): void {
    if (!this.drop(call)) return
    unwatch(call)
    call.endPoisonCheck?.()
    tell(call, answer)
  }

  /** Forgets the call without an answer. False if it was not here. */
  drop(call: PendingCall): boolean {
    if (!this.has(call)) return false
    if (this.size === 1) this.#byName = undefined
    else this.#byName!.delete(call.name)
    this.#services.backlog.remove(call.frame)
    this.#services.backlog.grow(-call.heldBytes)
    const { key } = call.frame
    if (key !== undefined)
      this.#setWithKey(
        key,
        this.withKey(key).filter((other) => other !== call),
      )
    this.dequeue(call)
    if (this.#turn === call) this.#turn = undefined
    this.touch()
    return true
  }

  /**
   * Answers all calls: running ones with `begun`, others with `answer`. `isLost`: their thread has died. Queued calls that
   * match `stays` are kept.
   */
  answerAll(answer: Answer, begun = answer, isLost = false, stays?: (call: PendingCall) => boolean): void {
    for (const call of this.takeAll()) if (stays?.(call)) this.queue(call)
    for (const call of this.#calls()) {
      if (call.isQueued) continue
      const isRunning = call.runsSince !== undefined && !call.isParked
      call.endPoisonCheck?.(isRunning && isLost)
      this.answer(call, isRunning ? begun : answer)
    }
  }

  /** Cancels the running calls, which have to be reads. Their callers retry. */
  interrupt(why: string): void {
    for (const call of this.running()) {
      call.runsSince = undefined
      call.cancellation.cancel()
      this.answer(call, { kind: 'lost', why })
    }
  }

  find(id: CallId): PendingCall | undefined {
    return this.#byName?.get(nameOf(id))
  }

  has(call: PendingCall): boolean {
    return this.#byName?.get(call.name) === call // [dropped-object-is-silent]
  }

  /** Finds what a call waits for. Undefined if it is not here, or has returned. */
  holder(id: CallId): Holder | undefined {
    const call = this.find(id)
    const attempt = call?.frame.transaction
    const isTransaction = attempt !== undefined && !attempt.holdsNothing
    if (call?.isQueued)
      return { waits: this.turn?.waits ?? this.hook, isQueued: true, isStart: !this.turn, isTransaction }
    const waits = call?.runsSince === undefined && !call?.isRetrying ? undefined : call.waits
    return waits && { waits, isQueued: false, isStart: false, isTransaction }
  }

  #calls(): readonly PendingCall[] {
    return [...(this.#byName?.values() ?? [])]
  }

  running(): readonly PendingCall[] {
    return this.#calls().filter(({ runsSince }) => runsSince !== undefined)
  }

  /** Undefined while there are no calls. */
  activity(): Activity | undefined {
    const calls = this.#calls()
    if (calls.length === 0) return undefined
    const now = this.#clock.now()
    const running = this.running().map((call): Running => {
      const { frame, runsSince = now, waits, lock } = call
      if (lock) return { method: frame.method, forMs: now - runsSince, lock }
      const awaits = waits?.calls?.[0]?.actor
      return {
        method: frame.method,
        forMs: now - runsSince,
        ...(awaits && { awaits }),
        ...this.#progressOf(call, now),
      }
    })
    const hasReturned = ({ runsSince, waits }: PendingCall): boolean =>
      runsSince === undefined && waits !== undefined
    const { waiting: saving, waitingMs: savingMs } = waitingOf(calls.filter(hasReturned), now)
    const activity = { ...waitingOf(this.waiting, now), saving, savingMs, running }
    return this.owner.hasObject ? activity : { ...activity, isStarting: true }
  }

  #progressOf(call: PendingCall, now: number): Pick<Running, 'isComputing' | 'checkpoints'> {
    const { checkpoints: count, checkpointedAt = now } = call
    // A method in a thread may also hang in an await.
    const isComputing = isComputation({ ...call, isInThread: this.owner.isComputing === true }, now)
    return {
      ...(isComputing && { isComputing }),
      ...(count !== undefined && { checkpoints: { count, agoMs: now - checkpointedAt } }),
    }
  }

  /** The running calls, the longest first. */
  runs(): readonly RunDetails[] {
    const now = this.#clock.now()
    return this.running()
      .map((call): RunDetails => {
        const { frame, runsSince = now, waits, lock } = call
        const { method, chain, id } = frame
        const caller = actorOfCaller(id.caller)?.actor ?? peerOfBoot(id.caller as BootId)
        const run = { method, forMs: now - runsSince, by: chain.at(-1) ?? caller }
        if (lock === undefined)
          return { ...run, waitsFor: waits?.actors ?? [], ...this.#progressOf(call, now) }
        return { ...run, by: lock.root ? run.by : caller, waitsFor: lock.primary ? [lock.primary] : [], lock }
      })
      .sort((a, b) => b.forMs - a.forMs)
  }
}
