// Runs seeds of the simulator one after the other in this process, and prints a line of JSON for each failure:
// node seeds.ts <first> <last>. It ends at the first broken promise.

import type { SeedResult } from '../swarm/judge.ts'
import { runSeed } from '../swarm/run-seed.ts'

export interface FailedSeed extends Pick<SeedResult, 'seed' | 'outcome' | 'problems'> {
  /** Number of events of all seeds so far. */
  readonly steps: number
}

const [first, last] = process.argv.slice(2)
let steps = 0
for (let seed = Number(first); seed <= Number(last); seed++) {
  const { outcome, problems, steps: own } = await runSeed(seed)
  steps += own
  if (outcome === 'ok') continue
  const failed: FailedSeed = { seed, outcome, problems, steps }
  process.stdout.write(`${JSON.stringify(failed)}\n`)
  if (outcome !== 'crash') break
}
