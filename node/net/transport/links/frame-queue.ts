// The wire format of a link, outbound side: frames wait per lane and leave as chunks, the most urgent lane first.
//
// - [lane-leaves-in-order] The frames of one lane leave whole, and in the order in which they came.
// - [control-frames-first] Handshake, control and membership frames always go first, because they are small and failure
//   detection waits for them.
// - [no-lane-starves] Among the others, the more urgent lane goes first, but a lane that has waited for PATIENCE_CHUNKS
//   gets a turn.

import { Fifo } from '../../../scheduling/fifo.ts'
import { HEADER_BYTES, LANES, Lane, writeHeader } from '../chunks.ts'
import { CHUNK_BYTES, COPIED_BYTES, PATIENCE_CHUNKS } from '../limits.ts'

interface FrameChunk {
  readonly lane: Lane
  readonly bytes: Uint8Array
  /** Of its frame. */
  readonly isLast: boolean
}

export class FrameQueue {
  readonly #lanes = LANES.map(() => new Fifo<FrameChunk>())
  readonly #waited: number[] = LANES.map(() => 0)
  #bytes = 0
  /** A large chunk whose header was the end of the last batch. */
  #large: Uint8Array | undefined

  /** Payload bytes not taken yet. */
  get bytes(): number {
    return this.#bytes
  }

  /** The frame must not change any more. */
  push(lane: Lane, frame: Uint8Array): void {
    const queue = this.#lanes[lane]!
    this.#bytes += frame.length
    let bytes = frame
    for (; bytes.length > CHUNK_BYTES; bytes = bytes.subarray(CHUNK_BYTES))
      queue.push({ lane, bytes: bytes.subarray(0, CHUNK_BYTES), isLast: false })
    queue.push({ lane, bytes, isLast: true })
  }

  /** Frames of one chunk, of which no byte was taken. Leaves out the first chunk, which may end a longer frame. */
  untouched(lane: Lane): readonly Uint8Array[] {
    const chunks = this.#lanes[lane]!.toArray()
    return chunks.filter(({ isLast }, at) => isLast && chunks[at - 1]?.isLast).map(({ bytes }) => bytes)
  }

  /** The next bytes to send: about `maxBytes`, but at least one chunk. Undefined when nothing waits. */
  take(maxBytes: number): Uint8Array | undefined {
    const large = this.#large
    if (large === undefined) return this.#batch(maxBytes)
    this.#large = undefined
    this.#bytes -= large.length
    return large
  }

  #batch(maxBytes: number): Uint8Array | undefined {
    const chunks: FrameChunk[] = []
    let size = 0
    while (size < maxBytes && this.#large === undefined) {
      const lane = this.#next()
      if (lane === undefined) break
      const chunk = this.#lanes[lane]!.shift()!
      this.#served(lane)
      chunks.push(chunk)
      size += HEADER_BYTES
      if (chunk.bytes.length > COPIED_BYTES) this.#large = chunk.bytes
      else size += chunk.bytes.length
    }
    if (size === 0) return undefined
    const batch = Buffer.allocUnsafe(size)
    let at = 0
    for (const { lane, bytes, isLast } of chunks) {
      writeHeader(batch, at, lane, bytes.length, isLast)
      at += HEADER_BYTES
      if (bytes.length > COPIED_BYTES) break
      batch.set(bytes, at)
      at += bytes.length
      this.#bytes -= bytes.length
    }
    return batch
  }

  #next(): Lane | undefined {
    let first: Lane | undefined
    for (const lane of LANES) {
      if (this.#lanes[lane]!.size === 0) continue
      first ??= lane
      if (first <= Lane.membership) return first // [control-frames-first]
      if ((this.#waited[lane] ?? 0) >= PATIENCE_CHUNKS) return lane // [no-lane-starves]
    }
    return first
  }

  #served(lane: Lane): void {
    for (let other = 0; other < LANES.length; other++) {
      if (other === lane || this.#lanes[other]!.size === 0) this.#waited[other] = 0
      else this.#waited[other] = (this.#waited[other] ?? 0) + 1
    }
  }
}
