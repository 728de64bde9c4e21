// Encodes a patch or a first state of any size. A small one is plain CBOR. A large one is a rope (rope.ts) of pieces (pieces.ts),
// so that it can be decoded in slices, and so that its typed arrays are copied only once:
//
//     the method's array ─copy─▶ a leaf of the patch ─▶ the array of the host's state ─▶ views in the record's parts
//
// - [large-patch-has-one-owner] A rope is decoded once, and its large arrays are not copied. So only one state may take it, and
//   others may only look at it. Whoever needs a patch of their own decodes the `joined` bytes.

import { decodeUser, encode } from './codec.ts'
import type { Patch } from './patches.ts'
import { Builder, encodePieces, PIECE_BYTES } from './pieces.ts'
import type { MakeRef } from './reference.ts'
import {
  type Bytes,
  FORMATS,
  formatOf,
  isRope,
  joined,
  lend,
  type Rope,
  RopeReader,
  RopeWriter,
} from './rope.ts'
import { atOnce, type Sliced } from './slices.ts'

/** Decoding this much takes some milliseconds, if it consists of many small objects. */
const LARGE_VALUE_BYTES = 2 * PIECE_BYTES

/** Copying this many bytes of a typed array takes as long as decoding one byte of small objects. */
const COPIED_PER_DECODED = 16

/** The result shares nothing with `value`, which the codec must accept. `about` estimates the encoded size. */
export function encodeValue(value: unknown, about: number): Bytes {
  if (about < LARGE_VALUE_BYTES) return encode(value, about)
  const writer = new RopeWriter(FORMATS.value, PIECE_BYTES)
  for (const { bytes, isView } of encodePieces(value))
    if (isView) writer.sharedFrame(new Uint8Array(bytes))
    else writer.frame(bytes)
  return writer.finish()
}

/** Builds a value from the next frames of `reader`. Throws if they are not its pieces. */
export function* readValue(reader: RopeReader, makeRef: MakeRef | undefined): Sliced<unknown> {
  const builder = new Builder(makeRef, reader.left)
  let work = 0
  while (!builder.isComplete) {
    const frame = reader.frame()
    const { isInArray } = builder
    for (const bytes of isInArray ? frame.leaves : [joined(frame)]) {
      if (work >= PIECE_BYTES) {
        yield undefined
        work = 0
      }
      builder.add(bytes)
      // An array in one leaf is mostly taken without a copy.
      if (!isInArray) work += bytes.length
      else if (frame.leaves.length > 1) work += bytes.length / COPIED_PER_DECODED
    }
  }
  return builder.value
}

/** Decodes bytes of {@link encodeValue}, in whatever leaves they are by now. Throws on other bytes. */
export function* decodingValue(bytes: Bytes, makeRef: MakeRef | undefined): Sliced<unknown> {
  if (formatOf(bytes) !== FORMATS.value) return decodeUser(joined(bytes), makeRef)
  return yield* readValue(new RopeReader(bytes), makeRef)
}

const decodedPatches = new WeakMap<Rope, Patch>()

/** Does the work of {@link decodePatch} in slices, so that later calls of that function take no time. */
export function* decodingPatch(bytes: Rope, makeRef: MakeRef | undefined): Sliced<Patch> {
  const patch = decodedPatches.get(bytes) ?? ((yield* decodingValue(bytes, makeRef)) as Patch)
  decodedPatches.set(bytes, patch)
  return patch
}

/** The patch's shape is checked only when it is applied [large-patch-has-one-owner]. */
export function decodePatch(bytes: Bytes, makeRef: MakeRef | undefined): Patch | undefined {
  if (isRope(bytes)) return atOnce(decodingPatch(bytes, makeRef))
  const isLarge = bytes[0] === FORMATS.value
  return (isLarge ? atOnce(decodingValue(bytes, makeRef)) : decodeUser(bytes, makeRef)) as Patch | undefined
}

/** Decodes the state that a constructor has set. All results share its large arrays, which therefore stay lent for ever. */
export function* decodingInitial(bytes: Bytes, makeRef: MakeRef | undefined): Sliced<object> {
  if (isRope(bytes)) lend(bytes)
  return (yield* decodingValue(bytes, makeRef)) as object
}

export const decodeInitial = (bytes: Bytes, makeRef: MakeRef | undefined): object =>
  atOnce(decodingInitial(bytes, makeRef))
