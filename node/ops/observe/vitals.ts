// How busy this process is: its event loop and its use of the processor with its workers, over the last seconds.

import { monitorEventLoopDelay, performance } from 'node:perf_hooks'
import type { MeasuredPeer } from '../../api/metrics.ts'
import { totalUsage } from '../../ports/process-usage.ts'

type Vital = Pick<MeasuredPeer, 'eventLoop' | 'processor'>

/** A window ends at the first read after this time… */
const WINDOW_MS = 3000
/** …and the next one has enough samples after this time. */
const SHORTEST_MS = 500
/** Time between two timers that measure how late they are. */
const RESOLUTION_MS = 20

export class Vitals {
  readonly #delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
  /** Processor time and clock at the beginning of the window, in milliseconds. At first, that is the start of the process. */
  #since = { processor: 0, now: 0 }
  #last: Vital | undefined

  constructor() {
    this.#delays.enable()
  }

  read(): Vital {
    const at = { processor: totalUsage().processorMs, now: performance.now() }
    const forMs = at.now - this.#since.now
    if (this.#last !== undefined && forMs < SHORTEST_MS) return this.#last
    const late = (nanoseconds: number): number =>
      this.#delays.count === 0 ? 0 : Math.max(0, nanoseconds / 1e6 - RESOLUTION_MS)
    const vital = {
      processor: (at.processor - this.#since.processor) / forMs,
      eventLoop: {
        p50Ms: late(this.#delays.percentile(50)),
        p99Ms: late(this.#delays.percentile(99)),
        maxMs: late(this.#delays.max),
      },
    }
    if (forMs >= WINDOW_MS) {
      this.#delays.reset()
      this.#since = at
      this.#last = vital
    }
    return vital
  }

  stop(): void {
    this.#delays.disable()
  }
}
