// Which row is the worst. A row's gap is the larger of two ratios: its growth to the growth that its job justifies, and its time
// on the large input to that of its floor. So 1 is perfect, and a gap of 5 says that some input takes five times too long.

import { aligned, short } from '../harness/table.ts'
import type { Timing } from './scene.ts'

export interface Comparison {
  readonly scene: string
  readonly small: Timing
  readonly large: Timing
  /** The large input in another checkout. */
  readonly beside: Timing | undefined
}

export function gapOf({ small, large }: Comparison): number {
  const excessGrowth = large.cpuUs / small.cpuUs / large.justifiedGrowth
  return Math.max(excessGrowth, large.floor === undefined ? 0 : large.cpuUs / large.floor.cpuUs)
}

const HEAD = [
  'gap',
  'scene',
  'row',
  'small, CPU µs',
  'large',
  'growth',
  'justified',
  'floor',
  'large, elapsed µs',
  'large, beside',
]

export function gapTable(rows: readonly Comparison[]): string {
  const lines = rows
    .toSorted((a, b) => gapOf(b) - gapOf(a))
    .map((row) => {
      const { scene, small, large, beside } = row
      return [
        short(gapOf(row)),
        scene,
        large.name,
        short(small.cpuUs),
        short(large.cpuUs),
        short(large.cpuUs / small.cpuUs),
        short(large.justifiedGrowth),
        large.floor === undefined ? '' : `${short(large.floor.cpuUs)}: ${large.floor.name}`,
        short(large.elapsedUs),
        beside === undefined ? '' : short(beside.cpuUs),
      ]
    })
  return aligned([HEAD, ...lines])
}
