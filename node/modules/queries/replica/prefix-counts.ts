// Counts the rows under prefixes of one index, at the same cost for any number.
//
// Most prefixes have few rows, and are counted by reading them. When a query finds many, they are read once, and their number is
// stored. From then on, each write keeps it up. So an index such as [team, time] pays nothing unless somebody counts a large
// team, and then one more row for each such team in a batch.
//
// - [count-with-rows] A stored count changes in the same write as its rows, so it is right after any crash.
// - [count-between-writes] The first count is made in steps, each between two writes. A write adds only the rows that those steps
//   have already passed, because later steps will read the others.
// - [count-keeps-no-key] A stored count is deleted before the last of its rows, so it keeps no key that was erased.

import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import type { SortedTable, TableChange, TableRow } from '../../../../checkpoint/store/sorted-table.ts'
import { invariant } from '../../../../mesh/invariant.ts'
import type { IndexKey } from '../../../api/indexes.ts'
import type { RowPosition, Selection } from '../query-requests.ts'
import { BEYOND, END, firstPartOf, prefixesOf, spanOf } from '../rows/index-keys.ts'
import { earlier, type KeyInterval, later, spanUnder } from '../rows/selection.ts'
import { forEachRange, type IndexRows } from './index-rows.ts'
import type { ReadWriteLock } from './read-write-lock.ts'

/** Counting so many rows by reading them takes about a third of a millisecond. */
export const MANY_ROWS = 64
/** A count below this is not stored any more. Each stored count takes about 100 bytes of memory. */
const FEW_ROWS = MANY_ROWS / 2
/** The rows in one step of a first count. Writes wait for a step, which takes about a millisecond. */
export const STEP_ROWS = 256

const ALL: KeyInterval = { from: '', to: BEYOND }

/** The sortable text of a row that was added, changed or removed, its key, and what that adds to the number of rows. */
export type ChangedRow = readonly [row: string, key: IndexKey, growth: -1 | 0 | 1]

/** A sortable prefix with the number of its rows. */
export type CountedPrefix = readonly [prefix: string, count: number]

interface PrefixTally {
  count: number
  /** During the first count: the rest from which the rows have yet to be read. */
  unread: string | undefined
  /** Resolves when the first count has ended. */
  counted?: Promise<void>
}

export class PrefixCounts {
  readonly #table: SortedTable
  readonly #start: string
  readonly #lock: ReadWriteLock
  readonly #tallies = new Map<string, PrefixTally>()
  readonly #isOver: () => boolean

  /**
   * `start` begins the keys of the counts in the table. The index's rows are written only with `lock`. `isOver` says that they
   * are being deleted: a count written after that would keep a key [count-keeps-no-key], or pass for that of a later index.
   */
  constructor(table: SortedTable, start: string, lock: ReadWriteLock, isOver: () => boolean) {
    this.#table = table
    this.#start = start
    this.#lock = lock
    this.#isOver = isOver
  }

  async load(): Promise<void> {
    const start = this.#start
    for (const [key, bytes] of await this.#table.range(start, start + BEYOND, Number.POSITIVE_INFINITY))
      this.#tallies.set(key.slice(start.length), { count: decode(bytes) as number, unread: undefined })
  }

  /** Call it with the write lock, before writing `rows`. Returns the changes of counts for the same write [count-with-rows]. */
  follow(rows: readonly ChangedRow[]): readonly TableChange[] {
    if (this.#tallies.size === 0) return []
    const changed = new Map<string, PrefixTally>()
    for (const [row, key, growth] of rows)
      for (const prefix of growth === 0 ? [] : prefixesOf(key)) {
        const tally = this.#tallies.get(prefix)
        if (tally === undefined) continue
        if (tally.unread === undefined) changed.set(prefix, tally)
        else if (row >= prefix + tally.unread) continue // [count-between-writes]
        tally.count += growth
      }
    return Array.from(changed, ([prefix, tally]) => this.#settle(prefix, tally))
  }

  /** The numbers of all rows under these prefixes, at one moment. */
  async of(seen: IndexRows, prefixes: readonly string[]): Promise<readonly number[]> {
    const rows = seen.stored // A count that is stored must not have the overlay of one query.
    for (;;) {
      const large: string[] = []
      const countOf = async (prefix: string): Promise<number> => {
        const tally = this.#tallies.get(prefix)
        if (tally && tally.unread === undefined) return tally.count
        const count = tally ? MANY_ROWS : await rows.count(prefix, ALL, MANY_ROWS)
        if (count >= MANY_ROWS) large.push(prefix)
        return count
      }
      const counts = await this.#lock.read(() => forEachRange(prefixes, countOf))
      if (large.length === 0) return counts.map((count, at) => count + seen.growthUnder(prefixes[at]!))
      await forEachRange(large, (prefix) => this.#store(rows, prefix))
    }
  }

  /**
   * The first `limit` prefixes that are one part longer than the selection's, with their counts. Small groups are counted as they
   * come, many in one read. A large group has a stored count, so its rows are skipped.
   */
  async groups(rows: IndexRows, selection: Selection, limit: number): Promise<readonly CountedPrefix[]> {
    const { prefixes, reverse } = selection
    const [prefix = ''] = prefixes
    const selected = spanUnder(selection, prefix)
    // A key that ends with the prefix has no next part.
    let span = { ...selected, from: later(selected.from, spanOf('null').from) }
    const groups: CountedPrefix[] = []
    for (let size = MANY_ROWS; groups.length < limit;) {
      const found = await rows.read(prefix, span, size, reverse)
      const parts = [...Map.groupBy(found, ([rest]: TableRow) => firstPartOf(rest))]
      const [open] = found.length < size ? [] : parts.pop()!
      groups.push(...parts.map(([part, its]): CountedPrefix => [prefix + part, its.length]))
      if (open === undefined || groups.length >= limit) break
      const [count = 0] = await this.of(rows, [prefix + open])
      if (count > 0) groups.push([prefix + open, count])
      span = reverse ? { ...span, to: earlier(span.to, open) } : { ...span, from: open + BEYOND }
      // Large groups tend to have large neighbours, and one row is enough to name the next group.
      size = count >= MANY_ROWS ? 1 : MANY_ROWS
    }
    return groups.slice(0, limit)
  }

  /** Counts a large prefix for the first time, and stores the count. Concurrent queries share that work. */
  async #store(rows: IndexRows, prefix: string): Promise<void> {
    if (!this.#tallies.has(prefix)) {
      const tally: PrefixTally = { count: 0, unread: '' }
      this.#tallies.set(prefix, tally)
      tally.counted = this.#countFirst(rows, prefix, tally)
    }
    await this.#tallies.get(prefix)?.counted
  }

  /** Counts in steps, and lets writes in between them [count-between-writes]. */
  async #countFirst(rows: IndexRows, prefix: string, tally: PrefixTally): Promise<void> {
    const step = async (): Promise<void> => {
      const found = await rows.read(prefix, { from: tally.unread!, to: BEYOND }, STEP_ROWS)
      tally.count += found.length
      tally.unread = found.length < STEP_ROWS ? undefined : found.at(-1)![0] + END
      if (tally.unread !== undefined) return
      const change = this.#settle(prefix, tally)
      if (!this.#isOver()) await this.#table.write([change])
    }
    while (tally.unread !== undefined) await this.#lock.read(step)
  }

  #settle(prefix: string, { count }: PrefixTally): TableChange {
    invariant(count >= 0, '[count-with-rows]')
    if (count >= FEW_ROWS) return [this.#start + prefix, encode(count)]
    this.#tallies.delete(prefix) // [count-keeps-no-key]
    return [this.#start + prefix]
  }
}

/** Where the page after this group begins. */
export const positionAfter = (
  { prefixes: [prefix = ''], reverse }: Selection,
  [group]: CountedPrefix,
): RowPosition => [group.slice(prefix.length) + (reverse ? '' : BEYOND), prefix]
