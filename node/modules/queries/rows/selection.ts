// Which rows a selection has, and in which order. The sortable text of a row is its key, END, and its name.
//
// A selection has one range under each of its prefixes. Their rows are merged by what follows the prefix, their *rest*:
//
//     prefixes     rows            merged
//     ada          ada 1 a1        ada 1 a1
//                  ada 7 a2        bob 3 b1
//     bob          bob 3 b1        ada 7 a2
//
// One actor can have the same rest under two prefixes, as an article has under two tags. Then the prefixes decide.

import { placeOf } from '../../../../checkpoint/store/sorted-table.ts'
import type { IndexRow } from '../../../api/indexes.ts'
import type { ReadRange, RowMoves, RowPosition, Selection } from '../query-requests.ts'
import { END, patternOf, sortable } from './index-keys.ts'

/** The rests with `from` ≤ rest < `to`. */
export interface KeyInterval {
  readonly from: string
  readonly to: string
}

export const later = (a: string, b: string): string => (a > b ? a : b)
export const earlier = (a: string, b: string): string => (a < b ? a : b)

export const textOfRow = ({ key, name }: Pick<IndexRow, 'key' | 'name'>): string =>
  sortable(key, 'a key') + END + name

/** The part of a span under `prefix` that sorts above the position. */
export const above = ({ from, to }: KeyInterval, prefix: string, [rest, its]: RowPosition): KeyInterval => ({
  from: later(from, prefix > its ? rest : rest + END),
  to,
})

/** The part of a span under `prefix` that sorts below the position. */
export const below = ({ from, to }: KeyInterval, prefix: string, [rest, its]: RowPosition): KeyInterval => ({
  from,
  to: earlier(to, prefix < its ? rest + END : rest),
})

/** What is selected under one of the prefixes. `after` only takes away, so it never leads out of the bounds. */
export const spanUnder = ({ from, to, after, reverse }: Selection, prefix: string): KeyInterval =>
  after ? (reverse ? below : above)({ from, to }, prefix, after) : { from, to }

/** Whether the row with that rest, under one of the prefixes, is selected. */
export function hasRest(selection: Selection, prefix: string, rest: string): boolean {
  const { from, to } = spanUnder(selection, prefix)
  return from <= rest && rest < to && (!selection.types || patternOf(selection.types).test(rest))
}

/** A text that sorts like the position. A name may contain END, so that is escaped. */
export const textOfPosition = ([rest, prefix]: RowPosition): string =>
  rest.replaceAll(END, `${END}\x01`) + END + END + prefix

const sortedPrefixes = new WeakMap<readonly string[], readonly string[]>()

/** The prefix with which `text` begins. No prefix begins with another, so only the last one up to `text` can. */
function prefixOf({ prefixes }: Selection, text: string): string | undefined {
  if (prefixes.length > 1 && !sortedPrefixes.has(prefixes)) sortedPrefixes.set(prefixes, prefixes.toSorted())
  const sorted = sortedPrefixes.get(prefixes) ?? prefixes
  const prefix = sorted[placeOf(sorted, text + END) - 1]
  return prefix !== undefined && text.startsWith(prefix) ? prefix : undefined
}

/** The text by which the row sorts in the selection, in ascending order. Undefined if the row is not selected. */
export function placeIn(selection: Selection, row: Pick<IndexRow, 'key' | 'name'>): string | undefined {
  const text = textOfRow(row)
  const prefix = prefixOf(selection, text)
  if (prefix === undefined) return undefined
  const rest = text.slice(prefix.length)
  return hasRest(selection, prefix, rest) ? textOfPosition([rest, prefix]) : undefined
}

/** The part of a selection on which its result depends. That includes the row `following` the page, which decides its `next`. */
export function coveredBy(selection: Selection, following: RowPosition | undefined): Selection {
  if (following === undefined) return selection
  const { from, to, reverse } = selection
  return reverse
    ? { ...selection, from: later(from, following[0]) }
    : { ...selection, to: earlier(to, following[0] + END) }
}

/** Lists no index, and so may move any row. */
export const ANY_ROW: RowMoves = []

/** Whether these moves of the actor with that name may change what was read of the range. */
export function affects(moves: RowMoves, name: string, { index, definition, selection }: ReadRange): boolean {
  const listed = moves.find((each) => each[0] === index && each[1] === (definition ?? each[1]))
  if (listed === undefined) return true
  const [, , addedOrRemoved, updated] = listed
  const keys = selection.kind === 'page' ? [...addedOrRemoved, ...updated] : addedOrRemoved
  return keys.some((key) => {
    const prefix = prefixOf(selection, key)
    return prefix !== undefined && hasRest(selection, prefix, key.slice(prefix.length) + END + name)
  })
}
