// Tells a busy process from a vanished machine (docs/adr/0053). Both are silent, but the kernel of a busy process still
// accepts connections. So this peer probes the port of each suspect, again and again, until it answers or is dead.
//
// - [busy-needs-open-port] A silent peer is waited for only while its port accepts every TCP probe in time, and for
//   `busyTimeoutMs` at most. Otherwise the actors of a vanished machine, or of a process that hangs, wait too long.
// - [own-stall-not-counted] This peer's own stalls do not count, because an answer may be waiting unread. Otherwise peers
//   that are busy one after the other declare each other dead.
// - [bounded-tcp-probes] All peers together probe about MOST_TCP_PROBES times. Each TCP probe stays in the queue of the
//   busy process, and a full queue is as silent as a vanished machine.

import type { BootId, PeerId } from '../ids.ts'
import type { MembershipEnv } from './env.ts'
import { MOST_TCP_PROBES, TCP_PROBE_EVERY_MS, TCP_PROBE_WAIT } from './settings.ts'
import type { Fact } from './types.ts'

interface Silence {
  readonly boot: BootId
  readonly addresses: readonly string[]
  since: number
  /** When the last TCP probe began. */
  probedAt: number
  isProbing: boolean
  hasAccepted: boolean
}

export class TcpProbes {
  readonly #env: MembershipEnv
  readonly #busyTimeoutMs: number
  readonly #size: () => number
  /** The silent peers that are being probed. */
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
    const silence = { boot, addresses, since: now, probedAt: now, isProbing: false, hasAccepted: false }
    this.#silences.set(peer, silence)
    this.#tcpProbe(silence)
  }

  end(peer: PeerId): void {
    this.#silences.delete(peer)
  }

  accepted(peer: PeerId, boot: BootId): void {
    const silence = this.#silences.get(peer)
    if (silence?.boot !== boot) return // [fence-late-messages]: the answer is about an earlier start
    silence.isProbing = false
    silence.hasAccepted = true
  }

  /** The silent peer is still being probed. */
  waitsFor(peer: PeerId): boolean {
    return this.#silences.has(peer)
  }

  /** The peer's port has accepted a probe, and `busyTimeoutMs` has not expired. */
  isThere(peer: PeerId): boolean {
    return this.#silences.get(peer)?.hasAccepted === true
  }

  tick(): void {
    const { now, settings, health } = this.#env
    const waitMs = TCP_PROBE_WAIT * settings.probeTimeoutMs * health.multiplier
    const everyMs = Math.max(TCP_PROBE_EVERY_MS, (this.#size() * this.#busyTimeoutMs) / MOST_TCP_PROBES) // [bounded-tcp-probes]
    for (const [peer, silence] of this.#silences) {
      const isUnanswered = silence.isProbing && now - silence.probedAt >= waitMs
      if (isUnanswered || now - silence.since >= this.#busyTimeoutMs)
        this.end(peer) // [busy-needs-open-port]
      else if (!silence.isProbing && now - silence.probedAt >= everyMs) this.#tcpProbe(silence)
    }
  }

  /** This peer was stalled for `ms` [own-stall-not-counted]. */
  extend(ms: number): void {
    for (const silence of this.#silences.values()) {
      silence.since += ms
      silence.probedAt += ms
    }
  }

  #tcpProbe(silence: Silence): void {
    silence.probedAt = this.#env.now
    silence.isProbing = true
    this.#env.emit({ type: 'tcpProbe', boot: silence.boot, addresses: silence.addresses })
  }
}
