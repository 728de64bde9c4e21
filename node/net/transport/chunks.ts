// The wire format of a link, inbound side: chunks of 4 bytes header and up to CHUNK_BYTES payload, assembled into frames.
//
//   byte 0      lane, and 0x80 on the last chunk of a frame
//   bytes 1…3   payload length, big endian
//
// - [lane-arrives-in-order] Frames of one lane arrive whole and in order; chunks of different lanes interleave.
// - [bounded-lane-buffer] Each lane has a limit for buffered bytes, whatever the headers say.
// - [violation-stops-reading] After the first violation nothing more is read.

import { assertNotFreed } from '../../../checkpoint/owned-bytes.ts'
import { joinFrame } from '../../driver/proof-buffers.ts'
import { CHUNK_BYTES, MAX_FRAME_BYTES, MAX_HANDSHAKE_BYTES } from './limits.ts'

/** Lanes in order of urgency. Within a lane frames keep their order. */
export const Lane = {
  handshake: 0,
  control: 1,
  membership: 2,
  protocol: 3,
  service: 4,
  /** The large frames of the two lanes before, and the small ones that must not overtake those (links/frame-queue.ts). */
  largeProtocol: 5,
  largeService: 6,
  bulk: 7,
  /** Service frames that a peer passes on for others. */
  relayed: 8,
} as const
export type Lane = (typeof Lane)[keyof typeof Lane]
export const LANES: readonly Lane[] = Object.values(Lane)

/** A large frame whose parts were not copied together. None of them is empty. */
export interface FrameInPieces {
  readonly length: number
  readonly pieces: readonly Uint8Array[]
}
export type OutgoingFrame = Uint8Array | FrameInPieces

export const HEADER_BYTES = 4
const LAST = 0x80

const limitOf = (lane: Lane): number =>
  lane === Lane.handshake || lane === Lane.control ? MAX_HANDSHAKE_BYTES : MAX_FRAME_BYTES

export const writeHeader = (
  target: Uint8Array,
  at: number,
  lane: Lane,
  length: number,
  last: boolean,
): void => {
  target[at] = lane | (last ? LAST : 0)
  target[at + 1] = length >>> 16
  target[at + 2] = (length >>> 8) & 0xff
  target[at + 3] = length & 0xff
}

/** A small frame as its one chunk. */
export function chunkOf(lane: Lane, frame: Uint8Array): Uint8Array {
  const chunk = Buffer.allocUnsafe(HEADER_BYTES + frame.length)
  writeHeader(chunk, 0, lane, frame.length, true)
  chunk.set(frame, HEADER_BYTES)
  return chunk
}

/** No Buffer, because the byte arrays of a message get the class of its frame. */
const plainView = (bytes: Uint8Array, from: number, to: number): Uint8Array =>
  new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from)

export class ChunkReader {
  readonly #onFrame: (lane: Lane, payload: Uint8Array) => void
  readonly #parts: Uint8Array[][] = LANES.map(() => [])
  readonly #sizes: number[] = LANES.map(() => 0)
  readonly #header = new Uint8Array(HEADER_BYTES)
  #headerHas = 0
  #lane: Lane = Lane.handshake
  #last = false
  #missing = 0
  #failed: string | undefined

  constructor(onFrame: (lane: Lane, payload: Uint8Array) => void) {
    this.#onFrame = onFrame
  }

  /** Bytes held for frames that are not complete yet. */
  get held(): number {
    return this.#sizes.reduce((sum, size) => sum + size, 0)
  }

  /**
   * Returns what was wrong with the bytes, or undefined. Calls `onFrame` for each frame they complete. The bytes belong to
   * this reader from now on.
   */
  push(bytes: Uint8Array): string | undefined {
    assertNotFreed(bytes)
    let at = 0
    while (at < bytes.length && this.#failed === undefined) {
      if (this.#headerHas < HEADER_BYTES) {
        this.#header[this.#headerHas++] = bytes[at++] as number
        if (this.#headerHas === HEADER_BYTES) this.#failed = this.#begin()
        if (this.#failed === undefined && this.#headerHas === HEADER_BYTES && this.#missing === 0) this.#end()
        continue
      }
      const end = Math.min(bytes.length, at + this.#missing)
      this.#parts[this.#lane]?.push(plainView(bytes, at, end))
      this.#missing -= end - at
      at = end
      if (this.#missing === 0) this.#end()
    }
    return this.#failed
  }

  #begin(): string | undefined {
    const header = this.#header
    const first = header[0]!
    const lane = first & ~LAST
    const length = (header[1]! << 16) | (header[2]! << 8) | header[3]!
    if (lane >= LANES.length) return `there is no lane ${lane}`
    if (length > CHUNK_BYTES) return `a chunk of ${length} bytes`
    this.#lane = lane as Lane
    this.#last = (first & LAST) !== 0
    this.#missing = length
    const size = (this.#sizes[lane] ?? 0) + length
    this.#sizes[lane] = size
    return size > limitOf(this.#lane) ? `a frame of more than ${limitOf(this.#lane)} bytes` : undefined // [bounded-lane-buffer]
  }

  #end(): void {
    this.#headerHas = 0
    if (!this.#last) return
    const lane = this.#lane
    const parts = this.#parts[lane] as Uint8Array[]
    const size = this.#sizes[lane] as number
    this.#sizes[lane] = 0
    // A frame in one piece needs no copy. It keeps its packet in memory, which has 64 KiB at most.
    const payload = parts.length === 1 ? parts.pop()! : plainView(joinFrame(parts.splice(0)), 0, size)
    this.#onFrame(lane, payload)
  }
}
