import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Asker, FrameReader, framed, TurnWriter } from './frames.ts'
import { Group } from './group.ts'

const turn = () => new Promise((resolve) => setImmediate(resolve))

test('frames arrive unchanged, however the bytes are split', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 20 }),
      fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 }),
      (payloads, cuts) => {
        const bytes = Buffer.concat(payloads.map(framed))
        const out: Uint8Array[] = []
        const reader = new FrameReader((payload) => out.push(Uint8Array.from(payload)))
        for (let at = 0, n = 0; at < bytes.length; n += 1) {
          const length = cuts[n % cuts.length]!
          reader.push(bytes.subarray(at, at + length))
          at += length
        }
        expect(out).toEqual(payloads)
      },
    ),
  )
})

test('the frames of a turn are one write, and writing pauses while the other end is slow', async () => {
  const writes: number[] = []
  let open = false
  const writer = new TurnWriter((bytes) => {
    writes.push(bytes.length)
    return open
  })
  writer.send(new Uint8Array(3))
  writer.send(new Uint8Array(4))
  await turn()
  expect(writes).toEqual([7])
  writer.send(new Uint8Array(5))
  await turn()
  expect(writes).toEqual([7])
  open = true
  writer.drained()
  expect(writes).toEqual([7, 5])
})

test('answers reach their requests in order, even thousands of them', async () => {
  const asker = new Asker(() => {})
  const order: number[] = []
  const asked = Array.from({ length: 3000 }, (_, n) => asker.ask(new Uint8Array()).then(() => order.push(n)))
  for (let n = 0; n < 3000; n += 1) asker.answer()
  await Promise.all(asked)
  expect(order).toEqual(Array.from({ length: 3000 }, (_, n) => n))
})

test('blocks that arrive during a write go into the next one, and resolve with it', async () => {
  const writes: number[] = []
  const gates: (() => void)[] = []
  const group = new Group((blocks) => {
    writes.push(blocks.length)
    return new Promise<void>((resolve) => gates.push(resolve))
  })
  let done = 0
  for (let n = 0; n < 3; n += 1) void group.add(new Uint8Array()).then(() => (done += 1))
  expect(writes).toEqual([1])
  gates.shift()?.()
  await turn()
  expect([done, writes]).toEqual([1, [1, 2]])
  gates.shift()?.()
  await turn()
  expect(done).toBe(3)
})
