import { expect, test } from 'vitest'
import { PointerStore } from './pointer.ts'
import { Bench, pointerAfter, pointerOf, storedAs } from './test-support/role.ts'

test('[pointer-never-goes-back]: the pointer only moves forward, and to a descendant', () => {
  const bench = new Bench('a', [])
  const stored = pointerOf('a', ['a'])
  const pointers = new PointerStore(bench.env, storedAs(stored), () => {})
  const next = pointerAfter(stored)
  const forked = pointerAfter(pointerAfter(next, 'other'))
  const terms = [stored, pointerAfter(next), next, forked].map((pointer) => {
    pointers.adopt(pointer)
    bench.settle()
    return pointers.current?.term
  })
  expect(terms).toEqual([3, 5, 5, 5])
})
