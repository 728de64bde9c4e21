// This peer's own gossip fact. Each change is published, with a rate limit.

import { type BootId, compareIds, type PeerId } from '../ids.ts'
import type { LogCopy } from '../log-types.ts'
import type { MembershipEnv } from './env.ts'
import { isSane, outrank, renew, sameDescription } from './facts.ts'
import { MAX_RELAYED, SELF_PUBLISH_GAP_MS } from './settings.ts'
import type { AttachedEntry, Fact, PeerDescription, RelayedPeer } from './types.ts'
import type { MembershipView } from './view.ts'

export class OwnFact {
  readonly #env: MembershipEnv
  readonly #view: MembershipView
  #publishAt = 0
  #publishedAt = Number.NEGATIVE_INFINITY

  constructor(env: MembershipEnv, view: MembershipView) {
    this.#env = env
    this.#view = view
  }

  get hasLeft(): boolean {
    return this.#view.self.liveness === 'left'
  }

  describe(description: PeerDescription): void {
    const own = this.#view.self
    if (!sameDescription(description, own.description)) this.#change({ ...renew(own), description })
  }

  /** Not published: the load is piggybacked on pings and pongs, and placement does its own counting. */
  load(load: number): void {
    const own = this.#view.self
    if (load !== own.load) this.#view.setSelf({ ...own, load })
  }

  /** Live peers to which this one has no working link. */
  unreached(peers: readonly PeerId[]): void {
    if (this.hasLeft) return
    const { unreached: reported = [], ...own } = renew(this.#view.self)
    if (peers.join() !== reported.join()) this.#change(peers.length > 0 ? { ...own, unreached: peers } : own)
  }

  /** Over the limit, lists the peers whose IDs follow this one's, so the two ends of a link do not both omit it. */
  relayed(links: readonly RelayedPeer[]): void {
    if (this.hasLeft) return
    const { relayed: _, ...own } = renew(this.#view.self)
    const isBefore = ({ peer }: RelayedPeer): number => Number(compareIds(peer, own.peer) < 0)
    const sorted = links.toSorted((a, b) => isBefore(a) - isBefore(b) || compareIds(a.peer, b.peer))
    this.#change(links.length > 0 ? { ...own, relayed: sorted.slice(0, MAX_RELAYED) } : own)
  }

  behind(copies: readonly LogCopy[]): void {
    if (this.hasLeft) return
    const { behind: _, ...own } = renew(this.#view.self)
    this.#change(copies.length > 0 ? { ...own, behind: copies } : own)
  }

  attached(entries: readonly AttachedEntry[]): void {
    const { attached: listed = [], ...own } = renew(this.#view.self)
    if (this.hasLeft || JSON.stringify(entries) === JSON.stringify(listed)) return
    this.#change(entries.length > 0 ? { ...own, attached: entries } : own)
  }

  leave(): void {
    const own = this.#view.self
    this.#change({ ...own, liveness: 'left', by: own.peer })
    this.publish() // Not later: the process may end now.
  }

  reboot(boot: BootId, startedAt: number): void {
    const own = this.#view.self
    if (boot === own.boot) return
    const later = Math.max(startedAt, own.startedAt + 1) // The wall clock may have gone back meanwhile.
    const fact: Fact = { ...own, boot, startedAt: later, incarnation: 0, liveness: 'alive', by: own.peer }
    if (isSane(fact)) this.#change(fact)
  }

  /** Refutes a fact about this peer that would supersede its own [self-is-alive]. */
  refute(fact: Fact): void {
    const own = this.#view.self
    const answer = this.hasLeft ? undefined : outrank(own, fact)
    if (answer === undefined) return
    // A false suspicion suggests that this peer is slow.
    if (fact.boot === own.boot && fact.liveness !== 'alive') this.#env.health.worse()
    const { settings, random } = this.#env
    const isStale = fact.boot === own.boot && this.#isBackFromCut(fact.by)
    this.#change(answer, isStale ? settings.suspicionMinMs * 0.4 * (1 + random()) : 0)
  }

  /**
   * A peer that returns from a partition accuses all others at once. Pongs and views refute that, so the gossiped
   * refutations can have jitter, within the suspicion time-out.
   */
  #isBackFromCut(accuser: PeerId): boolean {
    const { table } = this.#view
    return table.fact(accuser)?.liveness === 'dead' && 2 * table.liveCount > table.members().length
  }

  publish(): void {
    this.#publishAt = Number.POSITIVE_INFINITY
    this.#publishedAt = this.#env.now
    this.#env.emit({ type: 'publish', facts: [this.#view.self] })
  }

  publishAt(time: number): void {
    this.#publishAt = time
  }

  nextAt(): number {
    return this.#publishAt
  }

  tick(): void {
    if (this.#publishAt <= this.#env.now) this.publish()
  }

  #change(fact: Fact, delayMs = 0): void {
    this.#view.setSelf(fact)
    const earliest = Math.max(this.#publishedAt + SELF_PUBLISH_GAP_MS, this.#env.now + delayMs)
    if (this.#env.now >= earliest) this.publish()
    else this.#publishAt = Math.min(this.#publishAt, earliest)
  }
}
