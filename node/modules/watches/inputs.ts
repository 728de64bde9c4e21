// The inputs of the live queries on this peer (live-query.ts). An input is one call, query or read of a state, which a
// watch keeps fresh. All queries with an equal read share it, so an author has one stream, however many lists show her.
//
// - [input-outlasts-errors] An error is an outcome like a value, because the query may catch it. The host sends a method's errors
//   and an actor's absence as values. If the watch ends all the same, the input begins another: at once if the watch had a value,
//   as at a deletion, and otherwise after a pause, or when somebody needs a fresh outcome.

import { encode } from '../../../checkpoint/records/codec.ts'
import { hasCode } from '../../api/errors.ts'
import { haveSameEpochs } from '../../api/lineage.ts'
import type { WatchState } from '../../api/watch.ts'
import type { Target } from '../../kernel/call/target.ts'
import { type ErrorFrame, toFrame } from '../../kernel/messages/remote-error.ts'
import type { Clock } from '../../ports/ports.ts'
import { Debounce } from '../../ports/timing.ts'
import type { FollowedInput, WatchRelay } from './reader.ts'
import { type Commits, LIVE_MS } from './subscription.ts'
import { type InputValue, keyOfWatch, type WatchQuery } from './watch-frames.ts'

/** The pause before a refused watch is tried again. As long as a beat, so a refused input costs no more than a live one. */
const AGAIN_MS = 2000
/**
 * What an input costs the mesh beside its method: to begin its watch, to ask for a fresh outcome, and for each heartbeat. With
 * small methods, that is nearly all. Without a price, a user could keep the hosts busy by opening and refreshing large lists.
 */
export const INPUT_COST_MS = { begin: 0.25, ask: 0.05, beat: 0.02 } as const

/** The memory of an input's watch, which counts in addition to the encoded outcome. */
const WATCH_BYTES = 2048

type Listener = (state: WatchState<unknown>) => void

type FollowActor = (target: Target, query: WatchQuery, listener: Listener, relay: WatchRelay) => FollowedInput

/** Where an input comes from. Other modules make their own sources, and give them to `WatchReading.read`. */
export interface InputSource extends Pick<WatchQuery, 'cut'> {
  /** The same for equal reads. */
  readonly key: string
  readonly title: string
  /** The same read as of `cut`. Such an input has one outcome, which never changes. */
  readonly at: (cut: number) => InputSource
  readonly follow: (listener: Listener, relay: WatchRelay) => FollowedInput
  readonly valueOf: (watched: unknown) => InputValue
  /** The value for a watch that is refused because its actor does not exist. Default: that error. */
  readonly ifAbsent?: InputValue
}

/** The value or error of one read. */
export interface ReadOutcome extends Commits {
  /** The encoded result, from which each run decodes its own copy. For an error: a fingerprint by which errors are compared. */
  readonly bytes: Uint8Array
  readonly error?: ErrorFrame
  /** A stand-in has answered. */
  readonly isAbsent?: boolean
  /** See {@link WatchState.lineage}. */
  readonly lineage?: string | undefined
}

/** A live query, as its inputs see it. */
export interface InputUser {
  changed(): void
  /** {@link WatchInput.isLive} has changed. */
  liveChanged(): void
  pay(ms: number): void
}

interface FreshnessRequest {
  readonly user: InputUser
  readonly resolve: () => void
}

export class WatchInputs {
  readonly #clock: Clock
  readonly #followActor: FollowActor
  readonly #all = new Map<string, WatchInput>()

  constructor(clock: Clock, followActor: FollowActor) {
    this.#clock = clock
    this.#followActor = followActor
  }

  ofActor(target: Target, query: WatchQuery): InputSource {
    return {
      key: keyOfWatch(target, query),
      title: `${target.key}.${query.method}`,
      cut: query.cut,
      at: (cut) => this.ofActor(target, { ...query, cut }),
      follow: (listener, relay) => this.#followActor(target, query, listener, relay),
      valueOf: (watched) => watched as InputValue,
    }
  }

  /** Adds `user` to the input for `source`. The user has to await {@link WatchInput.fresh} before it takes the first outcome. */
  join(source: InputSource, user: InputUser): WatchInput {
    const input =
      this.#all.get(source.key) ?? new WatchInput(source, this.#clock, () => this.#all.delete(source.key))
    this.#all.set(source.key, input)
    input.users.add(user)
    return input
  }
}

export class WatchInput {
  readonly users = new Set<InputUser>()
  outcome: ReadOutcome | undefined
  /** False while the outcome may be old. */
  isLive = true
  readonly source: InputSource
  readonly #ended: () => void
  readonly #retry: Debounce
  /** Marks the input as not live if a new watch takes too long for its first value. */
  readonly #firstValueTimer: Debounce
  #following: FollowedInput | undefined
  /** The callers of `fresh` whose request is in flight. Undefined if no request is. */
  #asked: FreshnessRequest[] | undefined
  /** The callers of `fresh` that came after that request had left. They share the next one. */
  #waiting: FreshnessRequest[] = []
  /** If this input is itself a live query: the bytes of that query's own inputs. */
  #inputBytes = 0

  constructor(source: InputSource, clock: Clock, ended: () => void) {
    this.source = source
    this.#ended = ended
    this.#retry = new Debounce(clock, AGAIN_MS, () => this.#begin())
    this.#firstValueTimer = new Debounce(clock, LIVE_MS, () => this.#setLive(false))
  }

  get bytesPerUser(): number {
    return Math.ceil((WATCH_BYTES + (this.outcome?.bytes.length ?? 0) + this.#inputBytes) / this.users.size)
  }

  get isAsking(): boolean {
    return this.#asked !== undefined
  }

  /** Why the input has no fresh outcome, for the status of a query that waits for it. */
  get why(): string {
    const why = this.#following?.why() || 'it has not answered'
    return typeof why === 'string' ? `it waits for ${this.source.title}: ${why}` : why.message
  }

  /** Resolves when the outcome is as fresh as a read that begins now. Never resolves if `user` leaves first. */
  fresh(user: InputUser): Promise<void> {
    return new Promise((resolve) => {
      if (this.#waiting.push({ user, resolve }) === 1) queueMicrotask(() => this.#ask())
    })
  }

  leave(user: InputUser): void {
    this.users.delete(user)
    const stays = (ask: FreshnessRequest): boolean => ask.user !== user
    this.#waiting = this.#waiting.filter(stays)
    this.#asked = this.#asked?.filter(stays)
    if (this.users.size > 0) return
    this.#following?.stop()
    this.#following = undefined
    this.#retry.stop()
    this.#firstValueTimer.stop()
    this.#ended()
  }

  #ask(): void {
    if (this.#asked !== undefined || this.#waiting.length === 0) return
    const following = this.#following
    const isFinal = this.source.cut !== undefined && this.outcome !== undefined
    if (following === undefined && !isFinal) return this.#begin()
    this.#asked = this.#waiting.splice(0)
    if (following === undefined) return this.#answered()
    this.#charge(INPUT_COST_MS.ask)
    void following.fresh().then(() => {
      if (this.#following !== following) return
      this.outcome = { ...this.outcome!, ...following.commits() } // A transaction need not change the value.
      this.#answered()
    })
  }

  /** Begins a watch. Its first value is as fresh as a read, so that value answers all pending calls of `fresh`. */
  #begin(): void {
    let hasValue = false
    const hear: Listener = ({ value, live, isOver, error, lineage }) => {
      if (this.#following !== following) return
      const commits = following.commits()
      if (isOver || this.source.cut !== undefined) {
        following.stop()
        this.#following = undefined
        if (hasValue) return this.#begin() // [input-outlasts-errors]
        if (this.source.cut === undefined) this.#retry.ask()
      }
      this.#take(isOver ? this.#refusal(error) : this.source.valueOf(value), commits, lineage)
      this.#setLive(live || isOver)
      if (hasValue) return
      hasValue = true
      this.#firstValueTimer.stop()
      this.#answered()
    }
    this.#retry.stop()
    this.#firstValueTimer.ask()
    this.#asked = [...(this.#asked ?? []), ...this.#waiting.splice(0)]
    const onCost: WatchRelay['onCost'] = (ms, inputBytes = this.#inputBytes) => {
      this.#inputBytes = inputBytes
      if (ms > 0) this.#charge(ms)
    }
    const following = this.source.follow(hear, { onCost })
    this.#following = following
    this.#charge(INPUT_COST_MS.begin)
  }

  #refusal(error: unknown): InputValue {
    const isAbsent = hasCode(error, 'NOT_FOUND') || hasCode(error, 'ACTOR_DIED')
    return (isAbsent && this.source.ifAbsent) || { error: toFrame(error) }
  }

  #answered(): void {
    for (const { resolve } of this.#asked ?? []) resolve()
    this.#asked = undefined
    this.#ask()
  }

  #take(given: InputValue, commits: Commits, lineage: string | undefined): void {
    const [before, next] = [this.outcome, { ...outcomeOf(given), ...commits, lineage }]
    // A new host counts as a change, so that the watchers of the queries learn now whether its predecessor has lost records.
    const isAlike =
      before?.isAbsent === next.isAbsent &&
      !before?.error === !next.error &&
      haveSameEpochs(before?.lineage, lineage)
    const isSame = before !== undefined && isAlike && Buffer.compare(before.bytes, next.bytes) === 0
    this.outcome = isSame ? { ...before, ...commits } : next
    if (!isSame) for (const user of this.users) user.changed()
  }

  #setLive(isLive: boolean): void {
    if (isLive === this.isLive) return
    this.isLive = isLive
    for (const user of [...this.users]) user.liveChanged()
  }

  /** The callers of `fresh` pay alone, if there are any. Otherwise one query could use up the budgets of all other users. */
  #charge(ms: number): void {
    const payers = this.#asked?.length ? this.#asked.map(({ user }) => user) : [...this.users]
    for (const payer of payers) payer.pay(ms / payers.length)
  }
}

function outcomeOf(given: InputValue): Omit<ReadOutcome, keyof Commits> {
  if (!('error' in given)) return { bytes: encode(given.value), isAbsent: given.isAbsent === true }
  const { error } = given
  return { bytes: encode([error.name, error.message, error.code, error.data]), error }
}
