// Admits the sleeping actors that are due. A hundred thousand alarms may be set for midnight, and their actors do not fit
// into memory together. Their sizes are unknown until they are loaded, so the number of starts follows the sizes of the last.
//
// - [herd-wakes-within-budget] The actors that are starting weigh about a quarter of the budget at most. While the awake
//   ones are far beyond it, starts pause. They never stop, because those actors may be waiting for these.

import type { ActorKey } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import { sleep, within } from '../../ports/timing.ts'
import { Fifo } from '../../scheduling/fifo.ts'
import type { Passivator } from './passivator.ts'
import type { HostParts } from './residents.ts'

/** The number of starts at a time before any size is known. Each start that ends allows one more. */
const FIRST_WIDTH = 16
const MOST_WIDTH = 256
const STARTING_SHARE = 0.25
/** A slow start, or a lack of memory, holds up the next start for at most this long. */
const PATIENCE_MS = 1000
const ROOM_LOOK_MS = 20

export class WakeQueue {
  readonly #init: HostParts
  readonly #passivator: Passivator
  readonly #waiting = new Fifo<{ readonly key: ActorKey; readonly start: () => Promise<void> }>()
  #running = 0
  #width = FIRST_WIDTH
  #endedAt = Number.NEGATIVE_INFINITY
  #stopped = false

  constructor(init: HostParts, passivator: Passivator) {
    this.#init = init
    this.#passivator = passivator
  }

  /** The number of actors that wait for their start. */
  get size(): number {
    return this.#waiting.size
  }
  get hasWaiting(): boolean {
    return this.#waiting.size > 0 && !this.#stopped
  }

  /** Calls `start` in its turn, or at once if the actor is in memory. `start` must not reject. */
  add(key: ActorKey, start: () => Promise<void>): void {
    const { clock, residents } = this.#init
    if (residents.awake.has(key)) return void start()
    if (this.#running === 0 && clock.now() > this.#endedAt + PATIENCE_MS) this.#width = FIRST_WIDTH
    this.#waiting.push({ key, start })
    this.#admit()
  }

  stop(): void {
    this.#stopped = true
  }

  #admit(): void {
    while (this.hasWaiting && this.#running < this.#width) void this.#startNext()
  }

  /** Starts one actor, and sets `#width` to the number of actors of its weight that fit [herd-wakes-within-budget]. */
  async #startNext(): Promise<void> {
    const { clock, limits } = this.#init
    const { key, start } = must(this.#waiting.shift(), 'a waiting actor')
    const until = clock.now() + PATIENCE_MS
    this.#running++
    await within(clock, start(), PATIENCE_MS, undefined)
    const fitting = Math.floor((limits.actorBytes * STARTING_SHARE) / this.#passivator.weightOf(key))
    this.#width = Math.max(1, Math.min(MOST_WIDTH, this.#width + 1, fitting))
    while (
      this.hasWaiting &&
      clock.now() < until &&
      this.#passivator.bytes > limits.actorBytes * (1 + STARTING_SHARE)
    )
      await sleep(clock, ROOM_LOOK_MS)
    this.#running--
    this.#endedAt = clock.now()
    this.#admit()
  }
}
