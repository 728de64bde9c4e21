// In a class with `pacesMessages`, inputs wait where their sockets are, and leave together just before the actor's next tick.
// That tick would not have seen them earlier, and a wake-up of the host costs far more than a hook.
//
//     inputs    a     b  c        d
//     holder    ├── they wait ──────┤ one frame
//     host                            ╲ a b c d _tick
//
// The holder writes its own time into each frame. The host adds how long after that frame's arrival its tick is due, and so
// names the time on the holder's clock at which a frame would just make that tick. The way's delay is in that sum, and the
// two clocks need not agree.
//
// - [pacing-only-delays] The holder's own timer ends each wait, within `MOST_WAIT_MS`. So whatever becomes of the tick or the
//   host, and however wrong the time is, an input is only that much later. Each input still has its own run of `onMessage`.
// - [close-ends-the-wait] The inputs of a socket that closes leave at once, ahead of its close. So do those that would fill its window.

import { outside } from '../../api/running-call.ts'
import type { Beat } from '../../kernel/activation/shared/observers.ts'
import type { Clock } from '../../ports/ports.ts'

/** A longer interval is divided into equal parts, of which the last ends before the tick. */
const MOST_WAIT_MS = 100
/** For timers, which are a millisecond early or late at either end. */
const MARGIN_MS = 3
/** Clocks drift apart, so a holder goes by a beat only for this long after it has heard of it. */
const BEAT_LASTS_MS = 1000
/** The host expects a frame to be as slow as the second slowest of this many. The slowest may have met a garbage collection. */
const SAMPLES = 16

/** The host's end: translates its times into those at which the holder has to send. */
export class HolderTime {
  /** For the latest frames: their arrival on this clock, minus their departure on the holder's. */
  readonly #offsets: number[] = []

  sample(sentAt: number, arrivedAt: number): void {
    if (this.#offsets.push(arrivedAt - sentAt) > SAMPLES) this.#offsets.shift()
  }

  /** Undefined before the first sample. */
  translate({ at, everyMs }: Beat): Beat | undefined {
    const [slowest, offset = slowest] = this.#offsets.toSorted((a, b) => b - a)
    return offset === undefined ? undefined : { at: at - offset, everyMs }
  }
}

/** The holder's end: one timer for all that waits for the same actor. */
export class InputPacer {
  readonly #clock: Clock
  /** What the host's last frame has said, and when that frame came. */
  #beat: Beat | undefined
  #heardAt = 0
  readonly #waiting: (() => void)[] = []
  #isReleasing = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  hear(beat: Beat | undefined): void {
    this.#beat = beat
    if (beat !== undefined) this.#heardAt = this.#clock.now()
  }

  /** Calls `go` just before the next tick, and returns true. False if inputs may leave at once. `go` must not throw. */
  defer(go: () => void): boolean {
    if (this.#beat === undefined || this.#isReleasing) return false
    if (this.#waiting.length === 0) {
      const now = this.#clock.now()
      if (now - this.#heardAt > BEAT_LASTS_MS) return false
      const waitMs = waitMsFor(this.#beat, now)
      outside(() => this.#clock.setTimer(waitMs, () => this.#release())) // [pacing-only-delays]
    }
    this.#waiting.push(go)
    return true
  }

  #release(): void {
    this.#isReleasing = true
    for (const go of this.#waiting.splice(0)) go()
    this.#isReleasing = false
  }
}

function waitMsFor({ at, everyMs }: Beat, now: number): number {
  const periodMs = everyMs / Math.ceil(everyMs / MOST_WAIT_MS)
  const aheadMs = at - MARGIN_MS - now
  return ((aheadMs % periodMs) + periodMs) % periodMs
}
