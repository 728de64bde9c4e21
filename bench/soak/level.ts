// Judges whether a metric has stopped growing. The first half of a trial is its warm-up, or what the second half is compared with.

/** Fewer say nothing. */
const LEAST_PERIODS = 3

/** Gets the metric of each period. */
type Judge = (values: readonly number[]) => { readonly isLevel: boolean; readonly text: string }

export const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length

/** `riseOf` gives the growth as a share, of which `most` is allowed. */
const judge =
  (name: string, riseOf: (second: readonly number[], first: readonly number[]) => number) =>
  (most: number): Judge =>
  (values) => {
    const middle = Math.floor(values.length / 2)
    if (values.length - middle < LEAST_PERIODS || values.some(Number.isNaN))
      return { isLevel: false, text: 'UNKNOWN: too few values' }
    const rise = riseOf(values.slice(middle), values.slice(0, middle))
    const isLevel = rise <= most
    const why = `${name} ${Math.round(100 * rise)} %, limit ${100 * most} %`
    return { isLevel, text: `${isLevel ? 'level' : 'RISING'}: ${values.join(' ')} (${why})` }
  }

/** The rise of a line that is fitted by least squares, against the mean, and the standard error of that rise. */
function lineThrough(values: readonly number[]): { readonly rise: number; readonly error: number } {
  const { length } = values
  const middle = mean(values)
  const offsets = values.map((_, n) => n - (length - 1) / 2)
  const spread = mean(offsets.map((x) => x * x))
  const slope = mean(offsets.map((x, n) => x * values[n]!)) / spread
  const scatter = mean(offsets.map((x, n) => (values[n]! - middle - slope * x) ** 2))
  const scale = middle === 0 ? 0 : (length - 1) / middle
  return { rise: slope * scale, error: Math.sqrt(scatter / spread / (length - 2)) * scale }
}

/** For a size: the rise of the second half. */
export const trend = judge('trend', (half) => lineThrough(half).rise)

/** Chance explains a rise of this many standard errors. */
const CHANCE = 3

/** For a size after its warm-up: the part of its rise that its ups and downs do not explain. The steadier, the less passes. */
export const drift = judge('drift', (second, first) => {
  const { rise, error } = lineThrough([...first, ...second])
  return rise - CHANCE * error
})

/** For a size that each compaction resets. Its trend would only show where the last compaction fell. A leak raises the peaks. */
export const peaks = judge('peaks', (second, first) => Math.max(...second) / Math.max(...first) - 1)

/** For a time. Other work on the machine makes some periods slower, and none faster. A leak slows the best period down, too. */
export const floor = judge(
  'floor',
  (second, first) => Math.min(...second.slice(-LEAST_PERIODS)) / Math.min(...first) - 1,
)

/** The metrics of one period. */
export type Row = Readonly<Record<string, number>>

/** Prints the rows of a trial, and judges them at its end. */
export class Rows {
  readonly #rows: Row[] = []
  readonly #period: string
  readonly #say: (line: string) => void

  /** `period` is what a row stands for, such as a day. */
  constructor(period: string, say: (line: string) => void) {
    this.#period = period
    this.#say = say
  }

  add(row: Row): void {
    const cells = Object.entries(row).map(
      ([name, value]) => [name, Number(value.toFixed(value < 100 ? 1 : 0))] as const,
    )
    this.#rows.push(Object.fromEntries(cells))
    this.#say(`${this.#period} ${this.#rows.length}: ${cells.map((cell) => cell.join('=')).join(' ')}`)
  }

  /** The verdict on each metric that the rows have, without the first `skipped` rows. */
  judge(judges: Readonly<Record<string, Judge>>, skipped = 0): { readonly isLevel: boolean } {
    const verdicts = Object.entries(judges)
      .filter(([name]) => name in this.#rows[0]!)
      .map(([name, judge]) => ({ name, ...judge(this.#rows.slice(skipped).map((row) => row[name]!)) }))
    return {
      isLevel: verdicts.every(({ isLevel }) => isLevel),
      ...Object.fromEntries(verdicts.map(({ name, text }) => [name, text])),
    }
  }
}
