// The fewest and the most busy workers that each boot has had of late, which the head notes before it chooses moves.
//
// - [imbalance-must-last] A busy worker moves only if its owner has been busier than the target throughout `LASTING_MS`. The hosts
//   report at different moments, so each start and end of a job looks like an imbalance, and so does a worker's short pause. A
//   move ends the worker's process, and the next process has to load the model again.

import type { BootId } from '../ids.ts'
import type { HostSlot } from './workers.ts'

/** Long enough that the start of a worker takes only a small share of the time that the imbalance has already cost. */
const LASTING_MS = 30_000

/** By how many busy workers a boot has lately been below and above its present number. */
export interface Swing {
  readonly below: number
  readonly above: number
}

interface Sample {
  readonly at: number
  readonly busy: number
}

export class RecentLoad {
  #samples = new Map<BootId, readonly Sample[]>()

  /** Forgets the boots that are not among `places`. */
  note(places: readonly HostSlot[], now: number): void {
    const noted = places.map(({ candidate: { boot }, occupancy }) => {
      const recent = this.#samples.get(boot)?.filter(({ at }) => now - at <= LASTING_MS) ?? []
      return [boot, [...recent, { at: now, busy: occupancy.busyThreads }]] as const
    })
    this.#samples = new Map(noted)
  }

  swings(): ReadonlyMap<BootId, Swing> {
    return new Map(this.#samples.entries().map(([boot, samples]) => [boot, swingOf(samples)]))
  }
}

function swingOf(samples: readonly Sample[]): Swing {
  const counts = samples.map(({ busy }) => busy)
  const present = counts.at(-1)!
  return { below: present - Math.min(...counts), above: Math.max(...counts) - present }
}
