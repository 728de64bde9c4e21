// When the checksums of kept arrays are compared. testnet/in-process/kept-parts.slow.test.ts shows what an actor sees of that.

import { expect, test } from 'vitest'
import { KeptArrays } from './kept-arrays.ts'

function watching(array: Uint8Array, actor = {}): (method: string) => 'passes' | 'fails' {
  KeptArrays.watch(actor, array, 'state.bytes')
  return (method) => {
    try {
      KeptArrays.of(actor)!.check(method, { arrays: undefined, replaced: undefined })
      return 'passes'
    } catch {
      return 'fails'
    }
  }
}

const LARGE_BYTES = 4 * 2 ** 20
/** So many comparisons of `LARGE_BYTES` use up the first budget. */
const MANY_WRITES = 30

test('[first-try-is-checked] each method is checked against each array once, also without a budget', () => {
  const actor = {}
  const older = new Uint8Array(LARGE_BYTES)
  const write = watching(older, actor)
  for (let writes = 0; writes < MANY_WRITES; writes++) write('count')
  older[0] = 1
  expect(write('learn')).toBe('fails')

  for (let writes = 0; writes < MANY_WRITES; writes++) write('learn')
  const newer = new Uint8Array(LARGE_BYTES)
  watching(newer, actor)
  expect(write('count')).toBe('passes')
  newer[0] = 1
  expect(write('learn')).toBe('fails')
})

test('[repeats-have-a-budget] a large array is not compared in every write for ever, but its change is found, and so is each repeat', () => {
  const array = new Uint8Array(LARGE_BYTES)
  const write = watching(array)
  for (let writes = 0; writes < MANY_WRITES; writes++) write('learn')
  array[0] = 1
  expect(write('learn')).toBe('passes')
  expect(Array.from({ length: 256 }).some(() => write('learn') === 'fails')).toBe(true)
  for (const value of [2, 3, 4]) {
    array[0] = value
    expect(write('learn')).toBe('fails')
  }
})

test('a small array is compared in every write', () => {
  const array = new Uint8Array(16 * 2 ** 10)
  const write = watching(array)
  for (let writes = 0; writes < 5000; writes++) write('learn')
  array[0] = 1
  expect([write('learn'), write('learn')]).toEqual(['fails', 'passes'])
})

test('neither a neighbour in the same buffer nor a transfer counts as a change', () => {
  const pool = new Uint8Array(16)
  const write = watching(pool.subarray(4, 8))
  pool[8] = 1
  expect(write('learn')).toBe('passes')
  pool.buffer.transfer()
  expect(write('learn')).toBe('passes')
})
