// Exponential back-off for large commands, and for large answers to repeated requests. A busy peer needs longer than `resendMs`
// for megabytes, and each copy would put it further behind, until it seems dead. The time on the link does not count
// [time-outs-add-lag].
//
// - [large-resends-back-off] The pause before resending a large message doubles each time, up to a limit. Small messages
//   never wait.
// - [new-link-resets-backoff] A new link ends all pauses, because messages on the old one may be lost.

import type { PeerId } from './ids.ts'
import type { TransferLags } from './transfer-lags.ts'

export const LARGE_BYTES = 64 * 1024
/** As a multiple of `resendMs`. */
export const LONGEST_PAUSE = 16

export const bytesIn = (blocks: readonly Uint8Array[]): number =>
  blocks.reduce((sum, { byteLength }) => sum + byteLength, 0)

export const areLarge = (blocks: readonly Uint8Array[]): boolean => bytesIn(blocks) >= LARGE_BYTES

interface Time {
  readonly now: number
  readonly settings: { readonly resendMs: number }
  readonly transferLags: Pick<TransferLags, 'waitedMs'>
}

export class LargeMessages {
  readonly #time: Time
  /** By receiver and name, oldest first. */
  readonly #sent = new Map<string, { readonly to: PeerId; readonly at: number; readonly pauseMs: number }>()

  constructor(time: Time) {
    this.#time = time
  }

  /** True if it is too early to resend. */
  isUnderWay(to: PeerId, name: string): boolean {
    const sent = this.#sent.size === 0 ? undefined : this.#sent.get(`${to} ${name}`)
    return sent !== undefined && this.#time.transferLags.waitedMs(to, sent.at) < sent.pauseMs
  }

  sent(to: PeerId, name: string): void {
    const { now, settings, transferLags } = this.#time
    const longestMs = LONGEST_PAUSE * settings.resendMs
    for (const [key, sent] of this.#sent) {
      if (transferLags.waitedMs(sent.to, sent.at) < 2 * longestMs) break
      this.#sent.delete(key)
    }
    const key = `${to} ${name}`
    const pauseMs = Math.min(longestMs, 2 * (this.#sent.get(key)?.pauseMs ?? settings.resendMs)) // [large-resends-back-off]
    this.#sent.delete(key)
    this.#sent.set(key, { to, at: now, pauseMs })
  }

  /** [new-link-resets-backoff] */
  reconnected(peer: PeerId): void {
    for (const key of this.#sent.keys()) if (key.startsWith(`${peer} `)) this.#sent.delete(key)
  }
}
