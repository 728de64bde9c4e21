// Finds a placement key that has most of a host's calls. All actors of a key are on one host, so no further peer can relieve it.
//
// There may be millions of keys, so Boyer and Moore's majority vote picks one candidate in each window, and the next window
// counts that candidate's calls exactly.

import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import { placementKeyOf } from '../../../mesh/registry/placement-keys.ts'
import type { Shards } from '../../../mesh/registry/types.ts'

const WINDOW_MS = 5000
/** About a third of a core for small changes. A key with fewer calls a second is no burden, whatever its share is. */
const HOT_RATE = 500

export interface HotKey {
  readonly key: string
  /** Calls a second. */
  readonly rate: number
  /** Of all calls of this host, from 0.5 to 1. */
  readonly share: number
}

export class HotKeys {
  #windowSince = Number.NEGATIVE_INFINITY
  #calls = 0
  #leader: string | undefined
  #lead = 0
  /** The leader of the last window. */
  #candidate: string | undefined
  #callsOfCandidate = 0
  #hot: HotKey | undefined

  called(actor: ActorKey, { types }: Shards): void {
    this.#calls++
    const separator = types.get(typeOfActor(actor))?.keySeparator
    if (separator === undefined) return
    const key = placementKeyOf(actor, separator)
    if (key === this.#candidate) this.#callsOfCandidate++
    if (this.#lead === 0) this.#leader = key
    this.#lead += key === this.#leader ? 1 : -1
  }

  /** The hot key of the last whole window. To be called every second or so; `now` in monotonic milliseconds. */
  look(now: number): HotKey | undefined {
    const ms = now - this.#windowSince
    if (ms < WINDOW_MS) return this.#hot
    const key = this.#candidate
    const rate = (1000 * this.#callsOfCandidate) / ms
    const share = this.#callsOfCandidate / this.#calls
    this.#hot = key !== undefined && rate >= HOT_RATE && share > 0.5 ? { key, rate, share } : undefined
    this.#candidate = this.#leader
    this.#windowSince = now
    this.#calls = 0
    this.#callsOfCandidate = 0
    this.#lead = 0
    return this.#hot
  }
}
