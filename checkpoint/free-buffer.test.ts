import { expect, test } from 'vitest'
import { disposable, dispose, freeBuffer, wasRead, willBeRead } from './free-buffer.ts'

test('a large buffer is freed at once', () => {
  const bytes = Buffer.allocUnsafe(100_000)
  freeBuffer(bytes)
  expect(bytes.buffer.byteLength).toBe(0)
})

test('a view frees its buffer only if the maker of that buffer has allowed it', () => {
  const allowed = disposable(Buffer.alloc(100_000))
  const others = [Buffer.alloc(100_000), disposable(Buffer.alloc(100_000).subarray(1))]
  for (const view of [allowed, allowed, ...others].map((bytes) => bytes.subarray(9, 10))) dispose(view)
  expect(allowed.length).toBe(0)
  for (const bytes of others) expect(bytes.length).toBeGreaterThan(0)
})

test('a buffer is freed when all its readers are done, even if one is done before the next begins', async () => {
  const bytes = disposable(Buffer.alloc(100_000))
  willBeRead(bytes)
  wasRead(bytes)
  willBeRead(bytes)
  for (const part of [bytes.subarray(0, 10), bytes.subarray(10)]) {
    await Promise.resolve()
    expect(bytes.length).toBe(100_000)
    wasRead(part)
  }
  await Promise.resolve()
  expect(bytes.length).toBe(0)
})

test('bytes that share their buffer with others stay', () => {
  const whole = Buffer.alloc(100_000)
  for (const bytes of [whole.subarray(1), whole.subarray(0, -1), Buffer.allocUnsafe(20_000).subarray(1)]) {
    freeBuffer(bytes)
    expect(bytes.length).toBeGreaterThan(0)
  }
})
