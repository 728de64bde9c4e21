// Avoids duelling proposers: decides when a candidate lets another one finish first. This only delays attempts, so safety
// does not depend on it.
//
// - [highest-ballot-goes-first] Only the highest ballot has precedence, and only while its candidate is heard.
// - [precedence-expires] Precedence expires, because that candidate may be the slowest peer. Its duration grows whenever
//   an active candidate is pre-empted, so one of them gets enough time however slow the disks are.

import type { Env } from '../env.ts'
import { type PeerId, peerOfBoot } from '../ids.ts'
import type { Ballot } from '../log-types.ts'
import { compareBallots } from '../logs/ballot.ts'
import { SLOWEST_STEP } from '../settings.ts'

/** A take-over has four steps that wait for disks. */
const GROWTH = 4

export class Rivals {
  readonly #env: Env
  #highest: Ballot | undefined
  #heardAt = 0
  #until = 0
  /** The shortest precedence, in time-outs of a step. */
  #steps = 1

  constructor(env: Env) {
    this.#env = env
  }

  /** The other peer that has precedence now. */
  get ahead(): PeerId | undefined {
    const { now, settings } = this.#env
    if (!this.#highest || now >= this.#until) return undefined // [precedence-expires]
    if (now - this.#heardAt >= settings.headTimeoutMs) return undefined // [highest-ballot-goes-first]
    return peerOfBoot(this.#highest.boot)
  }

  /** A replica has promised this ballot, or its candidate has sent `campaigning`. */
  heard(ballot: Ballot): void {
    const { now, settings, random, self } = this.#env
    const before = this.#highest
    if (before && compareBallots(ballot, before) < 0) return // [highest-ballot-goes-first]
    const silentMs = now - this.#heardAt
    this.#highest = ballot
    this.#heardAt = now
    if (silentMs >= SLOWEST_STEP * settings.stepTimeoutMs) this.#steps = 1
    // Retries by the same candidate do not extend its precedence.
    else if (before?.boot === ballot.boot) return
    else if (before && silentMs < settings.headTimeoutMs)
      this.#steps = Math.min(GROWTH * this.#steps, SLOWEST_STEP)
    if (peerOfBoot(ballot.boot) === self) this.#until = now
    else this.#until = now + this.#steps * settings.stepTimeoutMs * (1 + random.number())
  }

  /** The term has moved on. The disks are as slow as before, so the length of precedence stays for a while. */
  reset(): void {
    this.#highest = undefined
  }
}
