// The failure detector of one peer (SWIM with Lifeguard). Gossip spreads changes, probes find silent peers, and an exchange
// of views repairs what gossip has lost. This file schedules those parts; verdict.ts sums up what they find.
// Safety never depends on any of it [safe-without-clocks].
//
// - [bounded-gossip] What a step sends is bounded by a constant, whatever the mesh's size; only views are as long as
//   the table. Otherwise a death in a large mesh floods it.
// - [membership-never-throws] No input can make a step throw. Otherwise a message from one peer can crash another.

import { type BootId, isAttached, machineOf, type PeerId, peerOfBoot } from '../ids.ts'
import { AttachedProcesses, verdictOnAttached } from './attached.ts'
import { MembershipEnv } from './env.ts'
import { isLive, isLost, isSane } from './facts.ts'
import { GRACE_MS } from './health.ts'
import { Links } from './links.ts'
import { OwnFact } from './own-fact.ts'
import { Prober, Rotation } from './probe.ts'
import { pick, type RandomNumber, sample } from './random.ts'
import { Reach } from './reach.ts'
import {
  ANTI_ENTROPY_MS,
  EXCUSE_MS,
  GREET_MS,
  NUDGE_MS,
  PROMPT_PROBERS,
  REPUBLISH_MS,
  SWEEP_MS,
} from './settings.ts'
import type { MemberTable } from './table.ts'
import { TcpProbes } from './tcp-probes.ts'
import type {
  Fact,
  Member,
  MembershipEffect,
  MembershipInput,
  MembershipMessage,
  MembershipSettings,
} from './types.ts'
import { type PeerVerdict, Verdicts } from './verdict.ts'
import { MembershipView } from './view.ts'
import { ViewExchange } from './view-exchange.ts'

export interface MembershipOptions {
  /** This peer's first fact: alive, incarnation 0, `by` itself. */
  readonly self: Fact
  readonly settings: MembershipSettings
  /** How long a silent peer is waited for while its port accepts connections. Default 0. */
  readonly busyTimeoutMs?: number
  /** Uniform in [0, 1). */
  readonly random: RandomNumber
  /** The attached processes that have outlived the last holder of this data directory. */
  readonly survivors?: readonly PeerId[] | undefined
}

/** What the protocol needs of a membership. An attached process has that of mirror.ts. */
export type MembershipRole = Pick<Membership, keyof Membership>

export class Membership {
  readonly #self: PeerId
  readonly #env: MembershipEnv
  readonly #table: MemberTable
  readonly #view: MembershipView
  readonly #own: OwnFact
  readonly #links: Links
  readonly #tcpProbes: TcpProbes
  readonly #exchange: ViewExchange
  readonly #rotation: Rotation
  readonly #prober: Prober
  readonly #verdicts: Verdicts
  readonly #attached: AttachedProcesses
  readonly #busyTimeoutMs: number
  #reach: { readonly live: readonly Member[]; readonly reach: Reach } | undefined
  /** When a peer that seems gone was last told so. */
  readonly #nudged = new Map<PeerId, number>()
  #started = false
  #lateAt = Number.NEGATIVE_INFINITY
  /** When a slow transfer has last filled this peer's line, which its other links may share. */
  #saturatedAt = Number.NEGATIVE_INFINITY
  #nextProbeAt = 0
  #nextViewAt = 0
  #nextGreetAt = 0
  #nextSweepAt = 0

  constructor({ self, settings, busyTimeoutMs = 0, random, survivors = [] }: MembershipOptions) {
    if (!isSane(self)) throw new TypeError(`not a fact about oneself: ${JSON.stringify(self)}`)
    const env = new MembershipEnv(settings, random)
    this.#self = self.peer
    this.#env = env
    this.#busyTimeoutMs = busyTimeoutMs
    this.#rotation = new Rotation(random)
    const port = {
      learnedOfSelf: (fact: Fact) => this.#own.refute(fact),
      appeared: (peer: PeerId) => this.#rotation.add(peer),
      accused: (fact: Fact) => this.#checkSuspect(fact),
      answers: (fact: Fact) => this.#links.answers(fact) || this.#links.wasReset(fact.peer),
      ask: (fact: Fact) => this.#prober.start(fact),
    }
    this.#tcpProbes = new TcpProbes(env, busyTimeoutMs, () => this.#table.liveCount)
    this.#attached = new AttachedProcesses(env, {
      survivors,
      busyTimeoutMs,
      members: () => this.members(),
      list: (entries) => this.#own.attached(entries),
    })
    const first = survivors.length > 0 ? { ...self, attached: this.#attached.entries } : self // [processes-outlive-holder]
    this.#view = new MembershipView(first, env, port, this.#tcpProbes)
    this.#table = this.#view.table
    this.#own = new OwnFact(env, this.#view)
    this.#exchange = new ViewExchange(env, this.#table)
    this.#links = new Links(env, this.#table, {
      ask: (peer) => {
        const fact = this.#table.fact(peer)
        if (fact !== undefined && isLive(fact.liveness)) this.#prober.start(fact)
      },
      isThere: (peer) => this.#tcpProbes.isThere(peer),
      unreached: (peers) => this.#own.unreached(peers),
      relayed: (links) => this.#own.relayed(links),
    })
    this.#prober = new Prober(env, this.#view, this.#links)
    this.#verdicts = new Verdicts(env, this.#view, this.#links, () => this.reach())
  }

  /** All known machines, this peer included (always connected), sorted by peer ID. The same array until it changes. */
  members(): readonly Member[] {
    return this.#table.members()
  }

  /** The members that are alive or suspect, sorted by peer ID. */
  live(): readonly Member[] {
    return this.#table.live()
  }

  /** The links that live peers report as down or relayed. */
  reach(): Reach {
    const live = this.live()
    if (this.#reach?.live !== live) this.#reach = { live, reach: new Reach(live) }
    return this.#reach.reach
  }

  get(peer: PeerId): Member | undefined {
    return this.#table.get(peer)
  }

  /** The health of a peer, and of this peer's link to it. */
  verdict(peer: PeerId): PeerVerdict {
    if (!isAttached(peer)) return this.#verdicts.of(peer)
    const machine = machineOf(peer)
    const ofMachine = this.#verdicts.of(machine)
    return verdictOnAttached(peer, this.get(machine), ofMachine, this.#env.now, this.#busyTimeoutMs)
  }

  /** The peer is known to be down, so no message is forwarded to it. */
  isGone(peer: PeerId): boolean {
    const { cause } = this.verdict(machineOf(peer))
    return cause !== undefined && cause !== 'unknown'
  }

  /** Whether that boot answers in time over its direct link. Also pings it, because its last answer may be old. */
  asks(boot: BootId): boolean {
    const peer = peerOfBoot(boot)
    const fact = this.#table.fact(machineOf(peer))
    if (fact && isAttached(peer)) {
      const { cause, boot: listed } = this.verdict(peer)
      return cause === undefined && listed === boot && (fact.peer === this.#self || this.asks(fact.boot))
    }
    if (fact?.boot !== boot || !this.#links.answers(fact) || this.#links.isBad(fact.peer)) return false
    this.#prober.start(fact)
    return true
  }

  /** That boot says that its wall clock is wrong [wrong-clock-defers]. */
  hasWrongClock(boot: BootId): boolean {
    const peer = peerOfBoot(boot)
    const fact = this.#table.fact(machineOf(peer))
    return fact?.description.clockAheadMs !== undefined && (fact.boot === boot || isAttached(peer))
  }

  /** This peer's own fact, as others should know it. */
  get self(): Fact {
    return this.#view.self
  }

  /** Factor for time-outs on others: 1 when all is well here, more while this peer itself is slow. */
  get doubt(): number {
    return this.#env.health.multiplier
  }

  /**
   * Monotonic time of the next tick needed. Tick then or more often: a step that comes much later (health.ts) counts
   * as a stall of this peer's own event loop.
   */
  nextTickAt(): number {
    const rounds = Math.min(this.#nextProbeAt, this.#nextViewAt, this.#nextGreetAt, this.#nextSweepAt)
    return Math.min(
      rounds,
      this.#own.nextAt(),
      this.#prober.nextAt(),
      this.#view.nextAt(),
      this.#attached.nextAt(),
    )
  }

  /** The one way in. `now` is monotonic milliseconds. Ticks before `sleepsUntil` are left out on purpose, which is no stall. */
  step(input: MembershipInput, now: number, sleepsUntil = Number.NEGATIVE_INFINITY): MembershipEffect[] {
    const env = this.#env
    env.now = Math.max(now, env.now)
    if (!this.#started) this.#start()
    this.#noticeStall(sleepsUntil)
    this.#handle(input)
    this.#attached.showChanges()
    return env.takeEffects()
  }

  #start(): void {
    const { now, random, settings } = this.#env
    this.#started = true
    this.#nextProbeAt = now + random() * settings.probeIntervalMs
    this.#nextViewAt = now + random() * ANTI_ENTROPY_MS
    this.#nextGreetAt = now + random() * GREET_MS
    this.#nextSweepAt = now + SWEEP_MS
    this.#own.publishAt(now)
  }

  /** Extends the time-outs by a stall of this peer's own event loop. Each stall counts once. */
  #noticeStall(sleepsUntil: number): void {
    const { now, health } = this.#env
    const lateness = health.notice(now, Math.max(this.nextTickAt(), this.#lateAt, sleepsUntil))
    if (lateness.kind === 'none') return
    this.#lateAt = now
    this.#tcpProbes.extend(lateness.ms)
    if (lateness.kind === 'stalled') {
      this.#prober.clear()
      this.#view.restartSuspicions()
    } else {
      this.#prober.extend(lateness.ms)
      this.#view.extendSuspicions(lateness.ms)
    }
    this.#nextProbeAt = Math.max(this.#nextProbeAt, now + GRACE_MS)
  }

  #handle(input: MembershipInput): void {
    switch (input.type) {
      case 'tick':
        return this.#tick()
      case 'gossip':
        return this.#learn(input.from, input.facts)
      case 'message':
        if (isAttached(input.from)) return this.#messageOfAttached(input.from, input.message)
        return input.from === this.#self ? undefined : this.#message(input.from, input.message)
      case 'connected':
        if (isAttached(input.peer)) return this.#attached.connected(input.peer, input.boot)
        return input.peer === this.#self ? undefined : this.#connected(input.peer, input.boot, input.relay)
      case 'disconnected':
        if (isAttached(input.peer)) return this.#attached.disconnected(input.peer, input.boot, input.refused)
        return input.peer === this.#self
          ? undefined
          : this.#disconnected(input.peer, input.boot, input.refused)
      case 'transfer':
        if (input.lagMs >= this.#env.settings.probeTimeoutMs) this.#saturatedAt = this.#env.now
        return this.#prober.heard(input.peer)
      case 'attachable':
        return this.#attached.attachable(input.running)
      case 'accepted':
        return this.#tcpProbes.accepted(peerOfBoot(input.boot), input.boot)
      case 'describe':
        return this.#own.describe(input.description)
      case 'behind':
        return this.#own.behind(input.copies)
      case 'load':
        return this.#own.load(input.load)
      case 'leave':
        return this.#leave()
      case 'reboot':
        return this.#own.reboot(input.boot, input.startedAt)
    }
  }

  #leave(): void {
    if (this.#own.hasLeft) return
    this.#own.leave()
    const { settings, random } = this.#env
    // Gossip of a closing peer may not get out any more; a few peers hear it directly and pass it on.
    for (const peer of sample(this.#links.reachable(), settings.indirectProbes, random))
      this.#env.send(peer, { kind: 'view', facts: [this.self], reply: false })
  }

  // ── connections and messages ──────────────────────────────────────────────────────────────────────

  #connected(peer: PeerId, boot: BootId, relay: PeerId | undefined): void {
    const alone = this.#table.connected().length === 0
    this.#prober.relinked(peer, boot)
    this.#links.connected(peer, boot, relay)
    this.#exchange.forget(peer)
    // The view includes the receiver's own entry, so a peer that is marked dead can refute that.
    this.#exchange.begin(peer)
    if (!alone) return
    this.#own.publish()
    this.#own.publishAt(this.#env.now + REPUBLISH_MS)
  }

  #disconnected(peer: PeerId, boot: BootId, refused: boolean): void {
    this.#links.disconnected(peer, boot)
    this.#exchange.forget(peer)
    const known = this.#table.fact(peer)
    if (known?.boot !== boot || isLost(known.liveness)) return // [fence-late-messages]: about an earlier boot
    if (refused) this.#view.declareEnded(known)
    else if (isLive(known.liveness)) this.#prober.start(known)
  }

  #message(from: PeerId, message: MembershipMessage): void {
    switch (message.kind) {
      case 'view':
        // Only the sender's own fact is gossiped on. The rest of its view has been gossiped before.
        for (const fact of message.facts) this.#view.learn(fact, { from, spread: fact.peer === from })
        this.#exchange.heard(from, message.facts, message.reply)
        break
      case 'ping':
        this.#learn(from, message.facts)
        this.#env.send(from, {
          kind: 'pong',
          seq: message.seq,
          facts: this.#view.factsFor(from),
          ...(this.#env.now - Math.max(this.#lateAt, this.#saturatedAt) < EXCUSE_MS && { blocked: true }),
        })
        return // The pong says all that #nudge would.
      case 'pong':
        if (message.blocked || this.#env.now - this.#saturatedAt < EXCUSE_MS) this.#links.excused(from)
        else this.#links.answered(from, false)
        this.#learn(from, message.facts)
        this.#attached.proven(from)
        this.#prober.pong(from, message.seq, message.facts.find((fact) => fact.peer === from)?.boot)
        break
      case 'pingReq':
        if (message.target === this.#self) this.#env.send(from, { ...message, kind: 'pingAck', ok: true })
        else this.#prober.request(from, message.seq, message.target)
        break
      case 'pingAck':
        this.#prober.ack(from, message.seq, message.target, message.ok)
        break
    }
    this.#nudge(from)
  }

  #messageOfAttached(from: PeerId, message: MembershipMessage): void {
    if (message.kind === 'pong') this.#attached.pong(from, message.seq, message.facts)
  }

  #learn(from: PeerId, facts: readonly Fact[]): void {
    for (const fact of facts) this.#view.learn(fact, { from, spread: true })
  }

  /** Tells a sender that it is considered suspect, busy or dead, so that it can refute that. */
  #nudge(peer: PeerId): void {
    const known = this.#table.fact(peer)
    if (known === undefined || known.liveness === 'alive' || known.liveness === 'left') return
    const { now } = this.#env
    if (now - (this.#nudged.get(peer) ?? Number.NEGATIVE_INFINITY) < NUDGE_MS) return
    this.#nudged.set(peer, now)
    this.#prober.ping(peer)
  }

  // ── time ──────────────────────────────────────────────────────────────────────────────────────────

  /** Intervals have jitter, so that peers that started together drift apart. */
  #tick(): void {
    const { now, random, settings } = this.#env
    this.#prober.tick()
    this.#tcpProbes.tick()
    this.#view.tick()
    this.#attached.tick()
    this.#own.tick()
    if (this.#nextProbeAt <= now) {
      this.#nextProbeAt = now + settings.probeIntervalMs * (0.9 + 0.2 * random())
      this.#probeNext()
      this.#links.check()
      this.#links.renewDead()
      this.#verdicts.tick()
    }
    if (this.#nextViewAt <= now) {
      this.#nextViewAt = now + ANTI_ENTROPY_MS * (0.5 + random())
      this.#compareViews()
    }
    if (this.#nextGreetAt <= now) {
      this.#nextGreetAt = now + GREET_MS * (0.5 + random())
      this.#greetDead()
    }
    if (this.#nextSweepAt <= now) {
      this.#nextSweepAt = now + SWEEP_MS
      this.#view.sweep()
      this.#links.sweep()
      for (const [peer, at] of this.#nudged) if (now - at >= NUDGE_MS) this.#nudged.delete(peer)
    }
  }

  #probeNext(): void {
    const isTarget = (peer: PeerId): boolean =>
      isLive(this.#table.get(peer)?.liveness ?? 'left') && !this.#prober.probing(peer)
    const others = () => this.live().flatMap(({ peer }) => (peer === this.#self ? [] : peer))
    const target = this.#rotation.next(isTarget, others)
    const fact = target === undefined ? undefined : this.#table.fact(target)
    if (fact !== undefined) this.#prober.start(fact)
  }

  /**
   * A few of the peers that hear of a suspicion probe the suspect at once. A live suspect learns of it from the ping, and
   * refutes. A failed probe confirms the suspicion, which shortens it.
   */
  #checkSuspect(fact: Fact): void {
    const others = Math.max(1, this.#table.liveCount - 2) // Without the suspect and its accuser.
    if (this.#env.random() * others < PROMPT_PROBERS) this.#prober.start(fact)
  }

  #compareViews(): void {
    if (this.#own.hasLeft) return
    const peer = pick(this.#links.reachable(), this.#env.random)
    if (peer !== undefined) this.#exchange.begin(peer)
  }

  #greetDead(): void {
    if (this.#own.hasLeft) return
    const dead = this.members().filter(
      ({ liveness, connected }) => (liveness === 'dead' || liveness === 'busy') && connected,
    )
    const member = pick(dead, this.#env.random)
    if (member !== undefined) this.#nudge(member.peer)
  }
}
