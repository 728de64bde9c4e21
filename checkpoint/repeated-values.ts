// Sends a large value over a connection once, however many frames contain it, such as `weights` in `worker.gradient(weights, n)`.
// Both ends remember the latest frames, and a later frame names a range of those in place of its bytes:
//
//     length of the head, 4 bytes | head | the bytes of the ranges that are new
//     head: [the numbers of the frames that stay, the ranges of this frame]
//
// - [both-ends-remember-alike] The sender alone decides what both ends remember, and these frames arrive in their order. So a value is
//   never missing, nothing is asked for again, and no call overtakes another.
// - [only-equal-bytes-are-repeats] The sender compares all bytes, so an array that has changed since the last call is a new value.
//   That takes a sixth of the time of a hash, and an array's identity would miss a change in place.
// - [remembered-frames-are-bounded] Each end has at most MOST_FRAMES frames with `mostBytes` in all, each for REMEMBERED_MS.
//
// A remembered frame is no copy: each end holds the buffer that its calls use anyway (shared-buffers.ts).
// These frames are never stored or passed on.
//
// `put` and `get`, as in Ray, would give apps one more lifetime to manage, and a stored value would need replicas to survive a crash.

import { Buffer } from 'node:buffer'
import { bytesIn } from '../mesh/large-messages.ts'
import { asBuffer, readPlain } from './cbor-reader.ts'
import { writePlain } from './cbor-writer.ts'
import { LARGE_PART_BYTES, partsOf } from './large-parts.ts'
import { assertNotFreed } from './owned-bytes.ts'
import { count, list, tryRead, tuple } from './shapes.ts'
import { hold, isShared, letGo, share, spend } from './shared-buffers.ts'

/** A value stays known although this many frames with other values, less one, come between its repeats. */
export const MOST_FRAMES = 8
/** After a longer pause, sending a value again costs little beside the pause. */
export const REMEMBERED_MS = 5000
/** How many values a part is compared with at most. More values that look alike would take quadratic time. */
const MOST_COMPARISONS = 4
const SAMPLES = 64
const LENGTH_BYTES = 4

/** Whether a frame is from {@link SentValues}, whose heads are so short that the first byte is 0. No other frame may begin so. */
export const hasValues = (frame: Uint8Array): boolean => frame[0] === 0

/** In place of a frame's number: the range's bytes follow the head. Frames are numbered from 1. */
const NEW = 0
/** `frame` may be the frame that has the range, if that has a value twice. */
type Range = readonly [frame: number, from: number, length: number]
type Head = readonly [staying: readonly number[], ranges: readonly Range[]]
const head = tuple<Head>(list(count, MOST_FRAMES), list(tuple<Range>(count, count, count)))

interface SentFrame {
  readonly number: number
  readonly length: number
  readonly sentAt: number
}

interface SentValue {
  readonly bytes: Uint8Array
  readonly sample: number
  /** The newest frame with this value, and where the value begins in that frame. */
  readonly frame: SentFrame
  readonly from: number
}

/**
 * Gives the connection a frame, or returns false if nothing was sent. None of the pieces is empty. The connection must call `letGo` for
 * all that it has written.
 */
export type PutFrame = (pieces: readonly Uint8Array[]) => boolean

export class SentValues {
  readonly #mostBytes: number
  /** The newest first. The bytes of each are held. */
  #values: readonly SentValue[] = []
  #frames = 0

  /** `mostBytes` limits a frame, and all remembered frames together. Both ends need the same number. */
  constructor(mostBytes: number) {
    this.#mostBytes = mostBytes
  }

  get isEmpty(): boolean {
    return this.#values.length === 0
  }

  /** Sends the frame that consists of `pieces`, each of which is searched for values. Returns the result of `put`. */
  send(pieces: readonly Uint8Array[], now: number, put: PutFrame): boolean {
    const lasting = pieces.map(unchanging)
    const isSent = this.#send(lasting.flatMap(partsOf), now, put)
    for (const [n, piece] of lasting.entries()) if (piece !== pieces[n]) spend(piece)
    return isSent
  }

  /** Makes both ends forget the frames that are too old. Call it about once a second. */
  expire(now: number, put: PutFrame): void {
    const oldest = this.#values.at(-1)
    if (oldest !== undefined && now - oldest.frame.sentAt >= REMEMBERED_MS) this.#send([], now, put)
  }

  #send(parts: readonly Uint8Array[], now: number, put: PutFrame): boolean {
    const frame: SentFrame = { number: this.#frames + 1, length: bytesIn(parts), sentAt: now }
    const ranges: Range[] = []
    const unknown: Uint8Array[] = []
    let values = this.#values
    let from = 0
    for (const bytes of parts) {
      const sample = bytes.length >= LARGE_PART_BYTES ? sampleOf(bytes) : undefined
      const known = sample === undefined ? undefined : findEqual(values, bytes, sample)
      if (known === undefined) unknown.push(bytes)
      ranges.push([known?.frame.number ?? NEW, known?.from ?? 0, bytes.length])
      // A value moves to its newest frame, so that repeats do not keep the earlier frames in memory.
      if (sample !== undefined)
        values = [{ bytes, sample, frame, from }, ...values.filter((value) => value !== known)]
      from += bytes.length
    }
    const staying = this.#stayingFrames(values, now)
    const pieces = joinSmall([...writeHead([staying.map(({ number }) => number), ranges]), ...unknown])
    for (const piece of pieces) hold(piece)
    if (!put(pieces)) {
      for (const piece of pieces) letGo(piece)
      return false // [both-ends-remember-alike]
    }
    this.#frames = frame.number
    this.#remember(values.filter((value) => staying.includes(value.frame)))
    return true
  }

  /** [remembered-frames-are-bounded] */
  #stayingFrames(values: readonly SentValue[], now: number): readonly SentFrame[] {
    const staying: SentFrame[] = []
    let room = this.#mostBytes
    for (const frame of new Set(values.map((value) => value.frame))) {
      room -= frame.length
      if (room < 0 || staying.length === MOST_FRAMES || now - frame.sentAt >= REMEMBERED_MS) break
      staying.push(frame)
    }
    return staying
  }

  #remember(values: readonly SentValue[]): void {
    for (const { bytes } of values) hold(bytes)
    for (const { bytes } of this.#values) letGo(bytes)
    this.#values = values
  }
}

export class ReceivedValues {
  readonly #mostBytes: number
  /** By their numbers. Each is held. */
  readonly #remembered = new Map<number, Uint8Array>()
  #frames = 0

  /** See the constructor of {@link SentValues}. */
  constructor(mostBytes: number) {
    this.#mostBytes = mostBytes
  }

  /**
   * Takes `received` over, and returns the sender's pieces as one frame, which the caller may `spend`. That frame is empty if the sender
   * has only forgotten frames. Undefined for bytes that no sender writes: then the connection has to end.
   */
  read(received: Uint8Array): Uint8Array | undefined {
    if (received.length < LENGTH_BYTES) return undefined
    const headEnd = LENGTH_BYTES + asBuffer(received).readUInt32BE(0)
    const fields = tryRead(() => head(readPlain(received.subarray(LENGTH_BYTES, headEnd))), undefined)
    if (fields === undefined) return undefined
    const [staying, ranges] = fields
    const number = ++this.#frames
    const unknown = received.subarray(headEnd)
    if (lengthOf(ranges) > this.#mostBytes) return undefined
    if (lengthOf(ranges.filter(([frame]) => frame === NEW)) !== unknown.length) return undefined
    const whole = ranges.every(([frame]) => frame === NEW) ? unknown : this.#assemble(number, ranges, unknown)
    if (whole === undefined) return undefined
    if (whole !== unknown) spend(received)
    hold(whole)
    this.#remembered.set(number, whole)
    for (const [each, frame] of this.#remembered) {
      if (staying.includes(each)) continue
      this.#remembered.delete(each)
      letGo(frame)
    }
    return bytesIn([...this.#remembered.values()]) > this.#mostBytes ? undefined : whole
  }

  /** Undefined if a range is not known. */
  #assemble(number: number, ranges: readonly Range[], unknown: Uint8Array): Uint8Array | undefined {
    // No Buffer, because the byte arrays of a message get the class of its frame.
    const whole = new Uint8Array(Buffer.allocUnsafeSlow(lengthOf(ranges)).buffer)
    let written = 0
    let taken = 0
    for (const [frame, from, length] of ranges) {
      const earlier = frame === number ? whole.subarray(0, written) : this.#remembered.get(frame)
      const bytes =
        frame === NEW ? unknown.subarray(taken, taken + length) : earlier?.subarray(from, from + length)
      if (bytes?.length !== length) return undefined
      whole.set(bytes, written)
      written += length
      if (frame === NEW) taken += length
    }
    return share(whole)
  }
}

/** The sender of a piece that is not shared may change or free that piece, so a large one is copied [shared-bytes-never-change]. */
function unchanging(piece: Uint8Array): Uint8Array {
  assertNotFreed(piece)
  return piece.length < LARGE_PART_BYTES || isShared(piece) ? piece : share(new Uint8Array(piece))
}

/** Equal bytes have equal samples. A sample only saves comparisons. */
function sampleOf(bytes: Uint8Array): number {
  const step = Math.floor(bytes.length / SAMPLES) - 1
  let sample = bytes.length
  for (let n = 0; n < SAMPLES; n++) sample = (Math.imul(sample, 31) + bytes[n * step]!) | 0
  return sample
}

/** [only-equal-bytes-are-repeats] */
const findEqual = (values: readonly SentValue[], bytes: Uint8Array, sample: number): SentValue | undefined =>
  values
    .filter((value) => value.sample === sample)
    .slice(0, MOST_COMPARISONS)
    .find((value) => Buffer.compare(value.bytes, bytes) === 0)

function writeHead(fields: Head): readonly Uint8Array[] {
  const bytes = writePlain(fields)
  const length = Buffer.allocUnsafe(LENGTH_BYTES)
  length.writeUInt32BE(bytes.length)
  return [length, bytes]
}

/** Copies each run of small pieces into one piece, which saves writes, and leaves their buffers to their owners. */
function joinSmall(pieces: readonly Uint8Array[]): readonly Uint8Array[] {
  const joined: Uint8Array[] = []
  const small: Uint8Array[] = []
  for (const piece of pieces) {
    const isLarge = piece.length >= LARGE_PART_BYTES
    if (isLarge && small.length > 0) joined.push(Buffer.concat(small.splice(0)))
    if (isLarge) joined.push(piece)
    else small.push(piece)
  }
  return small.length === 0 ? joined : [...joined, Buffer.concat(small)]
}

const lengthOf = (ranges: readonly Range[]): number => ranges.reduce((sum, [, , length]) => sum + length, 0)
