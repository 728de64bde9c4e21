// Connects to a peer with several known addresses.
//
// - [silent-address-delays-none] A silent address delays neither the other addresses nor the next dial. If the first
//   packet of a connection is lost, TCP repeats it after 1, 3 and 7 seconds, but a new dial sends one at once. So a
//   dial that began during a cut must end soon.
// - [slow-is-not-silent] An overloaded machine is not silent, because its kernel accepts the connection. The following
//   steps take longer there, and `patience` multiplies their time-outs.
// - [one-connection-stays] If several connections succeed, only one stays.
// - [link-ends-dials] Dials of a peer end when it gets a link. After a cut, TCP would complete them all, and each costs
//   a handshake.

import type { Connection } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { isPlainTcp } from '../addresses.ts'
import { DIAL_TIMEOUT_MS, NEXT_ADDRESS_MS, SILENT_MS } from '../limits.ts'

export interface DialOptions {
  readonly signal: AbortSignal
  /** libp2p tells it how far the dial is. */
  onProgress(event: { readonly type: string }): void
}

export type Dial = (target: Multiaddr, options: DialOptions) => Promise<Connection>

/** The first step of libp2p after the other side has accepted. */
const ACCEPTED = 'upgrader:encrypt-outbound-connection'

export class Dialler {
  readonly #dial: Dial
  /** Running dials. A signal must not be aborted after its dial, because libp2p would close the connection. */
  readonly #ends = new Map<AbortController, Multiaddr>()
  readonly #isLinked: (target: Multiaddr) => boolean

  /** `isLinked`: the address names a peer, and that peer has a link that is as good. */
  constructor(dial: Dial, isLinked: (target: Multiaddr) => boolean) {
    this.#dial = dial
    this.#isLinked = isLinked
  }

  /**
   * Resolves with a connection to the first address that answers. `patience` multiplies the time-outs. Rejects with an
   * AggregateError if none does.
   */
  async connect(targets: readonly Multiaddr[], patience: number): Promise<Connection> {
    const attempts: Promise<Connection>[] = []
    let isOpen = false
    for (const target of targets) {
      if (this.#isLinked(target)) break // [link-ends-dials]
      const attempt = this.#connect(target, patience)
      attempts.push(attempt)
      const ended = attempt.then(
        () => {
          isOpen = true
        },
        () => {},
      )
      await Promise.race([ended, pause(NEXT_ADDRESS_MS * patience)]) // [silent-address-delays-none]
      if (isOpen) break
    }
    const first = await Promise.any(attempts)
    const close = (connection: Connection): void => {
      if (connection !== first) connection.abort(new Error('another address answered before')) // [one-connection-stays]
    }
    for (const attempt of attempts) attempt.then(close, () => {})
    return first
  }

  /** [link-ends-dials] */
  linkOpened(): void {
    for (const [end, target] of this.#ends) if (this.#isLinked(target)) end.abort()
  }

  stop(): void {
    for (const end of this.#ends.keys()) end.abort()
  }

  async #connect(target: Multiaddr, patience: number): Promise<Connection> {
    const end = new AbortController()
    // Other transports take several round trips before libp2p reports anything, so silence cannot be told from distance.
    let isAccepted = !isPlainTcp(target)
    let isSilent = false
    const look = (): void => {
      isSilent = !isAccepted && this.#ends.has(end)
      if (isSilent) end.abort()
    }
    // What has arrived meanwhile is read first: this process may have been late itself.
    const silence = setTimeout(() => setImmediate(look), SILENT_MS) // [silent-address-delays-none]
    const whole = setTimeout(() => end.abort(), DIAL_TIMEOUT_MS * patience) // [slow-is-not-silent]
    this.#ends.set(end, target)
    try {
      const onProgress = ({ type }: { readonly type: string }): void => {
        isAccepted ||= type === ACCEPTED
      }
      return await this.#dial(target, { signal: end.signal, onProgress })
    } catch (error) {
      throw isSilent ? new Error('nothing answers there') : error
    } finally {
      this.#ends.delete(end)
      clearTimeout(silence)
      clearTimeout(whole)
    }
  }
}

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms).unref())
