// The rows of one index, as one query reads them. The reads add up to the cost that is charged for the query.

import type { SortedTable, TableRow } from '../../../../checkpoint/store/sorted-table.ts'
import { BEYOND } from '../rows/index-keys.ts'
import type { KeyInterval } from '../rows/selection.ts'

/** Estimates, because a clock would count all that a busy peer does while the query waits for the table. */
const COST_MS = { range: 0.05, row: 0.001 }

/** The ranges that a query reads at once. More would take from the journals the threads that they share with the table. */
export const RANGES_AT_ONCE = 16

/** A row that a query sees in another way than the table has it. Without bytes, it is gone. */
export interface OverlaidRow {
  readonly row: string
  readonly bytes: Uint8Array | undefined
  /** What that adds to the number of rows. */
  readonly growth: number
}

export class IndexRows {
  costMs = 0
  readonly #overlay: readonly OverlaidRow[]
  readonly #table: SortedTable
  readonly #start: string

  /** `start`: what all rows of the index begin with in the table. */
  constructor(table: SortedTable, start: string, overlay: readonly OverlaidRow[] = []) {
    this.#overlay = overlay
    this.#table = table
    this.#start = start
  }

  /** These rows without the overlay. */
  get stored(): IndexRows {
    return this.#overlay.length === 0 ? this : new IndexRows(this.#table, this.#start)
  }

  /** How many rows the overlay adds under that prefix. */
  growthUnder(prefix: string, span: KeyInterval = { from: '', to: BEYOND }): number {
    return this.#overlaid(prefix, span).reduce((sum, { growth }) => sum + growth, 0)
  }

  #overlaid(prefix: string, { from, to }: KeyInterval): readonly OverlaidRow[] {
    return this.#overlay.filter(({ row }) => prefix + from <= row && row < prefix + to)
  }

  /** The first rows of a span under `prefix`. Their keys are returned without that prefix. */
  async read(
    prefix: string,
    { from, to }: KeyInterval,
    limit: number,
    reverse = false,
  ): Promise<readonly TableRow[]> {
    if (from >= to) return []
    const start = this.#start + prefix
    const overlaid = this.#overlaid(prefix, { from, to })
    const rows = await this.#table.range(start + from, start + to, limit + overlaid.length, reverse)
    this.costMs += COST_MS.range + rows.length * COST_MS.row
    const stored = rows.map(([key, value]): TableRow => [key.slice(start.length), value])
    if (overlaid.length === 0) return stored
    const merged = new Map(stored)
    for (const { row, bytes } of overlaid)
      if (bytes === undefined) merged.delete(row.slice(prefix.length))
      else merged.set(row.slice(prefix.length), bytes)
    return [...merged].sort(([a], [b]) => (a < b === reverse ? 1 : -1)).slice(0, limit)
  }

  /** Counts the rows of a span under `prefix`. May stop counting the stored rows at `enough`. */
  async count(prefix: string, { from, to }: KeyInterval, enough?: number): Promise<number> {
    if (from >= to) return 0
    const start = this.#start + prefix
    const count = await this.#table.count(start + from, start + to, enough)
    this.costMs += COST_MS.range + count * COST_MS.row
    return count + this.growthUnder(prefix, { from, to })
  }
}

/** Like `Promise.all` of a map, for work that reads a range. */
export async function forEachRange<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Result | Promise<Result>,
): Promise<readonly Result[]> {
  const results: Result[] = []
  while (results.length < items.length)
    results.push(
      ...(await Promise.all(items.slice(results.length, results.length + RANGES_AT_ONCE).map(work))),
    )
  return results
}
