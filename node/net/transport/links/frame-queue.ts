// The wire format of a link, outbound side: frames wait per lane and leave as chunks, the most urgent lane first.
//
// - [lane-leaves-in-order] The frames of one lane leave whole, and in the order in which they came.
// - [control-frames-first] Handshake, control and membership frames always go first, because they are small and failure
//   detection waits for them.
// - [no-lane-starves] Among the others, the more urgent lane goes first, but a lane that has waited for PATIENCE_CHUNKS
//   gets a turn.
// - [small-overtakes-large] A large message or service frame moves to a lane of its own. Otherwise each call between two peers
//   would wait for the whole argument of an earlier call.
// - [flow-keeps-order] A small frame follows a large one of the same flow into that lane, and a large frame overtakes no small
//   one. Otherwise two calls to one actor, or two blocks of one log, would change places.

import { assertNotFreed } from '../../../../checkpoint/owned-bytes.ts'
import { wasSent } from '../../../driver/proof-buffers.ts'
import type { Flow } from '../../../ports/ports.ts'
import { Fifo } from '../../../scheduling/fifo.ts'
import { HEADER_BYTES, LANES, Lane, type OutgoingFrame, writeHeader } from '../chunks.ts'
import { CHUNK_BYTES, COPIED_BYTES, LARGE_FRAME_BYTES, PATIENCE_CHUNKS } from '../limits.ts'

interface QueuedFrame {
  /** What has not been taken yet: the rest of one piece, and the pieces after it. */
  rest: Uint8Array
  readonly later: Uint8Array[] | undefined
  readonly isLarge: boolean
  readonly number: number
  readonly queuedAt: number
  /** Only in a lane for large frames. */
  readonly flow: Flow | undefined
}

/** Some chunks, as one write, or as two if the last payload is not worth copying. */
export interface Batch {
  readonly writes: readonly Uint8Array[]
  readonly bytes: number
  /** When the oldest of their frames was queued. */
  readonly queuedAt: number
  /** The payload of the last chunk, if that belongs to a large frame. No other chunk does. */
  readonly largeBytes: number
}

/** A piece of this size, such as the fields before a proof, leaves together with the next chunk. */
const LEADING_BYTES = 1024

const LARGE_LANES: Partial<Record<Lane, Lane>> = {
  [Lane.protocol]: Lane.largeProtocol,
  [Lane.service]: Lane.largeService,
}
const SMALL_LANES: Partial<Record<Lane, Lane>> = {
  [Lane.largeProtocol]: Lane.protocol,
  [Lane.largeService]: Lane.service,
}

export class FrameQueue {
  readonly #lanes = LANES.map(() => new Fifo<QueuedFrame>())
  readonly #waited: number[] = LANES.map(() => 0)
  /** How many frames of each flow are in a lane for large frames. */
  readonly #flows = new Map<Flow, number>()
  #frames = 0
  #bytes = 0

  /** Payload bytes not taken yet. */
  get bytes(): number {
    return this.#bytes
  }
  get hasLarge(): boolean {
    return this.#lanes.some(({ first }) => first?.isLarge)
  }
  get oldestAt(): number {
    return Math.min(...this.#lanes.map(({ first }) => first?.queuedAt ?? Number.POSITIVE_INFINITY))
  }

  /** Returns the lane in which the frame travels. The frame must not change any more. */
  push(lane: Lane, frame: OutgoingFrame, now: number, flow?: Flow): Lane {
    const isLarge = frame.length >= LARGE_FRAME_BYTES
    const isBehindLarge = flow !== undefined && this.#flows.size > 0 && this.#flows.has(flow) // [flow-keeps-order]
    const moved = isLarge || isBehindLarge ? LARGE_LANES[lane] : undefined // [small-overtakes-large]
    const counted = moved !== undefined || lane === Lane.largeService ? flow : undefined
    if (counted !== undefined) this.#count(counted, 1)
    this.#bytes += frame.length
    const later = 'pieces' in frame ? frame.pieces.slice(1) : undefined
    this.#lanes[moved ?? lane]!.push({
      rest: 'pieces' in frame ? frame.pieces[0]! : frame,
      later,
      isLarge,
      number: this.#frames++,
      queuedAt: now,
      flow: counted,
    })
    return moved ?? lane
  }

  /** The small frames of a lane, of which no byte was taken. */
  untouched(lane: Lane): readonly Uint8Array[] {
    return this.#lanes[lane]!.toArray().flatMap(({ rest, isLarge }) => (isLarge ? [] : [rest]))
  }

  /**
   * The next bytes to send: about `maxBytes`, but at least one chunk. Undefined when nothing can leave. A large frame gives one
   * chunk of at most `chunkBytes`, and waits if that is 0.
   */
  take(maxBytes: number, chunkBytes = CHUNK_BYTES): Batch | undefined {
    const chunks: { readonly lane: Lane; readonly payload: Uint8Array; readonly isLast: boolean }[] = []
    let bytes = 0
    let queuedAt = Number.POSITIVE_INFINITY
    let largeBytes = 0
    while (bytes < maxBytes && largeBytes === 0) {
      const lane = this.#next(chunkBytes > 0)
      if (lane === undefined) break
      const frame = this.#lanes[lane]!.first!
      assertNotFreed(frame.rest)
      const endsPiece = !frame.isLarge || frame.rest.length <= chunkBytes
      const payload = endsPiece ? frame.rest : frame.rest.subarray(0, chunkBytes)
      const rest = endsPiece ? frame.later?.shift() : frame.rest.subarray(chunkBytes)
      const isLast = rest === undefined
      if (isLast) this.#lanes[lane]!.shift()
      else frame.rest = rest
      if (isLast && frame.flow !== undefined) this.#count(frame.flow, -1)
      this.#served(lane)
      chunks.push({ lane, payload, isLast })
      this.#bytes -= payload.length
      bytes += HEADER_BYTES + payload.length
      queuedAt = Math.min(queuedAt, frame.queuedAt)
      const leadsOn = endsPiece && !isLast && payload.length <= LEADING_BYTES
      if (frame.isLarge && !leadsOn) largeBytes = payload.length
    }
    const last = chunks.at(-1)?.payload
    if (last === undefined) return undefined
    const isApart = last.length > COPIED_BYTES
    const joined = Buffer.allocUnsafe(isApart ? bytes - last.length : bytes)
    let at = 0
    for (const { lane, payload, isLast } of chunks) {
      writeHeader(joined, at, lane, payload.length, isLast)
      at += HEADER_BYTES
      if (payload.length <= COPIED_BYTES) {
        joined.set(payload, at)
        if (largeBytes > 0) wasSent(payload)
      }
      at += payload.length
    }
    return { writes: isApart ? [joined, last] : [joined], bytes, queuedAt, largeBytes }
  }

  #count(flow: Flow, change: number): void {
    const count = (this.#flows.get(flow) ?? 0) + change
    if (count === 0) this.#flows.delete(flow)
    else this.#flows.set(flow, count)
  }

  #next(takesLarge: boolean): Lane | undefined {
    let first: Lane | undefined
    for (const lane of LANES) {
      const frame = this.#lanes[lane]!.first
      if (frame === undefined || (frame.isLarge && !takesLarge) || this.#wouldOvertake(lane, frame)) continue
      first ??= lane
      if (first <= Lane.membership) return first // [control-frames-first]
      if ((this.#waited[lane] ?? 0) >= PATIENCE_CHUNKS) return lane // [no-lane-starves]
    }
    return first
  }

  /** [flow-keeps-order] */
  #wouldOvertake(lane: Lane, { number }: QueuedFrame): boolean {
    const small = lane > Lane.service ? SMALL_LANES[lane] : undefined
    return small !== undefined && (this.#lanes[small]!.first?.number ?? number) < number
  }

  #served(lane: Lane): void {
    for (let other = 0; other < LANES.length; other++) {
      if (other === lane || this.#lanes[other]!.size === 0) this.#waited[other] = 0
      else this.#waited[other] = (this.#waited[other] ?? 0) + 1
    }
  }
}
