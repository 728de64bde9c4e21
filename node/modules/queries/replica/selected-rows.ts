// Reads the rows that a query selects, merged over its prefixes.
//
// A feed of 20 articles by 300 authors must look at each author once, but need not read 20 articles of each. So it reads a few
// of each, and keeps the best 20. From then on it reads only what would come before the 20th, and comes back only to an
// author whose rows all did. With one prefix, that is one read.
//
// A bound with several parts selects less than its range. Below ['bob', 5] lie also the rows ['ada', null] and ['ada', 'x'],
// whose second parts are no numbers. Those are passed over.

import type { RowPosition, Selection } from '../query-requests.ts'
import { patternOf } from '../rows/index-keys.ts'
import { above, below, type KeyInterval, spanUnder, textOfPosition } from '../rows/selection.ts'
import { type IndexRows, RANGES_AT_ONCE } from './index-rows.ts'

/** Rows that are read in one step, unless a page has more. */
const BATCH_ROWS = 256
/** Each further read of a prefix takes so many times as many rows. */
const GROWTH = 4

export interface SelectedRow {
  readonly position: RowPosition
  readonly bytes: Uint8Array
}

/** What is left to read under a prefix, and how many rows the next read takes. */
interface Unread {
  readonly prefix: string
  readonly span: KeyInterval
  readonly size: number
}

/** The first `limit` rows, in the order of the selection. */
export async function selectedRows(
  rows: IndexRows,
  selection: Selection,
  limit: number,
): Promise<readonly SelectedRow[]> {
  const { prefixes, reverse, types } = selection
  const [before, after] = reverse ? [above, below] : [below, above]
  const pattern = types && patternOf(types)
  const size = Math.min(limit, 1 + Math.ceil((2 * limit) / prefixes.length))
  const unread = prefixes.map((prefix): Unread => ({ prefix, span: spanUnder(selection, prefix), size }))
  let best: readonly SelectedRow[] = []

  const readOn = async ({ prefix, span, size }: Unread): Promise<readonly SelectedRow[]> => {
    const worst = best[limit - 1]?.position
    const found = await rows.read(prefix, worst ? before(span, prefix, worst) : span, size, reverse)
    const [last] = found[size - 1] ?? []
    const more = Math.min(GROWTH * size, Math.max(limit, BATCH_ROWS))
    if (last !== undefined) unread.push({ prefix, span: after(span, prefix, [last, prefix]), size: more })
    return found
      .filter(([rest]) => pattern?.test(rest) ?? true)
      .map(([rest, bytes]) => ({ position: [rest, prefix], bytes }))
  }
  while (unread.length > 0) {
    const all = best.concat(...(await Promise.all(takeStep(unread, limit).map(readOn))))
    best = (prefixes.length > 1 ? sorted(all, reverse) : all).slice(0, limit)
  }
  return best
}

/** Takes from `unread` the reads to make together. They bring little more than two pages, because rows may be large. */
function takeStep(unread: Unread[], limit: number): readonly Unread[] {
  let rows = 0
  const end = unread.findIndex(({ size }, at) => {
    rows += size
    return at === RANGES_AT_ONCE || rows > 2 * limit + BATCH_ROWS
  })
  return unread.splice(0, end < 0 ? unread.length : end)
}

/** About how many rows a query has in memory at a time. */
export function rowsAtOnce({ kind, prefixes, limit }: Selection): number {
  if (kind !== 'page') return BATCH_ROWS * Math.min(prefixes.length, RANGES_AT_ONCE)
  return prefixes.length > 1 ? 3 * limit + BATCH_ROWS : limit
}

const sorted = (rows: readonly SelectedRow[], reverse: boolean): readonly SelectedRow[] =>
  rows
    .map((row) => ({ row, place: textOfPosition(row.position) }))
    .sort((a, b) => (a.place < b.place === reverse ? 1 : -1))
    .map(({ row }) => row)

/** Counts the selected rows under one prefix, by reading each of them. */
export async function countSelected(rows: IndexRows, selection: Selection, prefix: string): Promise<number> {
  let span = spanUnder(selection, prefix)
  if (selection.types === undefined) return rows.count(prefix, span)
  const pattern = patternOf(selection.types)
  for (let count = 0; ;) {
    const found = await rows.read(prefix, span, BATCH_ROWS)
    count += found.filter(([rest]) => pattern.test(rest)).length
    if (found.length < BATCH_ROWS) return count
    span = above(span, prefix, [found.at(-1)![0], prefix])
  }
}
