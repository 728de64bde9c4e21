// The clock that stamps blocks and commands (Kulkarni and others, "Logical Physical Clocks", 2014). Ada sends Bob five coins,
// and Bob's machine is 300 ms behind:
//
//     Ada's host, 12:00:00.500    writes "-5, send to Bob", stamped .500
//                                 sends the call; its frame says .501
//     Bob's host, 12:00:00.201    writes "+5", stamped .501 and not .201
//
// So there is no stamp up to which the journals have Bob's coins without Ada's loss. That holds for any chain of causes,
// which makes every stamp a consistent cut of the mesh, and nobody has to pause for it.
//
// - [stamps-follow-causes] A stamp is at least that of every frame which this peer has received, every command that
//   it has applied, and every block that it has inventoried. Each frame and command carries its sender's.
// - [only-hosts-move-stamps] Other peers can move the clock ahead only as far as an honest clock may be wrong. Otherwise a
//   caller could use up all stamps.

import { aheadAfter, STEP_BACK_MS } from '../../mesh/registry/stamps.ts'
import type { ClockStep } from '../../mesh/registry/types.ts'

/** What this peer has applied of the registry. */
interface AppliedRegistry {
  stamp(): number
  steps(): readonly ClockStep[]
}

/** The tolerance of mesh/membership/clocks.ts. */
const STRANGER_AHEAD_MS = 10_000

export class HybridClock {
  #wall: () => number
  readonly #registry: AppliedRegistry
  #latest = 0

  /** `wall`: the time that actors go by. */
  constructor(wall: () => number, registry: AppliedRegistry) {
    this.#wall = wall
    this.#registry = registry
  }

  /** The actors of a test mesh have a clock of their own. */
  follow(wall: () => number): void {
    this.#wall = wall
  }

  /** The present stamp. It never falls. */
  read(): number {
    this.#latest = Math.max(this.#latest, this.#registry.stamp(), this.#byWall())
    return this.#latest
  }

  /** Returns a stamp that this peer will never give again. */
  pass(): number {
    const stamp = this.read()
    this.#latest++
    return stamp
  }

  /** [stamps-follow-causes], [only-hosts-move-stamps] */
  witness(stamp: number, isTrusted = true): void {
    if (stamp <= this.#latest) return
    const most = isTrusted ? stamp : this.#byWall() + STRANGER_AHEAD_MS
    this.#latest = Math.max(this.#latest, Math.min(stamp, most))
  }

  /** How far the stamps are ahead of the time, if the time was set back and the registry does not say so yet. */
  get unrecordedAheadMs(): number | undefined {
    const aheadMs = this.read() - Math.round(this.#wall())
    return aheadMs > aheadAfter(this.#registry.steps()) + STEP_BACK_MS ? aheadMs : undefined
  }

  #byWall(): number {
    return Math.round(this.#wall()) + aheadAfter(this.#registry.steps())
  }
}
