// Checks a shard a few seconds after its arrival. By then it runs steadily, so its crash count is reset. A dedicated shard
// has had its first call by then, so it is vacated if it has no actor.

import { isFreed, isTombstone } from '../../../checkpoint/records/records.ts'
import { type ActorKey, isHashed, typeOfActor } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'
import { Debounce } from '../../ports/timing.ts'
import { STEADY_MS } from '../activation/shared/health.ts'
import { Forgetting } from '../storage/compaction/forgetting.ts'
import { EXPIRY_LOOK_MS, isExpired } from '../storage/read/passive.ts'
import { isReserved } from '../type/reserved.ts'
import type { HostParts, Resident } from './residents.ts'

const LOOK_MS = STEADY_MS / 4

export class ShardChecks {
  readonly #init: HostParts
  readonly #soon: Debounce
  readonly #later: Debounce
  #arrivals = new Map<ActorKey, { readonly epoch: number; readonly at: number }>()
  /** The dedicated shards whose registry entry matches their log. The key is the entry, so any change causes a new check. */
  readonly #checked = new WeakMap<ShardEntry, { readonly endedAt?: number | undefined }>()
  #isWorking = false

  constructor(init: HostParts) {
    this.#init = init
    this.#soon = new Debounce(init.clock, LOOK_MS, () => this.look())
    this.#later = new Debounce(init.clock, EXPIRY_LOOK_MS, () => this.look())
  }

  /** The registry has changed. */
  look(): void {
    const { residents, clock } = this.#init
    const running = residents.running()
    const open = running.filter((shard) => shard.crashes || this.#isUnchecked(shard))
    const arrivalOf = ({ key, epoch }: ShardEntry) => {
      const known = this.#arrivals.get(key)
      return known?.epoch === epoch ? known : { epoch, at: clock.now() }
    }
    this.#arrivals = new Map(open.map((shard) => [shard.key, arrivalOf(shard)]))
    if (open.length > 0) this.#soon.ask()
    if (running.some(({ vacancy }) => vacancy)) this.#later.ask()
    const due = open.filter((shard) => clock.now() - arrivalOf(shard).at >= STEADY_MS)
    if (due.length > 0 && !this.#isWorking) void this.#check(due)
  }

  stop(): void {
    this.#soon.stop()
    this.#later.stop()
  }

  #isUnchecked(shard: ShardEntry): boolean {
    if (isHashed(shard.key) || isReserved(typeOfActor(shard.key))) return false
    const checked = this.#checked.get(shard)
    return checked === undefined || isExpired(checked, this.#init.clock.wall())
  }

  async #check(due: readonly ShardEntry[]): Promise<void> {
    const { mesh, boot, residents } = this.#init
    const shards = due.flatMap(({ key: shard, epoch, crashes }) => (crashes ? { shard, epoch } : []))
    const unchecked = due.filter((shard) => this.#isUnchecked(shard))
    for (const { key } of due) this.#arrivals.delete(key) // If a check fails, the shard is due again after `STEADY_MS`.
    this.#isWorking = true
    await Promise.allSettled([
      shards.length > 0 && mesh.command({ kind: 'steady', boot, shards }),
      ...unchecked.map(({ key }) => residents.with(key, (resident) => this.#vacate(resident))),
    ])
    this.#isWorking = false
  }

  /** Tells the registry if a dedicated shard has no actor, which frees its resources [vacant-shard-holds-nothing]. */
  async #vacate({ key, shard, last, written, activation }: Resident): Promise<void> {
    const { reports, clock } = this.#init
    if (last !== undefined && !isTombstone(last)) return void this.#checked.set(shard, {})
    if (activation !== undefined) return // An actor may be starting.
    const deletion = { endedAt: isFreed(last) ? last?.endedAt : undefined }
    if (last === undefined) await reports.occupy(shard, 'nothing')
    else if (isExpired(deletion, clock.wall())) {
      const forgetting = new Forgetting(this.#init)
      forgetting.add(key, must(written, 'the chain of a tombstone'))
      await reports.occupy(shard, 'nothing', () => forgetting.deletions())
    } else if (shard.vacancy === undefined) await reports.occupy(shard, 'tombstone')
    else this.#checked.set(shard, deletion)
  }
}
