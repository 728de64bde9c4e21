// Each block of a journal and each command has a stamp: a reading of the hybrid logical clock (node/driver/hybrid-clock.ts).
//
// A stamp is usually just the mesh's time in milliseconds. But stamps never fall. If the only machine of a mesh is a day ahead
// and is then corrected, they would stand still for a day, and no moment of it could be restored. So the head records the
// step, and from then on stamps are a day ahead of the time.

import type { RegistryTable } from './state.ts'
import type { ClockStep, CommandResult } from './types.ts'

/** Several times the difference that clocks may have without being outvoted, so that peers cannot drive each other on. */
export const STEP_BACK_MS = 60_000
/** Only the times of moments before the oldest step are lost with it. */
const MOST_STEPS = 64

export const aheadAfter = (steps: readonly ClockStep[]): number => steps.at(-1)?.[1] ?? 0

/** The wall-clock milliseconds of a stamp. */
export const timeOf = (steps: readonly ClockStep[], stamp: number): number =>
  stamp - (steps.findLast(([from]) => from <= stamp)?.[1] ?? 0)

/** The stamp of a time. If the clock has shown that time twice, it is the later one. */
export function stampAt(steps: readonly ClockStep[], time: number): number {
  const n = steps.findLastIndex(([from, aheadMs]) => from - aheadMs <= time)
  return Math.min(time + (steps[n]?.[1] ?? 0), (steps[n + 1]?.[0] ?? Number.POSITIVE_INFINITY) - 1)
}

export function clockSetBack(table: RegistryTable, { aheadMs }: { readonly aheadMs: number }): CommandResult {
  if (aheadMs > aheadAfter(table.clockSteps) + STEP_BACK_MS)
    table.clockSteps = [...table.clockSteps, [table.stamp + 1, aheadMs] as const].slice(-MOST_STEPS)
  return { ok: true }
}
