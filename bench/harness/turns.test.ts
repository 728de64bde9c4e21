import { expect, test } from 'vitest'
import { inTurns, ratioByRound } from './turns.ts'

test('each round has every system, and begins with another', () => {
  const turns = Array.from(inTurns(['a', 'b', 'c'], 2), (turn) => turn.join(''))
  expect(turns).toEqual(['a0', 'b0', 'c0', 'b1', 'c1', 'a1'])
})

test('a ratio compares within rounds, and leaves out a round that only one system has had', () => {
  expect(ratioByRound([2, 9, 8, 100], [1, 3, 4])).toBe(2)
})
