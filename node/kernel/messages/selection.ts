// A range of an index. The kernel only carries selections: a transaction has them validated when it commits.

/** Where a row sorts among those of several prefixes: by what follows its prefix, and then by that. */
export type Position = readonly [rest: string, prefix: string]

/**
 * What a query wants of which rows, in sortable texts. queries/selection.ts says which rows those are.
 *
 * - `page`: the rows.
 * - `count`: their number.
 * - `counts`: their number under each prefix.
 * - `groups`: their number for each value of the part after the only prefix.
 */
export interface Selection {
  readonly kind: 'page' | 'count' | 'counts' | 'groups'
  /** Each row of a page gets its actor's state. That is the asker's work, so no replica looks at it. */
  readonly states?: boolean | undefined
  /** All have the same number of parts. Only those of `counts` may repeat. Without any, nothing is selected. */
  readonly prefixes: readonly string[]
  /** The bounds of what follows a prefix: `from` ≤ rest < `to`. */
  readonly from: string
  readonly to: string
  /** Only for bounds with several parts: of the rows in between, those count whose parts after the prefix have these types. */
  readonly types?: readonly string[] | undefined
  readonly reverse: boolean
  /** For a page that follows another one: where that has ended, and the names of the order in which it was read. */
  readonly after?: Position | undefined
  readonly orders?: readonly number[] | undefined
  /** The most rows or groups. 0 for the other kinds. */
  readonly limit: number
}
