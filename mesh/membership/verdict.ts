// The health of a peer, and of this peer's link to it, in one verdict (docs/adr/0053). Elections, placement and recovery
// read this, and never the failure detector's own state. A wrong verdict costs time, never safety [safe-without-clocks].

import type { BootId, PeerId } from '../ids.ts'
import type { MembershipEnv } from './env.ts'
import { isLive } from './facts.ts'
import type { Links } from './links.ts'
import type { Reach } from './reach.ts'
import type { Member } from './types.ts'
import type { MembershipView } from './view.ts'

type HealthLevel = 'good' | 'degraded' | 'down'

/**
 * - `unknown`: this peer has not heard of it.
 * - `silent`: it may still be running. Its port accepts connections, or this peer was partitioned itself a moment ago.
 * - `dead`: it has been silent for too long.
 * - `exited`: its port refused a connection, which proves that the process has ended.
 * - `left`: it said so, or was expelled.
 */
type DownCause = 'unknown' | 'silent' | 'dead' | 'exited' | 'left'

export interface PeerVerdict {
  /** `degraded`: it runs, but is cut off from most peers, so it should neither own shards nor lead. */
  readonly peer: HealthLevel
  /**
   * `degraded`: the last ping is unanswered, or the link was bad within the hold-down time. Use it only for lack of a
   * better one. `down`: the peer is down, there is no connection, or either end reports the link as bad.
   */
  readonly link: HealthLevel
  /** Why the peer is down; undefined if it is not. */
  readonly cause: DownCause | undefined
  /** The boot that was judged: the newest one known here. */
  readonly boot: BootId | undefined
  /** Monotonic time at which the peer last started, was suspected, refuted that, or went down. */
  readonly since: number
  /** The peer has been up and unsuspected for the hold-down time. Optional work, such as rebalancing, waits for this. */
  readonly isStable: boolean
}

export const UNKNOWN: PeerVerdict = {
  peer: 'down',
  link: 'down',
  cause: 'unknown',
  boot: undefined,
  since: Number.NEGATIVE_INFINITY,
  isStable: false,
}

export class Verdicts {
  readonly #env: MembershipEnv
  readonly #view: MembershipView
  readonly #links: Links
  readonly #reach: () => Reach
  #lackedLinksAt = Number.NEGATIVE_INFINITY

  constructor(env: MembershipEnv, view: MembershipView, links: Links, reach: () => Reach) {
    this.#env = env
    this.#view = view
    this.#links = links
    this.#reach = reach
  }

  of(id: PeerId): PeerVerdict {
    const member = this.#view.table.get(id)
    if (!member) return UNKNOWN
    const { boot, since, liveness } = member
    const peer = this.#reach().isCutOff(id) ? 'degraded' : 'good'
    if (id === this.#view.self.peer)
      return { peer, link: 'good', cause: undefined, boot, since, isStable: true }
    if (!isLive(liveness)) return { ...UNKNOWN, cause: this.#cause(member), boot, since }
    const isStable = liveness === 'alive' && !this.#env.isHeldDown(since)
    return { peer, link: this.#link(member), cause: undefined, boot, since, isStable }
  }

  tick(): void {
    if (this.#reach().lacksLinks) this.#lackedLinksAt = this.#env.now
  }

  #cause({ peer, boot, liveness }: Member): DownCause {
    if (liveness === 'left') return 'left'
    if (liveness === 'dead' && this.#view.hasEnded(boot)) return 'exited'
    return this.#view.isSurelyDead(peer) ? 'dead' : 'silent'
  }

  #link(member: Member): HealthLevel {
    const { peer, connected } = member
    const links = this.#links
    if (!connected) return 'down'
    if (links.isSlow(peer) && this.#needsSlowLinks()) return 'good'
    if (this.#reach().areApart(this.#view.self.peer, peer)) return 'down'
    if (!links.answers(member) || links.isBad(peer)) return 'degraded'
    return links.wasBad(peer) && !this.#needsSlowLinks() ? 'degraded' : 'good'
  }

  /**
   * Slow links are good enough while the fast ones are too few for a quorum. Otherwise distant or overloaded machines would
   * never elect a head. The hold-down keeps a lossy link that works for a few pings from ending that head's term.
   */
  #needsSlowLinks(): boolean {
    return this.#env.isHeldDown(this.#lackedLinksAt) || this.#reach().lacksLinks
  }
}
