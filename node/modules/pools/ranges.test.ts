import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { extended, overlaps, type Ranges, without } from './ranges.ts'

test('ranges behave like a set of indexes', async () => {
  const step = fc.tuple(fc.integer({ min: 1, max: 10 }), fc.array(fc.nat(60)))
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const set = new Set<number>()
      let ranges: Ranges = []
      let next = 0
      for (const [added, removed] of steps) {
        ranges = without(extended(ranges, next, next + added), removed)
        for (const end = next + added; next < end; next++) set.add(next)
        for (const index of removed) set.delete(index)
      }
      const indexes = Array.from({ length: next + 1 }, (_, index) => index)
      expect(indexes.filter((index) => overlaps(ranges, index, index + 1))).toEqual([...set])
    }),
  )
})
