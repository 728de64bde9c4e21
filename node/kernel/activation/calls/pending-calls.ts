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

import type { CallId } from '../../../../checkpoint/records/call-table.ts'
import { type CallKey, ownerIn, placeOf } from '../../../../checkpoint/records/key-table.ts'
import type { AlarmEntry } from '../../../../checkpoint/records/task-queue.ts'
import { type ActorKey, typeOfActor } from '../../../../mesh/ids.ts'
import { invariant, must } from '../../../../mesh/invariant.ts'
import { MeshError } from '../../../api/errors.ts'
import { weightOfCall } from '../../../limits/runtime-limits.ts'
import type { Clock } from '../../../ports/ports.ts'
import { MAX_TIMEOUT_MS } from '../../../ports/timing.ts'
import { callerGone } from '../../call/call-errors.ts'
import { Cancellation } from '../../call/cancellation.ts'
import type { BlockingRun } from '../../call/cycles.ts'
import { DEFAULT_TIMEOUT_MS, POLL_MS } from '../../call/long-calls.ts'
import { GRACE_MS, type NestedCalls } from '../../call/nested-calls.ts'
import type { RunOutput } from '../../call/scope.ts'
import type { Waits } from '../../call/waits.ts'
import { QueuePatience } from '../../call/window.ts'
import type { MethodOutcome } from '../../execute/executor.ts'
import type { Answer, AnswerGate, CallFrame, CancelFrame, PollFrame, Reply } from '../../messages/frames.ts'
import { refusal } from '../../messages/frames.ts'
import { compareAges, type TransactionAttempt } from '../../messages/transaction-frames.ts'
import type { EndPoisonCheck } from '../poison/poison-checks.ts'
import { overloadedAnswer } from '../shared/backlog.ts'
import { isInsistent, isSend } from '../shared/callers.ts'
import type { FullDiskWrite } from '../shared/full-disk.ts'
import type { EndClaim } from '../shared/guards.ts'
import type { HostServices } from '../shared/services.ts'
import { Mailbox } from './mailbox.ts'
import type { OwnRun } from './own-runs.ts'

export const MOVING: Answer = { kind: 'retry', why: 'the actor is moving' }
export const TOO_LATE: Answer = { kind: 'retry', why: 'it waited too long' }
const RUNNING: Answer = { kind: 'running' }

/** The transaction that holds the lock of an actor. */
export interface TransactionLock {
  /** `<type>/<name>.<method>` of the transaction. Missing for a function of the app. */
  readonly root?: string
  /** Set once the actor is prepared: the actor for whose decision it waits. */
  readonly primary?: ActorKey
}

/** What all work has that waits for the actor's turn, or holds it. */
interface PendingWork {
  /** The call's ID as text. Stored, because a new string would be hashed again for each lookup. */
  readonly name: string
  /** Replaced if the arguments are converted, or come from the call's entry. */
  frame: CallFrame
  /** The attempts that wait for the answer, by token. A caller's retry is another attempt at the same call. */
  readonly replies: Map<string, Reply>
  readonly cancellation: Cancellation
  readonly arrivedAt: number
  /** When the last caller stops waiting. Like all times here, in milliseconds on the monotonic clock. */
  awaitedUntil: number
  /** When the call is cancelled. Later than `awaitedUntil` if the actor finishes the call without a caller. */
  deadline: number
  isQueued: boolean
  /** When the work began. Undefined before it begins, and again after it has ended. */
  runsSince: number | undefined
  /** What the call has added to the backlog. A conversion may give `frame` arguments of another size. */
  readonly weight: number
  /** The bytes that the call counts in the `Backlog` besides its arguments. */
  heldBytes: number
  /** The calls for which the work waits, for the detection of deadlocks. Set once it has begun. */
  waits?: Waits
  /** The work cannot go on before the shard has another owner, so a move interrupts it at once. */
  awaitsMove?: boolean
}

/** Work that runs a method. The optional fields are set as the method goes from its turn to its record (execution.ts). */
interface MethodWork extends PendingWork {
  /** The milliseconds that the method ran before it returned or awaited, plus the time of the guards. */
  costMs: number
  /** The log has the call's record, which may not be durable yet. */
  isRecorded: boolean
  /** Set while the call is registered for a poison check (poison-checks.ts). */
  endPoisonCheck?: EndPoisonCheck | undefined
  /** Set if the call has begun while a disk was full. */
  fullDisk?: FullDiskWrite | undefined
  isInThread?: boolean
  /** Watches `deadline` while the method awaits something; see {@link PendingCalls.whileWanted}. */
  timer?: { cancel(): void } | undefined
  /** The calls of the method's latest run. A companion's run has none. */
  nested?: NestedCalls | undefined
  /** What the method's latest run has emitted. */
  outputs?: RunOutput[]
  /** The method has ended with a result, and no guard has refused its change. */
  hasReturned?: boolean
  /** Set once the claims of its change are taken (guards.ts). */
  endClaim?: EndClaim | undefined
}

/** Work that can outlast its host, and its first run: it may be a transaction, or enter the task queue (entered-calls.ts). */
interface ResumableWork extends MethodWork {
  /** The call is a transaction that waits for its next attempt. */
  isRetrying?: boolean
  /** The task queue has the call. */
  isEntered?: true
  /** Set if the actor itself resumes the call. Gets the answer, but does not count as a waiting caller. */
  resumedBy?: Reply
  /** How many checkpoints the call has taken, also at other hosts, and when it took the last (checkpoints.ts). */
  checkpoints?: CheckpointCount
  /** The arguments that a checkpoint has given the next run. */
  nextArgs?: Uint8Array
  /** The call has stopped at a checkpoint, so a move loses none of its work [call-moves-at-checkpoint]. */
  isParked?: boolean
}

interface CheckpointCount {
  readonly count: number
  readonly at: number
}

/** A call or a send from the app or another actor. Only these can be reads. */
export interface IncomingCall extends ResumableWork {
  readonly source: 'caller'
  /** The run that a reader has begun while the call was queued (sleeping-reader.ts). */
  begun?: MethodOutcome | Promise<MethodOutcome> | undefined
  /** The call is a read that runs beside a write, although its class has `getState` (`Overtaking` in mailbox.ts). */
  overtakes?: boolean
}

interface AlarmRun extends ResumableWork {
  readonly source: 'alarm'
  readonly alarm: AlarmEntry
}

/** A run that a companion has asked for, such as the tick of an interval or the message of a socket (own-runs.ts). */
export interface CompanionRun extends MethodWork {
  readonly source: 'companion'
  readonly run: OwnRun
  /** Set when the method has ended. */
  gate?: AnswerGate
}

/** The placeholder with which a transaction holds the actor's turn. It is never queued. */
export interface HeldLock extends PendingWork {
  readonly source: 'lock'
  lock: TransactionLock
}

export type ResumableCall = IncomingCall | AlarmRun
export type MethodCall = ResumableCall | CompanionRun
export type PendingCall = MethodCall | HeldLock

export type StartedCall = PendingCall & { readonly runsSince: number }

/** For a call that is known to belong to a transaction. */
export const attemptIn = ({ frame }: MethodCall): TransactionAttempt =>
  must(frame.transaction, 'the transaction of a call')

const isResumable = (call: PendingCall): call is ResumableCall =>
  call.source === 'caller' || call.source === 'alarm'

export const checkpointsOf = (call: PendingCall): CheckpointCount | undefined =>
  isResumable(call) ? call.checkpoints : undefined

export const isParked = (call: PendingCall | undefined): boolean =>
  call !== undefined && isResumable(call) && call.isParked === true

/** Whether the actor resumes the call by itself, and no attempt of its caller has joined it. */
export const isResumedAlone = (call: ResumableCall): boolean =>
  call.resumedBy !== undefined && call.replies.size === 0

/** Sends the answer to every waiting attempt. */
export function tell(call: PendingCall, answer: Answer): void {
  if (isResumable(call)) call.resumedBy?.(answer)
  for (const reply of call.replies.values()) reply(answer)
}

/** Whether a method that runs, or has just ended, makes progress and so may outlast the time-out [only-computations-run-long]. */
export function isComputation(
  call: PendingCall,
  now: number,
  isInThread = call.source !== 'lock' && call.isInThread,
): boolean {
  const progressedAt = Math.max(checkpointsOf(call)?.at ?? -Infinity, call.waits?.computedAt ?? -Infinity)
  return isInThread === true || now - progressedAt < DEFAULT_TIMEOUT_MS
}

/**
 * Whether the call renews its own lease, because it has to be finished even if its caller has died [enqueued-call-finishes].
 * A caller that has cancelled the call, or set a time-out, does not want it to go on for hours.
 */
function outlivesCaller(call: MethodCall, { isGone }: PendingCallServices): boolean {
  if (call.source === 'companion' || !call.isEntered || call.frame.isTimed) return false
  const { frame, checkpoints, resumedBy, replies } = call
  if (isGone(frame.id.caller)) return true
  if (checkpoints) return isInsistent(frame) // [checkpointed-call-outlives-caller]
  return resumedBy !== undefined || (isInsistent(frame) && replies.size > 0)
}

function unwatch(call: MethodCall): void {
  call.timer?.cancel()
  call.timer = undefined
}

const nameOf = ({ caller, n, path }: CallId): string => `${caller} ${n} ${path}`

/** The `keyOwner` of an app's call. Empty for nested calls, which have to keep their order whoever owns them. */
const userOf = ({ chain, key, owner = '' }: CallFrame): string =>
  chain.length > 0 ? '' : key ? ownerIn(key.name) : owner

/**
 * The mailbox's name for the caller. Each user of a gateway counts as a caller [users-take-turns]. The reads and writes of a
 * method have IDs of different callers, so they go by their actor, and keep their order.
 */
const callerOf = (frame: CallFrame): string => frame.chain.at(-1) ?? userOf(frame) + frame.id.caller

/** With this many callers in the mailbox, a new user's call waits about as long as the first call in line has waited. */
const CROWD = 100

/** The attempts kept for a send. A sender makes one each time it wakes, and only the latest counts, but frames may come late. */
const SEND_ATTEMPTS = 4

const NO_CALLS: readonly IncomingCall[] = []

type PendingCallServices = Pick<HostServices, 'clock' | 'limits' | 'isGone' | 'backlog'> & {
  readonly reader: Pick<HostServices['reader'], 'isReceiving'>
}

/** An activation, a reader, or a stand-in. */
interface PendingCallsOwner {
  /** Whether a live actor takes the calls out of the mailbox. */
  readonly hasObject: boolean
  readonly isComputing?: boolean
  /** A large record of the actor is on its way to the replicas, and makes progress. */
  readonly isStoring?: boolean
  used?(): void
}

export class PendingCalls {
  /** Changes when an activation takes over from a reader. */
  owner: PendingCallsOwner
  readonly #services: PendingCallServices
  readonly clock: Clock
  /** Undefined while it is empty: a host has many idle actors. */
  #byName: Map<string, PendingCall> | undefined
  /** Calls with an idempotency key or a session, by `placeOf(key)`. Made on demand. */
  #keyed: Map<string, readonly MethodCall[]> | undefined
  readonly #mailbox = new Mailbox<MethodCall>()
  /** The queued calls of transactions, the oldest transaction first [wound-wait]. They wait apart from `#mailbox`. */
  #joining = NO_CALLS
  readonly #patience = new QueuePatience()
  /** The call that left the mailbox last, until it is answered. */
  #turn: PendingCall | undefined
  /** Made once: thousands of calls may be refused in one round of the event loop, and an error costs more than a call. */
  #fullAnswer: Answer | undefined
  #usedAt = 0
  /** When a computation was last seen to hold up the mailbox. */
  #computedAt = Number.NEGATIVE_INFINITY
  #problem = ''
  /** The nested calls of the latest hook or of a deletion. Queued calls wait behind them, which can close a deadlock. */
  hook: Waits | undefined
  /** Counts the runs of companions, over all objects of the activation. */
  ownRuns = 0
  /** Above 0 while the actor waits for its thread. An aborted start may end after the next one has begun. */
  awaitedThreads = 0
  /** The greatest depth with which a probe has reached a queued call while the actor waits for its thread [waiters-lend-depth]. */
  lentDepth = 0

  constructor(services: PendingCallServices, owner: PendingCallsOwner) {
    this.#services = services
    this.clock = services.clock
    this.owner = owner
  }

  get size(): number {
    return this.#byName?.size ?? 0
  }
  /** The number of calls that wait for their turn. */
  get queued(): number {
    return this.#mailbox.size + this.#joining.length
  }
  /** The calls in the mailbox, in the order of their turns. */
  get waiting(): Iterable<MethodCall> {
    return this.#joining.length === 0 ? this.#mailbox : this.#joiningFirst()
  }
  *#joiningFirst(): Iterable<MethodCall> {
    yield* this.#joining
    yield* this.#mailbox
  }
  /** The queued calls that belong to transactions, the oldest transaction first. */
  get joining(): readonly IncomingCall[] {
    return this.#joining
  }
  /** The next call. A transaction holds locks elsewhere, so its call goes before those that arrived after it began. */
  get first(): MethodCall | undefined {
    const oldest = this.#joining[0]
    const call = this.#mailbox.first
    if (oldest === undefined || call === undefined) return oldest ?? call
    const arrivedAt = this.clock.wall() - (this.clock.now() - call.arrivedAt)
    return arrivedAt < attemptIn(oldest).since ? call : oldest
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

  touch(): void {
    this.#usedAt = this.clock.now()
    this.owner.used?.()
  }

  /** True if the call is pending already. Then `reply` gets that call's answer too [retry-joins-call]. */
  attach(frame: CallFrame, reply: Reply): boolean {
    const call = this.find(frame.id)
    if (call === undefined) return false
    if (!call.replies.has(frame.token)) call.replies.set(frame.token, reply)
    if (call.replies.size > SEND_ATTEMPTS && isSend(frame.id))
      call.replies.delete(must(call.replies.keys().next().value, 'the oldest attempt'))
    this.#extend(call, frame.leftMs)
    if (this.#runsLong(call)) call.replies.get(frame.token)?.(RUNNING)
    this.#tellProblem(call) // After `RUNNING`, which makes the caller forget the problem.
    return true
  }

  /** Renews the lease of a call (call/long-calls.ts). */
  poll({ id, token, leftMs }: PollFrame): void {
    const call = this.find(id)
    const reply = call?.replies.get(token)
    // Stay silent to a caller that is gone. It then sends the whole call again, and learns that the call has expired.
    if (
      call === undefined ||
      reply === undefined ||
      this.#services.isGone(id.caller) ||
      !this.#runsLong(call)
    )
      return
    this.#extend(call, leftMs)
    reply(RUNNING)
    this.#tellProblem(call)
  }

  /** A caller waits for the call for `leftMs` more. */
  #extend(call: PendingCall, leftMs: number): void {
    call.awaitedUntil = Math.max(call.awaitedUntil, this.clock.now() + leftMs)
    // A running call must not be cancelled while a repeat with its key still waits [repeats-share-answer].
    for (const each of [call, ...this.#twinsOf(call)])
      each.deadline = Math.max(each.deadline, call.awaitedUntil)
  }

  /** Whether the call computes, or waits for a computation, a thread or a large record. Only then may it run long [only-computations-run-long]. */
  #runsLong(call: PendingCall): boolean {
    const isLoading = !this.owner.hasObject && (this.#services.reader.isReceiving || this.awaitedThreads > 0)
    if ((this.owner.isStoring || isLoading) && !call.frame.transaction) return true
    if (!call.isQueued) return this.#computes(call)
    return !call.frame.transaction && !call.frame.system && this.#isHeldByComputation()
  }

  #computes(call: PendingCall): boolean {
    return call.runsSince !== undefined && isComputation(call, this.clock.now())
  }

  #isHeldByComputation(): boolean {
    const isHeld = this.#turn !== undefined && this.#computes(this.#turn)
    if (isHeld) this.#computedAt = this.clock.now()
    return isHeld
  }

  /** Adds a new call, but does not queue it. Undefined if there was no room: then `reply` has got the refusal. */
  add(frame: CallFrame, reply: Reply): IncomingCall | undefined {
    // An admin call gets in although the calls of a broken actor have filled the mailbox.
    const refused = frame.system ? undefined : this.#admit(frame)
    if (refused === undefined) return this.insert(frame, reply)
    reply(this.#ifUnchecked(refused))
    return undefined
  }

  /** Like {@link add}, for a call that is never refused for lack of room. */
  insert(frame: CallFrame, reply: Reply): IncomingCall {
    return this.#register(this.#newWork('caller', frame, reply))
  }

  insertAlarm(frame: CallFrame, reply: Reply, alarm: AlarmEntry): ResumableCall {
    return this.#register(Object.assign(this.#newWork('alarm', frame, reply), { alarm }))
  }

  /** Queues a run without a caller, with its `frameOfRun`. */
  queueRun(frame: CallFrame, run: OwnRun): void {
    const ended: Reply = (answer) => {
      if (answer.kind !== 'waiting') run.ended(answer, call.gate, call.costMs)
    }
    const call: CompanionRun = this.#register(
      Object.assign(this.#newWork('companion', frame, ended), { run }),
    )
    call.deadline = Number.POSITIVE_INFINITY // The time limit begins with the run's turn.
    this.queue(call)
  }

  /** Adds the placeholder of a transaction's lock, which has the turn until it is dropped. */
  hold(frame: CallFrame, lock: TransactionLock): HeldLock {
    const work = this.#newWork('lock', { ...frame, system: true }, () => {})
    const held: HeldLock = this.#register(Object.assign(work, { lock, runsSince: work.arrivedAt }))
    this.#turn = held
    return held
  }

  #newWork<const Source>(
    source: Source,
    frame: CallFrame,
    reply: Reply,
  ): MethodWork & { readonly source: Source } {
    const arrivedAt = this.clock.now()
    return {
      source,
      name: nameOf(frame.id),
      frame,
      replies: new Map<string, Reply>().set(frame.token, reply),
      cancellation: new Cancellation(),
      arrivedAt,
      awaitedUntil: arrivedAt + frame.leftMs,
      deadline: arrivedAt + frame.leftMs,
      isQueued: false,
      runsSince: undefined,
      costMs: 0,
      weight: weightOfCall(frame.args),
      heldBytes: 0,
      isRecorded: false,
    }
  }

  #register<Call extends PendingCall>(call: Call): Call {
    const { actor, key, leftMs } = call.frame
    this.#byName ??= new Map()
    this.#byName.set(call.name, call)
    this.#services.backlog.add(actor, call.weight)
    if (key !== undefined && call.source === 'caller') {
      this.#setWithKey(key, [...this.withKey(key), call])
      this.#extend(call, leftMs)
    }
    return call
  }

  /** Counts the bytes in the backlog until the call ends [bounded-backlog]. */
  addBytes(call: PendingCall, bytes: number): void {
    if (!this.has(call)) return
    call.heldBytes += bytes
    this.#services.backlog.grow(bytes)
  }

  /** The pending calls with this idempotency key, or with this number of a session. */
  withKey(key: CallKey): readonly MethodCall[] {
    return this.#keyed?.get(placeOf(key)) ?? []
  }

  #setWithKey(key: CallKey, calls: readonly MethodCall[]): void {
    this.#keyed ??= new Map()
    if (calls.length === 0) this.#keyed.delete(placeOf(key))
    else this.#keyed.set(placeOf(key), calls)
  }

  /** The other pending calls with the same key, method and arguments, whether they are queued or not. */
  #twinsOf(call: PendingCall): readonly MethodCall[] {
    const { key } = call.frame
    if (key === undefined) return []
    return this.withKey(key).filter((other) => other !== call && other.frame.key?.digest === key.digest)
  }

  /** The queued calls with the same key, method and arguments. */
  repeatsOf(call: PendingCall): readonly MethodCall[] {
    return this.#twinsOf(call).filter(({ isQueued }) => isQueued)
  }

  /** The first of `call` and its queued repeats for which a caller still waits. */
  awaited(call: MethodCall): MethodCall | undefined {
    return [call, ...this.repeatsOf(call)].find(({ frame, replies, awaitedUntil }) => {
      if (replies.size === 0 || this.#services.isGone(frame.id.caller)) return false
      return this.clock.now() < awaitedUntil
    })
  }

  /** Dequeues the call's repeats, which share its answer. */
  takeRepeats(call: MethodCall): readonly MethodCall[] {
    const repeats = this.repeatsOf(call)
    for (const repeat of repeats) this.dequeue(repeat)
    return repeats
  }

  dequeue(call: PendingCall): void {
    if (call.source === 'lock') return
    if (call.isQueued && call.frame.transaction)
      this.#joining = this.#joining.filter((other) => other !== call)
    else if (call.isQueued) this.#mailbox.remove(callerOf(call.frame), call)
    call.isQueued = false
  }

  /** Makes room for a new call, or returns its refusal. */
  #admit(frame: CallFrame): Answer | undefined {
    const { backlog } = this.#services
    // An actor without calls may exceed the limit, so that actors that hang cannot shut out idle ones [bounded-backlog].
    const isFull = this.size > 0 ? backlog.isFull : backlog.isFullFor(frame.args.length)
    if (isSend(frame.id)) {
      if (isFull) return { kind: 'retry', why: 'its host is overloaded' }
    } else {
      // A wait for the actor's start is no overload, and `report` tells the callers its reason.
      const first = this.owner.hasObject ? this.#firstBefore(frame) : undefined
      if (isFull || backlog.isBehind(frame, first && this.#lateSince(first, frame), this.#patience))
        return overloadedAnswer()
    }
    return this.#makeRoom(frame) ? undefined : this.#full(frame)
  }

  /** The queued call whose wait so far predicts how long `frame` would wait. */
  #firstBefore(frame: CallFrame): MethodCall | undefined {
    const isInCrowd = this.#mailbox.callers >= CROWD && userOf(frame) !== ''
    return this.#mailbox.firstOf(callerOf(frame)) ?? (isInCrowd ? this.first : undefined)
  }

  /** A new call without a time-out would wait for computations, so the time that `first` has spent behind them is no overload. */
  #lateSince(first: PendingCall, { isTimed }: CallFrame): number {
    if (isTimed) return first.arrivedAt
    return this.#isHeldByComputation() ? this.clock.now() : Math.max(first.arrivedAt, this.#computedAt)
  }

  /** Without an object, the call may be the retry of one that has run, so its error says `unknown` [unchecked-may-have-run]. */
  #ifUnchecked(refused: Answer): Answer {
    if (this.owner.hasObject || refused.kind !== 'error') return refused
    return { ...refused, error: { ...refused.error, executed: 'unknown' } }
  }

  #makeRoom(frame: CallFrame): boolean {
    // A send behind another send can wait at its sender, so it leaves half of the mailbox to calls, which would fail.
    if (frame.after !== undefined) return this.size < this.#services.limits.mailboxLimit / 2
    if (this.size < this.#services.limits.mailboxLimit) return true
    // A read that a reader has begun stays, because a refusal tells the caller that the method has not run.
    const giving = this.#mailbox.giveWay(
      callerOf(frame),
      (call) => call.source === 'caller' && call.begun !== undefined,
    )
    if (giving !== undefined) this.answer(giving, this.#ifUnchecked(this.#full(giving.frame)))
    return giving !== undefined
  }

  /** A send gets a temporary refusal, because it can wait until there is room. */
  #full({ id, actor }: CallFrame): Answer {
    if (isSend(id)) return { kind: 'retry', why: 'its mailbox is full' }
    const message = `${typeOfActor(actor)} has ${this.#services.limits.mailboxLimit} waiting calls, which is its limit. Call it less often, or wait for answers`
    this.#fullAnswer ??= refusal(new MeshError('MAILBOX_FULL', message))
    return this.#fullAnswer
  }

  queue(call: MethodCall): void {
    invariant(!call.isQueued, '[retry-joins-call]: a call is in the mailbox at most once')
    call.isQueued = true
    if (call.source !== 'caller' || !call.frame.transaction) this.#mailbox.push(callerOf(call.frame), call)
    else this.#joining = [...this.#joining, call].sort((a, b) => compareAges(attemptIn(a), attemptIn(b)))
    this.#tellProblem(call)
  }

  /** Takes `chosen` out of the mailbox, or else the call whose turn it is. */
  next(chosen?: MethodCall): MethodCall | undefined {
    if (this.#joining.length > 0 && this.first === this.#joining[0]) chosen ??= this.#joining[0]
    if (chosen !== undefined) this.dequeue(chosen)
    const call = chosen ?? this.#mailbox.shift()
    if (call !== undefined) call.isQueued = false
    this.#turn = call
    return call
  }

  /** Empties the mailbox, in the order of the turns. */
  takeAll(): readonly MethodCall[] {
    const all = [...this.#joining, ...this.#mailbox.takeAll()]
    this.#joining = NO_CALLS
    for (const call of all) call.isQueued = false
    return all
  }

  /** Whether a call that has waited for the actor to load may still run. If not, this method has answered the call. */
  mayRun(call: PendingCall): boolean {
    // The actor drops the results of ended callers, so it could not tell whether this call has run before.
    if (this.#services.isGone(call.frame.id.caller)) this.answer(call, callerGone(call.frame, 'unknown'))
    else if (call.deadline <= this.clock.now()) this.answer(call, TOO_LATE)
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
    if (call?.source !== 'caller') return
    // Earlier attempts of an entered call may come from lost hosts, and never time out. So its latest attempt cancels for all.
    if (call.isEntered && [...call.replies.keys()].at(-1) === token) call.replies.clear()
    else if (!call.replies.delete(token) || call.replies.size > 0) return // [cancel-when-nobody-waits]: another attempt may still wait for it
    if (call.isQueued && !call.resumedBy) this.drop(call)
    for (const each of [call, ...this.#twinsOf(call)]) if (!this.#isWanted(each)) each.cancellation.cancel()
  }

  /**
   * Whether a cancellation has to leave the call running: an attempt or a repeat still waits [repeats-share-answer], or the call
   * insists [enqueued-call-finishes]. But a call with checkpoints stops at its next checkpoint.
   */
  #isWanted(call: MethodCall): boolean {
    const isEntered = call.source === 'caller' && (call.isEntered || call.resumedBy !== undefined)
    const insists = isEntered && isInsistent(call.frame) && !call.checkpoints
    return call.replies.size > 0 || insists || this.repeatsOf(call).length > 0
  }

  /** Answers a queued call. Does nothing if the call has begun, or is not pending. */
  refuse(id: CallId, answer: Answer): void {
    const call = this.find(id)
    if (call?.isQueued) this.answer(call, this.#ifUnchecked(answer))
  }

  /**
   * Settles like `run`, and cancels the call at its deadline [cancel-when-nobody-waits]. Resolves with undefined if the method
   * still runs {@link GRACE_MS} after a cancellation. The host watches the deadline, because a dead caller cancels nothing.
   */
  whileWanted<T>(call: MethodCall, run: Promise<T>): Promise<T | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
    const leftMs = (): number => Math.min(Math.max(0, call.deadline - this.clock.now()), MAX_TIMEOUT_MS)
    // A lease is renewed long before its end, because nested calls have only the time that is left of it.
    const pauseMs = (): number =>
      Math.max(leftMs() - DEFAULT_TIMEOUT_MS + POLL_MS, Math.min(leftMs(), POLL_MS))
    const look = (): void => {
      if (outlivesCaller(call, this.#services) && this.#runsLong(call))
        call.deadline = Math.max(call.deadline, this.clock.now() + DEFAULT_TIMEOUT_MS)
      if (leftMs() > 0) call.timer = this.clock.setTimer(pauseMs(), look)
      else call.cancellation.cancel()
    }
    call.timer = this.clock.setTimer(pauseMs(), look)
    // Say `running` at once. If each level of nested calls waited for its caller's next poll, the first lease could expire.
    if (call.waits && call.source === 'caller')
      call.waits.onLong = () => this.#computes(call) && tell(call, RUNNING)
    const giveUpSoon = (): void => {
      // A method that waits for its large checkpoint does not ignore the cancellation, and ends once that is stored.
      const isAtCheckpoint = (): boolean => checkpointsOf(call) !== undefined && this.owner.isStoring === true
      call.timer = this.clock.setTimer(GRACE_MS, () => (isAtCheckpoint() ? giveUpSoon() : resolve(undefined)))
    }
    call.cancellation.listen(() => {
      if (call.timer === undefined) return
      call.timer.cancel()
      giveUpSoon()
    })
    run.finally(() => unwatch(call)).then(resolve, reject)
    return promise
  }

  /** Does nothing if the call was answered before. */
  answer(call: PendingCall, answer: Answer): void {
    if (!this.drop(call)) return
    if (call.source === 'lock') return
    unwatch(call)
    const isBegun = call.source === 'caller' && call.begun !== undefined
    if (isBegun && !call.hasReturned) call.cancellation.cancel() // No live actor has taken the run over, so none would end it.
    call.endPoisonCheck?.()
    // `retry` says that the method has not begun, so the caller would repeat the call beyond its `maxRetries`.
    tell(call, isBegun && answer.kind === 'retry' ? { kind: 'lost', why: answer.why } : answer)
  }

  /** Forgets the call without an answer. False if the call was not pending. */
  drop(call: PendingCall): boolean {
    if (!this.has(call)) return false
    if (this.size === 1) this.#byName = undefined
    else this.#byName?.delete(call.name)
    this.#services.backlog.remove(call.frame.actor, call.weight + call.heldBytes)
    const { key } = call.frame
    const isOther = (other: PendingCall): boolean => other !== call
    if (key !== undefined) this.#setWithKey(key, this.withKey(key).filter(isOther))
    this.dequeue(call)
    if (this.#turn === call) this.#turn = undefined
    if (call.source !== 'companion' || call.run.isUse) this.touch()
    return true
  }

  /** Running calls get `begun`, others `answer`. Keeps queued calls that `stays` picks. `isLost`: a thread died. */
  answerAll(answer: Answer, begun = answer, isLost = false, stays?: (call: MethodCall) => boolean): void {
    for (const call of this.takeAll()) if (stays?.(call)) this.queue(call)
    for (const call of this.all()) {
      if (call.isQueued) continue
      const isRunning = call.runsSince !== undefined && !isParked(call)
      if (call.source !== 'lock') call.endPoisonCheck?.(isRunning && isLost)
      this.answer(call, isRunning ? begun : answer)
    }
  }

  /** Cancels the running calls, which have to be reads. Their callers retry. */
  interrupt(why: string): void {
    const running: readonly PendingCall[] = this.running()
    for (const call of running) {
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

  /** What a call waits for, for the detection of deadlocks. Undefined if the call is not pending, or its method has ended. */
  holder(id: CallId, probedDepth = 0): BlockingRun | undefined {
    const call = this.find(id)
    const attempt = call?.frame.transaction
    const isTransaction = attempt !== undefined && !attempt.holdsNothing
    const depth = call?.frame.chain.length ?? 0
    if (call?.isQueued) {
      if (this.awaitedThreads > 0) this.lentDepth = Math.max(this.lentDepth, probedDepth)
      const waits = this.turn?.waits ?? this.hook
      return { waits, isQueued: true, isStart: !this.turn, isTransaction, depth }
    }
    const isAtWork = call?.runsSince !== undefined || (call && isResumable(call) && call.isRetrying)
    const waits = isAtWork ? call.waits : undefined
    return waits && { waits, isQueued: false, isStart: false, isTransaction, depth }
  }

  all(): readonly PendingCall[] {
    return [...(this.#byName?.values() ?? [])]
  }

  running(): readonly StartedCall[] {
    return this.all().filter((call): call is StartedCall => call.runsSince !== undefined)
  }
}
