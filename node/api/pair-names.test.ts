import fc from 'fast-check'
import { expect, test } from 'vitest'
import { endsInName, endsOf, pair, pairsOf } from './pair-names.ts'

const text = fc.string({ unit: fc.constantFrom('a', ':', '%', '3A', '3a', '25', '/', 'é'), minLength: 1 })

test('a name gives back its ends, whatever they are', () => {
  expect(pair('ada', 'tea:1')).toBe('ada:tea%3A1')
  fc.assert(
    fc.property(text, text, (from, to) => {
      expect(endsOf(pair(from, to))).toEqual({ from, to })
      expect(endsInName(pairsOf({ from }))).toEqual({ from, to: '' })
      expect(endsInName(pairsOf({ to }))).toEqual({ from: '', to })
      expect([endsOf(pairsOf({ from })), endsOf(pairsOf({ to }))]).toEqual([undefined, undefined])
    }),
  )
})

test('a pair has no second name', () => {
  fc.assert(
    fc.property(text, (name) => {
      const ends = endsOf(name)
      if (ends) expect(pair(ends.from, ends.to)).toBe(name)
    }),
    { numRuns: 2000 },
  )
})

test('a missing end never stands for all', () => {
  for (const end of ['', undefined, null, 1] as never[])
    for (const make of [() => pair(end, 'a'), () => pair('a', end), () => pairsOf({ to: end })])
      expect(make).toThrow('a text that is not empty')
  for (const ends of [{}, { from: 'a', to: 'b' }] as never[])
    expect(() => pairsOf(ends)).toThrow('exactly one end')
})
