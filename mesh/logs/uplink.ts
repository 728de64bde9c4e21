// Which replicas of a log get its large blocks first. All copies leave through the writer's uplink, so on a slow one, two copies
// at once take twice as long, although a commit needs only one of them. So a majority of the replicas is *preferred*, and the
// others are *spare*. With 12 MB for the replicas B and C, at 1 MB a second:
//
//     0 s      B and C get the first blocks
//     1 s      each has 0.5 MB, so B is slow, and C is no faster. C waits
//     12.5 s   B has everything, which commits it. C gets the rest from the store
//
// - [spare-waits-on-slow-uplink] While the preferred replicas are slow, a spare one gets only `TRIAL_BYTES` of a run of large
//   blocks. Small blocks are never held back, except behind large ones of the same log.
// - [spare-waits-only-for-transfers] A spare replica waits only while the blocks of each preferred one are moving over its link, and
//   for `LONGEST_WAIT_MS` at most. Otherwise a frozen replica would stop all commits, or a busy log would lack a copy for good.
// - [faster-replica-is-preferred] A spare replica that gets ahead of a preferred one takes its place. Otherwise each commit would
//   wait for the slowest link.
// - [bounded-unacknowledged-bytes] No replica has more than `MOST_BYTES` unacknowledged. It gets the rest from the store. Otherwise
//   the queue of a slow link would hold a whole checkpoint, and overflow.

import type { Env } from '../env.ts'
import { machineOf, type PeerId } from '../ids.ts'
import { LARGE_BYTES } from '../large-messages.ts'
import { majority } from '../quorum.ts'

/** Four of the smallest blocks of a transfer, in which a replica that is twice as fast gets two ahead. */
const TRIAL_BYTES = 512 * 1024
/** A replica is slow below 32 Mbit/s, unless it has answered within `PROMPT_MS`, which a sync can take. */
const SLOW_BYTES_PER_MS = 4000
const PROMPT_MS = 100
/** Twice what a journal keeps uncommitted, so that a replica which is about as fast as the others gets all blocks from memory. */
const MOST_BYTES = 16 * 1024 * 1024
/** A run of large blocks is over when none was in flight for this long. */
const RUN_GAP_MS = 1000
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
  /** By its last acknowledgement of large blocks. */
  isSlow?: boolean
  /** Since when it is held back, until it has caught up. */
  waitingSince?: number | undefined
}

const bytesInFlight = ({ large }: Receiver): number => large.reduce((sum, { bytes }) => sum + bytes, 0)

export class Uplink {
  readonly #env: Env
  /** The preferred replicas come first. */
  readonly #order: Receiver[]
  /** The bytes that each replica was sent in the present run. */
  readonly #run = new Map<Receiver, number>()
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
    const { now } = this.#env
    if (now - this.#advancedAt > RUN_GAP_MS && this.#order.every(({ large }) => large.length === 0))
      this.#run.clear()
    this.#run.set(to, (this.#run.get(to) ?? 0) + bytes)
    to.large = [...to.large, { upTo, bytes, load: bytesInFlight(to) + bytes, sentAt: now }]
  }

  /** Call it after each acknowledgement. */
  acknowledged(by: Receiver): void {
    const arrived = by.large.findLast(({ upTo }) => upTo <= by.acknowledged)
    if (arrived === undefined) return
    this.#advancedAt = this.#env.now
    by.large = by.large.filter(({ upTo }) => upTo > by.acknowledged)
    by.isSlow = this.#advancedAt - arrived.sentAt > Math.max(PROMPT_MS, arrived.load / SLOW_BYTES_PER_MS)
    // One block ahead may be chance, and after each change both replicas would have their blocks in flight.
    const slower = this.#preferred.find(({ acknowledged }) => acknowledged + 1 < by.acknowledged)
    if (slower === undefined || !this.#isSpare(by)) return
    const place = this.#order.indexOf(slower) // [faster-replica-is-preferred]
    this.#order[this.#order.indexOf(by)] = slower
    this.#order[place] = by
  }

  /** Whether a block that has just been appended goes to that replica at once [bounded-unacknowledged-bytes]. */
  takes(to: Receiver, bytes: number): boolean {
    return bytes < LARGE_BYTES || (bytesInFlight(to) < MOST_BYTES && !this.holdsBack(to))
  }

  /** Whether a replica that is behind gets more blocks before it has acknowledged the last ones, so that it gains on the writer. */
  takesMore(to: Receiver): boolean {
    return to.large.length > 0 && to.isSlow === false && bytesInFlight(to) < MOST_BYTES
  }

  /** Whether the replica has to wait [spare-waits-on-slow-uplink]. Notes when the wait has begun. */
  holdsBack(to: Receiver): boolean {
    if ((this.#run.get(to) ?? 0) < TRIAL_BYTES || !this.#isSpare(to)) return false
    const preferred = this.#preferred
    if (preferred.length === 0 || !preferred.every((each) => each.isSlow && this.#isReceiving(each)))
      return false
    to.waitingSince ??= this.#env.now
    return this.#env.now - to.waitingSince < LONGEST_WAIT_MS
  }

  /** Without a replica on this machine, which takes nothing of the uplink. */
  get #preferred(): readonly Receiver[] {
    return this.#order.slice(0, majority(this.#order.length)).filter((each) => !this.#isLocal(each))
  }

  #isSpare(receiver: Receiver): boolean {
    return this.#order.indexOf(receiver) >= majority(this.#order.length)
  }

  /** [spare-waits-only-for-transfers] */
  #isReceiving({ replica: { peer }, large: [oldest] }: Receiver): boolean {
    const { transferLags, settings } = this.#env
    if (transferLags.lagMs(peer) === 0) return false
    return transferLags.waitedMs(peer, oldest?.sentAt ?? this.#advancedAt) < settings.stepTimeoutMs
  }

  #isLocal({ replica }: Receiver): boolean {
    return machineOf(replica.peer) === machineOf(this.#env.self)
  }
}
