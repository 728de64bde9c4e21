// A set of indexes as sorted ranges. Batches are runs of indexes, so a job's unfinished inputs need only a few ranges.

import type { NumberRange } from '../../../checkpoint/records/call-table.ts'

export type Ranges = readonly NumberRange[]

export const overlaps = (ranges: Ranges, from: number, to: number): boolean =>
  ranges.some((range) => range[0] < to && from < range[1])

/** Adds a range that lies above all others. */
export function extended(ranges: Ranges, from: number, to: number): Ranges {
  const last = ranges.at(-1)
  return last?.[1] === from ? [...ranges.slice(0, -1), [last[0], to]] : [...ranges, [from, to]]
}

/** Removes indexes, which may come in any order. Those that the ranges lack are ignored. */
export function without(ranges: Ranges, indexes: readonly number[]): Ranges {
  const sorted = indexes.toSorted((a, b) => a - b)
  const left: NumberRange[] = []
  let at = 0
  for (const [first, to] of ranges) {
    let from = first
    for (; at < sorted.length && sorted[at]! < to; at++) {
      const index = sorted[at]!
      if (index > from) left.push([from, index])
      from = Math.max(from, index + 1)
    }
    if (from < to) left.push([from, to])
  }
  return left
}
