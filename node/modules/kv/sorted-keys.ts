// The keys of a shard in order, so that a prefix costs what it finds. They are not stored: the first request for a prefix sorts them.
//
// - [sorted-keys-follow-revision] The list is that of one revision. A change that was undone, as by a transaction, leaves the list
//   ahead of the state. The next request or change then finds another revision, and drops the list.

import { placeOf } from '../../../checkpoint/store/sorted-table.ts'

interface KeysAtRevision {
  readonly revision: number
  readonly entries: ReadonlyMap<string, unknown>
}

export class SortedKeys {
  #sorted: { revision: number; readonly keys: string[] } | undefined

  startingWith(prefix: string, state: KeysAtRevision): string[] {
    const { revision } = state
    if (this.#sorted?.revision !== revision)
      this.#sorted = { revision, keys: [...state.entries.keys()].sort() }
    const { keys } = this.#sorted
    const from = placeOf(keys, prefix)
    let to = from
    while (keys[to]?.startsWith(prefix)) to++
    return keys.slice(from, to)
  }

  /** Call it for each new revision, with the key that it has put or deleted. */
  follow(revision: number, key: string, exists: boolean): void {
    if (this.#sorted?.revision !== revision - 1) this.#sorted = undefined // [sorted-keys-follow-revision]
    if (this.#sorted === undefined) return
    this.#sorted.revision = revision
    const { keys } = this.#sorted
    const at = placeOf(keys, key)
    if (exists && keys[at] !== key) keys.splice(at, 0, key)
    if (!exists) keys.splice(at, 1)
  }
}
