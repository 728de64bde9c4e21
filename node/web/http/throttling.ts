// Notices that the messages of a socket keep waiting for a budget. They are never refused [inputs-wait], so otherwise a game
// would just feel slow, and nobody would learn which limit to raise.

/** Shorter waits are the usual pacing of a burst. */
const NOTABLE_MS = 2000
export const REPORT_EVERY_MS = 60_000

/** The rate that is used up. It is plain data, because it may travel to the gateway that has the client's stream. */
export interface Shortage {
  /** For the app: the option of the gateway that sets the rate. */
  readonly option: string
  /** For the client. */
  readonly detail: string
}

export class Throttling {
  /** Waiting adds to this, and other time takes from it. A flood waits only a moment for each message, but all the time. */
  #waitedMs = 0
  #countedAt = 0
  #reportedAt = -Infinity

  /** Settles like `turn`. Calls `report` meanwhile, if the waits have become notable. */
  async during(turn: Promise<void>, report: () => void): Promise<void> {
    const since = performance.now()
    this.#waitedMs = Math.max(0, this.#waitedMs - (since - this.#countedAt))
    const reportNow = (): void => {
      this.#reportedAt = performance.now()
      report()
    }
    const dueInMs = Math.max(NOTABLE_MS - this.#waitedMs, this.#reportedAt + REPORT_EVERY_MS - since)
    const timer = dueInMs > 0 ? setTimeout(reportNow, dueInMs).unref() : void reportNow()
    await turn.finally(() => clearTimeout(timer))
    this.#countedAt = performance.now()
    // The limit lets a long flood be forgotten soon after its end.
    this.#waitedMs = Math.min(2 * NOTABLE_MS, this.#waitedMs + this.#countedAt - since)
  }
}
