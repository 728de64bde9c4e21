// Passes messages on when this peer has lost the link to another one, but other peers still have one. They take one hop
// through a peer in between (docs/adr/0010-a-lost-link-is-bridged-by-one-hop.md), and so do the frames of calls
// (node/driver/call-frames.ts). This file only remembers which peer was asked to relay what. It neither waits nor resends:
// the roles and the callers repeat unanswered messages, each time through another relay.
// Links and relays are those between machines: an attached process is reached wherever its machine is.
//
// - [forward-only-link-free] Only messages whose meaning does not depend on a link are relayed (messages.ts). No
//   relayed vote, promise or command shows that two peers can talk to each other, so appending, confirming and failure
//   detection use links only. A circuit through a relay is such a link (docs/adr/0010).
// - [relay-names-sender] A relay names the boot at the other end of its own authenticated link. The receiver accepts
//   the message only if it considers this the peer's current boot, so a restart ends what the earlier boot had relayed.
//   Part of [fence-late-messages].
// - [forward-one-hop] One hop: `relayed` cannot be relayed itself, so a relay without a link to the receiver drops it,
//   and says so.
// - [link-ends-forwarding] Forwarding ends when the link works. A peer pings a link that the other side avoids. After a
//   pong or a new connection, what is still on its way through relays starts no forwarding, or each answer would prolong it
//   for ever.

import { type BootId, machineOf, type PeerId } from './ids.ts'
import { isRelayable, type MeshMessage } from './messages.ts'

/** The parts of the core that this class uses; env.ts implements them. */
export interface RelayPort {
  readonly now: number
  readonly settings: { readonly relayAfterMs: number }
  readonly self: PeerId
  readonly connected: ReadonlyMap<PeerId, BootId>
  readonly random: { number(): number }
  isHost(peer: PeerId): boolean
}

/** What this peer believes of others; the membership implements it. */
export interface PeerOpinions {
  verdict(peer: PeerId): { readonly boot: BootId | undefined }
  isGone(peer: PeerId): boolean
  reach(): { areApart(one: PeerId, other: PeerId): boolean }
}

export interface AddressedMessage {
  readonly to: PeerId
  readonly message: MeshMessage
}

/** A peer without a link, and others that may have one. */
interface Unlinked {
  relayedFrom: number
  dueAt: number
  /** The peer that relays messages for it. */
  relay?: PeerId | undefined
  /** When that relay got the first message since it last brought anything back. */
  askedAt?: number | undefined
  /** Relays chosen in this round. Every candidate has its turn before the next round. */
  readonly tried: Set<PeerId>
  roundAt: number
}

/** Relayed calls are answered through the same relay for this many times `relayAfterMs`, which is longer than most calls take. */
const ANSWERING = 5

/** How many peers without a link are remembered. For a forgotten one, relaying begins `relayAfterMs` later again. */
const MAX_UNLINKED = 4096

/** What the senders and receivers of call frames need. */
export type CallRelays = Pick<Relays, 'to' | 'around' | 'accepts' | 'isLinked'>

export class Relays {
  readonly #port: RelayPort
  readonly #opinions: PeerOpinions
  /** Peers that had a link, or to which something was to be sent. Oldest first. */
  readonly #unlinked = new Map<PeerId, Unlinked>()
  /** For each peer, the last relay that passed something on from it. Oldest first. */
  readonly #heard = new Map<PeerId, { readonly relay: PeerId; readonly at: number }>()
  /** When each link was made, or last brought a pong. */
  readonly #provenAt = new Map<PeerId, number>()

  constructor(port: RelayPort, opinions: PeerOpinions) {
    this.#port = port
    this.#opinions = opinions
  }

  connected(peer: PeerId): void {
    this.#unlinked.delete(peer)
    this.proven(peer)
  }

  disconnected(peer: PeerId): void {
    this.#provenAt.delete(peer)
    const relayedFrom = this.#port.now + this.#port.settings.relayAfterMs
    this.#unlinked.delete(peer)
    const tried = new Set<PeerId>()
    this.#unlinked.set(peer, { relayedFrom, dueAt: relayedFrom, tried, roundAt: Number.NEGATIVE_INFINITY })
    for (const oldest of this.#unlinked.keys()) {
      if (this.#unlinked.size <= MAX_UNLINKED) return
      this.#unlinked.delete(oldest)
    }
  }

  /** Live peers that are now reached through relays, each once in `relayAfterMs`. What they have not answered may be lost. */
  due(): readonly PeerId[] {
    const { now, settings, connected, self } = this.#port
    const due: PeerId[] = []
    if (connected.size === 0) return due
    for (const [peer, unlinked] of this.#unlinked) {
      // A link that is reported as broken will not be back soon, so relay at once.
      if (now < unlinked.relayedFrom && this.#opinions.reach().areApart(self, peer))
        unlinked.relayedFrom = unlinked.dueAt = now
      if (now < unlinked.dueAt) continue
      unlinked.dueAt = now + settings.relayAfterMs
      if (!this.#opinions.isGone(peer) && !this.#isOwn(peer)) due.push(peer)
    }
    return due
  }

  /** Whether to accept something that `relay` passed on from that boot of `peer` [relay-names-sender]. */
  accepts(sender: PeerId, boot: BootId, relay: PeerId): boolean {
    const { now, settings, self, connected } = this.#port
    const peer = machineOf(sender)
    const isPresent = this.#opinions.verdict(sender).boot === boot && (connected.get(sender) ?? boot) === boot
    if (peer === machineOf(self) || !isPresent) return false
    if (now - (this.#provenAt.get(peer) ?? Number.NEGATIVE_INFINITY) < settings.relayAfterMs / 2) return true // [link-ends-forwarding]
    this.#heard.delete(peer)
    this.#heard.set(peer, { relay, at: now })
    const unlinked = this.#unlinked.get(peer)
    if (unlinked !== undefined) Object.assign(unlinked, { relay, askedAt: undefined })
    for (const [oldest, { at }] of this.#heard) {
      if (now - at < settings.relayAfterMs * ANSWERING) break
      this.#heard.delete(oldest)
    }
    return true
  }

  /** `relay` cannot pass anything on to that peer. False if this was known. */
  failed(to: PeerId, relay: PeerId): boolean {
    const peer = machineOf(to)
    if (this.#heard.get(peer)?.relay === relay) this.#heard.delete(peer)
    const unlinked = this.#unlinked.get(peer)
    if (unlinked?.relay !== relay) return false
    unlinked.relay = undefined
    return true
  }

  /** How to send the message: over the link, through a relay, or not at all. */
  sending(to: PeerId, message: MeshMessage): AddressedMessage | undefined {
    const machine = machineOf(to)
    if (isRelayable(message) && !this.#isOwn(machine)) {
      const relay = this.answering(machine) ?? this.asking(machine)
      if (relay) return { to: relay, message: { kind: 'relay', to, message } }
    }
    return this.isLinked(to) ? { to, message } : undefined
  }

  /** There is a link to the peer's machine, or this peer holds that machine's directory. */
  isLinked(peer: PeerId): boolean {
    return machineOf(peer) === this.#port.self || this.#port.connected.has(machineOf(peer))
  }

  #isOwn(machine: PeerId): boolean {
    return machine === machineOf(this.#port.self)
  }

  /**
   * The peer that should pass on a frame for `peer`; undefined if there is a link, the peer is gone, or no relay is
   * available.
   */
  to(receiver: PeerId): PeerId | undefined {
    const peer = machineOf(receiver)
    if (this.#isOwn(peer)) return undefined
    if (this.#port.connected.has(peer)) return this.answering(peer)
    return this.answering(peer) ?? (this.#opinions.isGone(peer) ? undefined : this.asking(peer))
  }

  /**
   * The relay for an answer, which takes the way of the request: the other side knows that the link is gone, this one
   * perhaps not yet.
   */
  answering(peer: PeerId): PeerId | undefined {
    const heard = this.#heard.get(peer)
    if (heard === undefined) return undefined
    const { now, settings, connected } = this.#port
    // If the link works, this ends with its next answer. If it turns out to be lost, another relay is chosen.
    const lasts = settings.relayAfterMs * (connected.has(peer) ? ANSWERING : 1)
    return now - heard.at < lasts && connected.has(heard.relay) ? heard.relay : undefined
  }

  /** The relay for a message that is no answer; undefined while there is a link, and in the first moment without one. */
  asking(peer: PeerId): PeerId | undefined {
    const { now, connected, settings } = this.#port
    if (connected.has(peer)) return undefined
    const unlinked = this.#unlinked.get(peer)
    if (unlinked === undefined) this.disconnected(peer)
    if (unlinked === undefined || now < unlinked.relayedFrom) return undefined
    const { relay, askedAt = now } = unlinked
    const isSilent = now - askedAt >= settings.relayAfterMs / 2
    const isGood = relay !== undefined && connected.has(relay) && !isSilent
    unlinked.askedAt = isGood ? askedAt : now
    if (!isGood) unlinked.relay = this.#another(peer, unlinked)
    return unlinked.relay
  }

  /** A relay for a hedged resend of a frame that `peer` has not answered: the link may be dead, but undetected. */
  around(receiver: PeerId): PeerId | undefined {
    const peer = machineOf(receiver)
    if (this.#isOwn(peer) || this.#opinions.isGone(peer)) return undefined
    return this.#choose(
      peer,
      [...this.#port.connected.keys()].filter((relay) => relay !== peer && this.#port.isHost(relay)),
    )
  }

  /** Boots that are reached through a relay although there is a link to them [link-ends-forwarding]. */
  avoided(): readonly BootId[] {
    return [...this.#heard.keys()].flatMap(
      (peer) => (this.answering(peer) && this.#port.connected.get(peer)) ?? [],
    )
  }

  /** The link to that peer has just brought an answer. True if that ends forwarding, on which frames may have been lost. */
  proven(peer: PeerId): boolean {
    this.#provenAt.set(peer, this.#port.now)
    const wasAvoided = this.answering(peer) !== undefined
    this.#heard.delete(peer)
    return wasAvoided
  }

  /** Chooses the next relay. Each is tried once per round. */
  #another(peer: PeerId, unlinked: Unlinked): PeerId | undefined {
    const { now, settings, connected } = this.#port
    const untried = () =>
      [...connected.keys()].filter((relay) => !unlinked.tried.has(relay) && this.#port.isHost(relay))
    if (untried().length === 0 && now - unlinked.roundAt >= settings.relayAfterMs) {
      unlinked.tried.clear()
      unlinked.roundAt = now
    }
    const relay = this.#choose(peer, untried())
    if (relay !== undefined) unlinked.tried.add(relay)
    return relay
  }

  /** Picks a random relay, preferring those with no reported link failure to either end. */
  #choose(peer: PeerId, relays: readonly PeerId[]): PeerId | undefined {
    const { self, random } = this.#port
    const reach = this.#opinions.reach()
    const isApart = (relay: PeerId): boolean => reach.areApart(self, relay) || reach.areApart(relay, peer)
    const others = relays.filter((relay) => !this.#isOwn(relay)) // A holder has the same links as its processes.
    const linked = others.filter((relay) => !isApart(relay))
    const among = linked.length > 0 ? linked : others
    return among[Math.floor(random.number() * among.length)]
  }
}
