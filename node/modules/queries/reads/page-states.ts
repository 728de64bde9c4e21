// A page with the states of its rows. The rows come from a replica of the index, and the states a moment later from their owners.
//
// Say that a page shows open tickets, and that ticket 7 is closed in that moment. Its row would say "open" beside a state that says
// "closed". So the reader runs the index function on each state. If that gives other rows within the page, they replace the old
// ones. If it gives none, the page is read again, so that it stays full. A state that this peer has kept from an earlier page
// needs no such check (shown-states.ts).
//
// A row may also differ because a release has changed the function. That shows when a second read gives the same row and the same
// record of its actor. The row then stays, as it would in a page without states.
//
// - [states-fit-rows] The index has, or is about to have, each row of the page for the state beside it.

import { actorKey } from '../../../../mesh/ids.ts'
import type { IndexPage, IndexRow } from '../../../api/indexes.ts'
import type { Shapes } from '../../../kernel/execute/shapes.ts'
import type { Selection } from '../query-requests.ts'
import { storedEntries } from '../rows/index-entries.ts'
import type { IndexInfo } from '../rows/indexes.ts'
import { placeIn } from '../rows/selection.ts'
import type { ReadState } from './state-reads.ts'

/** How often a page is read at most. After that, it is returned with fewer rows than it could have. */
const MOST_READS = 3

/** With the text by which it sorts in its page. */
type SortedRow<Row = IndexRow> = readonly [place: string, row: Row]

export interface PageSource {
  readonly type: string
  readonly shapes: Shapes
  /** Undefined if this peer's class lacks the index. */
  readonly index: IndexInfo | undefined
  /** Reads the page and its states. Each result is at least as new as the one before. */
  readonly read: () => Promise<readonly [IndexPage, states: ReadonlyMap<string, ReadState>]>
}

export async function pageWithStates(selection: Selection, source: PageSource): Promise<IndexPage> {
  let earlier: ReadonlyMap<string, ReadState> | undefined
  for (let reads = 1; ; reads++) {
    const [page, states] = await source.read()
    if (states.values().every(({ hasMadeRows }) => hasMadeRows))
      return { ...page, rows: page.rows.map((row) => ({ ...row, state: states.get(row.name)!.state })) }
    const placed = placing(selection, page)
    const rows: SortedRow<IndexRow & { readonly state: object }>[] = []
    let isShort = false
    for (const [name, stored] of Map.groupBy(page.rows, (row) => row.name)) {
      const { state, unfit, record, hasMadeRows } = states.get(name)!
      if (unfit !== undefined) continue // As in the feed, one such state stops nobody else.
      const isUnchanged = hasMadeRows || earlier?.get(name)?.record === record
      const isTrusted = isUnchanged || (source.index === undefined && reads === MOST_READS)
      const its = isTrusted ? placed(stored) : inPlaceOf(placed(stored), placed(rowsOf(source, name, state)))
      isShort ||= its.length < stored.length
      if (state) for (const [place, row] of its) rows.push([place, { ...row, state }])
    }
    earlier = states
    if (isShort && reads < MOST_READS) continue
    rows.sort(([a], [b]) => (a < b === selection.reverse ? 1 : -1))
    const hasUnfit = states.values().some(({ unfit }) => unfit !== undefined)
    return { ...page, rows: rows.map(([, row]) => row), ...(hasUnfit && { incomplete: true }) } // [incomplete-is-said]
  }
}

function rowsOf(
  { type, index, shapes }: PageSource,
  name: string,
  state: object | undefined,
): readonly IndexRow[] {
  const entries = index && state && storedEntries(shapes, index, actorKey(type, name), state)
  return entries instanceof Map ? Array.from(entries.values(), ([key, value]) => ({ name, key, value })) : []
}

/** Returns `made`, cut to the length of `stored` so that the page keeps its limit. Rows at a stored place are preferred. */
function inPlaceOf(stored: readonly SortedRow[], made: readonly SortedRow[]): readonly SortedRow[] {
  if (made.length <= stored.length) return made
  const places = new Set(stored.map(([place]) => place))
  return made.toSorted(([a], [b]) => Number(places.has(b)) - Number(places.has(a))).slice(0, stored.length)
}

/** Returns a function that keeps the rows which belong on the page. */
function placing(selection: Selection, { rows, next }: IndexPage) {
  const end = next === undefined ? undefined : placeIn(selection, rows.at(-1)!)
  const isBeyond = (place: string): boolean =>
    end !== undefined && (selection.reverse ? place < end : place > end)
  return (some: readonly IndexRow[]) =>
    some.flatMap((row) => {
      const place = placeIn(selection, row)
      return place === undefined || isBeyond(place) ? [] : [[place, row] as const]
    })
}
