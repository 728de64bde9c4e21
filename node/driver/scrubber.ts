// Scrubs all replicas in the store, slowly and continuously. Most of them are read only after the loss of a peer, which is
// the worst moment to find them damaged. The store itself reports what it cannot read (`onDamage`).
//
// A round over 100 GB takes more than a day, and a peer may be deployed daily. Storing its position would make a mesh at
// rest write. So the logs lie on a dial, in the order of their random keys, and a hand goes round by the wall clock.
//
// - [scrub-follows-the-clock] A round begins at the hand, which is slower than the reading. So a new process begins with
//   logs that the last one has reached, and skips none.

import { free } from '../../checkpoint/owned-bytes.ts'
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
/** The hand takes at least this many times as long as a round, because keys and sizes are uneven, and reading takes time. */
const SLOWER = 4

interface ScrubbedLog {
  readonly log: LogKey
  /** At the beginning of the round, however fast the log grows. */
  readonly length: number
  next: number
}

type Store = Pick<LogStore, 'length' | 'size' | 'read'>

export class Scrubber {
  readonly #store: Store
  readonly #clock: Clock
  readonly #background: Background
  readonly #logs: () => readonly LogKey[]
  /** What is left of this round, the next one last. */
  #left: ScrubbedLog[] = []
  /** Undefined once it is stopped. */
  #timer: { cancel(): void } | undefined

  constructor(store: Store, clock: Clock, background: Background, logs: () => readonly LogKey[]) {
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
    if (this.#left.length === 0) this.#left = await this.#round()
    const copy = this.#left.at(-1)
    if (copy) {
      const { log, length, next } = copy
      const to = Math.min(length, next + STEP_BLOCKS)
      await this.#background.spend('scrubbing', to - next, STEP_BYTES)
      const blocks = await this.#store.read(log, next, to, STEP_BYTES).catch(() => [])
      for (const block of blocks) free(block)
      copy.next += blocks.length
      if (blocks.length === 0 || copy.next >= length) this.#left.pop()
    }
    if (this.#timer) this.#wait()
  }

  async #round(): Promise<ScrubbedLog[]> {
    const copies: ScrubbedLog[] = []
    let steps = 0
    for (const log of this.#logs()) {
      const [length, bytes] = await Promise.all([this.#store.length(log), this.#store.size(log)]).catch(
        () => [0, 0] as const,
      )
      copies.push({ log, length, next: 0 })
      steps += 1 + length / STEP_BLOCKS + bytes / STEP_BYTES
    }
    // A power of two, so that the hand jumps only when the data has doubled or halved.
    const turnMs = 2 ** Math.ceil(Math.log2(SLOWER * (REST_MS + steps * PAUSE_MS)))
    const hand = (this.#clock.wall() / turnMs) % 1 // [scrub-follows-the-clock]
    const aheadOf = ({ log }: ScrubbedLog): number =>
      (Number.parseInt(log.slice(0, 8), 16) / 2 ** 32 - hand + 1) % 1
    return copies.sort((one, other) => aheadOf(other) - aheadOf(one))
  }
}
