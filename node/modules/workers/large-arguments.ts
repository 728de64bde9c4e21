// The large arguments of runs, on their way to a worker. A value that earlier runs had is not written again, as on a link
// (checkpoint/repeated-values.ts). Such arguments travel in a message `arguments` right before their `run`, which then has none.

import { type PutFrame, ReceivedValues, SentValues } from '../../../checkpoint/repeated-values.ts'
import { letGo } from '../../../checkpoint/shared-buffers.ts'
import { must } from '../../../mesh/invariant.ts'
import { LARGE_BYTES } from '../../../mesh/large-messages.ts'
import { joinFrame } from '../../driver/proof-buffers.ts'
import type { Clock } from '../../ports/ports.ts'
import { Debounce } from '../../ports/timing.ts'
import type { ToWorker } from './messages.ts'

/** All that a worker remembers. Larger arguments stay in their `run`. */
const MOST_BYTES = 64 * 1024 * 1024
const EXPIRY_CHECK_MS = 1000
const NO_BYTES = new Uint8Array()

/** The peer's end. */
export class SentArguments {
  readonly #values = new SentValues(MOST_BYTES)
  readonly #clock: Clock
  readonly #put: PutFrame
  readonly #nextExpiry: Debounce

  constructor(clock: Clock, post: (message: ToWorker) => void) {
    this.#clock = clock
    this.#put = (pieces) => {
      post({ t: 'arguments', pieces })
      for (const piece of pieces) letGo(piece) // The wire holds what it has yet to write.
      return true
    }
    this.#nextExpiry = new Debounce(clock, EXPIRY_CHECK_MS, () => {
      this.#values.expire(clock.now(), this.#put)
      if (!this.#values.isEmpty) this.#nextExpiry.ask()
    })
  }

  /** Returns the `args` of the message `run`, which has to be the next message. */
  send(args: Uint8Array): Uint8Array {
    if (args.length < LARGE_BYTES || args.length > MOST_BYTES) return args
    this.#values.send([args], this.#clock.now(), this.#put)
    this.#nextExpiry.ask()
    return NO_BYTES
  }

  end(): void {
    this.#nextExpiry.stop()
  }
}

/** The worker's end. */
export class ReceivedArguments {
  readonly #values = new ReceivedValues(MOST_BYTES)
  #next: Uint8Array | undefined

  hear(pieces: readonly Uint8Array[]): void {
    const args = must(this.#values.read(joinFrame(pieces)), 'the values that the peer names')
    this.#next = args.length > 0 ? args : undefined
  }

  /** The arguments of the `run` that has come with `args`. The caller may `spend` them. */
  take(args: Uint8Array): Uint8Array {
    const whole = this.#next ?? args
    this.#next = undefined
    return whole
  }
}
