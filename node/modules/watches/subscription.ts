// One watch (actor, method and arguments), shared by all its readers on this peer. It has one stream from the actor's host
// at a time, and opens another at each new owner. An "ask" is a numbered request for a provably fresh value.
//
// - [values-never-go-back] Only the current stream counts, and only its next update in sequence. The stream's host has at least
//   the durable records of all earlier hosts. So values never go back, unless records were lost, by an accepted loss or under a
//   relaxed policy. That counts as a restart, in the same state as the older value. A move or a sleep loses none.
// - [first-value-is-fresh] A follower gets nothing before the host has answered an ask that was sent after the follower joined.
//   The method runs for that ask, because it may read the clock. So the first value is as fresh as a read, even if others have
//   watched for long.
// - [live-needs-proof] A watch is live only while the host proves again and again that it has the newest value
//   [fresh-needs-confirmation]. Otherwise an old value looks like the current one.
// - [watch-targets-incarnation] With its first value, a watch belongs to one incarnation of the actor. Until the actor
//   exists, a stand-in has the stream.

import { type BootId, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import { haveSameEpochs, wasTakenBack } from '../../api/lineage.ts'
import type { WatchState } from '../../api/watch.ts'
import { ifTooHeavy } from '../../kernel/call/answer-weight.ts'
import { about } from '../../kernel/call/call-errors.ts'
import type { CallServices } from '../../kernel/call/call-init.ts'
import { locate, notConnected } from '../../kernel/call/locate.ts'
import { PAUSE_MOST_MS } from '../../kernel/call/retries.ts'
import type { Target } from '../../kernel/call/target.ts'
import { fromFrame } from '../../kernel/messages/remote-error.ts'
import { isStandIn } from '../../kernel/type/actor-entry.ts'
import type { RuntimeLimits } from '../../limits/runtime-limits.ts'
import { Backoff, Debounce } from '../../ports/timing.ts'
import type { TraceHeaders } from '../../ports/tracing.ts'
import { digestOfValue, nextValue } from './values.ts'
import type { ToHost, ToWatcher, UpdateFrame, WatchQuery } from './watch-frames.ts'

/** Silence is counted in ticks, because a pause of this process is not the host's fault. */
export const TICK_MS = 500
/** After this silence (3 s), the last frame is sent again. A beat comes every 2 s, so a frame has probably been lost. */
const AGAIN_TICKS = 6
const LIVE_TICKS = 10
export const LIVE_MS = LIVE_TICKS * TICK_MS
const PAUSE_FIRST_MS = 10

export const NOT_BEGUN: WatchState<never> = {
  value: undefined,
  hasValue: false,
  live: false,
  isOver: false,
  error: undefined,
  position: undefined,
  restarts: 0,
}

/** Tells which transactions a result has. Two results have the same ones if both fields are equal (recent-commits.ts). */
export interface Commits {
  /** No lower than the commit stamps of those transactions. Infinity if they are not known. */
  readonly committed: number
  /** The stream or boot that has counted `committed`. Numbers of different counters cannot be compared. */
  readonly by: string
}

export const NO_COMMITS: Commits = { committed: 0, by: '' }

export interface WatchFollower {
  /** Gets the follower's share of the time that the method has taken. */
  readonly onCost: ((ms: number, inputBytes?: number) => void) | undefined
  hear(state: WatchState<unknown>): void
  /** The subscription failed before this follower's first value, perhaps on an older state. Join anew [first-value-is-fresh]. */
  missed(): void
}

export type WatcherServices = CallServices & { readonly limits: RuntimeLimits }

export interface SubscriptionInit {
  readonly services: WatcherServices
  readonly target: Target
  readonly query: WatchQuery
  readonly trace: TraceHeaders | undefined
  /** False if the peer cannot be reached. `isLate`: the frame is a repeat. */
  readonly send: (to: PeerId, frame: ToHost, isLate: boolean) => boolean
  /** The subscriptions of this peer, by the tokens of their streams. */
  readonly streams: Map<string, Subscription>
  readonly ended: () => void
}

interface IncomingWatchStream {
  readonly token: string
  readonly owner: BootId
  readonly shard: ShardEntry
  /** The number of the last update; 0 before the first. */
  got: number
}

export class Subscription {
  /** Which transactions the value has, or the error with which the subscription has ended. */
  commits = NO_COMMITS
  readonly #init: SubscriptionInit
  /** Each follower with the number of the ask that must be answered before it gets a value [first-value-is-fresh]. */
  readonly #followers = new Map<WatchFollower, number>()
  /** The pending `fresh()` promises, by ask, and who waits for each. */
  readonly #asks = new Map<number, PromiseWithResolvers<void> & { readonly by: Set<WatchFollower> }>()
  readonly #pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS)
  readonly #retry: Debounce
  #state: WatchState<unknown> = NOT_BEGUN
  #stream: IncomingWatchStream | undefined
  /** The incarnation and record from which the value comes. Undefined before the first value, and for a stand-in's. */
  #origin: (Pick<UpdateFrame, 'record' | 'losses'> & { readonly incarnation: number }) | undefined
  /** The value's digest, for opening a new stream. Empty: a patch did not fit, so the whole value is needed. */
  #digest: string | undefined
  /** The actor's shard as `#connect` last found it in the registry. */
  #seen: ShardEntry | undefined
  #asked = 0
  #answered = 0
  /** The last ask for which the method has to run. */
  #mustRun = 0
  #ticksSinceUpdate = 0
  #ticksSinceProof = 0
  #isSuspect = false
  #isLookingUp = false
  #why = 'its host has not answered'
  /** Why the present stream's host is waiting, if it has said so since its last proof. */
  #hostsWhy: string | undefined

  constructor(init: SubscriptionInit) {
    this.#init = init
    this.#retry = new Debounce(init.services.clock, 0, () => this.#connect())
  }

  /** Why no fresh value arrives, for error messages. */
  get why(): string {
    return this.#hostsWhy ?? this.#why
  }

  add(follower: WatchFollower): void {
    this.#followers.set(follower, this.#asked + 1)
    void this.fresh(follower, true)
  }

  remove(follower: WatchFollower): void {
    if (this.#followers.delete(follower) && this.#followers.size === 0) this.end(undefined)
  }

  /** Resolves when the value is as fresh as a read that begins now, or the watch ends. Concurrent calls share an ask. */
  fresh(follower: WatchFollower, mustRun: boolean): Promise<void> {
    if (this.#state.isOver) return Promise.resolve()
    const ask = this.#asked + 1
    if (mustRun) this.#mustRun = ask
    if (!this.#asks.has(ask)) {
      this.#asks.set(ask, { ...Promise.withResolvers(), by: new Set() })
      if (this.#answered === this.#asked) queueMicrotask(() => this.#ask())
    }
    const { promise, by } = this.#asks.get(ask)!
    by.add(follower)
    return promise
  }

  registryChanged(): void {
    const shard = this.#init.services.mesh.registry?.shards.of(this.#init.target.key)
    if (shard === undefined || shard !== this.#seen) this.#connect()
  }

  /** The connection to `peer` has changed, so frames may have been lost. */
  wayChanged(peer: PeerId): void {
    if (this.#stream !== undefined && peerOfBoot(this.#stream.owner) === peer) this.#send(true)
  }

  tick(): void {
    if (++this.#ticksSinceUpdate % AGAIN_TICKS === 0) this.#send(true)
    if (++this.#ticksSinceProof >= LIVE_TICKS && this.#state.live) this.#publish({ live: false }) // [live-needs-proof]
  }

  hear(frame: ToWatcher): void {
    const stream = this.#stream!
    if (frame.kind === 'waiting') {
      this.#hostsWhy = frame.why
      if (this.#state.live) this.#publish({ live: false }) // [live-needs-proof]
    } else if (frame.kind === 'over') {
      this.#charge(frame.costUs)
      if (frame.error) this.commits = { committed: frame.committed ?? 0, by: stream.owner }
      if (frame.error?.code === 'NOT_FOUND' && frame.error.kind === 'mesh' && this.#origin)
        return this.end(wasDeleted(this.#init.target)) // [watch-targets-incarnation]
      if (frame.error !== undefined) {
        const { executed = 'no' } = frame.error // A watched method only reads.
        return this.end(fromFrame({ ...frame.error, executed }, this.#init.services.makeRef))
      }
      this.#closeStream()
      this.#retryLater(frame.why)
    } else if (frame.after === stream.got) this.#take(frame, stream) // [values-never-go-back]
  }

  /** Ends the watch for all followers. `error` is undefined if the last follower has left. */
  end(error: unknown): void {
    if (this.#state.isOver) return
    this.#closeStream()
    this.#retry.stop()
    this.#init.ended()
    const late = [...this.#followers].filter(([, ask]) => ask > Math.max(1, this.#answered))
    for (const [follower] of late) this.#followers.delete(follower)
    this.#answered = Number.POSITIVE_INFINITY
    this.#publish({ live: false, isOver: true, error: about(this.#init.target.key, error) as Error })
    for (const [follower] of late) follower.missed()
    for (const { resolve } of this.#asks.values()) resolve()
  }

  #ask(): void {
    if (this.#state.isOver || !this.#asks.has(this.#asked + 1)) return
    if (this.#stream === undefined) this.#connect()
    else this.#send(false)
  }

  /** Begins a stream if there is none to the actor's current owner. */
  #connect(): void {
    if (this.#state.isOver) return
    const { services, target } = this.#init
    const located = locate(services.mesh, target.key)
    this.#seen = located.shard
    if (located.kind === 'owner') this.#open(located.owner, located.shard)
    else if (located.kind === 'nowhere') this.#retryLater(located.why)
    else if (this.#origin !== undefined)
      this.end(wasDeleted(target)) // [watch-targets-incarnation]
    else void this.#awaitOwner()
  }

  #open(owner: BootId, shard: ShardEntry): void {
    const last = this.#stream
    if (last?.owner === owner && last.shard.epoch === shard.epoch) return
    this.#isSuspect ||= last?.got === 0 && last.shard.restarts !== shard.restarts
    this.#closeStream()
    this.#stream = { token: this.#init.services.exchange.token(), owner, shard, got: 0 }
    this.#init.streams.set(this.#stream.token, this)
    this.#ticksSinceUpdate = 0
    this.#send(false)
  }

  async #awaitOwner(): Promise<void> {
    if (this.#isLookingUp) return
    this.#isLookingUp = true
    const { services, target } = this.#init
    try {
      const why = await services.unused.place(target, this.#init.query.method)
      this.#isLookingUp = false
      if (why === '') this.#connect()
      else this.#retryLater(why)
    } catch (error) {
      this.end(error)
    }
  }

  #retryLater(why: string): void {
    this.#why = why
    if (!this.#state.isOver) this.#retry.ask(this.#pause.next())
  }

  #closeStream(): void {
    if (this.#stream === undefined) return
    const { token, owner } = this.#stream
    this.#stream = undefined
    this.#hostsWhy = undefined
    this.#init.streams.delete(token)
    this.#init.send(peerOfBoot(owner), { kind: 'unwatch', token }, false)
  }

  /** Opens the stream, or acknowledges its last update. At most one ask is in flight, to limit the host's load. */
  #send(isAgain: boolean): void {
    if (this.#stream === undefined) return
    const { services, target, query, trace, send } = this.#init
    const { token, owner, shard, got } = this.#stream
    if (this.#answered === this.#asked && this.#asks.has(this.#asked + 1)) this.#asked++
    const asking = {
      token,
      ask: this.#asked,
      ...(this.#mustRun > this.#answered && { run: true as const }),
      ...(isAgain && { again: true as const }),
    }
    if (got === 0 && this.#state.hasValue) this.#digest ??= digestOfValue(this.#state.value)
    const frame: ToHost =
      got > 0
        ? { kind: 'got', ...asking, n: got }
        : {
            kind: 'watch',
            ...asking,
            ...query,
            actor: target.key,
            epoch: shard.epoch,
            init: target.init,
            ...(target.versions && { versions: target.versions }),
            ...(this.#digest && { digest: this.#digest }),
            ...(this.#isSuspect && { isSuspect: true as const }),
            ...(trace && !this.#state.hasValue && { trace }),
          }
    const isSent = send(peerOfBoot(owner), frame, isAgain)
    this.#why = isSent ? 'its host has not answered' : notConnected(services.mesh, owner)
  }

  /** Splits a cost among the followers. Calls `onCost` in a microtask, because a follower may leave or throw in it. */
  #charge(us: number | undefined, pays = (_follower: WatchFollower): boolean => true): void {
    if (us === undefined) return
    const payers = [...this.#followers.keys()].filter(pays)
    for (const { onCost } of payers) if (onCost) queueMicrotask(() => onCost(us / 1000 / payers.length))
  }

  #take(update: UpdateFrame, stream: IncomingWatchStream): void {
    this.#charge(update.costUs)
    if (update.inputBytes !== undefined) {
      const share = update.inputBytes / this.#followers.size
      for (const { onCost } of this.#followers.keys()) if (onCost) queueMicrotask(() => onCost(0, share))
    }
    this.#charge(update.askedUs, (follower) =>
      this.#asks.entries().some(([ask, { by }]) => ask <= (update.fresh ?? 0) && by.has(follower)),
    )
    const origin = this.#origin ?? update
    // An actor that has lost all its records begins as a new incarnation, although nobody has deleted it.
    if (origin.incarnation !== update.incarnation && origin.losses === update.losses)
      return this.end(wasDeleted(this.#init.target)) // [watch-targets-incarnation]
    const { services, target, query } = this.#init
    const tooHeavy =
      update.patch &&
      ifTooHeavy(services.limits, [update.patch], () => `the watch of ${target.key}.${query.method}`)
    if (tooHeavy) return this.end(tooHeavy)
    const before = this.#state
    let { value } = before
    try {
      if (update.patch !== undefined) value = nextValue(value, update.patch, services.makeRef)
    } catch {
      this.#digest = ''
      this.#closeStream()
      return this.#retryLater('a change did not fit the value that this peer has')
    }
    const { incarnation, record, losses, lineage, fresh, isQuery } = update
    const kind = isQuery && { isQuery }
    const { epoch } = stream.shard
    // The input of a live query can fail over in the middle of the query's stream.
    const hasNewHost = !haveSameEpochs(before.lineage, lineage)
    const isRestart =
      (stream.got === 0 && this.#hasLost(update)) || (hasNewHost && wasTakenBack(before.lineage, lineage))
    const isNew = !before.hasValue || isRestart || hasNewHost || !Object.is(value, before.value)
    if (isNew || stream.got === 0)
      this.#origin = isStandIn(update) ? undefined : { incarnation, record, losses }
    this.commits = { committed: update.committed ?? 0, by: stream.token }
    stream.got = update.n
    this.#digest = undefined
    this.#isSuspect = false
    this.#ticksSinceUpdate = 0
    this.#pause.reset()
    const answered = this.#answered
    if (fresh !== undefined) {
      this.#ticksSinceProof = 0
      this.#hostsWhy = undefined
      this.#answered = Math.max(answered, Math.min(fresh, this.#asked))
    }
    this.#send(false)
    const live = before.live || fresh !== undefined
    const position = `${incarnation}.${epoch}.${record}`
    if (isNew)
      this.#publish({
        value,
        hasValue: true,
        live,
        position,
        ...((lineage ?? before.lineage) && { lineage }),
        restarts: before.restarts + Number(isRestart),
        ...kind,
      })
    else if (live !== before.live || (isQuery && !before.isQuery)) this.#publish({ live, ...kind })
    else if (this.#answered > answered) this.#tell(answered)
    for (const [ask, { resolve }] of this.#asks) {
      if (ask > this.#answered) return
      this.#asks.delete(ask)
      resolve()
    }
  }

  /** Whether the host has lost records [values-never-go-back]. `losses` misses a power failure, so `record` is compared, too. */
  #hasLost({ record, losses }: UpdateFrame): boolean {
    return this.#origin !== undefined && (losses !== this.#origin.losses || record < this.#origin.record)
  }

  #publish(change: Partial<WatchState<unknown>>): void {
    this.#state = { ...this.#state, ...change }
    this.#tell(0)
  }

  /** Gives the state to the followers whose ask is above `answered` and has now been answered [first-value-is-fresh]. */
  #tell(answered: number): void {
    const state = this.#state
    for (const [follower, ask] of this.#followers)
      if (ask > answered && ask <= this.#answered) follower.hear(state)
  }
}

const wasDeleted = ({ key }: Target): MeshError<'ACTOR_DIED'> =>
  new MeshError(
    'ACTOR_DIED',
    `${key} was stopped or deleted while it was watched. A new watch shows the present actor of this name`,
    { executed: 'no' },
  )
