// One call from this peer, from its first look at the registry to its answer, over as many hosts as necessary. Nearly
// always this is one frame to the actor's owner and one back, which needs neither a timer nor a promise here. Anything
// unusual starts the loop of `#run`, which continues until the call is answered, or on its way again.
//
// Here is an unlucky `increment()`:
//
//     what happens                                      what the call does                           ID   attempt   frame
//     the registry names A as the owner                 goes to A (`#sendAtOnce`)                    41   1         1
//     A commits the change, and freezes
//     3 s pass without an answer                        goes to A again, in case a frame was lost    41   1         2
//     the head gives the shard to B                     counts one retry, goes to B (`#deliver`)     41   2         1
//     B finds 41 in the actor's records, and answers    ends with the result of A's run (`hear`)
//
// So there are three things to tell apart. The *call* has an ID, by which any host knows it again. An *attempt* is that call
// at one owner in one epoch, and has a token, which its answer carries. A *frame* is one transmission of an attempt. Only a
// lost attempt uses up a retry.
//
// Much of the counting here serves one question: if the call fails, may it have run? Had its time run out before any host
// could be reached, its error would say `executed: 'no'`. After the first line above, a time-out has to say `'unknown'`.
//
// - [stable-call-id] The ID of a call never changes once it was sent. So the call takes effect once, whoever executes
//   it.
// - [latest-attempt-counts] Only the answer to the latest attempt counts. If the call threw or changed nothing at an
//   earlier host, the next one runs it again, on another state. If it changed something, both have the same answer.
// - [new-id-only-if-unexecuted] If the mesh replaced this peer's boot, it refuses the boot's calls. A call that nobody
//   has executed then gets another ID from the next boot. To be sure of that, it must have been sent to no other host,
//   and this host must not have received it before.
// - [wake-on-relevant-change] A waiting call looks again at once when the registry says something new about its actor,
//   or a peer gets a link. Changes of other actors do not wake it, and it does not ask again and again: after a loss,
//   thousands of calls wait while thousands of changes arrive.
// - [retries-take-turns] A call that was sent before waits for its turn before it is sent again (repeats.ts). So does a
//   new call to an actor whose earlier calls wait there.
// - [unsent-attempt-is-free] An attempt does not count if its only frame never left this peer. The call then uses up no
//   retry, and is no suspect for the loss of that host.
// - [planned-move-is-free] A planned stop or a move uses up no retry, unless it may have interrupted the call.
//   Otherwise a deployment fails the waiting calls of a type with `maxRetries: 0`.
// - [refusal-covers-one-frame] A refusal is about one frame. If that was the only one, the call was not executed,
//   whatever the host knows [unchecked-may-have-run]. If there were more, an overloaded host may have forgotten its
//   refusal when the next one arrives.
// - [abandoned-run-stops-calling] A nested call is not retried once its method's run is discarded. The rerun makes the same
//   call, and may already have got an unrecorded answer, such as an error. The target's next owner does not know that
//   answer, and would execute a late retry.
// - [keyed-call-survives-fencing] A keyed call gets another ID from the next boot even if it may have been executed,
//   because its key makes it a repeat. This ends long before its actor can forget the key.
// - [first-calls-keep-order] Calls that wait for a shard's first owner resume shortly after it is known. A new call in that
//   gap sends them first, or it would overtake them.

import type { CallKey } from '../../../checkpoint/records/key-table.ts'
import type { Restored, Seed } from '../../../checkpoint/records/seed.ts'
import {
  type ActorKey,
  type BootId,
  type CallerId,
  isBoot,
  type PeerId,
  peerOfBoot,
} from '../../../mesh/ids.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'
import { callEnded } from '../../api/channels.ts'
import { CallExpiredError, type Executed, MeshUnavailableError, NotFoundError } from '../../api/errors.ts'
import type { Way } from '../../driver/mesh-handle.ts'
import { NO_LIMIT_MS, Signal, sleep, within } from '../../ports/timing.ts'
import type { TraceHeaders } from '../../ports/tracing.ts'
import type { Awaited } from '../messages/cycle-frames.ts'
import { typeOfError } from '../messages/error-type.ts'
import type { Answer, CallFrame, ErrorAnswer } from '../messages/frames.ts'
import { type ErrorFrame, fromFrame } from '../messages/remote-error.ts'
import { cancelled, halted, repeatedTooLate, retriesUsedUp } from './call-errors.ts'
import type { CallIdentity } from './call-numbers.ts'
import type { CallServices } from './call-services.ts'
import type { Listener } from './exchange.ts'
import { nameOfCall } from './keys.ts'
import { isQueuedForRoom, locate, notConnected } from './locate.ts'
import { DEFAULT_TIMEOUT_MS, POLL_MS } from './long-calls.ts'
import { Outage, type Outgoing, PAUSE_MOST_MS, postponedFor, REFUSAL_PAUSE_MS } from './outage.ts'
import type { CallScope } from './scope.ts'
import { initFor, noteExists } from './target.ts'
import type { Waiting } from './waits.ts'

/**
 * Without an answer, a frame is sent again after this time, over the link or through another peer. The frame or its
 * answer may have been lost with a stream, or on a stream that only looks open.
 */
const RESEND_MS = 3000
/** Large arguments get as much time as the slowest link needs for them, because each copy makes its queue longer. */
const SLOWEST_BYTES_PER_MS = 1024
/**
 * For so long after its start, or after it was last `running`, a keyed call outlives its boot [keyed-call-survives-fencing].
 * Actors remember a session three times as long.
 */
const REPEAT_MS = 5 * 60_000

export interface OutgoingCallInit extends Outgoing {
  /** The only incarnation of the target that may get the call. 0 or undefined: any. */
  readonly incarnation?: number
  readonly args: Uint8Array
  readonly chain: readonly ActorKey[]
  /**
   * Given for nested calls and entries of a task queue. If undefined, the call gets one of this peer's own numbers when it
   * is sent.
   */
  readonly identity?: CallIdentity
  /** The identity is that of an attached process (forwarded.ts). `again`: an earlier holder has had the call. */
  readonly forwarded?: 'first' | 'again'
  /** True once the run that has made the call was given up [abandoned-run-stops-calling]. */
  readonly isOrphan?: (() => boolean) | undefined
  /** As in `forwarding`. */
  readonly isDetached?: () => boolean
  /** How long it may last in all, if its host renews its lease [time-out-is-final]. Undefined: no longer than `timeoutMs`. */
  readonly limitMs?: number | undefined
  /** As in {@link CallFrame}. */
  readonly isTimed?: boolean | undefined
  /** For a nested call: the run that has made it, whose deadline may move, and the time that the call would have by itself. */
  readonly outer?:
    | { readonly scope: Pick<CallScope, 'deadline' | 'signal' | 'waits'>; readonly timeoutMs: number }
    | undefined
  /** -1: no limit except the time. */
  readonly retries: number
  /** An abort ends the call at once, and it is never sent again. */
  readonly signal: AbortSignal | undefined
  readonly system?: true | undefined
  readonly durability?: 'synced' | undefined
  readonly key?: CallKey | undefined
  readonly trace?: TraceHeaders | undefined
  /** As in {@link CallFrame}. */
  readonly failures?: number | undefined
  readonly version?: number | undefined
  readonly owner?: string
  readonly mustExist?: true | undefined
  readonly dropsResult?: true
  readonly onCost?: (ms: number) => void
  readonly ofStep?: true | undefined
  readonly restored?: Restored | undefined
  readonly isLastSend?: true
  readonly resumes?: CallFrame['resumes']
  readonly retryOf?: CallFrame['retryOf']
  readonly transaction?: CallFrame['transaction']
  /** Left out: it follows from the call's ID and the present time. */
  readonly seed?: Seed | undefined
  /** As in {@link CallFrame}. If the host cannot take such a call, it ends: its outbox sends it again in its turn. */
  readonly after?: number | undefined
  readonly alarm?: true
  /** Number of hosts that may have been lost with earlier attempts by other callers. */
  readonly lost?: number
  /** Called whenever a host is lost with this call. */
  readonly onLost?: () => void
  /** This peer is leaving, so the call is never sent. It fails when the node closes. */
  readonly isTooLate?: true
}

/** A successful answer. */
export type Result = Extract<Answer, { readonly kind: 'result' }>

/** Called once, with the result or with the error. */
export type OnCallEnd = (result: Result | undefined, error?: unknown) => void

type Address = Pick<ShardEntry, 'epoch' | 'restarts'>

interface Sent extends Address {
  readonly boot: BootId
  /** Its host has answered that it does not run the call. */
  isSentBack: boolean
  readonly token: string
  /** When the frame was last put on a stream. -∞: it must be sent now. */
  at: number
  /** When the next `poll` is due, unless the whole frame is due before. */
  pollAt: number
  /** The latest frame was a `poll`. */
  isPolled: boolean
  /** When its host has last answered `running`. */
  runningAt: number
  delivered: boolean
  /** Its frames that may have left this peer. */
  frames: number
  /** Frames that have left, without those that found the actor halted. */
  mayHaveRun: number
}

/** A place in the queue of calls that are sent again. */
interface Turn {
  readonly owner: BootId
  readonly isLate: boolean
  /** When the call is sent at the latest; -∞ once its turn has come. */
  at: number
}

const noWatch = (): void => {}

export class OutgoingCall implements Waiting, Listener {
  readonly #services: CallServices
  readonly #init: OutgoingCallInit
  readonly #startedAt: number
  /** The end of its lease, once that was renewed (long-calls.ts). */
  #leasedUntil = Number.NEGATIVE_INFINITY
  /** When a host has last answered `running`. */
  #runningAt: number | undefined
  isLong = false
  #done: OnCallEnd | undefined
  /** Gets {@link dueAt} when the loop has ended. */
  #watch: (dueAt: number) => void = noWatch
  /** Wakes the loop. Undefined while there is none. */
  #signal: Signal | undefined
  /** Undefined until it is needed, so that an ordinary call does not pay for it. */
  #knownOutage: Outage | undefined
  /** Defined while it waits for the first owner of its shard. */
  #leaveLine: (() => void) | undefined
  #identity: CallIdentity | undefined
  /** The first host that got frames with this ID, and whether there were others. */
  #firstHost: BootId | undefined
  #hadOthers = false
  /** The replaced boot of this peer that refused the call [new-id-only-if-unexecuted]. */
  #expired: CallerId | undefined
  /** The call may have run under an earlier ID, so only its key deduplicates it [keyed-call-survives-fencing]. */
  #reliesOnKey = false
  #asking: Promise<void> | undefined
  #sent: Sent | undefined
  /** What the registry said about the shard at the last look. */
  #seen: ShardEntry | undefined
  /** Its place among the calls of this peer, which it keeps when it is sent again [retries-take-turns]. */
  readonly #order: number
  #turn: Turn | undefined
  #attempts = 0
  /** Attempts that were lost. */
  #retries = 0
  /** Number of hosts that were lost while they had the call, which may be the reason. */
  #lost: number
  #answer: Answer | undefined
  #isOver = false
  #isFinal = false
  /** The host's answer, if that was an error. */
  failure: ErrorAnswer | undefined
  readonly #seed: Seed

  constructor(services: CallServices, init: OutgoingCallInit) {
    this.#services = services
    this.#init = init
    this.#startedAt = services.clock.now()
    this.#seed = init.seed ?? { id: '', at: Math.floor(services.clock.wall()) }
    this.#lost = init.lost ?? 0
    this.#order = services.repeats.number()
  }

  /** True if the actor itself has answered, or has ended. Another attempt would change nothing. */
  get isFinal(): boolean {
    return this.#isFinal
  }

  /** The host that had the call when its caller abandoned it. Undefined if it was answered, or never sent. */
  get givenUpAt(): BootId | undefined {
    return this.#isFinal || this.#sent?.delivered !== true ? undefined : this.#sent.boot
  }

  /** Undefined until it is sent. */
  get seed(): Seed | undefined {
    return this.#identity && { ...this.#seed, id: this.#seed.id || nameOfCall(this.#identity.id) }
  }
  get to(): ActorKey {
    return this.#init.target.key
  }
  get isForwarded(): boolean {
    return this.#init.forwarded !== undefined
  }
  get method(): string {
    return this.#init.method
  }
  get awaited(): Awaited | undefined {
    if (this.#sent?.delivered !== true || this.#identity === undefined || this.#answer !== undefined)
      return undefined
    const { boot: at, token } = this.#sent
    return { actor: this.#init.target.key, at, id: this.#identity.id, token }
  }

  /** Whether it would time out without the answers `running`. */
  get isLeased(): boolean {
    return this.#runningAt !== undefined && this.#init.timeoutMs < NO_LIMIT_MS / 2
  }

  get #deadline(): number {
    const { outer, timeoutMs } = this.#init
    const until = outer
      ? Math.min(this.#startedAt + outer.timeoutMs, outer.scope.deadline)
      : this.#startedAt + timeoutMs
    return Math.max(until, this.#leasedUntil)
  }

  /** When the call must be checked if nothing happens before. Infinity if its own loop does that. */
  get dueAt(): number {
    if (this.#isOver || this.#signal !== undefined) return Number.POSITIVE_INFINITY
    if (this.#turn !== undefined) return this.#turn.at
    if (this.#sent === undefined) return Number.POSITIVE_INFINITY
    return this.#nextAt(this.#sent)
  }

  /** `watch` has to call {@link look} at the time that it gets, or a little earlier. */
  start(done: OnCallEnd, watch: (dueAt: number) => void): void {
    this.#done = done
    this.#watch = watch
    const { signal } = this.#init
    if (signal?.aborted) return this.handleEvent()
    signal?.addEventListener('abort', this)
    this.#services.unused.sendWaiting(this.to) // [first-calls-keep-order]
    if (this.#sendAtOnce()) watch(this.dueAt)
    else this.look()
  }

  #sendAtOnce(): boolean {
    const { clock, closed, mesh, repeats } = this.#services
    const { target, isTooLate } = this.#init
    if (closed() || isTooLate || this.#init.isOrphan?.() || clock.now() >= this.#deadline) return false
    const located = locate(mesh, target.key)
    if (located.kind !== 'owner' || repeats.holds(located.owner, target.key)) return false // [retries-take-turns]
    return this.#send(located.shard, located.owner, true)
  }

  /** Starts or wakes the retry loop. */
  look(): void {
    if (this.#signal !== undefined) return this.#signal.raise()
    this.#signal = new Signal(this.#services.clock)
    this.#run().catch((error: unknown) => this.#end(undefined, error))
  }

  /** The registry has changed. Does nothing if its change is about others, or while the actor is where the call was sent. */
  registryChanged(): void {
    const sent = this.#sent
    const entry = this.#services.mesh.registry?.shards.of(this.to)
    if (entry !== undefined && entry === this.#seen) return // [wake-on-relevant-change]
    const isThere = sent?.delivered && entry?.owner === sent.boot && entry.epoch === sent.epoch
    if (!isThere || entry.status.kind !== 'running' || this.#knownOutage?.why !== undefined) this.look()
  }

  /** Frames to that peer may be lost, so the call is sent again as soon as the peer can be reached. */
  wayChanged(peer: PeerId, way: Way): void {
    const sent = this.#sent
    const isItsHost = sent !== undefined && peerOfBoot(sent.boot) === peer
    if (isItsHost) {
      const isUnderWay = way === 'forwarding' && this.#services.clock.now() - sent.at < this.#transferMs
      if (!isUnderWay) sent.at = Number.NEGATIVE_INFINITY
    }
    if (way !== 'none' && (isItsHost || this.#signal !== undefined)) this.look()
  }

  async #run(): Promise<void> {
    const signal = this.#signal
    await Promise.resolve() // a host in this peer may answer while the call is being sent
    while (!this.#isOver && this.#signal === signal) await this.#step()
  }

  #end(result: Result | undefined, error?: unknown): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#leaveLine?.()
    this.#forget()
    this.#init.signal?.removeEventListener('abort', this)
    this.#signal?.raise()
    const isRepeated = result === undefined && this.#init.after !== undefined
    if (callEnded.hasSubscribers && this.#init.system !== true && !isRepeated) this.#publish(error)
    this.#done?.(result, error)
  }

  #publish(error: unknown): void {
    const { mesh } = this.#services
    const { target, method, transaction } = this.#init
    const { type, name } = target
    const message = { peer: mesh.self, type, name, method, durationMs: this.#ageMs }
    // The transaction has given up its attempt, which is counted there.
    const isGivenUp =
      transaction && error && ['TRANSACTION_ABORTED', 'CALL_CANCELLED'].includes(typeOfError(error))
    if (error === undefined || isGivenUp) callEnded.publish(message)
    else
      callEnded.publish({
        ...message,
        error: typeOfError(error),
        ...(this.failure && !this.failure.isRefusal && { hasThrown: true }),
      })
  }

  /** Gives up the call's current ID, so that hosts can drop its result. */
  #forget(): void {
    this.#stopListening()
    this.#identity?.settle?.()
  }

  #stopListening(): void {
    if (this.#sent !== undefined) this.#services.exchange.forget(this.#sent.token)
  }

  async #step(): Promise<void> {
    this.#leaveLine?.()
    this.#leaveLine = undefined
    const answer = this.#answer
    this.#answer = undefined
    this.#seen = undefined
    if (answer !== undefined) return this.#take(answer)
    if (this.#services.closed())
      throw new MeshUnavailableError('this node was closed during the call', { executed: this.#executed })
    const now = this.#services.clock.now()
    if (now >= this.#deadline) this.#timeOut()
    if (this.#reliesOnKey && now - (this.#runningAt ?? this.#startedAt) >= REPEAT_MS)
      throw repeatedTooLate(this.#init.target)
    if (
      this.isForwarded &&
      !this.#services.mesh.registry?.attached.has(this.#init.identity!.id.caller as BootId)
    )
      return this.#expire('the mesh has forgotten the process that made this call. Make a new one', 'unknown')
    if (this.isLeased && this.#init.isDetached?.())
      return this.#expire('the process that made this call has gone', 'unknown') // [lease-needs-a-waiter]
    if (this.#init.isTooLate) return this.#unavailable('this peer is leaving its mesh', PAUSE_MOST_MS)
    if (this.#expired === this.#services.mesh.boot) return this.#awaitBoot()
    const located = locate(this.#services.mesh, this.to)
    this.#seen = located.shard
    if (located.kind === 'unused') return this.#awaitOwner()
    if (located.kind === 'nowhere') {
      if (isQueuedForRoom(this.#services.mesh, located.shard)) this.#runsLong()
      return this.#unavailable(located.why, PAUSE_MOST_MS + this.#extraPauseMs())
    }
    await this.#deliver(located.shard, located.owner)
  }

  /** No actor has had the call, so it continues as if it had never been sent. */
  #withdraw(): void {
    this.#stopListening()
    this.#sent = undefined
    this.#firstHost = undefined
    this.#hadOthers = false
    this.#attempts = 0
  }

  async #deliver(entry: Address, owner: BootId): Promise<void> {
    const sent = this.#sent
    const now = this.#services.clock.now()
    const isNew = sent === undefined || sent.boot !== owner || sent.epoch !== entry.epoch
    if (isNew && this.#init.isOrphan?.())
      throw new MeshUnavailableError(`${this.#init.chain.at(-1)} has given up the run that made this call`, {
        executed: 'unknown',
      })
    const due = isNew || now >= this.#resendAt(sent)
    const turnAt = due ? this.#turnAt(owner, !isNew && Number.isFinite(sent.at), now) : now
    if (turnAt > now) return turnAt - now > PAUSE_MOST_MS ? this.#rest() : this.#wait(turnAt - now)
    this.#turn = undefined
    if (isNew && sent?.delivered && this.#wasLost(sent, entry)) {
      if (this.#services.mesh.registry?.boots.get(sent.boot)?.status !== 'live') this.#noteLoss()
      this.#countRetry('its host was lost')
    }
    // A computation that has reached its next host has the time of a new call there.
    if (isNew && sent !== undefined && Number.isFinite(sent.runningAt)) this.#renew(now)
    if (!due && now >= sent.pollAt) this.#poll(sent, now)
    if (due && !this.#send(entry, owner, isNew))
      return this.#unavailable(notConnected(this.#services.mesh, owner), PAUSE_MOST_MS)
    if (this.#answer !== undefined) return
    if (!due) return this.#wait(this.#nextAt(sent) - now)
    this.#rest()
  }

  /** [planned-move-is-free]. A boot that has handed everything over is not in the registry any more. */
  #wasLost({ boot, restarts, isSentBack, mayHaveRun }: Sent, now: Address): boolean {
    if (mayHaveRun === 0) return false
    if (now.restarts !== restarts) return true
    return !isSentBack && this.#services.mesh.registry?.boots.get(boot)?.status === 'dead'
  }

  /** Ends the loop, until something happens or the call is due. */
  #rest(): void {
    this.#signal = undefined
    this.#watch(this.dueAt)
  }

  /** When the call may be sent at the latest [retries-take-turns]. It is woken if its turn comes earlier. */
  #turnAt(owner: BootId, isLate: boolean, now: number): number {
    const { repeats } = this.#services
    if ((this.#sent ?? this.#turn) === undefined && !repeats.holds(owner, this.to)) return now
    if (this.#turn?.owner === owner && this.#turn.isLate === isLate) return this.#turn.at
    // The queue of late calls can be longer than the time that a call has, and its frame may really be lost.
    const turn: Turn = { owner, isLate, at: isLate ? (now + this.#deadline) / 2 : this.#deadline }
    this.#turn = turn
    const go = (): boolean => {
      if (this.#isOver || this.#turn !== turn) return false
      turn.at = Number.NEGATIVE_INFINITY
      this.look()
      return true
    }
    repeats.add(owner, this.to, isLate, { order: this.#order, go })
    return turn.at
  }

  /** Waits until something happens to the call, but no longer than `ms`. */
  async #wait(ms: number): Promise<void> {
    if (!this.#isOver) await this.#signal?.wait(ms)
  }

  get #ageMs(): number {
    return this.#services.clock.now() - this.#startedAt
  }

  #nextAt(sent: Sent): number {
    return Math.min(this.#deadline, this.#resendAt(sent), sent.pollAt)
  }

  /** While the host answers each `poll`, the whole frame is not sent again. */
  #resendAt({ at, runningAt }: Sent): number {
    if (!Number.isFinite(at)) return at
    return Math.max(at + Math.max(RESEND_MS, this.#transferMs), runningAt + POLL_MS + RESEND_MS)
  }

  /** [lease-needs-a-waiter] */
  get #isAbandoned(): boolean {
    const { isOrphan, outer } = this.#init
    return isOrphan?.() === true || outer?.scope.signal.aborted === true
  }

  /** The end of a lease that begins now [time-out-is-final]. */
  #leaseFrom(now: number): number {
    return Math.min(now + DEFAULT_TIMEOUT_MS, this.#startedAt + (this.#init.limitMs ?? 0))
  }

  #renew(now: number): void {
    if (!this.#isAbandoned) this.#leasedUntil = this.#leaseFrom(now)
  }

  #poll(sent: Sent, now: number): void {
    sent.pollAt = now + POLL_MS
    if (this.#isAbandoned || this.#identity === undefined) return
    sent.isPolled = true
    const leftMs = Math.max(0, this.#leaseFrom(now) - now)
    const { boot, token } = sent
    this.#services.exchange.poll(peerOfBoot(boot), {
      kind: 'poll',
      token,
      id: this.#identity.id,
      actor: this.to,
      leftMs,
    })
  }

  #hearRunning(sent: Sent): void {
    if (this.#isAbandoned) return
    sent.runningAt = this.#services.clock.now()
    this.#knownOutage = undefined
    if (!sent.isPolled) sent.pollAt = sent.runningAt // Only a `poll` renews the lease at the host.
    this.#runsLong()
    this.look()
  }

  #runsLong(): void {
    if (this.#isAbandoned) return
    const isFirst = !this.isLong
    this.isLong = true
    this.#runningAt = this.#services.clock.now()
    this.#renew(this.#runningAt)
    if (isFirst) this.#init.outer?.scope.waits?.onLong?.()
  }

  #timeOut(): never {
    const { outer, isOrphan } = this.#init
    // A cancelled step has waited for its call [compensation-waits]. After a checkpoint, that would go on without a caller.
    if (this.isLong && outer?.scope.signal.aborted && !isOrphan?.()) this.#cancelAtHost()
    const timeoutMs = this.#deadline - this.#startedAt
    const isForAnother = outer !== undefined && this.#deadline < this.#startedAt + outer.timeoutMs
    throw this.#outage.timedOut({ ...this.#init, timeoutMs, isForAnother }, this.#executed)
  }

  get #transferMs(): number {
    return this.#init.args.length / SLOWEST_BYTES_PER_MS
  }

  #send(entry: Address, owner: BootId, isNew: boolean): boolean {
    const { exchange, clock, numbers } = this.#services
    const { target, method, args, chain, system, durability, trace, failures, after, alarm, key } = this.#init
    const hasNewId = this.#identity === undefined
    const now = clock.now()
    this.#identity ??= this.#init.identity ?? numbers.take(target.key, now)
    const { epoch } = entry
    const { incarnation } = this.#init
    const ended = this.#services.mesh.registry!.endedSenders
    const isLate = !isNew && Number.isFinite(this.#sent?.at)
    if (isNew || hasNewId || this.#sent === undefined) {
      this.#stopListening() // [latest-attempt-counts]
      const token = exchange.token()
      this.#sent = {
        boot: owner,
        epoch,
        restarts: entry.restarts,
        isSentBack: false,
        token,
        at: now,
        pollAt: now,
        isPolled: false,
        runningAt: Number.NEGATIVE_INFINITY,
        delivered: false,
        frames: 0,
        mayHaveRun: 0,
      }
      exchange.listen(token, this)
    }
    const sent = this.#sent
    sent.at = now
    sent.pollAt = now + POLL_MS
    sent.isPolled = false
    sent.frames++
    const frame: CallFrame = {
      kind: 'call',
      token: sent.token,
      id: this.#identity.id,
      lowWaterMarks: this.#identity.lowWaterMarks(),
      chain,
      actor: target.key,
      epoch,
      method,
      args,
      seed: this.#seed,
      leftMs: Math.max(0, this.#deadline - now),
      ...(this.#init.isTimed && { isTimed: true }),
      ...(incarnation ? { incarnation } : {}),
      ...(this.#init.version !== undefined && { version: this.#init.version }),
      ...(system && { system }),
      ...(durability && { durability }),
      ...(key && { key }),
      ...(this.#init.owner && { owner: this.#init.owner }),
      ...(this.#init.mustExist && { mustExist: true }),
      ...(this.#init.dropsResult && { dropsResult: true }),
      ...(this.#init.isLastSend && { isLastSend: true }),
      ...(this.#init.ofStep && { ofStep: true }),
      ...(this.#init.restored && { restored: this.#init.restored }),
      ...(this.#init.retryOf && { retryOf: this.#init.retryOf }),
      ...(this.#init.resumes && { resumes: this.#init.resumes }),
      ...(this.#init.transaction && { transaction: this.#init.transaction }),
      ...(trace && { trace }),
      ...(failures ? { failures } : {}),
      ...(after !== undefined && { after }),
      ...(alarm && { alarm }),
      ...(target.init.length > 0 && { init: initFor(target) }),
      ...(!isBoot(this.#identity.id.caller) && { asOf: ended.dropped + ended.digests.size }),
      ...(this.#lost > 0 && { lost: this.#lost }),
    }
    if (this.#knownOutage) this.#knownOutage.why = undefined // this peer itself may answer at once that it cannot
    if (!exchange.send(owner, frame, isLate)) {
      sent.at = Number.NEGATIVE_INFINITY
      return false
    }
    this.#firstHost ??= owner
    this.#hadOthers ||= this.#firstHost !== owner
    if (!sent.delivered) this.#attempts++
    sent.delivered = true
    sent.mayHaveRun++
    return true
  }

  /** The caller aborts the call. */
  handleEvent(): void {
    const { target, method, signal } = this.#init
    this.#cancelAtHost()
    this.#end(undefined, cancelled(target, method, signal, this.#executed))
  }

  /** Tells the host of the latest attempt; earlier hosts were replaced. */
  #cancelAtHost(): void {
    if (this.#sent === undefined || this.#identity === undefined) return
    const { boot, token } = this.#sent
    const { id } = this.#identity
    this.#services.exchange.cancel(peerOfBoot(boot), { kind: 'cancel', token, id, actor: this.to })
  }

  hear(_token: string, answer: Answer): void {
    const { onCost } = this.#init
    if (onCost && 'costMs' in answer) queueMicrotask(() => onCost(answer.costMs ?? 0)) // It may throw.
    if ('isComputed' in answer && answer.isComputed) this.isLong = true
    if (answer.kind === 'result') {
      this.#isFinal = true
      noteExists(this.#init.target, true)
      this.#end(answer)
    } else if (answer.kind === 'waiting') this.#outage.note(answer.why)
    else if (answer.kind === 'running') this.#hearRunning(this.#sent!)
    else {
      this.#answer = answer
      this.look()
    }
  }

  /** [unsent-attempt-is-free] */
  unsent(token: string): void {
    const sent = this.#sent
    if (sent?.token !== token || sent.frames !== 1 || !sent.delivered) return
    sent.frames = 0
    sent.mayHaveRun = 0
    sent.at = Number.NEGATIVE_INFINITY // so the next frame is not late, and has no copy that is forwarded
    sent.delivered = false
    this.#attempts--
  }

  async #take(answer: Answer): Promise<void> {
    if (answer.kind === 'error') {
      // The host aborts the method when the time is over, and what that throws can be faster than the timer here.
      if (this.#services.clock.now() >= this.#deadline) this.#timeOut()
      if (answer.isPostponed && this.#init.timeoutMs >= NO_LIMIT_MS)
        return this.#postpone(answer.error.message)
      this.#isFinal = true
      this.failure = answer
      if (answer.isRefusal === true) return this.#refused(answer.error)
      throw fromFrame(answer.error, this.#services.makeRef)
    }
    if (answer.kind === 'expired') return this.#expire(answer.why, answer.executed)
    if (answer.kind === 'retry' && answer.needsInit) noteExists(this.#init.target, false)
    if (answer.kind === 'retry' && this.#init.after !== undefined) throw new MeshUnavailableError(answer.why)
    if (answer.kind === 'retry' && answer.isHalted && this.#init.timeoutMs < NO_LIMIT_MS)
      throw halted(
        this.#init.target,
        answer.why,
        this.#attempts > 1 || this.#sent?.frames !== 1 || this.#mayBeRepeat ? 'unknown' : 'no',
      )
    if (answer.kind === 'retry' && answer.isHalted) this.#sent!.mayHaveRun--
    if (answer.kind === 'lost') this.#tryAgain(answer.why)
    else if (this.#sent !== undefined) this.#sent.isSentBack = true
    // This attempt was not executed. The next look at the registry sends the call to the current owner.
    if (this.#sent !== undefined) this.#sent.at = Number.NEGATIVE_INFINITY
    if (answer.kind === 'retry' || answer.kind === 'lost') this.#outage.note(answer.why)
    await this.#wait(this.#outage.pause.next() + this.#extraPauseMs())
  }

  /** A send may wait for days for a halted actor, and thousands with it. A change of the registry ends the pause. */
  #extraPauseMs(): number {
    return this.#init.timeoutMs < NO_LIMIT_MS ? 0 : this.#outage.lasts()
  }

  /** A call without a time limit, such as a send, comes again [suspicion-only-delays]. */
  async #postpone(why: string): Promise<void> {
    this.#stopListening()
    this.#sent = undefined // A host answers all frames of a refused attempt alike, so it needs a new one.
    await this.#unavailable(why, postponedFor(this.#ageMs))
  }

  /** [refusal-covers-one-frame] */
  async #refused(error: ErrorFrame): Promise<void> {
    const { clock, makeRef } = this.#services
    const isForLoad = ['OVERLOADED', 'MAILBOX_FULL', 'DISK_FULL', 'ARCHIVE_TAKEN_OVER'].includes(
      error.code ?? '',
    )
    let { executed } = error
    if (this.#sent?.frames !== 1) executed = isForLoad ? 'unknown' : executed
    else if (this.#attempts === 1 && !this.#mayBeRepeat) executed = 'no'
    if (isForLoad) await sleep(clock, REFUSAL_PAUSE_MS)
    throw fromFrame({ ...error, executed }, makeRef)
  }

  get #outage(): Outage {
    this.#knownOutage ??= new Outage(this.#services.clock)
    return this.#knownOutage
  }

  /** The host refuses this peer's boot [new-id-only-if-unexecuted], [keyed-call-survives-fencing]. */
  #expire(why: string, executed: Executed): void {
    const mayHaveRun = executed === 'unknown' || this.#hadOthers || this.#reliesOnKey
    if (this.#init.identity !== undefined || (mayHaveRun && this.#init.key === undefined)) {
      this.#isFinal = true
      throw new CallExpiredError(why, { executed: 'unknown' })
    }
    this.#expired = this.#identity?.id.caller
    this.#forget()
    this.#reliesOnKey = mayHaveRun
    if (!mayHaveRun) this.#withdraw()
    else if (this.#sent !== undefined) this.#sent.at = Number.NEGATIVE_INFINITY
    this.#identity = undefined
    this.#outage.pause.reset()
  }

  /** The registry already has the next boot. So any peer with a copy of it can tell this one at once. */
  async #awaitBoot(): Promise<void> {
    const { mesh, clock } = this.#services
    this.#asking ??= mesh
      .catchUp(this.#deadline - clock.now())
      .catch(() => {}) // the boot has ended, as wanted; or there was no answer, and the request is repeated
      .finally(() => {
        this.#asking = undefined
      })
    return this.#unavailable('this peer was cut off and replaced, and is joining the mesh again')
  }

  async #awaitOwner(): Promise<void> {
    const { unused, clock } = this.#services
    const before = this.#sent
    this.#leaveLine = unused.wait(this.to, () => this.#sendAtOnce())
    const placed = unused.place(this.#init.target, this.#init.mustExist ? undefined : this.method)
    // The call ends here only if it is not under way by now ([first-calls-keep-order]).
    const why = await within(clock, placed, this.#deadline - clock.now(), 'the head has not placed it').catch(
      (error) => {
        this.#isFinal = this.#sent === before && error instanceof NotFoundError
        if (this.#sent === before) throw error
      },
    )
    if (why && this.#sent === before) await this.#unavailable(why)
  }

  /**
   * Records the reason, and waits for a change. The pause can be long if a new owner or a new link ends the wait
   * [wake-on-relevant-change].
   */
  async #unavailable(why: string, pauseMs = this.#outage.pause.next()): Promise<void> {
    this.#outage.note(why)
    await this.#wait(Math.min(pauseMs, this.#deadline - this.#services.clock.now()))
  }

  /** Ends the attempt as if its host had been lost. The next one may go to the same host. */
  #tryAgain(why: string): void {
    this.#noteLoss()
    this.#countRetry(why)
    if (this.#sent !== undefined) this.#sent.delivered = false
  }

  #noteLoss(): void {
    this.#lost++
    this.#init.onLost?.()
  }

  #countRetry(why: string): void {
    this.#outage.end()
    this.#outage.pause.reset()
    const { retries, target } = this.#init
    if (retries < 0 || ++this.#retries <= retries) return
    throw retriesUsedUp(target, retries, why)
  }

  /** Calls of actors get the same ID in each run of their method, so an earlier run may have made this one. */
  get #mayBeRepeat(): boolean {
    return this.#init.identity !== undefined && this.#init.forwarded !== 'first'
  }

  get #executed(): Executed {
    return this.#attempts > 0 || this.#mayBeRepeat ? 'unknown' : 'no'
  }
}
