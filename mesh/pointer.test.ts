import { expect, test } from 'vitest'
import { logKey } from './ids.ts'
import { PointerStore } from './pointer.ts'
import { Bench, pointerOf } from './test-support/role.ts'

test('protocol I12: the pointer only moves forward', () => {
  const bench = new Bench('a', [])
  const stored = pointerOf('a', ['a'])
  const pointers = new PointerStore(bench.env, stored, () => {})
  const terms = [2, 5, 4].map((term) => {
    pointers.adopt({ ...stored, term, key: logKey(`log-${term}`) })
    bench.settle()
    return pointers.current?.term
  })
  expect(terms).toEqual([3, 5, 5])
})
