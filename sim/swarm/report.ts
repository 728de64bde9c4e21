// The report about many seeds: a block for each failed one, and at the end a summary with the faults that happened.

import { ANSWERED_MS, allowedSlow } from '../../testnet/bounds.ts'
import type { Outcome, SeedResult } from './judge.ts'

/** By severity. The worst outcome of a seed is the outcome of the whole run. */
const BY_WEIGHT: readonly Outcome[] = ['ok', 'liveness', 'crash', 'safety']
/** Most later problems of a seed follow from the first ones. */
const PROBLEMS_TOLD = 5

export class Report {
  readonly #startedAt = performance.now()
  readonly #faults = new Map<string, number>()
  readonly #met = new Map<string, number>()
  readonly #failed: SeedResult[] = []
  readonly #options: readonly string[]
  /** How many seeds timed their calls, and those in which one waited for longer than ANSWERED_MS. */
  readonly #waits = { timed: 0, slow: [] as number[], longestMs: 0 }
  #seeds = 0
  #steps = 0
  #virtualMs = 0
  #acknowledged = 0
  #outcome: Outcome = 'ok'

  /** `options`: what a seed needs on the command line to run in the same way again. */
  constructor(options: readonly string[] = []) {
    this.#options = options
  }

  /** Returns the text to print for this seed, which is empty if it succeeded. */
  add(result: SeedResult): string {
    this.#seeds++
    this.#addWait(result)
    this.#steps += result.steps
    this.#virtualMs += result.virtualMs
    this.#acknowledged += result.acknowledged
    addTo(this.#faults, result.faults)
    addTo(this.#met, result.met ?? {})
    if (result.outcome === 'ok') return ''
    this.#failed.push(result)
    if (BY_WEIGHT.indexOf(result.outcome) > BY_WEIGHT.indexOf(this.#outcome)) this.#outcome = result.outcome
    const { seed, outcome, virtualMs, problems } = result
    const told = problems.slice(0, PROBLEMS_TOLD)
    const more = problems.length > told.length ? [`… and ${problems.length - told.length} more`] : []
    return [
      `FAILED seed ${seed}: ${outcome}, at ${(virtualMs / 1000).toFixed(1)} s of virtual time`,
      ...[...told, ...more].map((problem) => problem.replaceAll(/^/gm, '    ')),
      [`    again: npm run sim -- --seed ${seed} --trace`, ...this.#options].join(' '),
    ].join('\n')
  }

  /** Number of kinds of fault that happened at least once. */
  get kinds(): number {
    return this.#faults.size
  }
  get met(): ReadonlyMap<string, number> {
    return this.#met
  }
  get acknowledged(): number {
    return this.#acknowledged
  }
  get outcome(): Outcome {
    return this.#outcome === 'ok' && this.#isTooSlow() ? 'liveness' : this.#outcome
  }

  progress(of: number): string {
    const rate = this.#seeds / this.#seconds()
    const minutes = Math.ceil((of - this.#seeds) / rate / 60)
    return `${this.#seeds} of ${of} seeds, ${this.#failed.length} failed, ${rate.toFixed(1)} per second, about ${minutes} min more`
  }

  summary(): string {
    const seconds = this.#seconds()
    return [
      `${this.#seeds} seeds, ${this.#failed.length} failed${this.#failedSeeds()}`,
      `${(this.#virtualMs / 3_600_000).toFixed(2)} virtual hours in ${seconds.toFixed(0)} s, ${this.#acknowledged} calls acknowledged`,
      `${(this.#seeds / seconds).toFixed(1)} seeds and ${Math.round(this.#steps / seconds)} simulated events per second`,
      ...(this.#waits.timed > 0 ? [this.#waitsText()] : []),
      'faults injected:',
      ...linesOf(this.#faults),
      ...(this.#met.size > 0 ? ['situations met:', ...linesOf(this.#met)] : []),
    ].join('\n')
  }

  toJson(first: number, last: number): unknown {
    const seconds = this.#seconds()
    return {
      first,
      last,
      outcome: this.outcome,
      waits: this.#waits,
      seeds: this.#seeds,
      virtualHours: this.#virtualMs / 3_600_000,
      seconds,
      steps: this.#steps,
      seedsPerSecond: this.#seeds / seconds,
      eventsPerSecond: this.#steps / seconds,
      acknowledged: this.#acknowledged,
      faults: Object.fromEntries(sorted(this.#faults)),
      met: Object.fromEntries(sorted(this.#met)),
      failed: this.#failed,
    }
  }

  #addWait({ seed, longestWaitMs }: SeedResult): void {
    if (longestWaitMs === undefined) return
    this.#waits.timed++
    this.#waits.longestMs = Math.max(this.#waits.longestMs, longestWaitMs)
    if (longestWaitMs > ANSWERED_MS) this.#waits.slow.push(seed)
  }

  #isTooSlow(): boolean {
    return this.#waits.slow.length > allowedSlow(this.#waits.timed)
  }

  #waitsText(): string {
    const { timed, slow, longestMs } = this.#waits
    return (
      `${this.#isTooSlow() ? 'FAILED ' : ''}waits: at most ${(longestMs / 1000).toFixed(1)} s; ` +
      `over ${ANSWERED_MS / 1000} s in ${slow.length} of ${timed} timed seeds, ${allowedSlow(timed)} allowed` +
      (slow.length > 0 ? `: ${slow.join(' ')}` : '')
    )
  }

  #seconds(): number {
    return (performance.now() - this.#startedAt) / 1000
  }

  #failedSeeds(): string {
    return this.#failed.length === 0 ? '' : `: ${this.#failed.map(({ seed }) => seed).join(' ')}`
  }
}

function addTo(sums: Map<string, number>, counts: Readonly<Record<string, number>>): void {
  for (const [kind, count] of Object.entries(counts)) sums.set(kind, (sums.get(kind) ?? 0) + count)
}

const sorted = (counts: ReadonlyMap<string, number>): [string, number][] =>
  [...counts].sort(([a], [b]) => (a < b ? -1 : 1))

function linesOf(counts: ReadonlyMap<string, number>): string[] {
  const width = Math.max(0, ...[...counts.keys()].map((kind) => kind.length))
  return sorted(counts).map(([kind, count]) => `  ${kind.padEnd(width)}  ${count}`)
}
