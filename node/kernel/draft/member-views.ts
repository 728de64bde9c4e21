// The views and copies that a call has got of the members of one container.

import type { Collection } from '../../../checkpoint/records/patches.ts'

/** By key. A scan mostly reaches one container in each item, and a Map for each would cost more than the view. */
export class MemberViews {
  readonly #firstKey: unknown
  #first: unknown
  #others: Map<unknown, unknown> | undefined

  constructor(key: unknown, view: unknown) {
    this.#firstKey = key
    this.#first = view
  }

  /** Compares as a Map does, for which NaN is a key. */
  #isFirst(key: unknown): boolean {
    return key === this.#firstKey || Object.is(key, this.#firstKey)
  }

  get(key: unknown): unknown {
    return this.#isFirst(key) ? this.#first : this.#others?.get(key)
  }

  set(key: unknown, view: unknown): void {
    if (this.#isFirst(key)) this.#first = view
    else {
      this.#others ??= new Map()
      this.#others.set(key, view)
    }
  }

  values(): readonly unknown[] {
    return [this.#first, ...(this.#others?.values() ?? [])]
  }

  delete(key: unknown): void {
    if (this.#isFirst(key)) this.#first = undefined
    else this.#others?.delete(key)
  }
}

/** By position in a stored Map or Set, as far as any iterator has come. An iterator hashes no key, which would double its cost. */
export class IteratedEntries {
  /** All keys before this position were removed. Otherwise a cache that keeps evicting its first key would take quadratic time. */
  first = 0
  /** The values as iterators have given them to the method. Undefined for those that they have passed over. */
  readonly values: unknown[]
  readonly #keys: unknown[] = []
  readonly #laterKeys: Iterator<unknown>
  readonly #laterValues: Iterator<unknown>
  /** The first `#indexed` of `values`, by key. */
  #byKey: Map<unknown, unknown> | undefined
  #indexed = 0

  constructor(stored: Collection, values: unknown[]) {
    this.values = values
    this.#laterKeys = stored.keys()
    this.#laterValues = stored.values()
  }

  keyAt(at: number): unknown {
    if (at === this.#keys.length) this.#keys.push(this.#laterKeys.next().value)
    return this.#keys[at]
  }

  /** For a position beyond `values`. The caller has to push what the method gets for the stored value. */
  reachStoredValue(at: number): unknown {
    for (; this.values.length < at; this.values.push(undefined)) this.#laterValues.next()
    return this.#laterValues.next().value
  }

  valueUnder(key: unknown): unknown {
    for (; this.#indexed < this.values.length; this.#indexed++) {
      this.#byKey ??= new Map()
      this.#byKey.set(this.#keys[this.#indexed], this.values[this.#indexed])
    }
    return this.#byKey?.get(key)
  }
}
