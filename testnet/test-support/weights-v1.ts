// A training in a thread. Each step changes every weight, and depends on its value, so a step that is lost, repeated or half
// stored changes the result.

import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, type ActorOptions } from 'actor-mesh'

/** Otherwise small weights would make hundreds of checkpoints during a deployment. */
const PAUSE_MS = 300

export function takeStep(weights: Float64Array, step: number, rate: number): void {
  for (let i = 0; i < weights.length; i++) weights[i]! -= rate * (weights[i]! - (step + i))
}

export const digestOf = (weights: Float64Array): string => hash('sha256', weights)

export const FIRST_RATE = 0.001

export interface Weights {
  weights: Float64Array
  step: number
  rate: number
  /** The first step of weights-v2.ts. */
  upgradedAt?: number
}

export class Model extends Actor<Weights> {
  static readonly options: ActorOptions = {
    isolation: 'worker',
    methods: { progress: { read: true }, digest: { read: true }, trainRelaxed: { durability: 'manual' } },
  }
  override state: Weights = { weights: new Float64Array(), step: 0, rate: FIRST_RATE }

  allocate(count: number): void {
    this.state.weights = new Float64Array(count)
  }
  /** Trains until the file exists. Returns the number of all steps. */
  train(stopFile: string): Promise<number> {
    return this.#train(stopFile)
  }
  trainRelaxed(stopFile: string): Promise<number> {
    return this.#train(stopFile)
  }
  async #train(stopFile: string): Promise<number> {
    if (existsSync(stopFile)) return this.state.step
    await sleep(PAUSE_MS)
    takeStep(this.state.weights, this.state.step++, this.state.rate)
    return this.checkpoint()
  }
  progress(): { step: number; upgradedAt: number | undefined } {
    return { step: this.state.step, upgradedAt: this.state.upgradedAt }
  }
  digest(): string {
    return digestOf(this.state.weights)
  }
}
