// Gives all types of a run's app a placement key, and keeps changing it, also in the midst of the run's faults. The mesh knows a
// key only from the hosts' capabilities. So a change is put into those, as if each host had started with another class.

import type { Capabilities, Capability } from '../mesh/capabilities.ts'
import { type PeerId, typeOfActor } from '../mesh/ids.ts'
import { companionsOf } from '../mesh/registry/placement-keys.ts'
import { hasOlderHost } from '../mesh/registry/rekeying.ts'
import { sizeOf } from '../mesh/registry/shard-table.ts'
import type { RegistryState } from '../mesh/registry/types.ts'
import { isReserved } from '../node/kernel/type/reserved.ts'
import type { Runtime } from '../node/runtime.ts'
import type { SimMesh } from '../testnet/in-process/mesh.ts'
import { seededRandom } from '../testnet/random.ts'

/** Most of them occur in the names of the runs, so that several names share a key. Undefined: no key. */
const SEPARATORS = [undefined, ':', 'a', 't', '1', 'r']
const MOST_CHANGES = 4
/** The head may have given up a pause, and rests for a minute then. */
const SETTLE_MS = 180_000

const takesKey = (type: string, { layout, options }: Capability): boolean =>
  !isReserved(type) && layout === 'hashed' && !options.isolated && options.placement === undefined

export class KeyChanges {
  hasChanged = false
  readonly #mesh: SimMesh
  readonly #random: () => number
  readonly #count: (kind: string) => void
  /** The objects that the peers' protocols have. */
  readonly #offered = new Map<PeerId, Record<string, Capability>>()
  #separator: string | undefined
  #changesLeft: number

  constructor(mesh: SimMesh, seed: number, count: (kind: string) => void) {
    this.#mesh = mesh
    this.#random = seededRandom(seed ^ 0x6b6579)
    this.#count = count
    this.#separator = this.#another()
    this.#changesLeft = Math.floor(this.#random() * (MOST_CHANGES + 1))
    this.#changeSoon()
  }

  offer(id: PeerId, own: Capabilities): Capabilities {
    const offered = { ...own }
    this.#offered.set(id, offered)
    this.#update(offered)
    return offered
  }

  #another(): string | undefined {
    const others = SEPARATORS.filter((each) => each !== this.#separator || this.#offered.size === 0)
    return others[Math.floor(this.#random() * others.length)]
  }

  #update(offered: Record<string, Capability>): void {
    for (const [type, { keySeparator: _, ...capability }] of Object.entries(offered))
      if (takesKey(type, capability))
        offered[type] = { ...capability, ...(this.#separator && { keySeparator: this.#separator }) }
  }

  #changeSoon(): void {
    this.#mesh.clock.set(200 + this.#random() ** 2 * 4000, () => {
      if (this.#changesLeft-- <= 0) return
      const seen = this.#mesh.peers.values().next().value?.driver.registry
      this.#count(seen && this.#isInForce(seen) ? 'change of a key' : 'change of a pending key')
      this.hasChanged = true
      this.#separator = this.#another()
      for (const offered of this.#offered.values()) this.#update(offered)
      // A new description makes a peer repeat its admission.
      for (const { driver } of this.#mesh.peers.values())
        driver.describe({ labels: { key: `${this.#separator}` } })
      this.#changeSoon()
    })
  }

  /** Waits until the last key is in force, each group is on one host, and each shard's count is right. */
  async settle(runtime: () => Runtime): Promise<void> {
    this.#changesLeft = 0
    const registry = (): RegistryState => runtime().parts.mesh.registry!
    await this.#mesh.until('the last key is in force', () => this.#isInForce(registry()), SETTLE_MS)
    await this.#mesh.until('each group is on one host', () => areTogether(registry()), SETTLE_MS)
    let wrong = ''
    for (let tries = 0; tries < 20; tries++) {
      const all = { prefix: '', after: '', limit: 1000 }
      const { actors } = await this.#mesh.await(runtime().directory.listComplete(all))
      const { shards } = registry()
      const listed = Map.groupBy(actors, ({ key }) => shards.keyOf(key))
      wrong = [...shards.values()]
        .filter(({ key }) => shards.types.get(typeOfActor(key))?.firstEpoch !== undefined)
        .filter(
          (shard) =>
            shard.census?.estimate !== undefined || sizeOf(shard) !== (listed.get(shard.key)?.length ?? 0),
        )
        .map(
          ({ key, census }) =>
            `${key} has ${listed.get(key)?.length ?? 0} actors, and ${JSON.stringify(census)}`,
        )
        .join('; ')
      if (wrong === '') return
      await this.#mesh.clock.run(1000, () => false)
    }
    this.#mesh.failures.push(wrong)
  }

  #isInForce(registry: RegistryState): boolean {
    const { shards, peers, boots } = registry
    return peers
      .values()
      .filter(({ boot, canHost }) => canHost && boots.get(boot)?.status === 'live')
      .flatMap(({ capabilities = {} }) => Object.entries(capabilities))
      .every(([type, capability]) => {
        const known = shards.types.get(type)
        if (!takesKey(type, capability) || hasOlderHost(registry, type)) return true // [switch-needs-able-hosts]
        return known?.keySeparator === this.#separator && !known?.rekeying
      })
  }
}

/** Hosts with different versions of a class may keep a group apart, because a move would migrate states. */
function areTogether({ shards, peers }: RegistryState): boolean {
  const versions = peers
    .values()
    .map(({ capabilities = {} }) => Object.values(capabilities).map(({ version }) => version))
  if (new Set(versions.map(String)).size > 1) return true
  return shards
    .values()
    .every(({ key, owner }) =>
      companionsOf(shards, key).every((other) => (shards.get(other)?.owner ?? owner) === owner),
    )
}
