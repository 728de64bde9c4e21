// What the parts of a membership share: the time of the current step, and the effects that it has so far.

import type { PeerId } from '../ids.ts'
import { LocalHealth } from './health.ts'
import type { RandomNumber } from './random.ts'
import type { MembershipEffect, MembershipMessage, MembershipSettings } from './types.ts'

export class MembershipEnv {
  now = 0
  readonly settings: MembershipSettings
  readonly random: RandomNumber
  readonly health = new LocalHealth()
  #effects: MembershipEffect[] = []

  constructor(settings: MembershipSettings, random: RandomNumber) {
    this.settings = settings
    this.random = random
  }

  /** Whether the hold-down period that began at `since` is still running. */
  isHeldDown(since = Number.NEGATIVE_INFINITY): boolean {
    return this.now - since < this.settings.holdDownMs
  }

  emit(effect: MembershipEffect): void {
    this.#effects.push(effect)
  }

  send(to: PeerId, message: MembershipMessage): void {
    this.#effects.push({ type: 'send', to, message })
  }

  takeEffects(): MembershipEffect[] {
    const effects = this.#effects
    this.#effects = []
    return effects
  }
}
