// The port to a table of sorted keys, for data that can be made again from the logs. rocks-table.ts has it on a disk.
//
// The contract: a write is atomic. After a crash, the table has the writes up to some moment, which may be its beginning.
// The same holds after any damage to its files, or else reading fails. It never lacks a write and has a later one.

export type TableRow = readonly [key: string, value: Uint8Array]

/** Without a value, the key is deleted. */
export type TableChange = readonly [key: string, value?: Uint8Array]

export interface SortedTable {
  get(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]>
  /** The first rows with `from` ≤ key < `to`, as `<` compares texts. With `reverse`, the last ones, descending. */
  range(from: string, to: string, limit: number, reverse?: boolean): Promise<readonly TableRow[]>
  /** Like a range, it shows the table at one moment. It may stop counting at `enough`. */
  count(from: string, to: string, enough?: number): Promise<number>
  write(changes: readonly TableChange[]): Promise<void>
  /** Removes deleted rows from the files. */
  purge(): Promise<void>
  /** Deletes everything, also if the table cannot be read any more. */
  clear(): Promise<void>
  close(): Promise<void>
}

/** How many of the sorted keys come before the text. */
export function placeOf(sorted: readonly string[], text: string): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle]! < text) low = middle + 1
    else high = middle
  }
  return low
}

/** For peers without a disk. */
export class MemoryTable implements SortedTable {
  readonly #rows = new Map<string, Uint8Array>()
  #sorted: readonly string[] | undefined

  async get(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    return keys.map((key) => this.#rows.get(key))
  }

  async range(from: string, to: string, limit: number, reverse = false): Promise<readonly TableRow[]> {
    const [first, end] = this.#between(from, to)
    const keys = reverse
      ? this.#sorted!.slice(Math.max(first, end - limit), end).reverse()
      : this.#sorted!.slice(first, Math.min(first + limit, end))
    return keys.map((key) => [key, this.#rows.get(key)!])
  }

  async count(from: string, to: string): Promise<number> {
    const [first, end] = this.#between(from, to)
    return Math.max(0, end - first)
  }

  #between(from: string, to: string): readonly [number, number] {
    this.#sorted ??= [...this.#rows.keys()].sort()
    return [placeOf(this.#sorted, from), placeOf(this.#sorted, to)]
  }

  async write(changes: readonly TableChange[]): Promise<void> {
    this.#sorted = undefined
    for (const [key, value] of changes) {
      if (value === undefined) this.#rows.delete(key)
      else this.#rows.set(key, value)
    }
  }

  async purge(): Promise<void> {}

  async clear(): Promise<void> {
    this.#sorted = undefined
    this.#rows.clear()
  }

  async close(): Promise<void> {}
}
