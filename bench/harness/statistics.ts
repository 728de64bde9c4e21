// Turns single times into numbers for one measurement, and for several rounds of it.

/** One measurement of many equal calls, in milliseconds. */
export interface Measured {
  /** Processor microseconds for each call. Only a subject with a set-up that must not count measures them itself. */
  readonly processorUs?: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
  /** Finished calls per second. */
  readonly perSecond: number
  readonly count: number
}

/** With this many rounds, the range shows the machine's worst moment, and says little about the median. */
const MANY_ROUNDS = 20

/** One number over several rounds. */
export interface Spread {
  readonly median: number
  readonly min: number
  readonly max: number
  /** The 95 % confidence interval of the median. Only with {@link MANY_ROUNDS} or more. */
  readonly confidence?: readonly [from: number, to: number]
}

/** The smallest value that is not exceeded by at least `share` of the values. NaN for an empty list. */
export function quantile(ascending: readonly number[], share: number): number {
  const index = Math.ceil(share * ascending.length) - 1
  return ascending[Math.max(0, Math.min(ascending.length - 1, index))] ?? Number.NaN
}

/** `times`: the duration of each call. `elapsedMs`: the duration of the whole measurement. */
export function measured(times: readonly number[], elapsedMs: number): Measured {
  const ascending = Float64Array.from(times).sort() as unknown as readonly number[]
  return {
    p50Ms: quantile(ascending, 0.5),
    p99Ms: quantile(ascending, 0.99),
    maxMs: quantile(ascending, 1),
    perSecond: elapsedMs > 0 ? (times.length / elapsedMs) * 1000 : 0,
    count: times.length,
  }
}

export function spread(values: readonly number[]): Spread {
  const ascending = [...values].sort((a, b) => a - b)
  const at = (share: number): number => quantile(ascending, share)
  const range = { median: at(0.5), min: at(0), max: at(1) }
  if (values.length < MANY_ROUNDS) return range
  // The number of values below the true median is binomial, whatever their distribution is.
  const margin = (1.96 * 0.5) / Math.sqrt(values.length)
  return { ...range, confidence: [at(0.5 - margin), at(0.5 + margin)] }
}
