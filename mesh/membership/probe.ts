// Finds out whether a peer is alive: directly, then through other peers (SWIM). view.ts decides what a failed probe
// means.
//
//   ping ──▶ target, answered by pong                                  for one direct time-out
//   pingReq ──▶ some others ── ping ──▶ target, answered by pingAck    for INDIRECT_WAIT direct time-outs
//   then `failed`
//
// Data needs a link that works in both directions. So links.ts hears of a direct time-out even if others reach the target.
//
// A probe belongs to one boot, and only answers of that boot count [fence-late-messages].
//
// - [bytes-are-life] A probe does not fail if a transfer with its target has made progress meanwhile. On a slow link, the ping or
//   its pong may wait behind that data.

import type { BootId, PeerId } from '../ids.ts'
import type { MembershipEnv } from './env.ts'
import { GRACE_MS } from './health.ts'
import type { Links } from './links.ts'
import { insert, type RandomNumber, sample, shuffle } from './random.ts'
import { INDIRECT_WAIT, MAX_RELAYS } from './settings.ts'
import type { Fact } from './types.ts'
import type { MembershipView } from './view.ts'

/** The order in which members are probed: a shuffled round, so that no member waits longer than two rounds. */
export class Rotation {
  readonly #random: RandomNumber
  #round: PeerId[] = []
  /** The same peers as a set, for fast look-ups. */
  #waiting = new Set<PeerId>()

  constructor(random: RandomNumber) {
    this.#random = random
  }

  /** Puts a new member at a random place in the current round. */
  add(peer: PeerId): void {
    if (this.#waiting.has(peer)) return
    this.#waiting.add(peer)
    insert(this.#round, peer, this.#random)
  }

  /** The next peer that is still a target. `all` returns the peers for a new round. */
  next(isTarget: (peer: PeerId) => boolean, all: () => readonly PeerId[]): PeerId | undefined {
    for (let rounds = 0; rounds < 2; rounds++) {
      for (let peer = this.#round.pop(); peer !== undefined; peer = this.#round.pop()) {
        this.#waiting.delete(peer)
        if (isTarget(peer)) return peer
      }
      this.#round = shuffle([...all()], this.#random)
      this.#waiting = new Set(this.#round)
    }
    return undefined
  }
}

interface Probe {
  readonly target: PeerId
  readonly boot: BootId
  readonly seq: number
  stage: 'direct' | 'indirect'
  deadline: number
  /** Extensions end here, so that a peer with endless stalls still judges in the end. */
  readonly limit: number
  /** The peers that were asked for help, and how many of them have answered anything. */
  asked: readonly PeerId[]
  answers: number
  /** The probe restarted over a new link. That happens once, so that a flapping link cannot prolong it. */
  isRepeated?: true
  /** [bytes-are-life] */
  isHeard?: true
}

/** A probe on behalf of another peer. */
interface RelayedProbe {
  readonly requester: PeerId
  readonly seq: number
  readonly target: PeerId
  readonly deadline: number
}

export class Prober {
  readonly #env: MembershipEnv
  readonly #view: MembershipView
  readonly #links: Links
  /** At most one per target. */
  readonly #probes = new Map<PeerId, Probe>()
  readonly #relays = new Map<number, RelayedProbe>()
  #seq = 0

  constructor(env: MembershipEnv, view: MembershipView, links: Links) {
    this.#env = env
    this.#view = view
    this.#links = links
  }

  ping(to: PeerId, seq = ++this.#seq): void {
    this.#env.send(to, { kind: 'ping', seq, facts: this.#view.factsFor(to) })
  }

  probing(target: PeerId): boolean {
    return this.#probes.has(target)
  }

  start({ peer: target, boot }: Fact): void {
    if (this.#probes.has(target) || this.#view.self.liveness === 'left') return
    const { now } = this.#env
    const wait = this.#timeoutMs()
    const limit = now + 4 * (1 + INDIRECT_WAIT) * wait
    const seq = ++this.#seq
    const probe: Probe = {
      target,
      boot,
      seq,
      stage: 'direct',
      deadline: now + wait,
      limit,
      asked: [],
      answers: 0,
    }
    this.#probes.set(target, probe)
    if (this.#links.has(target)) this.ping(target, seq)
    else this.#askOthers(probe) // without a connection, the direct probe has already failed
  }

  /** There is a new link to that boot. Its open probe begins again, because its ping had no link, or went over the old one. */
  relinked(target: PeerId, boot: BootId): void {
    const probe = this.#probes.get(target)
    if (probe?.boot !== boot || probe.isRepeated) return
    probe.isRepeated = true
    probe.answers = 0
    probe.stage = 'direct'
    probe.deadline = this.#env.now + this.#timeoutMs()
    this.ping(target, probe.seq)
  }

  /** `boot`: the sender's boot, if it names one. */
  pong(from: PeerId, seq: number, boot: BootId | undefined): void {
    const probe = this.#probes.get(from)
    if (probe?.seq === seq && (boot === undefined || boot === probe.boot)) {
      this.#probes.delete(from)
      this.#env.health.better()
      if (probe.stage === 'direct') this.#links.answered(from, true)
    }
    const relay = this.#relays.get(seq)
    if (relay?.target === from) this.#answer(seq, relay, true)
  }

  /** A transfer with that peer has made progress [bytes-are-life]. */
  heard(peer: PeerId): void {
    const probe = this.#probes.get(peer)
    if (probe !== undefined && this.#view.table.connection(peer) === probe.boot) probe.isHeard = true
    for (const [seq, relay] of this.#relays) if (relay.target === peer) this.#answer(seq, relay, true)
  }

  ack(from: PeerId, seq: number, target: PeerId, ok: boolean): void {
    const probe = this.#probes.get(target)
    if (probe?.seq !== seq || !probe.asked.includes(from)) return
    if (!ok) {
      probe.answers += 1
      return
    }
    this.#probes.delete(target)
    this.#links.forwarded(target)
  }

  /** Another peer cannot reach `target`, and asks this one to try. */
  request(requester: PeerId, seq: number, target: PeerId): void {
    if (this.#relays.size >= MAX_RELAYS) return
    if (!this.#links.has(target)) {
      this.#env.send(requester, { kind: 'pingAck', seq, target, ok: false })
      return
    }
    const own = ++this.#seq
    const { now, settings } = this.#env
    this.#relays.set(own, { requester, seq, target, deadline: now + settings.probeTimeoutMs })
    this.ping(target, own)
  }

  tick(): void {
    const { now, health } = this.#env
    for (const probe of [...this.#probes.values()]) {
      if (probe.deadline > now) continue
      if (probe.isHeard) {
        this.#probes.delete(probe.target)
        this.#links.answered(probe.target, true)
        continue
      }
      if (probe.stage === 'direct') {
        this.#links.silent(probe.target)
        this.#askOthers(probe)
        continue
      }
      this.#probes.delete(probe.target)
      // If the helpers did not answer either, the trouble may be here.
      if (probe.asked.length > 0 && probe.answers === 0) health.worse()
      this.#links.failed(probe.target)
      this.#view.doubt(probe.target, probe.boot)
      this.#links.askIfDoubtful(probe.target)
    }
    for (const [seq, relay] of [...this.#relays]) if (relay.deadline <= now) this.#answer(seq, relay, false)
  }

  /** This peer was stalled for `ms`, so all open probes may take that much longer. */
  extend(ms: number): void {
    for (const probe of this.#probes.values()) {
      probe.deadline = Math.max(Math.min(probe.deadline + ms, probe.limit), this.#env.now + GRACE_MS)
    }
  }

  clear(): void {
    this.#probes.clear()
    this.#relays.clear()
  }

  nextAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { deadline } of this.#probes.values()) next = Math.min(next, deadline)
    for (const { deadline } of this.#relays.values()) next = Math.min(next, deadline)
    return next
  }

  #askOthers(probe: Probe): void {
    const { now, settings, random } = this.#env
    const helpers = this.#links.reachable().filter((peer) => peer !== probe.target)
    probe.stage = 'indirect'
    probe.deadline = now + INDIRECT_WAIT * this.#timeoutMs()
    probe.asked = sample(helpers, settings.indirectProbes, random)
    for (const peer of probe.asked) {
      this.#env.send(peer, { kind: 'pingReq', seq: probe.seq, target: probe.target })
    }
  }

  #answer(own: number, relay: RelayedProbe, ok: boolean): void {
    this.#relays.delete(own)
    this.#env.send(relay.requester, { kind: 'pingAck', seq: relay.seq, target: relay.target, ok })
  }

  #timeoutMs(): number {
    return this.#env.settings.probeTimeoutMs * this.#env.health.multiplier
  }
}
