// Counts runs, errors and times by method, from what one peer of this process publishes (api/channels.ts). It listens
// from its creation until `stop`.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { type ActorKey, actorKey } from '../../../mesh/ids.ts'
import type { CallEnded, ChannelMessages, MethodRan } from '../../api/channels.ts'
import type { ActorTraffic } from '../../api/inspection.ts'
import { type MethodMetrics, TIME_BOUNDS_MS, type Totals } from '../../api/metrics.ts'
import { isReserved } from '../../kernel/type/reserved.ts'
import { ByMethod } from './by-method.ts'

const MAX_ERROR_TEXT = 300
/** The codes of errors come from the app, so they need a limit. Further ones are counted together. */
const MAX_ERRORS = 20
/** Recent errors are kept for the actors that have failed last. With `MAX_ERROR_TEXT`, they take about a megabyte at most. */
const MAX_FAILING_ACTORS = 200
const ERRORS_PER_ACTOR = 10
const OTHERS = 'OTHERS'
const SAMPLE_MS = 5000
/** Ten minutes. */
const MAX_SAMPLES = 120

type TotalsSample = Omit<Totals, 'agoMs'> & { readonly at: number }

interface Counts {
  readonly type: string
  readonly method: string
  calls: number
  readonly errors: Record<string, number>
  lastError?: MethodMetrics['lastError']
  sumMs: number
  maxMs: number
  readonly buckets: number[]
}

export class MethodTable {
  readonly #peer: string
  readonly #methods = new ByMethod<Counts>((type, method) => {
    const buckets = Array.from({ length: TIME_BOUNDS_MS.length + 1 }, () => 0)
    return { type, method, calls: 0, errors: Object.create(null), sumMs: 0, maxMs: 0, buckets }
  })
  /** The actor that has failed last is the last. */
  readonly #recentErrors = new Map<ActorKey, ActorTraffic['errors']>()
  readonly #samples: TotalsSample[] = [this.#sumsAt(performance.now())]

  constructor(peer: string) {
    this.#peer = peer
    subscribe(RUNS, this.#ran)
    subscribe(CALLS, this.#called)
  }

  stop(): void {
    unsubscribe(RUNS, this.#ran)
    unsubscribe(CALLS, this.#called)
  }

  errorsOf(actor: ActorKey): ActorTraffic['errors'] {
    return this.#recentErrors.get(actor) ?? []
  }

  forgetErrorsOf(actor: ActorKey): void {
    this.#recentErrors.delete(actor)
  }

  /** Drops all names of actors and texts of errors. The counts stay. */
  erase(): void {
    this.#recentErrors.clear()
    for (const counts of this.#methods.values) counts.lastError = undefined
  }

  /** To be called every second or so. Here and below, `now` is `performance.now()`. */
  sample(now: number): void {
    if (now - this.#samples.at(-1)!.at < SAMPLE_MS) return
    if (this.#samples.push(this.#sumsAt(now)) > MAX_SAMPLES) this.#samples.shift()
  }

  trend(now: number): readonly Totals[] {
    return [...this.#samples, this.#sumsAt(now)].map(({ at, ...sums }) => ({ agoMs: now - at, ...sums }))
  }

  #sumsAt(at: number): TotalsSample {
    const sums = { at, calls: 0, errors: 0, sumMs: 0 }
    for (const { calls, errors, sumMs } of this.#methods.values) {
      sums.calls += calls
      sums.sumMs += sumMs
      for (const count of Object.values(errors)) sums.errors += count
    }
    return sums
  }

  /** `running`: the runs that have not ended. */
  metrics(running: readonly Pick<MethodMetrics, 'type' | 'method'>[]): readonly MethodMetrics[] {
    const now = new Map<Counts, number>()
    for (const { type, method } of running) {
      const counts = this.#countsOf(type, method)
      if (counts !== undefined) now.set(counts, (now.get(counts) ?? 0) + 1)
    }
    return this.#methods.values.map((counts) => {
      const { type, method, calls, errors, lastError, sumMs, maxMs, buckets } = counts
      const times = { sumMs, maxMs, buckets: [...buckets] }
      return {
        type,
        method,
        calls,
        errors: { ...errors },
        running: now.get(counts) ?? 0,
        times,
        ...(lastError && { lastError }),
      }
    })
  }

  readonly #ran = (message: unknown): void => {
    const { peer, type, name, method, durationMs, error, errorText } = message as MethodRan
    const counts = peer === this.#peer ? this.#countsOf(type, method) : undefined
    if (counts === undefined) return
    counts.calls++
    if (error !== undefined) {
      countError(counts, error)
      // Copy the text, because a slice would keep the whole message in memory.
      const text = Buffer.from(errorText?.slice(0, MAX_ERROR_TEXT) || error).toString()
      counts.lastError = { name, at: Date.now(), text }
      this.#remember(actorKey(type, name), { method, code: error, text, at: Date.now() })
    }
    counts.sumMs += durationMs
    if (durationMs > counts.maxMs) counts.maxMs = durationMs
    counts.buckets[bucketOf(durationMs)]!++
  }

  #remember(actor: ActorKey, error: Omit<ActorTraffic['errors'][number], 'count'>): void {
    const [recent, earlier] = [this.#recentErrors, this.errorsOf(actor)]
    const same = earlier.find(({ method, text }) => method === error.method && text === error.text)
    const others = earlier.filter((each) => each !== same).slice(0, ERRORS_PER_ACTOR - 1)
    recent.delete(actor)
    recent.set(actor, [{ ...error, count: 1 + (same?.count ?? 0) }, ...others])
    if (recent.size > MAX_FAILING_ACTORS) recent.delete(recent.keys().next().value!)
  }

  readonly #called = (message: unknown): void => {
    const { peer, type, method, error, hasThrown } = message as CallEnded
    if (error === undefined || hasThrown === true || peer !== this.#peer) return
    const counts = this.#countsOf(type, method)
    if (counts !== undefined) countError(counts, error)
  }

  #countsOf(type: string, method: string): Counts | undefined {
    return isReserved(type) ? undefined : this.#methods.at(type, method)
  }
}

const RUNS: keyof ChannelMessages = 'actor-mesh:execute'
const CALLS: keyof ChannelMessages = 'actor-mesh:call'

function countError({ errors }: Counts, error: string): void {
  const isKnown = errors[error] !== undefined || Object.keys(errors).length < MAX_ERRORS
  const as = isKnown ? error : OTHERS
  errors[as] = (errors[as] ?? 0) + 1
}

function bucketOf(durationMs: number): number {
  let index = 0
  while (index < TIME_BOUNDS_MS.length && durationMs > TIME_BOUNDS_MS[index]!) index++
  return index
}
