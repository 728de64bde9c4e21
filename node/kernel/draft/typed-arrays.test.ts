// What large typed arrays in a state cost: how much a record has of them, and when they are copied.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { TYPED_ARRAYS } from '../../../checkpoint/cbor.ts'
import type { Binary } from '../../../checkpoint/records/patches.ts'
import { StateCopies } from '../../../checkpoint/records/state-copies.ts'
import { bytesOf } from './diff.ts'
import { Draft } from './draft.ts'
import { recorded } from './test-support/draft.ts'

interface Model {
  weights: Float64Array
}

/** Not a whole number of blocks. */
const BYTES = 100_008
const hexOf = (array: Binary): string => Buffer.from(bytesOf(array)).toString('hex')
const newModel = (): StateCopies => new StateCopies({ weights: new Float64Array(BYTES / 8) })
const weightsIn = ({ state }: { readonly state: unknown }): Float64Array => (state as Model).weights

function change(copies: StateCopies, method: (weights: Float64Array) => unknown): void {
  const draft = new Draft(copies.newest)
  method(weightsIn(draft))
  copies.apply(draft.finish()!, undefined, BYTES)
}

const beginRead = (copies: StateCopies): Draft => Object.assign(new Draft(copies.newest), { isRead: true })

/** Returns the array that a read has got. */
function read(copies: StateCopies): Float64Array {
  const draft = beginRead(copies)
  const weights = weightsIn(draft)
  expect(draft.finish()).toBeUndefined()
  return weights
}

const KINDS = [...TYPED_ARRAYS.values()].map((Type) => () => new Type(new ArrayBuffer(BYTES)) as Binary)

test('a record has only the surroundings of the numbers that have changed, in every kind of array', async () => {
  const kind = fc.constantFrom(...KINDS, () => Buffer.alloc(BYTES))
  const places = fc.array(fc.nat(BYTES - 1), { minLength: 1, maxLength: 8 })
  await fc.assert(
    fc.property(kind, places, (make, places) => {
      const step = (array: Binary): Binary => {
        for (const at of places) bytesOf(array)[at] = 1
        return array
      }
      const { record, state } = recorded({ layers: [{ w: make() }] }, ({ layers }) => step(layers[0]!.w))
      expect(state.layers[0]!.w.constructor).toBe(make().constructor)
      expect(hexOf(state.layers[0]!.w)).toBe(hexOf(step(make())))
      expect(record!.length).toBeLessThan(2200 * places.length)
    }),
  )
})

test('such a record changes the stored array in place, but never one that somebody holds', () => {
  const copies = newModel()
  const first = weightsIn(copies.newest)
  change(copies, (weights) => weights.set([1], 5000))
  expect(weightsIn(copies.newest)).toBe(first)

  copies.newest.hold()
  change(copies, (weights) => weights.set([2], 5000))
  const second = weightsIn(copies.newest)
  change(copies, (weights) => weights.set([3], 5000))
  expect(weightsIn(copies.newest)).toBe(second)
  expect([first[5000], second[5000]]).toEqual([1, 3])
})

test('reads use one copy in turn, which no other open call has', () => {
  const copies = newModel()
  const first = read(copies)
  expect(first).not.toBe(weightsIn(copies.newest))
  expect(weightsIn(new Draft(copies.newest))).not.toBe(first)
  expect(weightsIn(beginRead(copies))).toBe(first)
  expect(read(copies)).not.toBe(first)
})

test('a read sees the stored numbers, whatever has become of them or of the last copy', () => {
  const copies = newModel()
  read(copies)[7] = 1
  const kept = read(copies)
  expect(kept[7]).toBe(0)
  change(copies, (weights) => weights.set([2], 7))
  const { buffer } = read(copies)
  expect([kept[7], new Float64Array(buffer)[7]]).toEqual([0, 2])
  ;(buffer as ArrayBuffer).transfer()
  expect(read(copies)[7]).toBe(2)
})

test('a read that changes its copy has a record, by which it is refused', () => {
  const copies = newModel()
  read(copies)
  const draft = beginRead(copies)
  weightsIn(draft)[7] = 1
  expect(draft.finish()).toBeDefined()
  expect(read(copies)[7]).toBe(0)
})

test('a read may put a property on its copy of an array, which the next read does not see', () => {
  const copies = newModel()
  const draft = beginRead(copies)
  Object.assign(weightsIn(draft), { shape: [2, 3] })
  expect(draft.finish()).toBeUndefined()
  expect('shape' in read(copies)).toBe(false)
})
