// Isolated actors with large arguments and results.

import { Actor, type ActorOptions } from '../../../index.ts'

export class Summer extends Actor {
  static readonly options: ActorOptions = { isolation: { worker: import.meta.url } }
  sum(first: number, numbers: Float64Array): number {
    const sum = numbers.reduce((total, each) => total + each, first)
    numbers.fill(Number.NaN) // The next call must not see this.
    return sum
  }
  doubled(numbers: Float64Array): Float64Array {
    return numbers.map((each) => 2 * each)
  }
  /** Asks another worker, which gets the same numbers twice. */
  async sumDoubled(numbers: Float64Array): Promise<number> {
    const other = this.context.actor(Summer, 'other')
    const [doubled, sum] = await Promise.all([other.doubled(numbers), other.sum(0, numbers)])
    return (await other.sum(0, doubled)) - sum
  }
}
