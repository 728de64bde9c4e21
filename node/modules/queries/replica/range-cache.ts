// Keeps the ranges of a sorted table that were read last, as a database keeps the pages of its indexes.
//
// RocksDB reads a range in three trips to its threads, which cost more than all the rest of a query. But most queries ask for the
// same first pages again and again. So a range stays in memory until a write touches it.
//
// - [cached-range-is-current] A range is dropped when a write to it begins, and is not kept if one was under way during its read.

import {
  placeOf,
  type SortedTable,
  type TableChange,
  type TableRow,
} from '../../../../checkpoint/store/sorted-table.ts'
import { Lru } from '../../../kernel/storage/read/lru.ts'

/** What the objects around a row's bytes take. */
const ROW_OVERHEAD = 250
/** No range takes more than this share of the cache. */
const LARGEST_SHARE = 1 / 16

/** All rows with `from` ≤ key < `to`, ascending. */
interface CachedRange {
  readonly from: string
  readonly to: string
  readonly rows: readonly TableRow[]
  readonly bytes: number
}

export class RangeCache implements SortedTable {
  readonly #table: SortedTable
  readonly #maxBytes: number
  /** Ascending, and without overlaps. */
  #spans: CachedRange[] = []
  /** The `from` of each span, for the binary search. */
  #starts: string[] = []
  #lru = new Lru<CachedRange>()
  readonly #writing = new Set<readonly TableChange[]>()
  /** For each running read: the writes that have been under way since it began. */
  readonly #reading = new Set<(readonly TableChange[])[]>()

  constructor(table: SortedTable, maxBytes: number) {
    this.#table = table
    this.#maxBytes = maxBytes
  }

  async range(from: string, to: string, limit: number, reverse = false): Promise<readonly TableRow[]> {
    const cached = this.#cached(from, to, limit, reverse)
    if (cached !== undefined) return cached
    const writes = [...this.#writing]
    this.#reading.add(writes)
    let rows: readonly TableRow[]
    try {
      rows = await this.#table.range(from, to, limit, reverse)
    } finally {
      // Await nothing from here on: a write in between would find neither this read nor its span, which would stay stale.
      if (!this.#reading.delete(writes)) writes.push([[from]]) // The table was cleared meanwhile.
    }
    const last = rows.length === limit ? rows.at(-1)?.[0] : undefined
    const read = last === undefined ? { from, to } : reverse ? { from: last, to } : { from, to: `${last}\0` }
    const isStale = writes.some((changes) => changes.some(([key]) => from <= key && key < to)) // [cached-range-is-current]
    if (!isStale && limit > 0 && from < to) this.#add(read.from, read.to, reverse ? rows.toReversed() : rows)
    return rows
  }

  async write(changes: readonly TableChange[]): Promise<void> {
    for (const [key] of this.#spans.length > 0 ? changes : []) {
      const at = placeOf(this.#starts, `${key}\0`) - 1
      if (at >= 0 && key < this.#spans[at]!.to) this.#remove(at) // [cached-range-is-current]
    }
    for (const writes of this.#reading) writes.push(changes)
    this.#writing.add(changes)
    await this.#table.write(changes).finally(() => this.#writing.delete(changes))
  }

  get(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#table.get(keys)
  }
  count(from: string, to: string, enough?: number): Promise<number> {
    return this.#table.count(from, to, enough)
  }
  purge(): Promise<void> {
    return this.#table.purge()
  }
  clear(): Promise<void> {
    this.#forget()
    return this.#table.clear().finally(() => this.#forget())
  }
  close(): Promise<void> {
    this.#forget()
    return this.#table.close()
  }

  /** The rows from the cache. Undefined unless a single span covers the read, up to its `limit` or its other end. */
  #cached(from: string, to: string, limit: number, reverse: boolean): readonly TableRow[] | undefined {
    const span = this.#spans[placeOf(this.#starts, reverse ? to : `${from}\0`) - 1]
    if (span === undefined || (reverse ? span.to < to : span.to <= from)) return undefined
    const rows = span.rows.filter(([key]) => from <= key && key < to)
    if (rows.length < limit && (from < span.from || span.to < to)) return undefined
    this.#lru.use(span, span.bytes, 0)
    return (reverse ? rows.reverse() : rows).slice(0, limit)
  }

  #add(from: string, to: string, rows: readonly TableRow[]): void {
    const texts = from.length + to.length + ROW_OVERHEAD
    const bytes = rows.reduce(
      (sum, [key, value]) => sum + 2 * key.length + value.length + ROW_OVERHEAD,
      texts,
    )
    if (bytes > this.#maxBytes * LARGEST_SHARE) return
    let at = placeOf(this.#starts, to)
    while (at > 0 && this.#spans[at - 1]!.to > from) this.#remove(--at)
    const span = { from, to, rows, bytes }
    this.#spans.splice(at, 0, span)
    this.#starts.splice(at, 0, from)
    this.#lru.use(span, bytes, 0)
    while (this.#lru.weight > this.#maxBytes) this.#remove(placeOf(this.#starts, this.#lru.oldest!.item.from))
  }

  #remove(at: number): void {
    this.#lru.delete(this.#spans.splice(at, 1)[0]!)
    this.#starts.splice(at, 1)
  }

  #forget(): void {
    this.#spans = []
    this.#starts = []
    this.#lru = new Lru()
    this.#reading.clear()
  }
}
