// Scrubs all replicas in the store, slowly and continuously. Most of them are read only after the loss of a peer, which is
// the worst moment to find them damaged. The store itself reports what it cannot read (`onDamage`).

import type { LogStore } from '../../checkpoint/store/port.ts'
import type { LogKey } from '../../mesh/ids.ts'
import type { Clock } from '../ports/ports.ts'
import type { Background } from '../scheduling/background.ts'

/** Read at a time. Writes to the same log wait for that, about a millisecond… */
const STEP_BYTES = 256 * 1024
/** …also if the blocks are tiny. */
const STEP_BLOCKS = 256
/** At most 1 MiB a second, so a round over 1 GiB takes at least 17 minutes. */
const PAUSE_MS = 250
/** Before each round. A small store is checked about this often. */
const REST_MS = 30_000

export class Scrubber {
  readonly #store: LogStore
  readonly #clock: Clock
  readonly #background: Background
  readonly #logs: () => readonly LogKey[]
  /** The logs that are left in this round. Each is read up to the length at which its turn began, however fast it grows. */
  #left: { readonly log: LogKey; length?: number; next: number }[] = []
  /** Undefined once it is stopped. */
  #timer: { cancel(): void } | undefined

  constructor(store: LogStore, clock: Clock, background: Background, logs: () => readonly LogKey[]) {
    this.#store = store
    this.#clock = clock
    this.#background = background
    this.#logs = logs
    this.#wait()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #wait(): void {
    this.#timer = this.#clock.setTimer(this.#left.length === 0 ? REST_MS : PAUSE_MS, () => void this.#step())
  }

  async #step(): Promise<void> {
    if (this.#left.length === 0) this.#left = this.#logs().map((log) => ({ log, next: 0 }))
    const copy = this.#left.at(-1)
    if (copy) {
      copy.length ??= await this.#store.length(copy.log).catch(() => 0)
      const { log, length, next } = copy
      const to = Math.min(length, next + STEP_BLOCKS)
      await this.#background.spend('scrubbing', to - next, STEP_BYTES)
      const blocks = await this.#store.read(log, next, to, STEP_BYTES).catch(() => [])
      copy.next += blocks.length
      if (blocks.length === 0 || copy.next >= length) this.#left.pop()
    }
    if (this.#timer) this.#wait()
  }
}
