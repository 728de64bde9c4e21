// Live hosts without working links to most of their keepers. Their writes are not acknowledged, and their reads not
// confirmed. The head reaches those keepers, so it can recover the actors of such a host as if its process had ended.

import { type BootId, type PeerId, peerOfBoot } from '../ids.ts'
import type { Parts } from '../parts.ts'
import { majority } from '../quorum.ts'
import { journalsOf } from '../registry/recover.ts'
import type { JournalEntry, RegistryState } from '../registry/types.ts'

/** After a cut, links return one after the other, and the first of them lets a host start again. */
const PATIENCE_MS = 500
/**
 * A verdict holds for this long, although the links of a lossy host come and go. The seals are sent at once, so a
 * recovery that was dropped before their answers would leave its actors with a journal that takes nothing.
 */
const VERDICT_MS = 500

export class CutOffHosts {
  readonly #parts: Parts
  readonly #since = new Map<BootId, number>()
  readonly #judgedAt = new Map<BootId, number>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  reset(): void {
    this.#since.clear()
    this.#judgedAt.clear()
  }

  /** The host has been cut off for a moment, and at least one of its actors has a better home elsewhere. */
  has(state: RegistryState, boot: BootId): boolean {
    const { now } = this.#parts.env
    for (const [each, at] of this.#judgedAt) if (now - at >= VERDICT_MS) this.#judgedAt.delete(each)
    if (this.#isCutOff(state, boot)) this.#judgedAt.set(boot, now)
    return this.#judgedAt.has(boot)
  }

  #isCutOff(state: RegistryState, boot: BootId): boolean {
    const { env, plan } = this.#parts
    if (!journalsOf(state, boot).some((journal) => this.#isOutOfReach(peerOfBoot(boot), journal))) {
      this.#since.delete(boot)
      return false
    }
    const since = this.#since.get(boot) ?? env.now
    this.#since.set(boot, since)
    if (env.now - since < PATIENCE_MS) return false
    const homes = plan.homes(state)
    return [...state.actors.values()].some(
      (actor) => actor.home === boot && homes.betterFor(actor) !== undefined,
    )
  }

  /**
   * It has lost most links, the head's among them, and probes through its last ones fail, too. These links may never
   * count as bad, and yet be too slow for a hand-over. A host whose last links work gets time to finish its calls.
   */
  #isLossy(host: PeerId): boolean {
    const { env, membership } = this.#parts
    const reach = membership.reach()
    const member = membership.get(host)
    if (!member || !reach.isCutOff(host) || !reach.areApart(env.self, host)) return false
    return member.liveness === 'suspect' || env.now - member.since < env.settings.membership.suspicionMaxMs
  }

  /** A host with a bad network suspects its keepers. That must not stop its recovery while they answer the head. */
  #lives(keeper: PeerId): boolean {
    const { membership } = this.#parts
    const member = membership.get(keeper)
    return member?.liveness === 'alive' || (member?.liveness === 'suspect' && membership.asks(member.boot))
  }

  #isOutOfReach(host: PeerId, { keepers, status }: JournalEntry): boolean {
    const { env, membership } = this.#parts
    const reach = membership.reach()
    if (status.kind !== 'open' || !reach.isAnybodyApart) return false
    const needed = majority(keepers.length)
    const live = keepers.filter(({ peer }) => this.#lives(peer))
    const sealing = live.filter(
      ({ peer }) => peer !== host && env.reaches(peer) && !reach.areApart(env.self, peer),
    )
    if (this.#isLossy(host) && sealing.length >= needed) return true
    const linked = keepers.filter(({ peer }) => !membership.isGone(peer) && !reach.areApart(host, peer))
    return linked.length < needed && live.length >= needed && live.some(({ peer }) => env.reaches(peer))
  }
}
