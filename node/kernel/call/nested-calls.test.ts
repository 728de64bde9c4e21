// Random reruns, from the caller's paths to their places in the call table.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { CallTable } from '../../../checkpoint/records/call-table.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import { placesOf } from '../../../checkpoint/records/nested-path.ts'
import type { CallerId } from '../../../mesh/ids.ts'
import { NestedCalls } from './nested-calls.ts'
import { makeTarget } from './target.ts'

const target = makeTarget('Stock', 'one', undefined, [])
const root = { caller: 'boot' as CallerId, n: 1, path: '' }

/** The items that were taken, and whether the last run has ended. Items in capitals come with a time. */
function play(runs: readonly (readonly string[])[]): { taken: string[]; hasEnded: boolean } {
  const taken: string[] = []
  let table = new CallTable()
  const hasEnded = runs.every((items, run) => {
    const calls = new NestedCalls({ root, seed: () => ({ id: 'seed', at: 0 }) })
    return items.every((item) => {
      const args = encode([{ item, at: item < 'a' ? run : -1 }])
      const { id } = calls.begin({ target, method: 'take', args })
      const known = table.lookup(id)
      if (known.kind === 'settled') expect(Buffer.compare(known.result, args)).toBe(0)
      if (known.kind === 'settled') return true
      if (placesOf(id.path).some((place) => table.pathAt(id, place))) return false
      taken.push(item)
      table.settle({ ...id, lowWaterMarks: { own: 0, all: 0 }, result: args }, 1)
      table = CallTable.from(table.toData())
      return true
    })
  })
  return { taken: taken.sort(), hasEnded }
}

test('[ambiguous-rerun-fails]: in any order, a rerun that ends has taken each item once', () => {
  const runs = fc
    .array(fc.constantFrom(...'abcABC'), { maxLength: 5 })
    .chain((all) => fc.tuple(fc.shuffledSubarray(all), fc.shuffledSubarray(all), fc.constant(all)))
  fc.assert(
    fc.property(runs, (each) => {
      const { taken, hasEnded } = play(each)
      if (hasEnded) expect(taken).toEqual(each[2].toSorted())
    }),
    { numRuns: 2000 },
  )
})

test('[rerun-finds-first-call]: the same calls in the same order are never ambiguous', () => {
  fc.assert(
    fc.property(fc.array(fc.constantFrom(...'abc')), fc.array(fc.nat(6), { maxLength: 3 }), (all, ends) => {
      expect(play([...ends.map((end) => all.slice(0, end)), all])).toEqual({
        taken: all.toSorted(),
        hasEnded: true,
      })
    }),
  )
})
