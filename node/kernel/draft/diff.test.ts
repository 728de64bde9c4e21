import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { KEYS, PIECES, patched, VALUE } from '../../../checkpoint/records/patches.ts'
import { difference } from './diff.ts'
import { copy, exactly, state } from './test-support/draft.ts'

function check(before: unknown, after: unknown): void {
  expect(difference(copy(after), copy(after))).toBeUndefined()
  const patch = difference(copy(before), copy(after))
  expect(exactly(patch === undefined ? copy(before) : patched(copy(before), copy(patch)))).toBe(
    exactly(copy(after)),
  )
}

test('its patch turns one value into the other, in every detail', async () => {
  await fc.assert(fc.property(state, state, check), { numRuns: 1000 })
})

test('that holds for lists and texts that have much in common', async () => {
  const list = fc.array(fc.nat(2), { maxLength: 30, size: 'max' })
  await fc.assert(
    fc.property(list, list, list, list, (a, b, c, d) => {
      const [before, after] = [
        [...a, ...b, ...c],
        [...b, ...d, ...c],
      ]
      check(before, after)
      check(...([before, after].map((all) => all.map((n) => ({ n }))) as [unknown, unknown]))
      check([...a, ...b, ...c].join('😀'), [...a, ...d, ...c].join('😀'))
    }),
    { numRuns: 500 },
  )
})

test('equal parts are not in the patch, even if they have moved', () => {
  const before = {
    items: Array.from({ length: 500 }, (_, id) => ({ id, done: false })),
    by: new Map([['x', { n: 1 }]]),
  }
  const after = copy(before)
  after.items[7]!.done = true
  after.items.push({ id: 500, done: false })
  after.items.splice(300, 0, { id: -1, done: false })
  after.items.shift()
  after.by.get('x')!.n = 2
  const pieces = [1, 300, [{ id: -1, done: false }], 300, 500, [{ id: 500, done: false }]]
  expect(difference(before.items, after.items)).toEqual([
    PIECES,
    pieces,
    7,
    [KEYS, [], 'done', [VALUE, true]],
  ])
  expect(difference(before.by, after.by)).toEqual([KEYS, [], 'x', [KEYS, [], 'n', [VALUE, 2]]])
})

test('a completely different value is written as a whole', () => {
  const list = Array.from({ length: 5000 }, (_, n) => n)
  for (const after of [list.map((n) => -n), { a: 1 }, new Set(list)])
    expect(difference(list, after)).toEqual([VALUE, after])
})

test('the numbers of a list become no keys of a Map, where they could collide', ({ onTestFinished }) => {
  const set = vi.spyOn(Map.prototype, 'set')
  onTestFinished(() => set.mockRestore())
  difference([4711, {}], [{}])
  expect(set.mock.calls.map(([key]) => key)).not.toContain(4711)
})
