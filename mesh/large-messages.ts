// Exponential back-off for resending large messages. The protocol resends after `resendMs` without an answer. A busy peer
// needs longer for megabytes, and each resend would put it further behind, until it seems dead.
//
// - [large-resends-back-off] The pause before resending a large message doubles each time, up to a limit. Small messages
//   never wait.
// - [new-link-resets-backoff] A new link ends all pauses, because messages on the old one may be lost.

import type { PeerId } from './ids.ts'

const LARGE_BYTES = 64 * 1024
/** As a multiple of `resendMs`. */
const LONGEST_PAUSE = 16

export const areLarge = (blocks: readonly Uint8Array[]): boolean =>
  blocks.reduce((sum, { byteLength }) => sum + byteLength, 0) >= LARGE_BYTES

interface Time {
  readonly now: number
  readonly settings: { readonly resendMs: number }
}

export class LargeMessages {
  readonly #time: Time
  /** By receiver and name, oldest first. */
  readonly #sent = new Map<string, { readonly at: number; readonly pauseMs: number }>()

  constructor(time: Time) {
    this.#time = time
  }

  /** True if it is too early to resend. */
  isUnderWay(to: PeerId, name: string): boolean {
    const sent = this.#sent.size === 0 ? undefined : this.#sent.get(`${to} ${name}`)
    return sent !== undefined && this.#time.now - sent.at < sent.pauseMs
  }

  sent(to: PeerId, name: string): void {
    const { now, settings } = this.#time
    const longestMs = LONGEST_PAUSE * settings.resendMs
    for (const [key, { at }] of this.#sent) {
      if (now - at < 2 * longestMs) break
      this.#sent.delete(key)
    }
    const key = `${to} ${name}`
    const pauseMs = Math.min(longestMs, 2 * (this.#sent.get(key)?.pauseMs ?? settings.resendMs)) // [large-resends-back-off]
    this.#sent.delete(key)
    this.#sent.set(key, { at: now, pauseMs })
  }

  /** Resets the back-off: the next message with that name is a new one. */
  arrived(to: PeerId, name: string): void {
    if (this.#sent.size > 0) this.#sent.delete(`${to} ${name}`)
  }

  /** [new-link-resets-backoff] */
  reconnected(peer: PeerId): void {
    for (const key of this.#sent.keys()) if (key.startsWith(`${peer} `)) this.#sent.delete(key)
  }
}
