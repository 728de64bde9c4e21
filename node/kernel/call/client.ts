// Calls to actors from this peer: by its app (root calls), or from inside an actor that runs here (nested calls, which
// belong to the root call they serve).

import { isBytes, isError } from '../../../checkpoint/realms.ts'
import { LARGE_PAYLOAD_BYTES } from '../../../checkpoint/records/call-table.ts'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { hasMethod, versionAt } from '../../../mesh/capabilities.ts'
import type { PeerId } from '../../../mesh/ids.ts'
import { liveHostsOf } from '../../../mesh/registry/migrations.ts'
import type { AnyRef } from '../../api/actor.ts'
import type { CallOptions } from '../../api/call-options.ts'
import {
  BadInputError,
  type Executed,
  MeshUnavailableError,
  OverloadedError,
  TooLargeError,
} from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import type { Way } from '../../driver/mesh-handle.ts'
import { checkCaller } from '../../driver/rights.ts'
import { type RuntimeLimits, weightOfCall } from '../../limits/runtime-limits.ts'
import { MAX_TIMEOUT_MS, NO_LIMIT_MS, Sweep, sleep } from '../../ports/timing.ts'
import { tracing } from '../../ports/tracing.ts'
import { typeOfError } from '../messages/error-type.ts'
import type { ErrorAnswer } from '../messages/frames.ts'
import { CONSUMERS_TYPE, isForRuntime, LIMITS_TYPE } from '../type/reserved.ts'
import { hasArguments } from '../type/stored-work.ts'
import { checkMethod, type How } from '../type/type-info.ts'
import { Bypass } from './bypass.ts'
import { about, cancelled, tooDeep, tooManyCalls, tooManyNestedCalls } from './call-errors.ts'
import type { CallServices } from './call-services.ts'
import { anySignal, unlessAborted } from './cancellation.ts'
import { goesToNextHolder, takeForwarded } from './forwarded.ts'
import { type InternalOptions, ON_COST } from './internal-options.ts'
import { keyOf, ownerOf, refuseKey } from './keys.ts'
import { DEFAULT_TIMEOUT_MS } from './long-calls.ts'
import { REFUSAL_PAUSE_MS } from './outage.ts'
import { type OnCallEnd, OutgoingCall, type OutgoingCallInit, type Result } from './outgoing-call.ts'
import { madeThrough } from './ref.ts'
import { asNode, type CallScope, currentScope, isTransactingMethod, withoutScope } from './scope.ts'
import type { Target } from './target.ts'
import { encodeArguments } from './target.ts'
import { through } from './through.ts'
import { Unanswered } from './unanswered.ts'
import type { Waits } from './waits.ts'
import { CallWindow, type Leave } from './window.ts'

/** With more open calls, several changes of the registry share one scan of them. */
const MANY_CALLS = 1000

/** Calls that are due within this time get timers of their own. Otherwise each would cause a scan of all the others. */
const DUE_SOON_MS = 100

/** Arguments as values, or encoded. */
export type Arguments = readonly unknown[] | Uint8Array

export class Client {
  readonly #services: CallServices
  readonly #limits: RuntimeLimits
  /** The value is true for those that {@link ofApp} lists. */
  readonly #calls = new Map<OutgoingCall, boolean>()
  /** Deliveries from outboxes. They do not count as pending calls of this peer. */
  /** Sends of actors have their own flow control, so that a flood of them holds up no calls. */
  readonly #sendWindow: CallWindow
  readonly #deliveries = new Map<OutgoingCall, boolean>()
  readonly #unanswered: Unanswered
  readonly #window: CallWindow
  readonly #sweep: Sweep
  /** One timer for all open calls, because most are answered long before it fires. */
  #timer: { readonly at: number; readonly cancel: () => void } | undefined
  #isShut = false
  /** The weight of the app's unanswered calls and sends. */
  #pendingBytes = 0
  /** That of the calls which methods have made, also while they wait at the output gate. */
  #knownNested = { boot: '', bytes: 0 }

  constructor(services: CallServices, limits: RuntimeLimits) {
    this.#services = services
    this.#unanswered = new Unanswered(services.mesh)
    this.#window = new CallWindow(services.clock)
    this.#sendWindow = new CallWindow(services.clock)
    this.#limits = limits
    this.#sweep = new Sweep(services.clock, 0, () => this.#tellOfRegistry())
  }

  /** Number of unanswered calls from here. */
  get pending(): number {
    return this.#calls.size + this.#window.size
  }

  /** Number of sends that are being delivered from here. */
  get delivering(): number {
    return this.#deliveries.size + this.#sendWindow.size
  }

  /** Whether a call from here lasts only as long as its lease is renewed (long-calls.ts). */
  get hasLeases(): boolean {
    return this.#calls.keys().some((call) => call.isLeased)
  }

  /** The open calls and sends that the app began before {@link shut}. */
  ofApp(): readonly OutgoingCall[] {
    return [...this.#calls.keys()].filter((call) => this.#calls.get(call))
  }

  /**
   * Later calls of the app are not sent, so it knows for sure that they had no effect. They fail only when the node
   * closes: a loop that tries again at once would otherwise leave no time for anything else.
   */
  shut(): void {
    this.#isShut = true
    this.#window.flush()
  }

  /** Call it when the node closes, has a new boot, or the disks have room again. */
  look(): void {
    if (this.#services.closed()) {
      this.#sendWindow.flush()
      this.#window.flush()
      this.#timer?.cancel()
      this.#services.repeats.stop()
    }
    this.#sweep.stop()
    for (const call of this.#all()) call.look()
  }
  registryChanged(): void {
    if (this.#calls.size + this.#deliveries.size > MANY_CALLS) this.#sweep.ask()
    else this.#tellOfRegistry()
  }
  #tellOfRegistry(): void {
    for (const call of this.#all()) call.registryChanged()
  }
  wayChanged(peer: PeerId, way: Way): void {
    for (const call of this.#all()) call.wayChanged(peer, way)
  }

  call(
    target: Target,
    method: string,
    args: readonly unknown[],
    options: CallOptions = {},
    how: 'call' | 'system' = 'call',
  ): Promise<unknown> {
    try {
      // The caller's own code makes this promise, so an unhandled rejection belongs to the caller
      // (execute/stray-errors.ts).
      return this.#begin(target, method, args, options, how).then(
        ({ result }) => decodeUser(result, target.isOfNode ? this.#makeRefOfNode : this.makeRefOfCaller),
        throwHere,
      )
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** For the references in a result, which belong to whoever has asked. */
  readonly makeRefOfCaller: MakeRef = (referent) =>
    currentScope()?.own(this.#services.makeRef(referent) as AnyRef) ?? this.#makeRefOfNode(referent)

  readonly #makeRefOfNode: MakeRef = (referent) => ofNode(this.#services.makeRef(referent) as AnyRef)

  /** Same as `call`, with an encoded result. */
  async callBytes(
    target: Target,
    method: string,
    args: Uint8Array,
    options: CallOptions,
  ): Promise<Uint8Array> {
    return (await this.#begin(target, method, args, options, 'call')).result
  }

  /** Throws at once for an invalid call. */
  #begin(
    target: Target,
    method: string,
    args: Arguments,
    options: CallOptions,
    how: 'call' | 'system',
  ): Promise<Pick<Result, 'result'>> {
    try {
      const scope = currentScope()
      if (scope === undefined) Bypass.note(target.key)
      else if (target.isOfNode && isTransactingMethod(scope))
        return withoutScope(() => this.#begin(target, method, args, options, how)) // [node-is-never-undone]
      if (scope?.interceptor && how === 'call')
        return scope.interceptor.call(target, method, args, options.mustExist === true).then(
          (result) => ({ result }),
          (error: unknown) => Promise.reject(about(target.key, error)),
        )
      const prepared = this.#prepare(scope, how, target, method, args, options)
      if (scope !== undefined && this.#isFullForNested(prepared)) return this.#refuseNested(scope, prepared)
      const weight = scope === undefined ? 0 : weightOfCall(prepared.args)
      const span =
        how === 'call' && target.type !== LIMITS_TYPE && !prepared.forwarded
          ? tracing.tracer?.call({ type: target.type, method })
          : undefined
      const call = span === undefined ? prepared : { ...prepared, trace: span.headers }
      const nested = this.#nested
      nested.bytes += weight
      const answered = scope?.beginCall(target.info, method)
      return new Promise((resolve, reject) => {
        const done = (result: Result): void => {
          nested.bytes -= weight
          answered?.()
          span?.end(undefined)
          resolve(result)
        }
        const failed = (error: unknown): void => {
          nested.bytes -= weight
          answered?.()
          span?.end(typeOfError(error))
          reject(about(target.key, error))
        }
        if (scope?.transaction) this.#startJoined(scope, call, done, failed)
        else if (scope !== undefined) this.#startNested(scope, call, done, failed).catch(failed)
        else if (how === 'call' && this.#isFull(call)) this.#refuse().then(failed)
        else this.#start(scope, call, done, failed)
      })
    } catch (error) {
      throw about(target.key, error)
    }
  }

  /** Prepares a call before it is sent. Throws if it is invalid. */
  #prepare(
    scope: CallScope | undefined,
    how: How,
    target: Target,
    method: string,
    args: Arguments,
    options: InternalOptions,
  ): OutgoingCallInit {
    this.#services.checkOpen()
    if (scope === undefined) checkCaller(this.#services.mesh, 'a call')
    this.#checkMethod(target, method, how)
    const chain = scope?.chain ?? []
    if (chain.length >= MOST_RETURNS && chain.filter((key) => key === target.key).length >= MOST_RETURNS)
      throw tooDeep(chain, target.key)
    checkDurability(options.durability)
    const isAborted =
      scope !== undefined && (scope.signal.aborted || this.#services.clock.now() >= scope.deadline)
    const isCleanup = isAborted && scope.calls?.mayCleanUp(target, method) === true
    const bounds = (target.isOfNode && !scope?.transaction) || isCleanup ? undefined : scope
    const signal = anySignal(options.signal, bounds?.signal)
    if (signal?.aborted) throw cancelled(target, method, signal, executedBefore(scope))
    const encoded = this.#encode(target, method, args)
    const timeoutMs = timeoutOf(options)
    if (how === 'system')
      refuseKey(options, `restoring or copying ${target.key} is no call of a method`, 'Do it without one')
    const key = keyOf(options, method, encoded)
    const leftMs = bounds === undefined ? timeoutMs : bounds.deadline - this.#services.clock.now()
    const limitMs = options.timeoutMs === undefined ? Number.POSITIVE_INFINITY : timeoutMs
    const isRenewable = how === 'call' && scope?.transaction === undefined // [only-computations-run-long]
    // Calls of the runtime still pass: they store dead letters, and free the slots of step limits.
    const isTooLate = this.#isShut && scope === undefined && !isForRuntime(target.type)
    return {
      target,
      method,
      args: encoded,
      chain,
      // A nested call has no more time than the call that made it, because nobody waits for its answer longer than
      // that.
      timeoutMs: Math.min(timeoutMs, leftMs),
      limitMs: isRenewable ? limitMs : undefined,
      isTimed: limitMs < NO_LIMIT_MS || bounds?.isTimed,
      outer: bounds && { scope: bounds, timeoutMs },
      retries: options.maxRetries ?? target.info?.maxRetries ?? -1,
      // Supervised code that is cancelled still waits for its calls, or their compensation could overtake them [compensation-waits].
      signal: how === 'call' && scope?.supervisor !== undefined ? options.signal : signal,
      ...(isTooLate && { isTooLate: true as const }),
      ...(how === 'system' && { system: true as const }),
      ...(options[ON_COST] && { onCost: options[ON_COST] }),
      ...(options.mustExist && { mustExist: true as const }),
      ...(options.durability && { durability: options.durability }),
      ...(key ? { key } : options.keyOwner !== undefined && { owner: ownerOf(options) }),
      ...(scope === undefined && takeForwarded(target.key)),
    }
  }

  /**
   * Makes a one-way call. Through a method's own reference, it becomes part of the actor's task queue, and this resolves when it is there.
   * Elsewhere it is sent at once, and nobody waits for its answer. So neither has a time limit.
   * `ended` is called when the send is in that queue, has been answered, or has failed.
   */
  async send(
    target: Target,
    method: string,
    args: Arguments,
    options: CallOptions = {},
    ended = nothing,
  ): Promise<void> {
    const scope = currentScope()
    if (scope !== undefined && target.isOfNode && scope.chain.length > 0)
      return withoutScope(() => this.send(target, method, args, options, ended)) // [node-is-never-undone]
    if (scope !== undefined)
      return scope.sending((taskQueue) => {
        checkSendOptions(options, `${target.key}.${method}`)
        this.#checkMethod(target, method, 'call')
        const encoded = this.#encode(target, method, args)
        taskQueue.send(target, method, encoded, this.#versionOfSend(target, encoded))
        ended()
      })
    Bypass.note(target.key)
    checkSendOptions(options, `${target.key}.${method}`)
    const prepared = this.#prepare(undefined, 'call', target, method, args, {
      ...options,
      timeoutMs: NO_LIMIT_MS,
    })
    if (prepared.isTooLate && !prepared.forwarded) throw isLeaving('Send')
    const { quota } = this.#services.mesh
    // Sends that wait for room must leave memory for reads and deletions.
    if (quota.isFull && this.#pendingBytes >= this.#limits.pendingBytes / 2) {
      const error = quota.error()
      await sleep(this.#services.clock, REFUSAL_PAUSE_MS)
      throw about(target.key, error)
    }
    if (this.#isFull(prepared)) throw about(target.key, await this.#refuse())
    const version = this.#versionOfSend(target, prepared.args)
    const call = { trace: tracing.tracer?.later(), ...prepared, version, dropsResult: true as const }
    this.#start(undefined, call, ended, (error, sent) => {
      if (call.forwarded && this.#services.closed() && goesToNextHolder(call.retries, error)) return
      this.#services.sendFailed(
        call,
        about(target.key, error),
        sent?.seed,
        sent?.failure?.isInterrupted === true,
      )
      ended()
    })
  }

  /**
   * [work-knows-its-version]. A sender without the class means what a call would mean now: to the owner of the shard,
   * or else to the oldest class in the mesh.
   */
  #versionOfSend({ key, type, info, init, workVersion }: Target, args: Uint8Array): number | undefined {
    if (!hasArguments(args) && !hasArguments(init)) return undefined
    const declared = workVersion ?? info?.workVersion
    const { registry } = this.#services.mesh
    if (declared !== undefined || registry === undefined) return declared
    const shard = registry.shards.of(key)
    const hosts = liveHostsOf(registry, type)
    const owners = hosts.filter(({ boot }) => boot === shard?.owner)
    const versions = (owners.length > 0 ? owners : hosts).map((host) => versionAt(host, type))
    return versions.length > 0 ? Math.min(...versions) : shard && (shard.version ?? 0)
  }

  /** Calls of the runtime are exempt: they store dead letters, and free the slots of step limits. */
  #isFull({ target, timeoutMs }: OutgoingCallInit): boolean {
    if (isForRuntime(target.type)) return false
    return this.#pendingBytes >= this.#limits.pendingBytes || this.#window.refuses(target.key, timeoutMs)
  }

  /** Each boot counts anew, because the calls at the gates of a fenced one never end. */
  get #nested(): { bytes: number } {
    const { boot } = this.#services.mesh
    if (this.#knownNested.boot !== boot) this.#knownNested = { boot, bytes: 0 }
    return this.#knownNested
  }

  /** Small calls have more room, so that one method with large ones does not fail all others. */
  #isFullForNested({ target, args, system }: OutgoingCallInit): boolean {
    const mostBytes = this.#limits.pendingBytes * (args.length < LARGE_PAYLOAD_BYTES ? 2 : 1)
    return this.#nested.bytes >= mostBytes && !system && !isForRuntime(target.type)
  }

  /** Like the refusal by a host. The call takes its position, so that the later ones have the same IDs in a rerun. */
  #refuseNested(scope: CallScope, init: OutgoingCallInit): Promise<never> {
    const calls = scope.transaction ? undefined : scope.calls
    const error = tooManyNestedCalls(this.#nested.bytes, executedBefore(scope))
    calls?.begin(init)
    calls?.failed(init, error, undefined)
    const refusal = about(init.target.key, error)
    return sleep(this.#services.clock, REFUSAL_PAUSE_MS).then(() => Promise.reject(refusal))
  }

  /** Resolves with the error. */
  async #refuse(): Promise<Error> {
    const bytes = this.#pendingBytes
    await sleep(this.#services.clock, REFUSAL_PAUSE_MS)
    return tooManyCalls(bytes)
  }

  /** Makes one attempt to deliver an entry of a task queue. Rejects if nobody answers, or when `over` returns true. */
  deliver(init: OutgoingCallInit, over: () => boolean, waits?: Waits): Promise<Delivered> {
    const closed = (): boolean => over() || this.#services.closed()
    const call = new OutgoingCall({ ...this.#services, closed }, init)
    const waited = waits?.add(call, false)
    return new Promise((resolve, reject) =>
      this.#sendWindow.enter(init.target.key, weightOfCall(init.args) + init.target.init.length, (ended) =>
        this.#send(call, this.#deliveries, false, (result, error) => {
          waited?.()
          if (result !== undefined) resolve({ error: undefined })
          else if (call.isFinal || error instanceof BadInputError)
            resolve({
              error: about(init.target.key, error),
              isInterrupted: call.failure?.isInterrupted === true,
            })
          else reject(error)
          ended()
        }),
      ),
    )
  }

  /** Throws unless the app may begin a transaction. */
  checkTakesWork(): void {
    this.#services.checkOpen()
    if (this.#isShut) throw isLeaving('Make the transaction')
  }

  /** A system call for the commit of a transaction. It is made even while the peer leaves. */
  system(
    call: SystemCall,
  ): Promise<{ readonly answer?: Result | ErrorAnswer | undefined; readonly error?: unknown }> {
    const init = { ...call, system: true, chain: [], retries: -1, signal: undefined } as const
    const outgoing = new OutgoingCall(this.#services, { ...init, ...takeForwarded(call.target.key) })
    return new Promise((resolve) =>
      this.#send(outgoing, this.#calls, false, (result, error) =>
        resolve({ answer: result ?? outgoing.failure, error }),
      ),
    )
  }

  /** The class against which this peer can check the method. Undefined if only other peers have the class or the method. */
  classToCheck({ info, type }: Target, method: string): Target['info'] {
    if (info === undefined || info.allMethods.has(method)) return info
    const peers = this.#services.mesh.registry?.peers.values() ?? []
    return [...peers].some((peer) => hasMethod(peer, type, method)) ? undefined : info
  }

  /** Throws if no peer has the method. Another peer may have a newer class than this one. */
  #checkMethod(target: Target, method: string, how: How): void {
    const info = how === 'system' ? undefined : this.classToCheck(target, method)
    if (info !== undefined) checkMethod(info, method, how)
  }

  *#all(): Iterable<OutgoingCall> {
    yield* this.#calls.keys()
    yield* this.#deliveries.keys()
  }

  #encode(target: Target, method: string, args: Arguments): Uint8Array {
    return encodedWithin(target, method, args, this.#limits.maxBytes)
  }

  /** A call from inside an actor leaves once others may see the state that its method has seen [output-gate]. */
  async #startNested(scope: CallScope, init: OutgoingCallInit, done: Resolve, failed: Reject): Promise<void> {
    const { target, method, signal } = init
    const { calls, isOver: isOrphan } = scope
    const { ofStep, restored } = calls?.init ?? {}
    // Hooks have no ID from which their calls could derive theirs, and an app has given up that of a call that it has aborted.
    const named = calls?.hasCleanedUp && !ofStep ? undefined : calls?.begin(init)
    const afterCheckpoint = calls?.lowWaterMark
    await unlessAborted(signal, scope.pass(), () => cancelled(target, method, signal, executedBefore(scope)))
    // After a checkpoint, the call has a number of its actor, of which the marks of the outer call say nothing.
    const lowWaterMarks = afterCheckpoint
      ? { own: 0, all: afterCheckpoint() }
      : { ...scope.lowWaterMarks, own: 0 }
    if (named === undefined) return this.#start(scope, init, done, failed)
    const { id, seed, key } = named
    this.#start(
      scope,
      {
        ...init,
        key,
        seed,
        isOrphan,
        ofStep,
        restored,
        identity: { id, lowWaterMarks: () => lowWaterMarks },
      },
      done,
      failed,
    )
  }

  /** A call of a transaction needs no gate: nothing that it does counts before the commit. */
  #startJoined(scope: CallScope, init: OutgoingCallInit, done: Resolve, failed: Reject): void {
    try {
      const { ended, ...joined } = scope.transaction!.join(init)
      const returned: Resolve = (result) => {
        const instead = ended(result)
        if (instead === undefined) done(result)
        else failed(instead)
      }
      this.#start(scope, { ...init, ...joined }, returned, (error, sent) =>
        failed(ended(sent?.failure, about(init.target.key, error)) ?? error),
      )
    } catch (error) {
      failed(error)
    }
  }

  #start(scope: CallScope | undefined, init: OutgoingCallInit, done: Resolve, failed: Reject): void {
    const lost = this.#unanswered.lostWith(init)
    const call = new OutgoingCall(this.#services, lost > 0 ? { ...init, lost } : init)
    const waited = scope?.waits?.add(call, scope.chain.includes(init.target.key)) ?? nothing
    const weight = scope === undefined ? weightOfCall(init.args) : 0
    this.#pendingBytes += weight
    // A leave has a shorter limit of its own for the calls of consumers.
    const isOfApp = scope === undefined && !init.isTooLate && init.target.type !== CONSUMERS_TYPE
    const leave: Leave = (ended) =>
      this.#send(call, this.#calls, isOfApp, (result, error) => {
        this.#pendingBytes -= weight
        waited()
        this.#unanswered.ended(init, call.givenUpAt)
        if (result === undefined) {
          scope?.calls?.failed(init, error, call.failure)
          failed(error, call)
        } else done(result)
        ended()
      })
    // Nested calls skip flow control, because their root call has passed it.
    if (scope !== undefined || init.system || this.#isShut) leave(nothing)
    else this.#enter(init, weight, leave)
  }

  /** A call that is aborted while it waits, or runs out of time, leaves at once and fails as usual. */
  #enter({ target, signal, timeoutMs }: OutgoingCallInit, weight: number, leave: Leave): void {
    let stopWatching = nothing
    const giveUp = this.#window.enter(target.key, weight, (ended) => {
      stopWatching()
      leave(ended)
    })
    if (giveUp === undefined) return
    const timer = timeoutMs < NO_LIMIT_MS ? this.#services.clock.setTimer(timeoutMs, giveUp) : undefined
    signal?.addEventListener('abort', giveUp)
    stopWatching = () => {
      timer?.cancel()
      signal?.removeEventListener('abort', giveUp)
    }
  }

  #send(call: OutgoingCall, among: Map<OutgoingCall, boolean>, isOfApp: boolean, done: OnCallEnd): void {
    among.set(call, isOfApp)
    outside(() => {
      call.start((result, error) => {
        among.delete(call)
        done(result, error)
      }, this.#watch)
    })
  }

  readonly #watch = (dueAt: number): void => {
    if (dueAt >= (this.#timer?.at ?? Number.POSITIVE_INFINITY)) return
    this.#timer?.cancel()
    const { clock } = this.#services
    const timer = clock.setTimer(Math.max(0, dueAt - clock.now()), () => {
      this.#timer = undefined
      for (const call of this.#all()) {
        if (call.dueAt <= clock.now() + DUE_SOON_MS) call.look()
        this.#watch(call.dueAt)
      }
    })
    this.#timer = { at: dueAt, cancel: () => timer.cancel() }
  }
}

/** Throws if the arguments are no plain data, or too large. */
export function encodedWithin(target: Target, method: string, args: Arguments, maxBytes: number): Uint8Array {
  const encoded = isBytes(args) ? args : encodeArguments(args, `${target.key}.${method}`)
  if (encoded.length <= maxBytes) return encoded
  throw new TooLargeError(
    `the arguments of ${target.key}.${method} take ${encoded.length} bytes, over the limit of ${maxBytes}. Send them in several calls, or store them in the actor first`,
  )
}

/**
 * Adds the place where the app waits for the call to the stack. Otherwise it would only show where the frame was read.
 */
export function throwHere(error: unknown): never {
  // Refusals for load come in thousands, and each stack costs as much as a call.
  if (isError(error) && !(error instanceof OverloadedError)) {
    const { stack } = error
    Error.captureStackTrace(error, throwHere)
    if (stack !== undefined && error.stack?.includes('\n') !== true) error.stack = stack
  }
  throw error
}

type SystemCall = Pick<
  OutgoingCallInit,
  'target' | 'method' | 'args' | 'timeoutMs' | 'identity' | 'transaction'
>

const isLeaving = (what: string): Error =>
  new MeshUnavailableError(`this node is leaving its mesh. ${what} through another one`, { executed: 'no' })

type Resolve = (result: Result) => void
type Reject = (error: unknown, sent?: OutgoingCall) => void

/** `executed` for an unsent call. If its method has a call ID, an earlier run may have sent it. */
const executedBefore = (scope: CallScope | undefined): Executed => (scope?.calls ? 'unknown' : 'no')

/**
 * A chain of calls can return to an actor that does not have to wait. With this many returns, it is probably endless.
 */
const MOST_RETURNS = 32

/** A reference that the app has got in a result is like one from `node.actor` [node-is-never-undone]. */
const ofNode = (ref: AnyRef): AnyRef =>
  madeThrough(
    ref,
    through((start, awaited) => (awaited === undefined ? withoutScope(start) : asNode(start))),
  )

const nothing = (): void => {}

/** The answer to a call of a task queue. An undefined error means a result. */
export interface Delivered {
  readonly error: unknown
  /** As in its answer. */
  readonly isInterrupted?: boolean
}

function checkSendOptions(options: CallOptions, method: string): void {
  if (options.mustExist)
    throw new BadInputError(
      `${method} was called by send, which takes no mustExist: give its class the option creates`,
    )
  if (options.durability !== undefined)
    throw new BadInputError(`${method} was called by send, which returns nothing: call it without durability`)
  refuseKey(
    options,
    `${method} was called by send, which could not tell you of a refusal`,
    'Call the method with it, and await the answer',
  )
}

export function timeoutOf({ timeoutMs = DEFAULT_TIMEOUT_MS }: Pick<CallOptions, 'timeoutMs'>): number {
  if (timeoutMs > 0 && !Number.isNaN(timeoutMs)) return Math.min(timeoutMs, MAX_TIMEOUT_MS)
  throw new BadInputError(`timeoutMs is ${timeoutMs}: give a number of milliseconds above 0`)
}

function checkDurability(value: unknown): void {
  if (value === undefined || value === 'synced') return
  throw new BadInputError(
    `durability is ${JSON.stringify(value)}, but the only durability is 'synced': on the disks of a majority. Write that, or leave it out. To answer before the disks have a change, give the class a relaxed policy, such as checkpoint: { everyMs: 100 }`,
  )
}
