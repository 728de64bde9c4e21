// What the registry hears about the members of the shards here: how many there are, and which of them need an entry of
// their own. No call waits for a count.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { groupAt, MAX_KNOWN } from '../../../mesh/registry/shards.ts'
import type { ActorEntry, Births, RegistryState, ShardMember } from '../../../mesh/registry/types.ts'
import { Batches } from '../../command-batches.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports.ts'
import { Debounce } from '../../timing.ts'

/** A shard whose entry names all its members is reported at once. For others, one command in this time is enough. */
const COUNT_MS = 1000
const GATHER_MS = 2

type Details = Pick<ShardMember, 'init' | 'version' | 'wasLost'>

interface Count {
  readonly actor: ActorKey
  births: Births
  readonly known: Pick<ShardMember, 'actor' | 'incarnation'>[]
}

export const asMember = (
  { actors, forgotten }: RegistryState,
  { key: actor, incarnation, epoch }: ActorEntry,
  details: Details = {},
): ShardMember => ({
  actor,
  incarnation,
  epoch,
  shardEpoch: actors.get(actors.shardOf(actor))!.epoch,
  asOf: forgotten.next.incarnation,
  ...details,
})

export class ShardMembers {
  readonly #mesh: MeshHandle
  readonly #detaching: Batches<null, ShardMember>
  /** By shard. */
  readonly #births = new Map<ActorKey, Births>()
  #untold = new Map<ActorKey, Count>()
  readonly #tell: Debounce
  #isTelling = false
  #stopped = false

  constructor({ mesh, clock }: { readonly mesh: MeshHandle; readonly clock: Clock }) {
    this.#mesh = mesh
    this.#detaching = new Batches(
      clock,
      async (_, actors) => void (await mesh.command({ kind: 'detach', actors })),
      GATHER_MS,
    )
    this.#tell = new Debounce(clock, COUNT_MS, () => void this.#report())
  }

  /** The shard in which the actor lives here; undefined if it has an entry of its own, or has left. */
  shardOf(entry: ActorEntry): ActorEntry | undefined {
    const group = groupAt(this.#mesh.registry, entry)
    return group?.census && group
  }

  /** Resolves when the actor has an entry of its own, or has left. Rejects if there is no head. */
  async detach(entry: ActorEntry, details: Details): Promise<void> {
    if (this.shardOf(entry)) await this.#detaching.add(null, asMember(this.#mesh.registry!, entry, details))
  }

  /** The log of a new actor has its first record, which is not taken yet. */
  born(entry: ActorEntry, log: ActorLog): void {
    const shard = this.shardOf(entry)
    if (shard === undefined) return
    const [epoch, before] = this.#births.get(shard.key) ?? []
    const births: Births = [shard.epoch, epoch === shard.epoch ? before! + 1 : 1]
    this.#births.set(shard.key, births)
    log.birth = births
    log.onceDurable(
      log.sequence,
      () => this.#count(shard, entry, births),
      () => {},
    )
  }

  stop(): void {
    this.#stopped = true
    this.#tell.stop()
    this.#detaching.stop()
  }

  #count({ key, census }: ActorEntry, { key: actor, incarnation }: ActorEntry, births: Births): void {
    const count = this.#untold.get(key) ?? { actor: key, births, known: [] }
    if (births[0] > count.births[0] || births[1] > count.births[1]) count.births = births
    this.#untold.set(key, count)
    const isNamed = census!.known.length + count.known.length < MAX_KNOWN
    if (isNamed) count.known.push({ actor, incarnation })
    if (isNamed && !census!.known.includes(actor)) void this.#report()
    else if (!this.#stopped) this.#tell.ask()
  }

  async #report(): Promise<void> {
    if (this.#isTelling || this.#untold.size === 0) return
    const told = this.#untold
    this.#untold = new Map()
    this.#isTelling = true
    let isUrgent = false
    try {
      await this.#mesh.command({ kind: 'counted', actors: [...told.values()] })
      isUrgent = [...this.#untold.values()].some(({ known }) => known.length > 0)
    } catch {
      this.#untold = new Map([...told, ...this.#untold]) // no head at present
    }
    this.#isTelling = false
    if (this.#stopped || this.#untold.size === 0) return
    if (isUrgent) void this.#report()
    else this.#tell.ask()
  }
}
