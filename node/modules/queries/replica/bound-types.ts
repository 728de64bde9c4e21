// Notices a bound that can match no row because of its type, such as a Date for keys that are milliseconds.
//
// - [bound-fits-keys] A query fails if its bound is a number, a date, a string or a Temporal value, and the keys under its
//   prefixes have only another of these types there. `null` and booleans may stand for "none" beside any type, so they prove nothing.

import type { PrefixCount } from '../../../api/indexes.ts'
import type { Selection } from '../query-requests.ts'
import { ALL_PART_TYPES, type PartType, spanOf } from '../rows/index-keys.ts'
import type { StoredPage } from './index-table.ts'

const ORDERED_TYPES: readonly PartType[] = ALL_PART_TYPES.filter(
  (type) => type !== 'null' && type !== 'boolean',
)

/** Undefined without bounds, and for a bound that is `null` or a boolean. */
const typeOfBounds = ({ from }: Selection): PartType | undefined =>
  ORDERED_TYPES.find((type) => from.startsWith(spanOf(type).from))

/** Whether a first page or a count with bounds has found nothing. */
export function needsTypeCheck(selection: Selection, found: StoredPage | number): boolean {
  if (selection.after !== undefined || typeOfBounds(selection) === undefined) return false
  if (typeof found === 'number') return found === 0
  return found.rows.every((row) => (row as Partial<PrefixCount>).count === 0)
}

/** The type that the keys have instead of that of the bounds, if any [bound-fits-keys]. Reads one row for each type at most. */
export async function otherKeyTypeIn(
  selection: Selection,
  select: (probe: Selection) => Promise<{ readonly found: StoredPage | number }>,
): Promise<string | undefined> {
  const prefixes = [...new Set(selection.prefixes)]
  const hasKeys = async (type: PartType): Promise<boolean> => {
    const { from, to } = spanOf(type)
    const { found } = await select({ kind: 'page', prefixes, from, to, reverse: false, limit: 1 })
    return (found as StoredPage).rows.length > 0
  }
  const own = typeOfBounds(selection)
  if (own === undefined || (await hasKeys(own))) return undefined
  for (const type of ORDERED_TYPES)
    if (type !== own && (await hasKeys(type))) return type === 'text' ? 'string' : type
  return undefined
}
