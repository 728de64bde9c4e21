// The actors of the stories that run in processes of their own.

import { Actor, PoolWorker } from '../../node/index.ts'

/** Short, so that workers come and go. */
const options = { idleMs: 2000, isolation: { worker: import.meta.url } }

export class Adder extends Actor {
  static readonly options = options
  override state = { sum: 0 }

  /** Adds the numbers from 1 to `last` to the sum, with a checkpoint after each. */
  addUp(last: number): number {
    if (last === 0) return this.state.sum
    this.state.sum += last
    return this.checkpoint(last - 1)
  }
}

export class Squarer extends PoolWorker {
  static readonly options = options

  work(input: number): number {
    return input ** 2
  }
}
