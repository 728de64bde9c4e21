// Measures several systems with the same work, in turn, in several rounds. So load from other processes affects all of
// them, and each ratio comes from two successive measurements.

import type { Bench, CallsRow, Ratio } from './case.ts'
import { processorUs } from './processor.ts'
import { type Stalls, worst } from './stalls.ts'
import { type Measured, type Spread, spread } from './statistics.ts'
import { inTurns } from './turns.ts'

/** A measured system. */
export interface Subject {
  readonly name: string
  measure(): Promise<Measured>
  /** Names of the subjects whose times together are the lower bound for this one. */
  readonly floors?: readonly string[]
  /** Names of the subjects to compare with, which do the same work. */
  readonly besides?: readonly string[]
  /** Processes with a watched event loop. */
  readonly watched?: readonly { readonly pid?: number; stalls(): Promise<Stalls> }[]
  /** All other processes that take part. */
  readonly servers?: readonly { readonly pid: number }[]
}

export interface Comparison {
  readonly group: string
  readonly by: Ratio['by']
  readonly subjects: readonly Subject[]
  /** The subject is warmed up before each measurement, so that the result is that of a process that has run for a while. */
  readonly steady?: true
}

export async function compare(
  { group, by, subjects, steady }: Comparison,
  { rounds, warmUpMs, say }: Pick<Bench, 'rounds' | 'warmUpMs' | 'say'>,
): Promise<readonly CallsRow[]> {
  if (steady) for (const subject of subjects) await warmUp(subject, warmUpMs, WARM_CALLS[by])
  const measurements = new Map<string, Measured[]>(subjects.map(({ name }) => [name, []]))
  const stalls = new Map<string, Stalls>()
  const processor = new Map<string, number[]>(subjects.map(({ name }) => [name, []]))
  for (const [subject, round] of inTurns(subjects, rounds)) {
    const { name, watched = [], servers = [] } = subject
    await Promise.all(watched.map((each) => each.stalls()))
    const [since, usedBefore] = [performance.now(), processorUs([...watched, ...servers])]
    const result = await subject.measure()
    const used = processorUs([...watched, ...servers]) - usedBefore
    measurements.get(name)?.push(result)
    const calls = result.perSecond * ((performance.now() - since) / 1000)
    processor.get(name)?.push(result.processorUs ?? used / calls)
    const seen = await Promise.all(watched.map((each) => each.stalls()))
    if (watched.length > 0)
      stalls.set(name, worst([...seen, ...(stalls.get(name) ? [stalls.get(name)!] : [])]))
    say(`${group}, ${name}, ${round + 1}/${rounds}: ${told(result)}`)
  }
  const of = (name: string): readonly Measured[] => {
    const found = measurements.get(name)
    if (found === undefined)
      throw new Error(`${name} is compared with in "${group}" and is not measured there`)
    return found
  }
  return subjects.map(({ name, floors = [], besides = [] }): CallsRow => {
    const all = of(name)
    const over = (metric: Exclude<keyof Measured, 'processorUs'>): Spread =>
      spread(all.map((each) => each[metric]))
    const worstStalls = stalls.get(name)
    const cpuUs = spread(processor.get(name) ?? [])
    return {
      kind: 'calls',
      group,
      subject: name,
      p50Ms: over('p50Ms'),
      p99Ms: over('p99Ms'),
      maxMs: over('maxMs'),
      perSecond: over('perSecond'),
      ...(cpuUs.median > 0 && { cpuUs }),
      count: all.reduce((sum, { count }) => sum + count, 0),
      ratios: [floors, ...besides.map((each) => [each])]
        .filter((others) => others.length > 0)
        .map((others) => ratioOf(by, all, others, of)),
      ...(worstStalls !== undefined && { stalls: worstStalls }),
    }
  })
}

/** V8 compiles a function after a number of runs. Code that runs once for a whole batch needs many calls for that. */
const WARM_CALLS = { latency: 5000, throughput: 100_000 } as const
/** On a slow machine, these calls may take this many times as long as the warm-up that was asked for. */
const MOST_WARM_UPS = 6

async function warmUp(subject: Subject, forMs: number, wanted: number): Promise<void> {
  const since = performance.now()
  for (let calls = 0; performance.now() - since < forMs * (calls < wanted ? MOST_WARM_UPS : 1);)
    calls += (await subject.measure()).count
}

/** Latencies of several floors are added up. For rates, the lowest floor is the bound. */
function ratioOf(
  by: Ratio['by'],
  all: readonly Measured[],
  others: readonly string[],
  of: (name: string) => readonly Measured[],
): Ratio {
  const rounds = all.map(({ p50Ms, perSecond }, round) => {
    const beside = others.map((name) => of(name)[round]!)
    return by === 'latency'
      ? p50Ms / beside.reduce((sum, each) => sum + each.p50Ms, 0)
      : perSecond / Math.min(...beside.map((each) => each.perSecond))
  })
  return { to: others.join(' + '), by, ...spread(rounds) }
}

const told = ({ p50Ms, p99Ms, perSecond }: Measured): string =>
  `p50 ${p50Ms.toFixed(3)} ms, p99 ${p99Ms.toFixed(3)} ms, ${Math.round(perSecond)} per second`
