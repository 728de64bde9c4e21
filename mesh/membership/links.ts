// This peer's own links to the others, and how well they work (link-quality.ts). A link that misses a ping is pinged
// again at once, because single pings get lost. Live peers without a working link are reported, so that all peers can
// take that into account (reach.ts).
//
// - [busy-is-no-link-fault] A link is not blamed for the silence of a busy peer. It is not reported while the peer may
//   be busy, and its late pings are forgotten when the peer says that it was. The same holds while either end has a slow
//   transfer with any peer: its pings wait in the same modem.

import type { BootId, PeerId } from '../ids.ts'
import type { MembershipEnv } from './env.ts'
import { LinkQuality } from './link-quality.ts'
import { DEAD_LINK_MS, MAX_UNREACHED, NEVER_REACHED_MS, UNREACHED_MS } from './settings.ts'
import type { MemberTable } from './table.ts'
import type { Fact, RelayedPeer } from './types.ts'

export interface LinksDelegate {
  /** Pings the peer if it is live. */
  ask(peer: PeerId): void
  /** The peer is silent, but its port accepts TCP probes. */
  isThere(peer: PeerId): boolean
  unreached(peers: readonly PeerId[]): void
  relayed(links: readonly RelayedPeer[]): void
}

export class Links {
  readonly #env: MembershipEnv
  readonly #table: MemberTable
  readonly #delegate: LinksDelegate
  /** The quality of each link that has missed a ping recently. */
  readonly #doubtful = new Map<PeerId, LinkQuality>()
  /** The last link to each peer, and when it was made. */
  readonly #linked = new Map<PeerId, { readonly boot: BootId; readonly at: number }>()
  /** The relay of each open link that has one. */
  readonly #relays = new Map<PeerId, PeerId>()
  /** When links ended that had worked until then. */
  readonly #resetAt = new Map<PeerId, number>()
  /** When each link was last found to be bad. */
  readonly #badAt = new Map<PeerId, number>()
  /** When each silent peer last seemed busy, unless it has answered since. */
  readonly #busyAt = new Map<PeerId, number>()
  /** For each live peer with a missing or bad link: the time from which it is reported as unreached. */
  #unreached: ReadonlyMap<PeerId, number> = new Map()

  constructor(env: MembershipEnv, table: MemberTable, delegate: LinksDelegate) {
    this.#env = env
    this.#table = table
    this.#delegate = delegate
  }

  connected(peer: PeerId, boot: BootId, relay?: PeerId): void {
    this.#noteRelay(peer, relay)
    this.#table.connect(peer, boot)
    this.#linked.set(peer, { boot, at: this.#env.now })
    this.#doubtful.get(peer)?.renewed()
    this.askIfDoubtful(peer)
    this.check()
  }

  disconnected(peer: PeerId, boot: BootId): void {
    if (this.answers({ peer, boot })) this.#resetAt.set(peer, this.#env.now)
    this.#table.disconnect(peer, boot)
    if (!this.has(peer)) this.#noteRelay(peer, undefined)
    this.#doubtful.get(peer)?.renewed()
  }

  #noteRelay(to: PeerId, through: PeerId | undefined): void {
    if (this.#relays.get(to) === through) return
    if (through === undefined) this.#relays.delete(to)
    else this.#relays.set(to, through)
    this.#delegate.relayed([...this.#relays].map(([peer, relay]) => ({ peer, relay })))
  }

  has(peer: PeerId): boolean {
    return this.#table.connection(peer) !== undefined
  }

  /** The other live peers with an open connection. */
  reachable(): PeerId[] {
    return this.#table.live().flatMap(({ peer }) => (this.has(peer) ? peer : []))
  }

  /** There is a link to that boot, and its last ping was answered. */
  answers({ peer, boot }: Pick<Fact, 'peer' | 'boot'>): boolean {
    return this.#table.connection(peer) === boot && this.#doubtful.get(peer)?.answers !== false
  }

  /** A working link has just closed, and may reconnect at once. */
  wasReset(peer: PeerId): boolean {
    return this.#env.now - (this.#resetAt.get(peer) ?? Number.NEGATIVE_INFINITY) < UNREACHED_MS
  }

  /** Too many of the peer's pongs are late. */
  isBad(peer: PeerId): boolean {
    return this.#doubtful.get(peer)?.isBad === true
  }

  /** The peer's pongs arrive, but late. */
  isSlow(peer: PeerId): boolean {
    const quality = this.#doubtful.get(peer)
    return this.has(peer) && quality?.isBad === true && !quality.isSilent
  }

  /** The link was bad within the hold-down time. A lossy link often works well for a few pings. */
  wasBad(peer: PeerId): boolean {
    return this.#env.isHeldDown(this.#badAt.get(peer))
  }

  /** The link did not bring an answer in time. */
  silent(peer: PeerId): void {
    const quality = this.#doubtful.get(peer) ?? new LinkQuality()
    quality.unanswered()
    this.#doubtful.set(peer, quality)
    if (quality.isBad) this.#badAt.set(peer, this.#env.now)
  }

  /** The peer answers, and one end was blocked or had a slow transfer [busy-is-no-link-fault]. */
  excused(peer: PeerId): void {
    this.#badAt.delete(peer)
    if (this.#doubtful.delete(peer)) this.check()
  }

  answered(peer: PeerId, inTime: boolean): void {
    this.#busyAt.delete(peer)
    const quality = this.#doubtful.get(peer)
    if (quality === undefined) return
    quality.answered(inTime)
    if (quality.isClear) {
      this.#doubtful.delete(peer)
      this.check()
    } else if (inTime) this.#delegate.ask(peer)
  }

  /** An indirect probe succeeded, so the peer is alive and the direct link may be broken. */
  forwarded(peer: PeerId): void {
    if (!this.has(peer)) return
    this.#renewIfSilent(peer)
    this.askIfDoubtful(peer)
  }

  /** Direct and indirect probes failed. A peer that is still `alive` has refuted earlier failures, so blame the link. */
  failed(peer: PeerId): void {
    if (this.#table.fact(peer)?.liveness === 'alive') this.#renewIfSilent(peer)
  }

  #renewIfSilent(peer: PeerId): void {
    const boot = this.#table.connection(peer)
    if (boot !== undefined && this.#doubtful.get(peer)?.isSilent)
      this.#env.emit({ type: 'relink', peer, boot })
  }

  /** Closes the links to peers that have been dead for a while. After a partition, TCP would take seconds to use them again. */
  renewDead(): void {
    const { now } = this.#env
    for (const [peer, { boot, at }] of this.#linked) {
      if (this.#table.fact(peer)?.liveness !== 'dead' || !this.has(peer)) continue
      // Over a new link, the peer first gets time to refute its death.
      if (now - Math.max(at, this.#table.get(peer)!.since) >= DEAD_LINK_MS)
        this.#env.emit({ type: 'relink', peer, boot })
    }
  }

  askIfDoubtful(peer: PeerId): void {
    if (this.#doubtful.has(peer)) this.#delegate.ask(peer)
  }

  /** Finds out which live peers this one does not reach. */
  check(): void {
    const { now, health } = this.#env
    const unreached = new Map<PeerId, number>()
    for (const peer of this.#doubtful.keys()) if (this.#delegate.isThere(peer)) this.#busyAt.set(peer, now)
    for (const { peer, boot, connected } of this.#table.live()) {
      if (connected && this.#mayBeBusy(peer)) continue // [busy-is-no-link-fault]
      const patienceMs =
        this.#linked.get(peer)?.boot === boot ? UNREACHED_MS * health.multiplier : NEVER_REACHED_MS
      // A bad link stays reported while it is closed and redialled.
      if (this.isBad(peer)) unreached.set(peer, this.#badFrom(peer))
      else if (!connected) unreached.set(peer, this.#unreached.get(peer) ?? now + patienceMs)
    }
    this.#unreached = unreached
    const peers = [...unreached].flatMap(([peer, at]) => (at <= now ? peer : []))
    this.#delegate.unreached(peers.slice(0, MAX_UNREACHED))
  }

  /** A busy peer's pong may trail its refutation. A link that is already reported stays reported. */
  #mayBeBusy(peer: PeerId): boolean {
    const { now } = this.#env
    const isReported = (this.#unreached.get(peer) ?? Number.POSITIVE_INFINITY) <= now
    return !isReported && now - (this.#busyAt.get(peer) ?? Number.NEGATIVE_INFINITY) < UNREACHED_MS
  }

  /** When to report a bad link. One that was bad only before the peer's death gets a grace period. */
  #badFrom(peer: PeerId): number {
    const { now } = this.#env
    return this.wasBad(peer) ? now : (this.#unreached.get(peer) ?? now + UNREACHED_MS)
  }

  /** Forgets peers that are no members any more. */
  sweep(): void {
    for (const about of [this.#linked, this.#doubtful, this.#resetAt, this.#badAt, this.#busyAt])
      for (const peer of about.keys()) if (this.#table.fact(peer) === undefined) about.delete(peer)
  }
}
