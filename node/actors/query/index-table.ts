// The index replicas of this peer in one sorted table. Each has a number, and keys that begin with it:
//
//     <n> r <key> <name>    a row: its name, key and value
//     <n> a <name>          all entries of that actor, by which its next change finds the old rows
//     <n> x <name>          why the actor has none
//     <n> d <key>           the number of rows with that key, if the index is unique and has several
//     ! <n>                 the replica's definition, cursor and counts
//
// - [rows-with-cursor] Rows are written together with the cursor after them. So after a crash, the feed brings what is missing.

import { decode, decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { Change, SortedTable } from '../../../checkpoint/store/sorted-table.ts'
import type { IndexKey, IndexPage, IndexRow } from '../../api/indexes.ts'
import type { Selection } from '../messages/query-requests.ts'
import { BEYOND, END, sortable } from '../type/index-keys.ts'
import type { IndexInfo } from '../type/indexes.ts'
import type { Cursor } from './cursor.ts'
import type { ActorRows } from './present-classes.ts'
import { countSelected, selectedRows } from './selected-rows.ts'

/** Rows that are deleted in one write. */
const SWEEP_ROWS = 512

export interface StoredIndex {
  readonly n: number
  /** Empty once it is dropped. */
  definition: string
  cursor: Cursor | undefined
  rows: number
  /** The actors whose entries could not be made. */
  failed: number
  /** The keys with several rows. Undefined unless it is unique. */
  doubled: number | undefined
  /** The last name that was compared with its state. */
  scrubbed: string
}

/** What an actor has in each of some indexes; undefined if it does not exist. */
export type ActorUpdate = readonly [name: string, rows: readonly ActorRows[] | undefined]

/** The sortable text of a row that was added, changed or removed, its key, and what that adds to the number of rows. */
export type ChangedRow = readonly [row: string, key: IndexKey, growth: -1 | 0 | 1]

const UNFIT = encode(null)
const isSame = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a && b ? Buffer.compare(a, b) === 0 : a === b

export class IndexTable {
  readonly #table: SortedTable
  readonly #makeRef: MakeRef
  readonly #failed: (error: unknown) => void
  #last = 0
  #isOver = false

  /** `failed`: called once if the table is damaged. All methods reject from then on. */
  constructor(table: SortedTable, makeRef: MakeRef, failed: (error: unknown) => void) {
    this.#table = table
    this.#makeRef = makeRef
    this.#failed = failed
  }

  /** Comes before all else. */
  load(): Promise<readonly StoredIndex[]> {
    return this.#use(async (table) => {
      const rows = await table.range('!', '"', Number.POSITIVE_INFINITY)
      const found = rows.map(([, value]) => decode(value) as StoredIndex)
      this.#last = Math.max(0, ...found.map(({ n }) => n))
      return found
    })
  }

  create({ definition, isUnique }: IndexInfo): StoredIndex {
    const doubled = isUnique ? 0 : undefined
    return { n: ++this.#last, definition, cursor: undefined, rows: 0, failed: 0, doubled, scrubbed: '' }
  }

  /** `rest` is awaited between two writes. */
  async drop(index: StoredIndex, rest: (rows: number) => unknown): Promise<void> {
    index.definition = ''
    for (let from = `${index.n} `; ; ) {
      const rows = await this.#use((table) => table.range(from, `${index.n} ${BEYOND}`, SWEEP_ROWS))
      const own: Change = rows.length === 0 ? [`!${index.n}`] : [`!${index.n}`, encode(index)]
      await this.#use((table) => table.write([own, ...rows.map(([key]): Change => [key])]))
      if (rows.length === 0) return
      from = rows.at(-1)![0]
      await rest(rows.length)
    }
  }

  /** [rows-with-cursor]. Resolves with what has changed in each index. One at a time for an index, with each name once. */
  async apply(
    indexes: readonly StoredIndex[],
    updates: readonly ActorUpdate[],
    cursor: Cursor,
  ): Promise<readonly (readonly ChangedRow[])[]> {
    const changes: Change[] = []
    const before = await this.#entriesOf(indexes, updates)
    return this.#use(async (table) => {
      const next = indexes.map((index) => ({ ...index, cursor }))
      const applied = next.map((index, i) => {
        const its: ChangedRow[] = []
        for (const [u, [name, rows]] of updates.entries())
          this.#replace(index, name, before[i * updates.length + u], rows?.[i], changes, its)
        return its
      })
      for (const [i, index] of next.entries()) {
        if (index.doubled !== undefined)
          index.doubled += await countDoubles(table, index, applied[i]!, changes)
        changes.push([`!${index.n}`, encode(index)])
      }
      await table.write(changes)
      for (const [i, index] of indexes.entries()) Object.assign(index, next[i])
      return applied
    })
  }

  /** For each index, the names that {@link apply} would change. */
  async differences(indexes: readonly StoredIndex[], updates: readonly ActorUpdate[]): Promise<string[][]> {
    const before = await this.#entriesOf(indexes, updates)
    return indexes.map((_, i) =>
      updates.flatMap(([name, rows], u) =>
        isSame(before[i * updates.length + u], bytesOf(rows?.[i])) ? [] : name,
      ),
    )
  }

  async page({ n }: StoredIndex, selection: Selection): Promise<IndexPage> {
    const { limit } = selection
    const start = `${n} r`
    const found = await this.#use((table) => selectedRows(table, start, selection, limit + 1))
    const rows = found.slice(0, limit).map(([, bytes]): IndexRow => {
      const [name, key, value] = decodeUser(bytes, this.#makeRef) as [string, IndexKey, unknown]
      return { name, key, value }
    })
    const last = found.length > limit ? found[limit - 1]![0].slice(start.length) : undefined
    return { rows, next: last && Buffer.from(encode(last)).toString('base64url') }
  }

  async count({ n, rows }: StoredIndex, selection: Selection): Promise<number> {
    if (selection.from === '' && selection.to === BEYOND) return rows
    return this.#use((table) => countSelected(table, `${n} r`, selection))
  }

  /** The first names with exactly that sortable key. */
  async holders({ n }: StoredIndex, key: string, limit: number): Promise<readonly string[]> {
    const [from, to] = rowsWith(n, key)
    return (await this.#use((table) => table.range(from, to, limit))).map(([row]) => row.slice(from.length))
  }

  /** The first sortable keys that have several rows. */
  async doubled({ n }: StoredIndex, limit: number): Promise<readonly string[]> {
    const start = `${n} d`
    return (await this.#use((table) => table.range(start, `${n} e`, limit))).map(([key]) =>
      key.slice(start.length),
    )
  }

  /** The names of the actors after that one. */
  async names({ n }: StoredIndex, after: string, limit: number, reverse = false): Promise<readonly string[]> {
    const start = `${n} a`
    const rows = await this.#use((table) => table.range(start + after + END, `${n} b`, limit, reverse))
    return rows.map(([key]) => key.slice(start.length))
  }

  async failures(
    { n }: StoredIndex,
    limit: number,
  ): Promise<readonly (readonly [name: string, why: string])[]> {
    const start = `${n} x`
    const rows = await this.#use((table) => table.range(start, `${n} y`, limit))
    return rows.map(([key, why]) => [key.slice(start.length), decode(why) as string])
  }

  purge(): Promise<void> {
    return this.#use((table) => table.purge())
  }

  end(): void {
    this.#isOver = true
  }

  async #entriesOf(indexes: readonly StoredIndex[], updates: readonly ActorUpdate[]) {
    const keys = indexes.flatMap(({ n }) => updates.map(([name]) => `${n} a${name}`))
    return keys.length === 0 ? [] : this.#use((table) => table.get(keys))
  }

  #replace(
    index: StoredIndex,
    name: string,
    before: Uint8Array | undefined,
    rows: ActorRows | undefined,
    changes: Change[],
    applied: ChangedRow[],
  ): void {
    const { n } = index
    const after = bytesOf(rows)
    if (isSame(before, after)) return
    changes.push(after ? [`${n} a${name}`, after] : [`${n} a${name}`])
    if (after === UNFIT || isSame(before, UNFIT)) {
      changes.push(after === UNFIT ? [`${n} x${name}`, encode(rows)] : [`${n} x${name}`])
      index.failed += after === UNFIT ? 1 : -1
    }
    const [old, added] = [this.#rowsIn(before, name), this.#rowsIn(after, name)]
    index.rows += added.size - old.size
    for (const [row, entry] of added) {
      const [bytes, was] = [encode([name, ...entry]), old.get(row)]
      old.delete(row)
      if (was && isSame(bytes, encode([name, ...was]))) continue
      changes.push([`${n} r${row}`, bytes])
      applied.push([row, entry[0], was ? 0 : 1])
    }
    for (const [row, [key]] of old) {
      changes.push([`${n} r${row}`])
      applied.push([row, key, -1])
    }
  }

  #rowsIn(bytes: Uint8Array | undefined, name: string): Map<string, readonly [IndexKey, unknown]> {
    const entries = ((bytes && decodeUser(bytes, this.#makeRef)) ?? []) as readonly [IndexKey, unknown][]
    return new Map(entries.map((entry) => [sortable(entry[0], 'a key') + END + name, entry]))
  }

  async #use<Result>(work: (table: SortedTable) => Promise<Result>): Promise<Result> {
    try {
      const result = this.#isOver ? undefined : await work(this.#table)
      // It may have been cleared during the work.
      if (!this.#isOver) return result as Result
    } catch (error) {
      if (!this.#isOver) this.#failed(error)
      this.#isOver = true
    }
    throw new Error('has closed its table of index rows')
  }
}

const bytesOf = (rows: ActorRows | undefined): Uint8Array | undefined =>
  typeof rows === 'string' ? UNFIT : rows

const rowsWith = (n: number, key: string) => [`${n} r${key}${END}`, `${n} r${key}\x01`] as const

/** For rows that are about to be written. Resolves with how many more keys have several rows then. */
async function countDoubles(
  table: SortedTable,
  { n }: StoredIndex,
  rows: readonly ChangedRow[],
  changes: Change[],
): Promise<number> {
  const byKey = [...Map.groupBy(rows, ([, key]) => sortable(key, 'a key'))]
  const known = byKey.length === 0 ? [] : await table.get(byKey.map(([key]) => `${n} d${key}`))
  const counted = byKey.map(async ([key, its], at) => {
    const before = known[at] ? (decode(known[at]) as number) : await table.count(...rowsWith(n, key))
    const after = its.reduce((sum, [, , growth]) => sum + growth, before)
    if (after > 1) changes.push([`${n} d${key}`, encode(after)])
    else if (before > 1) changes.push([`${n} d${key}`])
    return Number(after > 1) - Number(before > 1)
  })
  return (await Promise.all(counted)).reduce((sum, more) => sum + more, 0)
}
