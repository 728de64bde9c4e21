import { expect, test } from 'vitest'
import { kept } from './records/kept.ts'
import { hold, letGo, share, spend } from './shared-buffers.ts'

test('[held-bytes-stay] a buffer is freed when it is spent and its last part is let go', async () => {
  const frame = share(new Uint8Array(100_000))
  const part = frame.subarray(10, 20)
  hold(part)
  spend(frame)
  await Promise.resolve()
  expect(frame).toHaveLength(100_000)
  letGo(part)
  await Promise.resolve()
  expect(frame).toHaveLength(0)
})

test.for([100_000, 2_000_000])('[call-holds-its-bytes] kept bytes outlast their call: %i', (length) => {
  const args = share(new Uint8Array(length).fill(7))
  const stored = kept(args)
  spend(args)
  expect(stored[length - 1]).toBe(7)
})
