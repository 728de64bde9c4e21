// IDs that requests carry and answers repeat. A restarted peer can still get answers to requests of its former process,
// so an ID contains a part of the current boot's nonce [fence-late-messages].

import type { BootId } from '../../mesh/ids.ts'

/** Digits of the boot's 128-bit nonce, enough to distinguish all starts of a peer. */
const NONCE_DIGITS = 16

export class RequestIds {
  readonly #prefix: string
  #next = 1

  constructor(boot: BootId) {
    this.#prefix = boot.slice(-NONCE_DIGITS)
  }

  next(): string {
    return `${this.#prefix}.${this.#next++}`
  }
}
