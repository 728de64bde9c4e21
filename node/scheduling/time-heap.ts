// A binary min-heap of items by their times.

export type Timed<Item> = readonly [item: Item, at: number]

export class TimeHeap<Item> {
  readonly #entries: Timed<Item>[] = []

  constructor(entries: Iterable<Timed<Item>> = []) {
    for (const entry of entries) this.push(entry)
  }

  get size(): number {
    return this.#entries.length
  }
  get first(): Timed<Item> | undefined {
    return this.#entries[0]
  }

  push(entry: Timed<Item>): void {
    const entries = this.#entries
    let hole = entries.length
    for (; hole > 0 && entries[(hole - 1) >> 1]![1] > entry[1]; hole = (hole - 1) >> 1)
      entries[hole] = entries[(hole - 1) >> 1]!
    entries[hole] = entry
  }

  /** Removes the first. */
  shift(): void {
    const entries = this.#entries
    const last = entries.pop()
    if (last === undefined || entries.length === 0) return
    let hole = 0
    for (let child = 1; child < entries.length; child = 2 * hole + 1) {
      if (child + 1 < entries.length && entries[child + 1]![1] < entries[child]![1]) child++
      if (entries[child]![1] >= last[1]) break
      entries[hole] = entries[child]!
      hole = child
    }
    entries[hole] = last
  }
}
