// The open requests of a process, which it keeps until some holder has answered them.
//
//     worker                     holder A                 holder B
//     add, as call 7 ──────────▶ stores it, is killed
//     add, as call 8: waits                               takes the lock, and starts
//     7 and 8 ──────────────────────────────────────────▶ the actor knows 7, and runs only 8
//
// - [forwarded-keeps-id] A call is repeated only under the ID with which it was first sent. If the registry has dropped that
//   ID, the call fails: its actor may have forgotten it.
// - [forwarded-keeps-order] Each holder gets the open calls in the order in which the app has made them.

import type { ActorKey, BootId } from '../../mesh/ids.ts'
import {
  ActorUnavailableError,
  CallCancelledError,
  CallExpiredError,
  type Executed,
  MeshError,
  MeshUnavailableError,
} from '../api/errors.ts'
import { tooManyCalls } from '../kernel/call/call-errors.ts'
import { type CallIdentity, CallNumbers } from '../kernel/call/call-numbers.ts'
import { type InternalOptions, ON_COST, SESSION } from '../kernel/call/internal-options.ts'
import { DEFAULT_TIMEOUT_MS, timeoutOf } from '../kernel/call/long-calls.ts'
import { REFUSAL_PAUSE_MS } from '../kernel/call/retries.ts'
import { LIVE_MS } from '../modules/watches/subscription.ts'
import { realClock } from '../ports/real-world.ts'
import { NO_LIMIT_MS, sleep } from '../ports/timing.ts'
import type { TraceHeaders } from '../ports/tracing.ts'
import { type AskBackHandler, type Channel, ChannelClosed } from './channel.ts'
import {
  ASK_NEXT_HOLDER,
  type AttachKind,
  type AttachRequests,
  type Envelope,
  REGISTER_AGAIN,
  type SentOptions,
} from './protocol.ts'

/** The holder has the same time limit, and its error says more. So that gets this long to arrive. */
const GRACE_MS = 250
/** After a failed registration, as in a mesh without a head. */
const REGISTER_PAUSE_MS = 100

/** A run of a transaction's function. It exists only at one holder. */
export interface RunAt {
  readonly channel: Channel
  readonly n: number
}

export interface HolderRequest<K extends AttachKind = AttachKind> {
  readonly kind: K
  /** Is called for each holder. */
  readonly body: (channel: Channel) => AttachRequests[K][0]
  /** For errors. */
  readonly what: string
  readonly options?: InternalOptions & { readonly onProgress?: ((progress: never) => void) | undefined }
  readonly back?: AskBackHandler<AttachRequests[K][1]>
  /** Its time limit does not apply while a holder works on it, or not at all. */
  readonly lasts?: 'at the holder' | 'for ever'
  /** It rejects with {@link ChannelClosed} instead of going to the next holder. */
  readonly isOnce?: boolean
  /** It is no work for which a leave would wait. */
  readonly isSubscription?: true
  /** It makes a call to this actor. */
  readonly to?: ActorKey | undefined
  readonly weight?: number
  readonly trace?: TraceHeaders | undefined
  readonly run?: RunAt | undefined
}

interface ForwardedRequest {
  readonly request: HolderRequest
  readonly at: number
  readonly began: number
  readonly number: Required<CallIdentity> | undefined
  readonly resolve: (value: unknown) => void
  readonly reject: (error: unknown) => void
  /** The holder that has it now. */
  sentTo?: Channel | undefined
  /** The ID under which a holder may have run it. */
  caller?: BootId | undefined
  /** How many holders have had it, and how many of them have crashed. */
  holders: number
  lost: number
  timer?: NodeJS.Timeout | undefined
}

export class Forwarder {
  /** Is called for a new holder, and when {@link isSilent} changes. */
  readonly listeners = new Set<() => void>()
  readonly #dataDir: string
  readonly #mostWeight: number
  readonly #open = new Set<ForwardedRequest>()
  /** The caller is filled in when a call is sent. */
  readonly #numbers = new CallNumbers({ boot: '' as BootId })
  readonly #unsentCalls = new Set<ForwardedRequest>()
  readonly #planned = new WeakSet<Channel>()
  #channel: Channel | undefined
  #caller: BootId | undefined
  #registration: { readonly at: Channel; isDone: boolean; why?: string } | undefined
  #weight = 0
  #silence: NodeJS.Timeout | undefined
  #isSilent = false
  #heardAt = Number.NEGATIVE_INFINITY
  #isClosed = false
  /** Set by {@link shut}, and resolved by {@link close}. */
  #shut: PromiseWithResolvers<void> | undefined

  /** `mostWeight`: of the unanswered calls and sends. */
  constructor(dataDir: string, mostWeight: number) {
    this.#mostWeight = mostWeight
    this.#dataDir = dataDir
  }

  get channel(): Channel | undefined {
    return this.#channel?.isOpen ? this.#channel : undefined
  }
  /** A call that took another way would overtake these [forwarded-keeps-order]. */
  get hasUnsentCalls(): boolean {
    return this.#unsentCalls.size > 0
  }
  get work(): readonly object[] {
    return [...this.#open].filter(({ request }) => !request.isSubscription)
  }
  /** No holder has been heard for so long that watches are not live. */
  get isSilent(): boolean {
    return this.#isSilent
  }
  get isClosed(): boolean {
    return this.#isClosed
  }
  /** Why a request has no answer. */
  get why(): string {
    if (this.channel === undefined) return `no process runs the actors of ${this.#dataDir} at present`
    return this.#registration?.why ?? `the process that holds ${this.#dataDir} does not answer`
  }

  connect(channel: Channel): void {
    this.#channel = channel
    this.heard()
    void channel.closed.then(() => channel.isLocal && this.heard())
    if (this.#caller !== undefined) this.#register(channel) // Otherwise the holder takes the ID for that of a dead process.
    this.#sendAll()
    this.#notify()
  }

  /** The holder has given a sign of life. */
  heard(): void {
    const set = (isSilent: boolean): void => {
      if (isSilent === this.#isSilent) return
      this.#isSilent = isSilent
      this.#notify()
    }
    this.#heardAt = performance.now()
    set(false)
    clearTimeout(this.#silence)
    if (!this.channel?.isLocal) this.#silence = setTimeout(set, LIVE_MS, true).unref()
  }

  /** The end of this channel will be no crash [planned-move-is-free]. */
  expectEnd(channel: Channel): void {
    this.#planned.add(channel)
  }

  /** This process is about to close its channel, and to attach again with its calls still open [forwarded-keeps-id]. */
  keepId(): void {
    if (this.channel === undefined) return
    this.expectEnd(this.channel)
    this.channel.ask('keepId', { options: {} }).catch(() => {})
  }

  /** Like `CallClient.shut`: later work is not sent, and fails at the close. Transactions that have begun go on. */
  shut(): void {
    this.#shut ??= Promise.withResolvers()
  }

  close(): void {
    this.#isClosed = true
    this.#shut?.resolve()
    clearTimeout(this.#silence)
    for (const open of this.#open) open.reject(nodeClosed(executedOf(open)))
    this.#notify()
  }

  /** Settles like the holder's handler. The request has left, or has its place in the order, when this returns. */
  async ask<K extends AttachKind>(given: HolderRequest<K>): Promise<unknown> {
    const request = given as unknown as HolderRequest
    const { to, run, weight = 0, options = {}, what } = request
    const { signal } = options
    timeoutOf(options)
    const isNewWork = run === undefined && request.kind !== 'commit' && !request.isSubscription
    if (this.#shut && isNewWork && !this.#isClosed) await this.#shut.promise
    if (this.#isClosed) throw nodeClosed('no')
    if (signal?.aborted) throw cancelled(what, signal, 'no')
    if (weight > 0 && this.#weight >= this.#mostWeight) {
      await sleep(realClock, REFUSAL_PAUSE_MS)
      throw tooManyCalls(this.#weight)
    }
    const { promise, resolve, reject } = Promise.withResolvers()
    const began = performance.now()
    const number = to === undefined || run !== undefined ? undefined : this.#numbers.take(to, began)
    const open: ForwardedRequest = {
      request,
      number,
      resolve,
      reject,
      at: Date.now(),
      began,
      holders: 0,
      lost: 0,
    }
    // A transaction that is voting goes on, so only its holder can say that nothing was changed.
    const abort = (): void => {
      if (request.kind !== 'transaction' || !open.sentTo) reject(cancelled(what, signal, executedOf(open)))
    }
    signal?.addEventListener('abort', abort)
    this.#open.add(open)
    this.#weight += weight
    try {
      this.#queue(open)
      this.#send(open)
      return await promise
    } finally {
      signal?.removeEventListener('abort', abort)
      clearTimeout(open.timer)
      number?.settle()
      this.#open.delete(open)
      this.#unsentCalls.delete(open)
      this.#weight -= weight
    }
  }

  #queue(open: ForwardedRequest): void {
    const { options = {}, lasts, what, to } = open.request
    // The holder may have waited for an hour, so the next one gets the full time to come.
    if (isRenewable(open.request) && open.sentTo?.isOpen === false) open.timer = void clearTimeout(open.timer)
    open.sentTo = undefined
    if (open.number) this.#unsentCalls.add(open)
    if (lasts === 'for ever') return
    const late = (): void => {
      const silentMs = open.sentTo?.isLocal ? 0 : performance.now() - this.#heardAt
      if (isRenewable(open.request) && open.sentTo !== undefined && silentMs < DEFAULT_TIMEOUT_MS) {
        open.timer = setTimeout(late, DEFAULT_TIMEOUT_MS - silentMs)
        return
      }
      const [{ why }, ms, executed] = [this, Math.round(performance.now() - open.began), executedOf(open)]
      const text = `${what} has had no answer for ${ms} ms: ${why}. Check that the server runs, and try again${executed === 'no' ? '' : '. It may have taken effect'}`
      open.reject(
        to
          ? new ActorUnavailableError(text, why, ms, { executed })
          : new MeshUnavailableError(text, { executed }),
      )
    }
    open.timer ??= setTimeout(late, Math.min(NO_LIMIT_MS, timeoutOf(options) + GRACE_MS))
  }

  #sendAll(): void {
    for (const open of this.#open) this.#send(open) // [forwarded-keeps-order]
  }

  #send(open: ForwardedRequest): void {
    const { request, number } = open
    const channel = request.run?.channel ?? this.channel
    if (channel === undefined || open.sentTo !== undefined) return
    if (number && !this.#register(channel)) return
    const caller = this.#caller!
    if (number && open.holders > 0 && open.caller !== caller) return open.reject(expired(request.what)) // [forwarded-keeps-id]
    const call = number && {
      actor: request.to!,
      id: { ...number.id, caller },
      lowWaterMarks: number.lowWaterMarks(),
      at: open.at,
      isRepeat: open.holders > 0,
      lost: open.lost,
      trace: request.trace,
    }
    const envelope: Envelope = {
      body: request.body(channel),
      options: optionsOf(open),
      call,
      run: request.run?.n,
    }
    Object.assign(open, { sentTo: channel, caller, holders: open.holders + 1 })
    this.#unsentCalls.delete(open)
    if (request.lasts) open.timer = void clearTimeout(open.timer)
    const { signal, [ON_COST]: onCost, onProgress } = request.options ?? {}
    const back = request.back ?? ((value: never) => void (onCost ?? onProgress)?.(value))
    channel
      .ask(request.kind, envelope, { signal, back })
      .then(open.resolve, (error) => this.#failed(open, channel, error))
  }

  #failed(open: ForwardedRequest, channel: Channel, error: unknown): void {
    if (!this.#open.has(open)) return
    const { isOnce, run, options: { maxRetries = -1 } = {}, what } = open.request
    // The class of what an actor has thrown is another, so it cannot pass for a refusal.
    const refusal = error instanceof MeshError && error.constructor === MeshError ? error.code : undefined
    if (refusal === ASK_NEXT_HOLDER || refusal === REGISTER_AGAIN) open.holders--
    else if (!(error instanceof ChannelClosed) || isOnce || run) return open.reject(error)
    else if (!this.#planned.has(channel) && ++open.lost > maxRetries && maxRetries >= 0)
      return open.reject(retriesUsedUp(what, maxRetries))
    this.#queue(open)
    if (refusal !== REGISTER_AGAIN) return
    if (this.#registration?.isDone && open.caller === this.#caller) this.#registration = undefined
    this.#send(open)
  }

  /** Whether this holder has confirmed the ID of this process. If not, it is asked to. */
  #register(channel: Channel): boolean {
    if (this.#registration?.at === channel) return this.#registration.isDone
    this.#registration = { at: channel, isDone: false }
    const insist = async (): Promise<void> => {
      while (channel.isOpen)
        try {
          this.#caller = (await channel.ask('register', { body: this.#caller, options: {} })) as BootId
          this.#registration = { at: channel, isDone: true }
          return this.#sendAll()
        } catch (error) {
          if (error instanceof MeshUnavailableError)
            this.#registration = { at: channel, isDone: false, why: error.message }
          await sleep(realClock, REGISTER_PAUSE_MS)
        }
    }
    void insist()
    return false
  }

  #notify(): void {
    for (const listener of [...this.listeners]) listener()
  }
}

/** The holder decides how long such a call may take (call/long-calls.ts). This process waits while it hears the holder. */
const isRenewable = ({ kind, run, options }: HolderRequest): boolean =>
  kind === 'call' && run === undefined && options?.timeoutMs === undefined

/** A holder gets only the time that is left. A request without a time limit has defaults of its own. */
function optionsOf({ request, began }: ForwardedRequest): SentOptions {
  const { signal: _, [SESSION]: session, [ON_COST]: onCost, onProgress, ...options } = request.options ?? {}
  const isTimed = !request.lasts && options.timeoutMs !== undefined
  const timeoutMs = timeoutOf(options)
  const leftMs = Math.max(1, timeoutMs - Math.floor(performance.now() - began))
  return {
    ...options,
    ...(isTimed && timeoutMs < NO_LIMIT_MS && { timeoutMs: leftMs }),
    ...(session && { session }),
    ...((onCost ?? onProgress) && { callback: onCost ? 'onCost' : 'onProgress' }),
  }
}

const executedOf = ({ holders }: ForwardedRequest): Executed => (holders > 0 ? 'unknown' : 'no')

export const nodeClosed = (executed: Executed): Error =>
  new MeshUnavailableError('this node is closed: create another', { executed })

const cancelled = (what: string, signal: AbortSignal | undefined, executed: Executed): Error =>
  new CallCancelledError(
    `${what} was cancelled ${executed === 'no' ? 'before it was sent, so nothing happened' : 'after it was sent, so it may have taken effect'}`,
    { executed, cause: signal?.reason },
  )

const expired = (what: string): Error =>
  new CallExpiredError(
    `this process was away for so long that the mesh has forgotten its calls. ${what} may have taken effect, so look before you repeat it`,
    { executed: 'unknown' },
  )

function retriesUsedUp(what: string, retries: number): Error {
  const why = `the process that held the data directory was lost, and this call may be retried only ${retries} time(s)`
  const text = `${what} has no answer: ${why}. The method may have run, so look at its state before you call it again, or raise maxRetries`
  return new ActorUnavailableError(text, why, 0, { executed: 'unknown' })
}
