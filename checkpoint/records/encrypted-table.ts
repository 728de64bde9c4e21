// A sorted table whose keys and values are encrypted, inside another one (ADR 0061). Encrypted keys have no order. So each
// run of neighbouring rows is one value, a *partition*, and only the first key of each is in memory.
//
//     p<id>    the rows of a partition
//     h<id>    its header, which is read at the start
//     n<id>    that partition is staged: it belongs to a write that has not ended
//     sum      the sum of the stamps of all partitions
//
// - [partitions-fit-together] Each version of a partition has a secret random stamp. Its rows decrypt only with that, and
//   the stamps must add up. So nobody without the key can drop a partition, or put an older one back.
// - [purge-changes-key] After a purge, only the present key opens anything in the table.
// - [large-write-is-staged] A thousand tiny changes may rewrite a thousand partitions. Beyond a few megabytes, those are
//   written ahead under new IDs. They count only with their headers, which the last write brings. A start deletes the rest.

import { randomInt } from 'node:crypto'
import { type Change, placeOf, type Row, type SortedTable } from '../store/sorted-table.ts'
import { Turns } from '../store/turns.ts'
import { decode, encode } from './codec.ts'
import type { Keys } from './keyring.ts'

/** A change writes its whole partition again, and each partition takes about 250 bytes of memory. */
const MOST_ROWS = 64
const MOST_BYTES = 64 * 1024
/** A partition that shrinks below this joins the next one. */
const FEWEST_ROWS = 16
/** What is decrypted between two reads from the disk: some milliseconds of work. */
const PARTITIONS_PER_READ = 16
const HEADERS_PER_READ = 256
/** [large-write-is-staged] */
const WRITE_BYTES = 2 * 1024 * 1024
/** Each wrong guess costs an attacker a start of the peer, which then deletes the table. */
const STAMPS = 2 ** 47
const SUM = 'sum'

type Header = readonly [id: number, stamp: number, first: string, rows: number, keyId: string]

/** The partitions in the order of their keys. None is empty. */
class Partitions {
  readonly headers: Header[] = []
  readonly #firsts: string[] = []
  sum = 0
  lastId = 0

  /** The position of the one to which the key belongs. */
  find(key: string): number {
    return Math.max(0, placeOf(this.#firsts, `${key}\0`) - 1)
  }

  rowsAt(at: number): number {
    const [, , , rows] = this.headers[at]!
    return rows
  }

  splice(at: number, count: number, added: readonly Header[]): void {
    this.#firsts.splice(at, count, ...added.map(([, , first]) => first))
    for (const [, stamp] of this.headers.splice(at, count, ...added))
      this.sum = (this.sum + STAMPS - stamp) % STAMPS
    for (const [id, stamp] of added) {
      this.sum = (this.sum + stamp) % STAMPS
      this.lastId = Math.max(this.lastId, id)
    }
  }
}

/** The next write to the inner table. */
type Batch = Map<string, Uint8Array | undefined>

export class EncryptedTable implements SortedTable {
  readonly #inner: SortedTable
  readonly #keys: Keys
  readonly #rest: (partitions: number) => unknown
  readonly #turns = new Turns<this>()
  #partitions: Promise<Partitions> | undefined

  /** `rest` is awaited between the steps of a change of the key. */
  constructor(inner: SortedTable, keys: Keys, rest: (partitions: number) => unknown) {
    this.#inner = inner
    this.#keys = keys
    this.#rest = rest
  }

  get(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#inTurn(async (all) => {
      const found = new Map<string, Uint8Array | undefined>(keys.map((key) => [key, undefined]))
      for await (const [, rows] of this.#read(
        all,
        keys.map((key) => all.find(key)),
      ))
        for (const [key, value] of rows) if (found.has(key)) found.set(key, value)
      return keys.map((key) => found.get(key))
    })
  }

  range(from: string, to: string, limit: number, reverse = false): Promise<readonly Row[]> {
    return this.#inTurn(async (all) => {
      const [first, last] = [all.find(from), all.find(to)]
      const places: number[] = []
      for (let n = 0, sure = 0; n <= last - first && sure < limit; n++) {
        places.push(reverse ? last - n : first + n)
        if (n > 0) sure += all.rowsAt(places[n]!) // The one at the edge may have no row of the range.
      }
      const found: Row[] = []
      for await (const [, rows] of this.#read(all, places)) {
        found.push(...between(reverse ? rows.toReversed() : rows, from, to))
        if (found.length >= limit) break
      }
      return found.slice(0, limit)
    })
  }

  count(from: string, to: string): Promise<number> {
    return this.#inTurn(async (all) => {
      const [first, last] = [all.find(from), all.find(to)]
      let count = 0
      for (let at = first + 1; at < last; at++) count += all.rowsAt(at)
      for await (const [, rows] of this.#read(all, [first, last])) count += between(rows, from, to).length
      return count
    })
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.#inTurn((all) =>
      this.#rewrite(
        all,
        Map.groupBy(changes, ([key]) => all.find(key)),
      ),
    )
  }

  /** [purge-changes-key]. Reads and writes go on meanwhile. */
  async purge(): Promise<void> {
    const { keyId } = this.#keys
    const old = await this.#inTurn(async ({ headers }) => headers.filter(([, , , , its]) => its !== keyId))
    do {
      const some = old.splice(-PARTITIONS_PER_READ)
      await this.#rest(some.length)
      await this.#inTurn((all) =>
        this.#rewrite(all, new Map(some.map(([, , first]) => [all.find(first), []]))),
      )
    } while (old.length > 0)
    await this.#inner.purge()
  }

  clear(): Promise<void> {
    return this.#turns.take(this, () => {
      this.#partitions = undefined
      return this.#inner.clear()
    })
  }

  close(): Promise<void> {
    return this.#inner.close()
  }

  /** One at a time, so that each sees one moment. After a failure, all fail until the table is cleared. */
  #inTurn<Result>(work: (all: Partitions) => Promise<Result>): Promise<Result> {
    return this.#turns.take(this, async () => {
      const loaded = this.#partitions ?? this.#load()
      const result = loaded.then(work)
      this.#partitions = result.then(() => loaded)
      await this.#partitions
      return result
    })
  }

  async #load(): Promise<Partitions> {
    const all = new Partitions()
    const staged = await this.#inner.range('n', 'o', Number.POSITIVE_INFINITY)
    if (staged.length > 0)
      await this.#inner.write(staged.flatMap(([key]): Change[] => [[key], [`p${key.slice(1)}`]]))
    const [sum] = await this.#inner.get([SUM])
    if (sum === undefined && (await this.#inner.range('', '\uffff', 1)).length === 0) return all
    const headers: Header[] = []
    for (let from = 'h'; ; ) {
      const rows = await this.#inner.range(from, 'i', HEADERS_PER_READ)
      for (const [key, bytes] of rows) headers.push(this.#decrypt(key, bytes) as Header)
      if (rows.length < HEADERS_PER_READ) break
      from = `${rows.at(-1)![0]}\0`
    }
    for (const [at, header] of headers.sort(([, , a], [, , b]) => (a < b ? -1 : 1)).entries())
      all.splice(at, 0, [header])
    // [partitions-fit-together]
    if (this.#decrypt(SUM, sum) !== all.sum)
      throw new Error('some of its partitions are missing, or from another time')
    return all
  }

  /** The rows of the partitions at these positions, each once. Where there is none, there are no rows. */
  async *#read(
    all: Partitions,
    places: readonly number[],
    batch?: Batch,
  ): AsyncGenerator<readonly [at: number, rows: readonly Row[]]> {
    for (const left = [...new Set(places)]; left.length > 0; ) {
      const some = left.splice(0, PARTITIONS_PER_READ)
      const headers = some.map((at) => all.headers[at])
      const keys = headers.map((header) => `p${header?.[0] ?? 0}`)
      const stored = await this.#inner.get(keys)
      for (const [n, key] of keys.entries()) {
        const [, stamp] = headers[n] ?? []
        yield [
          some[n]!,
          stamp === undefined ? [] : (this.#decrypt(key, batch?.get(key) ?? stored[n], stamp) as Row[]),
        ]
      }
    }
  }

  /** `changes`: by the position of their partition. */
  async #rewrite(all: Partitions, changes: ReadonlyMap<number, readonly Change[]>): Promise<void> {
    const batch: Batch = new Map()
    /** The partitions with new IDs that are still in the batch. */
    const fresh: number[] = []
    let [bytes, stageAt] = [0, 2 * WRITE_BYTES]
    // From the last to the first, so that the positions of those to come stay the same.
    for await (const [at, before] of this.#read(
      all,
      [...changes.keys()].sort((a, b) => b - a),
    )) {
      const rows = changed(before, changes.get(at)!)
      const joins = rows.length > 0 && rows.length < Math.min(before.length, FEWEST_ROWS)
      if (joins) for await (const [, next] of this.#read(all, [at + 1], batch)) rows.push(...next)
      const ids = all.headers.slice(at, at + (joins ? 2 : 1)).map(([id]) => id)
      for (const id of ids) batch.set(`p${id}`, undefined).set(`h${id}`, undefined)
      const reused = bytes < WRITE_BYTES ? ids : []
      const headers = split(rows).map((part, n) => this.#put(batch, reused[n] ?? ++all.lastId, part))
      all.splice(at, ids.length, headers)
      for (const [id] of headers) bytes += batch.get(`p${id}`)!.length
      for (const [id] of headers.slice(reused.length)) fresh.push(id)
      if (bytes < stageAt) continue
      await this.#stage(batch, fresh.splice(0))
      stageAt = bytes + WRITE_BYTES
    }
    batch.set(SUM, this.#encrypt(SUM, all.sum))
    await this.#inner.write(Array.from(batch, ([key, value]) => (value ? [key, value] : [key])))
  }

  /** [large-write-is-staged]. Moves these partitions from the batch into the table, unless they have joined others. */
  #stage(batch: Batch, ids: readonly number[]): Promise<void> {
    const changes: Change[] = []
    for (const id of ids) {
      const value = batch.get(`p${id}`)
      if (value === undefined) continue
      changes.push([`p${id}`, value], [`n${id}`, encode(true)])
      batch.set(`n${id}`, undefined).delete(`p${id}`)
    }
    return this.#inner.write(changes)
  }

  #put(batch: Batch, id: number, rows: readonly Row[]): Header {
    const stamp = randomInt(STAMPS)
    const header: Header = [id, stamp, rows[0]![0], rows.length, this.#keys.keyId]
    batch.set(`p${id}`, this.#encrypt(`p${id}`, rows, stamp))
    batch.set(`h${id}`, this.#encrypt(`h${id}`, header))
    return header
  }

  #encrypt(key: string, value: unknown, stamp = 0): Uint8Array {
    return this.#keys.encrypt({ what: 'table', key, stamp }, encode(value))
  }

  #decrypt(key: string, bytes: Uint8Array | undefined, stamp = 0): unknown {
    if (bytes === undefined) throw new Error(`its entry ${key} is missing`)
    return decode(this.#keys.decrypt({ what: 'table', key, stamp }, bytes))
  }
}

const between = (rows: readonly Row[], from: string, to: string): readonly Row[] =>
  rows.filter(([key]) => from <= key && key < to)

function changed(before: readonly Row[], changes: readonly Change[]): Row[] {
  const rows = new Map(before)
  for (const [key, value] of changes) {
    if (value === undefined) rows.delete(key)
    else rows.set(key, value)
  }
  return [...rows].sort(([a], [b]) => (a < b ? -1 : 1))
}

function split(rows: readonly Row[]): readonly (readonly Row[])[] {
  if (rows.length === 0) return []
  const bytes = rows.reduce((sum, [key, value]) => sum + key.length + value.length, 0)
  if (rows.length === 1 || (rows.length <= MOST_ROWS && bytes <= MOST_BYTES)) return [rows]
  const half = rows.length >>> 1
  return [...split(rows.slice(0, half)), ...split(rows.slice(half))]
}
