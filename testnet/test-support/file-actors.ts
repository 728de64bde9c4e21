// An actor with large arguments, results and checkpoints, whose bytes no compression shrinks.

import { hash, randomBytes } from 'node:crypto'
import { Actor } from 'actor-mesh'

const noise = (length: number): Uint8Array => new Uint8Array(randomBytes(length))

export class Files extends Actor {
  override state = { file: noise(0), count: 0 }
  /** Not in the state, so it also counts the runs that were not stored. */
  #runs = 0

  take(file: Uint8Array): number {
    this.state.count++
    return file.length
  }
  make(length: number): Uint8Array {
    return noise(length)
  }
  /** Returns how often this object has made a file. */
  async train(length: number, isStored = false): Promise<number> {
    if (isStored) return this.#runs
    this.#runs++
    this.state.file = noise(length)
    return this.checkpoint(length, true)
  }
  digest(): string {
    return hash('sha1', this.state.file)
  }
  count(): number {
    return ++this.state.count
  }
}
