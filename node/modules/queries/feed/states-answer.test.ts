import { expect, test } from 'vitest'
import { encode } from '../../../../checkpoint/records/codec.ts'
import { type Content, decodeStates, encodeStates, type Latest } from './states-answer.ts'

const bytes = (...values: number[]): Uint8Array => Buffer.from(values)
const FIELDS = ['/balance', '/profile']
const usual: Content = { version: 1, state: [bytes(1, 2), FIELDS, undefined], owner: 'a' }

const KINDS: readonly (Latest | null)[] = [
  null,
  [0, 0],
  [1, 2, usual],
  [1, 2, usual, 7],
  [1, 2, { ...usual, state: [bytes(), FIELDS, undefined] }],
  [1, 2, { ...usual, state: [bytes(3), ['/balance'], undefined] }],
  [1, 2, { ...usual, state: [bytes(3), ['/balance', '/other'], undefined] }],
  [1, 2, { ...usual, state: [bytes(4), FIELDS, bytes(5)] }],
  [1, 2, { ...usual, version: 2 }],
  [1, 2, { ...usual, owner: 'b' }],
  [1, 2, { ...usual, unfit: 'why' }],
  [1, 2, { ...usual, wasConverted: true }],
  [1, 2, { ...usual, rows: [['definition', bytes(6)], null], shape: 8 }],
  [1, 2, { version: 1, unfit: 'why', isSkipped: true }],
]

/** A missing item at the end means the same as undefined. */
const padded = (latest: Latest | null) => latest && [0, 1, 2, 3, 4].map((n) => latest[n])

test('each actor gets its own traits back, whatever comes before it', () => {
  for (const one of KINDS)
    for (const other of KINDS) {
      const found = [one, other, one, one]
      expect(decodeStates(encodeStates(found)).map(padded)).toEqual(found.map(padded))
    }
})

test('a state with the same traits as the one before adds only a few bytes besides its own', () => {
  const sizeOf = (length: number) => encodeStates(Array.from({ length }, () => [1, 2, usual])).length
  expect(sizeOf(3) - sizeOf(2)).toBeLessThan(10)
})

test('an answer is refused if a state lacks its traits or its bytes', () => {
  expect(() => decodeStates(encode([[[1, 2, 1]], bytes(1)]))).toThrow('no traits')
  expect(() => decodeStates(encode([[[1, 2, { version: 1, state: [2, []] }]], bytes(1)]))).toThrow(
    'lacks the bytes',
  )
})
