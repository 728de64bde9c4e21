import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { encode } from '../../../checkpoint/records/codec.ts'
import { REMEMBERED_MS } from '../../../checkpoint/repeated-values.ts'
import { share, spend } from '../../../checkpoint/shared-buffers.ts'
import { PeerClock, VirtualClock } from '../../../testnet/in-process/clock.ts'
import { ReceivedArguments, SentArguments } from './large-arguments.ts'

test('[remembered-frames-are-bounded] a peer and its idle worker free the arguments of the last run', async () => {
  const clock = new VirtualClock()
  const received = new ReceivedArguments()
  const sent = new SentArguments(new PeerClock(clock, (run) => run(), 0), (message) => {
    if (message.t === 'arguments') received.hear(message.pieces.map((piece) => new Uint8Array(piece)))
  })
  const args = share(encode([randomBytes(100_000)]))
  const arrived = received.take(sent.send(args))
  spend(args)
  spend(arrived)
  await clock.run(REMEMBERED_MS / 2)
  expect(arrived.length).toBeGreaterThan(100_000)
  expect(Buffer.compare(arrived, args)).toBe(0)
  await clock.run(REMEMBERED_MS)
  expect([args.length, arrived.length]).toEqual([0, 0])
  const small = encode([1])
  expect(received.take(sent.send(small))).toBe(small)
})
