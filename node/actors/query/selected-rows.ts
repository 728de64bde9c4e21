// Reads the rows that a query selects. They are one range of the table, unless a bound has several parts. Below
// ['bob', 5] lie also the rows ['ada', null] and ['ada', 'x'], whose second parts are no numbers. Those are passed over.

import type { Row, SortedTable } from '../../../checkpoint/store/sorted-table.ts'
import type { Selection } from '../messages/query-requests.ts'
import { END, patternOf } from '../type/index-keys.ts'

/** Rows that are read in one step. */
const BATCH_ROWS = 256

/** `start`: what all rows of the index begin with. */
export async function selectedRows(
  table: SortedTable,
  start: string,
  selection: Selection,
  limit: number,
): Promise<readonly Row[]> {
  const { from, to, types, reverse } = selection
  if (from >= to) return []
  if (types === undefined) return table.range(start + from, start + to, limit, reverse)
  const found: Row[] = []
  for await (const rows of batchesOf(table, start, selection, types)) if (found.push(...rows) >= limit) break
  return found.slice(0, limit)
}

export async function countSelected(
  table: SortedTable,
  start: string,
  selection: Selection,
): Promise<number> {
  const { from, to, types } = selection
  if (from >= to) return 0
  if (types === undefined) return table.count(start + from, start + to)
  let count = 0
  for await (const rows of batchesOf(table, start, selection, types)) count += rows.length
  return count
}

async function* batchesOf(
  table: SortedTable,
  start: string,
  selection: Selection,
  types: readonly string[],
): AsyncGenerator<readonly Row[]> {
  const { prefix, reverse } = selection
  const pattern = patternOf(types)
  for (let [from, to] = [start + selection.from, start + selection.to]; from < to; ) {
    const rows = await table.range(from, to, BATCH_ROWS, reverse)
    yield rows.filter(([row]) => pattern.test(row.slice(start.length + prefix.length)))
    if (rows.length < BATCH_ROWS) return
    const [last] = rows.at(-1)!
    if (reverse) to = last
    else from = last + END
  }
}
