// The calls of the day, as in YCSB's workload A: ten fields of 100 bytes, half reads and half changes. Each answer is checked.

import { randomBytes, randomInt } from 'node:crypto'
import { FIELDS, type System } from './system.ts'

const ZIPF_EXPONENT = 0.99
/** A prime above any size, which scatters the popular records over the order of the load. */
const SCATTER = 100_000_007

const text = (): string => randomBytes(75).toString('base64')
const nameOf = (key: number): string => `user-${key}`

export class Workload {
  /** Answers that lack an acknowledged change, or have more changes than were tried. */
  wrong = 0
  readonly #system: System
  readonly #cumulativeWeights: Float64Array
  readonly #tried: Uint32Array
  readonly #answered: Uint32Array

  constructor(system: System, size: number) {
    this.#system = system
    let sum = 0
    this.#cumulativeWeights = Float64Array.from(
      { length: size },
      (_, n) => (sum += (n + 1) ** -ZIPF_EXPONENT),
    )
    this.#tried = new Uint32Array(size)
    this.#answered = new Uint32Array(size)
  }

  insert = (key: number): Promise<unknown> =>
    this.#system.insert(nameOf(key), Array.from({ length: FIELDS }, text))

  uniform = (): Promise<void> => this.#call(randomInt(this.#tried.length))

  zipf = (): Promise<void> => {
    const weights = this.#cumulativeWeights
    const goal = Math.random() * weights.at(-1)!
    let [low, high] = [0, weights.length - 1]
    while (low < high) {
      const middle = (low + high) >> 1
      if (weights[middle]! < goal) low = middle + 1
      else high = middle
    }
    return this.#call(this.#keyOf(low))
  }

  /** Reads a record. The most popular one has rank 0. */
  check = (rank: number): Promise<void> => this.#call(this.#keyOf(rank), 0)

  #keyOf(rank: number): number {
    return (rank * SCATTER) % this.#tried.length
  }

  async #call(key: number, changes = randomInt(2)): Promise<void> {
    const system = this.#system
    const least = this.#answered[key]! + changes
    this.#tried[key]! += changes
    const seen = await (changes ? system.update(nameOf(key), key % FIELDS, text()) : system.read(nameOf(key)))
    this.#answered[key]! += changes
    if (!(seen >= least && (system.mayApplyTwice || seen <= this.#tried[key]!))) this.wrong++
  }
}
