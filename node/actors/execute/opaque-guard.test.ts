import { afterEach, expect, test, vi } from 'vitest'
import { StateError } from '../../api/errors.ts'
import { OpaqueGuard } from './opaque-guard.ts'

afterEach(() => void vi.restoreAllMocks())

test('replaced values are dropped before comparing them costs more than a walk through the state', () => {
  const compare = vi.spyOn(Buffer, 'compare')
  const guard = new OpaqueGuard()
  const state = { data: new Uint8Array(65), others: Array.from({ length: 20 }, () => new Uint8Array(65)) }
  guard.reset(state)
  const CALLS = 1000
  for (let call = 0; call < CALLS; call++) {
    guard.check()
    state.data = new Uint8Array(65)
    guard.watch(state.data)
    if (guard.isWasteful) guard.reset(state)
  }
  expect(compare.mock.calls.length).toBeGreaterThanOrEqual(21 * CALLS)
  expect(compare.mock.calls.length).toBeLessThan(35 * CALLS)
  state.data[3] = 1
  expect(() => guard.check()).toThrow(StateError)
  expect(state.data[3]).toBe(0)
  state.others[7]![0] = 1
  expect(() => guard.check()).toThrow(StateError)
})

test.each([1, 64, 65])('a change of the first or last of %d bytes is found and undone', (length) => {
  const guard = new OpaqueGuard()
  const data = new Uint8Array(length)
  guard.reset({ data })
  for (const at of [0, length - 1]) {
    guard.check()
    data[at] = 1
    expect(() => guard.check()).toThrow(StateError)
    expect(data[at]).toBe(0)
  }
})

test('a large state is not walked through for each small change', () => {
  const guard = new OpaqueGuard()
  const state = { at: new Date(0), many: Array.from({ length: 10_000 }, (_, n) => ({ n })) }
  guard.reset(state)
  let walks = 0
  for (let call = 0; call < 200; call++) {
    guard.check()
    state.at = new Date(call)
    guard.watch(state.at)
    if (!guard.isWasteful) continue
    guard.reset(state)
    walks++
  }
  expect(walks).toBeGreaterThan(0)
  expect(walks).toBeLessThanOrEqual(3)
})
