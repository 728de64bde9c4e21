// The memory that the large trails of one host share.
//
// A round of a parameter server holds the weights and all gradients, so a trail has to be as large as the machine allows. But
// ten exports that only page through gigabytes have trails too, although they will never store a line.
//
// - [trails-are-bounded] Beyond `OWN_TRAIL_BYTES` each, the trails of running work have `limits.trailBytes` together. When that is
//   used up, the trail with the most unsaved answers drops those. That costs its run nothing, unless a write follows.

/** A trail of up to this size needs no shared room, so other work cannot take its room away. */
export const OWN_TRAIL_BYTES = 16 * 1024 * 1024

export interface LargeTrail {
  /** With the saved lines, which the actor's log keeps in memory. */
  readonly bytes: number
  readonly unsavedBytes: number
  readonly isRunning: boolean
  /** Drops the unsaved answers, because all trails have more than `mostBytes`. */
  giveWay(mostBytes: number): void
}

export class TrailRoom {
  readonly #mostBytes: number
  /** Weak, because nothing reports the end of a run whose actor has left, and its lines must not stay in memory. */
  #trails: WeakRef<LargeTrail>[] = []

  constructor(mostBytes: number) {
    this.#mostBytes = Math.max(mostBytes, OWN_TRAIL_BYTES)
  }

  /** Call it whenever a trail of more than {@link OWN_TRAIL_BYTES} has grown. */
  grew(trail: LargeTrail): void {
    if (!trail.isRunning) return
    this.#trails = this.#trails.filter((each) => each.deref()?.isRunning)
    if (!this.#trails.some((each) => each.deref() === trail)) this.#trails.push(new WeakRef(trail))
    const trails = this.#trails.flatMap((each) => each.deref() ?? [])
    const isFull = (): boolean => trails.reduce((sum, { bytes }) => sum + bytes, 0) > this.#mostBytes
    if (!isFull()) return
    for (const each of trails.toSorted((a, b) => b.unsavedBytes - a.unsavedBytes)) {
      each.giveWay(this.#mostBytes)
      if (each === trail || !isFull()) return
    }
  }
}
