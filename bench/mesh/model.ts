// An actor in a worker that changes all its weights between two checkpoints, and times its own waits.

import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, type ActorOptions } from '../../node/index.ts'
import { randomize } from '../floors/weights.ts'
import { sumOf } from './trainer.ts'

export class Model extends Actor {
  static readonly options: ActorOptions = {
    isolation: { worker: import.meta.url },
    methods: { sum: { read: true }, trainRelaxed: { durability: 'manual' } },
  }
  override state = { weights: new Float64Array() }
  #checkpointAt: number | undefined
  readonly #waitsMs: number[] = []

  allocate(bytes: number): void {
    this.state.weights = new Float64Array(bytes / Float64Array.BYTES_PER_ELEMENT)
  }

  train(steps: number, pauseMs: number): Promise<readonly number[]> {
    return this.#train(steps, pauseMs)
  }

  trainRelaxed(steps: number, pauseMs: number): Promise<readonly number[]> {
    return this.#train(steps, pauseMs)
  }

  /** Returns the time from each checkpoint to the next run. A step idles for `pauseMs`, as if it computed on a GPU. */
  async #train(steps: number, pauseMs: number): Promise<readonly number[]> {
    if (this.#checkpointAt !== undefined) this.#waitsMs.push(performance.now() - this.#checkpointAt)
    this.#checkpointAt = undefined
    if (steps === 0) return this.#waitsMs.splice(0)
    await sleep(pauseMs)
    randomize(this.state.weights)
    this.#checkpointAt = performance.now()
    return this.checkpoint(steps - 1, pauseMs)
  }

  sum(): number {
    return sumOf(this.state.weights)
  }
}
