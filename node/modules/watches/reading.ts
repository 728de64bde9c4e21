// What one run of a watched method reads of other actors and of indexes. Its calls and queries come here instead of
// leaving the peer, and are answered from inputs (inputs.ts).

import { MeshError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { notFound } from '../../kernel/call/call-errors.ts'
import { Cancellation } from '../../kernel/call/cancellation.ts'
import { type CallInterceptor, currentScope } from '../../kernel/call/scope.ts'
import type { Arguments, Target } from '../../kernel/call/target.ts'
import { fromFrame } from '../../kernel/messages/remote-error.ts'
import type { Clock } from '../../ports/ports.ts'
import { billedTime } from '../../ports/timing.ts'
import type { FeedLimits } from './feed.ts'
import type { InputSource, ReadOutcome, WatchInput, WatchInputs } from './inputs.ts'
import type { WatchQuery } from './watch-frames.ts'

/** Enough for the largest page of an index, with a few reads for each row. Each may cost a stream. */
export const MOST_INPUTS = 5000
/** Confirming a result asks all queries below it, so its cost grows quickly with their depth. */
export const MOST_DEPTH = 8

/** What the runs of one host share. */
export interface WatchReadingParts extends Pick<FeedLimits, 'makeRef'> {
  readonly inputs: WatchInputs
  readonly queryOf: (target: Target, method: string, args: Arguments) => WatchQuery
  readonly stopwatch: SharedStopwatch
  /** Resolves when the event loop has time for a run that has waited. */
  readonly turn: () => Promise<void>
}

/** An input, as one query holds it from run to run. */
export interface HeldInput {
  readonly input: WatchInput
  /** Resolves when the input's outcome is fresh enough for this query [first-value-is-fresh]. Undefined after that. */
  joining: Promise<void> | undefined
}

export interface AtCut {
  readonly cut: number
  /** Outcomes that are known to fit the cut, by input. Undefined if this query is itself read at the cut, and so runs once. */
  readonly known?: ReadonlyMap<string, ReadOutcome>
}

export interface WatchReadingInit {
  readonly parts: WatchReadingParts
  /** The watched method, for errors. */
  readonly title: string
  /** See {@link WatchQuery.depth}. */
  readonly depth: number
  /** See {@link WatchQuery.isSynced}. The inputs inherit it. */
  readonly isSynced: true | undefined
  /** If the run reads at a cut: its stamp, and the outcomes that are known to be of that cut. */
  readonly atCut: AtCut | undefined
  readonly hold: (source: InputSource) => HeldInput
  /** Tells the pass not to wait for this run, which may take long. Can be called more than once. */
  readonly detach: () => void
}

/** Undefined unless the running code is a watched method that may read others. */
export function currentReading(): WatchReading | undefined {
  const interceptor = currentScope()?.interceptor
  return interceptor instanceof WatchReading ? interceptor : undefined
}

export class WatchReading implements CallInterceptor {
  /** Cancelled if nobody needs the result any more. */
  readonly cancellation = new Cancellation()
  /** The inputs that the method has asked for, by key, each with its outcome once that has arrived. */
  readonly outcomes = new Map<string, ReadOutcome | undefined>()
  /** The number of reads that have no answer yet. */
  waiting = 0
  /** The method has returned a promise, or has read an input. */
  isDetached = false
  readonly #init: WatchReadingInit
  readonly #rejections = new Set<(error: Error) => void>()
  #isRunning = false
  #ranMs = 0
  #stop: (() => number) | undefined

  constructor(init: WatchReadingInit) {
    this.#init = init
  }

  get cut(): number | undefined {
    return this.#init.atCut?.cut
  }

  /** Call it when the method begins. */
  begin(): void {
    this.#isRunning = true
    this.#updateStopwatch()
  }

  /** Returns the milliseconds that the method has taken, without those for which it has waited for inputs. */
  end(): number {
    this.#isRunning = false
    this.#updateStopwatch()
    return this.#ranMs
  }

  cancel(): void {
    this.cancellation.cancel()
    if (!this.#isRunning) return // Nobody would catch the errors of reads that the method has not awaited.
    for (const reject of this.#rejections) reject(this.#cancelled())
  }

  readonly detach = (): void => {
    this.isDetached = true
    this.#init.detach()
  }

  call(target: Target, method: string, args: Arguments, mustExist: boolean): Promise<Uint8Array> {
    return this.#call(target, this.#init.parts.queryOf(target, method, args), mustExist)
  }

  async #call(target: Target, query: WatchQuery, mustExist: boolean): Promise<Uint8Array> {
    const { parts, title, depth, isSynced } = this.#init
    // Queries that read each other in a cycle end here [depth-breaks-cycles].
    if (depth >= MOST_DEPTH)
      throw new MeshError(
        'REENTRANT_CALL',
        `${title} reads ${target.key}.${query.method}, but is itself read through ${depth} watched methods, which is the limit. They may read each other in a circle. Let one method walk through the actors in a loop`,
      )
    const outcome = await this.read(
      parts.inputs.ofActor(target, { ...query, depth: depth + 1, ...(isSynced && { isSynced }) }),
    )
    if (mustExist && outcome.isAbsent) throw notFound(target.key, target.info?.creates ?? new Set())
    return outcome.bytes
  }

  /** Answers a read from the input for that source, and rejects with that input's error. */
  async read(source: InputSource): Promise<ReadOutcome> {
    const { parts, title, hold, atCut } = this.#init
    const { outcomes } = this
    if (this.cancellation.isCancelled) throw this.#cancelled()
    if (outcomes.size >= MOST_INPUTS && !outcomes.has(source.key))
      throw new MeshError(
        'TOO_LARGE',
        `${title} is watched, and makes more than ${MOST_INPUTS} different calls and queries. Watch one page at a time, or keep what it needs in the values of an index`,
      )
    this.detach()
    outcomes.set(source.key, outcomes.get(source.key))
    if (atCut?.known) hold(source) // Also follow the present input, to learn of changes after the cut.
    const known = atCut?.known?.get(source.key)
    const held = known ? undefined : hold(atCut ? source.at(atCut.cut) : source)
    if (held?.joining !== undefined) await this.#wait(held.joining)
    const outcome = outcomes.get(source.key) ?? known ?? held!.input.outcome!
    outcomes.set(source.key, outcome)
    if (outcome.error !== undefined) throw fromFrame(outcome.error, parts.makeRef)
    return outcome
  }

  async #wait(joining: Promise<void>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#rejections.add(reject)
    this.waiting++
    this.#updateStopwatch()
    outside(() => void joining.then(this.#init.parts.turn).then(resolve))
    try {
      await promise
    } finally {
      this.#rejections.delete(reject)
      this.waiting--
      this.#updateStopwatch()
    }
  }

  #updateStopwatch(): void {
    this.#ranMs += this.#stop?.() ?? 0
    this.#stop = this.#isRunning && this.waiting === 0 ? this.#init.parts.stopwatch.start() : undefined
  }

  #cancelled(): Error {
    const message = `nobody needs this run of ${this.#init.title} any more. End the method`
    return new MeshError('CALL_CANCELLED', message, { executed: 'no' })
  }
}

/**
 * Measures the time of asynchronous methods. What they do after an `await` cannot be told apart, so all runs that wait for no
 * input share the elapsed time. With a clock for each, 100 concurrent runs would each be charged for all 100.
 */
export class SharedStopwatch {
  readonly #clock: Clock
  #running = 0
  #lookedAt = 0
  /** What a run would have been charged if it had been running from the beginning. */
  #shareMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the function that stops this measurement and gives its milliseconds. Call that function once. */
  start(): () => number {
    const before = this.#count(1)
    return () => this.#count(-1) - before
  }

  #count(more: number): number {
    const now = billedTime(this.#clock)
    if (this.#running > 0) this.#shareMs += (now - this.#lookedAt) / this.#running
    this.#lookedAt = now
    this.#running += more
    return this.#shareMs
  }
}
