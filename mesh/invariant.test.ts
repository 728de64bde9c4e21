import { expect, test, vi } from 'vitest'
import { InvariantError, invariant } from './invariant.ts'

test('a broken rule stops its owner, even if the error is caught', () => {
  const owner = { fail: vi.fn() }
  invariant(true, 'a rule that holds', owner)
  expect(() => invariant(false, 'one writer', owner)).toThrow(/one writer/)
  expect(owner.fail.mock.calls).toEqual([[expect.any(InvariantError)]])
})
