// The membership of an attached process (attached.ts). The process has no opinions of its own: it shows its holder's view of the
// machines, and answers with its own fact. All its links pass through the holder, so they end with the holder's socket.

import { type BootId, compareIds, isAttached, machineOf, type PeerId, peerOfBoot } from '../ids.ts'
import { verdictOnAttached } from './attached.ts'
import { isLive, isLost } from './facts.ts'
import type { MembershipRole } from './membership.ts'
import { Reach } from './reach.ts'
import { TAKE_OVER_MS } from './settings.ts'
import type { Fact, Member, MembershipEffect, MembershipInput, MembershipMessage } from './types.ts'
import { type PeerVerdict, UNKNOWN } from './verdict.ts'

type Mirror = MembershipMessage & { readonly kind: 'mirror' }

export class MirroredMembership implements MembershipRole {
  readonly doubt = 1
  self: Fact
  readonly #holder: PeerId
  #members: readonly Member[] = []
  #live: readonly Member[] = []
  #reach = new Reach([])
  /** The last view of the present holder. */
  #mirror: Mirror | undefined
  #attachedAt = 0
  #now = 0

  constructor(self: Fact) {
    this.self = self
    this.#holder = machineOf(self.peer)
  }

  members(): readonly Member[] {
    return this.#members
  }
  live(): readonly Member[] {
    return this.#live
  }
  reach(): Reach {
    return this.#reach
  }
  get(peer: PeerId): Member | undefined {
    return this.#members.find((member) => member.peer === peer)
  }

  verdict(peer: PeerId): PeerVerdict {
    const machine = machineOf(peer)
    const member = this.get(machine)
    if (isAttached(peer)) return verdictOnAttached(peer, member, this.verdict(machine), this.#now)
    if (member === undefined) return UNKNOWN
    const { boot, since, liveness, connected } = member
    if (!isLive(liveness)) return { ...UNKNOWN, cause: isLost(liveness) ? 'dead' : 'silent', boot, since }
    return { peer: 'good', link: connected ? 'good' : 'down', cause: undefined, boot, since, isStable: true }
  }
  isGone(peer: PeerId): boolean {
    return !isLive(this.get(machineOf(peer))?.liveness ?? 'alive')
  }
  asks(): boolean {
    return false
  }
  hasWrongClock(boot: BootId): boolean {
    return this.get(machineOf(peerOfBoot(boot)))?.description.clockAheadMs !== undefined
  }
  nextTickAt(): number {
    return Number.POSITIVE_INFINITY
  }

  step(input: MembershipInput, now: number): MembershipEffect[] {
    this.#now = now
    switch (input.type) {
      case 'message':
        return input.from === this.#holder && input.message.kind === 'mirror' ? this.#hear(input.message) : []
      case 'disconnected':
        if (input.peer !== this.#holder) return []
        this.#mirror = undefined
        return this.#show(this.#members.map((member) => ({ ...member, connected: false })))
      case 'describe':
        this.self = { ...this.self, description: input.description }
        return []
      case 'behind':
        this.self = { ...this.self, behind: input.copies }
        return []
      case 'reboot':
        this.self = { ...this.self, boot: input.boot }
        return []
      default:
        return []
    }
  }

  #hear(message: Mirror): MembershipEffect[] {
    const isNew = message.facts.length > 0 && message.seq > (this.#mirror?.seq ?? -1)
    if (this.#mirror === undefined) this.#attachedAt = this.#now
    if (isNew) this.#mirror = message
    const mirror = this.#mirror
    const pong = { kind: 'pong', seq: mirror?.seq ?? Number.MAX_SAFE_INTEGER, facts: [this.self] } as const
    const isCurrent = mirror === undefined || (!isNew && mirror.facts.length === this.#members.length)
    return [{ type: 'send', to: this.#holder, message: pong }, ...(isCurrent ? [] : this.#adopt(mirror))]
  }

  #adopt({ facts, linked }: Mirror): MembershipEffect[] {
    const shown = facts.map((fact): Member => {
      const known = this.get(fact.peer)
      const isSame = known?.boot === fact.boot && known.liveness === fact.liveness
      return { ...fact, since: isSame ? known.since : this.#now, connected: linked.includes(fact.peer) }
    })
    // A new holder has yet to meet the other machines. Without them, this process would take itself for cut off.
    const awaited = this.#now - this.#attachedAt < TAKE_OVER_MS ? this.#members : []
    const missing = awaited.filter(({ peer }) => !facts.some((fact) => fact.peer === peer))
    return this.#show([...shown, ...missing].sort((a, b) => compareIds(a.peer, b.peer)))
  }

  #show(members: readonly Member[]): MembershipEffect[] {
    const changes = members.flatMap(({ peer, boot, liveness: after }) => {
      const known = this.get(peer)
      const isSame = known?.boot === boot && known.liveness === after
      return isSame || peer === this.#holder
        ? []
        : ({ type: 'changed', peer, before: known?.liveness ?? 'unknown', after } as const)
    })
    this.#members = members
    this.#live = members.filter(({ liveness }) => isLive(liveness))
    this.#reach = new Reach(this.#live)
    return changes
  }
}
