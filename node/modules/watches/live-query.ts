// A live query is a watched method that reads other actors or indexes (ADR 0037). Say that `home` reads a page of articles,
// and then the name of each author:
//
//     Views/all.home                  its inputs, which watches keep fresh
//     runs ─────────── page ────────▶ Article.indexes.all
//          ─────────── nick ────────▶ User/ada, User/bob
//     confirms ─────── fresh ───────▶ all three, and nothing has changed
//     shows the list
//          ◀────────── changed ────── User/bob
//     runs on what the inputs have, confirms, and shows the list
//
// Each watched method first runs in a pass of its actor (watched-actor.ts). If the method returns a promise or reads an input, it
// is *detached*: the pass goes on without it, and from then on `LiveQuery` runs it. So it holds up no other watch.
//
// - [confirm-before-showing] One input may learn of a transaction before another. So a new result is shown only after each input
//   has proved that it still has the transactions that it had during the run. A proof waits for any transaction in which the
//   input's actor has voted. So a transaction that the run saw in one input is in all inputs.
// - [busy-query-reads-cut] Steady transactions could fail every confirmation. So after the second, the method runs on all
//   inputs as they were at one cut (cuts.ts). That result is shown only if none of them has a later transaction.
// - [fresh-covers-inputs] A request for a fresh value is answered with a result whose inputs were confirmed, or joined,
//   after the request.
// - [only-read-inputs-count] A query runs again only for an input that its newest run has read, and holds no others.
// - [depth-breaks-cycles] A query that another query reads has a separate feed for each depth of nesting. So no query ever waits
//   for itself, and a cycle ends in an error at the greatest depth.

import { reasonOf } from '../../../checkpoint/store/errors.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { hash53 } from '../../../mesh/placement/hash.ts'
import { outside } from '../../api/running-call.ts'
import type { FootprintNode } from '../../kernel/draft/footprint.ts'
import type { Clock } from '../../ports/ports.ts'
import { Signal, sleep } from '../../ports/timing.ts'
import type { Feed } from './feed.ts'
import { INPUT_COST_MS, type InputSource, type InputUser, type ReadOutcome } from './inputs.ts'
import { type AtCut, type HeldInput, WatchReading, type WatchReadingParts } from './reading.ts'
import type { RecentCommits } from './recent-commits.ts'

/** The least time between two runs. Faster than a person can see, and slow enough that a busy actor spends its time on calls. */
export const PASS_MS = 20
/**
 * After so many confirmations, a result that shows no transaction by half is shown, even if it is outdated already. An error gets
 * more tries, because it ends the watch, and may only come from seeing half of a plain call's changes.
 */
const MOST_TRIES = { values: 2, errors: 10 }
/** A query that has been at work for this many beats is not live. */
const LATE_BEATS = 2
/** If the query's own actor changes more often during one run, the query runs again without checking what has changed. */
const MOST_MISSED = 100

/** Work on the actor's object. `run` runs a feed's method once, and resolves with false if the object can no longer do so. */
export type WatchWork = (
  run: (feed: Feed, reading: WatchReading) => Promise<boolean>,
  /** Resolves when the newest results of these feeds may be shown [watch-only-committed]. */
  whenShowable: (feeds: readonly Feed[]) => Promise<unknown>,
) => Promise<void>

type QueryRun = Parameters<WatchWork>[0]
type WhenShowable = Parameters<WatchWork>[1]

/** What the queries of one host share. */
export interface LiveQueryParts extends WatchReadingParts {
  readonly commits: RecentCommits
  /** Rejects if a host does not answer. */
  readonly takeCut: () => Promise<number>
}

/** What a query needs of the watches of its actor. */
export interface QueryOwner extends LiveQueryParts {
  readonly clock: Clock
  readonly actor: ActorKey
  /** Starts the actor if necessary, and does the work when reads may run. */
  readonly read: (work: WatchWork) => Promise<void>
  /** Resolves when `ownChanged` has been called for every change of the query's own actor that a read would see. */
  readonly confirm: () => Promise<unknown>
  /** Sends the feed's newest result. `askedMs` is the cost of work that only requests for a fresh value have caused. */
  readonly show: (feed: Feed, askedMs: number) => void
  readonly charge: (feed: Feed, ms: number) => void
  readonly liveChanged: (feed: Feed) => void
  /** {@link LiveQuery.inputBytes} has changed. */
  readonly resized: (feed: Feed) => void
}

interface QueryInput extends HeldInput {
  readonly user: InputUser
  /** This input's share of {@link LiveQuery.inputBytes}. */
  bytes: number
}

export class LiveQuery {
  /** False as long as the method is synchronous, so that the passes of `WatchedActor` run it. */
  isDetached = false
  /** The bytes of the query's inputs. An input that several queries share counts for each in equal parts. */
  inputBytes = 0
  /** For the queries that read this one: the number `committed` (recent-commits.ts) of the result to be shown. */
  committed = 0
  readonly #feed: Feed
  readonly #owner: QueryOwner
  readonly #held = new Map<string, QueryInput>()
  /** Resolves the calls of `fresh` for which no confirmation has succeeded yet. */
  readonly #asks: (() => void)[] = []
  readonly #interrupt: Signal
  /** Set only during a run, because a `WatchReading` keeps the actor's object in memory. */
  #reading: WatchReading | undefined
  /** What the newest run has read, by the keys of the inputs. */
  #outcomes: WatchReading['outcomes'] | undefined
  /** During a run: the changes of the query's own actor. They are checked at the end, when the run's read set is known. */
  #missed: FootprintNode[] | undefined
  #phase: 'idle' | 'working' | 'stopped' = 'idle'
  #isOutdated = false
  /** The cost of the present work, if only requests for a fresh value have caused it. Undefined if a change has. */
  #askedMs: number | undefined
  #restsUntil = 0
  /** The heartbeats since the present work began. */
  #beats = 0
  /** Why the present work has not found a result to show yet. */
  #obstacle: string | undefined
  /** A hash of the numbers from which {@link committed} was made. */
  #counted: number | undefined

  constructor(feed: Feed, owner: QueryOwner) {
    this.#feed = feed
    this.#owner = owner
    this.#interrupt = new Signal(owner.clock)
  }

  /** Whether the query is about to show a result, and waits for no input that is unavailable. */
  get isBehind(): boolean {
    return this.#phase === 'working' && this.why === ''
  }

  /** Why the shown value may be old. Empty if it is live. */
  get why(): string {
    const inputs = this.#held.values().map(({ input }) => input)
    if (this.#beats < LATE_BEATS) return inputs.find(({ isLive }) => !isLive)?.why ?? ''
    const awaited = inputs.find(({ isLive, isAsking }) => !isLive || isAsking)
    return awaited?.why ?? this.#obstacle ?? `its method ${this.#feed.method} has not returned`
  }

  /** Runs the method within a pass. Resolves like `run`, or with true as soon as the method detaches. */
  runInPass(run: QueryRun, whenShowable: WhenShowable): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const reading = this.#newReading(() => {
        if (this.isDetached) return
        this.isDetached = true
        this.committed = this.#feed.committed.shown
        this.#missed = []
        // The method is still on the stack, so `running` is not assigned before the next microtask.
        this.#begin(() => Promise.resolve().then(() => this.#finish(running, reading, whenShowable)))
        resolve(true)
      })
      const running = run(this.#feed, reading)
      void running.then(resolve, reject).then(() => {
        if (!this.isDetached) this.#reading = undefined
      })
    })
  }

  /** Takes a change of the query's own actor, and runs the method again if it has read what was `changed`. */
  ownChanged(changed: FootprintNode): void {
    if (this.#missed !== undefined && this.#missed.length < MOST_MISSED) this.#missed.push(changed)
    else if (this.#missed !== undefined || this.#feed.dependsOn(changed)) this.#changed()
  }

  /** The method has to run, although nothing has changed. */
  rerun(): void {
    this.#isOutdated = true
    this.#begin()
  }

  /** Like {@link rerun}, unless the query is at work. Otherwise a slow method would never rest. */
  refresh(): void {
    if (this.#phase === 'idle') this.rerun()
  }

  /** Resolves when the shown result is as fresh as a read that begins now. Never if the query stops first. */
  fresh(): Promise<void> {
    return new Promise((resolve) => {
      this.#asks.push(resolve)
      this.#begin()
    })
  }

  beat(): void {
    this.#weigh(this.#held.values()) // The shares change when other queries join or leave these inputs.
    const shares = this.#held.values().reduce((sum, { input }) => sum + 1 / input.users.size, 0)
    if (shares > 0) this.#owner.charge(this.#feed, shares * INPUT_COST_MS.beat)
    // Interrupt late work after a change: it may be waiting for an unavailable input that the method no longer needs.
    if (this.#phase !== 'working' || ++this.#beats < LATE_BEATS) return
    if (!this.#isOutdated && !this.#missed?.length) return
    if (this.#missed && this.#reading!.waiting > 0) this.#reading!.cancel()
    this.#interrupt.raise()
  }

  stop(): void {
    this.#phase = 'stopped'
    this.#reading?.cancel()
    this.#interrupt.raise()
    this.#dropUnless(() => false)
  }

  #changed(): void {
    this.rerun()
    if (this.#askedMs) this.#owner.charge(this.#feed, this.#askedMs)
    this.#askedMs = undefined
  }

  #begin(firstRun?: () => Promise<boolean>): void {
    if (this.#phase !== 'idle') return
    this.#phase = 'working'
    this.#askedMs = firstRun ? undefined : 0
    outside(() => void this.#work(firstRun))
  }

  async #work(firstRun: (() => Promise<boolean>) | undefined): Promise<void> {
    if (firstRun !== undefined && !(await firstRun())) this.#isOutdated = true
    do {
      const answered = await this.#settle()
      if (this.#phase === 'stopped') return
      const [askedMs, wasLate] = [this.#askedMs ?? 0, this.#beats >= LATE_BEATS]
      this.#askedMs = this.#isOutdated ? undefined : 0
      this.#beats = 0
      this.#obstacle = undefined
      this.#owner.show(this.#feed, askedMs)
      if (wasLate) this.#owner.liveChanged(this.#feed)
      for (const resolve of answered) resolve()
    } while (this.#isOutdated || this.#asks.length > 0)
    if (this.#phase === 'working') this.#phase = 'idle'
    this.#askedMs = undefined
  }

  /** Runs and confirms until the newest result may be shown. Resolves with the requests that it answers [fresh-covers-inputs]. */
  async #settle(): Promise<readonly (() => void)[]> {
    const feed = this.#feed
    const answered: (() => void)[] = []
    const isLast = (tries: number): boolean => tries >= MOST_TRIES[feed.hasFailed ? 'errors' : 'values']
    for (let tries = 1; this.#phase === 'working';) {
      if (this.#isOutdated && !(await this.#runAgain())) continue
      const asks = this.#asks.length
      if (asks + answered.length === 0 && feed.newest === feed.shown) return answered
      if (!(await this.#confirm(this.#held.values()))) continue // [confirm-before-showing]
      // A result at a cut needs no rerun: the query that reads it checks its `committed`.
      const isCurrent = !this.#isOutdated || feed.cut !== undefined
      const overtaken = this.#overtaken()
      const isWhole = overtaken.size === 0 && (isCurrent || this.#ownCommitted === feed.committed.newest)
      if (isWhole && !isCurrent && isLast(tries)) break
      answered.push(...this.#asks.splice(0, asks))
      if (isWhole && isCurrent) break
      const isCut = !isWhole && tries >= MOST_TRIES.values && (await this.#runAtCut(overtaken))
      this.#isOutdated = true
      if (isCut && isLast(tries)) break
      tries++
    }
    this.#countCommits()
    return answered
  }

  /** Asks the query's own actor and these inputs to prove that they are fresh. False if that is interrupted, or fails. */
  async #confirm(some: Iterable<QueryInput>): Promise<boolean> {
    const proofs = Array.from(some, ({ input, user }) => input.fresh(user))
    try {
      return (await this.#interrupt.unless(Promise.all([this.#owner.confirm(), ...proofs]))) !== undefined
    } catch {
      await sleep(this.#owner.clock, PASS_MS) // If the actor has left, the query has stopped.
      return false
    }
  }

  get #ownCommitted(): number {
    return this.#owner.commits.asOf(this.#owner.actor, undefined).committed
  }

  /** The inputs that may have other transactions now than in the newest run [committed-always-rises]. */
  #overtaken(): ReadonlySet<QueryInput> {
    const isOvertaken = ([key, { input }]: readonly [string, QueryInput]): boolean => {
      const [read, now] = [this.#outcomes!.get(key), input.outcome!]
      if (read === undefined) return false // The method has not awaited that read.
      return read.committed !== now.committed || read.by !== now.by || !Number.isFinite(now.committed)
    }
    return new Set([...this.#held].filter(isOvertaken).map(([, held]) => held))
  }

  /** Runs the method at a new cut [busy-query-reads-cut]. False if the result must not be shown. `busy` inputs keep changing. */
  async #runAtCut(busy: ReadonlySet<QueryInput>): Promise<boolean> {
    const cut = await this.#owner.takeCut().catch(reasonOf)
    this.#obstacle = `transactions keep changing its inputs${typeof cut === 'string' ? `, and ${cut}` : ''}`
    if (typeof cut === 'string' || this.#phase === 'stopped') return false
    const quiet = [...this.#held.values()].filter((held) => !busy.has(held))
    // Begin all reads at the cut now, because the method may await them one after the other.
    for (const { input } of busy) this.#hold(input.source.at(cut))
    if (!(await this.#confirm(quiet)) || this.#phase !== 'working') return false
    const known = new Map<string, ReadOutcome>()
    for (const { input } of quiet)
      if (input.outcome!.committed < cut) known.set(input.source.key, input.outcome!)
      else this.#hold(input.source.at(cut))
    return (await this.#runAgain({ cut, known })) && this.#highestCommitted < cut
  }

  get #highestCommitted(): number {
    const { newest } = this.#feed.committed
    return this.#outcomes!.values().reduce((most, read) => Math.max(most, read?.committed ?? 0), newest)
  }

  /** Raises `committed` if the result has other transactions, for the queries that read this one [committed-always-rises]. */
  #countCommits(): void {
    const { depth, cut, committed } = this.#feed
    if (!depth) return
    const inputs = Array.from(this.#outcomes!.values(), (read) => `${read?.by} ${read?.committed}`)
    const counted = hash53(`${committed.newest} ${inputs}`)
    if (counted === this.#counted) return
    this.#counted = counted
    // A frame cannot carry Infinity, which only occurs for a query that is read at a cut.
    const highest = Math.min(this.#highestCommitted, Number.MAX_SAFE_INTEGER)
    this.committed = cut === undefined ? Math.max(this.committed + 1, highest) : highest
  }

  /** Runs the method after its rest. False if the feed has got no newer result, so that the query is still outdated. */
  async #runAgain(atCut?: AtCut): Promise<boolean> {
    const { clock, read } = this.#owner
    await sleep(clock, Math.max(0, this.#restsUntil - clock.now())) // The changes that arrive together share a run.
    this.#restsUntil = clock.now() + PASS_MS
    let hasRun = false
    const work: WatchWork = async (run, whenShowable) => {
      if (this.#phase === 'stopped') return
      const reading = this.#newReading(() => {}, atCut)
      this.#isOutdated = false
      this.#missed = []
      hasRun = await this.#finish(run(this.#feed, reading), reading, whenShowable)
    }
    await read(work).catch(() => {})
    this.#isOutdated ||= !hasRun
    return hasRun
  }

  async #finish(
    running: Promise<boolean>,
    reading: WatchReading,
    whenShowable: WhenShowable,
  ): Promise<boolean> {
    const feed = this.#feed
    const hasRun = (await running.catch(() => false)) && !reading.cancellation.isCancelled
    const [missed, ranMs] = [this.#missed!, reading.end()]
    this.#missed = undefined
    this.#reading = undefined
    if (this.#phase === 'stopped') feed.letGo()
    this.#dropUnless((key) => reading.outcomes.has(key)) // [only-read-inputs-count]
    this.#pay(ranMs)
    // Rest at least as long as the run took, so that a slow method leaves time for calls [passes-are-throttled].
    this.#restsUntil = Math.max(this.#restsUntil, this.#owner.clock.now() + ranMs)
    if (!hasRun) return false
    if (missed.some((changed) => feed.dependsOn(changed))) this.#changed()
    return whenShowable([feed]).then(
      () => true,
      () => false,
    )
  }

  #newReading(detach: () => void, given?: AtCut): WatchReading {
    const { method, depth = 0, cut, isSynced } = this.#feed
    const atCut = cut === undefined ? given : { cut }
    const title = `${this.#owner.actor}.${method}`
    const [parts, hold] = [this.#owner, this.#hold]
    this.#reading = new WatchReading({ parts, title, depth, isSynced, atCut, hold, detach })
    this.#outcomes = this.#reading.outcomes
    return this.#reading
  }

  readonly #hold = (source: InputSource): HeldInput => {
    const known = this.#held.get(source.key)
    if (known !== undefined) return known
    const user: InputUser = {
      changed: () => {
        if (this.#outcomes!.get(source.key) !== undefined) this.#changed() // [only-read-inputs-count]
        this.#weigh([held])
      },
      liveChanged: () => this.#owner.liveChanged(this.#feed),
      pay: (ms) => this.#pay(ms),
    }
    const input = this.#owner.inputs.join(source, user)
    const joining = outside(async () => {
      await input.fresh(user)
      held.joining = undefined
    })
    const held: QueryInput = { input, user, joining, bytes: 0 }
    this.#held.set(source.key, held)
    return held
  }

  #weigh(some: Iterable<QueryInput>): void {
    for (const held of some) {
      const bytes = held.input.bytesPerUser
      this.inputBytes += bytes - held.bytes
      held.bytes = bytes
    }
    this.#owner.resized(this.#feed)
  }

  #dropUnless(stays: (key: string) => boolean): void {
    for (const [key, { input, user, bytes }] of this.#held) {
      if (stays(key)) continue
      this.#held.delete(key)
      this.inputBytes -= bytes
      input.leave(user)
    }
  }

  #pay(ms: number): void {
    if (this.#askedMs === undefined) this.#owner.charge(this.#feed, ms)
    else this.#askedMs += ms
  }
}
