// An actor with a state of many MB, which is passivated after each short pause.

import { writeFileSync } from 'node:fs'
import { Actor } from 'actor-mesh'

export const BLOB_BYTES = 512 * 1024
/** Within the limit of one change. */
const BLOBS_PER_CHANGE = 120

export const LARGE_IDLE_MS = 2000

export class Large extends Actor<{ blobs: Map<number, Uint8Array>; tokens: string[] }> {
  static readonly options = {
    idleMs: LARGE_IDLE_MS,
    methods: { blobsWhole: { read: true }, callsOfObject: { read: true } },
  }
  override state = { blobs: new Map<number, Uint8Array>(), tokens: [] as string[] }
  #calls = 0
  #resting: string | undefined
  /** Number of these calls that this object has had. 1 means that it is a new object. */
  callsOfObject(): number {
    return ++this.#calls
  }
  fill(from: number, to: number): number {
    for (let n = from; n < to; n++) {
      const blob = new Uint8Array(BLOB_BYTES).fill(n)
      blob.fill((this.state.blobs.get(n)?.[1] ?? 0) + 1, 1, -1) // A patch has only the bytes that differ.
      this.state.blobs.set(n, blob)
    }
    return this.state.blobs.size
  }
  /** Has the blobs overwritten when the actor is idle, which makes a snapshot. Creates a file when that begins. */
  changeAndTell(file: string): void {
    this.#resting = file
  }
  protected override onDeactivate(): void {
    if (this.#resting === undefined) return
    this.fill(0, Math.min(this.state.blobs.size, BLOBS_PER_CHANGE))
    writeFileSync(this.#resting, '')
  }
  add(token: string): readonly string[] {
    this.state.tokens.push(token)
    return [...this.state.tokens]
  }
  /** Number of blobs in the range that have their length, and their number at both ends. */
  blobsWhole(from: number, to: number): number {
    let whole = 0
    for (let n = from; n < to; n++) {
      const blob = this.state.blobs.get(n)
      if (blob?.length === BLOB_BYTES && blob[0] === n && blob.at(-1) === n) whole++
    }
    return whole
  }
}
