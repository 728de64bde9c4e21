// A long computation over 8 MB of weights, as a plain function and as an actor in a worker.

import { appendFileSync } from 'node:fs'
import { Actor, type ActorOptions } from '../../node/index.ts'

export const WEIGHTS = 1_000_000
export const CHECKPOINT_EVERY = 10

export interface Training {
  readonly steps: number
  /** How often a step goes over the weights. */
  readonly passes: number
  /** A file that gets a line whenever a step begins: its number, the process, and the wall-clock time. */
  readonly trace: string
}

/** Changes every weight, to values that do not compress. */
export function takeStep(weights: Float64Array, step: number, { passes, trace }: Training): void {
  appendFileSync(trace, `${step} ${process.pid} ${Date.now()}\n`)
  // With a function for each pass, steps became five times slower after some seconds, also in the plain loop.
  for (let target = step; target < step + passes; target++)
    for (let i = 0; i < weights.length; i++) weights[i]! -= 0.001 * (weights[i]! - (target + i))
}

export const sumOf = (weights: Float64Array): number => weights.reduce((sum, weight) => sum + weight)

export class Trainer extends Actor {
  static readonly options: ActorOptions = { isolation: { worker: import.meta.url } }
  override state = { step: 0, weights: new Float64Array(WEIGHTS) }

  train(training: Training): number {
    while (this.state.step < training.steps) {
      takeStep(this.state.weights, this.state.step, training)
      if (++this.state.step % CHECKPOINT_EVERY === 0) return this.checkpoint()
    }
    return sumOf(this.state.weights)
  }
}
