// Random reruns, from the caller's paths to the match in the call table.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { CallTable } from '../../../checkpoint/records/call-table.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import { matchPath } from '../../../checkpoint/records/sibling-calls.ts'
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
      const { id } = calls.begin({
        target,
        method: 'take',
        args: encode([{ item, at: item < 'a' ? run : -1 }]),
      })
      if (table.lookup(id).kind === 'settled') return true
      const match = table.match(id)
      if (match.kind === 'ambiguous') return false
      if (match.kind === 'new') taken.push(item)
      const path = match.kind === 'repeat' ? matchPath(id.path, match.first) : id.path
      table.settle({ ...id, path, lowWaterMarks: { own: 0, all: 0 }, result: new Uint8Array() }, 1)
      table = CallTable.from(table.toData())
      return true
    })
  })
  return { taken: taken.sort(), hasEnded }
}

const item = fc.constantFrom(...'abcABC')

test('[ambiguous-rerun-fails]: in any order, a rerun that ends has taken each item once', () => {
  const runs = fc
    .array(item, { maxLength: 5 })
    .chain((all) => fc.tuple(fc.shuffledSubarray(all), fc.shuffledSubarray(all), fc.constant(all)))
  fc.assert(
    fc.property(runs, (each) => {
      const { taken, hasEnded } = play(each)
      if (hasEnded) expect(taken).toEqual(each[2].toSorted())
    }),
    { numRuns: 2000 },
  )
})

test('[rerun-finds-first-call]: different items in the same order are never ambiguous', () => {
  fc.assert(
    fc.property(fc.uniqueArray(item), fc.array(fc.nat(6), { maxLength: 3 }), (all, ends) => {
      expect(play([...ends.map((end) => all.slice(0, end)), all])).toEqual({
        taken: all.toSorted(),
        hasEnded: true,
      })
    }),
  )
})
