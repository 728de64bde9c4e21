// The rows of one index, as one query reads them. What it reads is what the query is said to cost.

import type { Row, SortedTable } from '../../../checkpoint/store/sorted-table.ts'
import type { Span } from '../call/selection.ts'

/** These are estimates. The clock would count all that a busy peer does while it waits for the table. */
const COST_MS = { range: 0.05, row: 0.001 }

/** Ranges that a query reads at once. More would keep the journals from the threads that they share with the table. */
export const RANGES_AT_ONCE = 16

export class IndexRows {
  costMs = 0
  readonly #table: SortedTable
  readonly #start: string

  /** `start`: what all rows of the index begin with in the table. */
  constructor(table: SortedTable, start: string) {
    this.#table = table
    this.#start = start
  }

  /** The first rows of a span under that prefix, by their rests. */
  async read(prefix: string, { from, to }: Span, limit: number, reverse = false): Promise<readonly Row[]> {
    if (from >= to) return []
    const start = this.#start + prefix
    const rows = await this.#table.range(start + from, start + to, limit, reverse)
    this.costMs += COST_MS.range + rows.length * COST_MS.row
    return rows.map(([key, value]) => [key.slice(start.length), value])
  }

  /** It may stop counting at `enough`. */
  async count(prefix: string, { from, to }: Span, enough?: number): Promise<number> {
    if (from >= to) return 0
    const start = this.#start + prefix
    const count = await this.#table.count(start + from, start + to, enough)
    this.costMs += COST_MS.range + count * COST_MS.row
    return count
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
