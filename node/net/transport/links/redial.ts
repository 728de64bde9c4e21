// Dials wanted peers again and again: at once when they are wanted or lost, then with growing, random pauses, without
// end. libp2p itself gives up after five attempts.
//
// - [one-dial-per-peer] There is at most one dial per peer at a time, and none while the peer has a direct link.
// - [dial-only-wanted] A peer that is no longer wanted is not dialled again.
// - [redial-relayed-peers] A peer with a relayed link is still dialled, less and less often.

import type { Multiaddr } from '@multiformats/multiaddr'
import { compareIds, type PeerId } from '../../../../mesh/ids.ts'
import { dialable, inWords } from '../addresses.ts'
import { ANOTHER_PEER } from '../errors.ts'
import {
  MAX_DIAL_PATIENCE,
  REDIAL_COURTESY_MS,
  REDIAL_EAGER_CAP_MS,
  REDIAL_EAGER_MS,
  REDIAL_FIRST_MS,
  REDIAL_PATIENT_CAP_MS,
  REDIAL_RELAYED_CAP_MS,
} from '../limits.ts'
import type { DialOutcome } from './meeting.ts'

/** The pause before the next attempt, without its random part. `sinceMs`: how long the peer has been missing. */
export const pauseBefore = (attempt: number, sinceMs: number): number =>
  Math.min(
    REDIAL_FIRST_MS * 2 ** Math.min(attempt, 16),
    sinceMs < REDIAL_EAGER_MS ? REDIAL_EAGER_CAP_MS : REDIAL_PATIENT_CAP_MS,
  )

/**
 * The same for a peer with a relayed link: the end of a cut is noticed within a quarter of its length
 * [redial-relayed-peers].
 */
const relayedPause = (sinceMs: number): number =>
  Math.min(Math.max(REDIAL_EAGER_CAP_MS, sinceMs / 4), REDIAL_RELAYED_CAP_MS)

/** Factor for the time-outs of the next attempt, when this one was `late` or was not. */
export const nextPatience = (patience: number, late: boolean): number =>
  late ? Math.min(patience * 2, MAX_DIAL_PATIENCE) : 1

interface RedialTarget {
  addresses: readonly string[]
  attempt: number
  since: number
  timer: NodeJS.Timeout | undefined
  dialling: boolean
  patience: number
  last?: DialOutcome
}

export interface RedialerInit {
  readonly self: PeerId
  isConnected(peer: PeerId): boolean
  isDirect(peer: PeerId): boolean
  /** Resolves when the dial has ended, with or without success. Must not reject. */
  dial(peer: PeerId, addresses: readonly string[], patience: number): Promise<DialOutcome>
}

export class Redialer {
  readonly #init: RedialerInit
  readonly #targets = new Map<PeerId, RedialTarget>()

  constructor(init: RedialerInit) {
    this.#init = init
  }

  addressesOf(peer: PeerId): readonly string[] {
    return this.#targets.get(peer)?.addresses ?? []
  }

  wants(peer: PeerId): boolean {
    return this.#targets.has(peer)
  }

  /** A missing peer is dialled at this host and port, and no other peer has answered in its place. */
  dials(address: Multiaddr): boolean {
    return [...this.missing()].some(([peer, last]) => {
      if (last?.kind === 'failed' && last.error.message.includes(ANOTHER_PEER)) return false
      return dialable(peer, this.addressesOf(peer)).some((each) => inWords(each) === inWords(address))
    })
  }

  /** Wanted peers without a connection, with the result of the last dial; undefined before the first one has ended. */
  missing(): ReadonlyMap<PeerId, DialOutcome | undefined> {
    const missing = [...this.#targets].filter(([peer]) => !this.#init.isConnected(peer))
    return new Map(missing.map(([peer, { last }]) => [peer, last]))
  }

  want(peers: ReadonlyMap<PeerId, readonly string[]>): void {
    for (const [peer, target] of this.#targets) {
      if (peers.has(peer)) continue
      clearTimeout(target.timer)
      this.#targets.delete(peer) // [dial-only-wanted]
    }
    for (const [peer, addresses] of peers) {
      if (peer === this.#init.self) continue
      const known = this.#targets.get(peer)
      if (known !== undefined && sameAddresses(known.addresses, addresses)) continue
      if (known === undefined) {
        this.#targets.set(peer, {
          addresses,
          attempt: 0,
          since: performance.now(),
          timer: undefined,
          dialling: false,
          patience: 1,
        })
      } else known.addresses = addresses
      const courtesy = known === undefined && compareIds(this.#init.self, peer) > 0
      this.#restart(peer, courtesy ? REDIAL_COURTESY_MS : 0)
    }
  }

  /** The link to the peer is lost, or only relayed: dials it as if it had just become wanted. */
  lost(peer: PeerId): void {
    this.#restart(peer, compareIds(this.#init.self, peer) > 0 ? REDIAL_COURTESY_MS : 0)
  }

  /** The peer has a link. If it had been missing for long, other missing peers may be reachable again, too. */
  found(peer: PeerId): void {
    const since = this.#targets.get(peer)?.since ?? Number.POSITIVE_INFINITY
    if (performance.now() - since >= REDIAL_EAGER_MS) this.hurry()
  }

  /** The network has changed: dials all missing peers as if they had just been lost. */
  hurry(): void {
    for (const peer of this.missing().keys()) this.lost(peer)
  }

  stop(): void {
    this.want(new Map())
  }

  #restart(peer: PeerId, delayMs: number): void {
    const target = this.#targets.get(peer)
    if (target === undefined) return
    target.attempt = 0
    target.since = performance.now()
    this.#schedule(peer, target, delayMs)
  }

  #schedule(peer: PeerId, target: RedialTarget, delayMs: number): void {
    clearTimeout(target.timer)
    target.timer = setTimeout(() => void this.#attempt(peer, target), delayMs)
    target.timer.unref()
  }

  async #attempt(peer: PeerId, target: RedialTarget): Promise<void> {
    if (target.dialling || this.#targets.get(peer) !== target || this.#init.isDirect(peer)) return // [one-dial-per-peer]
    target.dialling = true
    const began = performance.now()
    const attempt = await this.#init.dial(peer, target.addresses, target.patience)
    target.dialling = false
    target.last = attempt
    target.patience = nextPatience(target.patience, attempt.kind === 'failed' && attempt.late)
    if (this.#targets.get(peer) !== target || this.#init.isDirect(peer)) return
    const sinceMs = performance.now() - target.since
    const pause = this.#init.isConnected(peer) ? relayedPause(sinceMs) : pauseBefore(target.attempt, sinceMs)
    target.attempt += 1
    // Time spent dialling into a partition counts as backoff. An overloaded peer gets the full pause.
    const waited = target.patience > 1 ? 0 : performance.now() - began
    this.#schedule(peer, target, Math.max(REDIAL_FIRST_MS, pause - waited) * (0.5 + Math.random()))
  }
}

const sameAddresses = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((address, index) => address === b[index])
