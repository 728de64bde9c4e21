// The actors of the replacement trial.

import { hash, randomBytes } from 'node:crypto'
import { Actor } from '../../node/index.ts'

export { Ledger } from '../../testnet/demo/actors.ts'

/** Stays awake, so its state is in open journals. */
export class Awake extends Actor {
  override state = { bytes: new Uint8Array() }

  fill(size: number): string {
    this.state.bytes = new Uint8Array(randomBytes(size))
    return this.digest()
  }
  digest(): string {
    return hash('sha256', this.state.bytes)
  }
}

/** Ends up in cold segments. */
export class Asleep extends Awake {
  static readonly options = { idleMs: 200 }
}
