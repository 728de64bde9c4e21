// The memory of the watches at one host. A watch holds its value for as long as it is open, and a live query its inputs, too.
// So 600 watches of a 1 MB list, each with other arguments, would hold 600 MB, although the actor has only one.
//
// - [largest-watch-ends] Beyond the limit, the largest watches end. Refusing new ones instead would let one user lock all
//   others out. Among those of about the same size, the one that has just come or grown ends first.

/** A single value may exceed the limit, as a single state may. So a value counts for at most this share of the limit. */
const GIANT_SHARE = 0.75

interface MemoryCharge {
  readonly bytes: number
  readonly end: () => void
}

export class WatchMemory {
  readonly #mostBytes: number
  readonly #all = new Map<object, MemoryCharge>()
  /** The watches by the leading zeros of their bytes, so the largest come first. */
  readonly #bySize = Array.from({ length: 33 }, () => new Set<object>())
  #bytes = 0

  constructor(mostBytes: number) {
    this.#mostBytes = mostBytes
  }

  /** Notes the present size of a watch. Beyond the limit, this calls `end` of this watch or of others before it returns. */
  set(watch: object, valueBytes: number, inputBytes: number, end: () => void): void {
    const bytes = Math.ceil(Math.min(valueBytes, GIANT_SHARE * this.#mostBytes) + inputBytes)
    if (this.#all.get(watch)?.bytes === bytes) return
    this.delete(watch)
    this.#all.set(watch, { bytes, end })
    this.#bySize[Math.clz32(bytes)]!.add(watch)
    this.#bytes += bytes
    while (this.#bytes > this.#mostBytes) {
      const largest = this.#bySize.find(({ size }) => size > 0)! // [largest-watch-ends]
      const [chosen] = largest.has(watch) ? [watch] : largest
      this.delete(chosen!)?.end()
    }
  }

  delete(watch: object): MemoryCharge | undefined {
    const held = this.#all.get(watch)
    if (held === undefined) return undefined
    this.#all.delete(watch)
    this.#bySize[Math.clz32(held.bytes)]!.delete(watch)
    this.#bytes -= held.bytes
    return held
  }
}
