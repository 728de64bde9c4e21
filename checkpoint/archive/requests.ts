// Makes each request to a bucket or a directory end, also if the other side hangs or sends one byte a second.
//
// One fixed time-out would be too short for a large object on a slow link, or too long for a store that hangs. So a
// request begins with some patience, and gets more time for each byte that it moves.
//
// The end of an upload cannot be seen: the buffers of the system and of a proxy take megabytes at once, and a slow link needs
// minutes for them. So if an upload is given up although the store has served other requests, the next may be silent twice as long.

import { StoreUnavailable } from './object-store.ts'

export const PATIENCE_MS = 20_000
/** For one request. All lanes together then need a link of half a megabit a second. */
const SLOWEST_BYTES_PER_MS = 4

export interface Deadline {
  /** Aborted when the request has been given up. */
  readonly signal: AbortSignal
  /** Gives time for bytes whose progress cannot be seen. */
  expect(bytes: number): void
  /** Gives time for bytes that have come. It cannot be saved up, so a stall is noticed however fast the start was. */
  received(bytes: number): void
  /** Gives time for bytes that the socket has taken. It can be saved up within the limit for the silence of an upload. */
  sent(bytes: number): void
}

export class TimedRequests {
  readonly #patienceMs: number
  readonly #tooSlow: string
  readonly #running = new Set<AbortController>()
  readonly #waiting: PromiseWithResolvers<void>[] = []
  #freeLanes: number
  #uploadSilenceMs: number
  #succeededAt = Number.NEGATIVE_INFINITY
  #isClosed = false

  /** `lanes`: how many run at once. `tooSlow`: the message for one that is given up. */
  constructor(lanes: number, patienceMs: number, tooSlow: string) {
    this.#freeLanes = lanes
    this.#patienceMs = patienceMs
    this.#uploadSilenceMs = patienceMs
    this.#tooSlow = tooSlow
  }

  /** The time begins when the request has a lane. */
  async run<Result>(work: (deadline: Deadline) => Promise<Result>): Promise<Result> {
    if (this.#freeLanes > 0) this.#freeLanes--
    else await this.#turn()
    try {
      if (this.#isClosed) throw closed()
      return await this.#timed(work)
    } finally {
      const next = this.#waiting.shift()
      if (next) next.resolve()
      else this.#freeLanes++
    }
  }

  /** Fails the requests that wait for a lane. Each of them would take as long again to find out the same. */
  failWaiting(error: StoreUnavailable): void {
    for (const { reject } of this.#waiting.splice(0)) reject(error)
  }

  close(): void {
    this.#isClosed = true
    for (const request of this.#running) request.abort(closed())
  }

  #turn(): Promise<void> {
    const turn = Promise.withResolvers<void>()
    this.#waiting.push(turn)
    return turn.promise
  }

  async #timed<Result>(work: (deadline: Deadline) => Promise<Result>): Promise<Result> {
    const request = new AbortController()
    const { signal } = request
    const givenUp = new Promise<never>((_, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason))
    })
    const silenceMs = this.#uploadSilenceMs
    let end = performance.now() + this.#patienceMs
    let sentAt: number | undefined
    let sentBytes = 0
    let longestSilenceMs = 0
    const watch = setInterval(() => {
      const now = performance.now()
      const silentMs = now - (sentAt ?? now)
      longestSilenceMs = Math.max(longestSilenceMs, silentMs)
      if (now < end && silentMs < silenceMs) return
      if (now < end && this.#succeededAt > sentAt!) this.#uploadSilenceMs = 2 * silenceMs
      const error = new StoreUnavailable(this.#tooSlow)
      this.failWaiting(error)
      request.abort(error)
    }, this.#patienceMs / 20)
    const expect = (bytes: number): void => {
      end += bytes / SLOWEST_BYTES_PER_MS
    }
    const received = (bytes: number): void => {
      end = Math.min(end + bytes / SLOWEST_BYTES_PER_MS, performance.now() + this.#patienceMs)
      sentAt = undefined
    }
    const sent = (bytes: number): void => {
      expect(bytes)
      sentAt = performance.now()
      sentBytes += bytes
    }
    this.#running.add(request)
    try {
      const result = await Promise.race([givenUp, work({ signal, expect, received, sent })])
      this.#succeededAt = performance.now()
      // Only an upload that could have been silent for so long shows that the link has become faster.
      if (sentBytes / SLOWEST_BYTES_PER_MS > silenceMs && longestSilenceMs < silenceMs / 4)
        this.#uploadSilenceMs = Math.max(this.#patienceMs, silenceMs / 2)
      return result
    } finally {
      clearInterval(watch)
      this.#running.delete(request)
    }
  }
}

const closed = (): StoreUnavailable => new StoreUnavailable('it has been closed')
