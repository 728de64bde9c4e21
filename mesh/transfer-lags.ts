// What the protocol knows of transfers that take a while. The transport reports a link's *lag*: for how long its oldest frame has
// been under way, in either direction. On a slow link, that can be minutes, and nothing has failed.
//
//     0 s     A asks B for blocks
//     0.1 s   B has read them, and queues 4 MB
//     9 s     the lag is 8.9 s, so B has been silent for only 0.1 s, and A does not ask again
//
// - [time-outs-add-lag] Whoever waits for a peer's answer adds the lag to the time-out. Otherwise a resend would queue up behind the
//   bytes that it repeats. An answer that was never sent is still missed on a busy link, once the older frames have arrived.
// - [stalled-transfer-has-no-lag] The lag counts only while reports come. Otherwise a peer that froze in the middle of a transfer
//   would be waited for until its link is closed.

import { machineOf, type PeerId } from './ids.ts'

/** A transfer without progress for this long has stalled. TCP repeats a lost packet twice in that time. */
export const TRANSFER_STALLED_MS = 1500
/** The lag outlasts its transfer by this time, in which the last frame is stored and answered. */
const ANSWER_MS = 250

export class TransferLags {
  readonly #time: { readonly now: number }
  /** By machine: when the oldest frame was queued, and until when that counts. */
  readonly #running = new Map<PeerId, { readonly since: number; readonly until: number }>()

  constructor(time: { readonly now: number }) {
    this.#time = time
  }

  /** `lagMs` is 0 when the transfer is over. */
  reported(machine: PeerId, lagMs: number): void {
    const { now } = this.#time
    const since = lagMs > 0 ? now - lagMs : this.#running.get(machine)?.since
    if (since !== undefined)
      this.#running.set(machine, { since, until: now + (lagMs > 0 ? TRANSFER_STALLED_MS : ANSWER_MS) })
  }

  disconnected(machine: PeerId): void {
    this.#running.delete(machine)
  }

  /** 0 if no transfer with the peer's machine is running. */
  lagMs(peer: PeerId | undefined, now = this.#time.now): number {
    if (this.#running.size === 0 || peer === undefined) return 0
    const machine = machineOf(peer)
    const running = this.#running.get(machine)
    if (running === undefined) return 0
    if (now < running.until) return now - running.since // [stalled-transfer-has-no-lag]
    this.#running.delete(machine)
    return 0
  }

  /** The time since `askedAt`, without the lag [time-outs-add-lag]. */
  waitedMs(peer: PeerId | undefined, askedAt: number): number {
    return this.#time.now - askedAt - this.lagMs(peer)
  }
}
