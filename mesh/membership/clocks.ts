// Compares this machine's wall clock with those of the other hosts and replicas. Their readings come
// with the first view on each link, and with pongs. Each is kept as an offset from this peer's monotonic time.
//
// - [majority-sets-time] The mesh's time is that of the clock with which most clocks agree. In a tie, a clock that is
//   in use wins over a new one, and that over one that was found wrong. Then the earlier one wins: a late alarm does
//   less harm than an early one.
// - [wrong-clock-defers] A peer whose clock is far from that time says so, and uses the mesh's time instead. It still
//   does when the others have gone.
// - [stepped-clock-has-no-vote] A clock that was set has no vote at other peers until it has settled. Its own peer asks
//   the others again, because a machine that has slept sees the same step, and then its clock is right and its offsets
//   are wrong.
// - [follow-settled-time] Actors follow a clock step only when it has settled, or another clock confirms it. So a clock
//   that is wrong for a moment changes nothing, and one that stays wrong is found out first.

import type { PeerId } from '../ids.ts'
import { isLive } from './facts.ts'
import type { Membership } from './membership.ts'
import type { ClockReading, MembershipMessage } from './types.ts'

/** A smaller difference is a correction of the wall clock. A larger one means that it was set, or that the machine slept. */
export const STEP_MS = 1000
/** A clock step counts after it has lasted this long. */
const SETTLE_MS = 15_000
/** Clocks that differ by less agree. A wrong one has to come twice as close, so that its verdict does not flap. */
const TOLERANCE_MS = 10_000
/** A reading may be as old as its round trip, so that must be well below the tolerance. */
const ROUND_TRIP_MS = 3000
const REVIEW_MS = 1000

const RANK: Readonly<Record<ClockReading['standing'], number>> = { wrong: 0, new: 1, used: 2 }

interface ClockVote {
  readonly offset: number
  readonly standing: ClockReading['standing']
}

const isStep = (a: number, b: number): boolean => Math.abs(a - b) >= STEP_MS

const supportOf = ({ offset }: ClockVote, votes: readonly ClockVote[], toleranceMs: number): number =>
  votes.filter((other) => Math.abs(other.offset - offset) < toleranceMs).length

/** [majority-sets-time]. The offset of the mesh's time; undefined if the own clock agrees with it. */
function outvoted(own: ClockVote, others: readonly ClockVote[]): number | undefined {
  const votes = [own, ...others]
  const toleranceMs = own.standing === 'wrong' ? TOLERANCE_MS / 2 : TOLERANCE_MS
  if (2 * supportOf(own, votes, toleranceMs) > votes.length) return undefined
  const { offset } = votes
    .map((vote) => ({ ...vote, support: supportOf(vote, votes, TOLERANCE_MS) }))
    .sort((a, b) => b.support - a.support || RANK[b.standing] - RANK[a.standing] || a.offset - b.offset)[0]!
  return Math.abs(offset - own.offset) < toleranceMs ? undefined : offset
}

export class Clocks {
  readonly #membership: Pick<Membership, 'get' | 'asks'>
  readonly #changed: () => void
  /** `stale`: from before this machine's clock was set [stepped-clock-has-no-vote]. */
  readonly #votes = new Map<PeerId, ClockVote | 'stale'>()
  /** The message of each peer whose reading will count: its first view, or the answer to a ping. */
  readonly #views = new Set<PeerId>()
  readonly #pings = new Map<PeerId, { readonly seq: number; readonly at: number }>()
  #now = 0
  /** NaN before the first reading, which is no step. */
  #offset = Number.NaN
  /** The offset that actors go by [follow-settled-time]. */
  #settledOffset = Number.NaN
  #setAt = Number.NEGATIVE_INFINITY
  #reviewedAt = Number.NEGATIVE_INFINITY
  #isUsed = false
  #wrong: { readonly meshOffset: number; readonly aheadMs: number } | undefined

  constructor(membership: Pick<Membership, 'get' | 'asks'>, changed: () => void) {
    this.#membership = membership
    this.#changed = changed
  }

  /** How far this machine's clock is ahead, or behind if negative. Undefined unless it is wrong. */
  get aheadMs(): number | undefined {
    return this.#wrong?.aheadMs
  }

  /** The mesh's time at this monotonic time. Undefined unless this machine's clock is wrong [wrong-clock-defers]. */
  corrected(now: number): number | undefined {
    return this.#wrong && Math.round(now + this.#wrong.meshOffset)
  }

  /** The time for actors, given both clocks of this machine [wrong-clock-defers], [follow-settled-time]. */
  settled(now: number, wall: number): number {
    return isStep(wall - now, this.#settledOffset) ? now + this.#settledOffset : wall
  }

  /** Both clocks of this machine, before each step. */
  read(now: number, wall: number): void {
    this.#now = now
    if (isStep(wall - now, this.#offset)) this.#noteStep()
    this.#offset = wall - now
    if (this.#isSettled && !this.#wrong) this.#settledOffset = this.#offset
  }

  #noteStep(): void {
    this.#setAt = this.#now
    this.#isUsed = false
    this.#views.clear()
    this.#pings.clear()
    for (const peer of this.#votes.keys()) this.#votes.set(peer, 'stale') // [stepped-clock-has-no-vote]
  }

  connected(peer: PeerId): void {
    this.#votes.delete(peer)
    this.#views.add(peer)
  }

  disconnected(peer: PeerId): void {
    this.#views.delete(peer)
  }

  /** Returns the message with this clock's reading, if its kind has one. */
  sending(to: PeerId, message: MembershipMessage): MembershipMessage {
    if (message.kind === 'ping' && this.#awaitedPong(to) === undefined)
      this.#pings.set(to, { seq: message.seq, at: this.#now })
    if ((message.kind !== 'view' && message.kind !== 'pong') || !this.#isSettled) return message // [stepped-clock-has-no-vote]
    return { ...message, clock: { wall: Math.round(this.#now + this.#offset), standing: this.#standing } }
  }

  heard(from: PeerId, message: MembershipMessage): void {
    if (message.kind === 'pong' && message.seq === this.#awaitedPong(from)) this.#pings.delete(from)
    else if (message.kind !== 'view' || !this.#views.delete(from)) return
    const { clock } = message
    if (clock === undefined || !this.#mayVote(from)) this.#votes.delete(from)
    else this.#votes.set(from, { offset: clock.wall - this.#now, standing: clock.standing })
    this.#judge()
  }

  tick(isAdmitted: boolean): void {
    this.#isUsed ||= isAdmitted && this.#isSettled
    if (this.#now - this.#reviewedAt < REVIEW_MS) return
    this.#reviewedAt = this.#now
    for (const peer of this.#pings.keys()) if (this.#awaitedPong(peer) === undefined) this.#pings.delete(peer)
    for (const [peer, vote] of this.#votes) {
      const member = this.#membership.get(peer)
      if (member === undefined || !(member.connected || isLive(member.liveness))) this.#votes.delete(peer)
      else if (vote === 'stale') this.#membership.asks(member.boot)
    }
    this.#judge()
  }

  /** For an attached process, which has no votes: takes the verdict on its machine. */
  adopt(aheadMs: number | undefined): void {
    if (aheadMs === this.aheadMs) return
    this.#wrong = aheadMs === undefined ? undefined : { meshOffset: this.#offset - aheadMs, aheadMs }
    this.#settledOffset = this.#wrong?.meshOffset ?? this.#offset
  }

  #judge(): void {
    const others = [...this.#votes.values()].filter((vote) => vote !== 'stale')
    // Without other readings the verdict stays [wrong-clock-defers], unless the clock stepped and no peer can be asked.
    if (others.length === 0 && (this.#isSettled || this.#votes.size > 0)) return
    const own = { offset: this.#offset, standing: this.#standing }
    const meshOffset = outvoted(own, others)
    const before = this.#wrong
    if (meshOffset === undefined) {
      this.#wrong = undefined
      if (supportOf(own, others, TOLERANCE_MS) > 0) this.#settledOffset = own.offset // [follow-settled-time]
    } else {
      const aheadMs = Math.round(this.#offset - meshOffset)
      const isSame = (a: number, b: number): boolean => Math.abs(a - b) < ROUND_TRIP_MS
      // Readings vary with their delay, which must not make the time go back and forth.
      if (before && isSame(before.meshOffset, meshOffset) && isSame(before.aheadMs, aheadMs)) return
      this.#wrong = { meshOffset, aheadMs }
      this.#settledOffset = meshOffset // [wrong-clock-defers]
    }
    if (this.#wrong !== before) this.#changed()
  }

  /** Callers have no vote: a few scripts on one laptop would outvote the servers. */
  #mayVote(peer: PeerId): boolean {
    const description = this.#membership.get(peer)?.description
    return description !== undefined && (description.canHost || description.canKeep)
  }

  #awaitedPong(from: PeerId): number | undefined {
    const ping = this.#pings.get(from)
    return ping && this.#now - ping.at < ROUND_TRIP_MS ? ping.seq : undefined
  }

  get #isSettled(): boolean {
    return this.#now - this.#setAt >= SETTLE_MS
  }

  get #standing(): ClockReading['standing'] {
    return this.#wrong ? 'wrong' : this.#isUsed ? 'used' : 'new'
  }
}
