// Causes random faults in a simulated mesh, one at a time. A majority never disappears for good.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { KernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'

export interface TroubleInit {
  readonly mesh: KernelMesh
  readonly random: () => number
  readonly peers: readonly string[]
  /** Peers whose processes never crash, because the test makes its calls from them. */
  readonly callers: readonly string[]
  readonly actors: readonly ActorKey[]
}

export class Trouble {
  readonly #init: TroubleInit
  readonly #down = new Set<string>()
  #cut: string | undefined

  constructor(init: TroubleInit) {
    this.#init = init
  }

  async next(): Promise<void> {
    const { mesh, random, peers, callers, actors } = this.#init
    const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!
    const kind = random()
    const others = peers.filter((name) => !callers.includes(name))
    if (kind < 0.3 && this.#down.size === 0 && this.#cut === undefined) {
      const name = pick(others)
      this.#down.add(name)
      mesh.crash(name)
    } else if (kind < 0.5 && this.#down.size > 0) {
      const [name] = this.#down
      this.#down.delete(name!)
      await mesh.restart(name!)
    } else if (kind < 0.6 && this.#down.size === 0 && this.#cut === undefined) {
      this.#cut = pick(others)
      mesh.abandon(this.#cut)
    } else if (kind < 0.75 && this.#cut !== undefined) {
      this.#cut = undefined
      mesh.network.heal()
    } else if (kind < 0.85) {
      const actor = pick(actors)
      if (mesh.registry.shards.of(actor)) void mesh.move(actor)
    } else {
      const name = pick(peers.filter((each) => !this.#down.has(each) && each !== this.#cut))
      if (kind < 0.95) void mesh.roll(name)
      else if (!callers.includes(name)) mesh.fence(name)
    }
  }

  /** Ends all faults: every peer is back and reaches all others. */
  async end(): Promise<void> {
    const { mesh } = this.#init
    mesh.network.heal()
    await mesh.restart(...this.#down)
    this.#down.clear()
  }
}
