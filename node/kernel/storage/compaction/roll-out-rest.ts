// Says when the search for garbage in cold segments waits for the end of a deployment.
//
// A new boot knows no weights, so it would weigh every cold segment of its first shards, and merge the small ones that each stop
// leaves behind. That falls into its first seconds, when its code is slow and a replica is away, and the next stop adds more.
//
// - [compaction-rests-in-roll-out] While calls arrive, cold segments are neither weighed nor compacted within `restartGraceMs` of a
//   host's planned stop. Erasures, new placement keys and a disk that is short of space do not wait. Nor do recent journals,
//   whose lost replicas are replaced only once they are cold segments.

import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'

/** Hosts may stop all the time, as scripts do. Garbage must not pile up for as long. */
export const MOST_ROLL_OUT_MS = 5 * 60_000

export class RollOutRest {
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  /** When the present series of stops began, and when it is over unless another host stops. */
  #since = Number.NEGATIVE_INFINITY
  #until = Number.NEGATIVE_INFINITY

  constructor(mesh: MeshHandle, clock: Clock) {
    this.#mesh = mesh
    this.#clock = clock
  }

  /** The registry has changed. */
  look(): void {
    const { registry } = this.#mesh
    const isStopping = registry?.peers
      .values()
      .some(({ canHost, leaving, boot }) => canHost && leaving && registry.boots.get(boot)?.status === 'live')
    if (!isStopping) return
    const now = this.#clock.now()
    if (now >= this.#until) this.#since = now
    this.#until = now + this.#mesh.settings.restartGraceMs
  }

  get isOn(): boolean {
    const { background, quota } = this.#mesh
    const isRollOut = this.#clock.now() < Math.min(this.#until, this.#since + MOST_ROLL_OUT_MS)
    return isRollOut && background.hasCalls && !quota.isShort && !quota.isFull
  }
}
