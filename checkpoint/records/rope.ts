// Bytes in several arrays. Joining 500 MB would block the event loop for half a second, and double their memory. So a large
// patch or snapshot is a *rope* from its encoder to the blocks of the journal. The arrays are the rope's *leaves*, and a large
// typed array is a leaf of its own.
//
// A rope's content is a format byte and then *frames*: length (6 bytes, big endian) · bytes.
//
// - [lent-bytes-stay] A leaf may be an array of the state itself. While the rope is lent, a patch copies such an array
//   instead of changing it. Otherwise the record would have bytes of a later state.

import { must } from '../../mesh/invariant.ts'
import { assertNotFreed, free, hasOwnBuffer } from '../owned-bytes.ts'
import { lentBuffers } from './patches.ts'

/** Plain data, so that it can go to another process. */
export interface Rope {
  readonly leaves: readonly Uint8Array[]
  readonly length: number
}

export type Bytes = Uint8Array | Rope

/** The first byte of a rope. No CBOR body, state or patch begins with one of these. */
export const FORMATS = { snapshot: 1, delta: 2, value: 3 } as const

const LENGTH_BYTES = 6

export const isRope = (bytes: Bytes): bytes is Rope => !ArrayBuffer.isView(bytes)

export const leavesOf = (bytes: Bytes): readonly Uint8Array[] => (isRope(bytes) ? bytes.leaves : [bytes])

export const ropeOf = (leaves: readonly Uint8Array[]): Rope => ({
  leaves,
  length: leaves.reduce((sum, { length }) => sum + length, 0),
})

export const formatOf = (bytes: Bytes): number | undefined => (isRope(bytes) ? bytes.leaves[0] : bytes)?.[0]

/** Copies the leaves of a rope into one array, unless there is only one. */
export function joined(bytes: Bytes): Uint8Array {
  if (!isRope(bytes)) return bytes
  return (bytes.leaves.length === 1 && bytes.leaves[0]) || Buffer.concat(bytes.leaves)
}

/** The bytes from the position `from` on, `length` at most. Copies them only if they lie in several leaves. */
export function sliceOf(bytes: Bytes, from: number, length: number): Uint8Array {
  const slices: Uint8Array[] = []
  let at = 0
  for (const leaf of leavesOf(bytes)) {
    if (at >= from + length) break
    if (at + leaf.length > from) slices.push(leaf.subarray(Math.max(0, from - at), from + length - at))
    at += leaf.length
  }
  return joined(ropeOf(slices))
}

/** Keeps patches from changing the leaves, until the returned function is called [lent-bytes-stay]. */
export function lend({ leaves }: Rope): () => void {
  const count = (step: number): void => {
    for (const { buffer } of leaves) lentBuffers.set(buffer, (lentBuffers.get(buffer) ?? 0) + step)
  }
  count(1)
  return () => count(-1)
}

export class RopeWriter {
  readonly #leaves: Uint8Array[] = []
  readonly #leafBytes: number
  /** What the next leaf will have. The leaf is allocated only when its size is known, because it may be small. */
  #gathered: Uint8Array[] = []
  #size = 0
  /** The whole buffers of the large outputs that end in the next leaf. They are freed once that leaf has copied them. */
  #outputs: Uint8Array[] = []

  /** Small frames are gathered into leaves of `leafBytes`. */
  constructor(format: number, leafBytes: number) {
    this.#leafBytes = leafBytes
    this.#gather(Uint8Array.of(format))
  }

  /** Takes the `output` of an encoder over, and copies it into a frame [only-owner-frees]. */
  frame(output: Uint8Array): void {
    assertNotFreed(output)
    this.#gatherLength(output)
    this.#gather(output)
    if (hasOwnBuffer(output)) this.#outputs.push(new Uint8Array(output.buffer))
  }

  /** Makes a frame of `bytes` without a copy: they become leaves of the rope. */
  sharedFrame(bytes: Bytes): void {
    this.#gatherLength(bytes)
    this.#endLeaf()
    for (const leaf of leavesOf(bytes)) this.#leaves.push(leaf)
  }

  /** Makes a frame of the result of `encodeInPieces`. Copies a single piece, which has nothing large, like {@link frame}. */
  frameInPieces(pieces: readonly Uint8Array[]): void {
    if (pieces.length === 1) this.frame(must(pieces[0], 'the only piece'))
    else this.sharedFrame(ropeOf(pieces))
  }

  finish(): Rope {
    this.#endLeaf()
    return ropeOf(this.#leaves)
  }

  #gatherLength({ length }: Bytes): void {
    const prefix = Buffer.alloc(LENGTH_BYTES)
    prefix.writeUIntBE(length, 0, LENGTH_BYTES)
    this.#gather(prefix)
  }

  #gather(bytes: Uint8Array): void {
    for (let from = 0; from < bytes.length;) {
      const taken = bytes.subarray(from, from + this.#leafBytes - this.#size)
      this.#gathered.push(taken)
      this.#size += taken.length
      from += taken.length
      if (this.#size === this.#leafBytes) this.#endLeaf()
    }
  }

  #endLeaf(): void {
    if (this.#size === 0) return
    const leaf = new Uint8Array(this.#size)
    let at = 0
    for (const bytes of this.#gathered) {
      leaf.set(bytes, at)
      at += bytes.length
    }
    this.#leaves.push(leaf)
    this.#gathered = []
    this.#size = 0
    for (const output of this.#outputs.splice(0)) free(output)
  }
}

/** Reads the frames of a {@link RopeWriter}, however the bytes were split into leaves since. */
export class RopeReader {
  readonly #leaves: readonly Uint8Array[]
  #leaf = 0
  #at = 0
  #left: number

  /** Skips the format byte. */
  constructor(bytes: Bytes) {
    this.#leaves = leavesOf(bytes)
    this.#left = bytes.length
    this.#read(1)
  }

  /** Number of unread bytes. */
  get left(): number {
    return this.#left
  }

  /** The next frame, as views. Throws if the bytes end before it does. */
  frame(): Rope {
    const prefix = Buffer.from(joined(this.#read(LENGTH_BYTES)))
    return this.#read(prefix.readUIntBE(0, LENGTH_BYTES))
  }

  #read(length: number): Rope {
    if (length > this.#left) throw new Error('a record that ends in the middle')
    this.#left -= length
    const leaves: Uint8Array[] = []
    for (let wanted = length; wanted > 0;) {
      const leaf = must(this.#leaves[this.#leaf], 'a leaf with the unread bytes')
      const taken = leaf.subarray(this.#at, this.#at + wanted)
      if (taken.length > 0) leaves.push(taken)
      wanted -= taken.length
      this.#at += taken.length
      if (this.#at < leaf.length) continue
      this.#leaf++
      this.#at = 0
    }
    return { leaves, length }
  }
}
