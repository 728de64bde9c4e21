// Daemons: actors of which every eligible peer has its own. A daemon's name is the peer's ID, and it lives only there.
//
// - [daemon-is-pinned] A daemon's options in the registry pin it to the peer in its name. While that peer is away, the
//   daemon waits.
// - [boot-creates-daemons] Once a boot is admitted, it creates the missing daemons of its peer. A stopped daemon stays
//   stopped. A deleted one is created again.

import { type BootId, nameOfActor, typeOfActor } from '../../mesh/ids.ts'
import { hasKey, hasLabels } from '../../mesh/placement/candidates.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import { ActorDiedError, BadInputError } from '../api/errors.ts'
import type { MeshHandle } from '../driver/mesh-handle.ts'
import type { Clock } from '../ports.ts'
import { Backoff } from '../timing.ts'
import type { TypeInfo } from './type/type-info.ts'

const PAUSE_FIRST_MS = 100
const PAUSE_MOST_MS = 5000

/** Peers with a daemon of that type in the registry, including those that are away. */
export const daemonsIn = (registry: RegistryState | undefined, type: string): string[] =>
  [...(registry?.shards.values() ?? [])]
    .filter(
      ({ key, options, vacancy }) =>
        typeOfActor(key) === type && options.placement?.peer !== undefined && !vacancy,
    )
    .map(({ key }) => nameOfActor(key))

export interface DaemonsInit {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly types: readonly TypeInfo[]
  /** Makes one attempt. */
  readonly create: (type: TypeInfo, name: string) => Promise<void>
  readonly closed: () => boolean
}

export class Daemons {
  readonly #init: DaemonsInit
  readonly #types: readonly TypeInfo[]
  /** The boot that has created its daemons, or is creating them. */
  #boot: BootId | undefined

  constructor(init: DaemonsInit) {
    this.#init = init
    this.#types = init.types.filter(({ daemon }) => daemon)
  }

  registryChanged(): void {
    const { mesh } = this.#init
    if (this.#types.length === 0 || this.#boot === mesh.boot || !mesh.admitted) return
    this.#boot = mesh.boot
    for (const type of this.#types) void this.#make(type, mesh.boot)
  }

  async #make(type: TypeInfo, boot: BootId): Promise<void> {
    const { mesh, clock, closed, create } = this.#init
    const pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS)
    while (!closed() && mesh.boot === boot && this.#isWanted(type)) {
      try {
        return await create(type, mesh.self)
      } catch (error) {
        // It exists, was stopped, or its constructor throws.
        if (error instanceof BadInputError || error instanceof ActorDiedError) return
      }
      await new Promise<void>((resolve) => clock.setTimer(pause.next(), resolve))
    }
  }

  /** [boot-creates-daemons] */
  #isWanted({ options }: TypeInfo): boolean {
    const { mesh } = this.#init
    const self = mesh.registry?.peers.get(mesh.self)
    if (self === undefined) return false
    const isAble = self.canHost && hasKey(self, mesh.registry?.keyId)
    return isAble && !self.leaving && hasLabels(self.labels, options.labels)
  }
}
