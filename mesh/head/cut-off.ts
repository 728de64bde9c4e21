// Finds running hosts that cannot reach a majority of a journal's replicas. They can neither commit writes nor confirm
// reads. If the head reaches those replicas, it recovers the host's shards as if the process had crashed.

import { type BootId, type PeerId, peerOfBoot } from '../ids.ts'
import type { MeshParts } from '../parts.ts'
import { majority } from '../quorum.ts'
import { openJournalsOf } from '../registry/recover.ts'
import type { JournalEntry, RegistryState } from '../registry/types.ts'

/** When a partition heals, links return one by one. Without this delay, a host would be fenced just after its first. */
const PATIENCE_MS = 500

export class CutOffHosts {
  readonly #parts: MeshParts
  readonly #since = new Map<BootId, number>()

  constructor(parts: MeshParts) {
    this.#parts = parts
  }

  reset(): void {
    this.#since.clear()
  }

  /** The host has lacked a quorum for {@link PATIENCE_MS}, and another peer could run at least one of its shards. */
  has(state: RegistryState, boot: BootId): boolean {
    const { env, plan } = this.#parts
    if (!openJournalsOf(state, boot).some((journal) => this.#lacksQuorum(peerOfBoot(boot), journal))) {
      this.#since.delete(boot)
      return false
    }
    const since = this.#since.get(boot) ?? env.now
    this.#since.set(boot, since)
    if (env.now - since < PATIENCE_MS) return false
    const owners = plan.owners(state)
    return [...state.shards.values()].some(
      (shard) => shard.owner === boot && owners.betterFor(shard) !== undefined,
    )
  }

  /** The host cannot write this journal, and the head could seal it. */
  #lacksQuorum(host: PeerId, { replicas }: JournalEntry): boolean {
    const { membership } = this.#parts
    const reach = membership.reach()
    if (!reach.isAnybodyApart) return false
    const needed = majority(replicas.length)
    const verdicts = replicas.map(({ peer: id }) => ({ id, ...membership.verdict(id) }))
    // A partitioned host suspects its replicas, so those that answer the head count although they are not stable.
    const up = verdicts.filter(({ isStable, link }) => isStable || link === 'good')
    const direct = up.filter(({ link }) => link !== 'down')
    // A degraded host normally hands its shards over. If probes over its last links fail too, that may never finish.
    const owner = membership.verdict(host)
    if (owner.peer === 'degraded' && owner.link === 'down' && !owner.isStable && direct.length >= needed)
      return true
    const lost = verdicts.filter(({ id, peer }) => peer === 'down' || reach.areApart(host, id))
    return verdicts.length - lost.length < needed && up.length >= needed && direct.length > 0
  }
}
