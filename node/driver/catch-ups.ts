// Batches requests to catch up with the registry (mesh/registry/quorum-read.ts). One is in flight at a time.
//
// - [catch-up-is-fresh] A caller only takes the answer to a request that was sent after its call. An earlier one may
//   be older than something that the caller has heard of.

import { MeshError } from '../api/errors.ts'
import type { Clock } from '../ports/ports.ts'

/** Called without an error when the peer has caught up. */
type CatchUpCallback = (error?: unknown) => void

export class CatchUps {
  readonly #clock: Clock
  readonly #ask: () => Promise<unknown>
  readonly #waiting = new Set<CatchUpCallback>()
  #isAsking = false

  /** `ask` has no time limit, and rejects only if no later request can succeed. */
  constructor(clock: Clock, ask: () => Promise<unknown>) {
    this.#clock = clock
    this.#ask = ask
  }

  join(timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const end: CatchUpCallback = (error) => {
        timer.cancel()
        this.#waiting.delete(end)
        if (error === undefined) resolve()
        else reject(error)
      }
      const timer = this.#clock.setTimer(Math.max(0, timeoutMs), () =>
        end(
          new MeshError(
            'MESH_UNAVAILABLE',
            'no head answered in time. Too few peers that keep the registry can be reached: "mesh status" says which to start',
          ),
        ),
      )
      this.#waiting.add(end)
      if (!this.#isAsking) void this.#askForAll()
    })
  }

  async #askForAll(): Promise<void> {
    this.#isAsking = true
    while (this.#waiting.size > 0) {
      const before = [...this.#waiting] // [catch-up-is-fresh]
      const error = await this.#ask().then(
        () => undefined,
        (error: unknown) => error,
      )
      for (const end of before) end(error)
    }
    this.#isAsking = false
  }
}
