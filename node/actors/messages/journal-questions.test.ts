// The questions and answers of peers about journals, including malformed ones.

import { expect, test } from 'vitest'
import { tryRead } from '../../../checkpoint/shapes.ts'
import { BLOCKS, FIND, HISTORY, LENGTH } from './journal-questions.ts'

const life = { actor: 'A/x', incarnation: 1, epoch: 1 }
const find = { journal: 'j', length: 3, wanted: [life, { ...life, all: true }, { ...life, sequence: 2 }] }
const history = { journal: 'j', length: 3, before: 9, limit: 5, actor: 'A/x', incarnation: 1 }
const line = {
  ...{ sequence: 2, epoch: 1, kind: 'snapshot', at: 0, bytes: 9, method: 'm', caller: null },
  folded: [[2, 'm', 'b']],
}

/** Each reader, with a right value and wrong ones. */
const readers: readonly (readonly [(value: unknown) => unknown, unknown, ...unknown[]])[] = [
  [FIND.body, find, { ...find, wanted: [{ ...life, sequence: 'two' }] }, { ...find, wanted: [life, null] }],
  [FIND.answer, [[0], 'unreadable'], [0], [[-1]], [null], 'unreadable'],
  [BLOCKS.body, { journal: 'j', indexes: [0, 2] }, { journal: 'j', indexes: [-1] }],
  [BLOCKS.answer, [new Uint8Array(1)], ['proof']],
  [LENGTH.body, 'j', 7],
  [LENGTH.answer, 3, -1],
  [
    HISTORY.body,
    history,
    { ...history, limit: -1 },
    { ...history, before: 1.5 },
    { ...history, incarnation: null },
  ],
  [
    HISTORY.answer,
    [line, { ...line, kind: 'delta', caller: 'b', folded: [] }],
    [null],
    [{ ...line, kind: 'other' }],
    [{ ...line, folded: [[1]] }],
    [{ ...line, at: -1 }],
  ],
]

test('questions and answers of this release are read, and others are refused', () => {
  for (const [read, right, ...wrong] of readers) {
    expect(read(right)).toEqual(right)
    for (const value of wrong) expect(tryRead(read, value)).toBeUndefined()
  }
})
