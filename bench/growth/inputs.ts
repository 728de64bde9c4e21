// The data of the scenes. Another `--seed` gives other texts, keys and orders, so that no code can be fitted to them.

import { seededRandom } from '../../testnet/random.ts'

export interface Item {
  readonly id: string
  readonly owner: string
  text: string
  score: number
  isDone: boolean
}

const OWNERS = 40

export class Inputs {
  readonly #random: () => number
  #ids = 0

  constructor(seed: number) {
    this.#random = seededRandom(seed)
  }

  below(limit: number): number {
    return Math.floor(this.#random() * limit)
  }

  pick<Value>(values: readonly Value[]): Value {
    return values[this.below(values.length)]!
  }

  word(): string {
    return this.below(36 ** (2 + this.below(6))).toString(36)
  }

  /** Of 2 to 12 words. */
  text(): string {
    return Array.from({ length: 2 + this.below(11) }, () => this.word()).join(' ')
  }

  /** No two are equal, and they come in no order. */
  id(): string {
    return `${this.word()}-${this.#ids++}`
  }

  ids(length: number): string[] {
    return Array.from({ length }, () => this.id())
  }

  item(): Item {
    const owner = `user ${this.below(OWNERS)}`
    return { id: this.id(), owner, text: this.text(), score: this.below(1e6), isDone: this.below(4) === 0 }
  }

  items(length: number): Item[] {
    return Array.from({ length }, () => this.item())
  }

  bytes(length: number): Uint8Array {
    return new Uint8Array(Uint32Array.from({ length: length / 4 }, () => this.below(2 ** 32)).buffer)
  }
}
