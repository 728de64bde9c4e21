// Tells a busy process from a vanished machine (docs/adr/0036). Both are silent, but the kernel of a busy process still
// accepts connections. So this peer knocks at the port of each suspect, again and again, until it speaks or is dead.
//
// N1 A silent peer is waited for only while its port accepts every knock in time, and for `busyTimeoutMs` at most.
// N2 Time in which this peer did not listen does not count: the other one may have spoken long ago.
// N3 All peers together knock about MOST_KNOCKS times. Each knock stays in the queue of the busy process, and a full
//    queue is as silent as a vanished machine.

import type { BootId, PeerId } from '../ids.ts'
import type { MembershipEnv } from './env.ts'
import { KNOCK_EVERY_MS, KNOCK_WAIT, MOST_KNOCKS } from './settings.ts'
import type { Fact } from './types.ts'

interface Silence {
  readonly boot: BootId
  readonly addresses: readonly string[]
  since: number
  /** When the last knock began. */
  knockedAt: number
  isKnocking: boolean
  hasAccepted: boolean
}

export class Knocks {
  readonly #env: MembershipEnv
  readonly #busyTimeoutMs: number
  readonly #size: () => number
  /** Of the peers that are waited for. */
  readonly #silences = new Map<PeerId, Silence>()

  /** `size`: the number of live peers. */
  constructor(env: MembershipEnv, busyTimeoutMs: number, size: () => number) {
    this.#env = env
    this.#busyTimeoutMs = busyTimeoutMs
    this.#size = size
  }

  /** That boot has fallen silent. */
  begin({ peer, boot, description: { addresses } }: Fact): void {
    if (this.#busyTimeoutMs === 0) return
    const { now } = this.#env
    const silence = { boot, addresses, since: now, knockedAt: now, isKnocking: false, hasAccepted: false }
    this.#silences.set(peer, silence)
    this.#knock(silence)
  }

  end(peer: PeerId): void {
    this.#silences.delete(peer)
  }

  accepted(peer: PeerId, boot: BootId): void {
    const silence = this.#silences.get(peer)
    if (silence?.boot !== boot) return // guarantees R6: the answer is about an earlier start
    silence.isKnocking = false
    silence.hasAccepted = true
  }

  /** Its process may be there. */
  waitsFor(peer: PeerId): boolean {
    return this.#silences.has(peer)
  }

  /** Its process is there, and has time left. */
  isThere(peer: PeerId): boolean {
    return this.#silences.get(peer)?.hasAccepted === true
  }

  tick(): void {
    const { now, settings, health } = this.#env
    const waitMs = KNOCK_WAIT * settings.probeTimeoutMs * health.multiplier
    const everyMs = Math.max(KNOCK_EVERY_MS, (this.#size() * this.#busyTimeoutMs) / MOST_KNOCKS) // N3
    for (const [peer, silence] of this.#silences) {
      const isUnanswered = silence.isKnocking && now - silence.knockedAt >= waitMs
      if (isUnanswered || now - silence.since >= this.#busyTimeoutMs)
        this.end(peer) // N1
      else if (!silence.isKnocking && now - silence.knockedAt >= everyMs) this.#knock(silence)
    }
  }

  /** This peer did not listen for `ms` (N2). */
  extend(ms: number): void {
    for (const silence of this.#silences.values()) {
      silence.since += ms
      silence.knockedAt += ms
    }
  }

  #knock(silence: Silence): void {
    silence.knockedAt = this.#env.now
    silence.isKnocking = true
    this.#env.emit({ type: 'knock', boot: silence.boot, addresses: silence.addresses })
  }
}
