import { expect, test } from 'vitest'
import { InvariantError } from '../../../mesh/invariant.ts'
import { type CallKind, OUTCOMES, RULES, ruleFor } from './repeat-rules.ts'

const cells = (Object.keys(RULES) as CallKind[]).flatMap((kind) =>
  RULES[kind].flatMap((rule, column) => (rule ? { kind, outcome: OUTCOMES[column]!, ...rule } : [])),
)
type Cell = (typeof cells)[number]

test.each<[string, (cell: Cell) => boolean, (cell: Cell) => boolean]>([
  [
    'only a throw is followed by new calls',
    ({ retry }) => retry === 'new calls',
    ({ outcome }) => ['threw', 'unheard', 'refused'].includes(outcome),
  ],
  [
    'a throw may have undone its calls',
    ({ outcome }) => outcome === 'threw',
    ({ retry }) => retry === 'new calls' || retry === 'none',
  ],
  ['nothing ambiguous is retried', ({ outcome }) => outcome === 'ambiguous', ({ retry }) => retry === 'none'],
  [
    '[interrupted-call-keeps-number]',
    ({ retry }) => ['same calls', 'wait', 'finish'].includes(retry),
    ({ record }) => record === 'nothing' || record === 'paused',
  ],
  [
    'no entry is left behind',
    ({ record }) => record === 'nothing',
    ({ retry }) => retry === 'finish' || retry === 'wait',
  ],
  [
    'a call that hangs does not block its actor again and again',
    ({ outcome }) => outcome === 'overran',
    ({ retry }) => retry !== 'finish',
  ],
])('%s', (_, applies, holds) => {
  expect(cells.some(applies)).toBe(true)
  expect(cells.filter((cell) => applies(cell) && !holds(cell))).toEqual([])
})

test('every row is whole, and an empty cell is asserted', () => {
  for (const row of Object.values(RULES)) expect(row).toHaveLength(OUTCOMES.length)
  expect(() => ruleFor('plain', 'overran')).toThrow(InvariantError)
})
