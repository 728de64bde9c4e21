// The questions and answers of peers about journals, including malformed ones.

import fc from 'fast-check'
import { expect, test } from 'vitest'
import { readAnswer, readQuestion } from './journal-frames.ts'

const life = { actor: 'A/x', incarnation: 1, epoch: 1 }
const questions = [
  { kind: 'find', id: 'i', journal: 'j', length: 3, wanted: [life, { ...life, all: true }] },
  { kind: 'find', id: 'i', journal: 'j', length: 3, wanted: [{ ...life, sequence: 2 }] },
  { kind: 'blocks', id: 'i', journal: 'j', indexes: [0, 2] },
  { kind: 'length', id: 'i', journal: 'j' },
  { kind: 'history', id: 'i', journal: 'j', length: 3, before: 9, limit: 5, actor: 'A/x', incarnation: 1 },
]
const line = {
  ...{ sequence: 2, epoch: 1, kind: 'snapshot', at: 0, bytes: 9, method: 'm', caller: null },
  folded: [[2, 'm', 'b']],
}
const answers = [
  { kind: 'found', id: 'i', found: [[0], 'unreadable'] },
  { kind: 'blocks', id: 'i', proofs: [new Uint8Array(1)] },
  { kind: 'length', id: 'i', length: 3 },
  { kind: 'history', id: 'i', lines: [line, { ...line, kind: 'delta', caller: 'b', folded: [] }] },
  { kind: 'no', id: 'i', why: 'because' },
]

test('frames of this release are read', () => {
  for (const question of questions) expect(readQuestion(question)).toEqual(question)
  for (const answer of answers) expect(readAnswer(answer)).toEqual(answer)
})

test('everything else is dropped, and nothing throws', () => {
  const mutation = fc.record({ at: fc.nat(), value: fc.anything() })
  fc.assert(
    fc.property(fc.constantFrom(...questions, ...answers), mutation, (frame, { at, value }) => {
      const keys = Object.keys(frame).filter((key) => key !== 'epoch' && key !== 'sequence')
      const changed = { ...frame, [keys[at % keys.length]!]: value }
      for (const read of [readQuestion, readAnswer]) {
        // A changed kind can make another frame of it, which has no use for the other fields.
        const heard = read(changed)
        if (heard !== undefined) expect(changed).toMatchObject(heard)
      }
    }),
    { numRuns: 2000 },
  )
  const wrong = [
    { ...questions[5], limit: -1 },
    { ...questions[5], before: 1.5 },
    { ...questions[4], incarnation: null },
    { ...questions[1], wanted: [{ ...life, sequence: 'two' }] },
    { ...questions[0], wanted: [life, null] },
    { ...questions[3], journal: 7 },
  ]
  for (const question of wrong) expect(readQuestion(question)).toBeUndefined()
  for (const lines of [
    [null],
    [{ ...line, kind: 'other' }],
    [{ ...line, folded: [[1]] }],
    [{ ...line, at: -1 }],
  ])
    expect(readAnswer({ kind: 'history', id: 'i', lines })).toBeUndefined()
  for (const found of [[0], [[-1]], [null], 'unreadable'])
    expect(readAnswer({ kind: 'found', id: 'i', found })).toBeUndefined()
})
