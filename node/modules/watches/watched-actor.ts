// The watches of one incarnation, at its host (ADR 0037). After a change it runs the watched methods on the newest
// state, waits until that state may be shown, and sends each watching peer what it lacks. An asynchronous method runs beside
// these passes (live-query.ts).
//
// - [watch-only-committed] No result leaves before the record of its state is acknowledged, so no failover takes a value
//   back. Only records that a relaxed policy has deferred may be shown earlier, within its bounds, and with a lineage by which
//   the watcher finds their loss [values-never-go-back]. No watch has them written, unless it `isSynced`, as one inside a method
//   is [relaxed-only-to-caller]. An update also names the incarnation, and so waits for its creation.
// - [one-pass-at-a-time] One pass runs at a time, on states that only move forward, and another follows if anything
//   changed after it began. So values never go back, and the newest arrives.
// - [passes-are-throttled] A pass begins at most every 20 ms, and runs each method with equal arguments once. Otherwise
//   watchers take the time of calls.
// - [watch-contract] The places of the state that a method has read say which changes run it at once. A method that is marked
//   `volatile` gets no read set, and runs after each change. All else, such as the clock, shows at a refresh (refresher.ts).
// - [unread-change-runs-nothing] A pass skips a method if its last run has read nothing that has changed since.
// - [one-update-in-flight] A stream has at most one update in flight. The next one has all that happened
//   meanwhile, as one patch.
// - [fresh-needs-confirmation] An update is `fresh` only if, after the watcher's request ("ask") arrived, this peer still
//   served the actor, a quorum confirmed its journal, and all earlier changes were shown. A stream begins with such an
//   update, and gets one at each heartbeat.
// - [watch-yields-to-memory] A watched method keeps its actor awake, because each refresh would start the actor again. If memory
//   is short, the actor is passivated anyway, and its watches hold no state. Only an actor with intervals stays, through `isInUse`.

import { decodePatch } from '../../../checkpoint/records/large-value.ts'
import type { Bytes } from '../../../checkpoint/records/rope.ts'
import { type BootId, typeOfActor } from '../../../mesh/ids.ts'
import { MeshError } from '../../api/errors.ts'
import { haveSameEpochs } from '../../api/lineage.ts'
import { outside } from '../../api/running-call.ts'
import { RECORD } from '../../api/watch.ts'
import type { ActorObserver } from '../../kernel/activation/shared/observers.ts'
import { Footprint } from '../../kernel/draft/footprint.ts'
import { tooLarge } from '../../kernel/execute/method-errors.ts'
import { type ErrorFrame, toFrame } from '../../kernel/messages/remote-error.ts'
import { type ActorEntry, isStandIn } from '../../kernel/type/actor-entry.ts'
import { isReserved } from '../../kernel/type/reserved.ts'
import type { Clock } from '../../ports/ports.ts'
import { sleep } from '../../ports/timing.ts'
import { Edition, Feed, type FeedLimits } from './feed.ts'
import { LiveQuery, type LiveQueryParts, PASS_MS, type QueryOwner, type WatchWork } from './live-query.ts'
import type { Readiness, Refreshable, Refresher } from './refresher.ts'
import {
  type GotFrame,
  keyOfQuery,
  runsMethod,
  type ToWatcher,
  type UpdateFrame,
  type WatchFrame,
} from './watch-frames.ts'
import type { WatchMemory } from './watch-memory.ts'
import { NOT_HERE, type Watchable } from './watchable.ts'

/** A smaller cost gets no update of its own, and waits for the next beat. */
const NOTABLE_COST_MS = 10
/** A feed that passes skip holds an old copy of the state. Only so many copies stay; feeds with older ones compare by content. */
const MOST_OLD_STATES = 2

/** One peer's watch. */
export interface OutgoingWatchStream {
  readonly token: string
  readonly watcher: BootId
  readonly send: (frame: ToWatcher) => void
  readonly actor: WatchedActor
  readonly feed: Feed
  /** The edition that the watcher has once it has got all updates. */
  base: Edition | undefined
  /** The lineage of the last update. If an input gets a new host, the watcher has to learn that even without a new value. */
  lineage: string | undefined
  /** The number of the last update; 0 before the first. */
  sent: number
  /** The last update, until the watcher acknowledges it [one-update-in-flight]. */
  inFlight: UpdateFrame | undefined
  /** The highest ask that has arrived. */
  asked: number
  /** Set when the next update may say that it is `fresh` for this ask [fresh-needs-confirmation]. */
  proven: number | undefined
  /** The highest ask that has ever been proven; -1 before the first. */
  answered: number
  /** The highest ask that was passed on to the feed's `LiveQuery`. */
  passedOn: number
  /** The stream's share of the method's time since the last update. */
  costMs: number
  /** The time of the work that only this stream's asks have caused. The next fresh update reports it. */
  askedMs: number
  /** Beats since the watcher last said something. */
  silentBeats: number
}

export interface WatchedActorInit extends FeedLimits, LiveQueryParts {
  readonly entry: ActorEntry
  readonly actor: Watchable
  readonly clock: Clock
  readonly memory: WatchMemory
  readonly refresher: Refresher
  readonly nextNumber: () => number
  /** Called for each stream that ends. */
  readonly ended: (stream: OutgoingWatchStream) => void
}

const costOf = ({ costMs }: OutgoingWatchStream) => costMs > 0 && { costUs: Math.ceil(costMs * 1000) }

const takesTooMuch = (title: string, bytes: number): Error =>
  new MeshError(
    'OVERLOADED',
    `the watches at the host of ${title} have filled their share of its memory, and this one was among the largest, with ${bytes} bytes in its value and inputs. Watch less at a time, let watchers share equal arguments, or raise memoryBytes (--memory)`,
  )

export class WatchedActor implements ActorObserver, Refreshable {
  readonly entry: ActorEntry
  readonly #init: WatchedActorInit
  /** The feeds that new watchers join, by their queries. */
  readonly #feeds = new Map<string, Feed>()
  readonly #streams = new Map<Feed, Set<OutgoingWatchStream>>()
  /** Each feed that runs a method has a `LiveQuery`, in case the method turns out to be asynchronous. Most never do. */
  readonly #queries = new Map<Feed, LiveQuery>()
  readonly #owner: QueryOwner
  /** The feeds that the next pass has to run even if nothing has changed. */
  readonly #stale = new Set<Feed>()
  /** What has changed since the last pass began, so that a write need not look at the feeds. */
  #changes: Footprint | undefined
  /** Resolves when the changes since the last pass began are shown. Undefined if there are none. */
  #behind: PromiseWithResolvers<void> | undefined
  /** Resolves when the running pass has shown its changes. */
  #passing: PromiseWithResolvers<void> | undefined
  /** The constructor's arguments for a stand-in, from the first watch of a method that brings any. */
  #standInArgs: Uint8Array | undefined
  #runsPasses = false
  #isBeating = false

  constructor(init: WatchedActorInit) {
    this.entry = init.entry
    this.#init = init
    this.#owner = {
      ...init,
      actor: init.entry.key,
      read: async (work) => (this.check() ? init.actor.read(work, this.#standInArgs) : undefined),
      confirm: () => this.#confirm(),
      show: (feed, askedMs) => this.#show(feed, 0, askedMs),
      charge: (feed, ms) => this.#charge(feed, ms),
      resized: (feed) => this.#weigh(feed),
      liveChanged: (feed) => void this.#prove([...(this.#streams.get(feed) ?? [])]),
    }
  }

  /** The number of different queries. */
  get size(): number {
    return this.#streams.size
  }

  get streams(): readonly OutgoingWatchStream[] {
    return [...this.#streams.values()].flatMap((streams) => [...streams])
  }

  /** Resolves when all changes so far are shown, or nobody watches. Undefined if that is so now. */
  get catchingUp(): Promise<void> | undefined {
    return (this.#behind ?? this.#passing)?.promise
  }

  /** [watch-yields-to-memory] */
  get needsObject(): boolean {
    return this.#queries.entries().some(([feed, query]) => query.isDetached || this.#isRefreshed(feed))
  }

  /** A stream that runs no method only follows the stored state. */
  get isInUse(): boolean {
    return this.#queries.size > 0
  }

  get isBehind(): boolean {
    return this.#queries.values().some(({ isBehind }) => isBehind)
  }

  has(frame: WatchFrame): boolean {
    return this.#feeds.has(keyOfQuery(frame))
  }

  /** Adds a stream. The caller then has to call {@link ask}, or the stream gets no first update. */
  add(
    frame: WatchFrame,
    { watcher, send }: Pick<OutgoingWatchStream, 'watcher' | 'send'>,
  ): OutgoingWatchStream {
    const key = keyOfQuery(frame)
    let feed = this.#feeds.get(key)
    if (feed === undefined || feed.hasFailed) {
      feed = new Feed(frame, this.#init, isStandIn(this.entry), this.#owner.resized)
      feed.isSuspect = frame.isSuspect === true
      feed.trace = frame.trace
      this.#feeds.set(key, feed)
      this.#streams.set(feed, new Set())
      if (runsMethod(feed)) {
        this.#standInArgs ??= frame.init
        this.#queries.set(feed, new LiveQuery(feed, this.#owner))
        if (this.#isRefreshed(feed)) this.#init.refresher.add(feed, this)
      }
      this.#rerun(feed)
    }
    const stream: OutgoingWatchStream = {
      token: frame.token,
      watcher,
      send,
      actor: this,
      feed,
      base: frame.digest === undefined ? undefined : new Edition(frame.digest),
      lineage: undefined,
      sent: 0,
      inFlight: undefined,
      asked: -1,
      proven: undefined,
      passedOn: -1,
      answered: -1,
      costMs: 0,
      askedMs: 0,
      silentBeats: 0,
    }
    this.#streams.get(feed)!.add(stream)
    return stream
  }

  remove(stream: OutgoingWatchStream): void {
    const { feed } = stream
    const streams = this.#streams.get(feed)
    if (streams?.delete(stream) !== true) return
    if (streams.size === 0) {
      const key = keyOfQuery(feed)
      if (this.#feeds.get(key) === feed) this.#feeds.delete(key)
      this.#streams.delete(feed)
      this.#init.memory.delete(feed)
      this.#init.refresher.delete(feed)
      this.#stale.delete(feed)
      this.#queries.get(feed)?.stop()
      this.#queries.delete(feed)
      feed.letGo()
    }
    this.#init.ended(stream)
  }

  invalidated(): void {
    this.#changing().addEverything()
  }

  patching(state: object, bytes: Bytes): void {
    const patch = decodePatch(bytes, this.#init.makeRef)
    if (patch !== undefined) this.#changing().addPatch(state, patch)
  }

  /** Causes a pass for the methods without a read set, which any change may affect. */
  changed(): void {
    this.#changing()
  }

  ask(stream: OutgoingWatchStream, { ask, run }: WatchFrame | GotFrame): void {
    if (ask <= stream.asked) return
    stream.asked = ask
    if (run) this.#rerun(stream.feed) // [first-value-is-fresh]
    if (this.#queryOf(stream.feed)) this.#passOn(stream, ask)
    else void this.#prove([stream])
  }

  /** Shows all watchers that this host is still there, unless the last beat still waits for its proof. */
  async beat(): Promise<void> {
    for (const query of this.#queries.values()) query.beat()
    if (this.#isBeating) return
    this.#isBeating = true
    await this.#prove(this.#all())
    this.#isBeating = false
  }

  readiness(): Readiness {
    return this.#init.actor.readiness()
  }

  refresh(feed: Feed): void {
    const query = this.#queryOf(feed)
    if (query === undefined) this.#rerun(feed)
    else query.refresh()
  }

  wake(): Promise<void> {
    return this.#owner.read(async () => {}).catch(() => {}) // The passes meet the error too, and try again.
  }

  /** Whether the feed runs the app's code on the present state. The mesh's own methods depend on their state alone. */
  #isRefreshed({ method, cut }: Feed): boolean {
    return method !== RECORD && cut === undefined && !isReserved(typeOfActor(this.entry.key))
  }

  /** Frees all values, and keeps their digests, so a sleeping actor's watches take little memory [watch-yields-to-memory]. */
  passivated(): void {
    for (const feed of this.#streams.keys()) feed.forget()
    for (const { base } of this.#all()) base?.forget()
  }

  hostingChanged(): void {
    this.check()
  }

  /** Ends all streams if the actor is not served here any more. Returns whether it is. */
  check(): boolean {
    if (this.#init.actor.isServed()) return true
    for (const stream of this.#all()) {
      // A deleted actor has no next host that could give a slow watcher the last value, so that value leaves without waiting.
      if (stream.inFlight !== undefined) {
        stream.inFlight = undefined
        this.tell(stream)
      }
      if (this.#streams.get(stream.feed)?.has(stream)) this.#end(stream, undefined)
    }
    this.#behind?.resolve()
    this.#passing?.resolve()
    return false
  }

  /** Sends an update, if there is one and the watcher has acknowledged the last. */
  tell(stream: OutgoingWatchStream): void {
    const { feed, token, proven } = stream
    const { shown } = feed
    if (shown === undefined || !this.#streams.get(feed)?.has(stream)) return
    if (stream.inFlight !== undefined) return // [one-update-in-flight]
    if (stream.sent === 0 && proven === undefined) return // [fresh-needs-confirmation]
    if ('error' in shown) return this.#end(stream, shown.error)
    const patch = shown.edition.patchFrom(stream.base)
    if (patch === 'forgotten') return this.#rerun(feed) // the value was freed at passivation [watch-yields-to-memory]
    const { maxBytes, nextNumber, actor } = this.#init
    if (patch !== undefined && patch.length > maxBytes)
      return this.#end(stream, toFrame(tooLarge('result', patch.length, maxBytes)))
    stream.base = shown.edition
    const isKnown = patch === undefined && haveSameEpochs(stream.lineage, shown.lineage)
    if (isKnown && proven === undefined && stream.costMs < NOTABLE_COST_MS) return
    const query = this.#queryOf(feed)
    const update: UpdateFrame = {
      kind: 'update',
      token,
      n: nextNumber(),
      after: stream.sent,
      record: shown.record,
      incarnation: this.entry.incarnation,
      losses: actor.losses(),
      ...(shown.lineage && { lineage: shown.lineage }),
      ...(patch && { patch }),
      ...(proven !== undefined && { fresh: proven }),
      ...(proven !== undefined && stream.askedMs > 0 && { askedUs: Math.ceil(stream.askedMs * 1000) }),
      ...(query && {
        isQuery: true as const,
        inputBytes: Math.ceil(query.inputBytes / this.#streams.get(feed)!.size),
      }),
      ...(feed.depth && { committed: feed.committed.shown }),
      ...costOf(stream),
    }
    if (proven === stream.asked) stream.askedMs = 0
    stream.costMs = 0
    stream.lineage = shown.lineage
    stream.sent = update.n
    stream.inFlight = update
    stream.proven = undefined
    stream.send(update)
  }

  #weigh(feed: Feed): void {
    const query = this.#queries.get(feed)
    if (query === undefined) return
    const [own, { inputBytes }] = [feed.args.length + feed.bytes, query]
    this.#init.memory.set(feed, own, inputBytes, () => {
      const error = toFrame(takesTooMuch(`${this.entry.key}.${feed.method}`, own + inputBytes))
      feed.fail(error, 0) // A running pass still has the feed, and would keep its value.
      feed.shown = undefined
      for (const stream of [...this.#streams.get(feed)!]) this.#end(stream, error)
    })
  }

  #all(): readonly OutgoingWatchStream[] {
    return [...this.#streams.values()].flatMap((streams) => [...streams])
  }

  #end(stream: OutgoingWatchStream, error: ErrorFrame | undefined): void {
    this.remove(stream)
    stream.send({
      kind: 'over',
      token: stream.token,
      why: NOT_HERE,
      ...(error && { error }),
      ...costOf(stream),
    })
  }

  /** Confirms that this host has the newest state, and then answers the streams' asks [fresh-needs-confirmation]. */
  async #prove(streams: readonly OutgoingWatchStream[]): Promise<void> {
    const asks = streams.map(({ asked }) => asked)
    try {
      await this.#confirm()
    } catch {
      return // The next beat tries again, if the actor is still served here.
    }
    for (const [at, stream] of streams.entries()) {
      const [query, ask] = [this.#queryOf(stream.feed), asks[at]!]
      if (query === undefined) this.#answer(stream, ask)
      else if (ask > stream.passedOn) this.#passOn(stream, ask)
      else this.#proveQuery(stream, query.why)
    }
  }

  /** Resolves when the passes have dealt with all that a read would see. Rejects if the actor is not served here. */
  async #confirm(): Promise<void> {
    const decided = this.#init.actor.decided()
    if (decided !== undefined) await decided // [reads-wait-for-outcome]
    if (this.check()) await Promise.all([this.#init.actor.confirm(), this.catchingUp])
    if (!this.check()) throw new Error(NOT_HERE)
  }

  #answer(stream: OutgoingWatchStream, ask: number): void {
    // Prove nothing to a live query during a deletion: its transaction is over, but the tombstone has yet to end the stream.
    if (stream.feed.depth && this.#init.actor.isEnding()) return
    stream.answered = Math.max(stream.answered, ask)
    stream.proven = stream.answered
    this.tell(stream)
  }

  /** Lets the live query answer the ask, because its inputs have to be confirmed, too [fresh-covers-inputs]. */
  #passOn(stream: OutgoingWatchStream, ask: number): void {
    stream.passedOn = ask
    void this.#queryOf(stream.feed)!
      .fresh()
      .then(() => this.#answer(stream, ask))
  }

  /** The beat of a live query repeats the last answer. It asks no input, because each has beats of its own [live-needs-proof]. */
  #proveQuery(stream: OutgoingWatchStream, why: string): void {
    if (why !== '') stream.send({ kind: 'waiting', token: stream.token, why })
    else if (stream.answered >= 0) this.#answer(stream, stream.answered)
  }

  /** The feed's `LiveQuery` if it is detached. Undefined if the passes run the feed. */
  #queryOf(feed: Feed): LiveQuery | undefined {
    const query = this.#queries.get(feed)
    return query?.isDetached ? query : undefined
  }

  #changing(): Footprint {
    this.#fallBehind()
    this.#changes ??= new Footprint()
    return this.#changes
  }

  #rerun(feed: Feed): void {
    const query = this.#queryOf(feed)
    if (query !== undefined) return query.rerun()
    this.#stale.add(feed)
    this.#fallBehind()
  }

  #fallBehind(): void {
    this.#behind ??= Promise.withResolvers()
    if (!this.#runsPasses) outside(() => void this.#runPasses())
  }

  /** Runs passes, one after the other, until no change is left to show [one-pass-at-a-time]. */
  async #runPasses(): Promise<void> {
    const { clock } = this.#init
    this.#runsPasses = true
    await sleep(clock, 0) // The calls that arrived together share a pass.
    while (this.#behind !== undefined && this.check()) {
      const since = clock.now()
      const passing = this.#behind
      this.#passing = passing
      this.#behind = undefined
      const workedMs = await this.#pass()
      this.#passing = undefined
      if (workedMs === undefined) this.#tryAgain(passing)
      else passing.resolve()
      // [passes-are-throttled]. Slow methods leave the actor's calls at least as much time as they take.
      await sleep(clock, Math.max(since + PASS_MS - clock.now(), workedMs ?? 0))
    }
    this.#runsPasses = false
  }

  /** Hands the waiters of a failed pass to the next one. */
  #tryAgain(failed: PromiseWithResolvers<void>): void {
    this.invalidated()
    failed.resolve(this.#behind!.promise)
  }

  /**
   * Returns the feeds that this pass has to run, and tells the detached queries what has changed. `charged` omits the feeds that
   * run only because somebody has asked. Otherwise one watcher could use up the budgets of the others.
   */
  #takeDue(): { readonly feeds: readonly Feed[]; readonly charged: ReadonlySet<Feed> } {
    const changed = this.#changes?.root
    const [feeds, skipped, charged] = [[] as Feed[], [] as Feed[], new Set<Feed>()]
    for (const feed of changed ? this.#streams.keys() : this.#stale) {
      if (!runsMethod(feed)) {
        this.#announceChange(feed)
        continue
      }
      const query = this.#queryOf(feed)
      if (query !== undefined) {
        if (changed) query.ownChanged(changed)
        if (this.#stale.has(feed)) query.rerun()
        skipped.push(feed)
        continue
      }
      if (feed.newest === undefined || (changed && feed.dependsOn(changed))) charged.add(feed)
      if (charged.has(feed) || this.#stale.has(feed)) feeds.push(feed)
      else skipped.push(feed) // [unread-change-runs-nothing]
    }
    this.#changes = undefined
    this.#stale.clear()
    const records = [...new Set(skipped.map(({ heldRecord = 0 }) => heldRecord))].sort((a, b) => b - a)
    const oldest = records[MOST_OLD_STATES - 1] ?? 0
    for (const feed of skipped) if ((feed.heldRecord ?? 0) < oldest) feed.letGo()
    return { feeds, charged }
  }

  /** Gives a feed of `CHANGES` a new value. It need not wait for durability: the watcher's read of the state does. */
  #announceChange(feed: Feed): void {
    feed.newest = { edition: new Edition({ value: [this.entry.epoch, this.#init.nextNumber()] }), record: 0 }
    this.#show(feed, 0, 0)
  }

  /** Resolves with the time for which methods ran, or with undefined if the object was lost. */
  async #pass(): Promise<number | undefined> {
    const { actor, clock } = this.#init
    const { feeds, charged } = this.#takeDue()
    if (feeds.length === 0) return 0
    const ran: Feed[] = []
    let workedMs: number | undefined
    let showable: Promise<unknown> | undefined
    try {
      const work: WatchWork = async (run, whenShowable) => {
        const since = clock.now()
        for (const feed of feeds) {
          const query = feed.hasFailed ? undefined : this.#queries.get(feed)
          const hasRun = query === undefined || (await query.runInPass(run, whenShowable))
          if (!this.#streams.has(feed))
            feed.letGo() // Its last watcher has left meanwhile.
          else if (!hasRun) return
          else if (!query?.isDetached) ran.push(feed)
        }
        workedMs = clock.now() - since
        showable = whenShowable(ran)
        showable.catch(() => {}) // `showable` is awaited below, after the actor's turn.
      }
      await actor.read(work, this.#standInArgs)
      await showable // [watch-only-committed]
    } catch {
      return undefined
    }
    if (workedMs === undefined) return undefined
    for (const feed of ran) {
      if (charged.has(feed)) this.#show(feed, feed.ranMs, 0)
      else this.#show(feed, 0, feed.ranMs)
    }
    return workedMs
  }

  #show(feed: Feed, chargedMs: number, askedMs: number): void {
    feed.shown = feed.newest
    feed.committed.shown = this.#queryOf(feed)?.committed ?? feed.committed.newest
    for (const stream of this.#streams.get(feed) ?? [])
      if (stream.asked > stream.answered) stream.askedMs += askedMs
    this.#charge(feed, chargedMs)
  }

  #charge(feed: Feed, ms: number): void {
    const streams = [...(this.#streams.get(feed) ?? [])]
    for (const stream of streams) {
      stream.costMs += ms / streams.length
      this.tell(stream)
    }
  }
}
