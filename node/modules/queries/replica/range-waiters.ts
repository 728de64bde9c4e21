// The watches that wait at one index replica. They are listed by their prefixes, so a change looks only at those that may have it.

import type { Selection } from '../query-requests.ts'
import { prefixesOf } from '../rows/index-keys.ts'
import { hasRest } from '../rows/selection.ts'
import type { ChangedRow } from './prefix-counts.ts'

interface RangeWaiter {
  readonly selection: Selection
  readonly wake: () => void
}

export class RangeWaiters {
  readonly #byPrefix = new Map<string, Set<RangeWaiter>>()

  get isEmpty(): boolean {
    return this.#byPrefix.size === 0
  }

  /** Returns the function that removes the waiter. */
  add(waiter: RangeWaiter): () => void {
    const { prefixes } = waiter.selection
    for (const prefix of prefixes)
      this.#byPrefix.set(prefix, (this.#byPrefix.get(prefix) ?? new Set()).add(waiter))
    return () => {
      for (const prefix of prefixes) {
        const alike = this.#byPrefix.get(prefix)
        if (alike?.delete(waiter) && alike.size === 0) this.#byPrefix.delete(prefix)
      }
    }
  }

  changed(rows: readonly ChangedRow[]): void {
    if (this.isEmpty) return
    for (const [row, key] of rows)
      for (const prefix of prefixesOf(key))
        for (const { selection, wake } of this.#byPrefix.get(prefix) ?? [])
          if (hasRest(selection, prefix, row.slice(prefix.length))) wake()
  }

  wakeAll(): void {
    for (const alike of this.#byPrefix.values()) for (const { wake } of alike) wake()
  }
}
