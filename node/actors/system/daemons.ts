// Daemons: actors of which every eligible peer has its own. A daemon's name is the peer's ID, and it lives only there.
//
// - [daemon-is-pinned] A daemon's options in the registry pin it to the peer in its name. While that peer is away, the
//   daemon waits.
// - [boot-creates-daemons] Once a boot is admitted, it creates the missing daemons of its peer. A stopped daemon stays
//   stopped. A deleted one is created again.

import { type BootId, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { hasKey, hasLabels } from '../../../mesh/placement/candidates.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { ActorDiedError, BadInputError } from '../../api/errors.ts'
import { Backoff, sleep } from '../../ports/timing.ts'
import type { RuntimeParts } from '../host/runtime-parts.ts'
import type { TypeInfo } from '../type/type-info.ts'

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

export class Daemons {
  readonly #init: RuntimeParts
  readonly #types: readonly TypeInfo[]
  /** Makes one attempt. */
  readonly #create: (type: string) => Promise<void>
  /** The boot that has created its daemons, or is creating them. */
  #boot: BootId | undefined

  constructor(init: RuntimeParts, create: (type: string) => Promise<void>) {
    this.#init = init
    this.#create = create
    this.#types = init.types.all.filter(({ daemon }) => daemon)
  }

  registryChanged(): void {
    const { mesh } = this.#init
    if (this.#types.length === 0 || this.#boot === mesh.boot || !mesh.admitted) return
    if (mesh.registry?.isPaused) return // [paused-mesh-begins-nothing]
    this.#boot = mesh.boot
    for (const type of this.#types) void this.#make(type, mesh.boot)
  }

  async #make(type: TypeInfo, boot: BootId): Promise<void> {
    const { mesh, clock, closed } = this.#init
    const pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS)
    while (!closed() && mesh.boot === boot && this.#isWanted(type)) {
      try {
        return await this.#create(type.name)
      } catch (error) {
        // It exists, was stopped, or its constructor throws.
        if (error instanceof BadInputError || error instanceof ActorDiedError) return
      }
      await sleep(clock, pause.next())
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
