// The requests and answers of peers about journals, including malformed ones.

import { expect, test } from 'vitest'
import { tryRead } from '../../../../checkpoint/shapes.ts'
import { BLOCKS, DUE, LENGTH, NAMES, PLACES, RANGE, SUMMARY, TRACES } from './journal-requests.ts'

const actor = 'A/x'
const extent = { journal: 'j', ordinal: 1, length: 3 }
const upTo = { incarnation: 1, epoch: 1, sequence: 2 }
const range = { ...extent, prefix: 'A/', after: '', limit: 5 }
const trace = { ...upTo, ordinal: 1, blocks: [0, 2], absence: 'deleted' }
const rowsOf = (...traces: unknown[]) => ({ ordinals: [1], rows: [[actor, traces]] })
const page = { ...extent, from: 'A/', to: 'B/', limit: 5 }

/** Each reader, with a right value and wrong ones. */
const readers: readonly (readonly [(value: unknown) => unknown, unknown, ...unknown[]])[] = [
  [PLACES.body, page, { ...page, limit: -1 }, { ...page, to: null }],
  [PLACES.answer, [[actor, [0, 2]]], [[actor, [-1]]], [null], 'unreadable'],
  [TRACES.body, { ...extent, actors: [actor] }, { ...extent, actors: [1] }],
  [TRACES.answer, rowsOf(trace, { ...trace, wakeAt: 7 }), rowsOf({ ...trace, blocks: [-1] }), rowsOf(null)],
  [RANGE.body, range, { ...range, limit: -1 }],
  [NAMES.answer, [[actor, [1, null]]], [null]],
  [SUMMARY.answer, [['A shard 1', [[1, 2, 0]]]], [['A shard 1', [[1]]]]],
  [DUE.body, { ...extent, after: [0, ''], limit: 5 }, { ...extent, after: [0.5, ''], limit: 5 }],
  [DUE.answer, [[7, actor]], [[actor, 7]]],
  [BLOCKS.body, { journal: 'j', blockNumbers: [0, 2] }, { journal: 'j', blockNumbers: [-1] }],
  [BLOCKS.answer, [new Uint8Array(1)], ['proof']],
  [LENGTH.body, 'j', 7],
  [LENGTH.answer, 3, -1],
]

test('requests and answers of this release are read, and others are refused', () => {
  for (const [read, right, ...wrong] of readers) {
    expect(read(right)).toEqual(right)
    for (const value of wrong) expect(tryRead(read, value)).toBeUndefined()
  }
})
