// Writes and reads a snapshot of a large state in slices of work. Its body is a rope (rope.ts), in which the large typed arrays
// of the state are not copied [lent-bytes-stay].
//
// The first frame has everything except the state and the key table. The pieces of the state follow (pieces.ts), and then
// the entries of that table.

import { framesOf05, isLargeOf05, type LargeBody } from '../old-formats/0.5-records.ts'
import { tuple } from '../shapes.ts'
import { decode, encode, encodeInPieces } from './codec.ts'
import { type KeyTableData, keysIn, slicesOf } from './key-table.ts'
import { readValue } from './large-value.ts'
import { encodePieces, PIECE_BYTES } from './pieces.ts'
import { BESIDES, type Besides, PART_BYTES, type SnapshotBody, snapshotOf } from './records.ts'
import type { MakeRef } from './reference.ts'
import { type Bytes, FORMATS, joined, type Rope, RopeReader, RopeWriter, sliceOf } from './rope.ts'
import type { Sliced } from './slices.ts'

const head = tuple<Besides>(...BESIDES)

export type LargeSnapshot = Omit<SnapshotBody, 'state'> & { readonly state: object }

/** Returns the record's body. */
export function* encodeLarge(
  { state, calls, taskQueue, unrecorded, version, fields = [], keys, init }: LargeSnapshot,
  pieceBytes = PIECE_BYTES,
  leafBytes = PART_BYTES,
): Sliced<Rope> {
  const writer = new RopeWriter(FORMATS.snapshot, leafBytes)
  const besides = [calls, taskQueue ?? null, unrecorded ?? null, version, fields, null, init ?? null]
  writer.frameInPieces(encodeInPieces(besides, PART_BYTES))
  yield undefined
  for (const { bytes, isView } of encodePieces(state, pieceBytes)) {
    if (isView) writer.sharedFrame(bytes)
    else writer.frame(bytes)
    yield undefined
  }
  for (const lines of slicesOf(keys ?? [], pieceBytes)) {
    writer.frame(encode(lines))
    yield undefined
  }
  return writer.finish()
}

/** Throws if `body` is not a result of {@link encodeLarge}. */
export function* decodeLarge(body: Bytes, makeRef: MakeRef | undefined): Sliced<LargeSnapshot> {
  const reader = new RopeReader(yield* inPresentFrames(body))
  const besides = head(decode(joined(reader.frame())))
  const snapshot = snapshotOf((yield* readValue(reader, makeRef)) as object, besides)
  const keys: KeyTableData[number][] = []
  while (reader.left > 0) {
    yield undefined
    for (const line of keysIn(decode(joined(reader.frame())), snapshot.version)) keys.push(line)
  }
  return { ...snapshot, ...(keys.length > 0 && { keys }) }
}

function* inPresentFrames(bytes: Bytes): Sliced<Bytes> {
  const body: LargeBody = {
    length: bytes.length,
    read: (from, length) => sliceOf(bytes, from, length),
    decode,
  }
  if (!isLargeOf05(body)) return bytes
  const writer = new RopeWriter(FORMATS.snapshot, PART_BYTES)
  for (const frame of framesOf05(body)) {
    writer.sharedFrame(frame)
    yield undefined
  }
  return writer.finish()
}
