// A Map whose entries come and go all the time.
//
// V8 replaces the table of such a Map again and again, and each abandoned table points to the next one. Once one of them
// is in the old generation, all later ones survive minor collections, together with the calls that they once held. A new
// Map now and then ends that chain.

/** Far fewer than there are calls between two minor collections. */
const RENEW_AFTER = 256

export class BusyMap<Key, Value> {
  #map = new Map<Key, Value>()
  #deleted = 0

  get(key: Key): Value | undefined {
    return this.#map.get(key)
  }

  set(key: Key, value: Value): void {
    this.#map.set(key, value)
  }

  delete(key: Key): void {
    this.#map.delete(key)
    if (++this.#deleted < RENEW_AFTER + 4 * this.#map.size) return
    this.#map = new Map(this.#map)
    this.#deleted = 0
  }

  get size(): number {
    return this.#map.size
  }

  /** Oldest first. Keys that are added during the loop may be left out. */
  *keys(): Iterable<Key> {
    const map = this.#map
    for (const key of map.keys()) if (map === this.#map || this.#map.has(key)) yield key
  }
}
