// FrameQueue and ChunkReader together: frames arrive unchanged and in order in each lane, however the bytes are split.

import { randomBytes } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { free } from '../../../checkpoint/owned-bytes.ts'
import { InvariantError } from '../../../mesh/invariant.ts'
import type { MeshMessage } from '../../../mesh/messages.ts'
import { ChunkReader, LANES, Lane, writeHeader } from './chunks.ts'
import { encodeMessage, frameOf } from './codec.ts'
import { BATCH_BYTES, CHUNK_BYTES, COPIED_BYTES } from './limits.ts'
import { FrameQueue } from './links/frame-queue.ts'

const drain = (queue: FrameQueue, maxBytes = BATCH_BYTES): Uint8Array[] => {
  const batches: Uint8Array[] = []
  for (let batch = queue.take(maxBytes); batch !== undefined; batch = queue.take(maxBytes))
    batches.push(...batch.writes)
  return batches
}

describe('chunks', () => {
  it('carry frames of all lanes, however the bytes are split', async () => {
    const frame = fc.record({ lane: fc.constantFrom(...LANES), payload: fc.uint8Array({ maxLength: 600 }) })
    await fc.assert(
      fc.property(
        fc.array(frame, { maxLength: 30 }),
        fc.integer({ min: 1, max: 97 }),
        fc.integer({ min: 1, max: 4_000 }),
        (frames, cut, batch) => {
          const queue = new FrameQueue()
          for (const { lane, payload } of frames) queue.push(lane, payload, 0)
          const bytes = Buffer.concat(drain(queue, batch))
          const seen: { lane: Lane; payload: Uint8Array }[] = []
          const reader = new ChunkReader((lane, payload) => seen.push({ lane, payload }))
          for (let at = 0; at < bytes.length; at += cut)
            expect(reader.push(bytes.subarray(at, at + cut))).toBeUndefined()
          for (const lane of LANES) {
            const of = (list: typeof seen): number[][] =>
              list.filter((one) => one.lane === lane).map((one) => [...one.payload])
            expect(of(seen)).toEqual(of(frames))
          }
          expect([queue.bytes, reader.held]).toEqual([0, 0])
        },
      ),
    )
  })

  it('carry frames of any length, also if others come between two writes', async () => {
    const lengths = [0, 1, COPIED_BYTES, COPIED_BYTES + 1, CHUNK_BYTES, CHUNK_BYTES + 1, 2 * CHUNK_BYTES]
    const noise = randomBytes(3 * CHUNK_BYTES)
    const bytes = fc
      .tuple(fc.nat(1000), fc.constantFrom(...lengths))
      .map(([from, length]) => noise.subarray(from, from + length))
    const frame = fc.record({
      lane: fc.constantFrom(Lane.membership, Lane.service),
      bytes,
    })
    await fc.assert(
      fc.property(fc.array(frame, { maxLength: 5 }), (frames) => {
        const queue = new FrameQueue()
        const left = [...frames]
        const reader = new ChunkReader((lane, payload) => {
          const [first] = left.splice(
            left.findIndex((each) => each.lane === (lane === Lane.largeService ? Lane.service : lane)),
            1,
          )
          expect(first!.bytes.equals(payload)).toBe(true)
        })
        for (const { lane, bytes } of frames) {
          queue.push(lane, bytes, 0, lane === Lane.service ? 'one flow' : undefined)
          for (const write of queue.take(BATCH_BYTES)!.writes) reader.push(write)
        }
        for (const batch of drain(queue)) reader.push(batch)
        expect([left.length, queue.bytes]).toEqual([0, 0])
      }),
    )
  })

  it('pass a large payload on without a copy', () => {
    const queue = new FrameQueue()
    const payload = new Uint8Array(COPIED_BYTES + 1)
    queue.push(Lane.service, payload, 0)
    expect(drain(queue).at(-1)).toBe(payload)
  })

  it.each([[[200_000]], [[10, 600_000, 70_000, 5000, 70_000, 10]]])(
    'carry proofs of %j bytes, and copy no large one',
    (sizes) => {
      const proofs = sizes.map((size) => randomBytes(size))
      const message = { kind: 'fetched', log: 'log', from: 0, id: 0, proofs } as unknown as MeshMessage
      const queue = new FrameQueue()
      queue.push(Lane.bulk, frameOf(message)!, 0)
      const writes = drain(queue)
      for (const { buffer } of proofs.filter(({ length }) => length > COPIED_BYTES))
        expect(writes.some((bytes) => bytes.buffer === buffer)).toBe(true)
      const frames: Uint8Array[] = []
      new ChunkReader((_, payload) => frames.push(payload)).push(Buffer.concat(writes))
      expect(frames.map((frame) => Buffer.compare(frame, encodeMessage(message)!))).toEqual([0])
      expect(queue.bytes).toBe(0)
    },
  )

  it('[freed-bytes-throw] carry no proof that is freed, before or while it is queued', () => {
    const proof = Buffer.alloc(200_000)
    const message = { kind: 'fetched', log: 'log', from: 0, id: 0, proofs: [proof] } as unknown as MeshMessage
    const queue = new FrameQueue()
    queue.push(Lane.bulk, frameOf(message)!, 0)
    free(proof)
    expect(() => drain(queue)).toThrow(InvariantError)
    expect(() => frameOf(message)).toThrow(InvariantError)
    expect(() => new ChunkReader(() => {}).push(proof)).toThrow(InvariantError)
  })

  it('let urgent frames overtake a large one, without starving other lanes', () => {
    const queue = new FrameQueue()
    queue.push(Lane.bulk, new Uint8Array(CHUNK_BYTES * 40), 0)
    queue.push(Lane.service, new Uint8Array(CHUNK_BYTES * 40), 0)
    queue.take(1)
    queue.push(Lane.protocol, new Uint8Array(CHUNK_BYTES * 40), 0)
    queue.push(Lane.membership, Uint8Array.of(1), 0)
    const order = drain(queue, 1)
      .filter(({ length }) => length < CHUNK_BYTES)
      .map((batch) => (batch[0] as number) & 0x7f)
    expect(order.slice(0, 2)).toEqual([Lane.membership, Lane.largeProtocol])
    const firstHalf = order.slice(0, 40)
    for (const lane of [Lane.largeProtocol, Lane.largeService, Lane.bulk]) expect(firstHalf).toContain(lane)
    expect(firstHalf.filter((lane) => lane === Lane.largeProtocol).length).toBeGreaterThan(25)
  })

  const arrivals = (queue: FrameQueue): number[] => {
    const seen: number[] = []
    const reader = new ChunkReader((_lane, [first]) => seen.push(first!))
    for (const write of drain(queue, 1)) reader.push(write)
    return seen
  }

  it('[small-overtakes-large] but only the large frames of other flows', () => {
    const queue = new FrameQueue()
    queue.push(Lane.service, new Uint8Array(3 * CHUNK_BYTES).fill(1), 0, 'a')
    queue.push(Lane.service, Uint8Array.of(2), 0, 'a')
    queue.push(Lane.service, Uint8Array.of(3), 0, 'b')
    expect(arrivals(queue)).toEqual([3, 1, 2])
    expect(queue.push(Lane.service, Uint8Array.of(4), 0, 'a')).toBe(Lane.service)
  })

  it('[flow-keeps-order] a large frame overtakes no small ones, however many they are', () => {
    const queue = new FrameQueue()
    for (let n = 0; n < 50; n++) queue.push(Lane.service, Uint8Array.of(1), 0, 'a')
    queue.push(Lane.service, new Uint8Array(CHUNK_BYTES).fill(2), 0, 'a')
    expect(arrivals(queue).at(-1)).toBe(2)
  })

  it('are refused if they are malformed: [bounded-lane-buffer] [violation-stops-reading]', () => {
    const header = (lane: number, length: number, last = true): Uint8Array => {
      const bytes = new Uint8Array(4)
      writeHeader(bytes, 0, lane as Lane, length, last)
      return bytes
    }
    const wrong = (bytes: Uint8Array): string | undefined => new ChunkReader(() => {}).push(bytes)
    expect(wrong(header(9, 1))).toContain('lane 9')
    expect(wrong(header(Lane.service, CHUNK_BYTES + 1))).toContain('chunk')
    expect(wrong(header(Lane.handshake, 9_000))).toContain('frame')
    expect(wrong(Buffer.from('GET / HTTP/1.1\r\n\r\n'))).toBeDefined()
    const reader = new ChunkReader(() => {})
    expect(reader.push(header(9, 0))).toBeDefined()
    expect(reader.push(header(Lane.service, 0))).toBeDefined()
  })
})
