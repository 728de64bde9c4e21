import { PassThrough, Writable } from 'node:stream'
import { expect, test } from 'vitest'
import { share, spend } from '../../../checkpoint/shared-buffers.ts'
import { FrameReader, frameOf, listen, write } from './wire.ts'

const bytesOf = (length: number): Uint8Array => new Uint8Array(length).fill(length % 251)

test.each([1, 7, 4096, 2 ** 20])('messages arrive whole from chunks of %d bytes', (chunkBytes) => {
  const small = { bytes: bytesOf(100).subarray(10, 20), none: bytesOf(0), ms: Number.POSITIVE_INFINITY }
  const large = { leaves: [bytesOf(16_384), bytesOf(3), bytesOf(20_000)], types: new Map([['a', undefined]]) }
  const stream = Buffer.concat([small, large, small].flatMap(frameOf))
  const frames = new FrameReader<typeof large>()
  const messages = []
  for (let at = 0; at < stream.length; at += chunkBytes)
    messages.push(...frames.read(stream.subarray(at, at + chunkBytes)))
  expect(messages).toStrictEqual([small, large, small])
  expect(messages[1]!.leaves.map(({ buffer }) => buffer.byteLength)).toEqual([16_384, 3, 20_000])
})

test('[held-bytes-stay]: a large array is written without a copy, and is freed only after that', async () => {
  const args = share(bytesOf(100_000))
  const chunks: Uint8Array[] = []
  const slowPipe = new Writable({
    write(chunk: Uint8Array, _encoding, done) {
      chunks.push(chunk)
      setImmediate(done)
    },
  })
  const written = new Promise<void>((resolve) => write(slowPipe, { args }, resolve))
  spend(args)
  expect(args.length).toBe(100_000)
  await written
  expect(chunks[1]!.buffer).toBe(args.buffer)
  expect(args.length).toBe(0)
})

test('[one-message-at-a-time]: the promises of a message settle before the next of its batch is heard', async () => {
  const pipe = new PassThrough()
  const events: string[] = []
  const allHeard = listen<number>(pipe, async (n) => {
    events.push(`heard ${n}`)
    for (let step = 0; step < 10; step++) await undefined
    events.push(`settled ${n}`)
  })
  pipe.end(Buffer.concat([1, 2].flatMap(frameOf)))
  await allHeard
  await expect.poll(() => events).toEqual(['heard 1', 'settled 1', 'heard 2', 'settled 2'])
})
