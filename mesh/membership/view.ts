// One peer's opinion about the others: it learns facts, runs suspicions, and declares and announces deaths.
//
// - [adopt-only-newer] The table changes only through #adopt, and only towards a fact that supersedes the known one
//   [facts-totally-ordered]. Otherwise old gossip undoes newer facts.
// - [self-is-alive] In its own table, this peer is always alive until it leaves. Facts about itself go to own-fact.ts,
//   which replaces wrong ones by newer facts.
// - [own-link-beats-gossip] If others call a peer dead, that is only an accusation. While the peer answers over its own
//   link, it is at most suspect, and is pinged. So a peer that was cut off, and returns with all others marked dead,
//   changes nothing.
// - [ignore-cut-off-accuser] The same holds without a link if the verdict's author is dead, or has only just returned.
//   It was cut off itself, so its verdict says nothing about the accused.
// - [busy-is-not-dead] A silent peer whose port accepts connections is at most busy, whatever others say (tcp-probes.ts).
//   Otherwise one peer that cannot reach a busy one has it recovered.
// - [dead-stays-dead] Only the peer itself can revive a dead boot [only-self-refutes]. The dead are forgotten only
//   after forgetAfterMs, when no old message about them can still be on its way. If a peer is unknown, its death or
//   departure is not entered.

import { type BootId, type PeerId, peerOfBoot } from '../ids.ts'
import { Announcements, announceDelayMs } from './announcements.ts'
import type { MembershipEnv } from './env.ts'
import { compareFacts, isLive, isLost, isSane, sameDescription } from './facts.ts'
import { Rumours } from './rumours.ts'
import { CONFIRMATIONS, LOOK_AGAIN_MS } from './settings.ts'
import { Suspicion } from './suspicion.ts'
import { MemberTable } from './table.ts'
import type { TcpProbes } from './tcp-probes.ts'
import type { Fact } from './types.ts'

/** Where a fact came from, and whether it should be gossiped on. */
export interface FactOrigin {
  readonly from: PeerId
  readonly spread: boolean
}

export interface ViewPort {
  /** Another peer has an opinion about this one. */
  learnedOfSelf(fact: Fact): void
  /** A peer that was not live is live now. */
  appeared(peer: PeerId): void
  /** Another peer suspects a member. */
  accused(fact: Fact): void
  /** All pings of the peer were answered, over a link that is open or has only just been reset. */
  answers(fact: Fact): boolean
  /** Pings the peer, and tells it about the accusation. */
  ask(fact: Fact): void
}

export class MembershipView {
  readonly table: MemberTable
  readonly #self: PeerId
  readonly #env: MembershipEnv
  readonly #port: ViewPort
  readonly #tcpProbes: TcpProbes
  readonly #busy = new Set<PeerId>()
  /** One per suspect member, and only for them. */
  readonly #suspicions = new Map<PeerId, Suspicion>()
  readonly #announcements = new Announcements()
  readonly #rumours = new Rumours()
  /** Boots whose process is gone: its port refused a connection. */
  readonly #ended = new Map<PeerId, BootId>()
  /** When each dead peer's grace period began, after another peer that was marked dead turned out to be alive. */
  readonly #lookedFor = new Map<PeerId, number>()
  /** When a dead peer was last found alive. */
  readonly #returnedAt = new Map<PeerId, number>()

  constructor(self: Fact, env: MembershipEnv, port: ViewPort, tcpProbes: TcpProbes) {
    this.#tcpProbes = tcpProbes
    this.#self = self.peer
    this.#env = env
    this.#port = port
    this.table = new MemberTable(self)
  }

  get self(): Fact {
    return this.table.fact(this.#self)!
  }

  setSelf(fact: Fact): void {
    const before = this.self
    this.table.set(fact, this.#env.now)
    this.#emitChange(before, fact)
  }

  learn(fact: Fact, origin: FactOrigin): void {
    if (!isSane(fact)) return
    if (fact.peer === this.#self) {
      this.#port.learnedOfSelf(fact) // [self-is-alive]
      return
    }
    const known = this.table.fact(fact.peer)
    if (known === undefined) {
      if (!isLost(fact.liveness) && !this.table.full) this.#adopt(fact, origin) // [dead-stays-dead]
      return
    }
    const order = compareFacts(fact, known)
    if (order > 0) this.#believe(fact, known, origin)
    else if (order === 0) this.#hearAgain(fact, known, origin)
  }

  /** [own-link-beats-gossip], [ignore-cut-off-accuser], [busy-is-not-dead] */
  #believe(said: Fact, known: Fact, origin: FactOrigin): void {
    const isThere = said.liveness === 'dead' && said.boot === known.boot && this.#tcpProbes.isThere(said.peer)
    const fact: Fact = isThere ? { ...said, liveness: 'busy' } : said
    if (compareFacts(fact, known) <= 0) return
    const isSilent = fact.liveness === 'dead' || fact.liveness === 'busy'
    const isVerdict = isSilent && isLive(known.liveness) && fact.boot === known.boot
    if (!isVerdict || !(this.#port.answers(known) || this.#wasAway(fact.by))) {
      this.#adopt(fact, origin)
      return
    }
    const accusation: Fact = { ...fact, liveness: 'suspect' }
    if (compareFacts(accusation, known) > 0) this.#adopt(accusation, origin)
    this.#port.ask(fact)
  }

  #wasAway(peer: PeerId): boolean {
    const returnedAt = this.#returnedAt.get(peer) ?? Number.NEGATIVE_INFINITY
    return this.table.fact(peer)?.liveness === 'dead' || this.#env.now - returnedAt < LOOK_AGAIN_MS
  }

  /** A probe of that boot failed: begins a suspicion, or confirms one. */
  doubt(peer: PeerId, boot: BootId): void {
    const known = this.table.fact(peer)
    // The probe may be older than the peer's current start, or its loss [fence-late-messages].
    if (known === undefined || known.boot !== boot || !isLive(known.liveness)) return
    const opinion: Fact = { ...known, liveness: 'suspect', by: this.#self }
    if (known.liveness === 'alive') {
      this.#adopt(opinion, { from: this.#self, spread: true })
      this.#announce(opinion)
    } else if (this.#suspicions.get(peer)?.confirm(this.#self)) {
      this.#announce(opinion)
    }
  }

  #declare(known: Fact, liveness: 'busy' | 'dead'): void {
    const opinion: Fact = { ...known, liveness, by: this.#self }
    this.#adopt(opinion, { from: this.#self, spread: true })
    this.#announce(opinion)
  }

  /** The process of that member is gone, as this peer found out itself. */
  declareEnded(known: Fact): void {
    this.#ended.set(known.peer, known.boot)
    // A head that hears of the death first would take it for that of the whole machine [processes-outlive-holder].
    this.#declare(known.attached ? { ...known, hasExited: true } : known, 'dead')
  }

  hasEnded(boot: BootId): boolean {
    return this.#ended.get(peerOfBoot(boot)) === boot
  }

  /**
   * Whether the peer's death is reliable. One false death suggests that this peer was partitioned, so its other verdicts
   * are in doubt until it has had time to reconnect.
   */
  isSurelyDead(peer: PeerId): boolean {
    const since = this.#lookedFor.get(peer) ?? Number.NEGATIVE_INFINITY
    return this.table.fact(peer)?.liveness === 'dead' && this.#env.now - since >= LOOK_AGAIN_MS
  }

  /** The facts for a ping or pong: this peer's own, accusations against the receiver, and a few rumours. */
  factsFor(to: PeerId): Fact[] {
    const about = this.table.fact(to)
    const facts = about === undefined || about.liveness === 'alive' ? [this.self] : [this.self, about]
    for (const peer of this.#rumours.take(to, [this.#self, to])) {
      const fact = this.table.fact(peer)
      if (fact !== undefined) facts.push(fact)
    }
    return facts
  }

  tick(): void {
    const { now, settings } = this.#env
    for (const [peer, suspicion] of [...this.#suspicions]) {
      const known = this.table.fact(peer)
      if (suspicion.deadline > now || known === undefined) continue
      if (this.#port.answers(known) && suspicion.extend(settings.probeTimeoutMs))
        this.#port.ask(known) // [own-link-beats-gossip]
      else this.#declare(known, this.#tcpProbes.isThere(peer) ? 'busy' : 'dead') // [busy-is-not-dead]
    }
    for (const peer of this.#busy)
      if (!this.#tcpProbes.waitsFor(peer)) this.#declare(this.table.fact(peer)!, 'dead')
    const due = this.#announcements.take(now).filter((fact) => {
      const known = this.table.fact(fact.peer)
      // It may have been refuted meanwhile [fence-late-messages].
      return known !== undefined && compareFacts(known, fact) === 0
    })
    if (due.length > 0) this.#env.emit({ type: 'publish', facts: due })
  }

  nextAt(): number {
    let next = this.#announcements.nextAt()
    for (const suspicion of this.#suspicions.values()) next = Math.min(next, suspicion.deadline)
    return next
  }

  /** This peer was stalled for `ms`. */
  extendSuspicions(ms: number): void {
    for (const suspicion of this.#suspicions.values()) suspicion.extend(ms)
  }

  restartSuspicions(): void {
    for (const suspicion of this.#suspicions.values()) suspicion.restart(this.#env.now)
  }

  /** Forgets members that have been gone for long enough [dead-stays-dead]. */
  sweep(): void {
    const { settings, now } = this.#env
    for (const member of this.table.members()) {
      const gone = isLost(member.liveness) && now - member.since >= settings.forgetAfterMs
      if (!gone || member.connected || member.peer === this.#self) continue
      this.table.delete(member.peer)
      this.#rumours.forget(member.peer)
      this.#lookedFor.delete(member.peer)
      this.#returnedAt.delete(member.peer)
    }
    for (const [peer, boot] of this.#ended) if (this.table.fact(peer)?.boot !== boot) this.#ended.delete(peer)
  }

  /** The one place where the table changes [adopt-only-newer]. */
  #adopt(fact: Fact, origin: FactOrigin): void {
    const { peer } = fact
    const before = this.table.fact(peer)
    this.table.set(fact, this.#env.now)
    this.#announcements.cancel(peer)
    this.#suspicions.delete(peer)
    if (fact.liveness === 'suspect') this.#suspicions.set(peer, this.#suspicionOf(fact))
    this.#followSilence(before, fact)
    if (isLive(fact.liveness) && (before === undefined || !isLive(before.liveness))) {
      this.#lookedFor.delete(peer)
      if (before?.liveness === 'dead') this.#returnedAt.set(peer, this.#env.now)
      this.#port.appeared(peer)
      if (before?.liveness === 'dead' && before.boot === fact.boot) this.#lookForTheDead()
      if (before !== undefined) this.#lookBehind(peer)
    }
    if (before?.liveness === 'suspect' && before.boot === fact.boot && fact.incarnation > before.incarnation)
      this.#env.health.refuted(before.by, peer, this.table.liveCount, this.#env.now)
    if (origin.spread) this.#rumours.add(peer, this.table.liveCount)
    this.#emitChange(before, fact)
    if (fact.liveness === 'suspect' && origin.from !== this.#self) this.#port.accused(fact)
  }

  /** A silence lasts from a suspicion until the peer makes a newer fact, or is lost. */
  #followSilence(before: Fact | undefined, fact: Fact): void {
    const { peer, liveness } = fact
    if (liveness === 'busy') this.#busy.add(peer)
    else this.#busy.delete(peer)
    const goesOn =
      before?.liveness === 'suspect' && before.boot === fact.boot && before.incarnation === fact.incarnation
    if (liveness === 'alive' || isLost(liveness)) this.#tcpProbes.end(peer)
    else if (!goesOn) this.#tcpProbes.begin(fact)
  }

  /** A boot that was marked dead is alive, so the other dead peers get a grace period. */
  #lookForTheDead(): void {
    for (const { peer, liveness } of this.table.members())
      if (liveness === 'dead' && !this.#lookedFor.has(peer)) this.#lookedFor.set(peer, this.#env.now)
  }

  /** A relay is back, so the dead peers that used it get a grace period to reconnect. */
  #lookBehind(returned: PeerId): void {
    for (const { peer, liveness, relayed } of this.table.members())
      if (liveness === 'dead' && relayed?.some(({ relay }) => relay === returned))
        this.#lookedFor.set(peer, this.#env.now)
  }

  /** The same fact again: it can be a confirmation, a reason to stay silent, or a newer load. */
  #hearAgain(fact: Fact, known: Fact, origin: FactOrigin): void {
    if (fact.liveness === 'dead' || fact.liveness === 'busy') this.#announcements.cancel(fact.peer)
    const suspicion = this.#suspicions.get(fact.peer)
    if (suspicion?.confirm(fact.by) && suspicion.settled) this.#announcements.cancel(fact.peer)
    // Only a peer itself knows its load, and only on its own stream do its facts arrive in order.
    if (fact.peer === origin.from && fact.load !== known.load) {
      this.table.set({ ...known, load: fact.load }, this.#env.now)
    }
  }

  #suspicionOf(fact: Fact): Suspicion {
    const { suspicionMinMs: minMs, suspicionMaxMs: maxMs } = this.#env.settings
    const others = this.table.liveCount - 2 // Without the suspect and its first accuser.
    const expected = Math.max(0, Math.min(CONFIRMATIONS, others))
    return new Suspicion(fact.by, expected, { minMs, maxMs }, this.#env.now)
  }

  #announce(opinion: Fact): void {
    // A slow peer lets others speak first. Its opinion is often wrong, and gossip adds to the load.
    const { health, random, settings } = this.#env
    const spread = announceDelayMs(this.table.liveCount, random, this.hasEnded(opinion.boot))
    const delay = spread && spread + (health.multiplier - 1) * settings.probeTimeoutMs
    if (delay > 0) this.#announcements.add(opinion, this.#env.now + delay)
    else this.#env.emit({ type: 'publish', facts: [opinion] })
  }

  #emitChange(before: Fact | undefined, after: Fact): void {
    const same =
      before !== undefined &&
      before.liveness === after.liveness &&
      before.boot === after.boot &&
      sameDescription(before.description, after.description)
    if (same) return
    const was = before?.liveness ?? 'unknown'
    this.#env.emit({ type: 'changed', peer: after.peer, before: was, after: after.liveness })
  }
}
