// Writes and reads a snapshot of a large state in slices of work. Its body is written directly into parts, and never
// exists as one array of bytes.
//
//     format (1 byte, which begins no other body) · frames: length (4 bytes, big endian) · bytes
//
// The first frame has everything except the state and the key table. The pieces of the state follow (pieces.ts), and then
// the entries of that table.

import { must } from '../../mesh/invariant.ts'
import { freeOutput } from '../free-buffer.ts'
import { tuple } from '../shapes.ts'
import { decode, encode } from './codec.ts'
import { type KeyTableData, keyTableData, slicesOf } from './key-table.ts'
import { Builder, encodePieces, PIECE_BYTES } from './pieces.ts'
import { BESIDES, type Besides, PART_BYTES, type SnapshotBody, snapshotOf } from './records.ts'
import type { MakeRef } from './reference.ts'
import type { Sliced } from './slices.ts'

const FORMAT = 1
const LENGTH_BYTES = 4
const head = tuple<Besides>(...BESIDES)

export type LargeSnapshot = Omit<SnapshotBody, 'state'> & { readonly state: object }

/** Returns the parts of the record's body. */
export function* encodeLarge(
  { state, calls, taskQueue, unrecorded, version, fields = [], keys, init }: LargeSnapshot,
  pieceBytes = PIECE_BYTES,
  partBytes = PART_BYTES,
): Sliced<readonly Uint8Array[]> {
  const writer = new PartWriter(partBytes)
  writer.write(Uint8Array.of(FORMAT))
  writer.frame(encode([calls, taskQueue ?? null, unrecorded ?? null, version, fields, null, init ?? null]))
  yield undefined
  for (const piece of encodePieces(state, pieceBytes)) {
    writer.frame(piece)
    yield undefined
  }
  for (const lines of slicesOf(keys ?? [], pieceBytes)) {
    writer.frame(encode(lines))
    yield undefined
  }
  return writer.finish()
}

export const isLarge = (parts: readonly Uint8Array[]): boolean => parts[0]?.[0] === FORMAT

/** Throws if `parts` are not the result of {@link encodeLarge}. */
export function* decodeLarge(
  parts: readonly Uint8Array[],
  makeRef: MakeRef | undefined,
): Sliced<LargeSnapshot> {
  const reader = new PartReader(parts)
  reader.read(1)
  const besides = head(decode(reader.frame()))
  const builder = new Builder(makeRef, reader.left)
  const keys: KeyTableData[number][] = []
  while (reader.left > 0) {
    yield undefined
    if (!builder.isComplete) builder.add(reader.frame())
    else for (const line of keyTableData(decode(reader.frame()))) keys.push(line)
  }
  return { ...snapshotOf(builder.value as object, besides), ...(keys.length > 0 && { keys }) }
}

class PartWriter {
  readonly #parts: Uint8Array[] = []
  readonly #partBytes: number
  /** The pieces of the next part. The part is allocated only when its size is known, because the last part may be small. */
  #pieces: Uint8Array[] = []
  #size = 0
  /** The frames that end in the next part. Their buffers are freed once that part has copied them. */
  #frames: Uint8Array[] = []

  constructor(partBytes: number) {
    this.#partBytes = partBytes
  }

  /** Writes `bytes` after their length. `bytes` must be the output of an encoder, and must not be used again: it is freed. */
  frame(bytes: Uint8Array): void {
    const length = new Uint8Array(LENGTH_BYTES)
    new DataView(length.buffer).setUint32(0, bytes.length)
    this.write(length)
    this.write(bytes)
    this.#frames.push(bytes)
  }

  write(bytes: Uint8Array): void {
    for (let from = 0; from < bytes.length; ) {
      const taken = bytes.subarray(from, from + this.#partBytes - this.#size)
      this.#pieces.push(taken)
      this.#size += taken.length
      from += taken.length
      if (this.#size === this.#partBytes) this.#endPart()
    }
  }

  finish(): readonly Uint8Array[] {
    if (this.#size > 0) this.#endPart()
    return this.#parts
  }

  #endPart(): void {
    const part = new Uint8Array(this.#size)
    let at = 0
    for (const piece of this.#pieces) {
      part.set(piece, at)
      at += piece.length
    }
    this.#parts.push(part)
    this.#pieces = []
    this.#size = 0
    for (const frame of this.#frames.splice(0)) freeOutput(frame)
  }
}

class PartReader {
  readonly #parts: readonly Uint8Array[]
  #part = 0
  #at = 0
  #left: number

  constructor(parts: readonly Uint8Array[]) {
    this.#parts = parts
    this.#left = parts.reduce((sum, { length }) => sum + length, 0)
  }

  /** Number of unread bytes. */
  get left(): number {
    return this.#left
  }

  frame(): Uint8Array {
    const length = this.read(LENGTH_BYTES)
    return this.read(new DataView(length.buffer, length.byteOffset, LENGTH_BYTES).getUint32(0))
  }

  read(count: number): Uint8Array {
    if (count > this.#left) throw new Error('a snapshot that ends in the middle')
    this.#left -= count
    const within = this.#parts[this.#part]?.subarray(this.#at, this.#at + count)
    if (within?.length === count) {
      this.#at += count
      return within
    }
    const bytes = new Uint8Array(count)
    for (let at = 0; at < count; ) {
      const part = must(this.#parts[this.#part], 'a part with the unread bytes')
      const taken = part.subarray(this.#at, this.#at + count - at)
      bytes.set(taken, at)
      this.#at += taken.length
      at += taken.length
      if (at === count) break
      this.#part++
      this.#at = 0
    }
    return bytes
  }
}
