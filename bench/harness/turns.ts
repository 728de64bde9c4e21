// Systems take turns, so that a change of the machine's speed affects all of them. Those that wait keep running, because
// peers that are stopped would suspect each other. So a case shows how much of the machine they have taken.

import { processorUs } from './processor.ts'
import { spread } from './statistics.ts'

/** Every round begins with another system, so that none is always the first. */
export function* inTurns<System>(
  systems: readonly System[],
  rounds: number,
): Generator<readonly [system: System, round: number]> {
  for (let round = 0; round < rounds; round++)
    for (const n of systems.keys()) yield [systems[(round + n) % systems.length]!, round]
}

/** The median of the ratios within each round that both have had. */
export const ratioByRound = (ours: readonly number[], theirs: readonly number[]): number =>
  spread(ours.slice(0, theirs.length).map((value, round) => value / theirs[round]!)).median

/** Starts a measurement. The returned function gives the percentage of one core that the processes have used since. */
export function measureWaiting(processes: readonly { readonly pid: number }[]): () => number {
  const since = performance.now()
  const before = processes.map((each) => processorUs([each]))
  // PostgreSQL has helpers that end by themselves.
  const usedUs = () => processes.reduce((sum, each, n) => sum + (processorUs([each]) - before[n]! || 0), 0)
  return () => usedUs() / 10 / (performance.now() - since)
}
