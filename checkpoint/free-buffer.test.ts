import { expect, test } from 'vitest'
import { freeBuffer } from './free-buffer.ts'

test('a large buffer is freed at once', () => {
  const bytes = Buffer.allocUnsafe(100_000)
  freeBuffer(bytes)
  expect(bytes.buffer.byteLength).toBe(0)
})

test('bytes that share their buffer with others stay', () => {
  const whole = Buffer.alloc(100_000)
  for (const bytes of [whole.subarray(1), whole.subarray(0, -1), Buffer.allocUnsafe(20_000).subarray(1)]) {
    freeBuffer(bytes)
    expect(bytes.length).toBeGreaterThan(0)
  }
})
