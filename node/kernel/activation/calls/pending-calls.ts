// The unanswered calls of one activation, each with the attempts that wait for it. Calls queue here whether or not the
// actor has an object. Only the serving object takes them out. call.ts says what a call has, admission.ts which calls get
// in, and leases.ts how long they stay.
//
// - [recheck-queued-calls] A call that was queued without an object is unchecked: the answered calls are a part of the
//   state, which may not be loaded yet. So a new object takes all of them out and checks each, before it runs any.
// - [dropped-object-is-silent] An object that is given up takes no more calls, and answers none. They belong to its
//   successor, even if they have the IDs of calls that it had.

import type { CallId } from '../../../../checkpoint/records/call-table.ts'
import { type CallKey, placeOf } from '../../../../checkpoint/records/key-table.ts'
import type { AlarmEntry } from '../../../../checkpoint/records/task-queue.ts'
import { weightOfCall } from '../../../limits/runtime-limits.ts'
import type { Clock } from '../../../ports/ports.ts'
import { callerGone } from '../../call/call-errors.ts'
import { Cancellation } from '../../call/cancellation.ts'
import type { BlockingRun } from '../../call/cycles.ts'
import type { Waits } from '../../call/waits.ts'
import { joinWrites } from '../../call/writes.ts'
import type { Answer, CallFrame, Reply } from '../../messages/frames.ts'
import { compareAges } from '../../messages/transaction-frames.ts'
import type { TypeInfo } from '../../type/type-info.ts'
import type { HostServices } from '../shared/services.ts'
import { Admission, callerOf } from './admission.ts'
import {
  attemptIn,
  awaitUntil,
  type CompanionRun,
  type HeldLock,
  type IncomingCall,
  isComputation,
  keepUntil,
  limitTo,
  type MethodCall,
  type PendingCall,
  type PendingWork,
  type ResumableCall,
  type RunningCall,
  type TransactionLock,
  tell,
  unwatch,
} from './call.ts'
import { Mailbox } from './mailbox.ts'
import type { OwnRun } from './own-runs.ts'
import { RefusedWrites } from './refused-writes.ts'
import type { CallSource } from './sources.ts'
import { advance, isQueued, isRunning } from './stages.ts'

export const MOVING: Answer = { kind: 'retry', why: 'the actor is moving' }
export const TOO_LATE: Answer = { kind: 'retry', why: 'it waited too long' }

const nameOf = ({ caller, n, path }: CallId): string => `${caller} ${n} ${path}`

const NO_CALLS: readonly IncomingCall[] = []

/** What all sources have in common when their work arrives. */
type NewWork<Source> = PendingWork & { readonly source: Source; readonly stage: 'ready' }

type PendingCallServices = Pick<HostServices, 'clock' | 'limits' | 'isGone' | 'backlog'> & {
  readonly reader: Pick<HostServices['reader'], 'isReceiving'>
}

/** An activation, a reader, or a stand-in. */
interface PendingCallsOwner {
  /** Whether a live actor takes the calls out of the mailbox. */
  readonly hasObject: boolean
  readonly info?: Pick<TypeInfo, 'relaxed' | 'timeouts'>
  readonly isComputing?: boolean
  /** A large record of the actor is on its way to the replicas, and makes progress. */
  readonly isStoring?: boolean
  used?(): void
}

export class PendingCalls {
  /** Changes when an activation takes over from a reader. */
  owner: PendingCallsOwner
  readonly services: PendingCallServices
  readonly clock: Clock
  /** Undefined while it is empty: a host has many idle actors. */
  #byName: Map<string, PendingCall> | undefined
  /** Calls with an idempotency key or a session, by `placeOf(key)`. Made on demand. */
  #keyed: Map<string, readonly MethodCall[]> | undefined
  readonly #mailbox = new Mailbox<MethodCall>()
  /** The queued calls of transactions, the oldest transaction first [wound-wait]. They wait apart from `#mailbox`. */
  #joining = NO_CALLS
  /** Made at the first refusal. */
  refused: RefusedWrites | undefined
  readonly #admission: Admission = new Admission(this, this.#mailbox)
  /** The call that left the mailbox last, until it is answered. */
  #turn: PendingCall | undefined
  #usedAt = 0
  #computedAt = Number.NEGATIVE_INFINITY
  #problem = ''
  #keepsFailing = false
  /** The nested calls of the latest hook or of a deletion. Queued calls wait behind them, which can close a deadlock. */
  hook: Waits | undefined
  /** Counts the runs of companions, over all objects of the activation. */
  ownRuns = 0
  /** Above 0 while the actor waits for its worker. An aborted start may end after the next one has begun. */
  awaitedWorkers = 0
  /** The greatest depth with which a probe has reached a queued call while the actor waits for its worker [waiters-lend-depth]. */
  lentDepth = 0

  constructor(services: PendingCallServices, owner: PendingCallsOwner) {
    this.services = services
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
  /** When a computation was last seen to hold up the mailbox. */
  get computedAt(): number {
    return this.#computedAt
  }
  /** Why the actor has no usable object; empty if nothing is wrong. */
  get problem(): string {
    return this.#problem
  }
  /** The running call for which the mailbox waits. */
  get turn(): RunningCall | undefined {
    return this.#turn !== undefined && isRunning(this.#turn) ? this.#turn : undefined
  }

  touch(): void {
    this.#usedAt = this.clock.now()
    this.owner.used?.()
  }

  /** A caller waits for the call for `leftMs` more. */
  extend(call: PendingCall, leftMs: number): void {
    awaitUntil(call, this.clock.now() + leftMs)
    // A running call must not be cancelled while a repeat with its key still waits [repeats-share-answer].
    for (const twin of this.twinsOf(call)) keepUntil(twin, call.awaitedUntil)
  }

  /** Whether the call runs, and makes progress [only-computations-run-long]. */
  computes(call: PendingCall): boolean {
    return isRunning(call) && isComputation(call, this.clock.now())
  }

  isHeldByComputation(): boolean {
    const isHeld = this.#turn !== undefined && this.computes(this.#turn)
    if (isHeld) this.#computedAt = this.clock.now()
    return isHeld
  }

  /** Adds a new call, but does not queue it. Undefined if there was no room: then `reply` has got the refusal. */
  add(frame: CallFrame, reply: Reply): IncomingCall | undefined {
    // An admin call gets in although the calls of a broken actor have filled the mailbox.
    const refused = frame.system ? undefined : this.#admission.admit(frame)
    if (refused === undefined) return this.insert(frame, reply)
    this.noteRefused(frame)
    reply(this.#admission.ifUnchecked(refused))
    return undefined
  }

  /** Call it for a call that is refused for lack of room [refusals-go-first]. */
  noteRefused(frame: CallFrame): void {
    this.refused ??= new RefusedWrites()
    this.refused.add(frame)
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
      if (answer.kind !== 'waiting')
        run.ended(answer, call.stage === 'answering' ? call.gate : undefined, call.costMs)
    }
    const call: CompanionRun = this.#register(
      Object.assign(this.#newWork('companion', frame, ended), { run }),
    )
    limitTo(call, Number.POSITIVE_INFINITY)
    this.queue(call)
  }

  /** Adds the placeholder of a transaction's lock, which has the turn until it is dropped. */
  hold(frame: CallFrame, lock: TransactionLock): HeldLock {
    const work = this.#newWork('lock', { ...frame, system: true }, () => {})
    const held: HeldLock = this.#register(Object.assign(work, { lock }))
    advance(held, 'running', held.arrivedAt)
    this.#turn = held
    return held
  }

  #newWork<const Source extends CallSource>(source: Source, frame: CallFrame, reply: Reply): NewWork<Source> {
    const arrivedAt = this.clock.now()
    const work = {
      source,
      name: nameOf(frame.id),
      frame,
      replies: new Map<string, Reply>().set(frame.token, reply),
      cancellation: new Cancellation(),
      arrivedAt,
      awaitedUntil: arrivedAt + frame.leftMs,
      deadline: arrivedAt + frame.leftMs,
      stage: 'ready' as const,
      runsSince: undefined,
      gate: undefined,
      costMs: 0,
      weight: weightOfCall(frame.args),
      heldBytes: 0,
    }
    return work
  }

  #register<Call extends PendingCall>(call: Call): Call {
    const { actor, key, leftMs } = call.frame
    this.#byName ??= new Map()
    this.#byName.set(call.name, call)
    this.services.backlog.add(actor, call.weight)
    if (key !== undefined && call.source === 'caller') {
      this.#setWithKey(key, [...this.withKey(key), call])
      this.extend(call, leftMs)
    }
    return call
  }

  /** Counts the bytes in the backlog until the call ends [bounded-backlog]. */
  addBytes(call: PendingCall, bytes: number): void {
    if (!this.has(call)) return
    call.heldBytes += bytes
    this.services.backlog.grow(call.frame.actor, bytes)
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
  twinsOf(call: PendingCall): readonly MethodCall[] {
    const { key } = call.frame
    if (key === undefined) return []
    return this.withKey(key).filter((other) => other !== call && other.frame.key?.digest === key.digest)
  }

  /** The queued calls with the same key, method and arguments. */
  repeatsOf(call: PendingCall): readonly MethodCall[] {
    return this.twinsOf(call).filter(isQueued)
  }

  /** The first of `call` and its queued repeats for which a caller still waits. */
  awaited(call: MethodCall): MethodCall | undefined {
    return [call, ...this.repeatsOf(call)].find(({ frame, replies, awaitedUntil }) => {
      if (replies.size === 0 || this.services.isGone(frame.id.caller)) return false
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
    if (call.stage !== 'queued') return
    if (call.frame.transaction) this.#joining = this.#joining.filter((other) => other !== call)
    else this.#mailbox.remove(callerOf(call.frame), call)
    advance(call, 'ready')
  }

  /** Takes a read out of the mailbox, so that it runs beside a long write (`Overtaking` in mailbox.ts). */
  letOvertake(read: IncomingCall): void {
    this.dequeue(read)
    read.overtakes = true
  }

  queue(call: MethodCall): void {
    advance(call, 'queued') // [retry-joins-call]: a call is in the mailbox at most once.
    if (call.source !== 'caller' || !call.frame.transaction) this.#mailbox.push(callerOf(call.frame), call)
    else this.#joining = [...this.#joining, call].sort((a, b) => compareAges(attemptIn(a), attemptIn(b)))
    this.tellProblem(call)
  }

  /** Takes `chosen` out of the mailbox, or else the call whose turn it is. */
  next(chosen?: MethodCall): MethodCall | undefined {
    if (this.#joining.length > 0 && this.first === this.#joining[0]) chosen ??= this.#joining[0]
    if (chosen !== undefined) this.dequeue(chosen)
    const call = chosen ?? this.#mailbox.shift()
    if (chosen === undefined && call !== undefined) advance(call, 'ready')
    this.#turn = call
    return call
  }

  /** Empties the mailbox, in the order of the turns. */
  takeAll(): readonly MethodCall[] {
    const all = [...this.#joining, ...this.#mailbox.takeAll()]
    this.#joining = NO_CALLS
    for (const call of all) advance(call, 'ready')
    return all
  }

  /** Whether a call that has waited for the actor to load may still run. If not, this method has answered the call. */
  mayRun(call: PendingCall): boolean {
    // The actor drops the results of ended callers, so it could not tell whether this call has run before.
    if (this.services.isGone(call.frame.id.caller)) this.answer(call, callerGone(call.frame, 'unknown'))
    else if (call.deadline <= this.clock.now()) this.answer(call, TOO_LATE)
    return this.has(call)
  }

  /** Tells queued and future calls why the actor has no object. An empty text clears the problem. */
  report(problem: string, keepsFailing = false): void {
    if (problem === this.#problem && keepsFailing === this.#keepsFailing) return
    this.#problem = problem
    this.#keepsFailing = keepsFailing
    for (const call of this.waiting) this.tellProblem(call)
  }

  /** Tells a queued call why the actor has no object, if there is a problem. */
  tellProblem(call: PendingCall): void {
    if (this.#problem !== '' && isQueued(call) && !this.owner.hasObject)
      tell(call, { kind: 'waiting', why: this.#problem, ...(this.#keepsFailing && { keepsFailing: true }) })
  }

  /** Answers a queued call. Does nothing if the call has begun, or is not pending. */
  refuse(id: CallId, answer: Answer): void {
    const call = this.find(id)
    if (call?.stage === 'queued') this.answer(call, this.#admission.ifUnchecked(answer))
  }

  /** Does nothing if the call was answered before. */
  answer(call: PendingCall, answer: Answer): void {
    if (!this.drop(call)) return
    unwatch(call)
    const isBegun = call.begun !== undefined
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
    this.services.backlog.remove(call.frame.actor, call.weight + call.heldBytes)
    const { key } = call.frame
    const isOther = (other: PendingCall): boolean => other !== call
    if (key !== undefined) this.#setWithKey(key, this.withKey(key).filter(isOther))
    this.dequeue(call)
    if (this.#turn === call) this.#turn = undefined
    if (call.run?.isUse !== false) this.touch()
    return true
  }

  /** Running calls get `begun`, others `answer`. Keeps queued calls that `stays` picks. `isLost`: a worker died. */
  answerAll(answer: Answer, begun = answer, isLost = false, stays?: (call: MethodCall) => boolean): void {
    for (const call of this.takeAll()) if (stays?.(call)) this.queue(call)
    for (const call of this.all()) {
      if (isQueued(call)) continue
      const losesWork = call.stage === 'running' // A parked call has stored all that it has done.
      call.endPoisonCheck?.(losesWork && isLost)
      this.answer(call, losesWork ? withWrites(call, begun) : answer)
    }
  }

  /** Cancels the running calls, which have to be reads. Their callers retry. */
  interrupt(why: string): void {
    for (const call of this.running()) {
      if (isRunning(call)) advance(call, 'ended') // The cancellation of an earlier call may have ended this one.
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
    if (isQueued(call)) {
      if (this.awaitedWorkers > 0) this.lentDepth = Math.max(this.lentDepth, probedDepth)
      const waits = this.turn?.waits ?? this.hook
      return { waits, isQueued: true, isStart: !this.turn, isTransaction, depth }
    }
    const isAtWork = call !== undefined && (isRunning(call) || call.stage === 'retrying')
    const waits = isAtWork ? call.waits : undefined
    return waits && { waits, isQueued: false, isStart: false, isTransaction, depth }
  }

  all(): readonly PendingCall[] {
    return [...(this.#byName?.values() ?? [])]
  }

  running(): readonly RunningCall[] {
    return this.all().filter(isRunning)
  }
}

/** An error that ends a running call for good names what the call has done, which a dead letter needs [repeat-needs-force]. */
function withWrites({ frame, nested, checkpoints }: PendingCall, answer: Answer): Answer {
  if (answer.kind !== 'error') return answer
  const writes = joinWrites(checkpoints && [`${frame.actor}.${frame.method}`], nested?.writes)
  return writes ? { ...answer, writes } : answer
}
