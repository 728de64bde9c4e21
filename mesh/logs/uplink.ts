// Which replicas of a log get its large blocks first. All copies leave through the writer's uplink, so on a slow one, two copies
// at once take twice as long, although a commit needs only one of them. So a majority of the replicas is *preferred*, and the
// others are *spare*. With 12 MB for the replicas B and C, at 1 MB a second:
//
//     0 s    B and C get the first blocks
//     2 s    each has 1 MB, so C's link is slow, and no faster than B's. C waits
//     13 s   B has everything, which commits it. C gets the rest from the store
//
// - [spare-waits-on-slow-uplink] A spare replica whose link is not known to be fast gets `TRIAL_BYTES` of large blocks. It gets more
//   only when the preferred replicas have theirs. Small blocks are never held back, except behind large ones of the same log.
// - [spare-waits-only-for-transfers] A spare replica waits only while the blocks of each preferred one are moving over its link, and
//   for `LONGEST_WAIT_MS` at most. Otherwise a frozen replica would stop all commits, or a busy log would lack a copy for good.
// - [faster-replica-is-preferred] A spare replica that gets ahead of a preferred one takes its place. Otherwise each commit would
//   wait for the slowest link.

import type { Env } from '../env.ts'
import { machineOf, type PeerId } from '../ids.ts'
import { LARGE_BYTES } from '../large-messages.ts'
import { majority } from '../quorum.ts'

const TRIAL_BYTES = 1024 * 1024
/** A replica is fast from 32 Mbit/s on. */
const FAST_BYTES_PER_MS = 4000
/** Large blocks that a fast replica has in flight while it catches up, so that it gains on a writer that goes on. */
const CATCH_UP_BYTES = 8 * 1024 * 1024
/** The default time limit of a call. */
const LONGEST_WAIT_MS = 30_000

/** One large message that is not acknowledged yet. */
interface LargeAppend {
  /** The log's length after its blocks. */
  readonly upTo: number
  readonly bytes: number
  /** Its bytes, and those of the unacknowledged messages before it. */
  readonly load: number
  readonly sentAt: number
}

/** A replica, as its writer knows it. */
export interface Receiver {
  readonly replica: { readonly peer: PeerId }
  readonly acknowledged: number
  large: readonly LargeAppend[]
  /** Since when it is held back, until it has caught up. */
  waitingSince?: number | undefined
}

const bytesInFlight = ({ large }: Receiver): number => large.reduce((sum, { bytes }) => sum + bytes, 0)

export class Uplink {
  readonly #env: Env
  /** The preferred replicas come first. */
  readonly #order: Receiver[]
  #advancedAt = Number.NEGATIVE_INFINITY

  constructor(env: Env, receivers: readonly Receiver[]) {
    this.#env = env
    this.#order = receivers.toSorted(
      (one, other) => Number(this.#isLocal(other)) - Number(this.#isLocal(one)),
    )
  }

  /** When a replica has last acknowledged large blocks. */
  get advancedAt(): number {
    return this.#advancedAt
  }

  sent(to: Receiver, upTo: number, bytes: number): void {
    if (bytes < LARGE_BYTES) return
    to.large = [...to.large, { upTo, bytes, load: bytesInFlight(to) + bytes, sentAt: this.#env.now }]
  }

  /** Call it after each acknowledgement. */
  acknowledged(by: Receiver): void {
    const arrived = by.large.findLast(({ upTo }) => upTo <= by.acknowledged)
    if (arrived === undefined) return
    const { now, settings, transfers } = this.#env
    by.large = by.large.filter(({ upTo }) => upTo > by.acknowledged)
    this.#advancedAt = now
    const tookMs = now - arrived.sentAt
    if (arrived.load >= tookMs * FAST_BYTES_PER_MS) transfers.fast.add(machineOf(by.replica.peer))
    else if (tookMs > 2 * settings.resendMs) transfers.fast.delete(machineOf(by.replica.peer))
    // One block ahead may be chance, and after each change both replicas would have their blocks in flight.
    const slower = this.#preferred.find(
      (each) => !this.#isLocal(each) && each.acknowledged + 1 < by.acknowledged,
    )
    if (slower === undefined || this.#preferred.includes(by)) return
    const place = this.#order.indexOf(slower) // [faster-replica-is-preferred]
    this.#order[this.#order.indexOf(by)] = slower
    this.#order[place] = by
  }

  /** Whether a block that has just been appended goes to that replica at once [spare-waits-on-slow-uplink]. */
  takes(to: Receiver, bytes: number): boolean {
    return bytes < LARGE_BYTES || !this.#isSlowSpare(to) || bytesInFlight(to) < TRIAL_BYTES
  }

  /** Whether a replica that is behind gets more blocks before it has acknowledged the last ones. */
  takesMore(to: Receiver): boolean {
    return to.large.length > 0 && this.#isFast(to) && bytesInFlight(to) < CATCH_UP_BYTES
  }

  /** Whether a replica that is behind has to wait [spare-waits-only-for-transfers]. Notes when the wait has begun. */
  holdsBack(to: Receiver): boolean {
    if (!this.#isSlowSpare(to)) return false
    const remote = this.#preferred.filter((each) => !this.#isLocal(each))
    if (remote.length === 0 || !remote.every((each) => this.#isReceiving(each))) return false
    to.waitingSince ??= this.#env.now
    return this.#env.now - to.waitingSince < LONGEST_WAIT_MS
  }

  get #preferred(): readonly Receiver[] {
    return this.#order.slice(0, majority(this.#order.length))
  }

  #isReceiving({ replica, large: [oldest] }: Receiver): boolean {
    const { transfers, settings } = this.#env
    if (oldest === undefined || transfers.lagMs(replica.peer) === 0) return false
    return transfers.waitedMs(replica.peer, oldest.sentAt) < settings.stepTimeoutMs
  }

  #isSlowSpare(receiver: Receiver): boolean {
    return !this.#isFast(receiver) && !this.#preferred.includes(receiver)
  }

  #isFast({ replica }: Receiver): boolean {
    return this.#env.transfers.fast.has(machineOf(replica.peer))
  }

  #isLocal({ replica }: Receiver): boolean {
    return machineOf(replica.peer) === machineOf(this.#env.self)
  }
}
