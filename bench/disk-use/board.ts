// An actor whose state keeps its size however often it is written, so everything else on a disk is history.

import { encode } from '../../checkpoint/records/codec.ts'
import { Actor } from '../../node/index.ts'

const SLOT_CHARACTERS = 100
const KIB = 1024

export class Board extends Actor<{ slots: string[] }> {
  override state = { slots: [] as string[] }

  /** Fills the state up to this size; returns its encoded size in bytes. */
  fill(kib: number): number {
    const slots = Math.ceil((kib * KIB) / SLOT_CHARACTERS)
    this.state.slots = Array.from({ length: slots }, () => '.'.repeat(SLOT_CHARACTERS))
    return encode(this.state).byteLength
  }

  /** Overwrites one slot; consecutive tokens go to different slots. */
  put(token: string): void {
    const n = Number(token.slice(token.lastIndexOf('-') + 1))
    this.state.slots[n % this.state.slots.length] = token.padEnd(SLOT_CHARACTERS, '.')
  }
}
