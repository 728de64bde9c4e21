// The check of list-append: correct histories pass, and each kind of anomaly is found.

import { expect, test } from 'vitest'
import type { Recorded } from '../workload.ts'
import type { ListStep } from './actors.ts'
import { transactions } from './transactions.ts'

/** Items and lists are single letters. */
type Lists = Readonly<Record<string, string>>

const call = (
  id: string,
  name: string,
  method: string,
  start: number,
  rest: Partial<Recorded>,
): Recorded => ({
  type: 'ChaosSharedList',
  name,
  method,
  args: [],
  id,
  peer: 0,
  start,
  end: start + 1,
  outcome: 'ok',
  ...rest,
})
const append = (id: string, list: string, start: number) => call(id, list, 'append', start, { args: [id] })
const read = (id: string, list: string, start: number, items: Iterable<string>) =>
  call(id, list, 'read', start, { result: [...items] })
const ends = (lists: Lists): Recorded[] =>
  Object.entries(lists).map(([list, items]) =>
    call(`end-${list}`, list, 'readAtEnd', 99, { result: [...items] }),
  )

function change(id: string, appends: string, reads: Lists = {}, rest = {}, rollsBack = false): Recorded {
  const steps = [
    ...[...appends].map((list): ListStep => ['append', list]),
    ...Object.keys(reads).map((list): ListStep => ['read', list]),
  ]
  const result = Object.fromEntries(Object.entries(reads).map(([list, items]) => [list, [...items]]))
  return call(id, steps[0]![1], 'change', 0, { args: [{ item: id, steps, rollsBack }], result, ...rest })
}

const UNKNOWN = { outcome: 'unknown', result: undefined }
const broken = (history: readonly Recorded[]) =>
  transactions.check(history, true).map(({ promise }) => promise)

test.each<[string, Recorded[], Lists]>([
  ['one transaction after another', [change('x', 'ab'), change('y', 'a', { b: 'x' })], { a: 'xy', b: 'x' }],
  ['an unknown one without effect', [change('x', 'ab', {}, UNKNOWN)], { a: '', b: '' }],
  [
    'one that commits after its error',
    [change('x', 'ab', {}, UNKNOWN), read('r', 'a', 5, '')],
    { a: 'x', b: 'x' },
  ],
  ['a read that begins as an append ends', [append('x', 'a', 0), read('r', 'a', 1, '')], { a: 'x' }],
  ['a list that does not answer in the end', [change('x', 'ab')], { a: 'x' }],
])('%s passes', (_, history, lists) => {
  expect(broken([...history, ...ends(lists)])).toEqual([])
})

test.each<[string, string, Recorded[], Lists]>([
  ['a lost transaction', 'lost', [change('x', 'ab')], { a: '', b: '' }],
  ['half of an unknown one', 'lost', [change('x', 'ab', {}, UNKNOWN)], { a: 'x', b: '' }],
  ['one that is there twice', 'twice', [change('x', 'ab')], { a: 'xx', b: 'x' }],
  ['a refused one', 'order', [change('x', 'a', {}, { outcome: 'refused' })], { a: 'x' }],
  ['one that was not rolled back', 'order', [change('x', 'a', {}, UNKNOWN, true)], { a: 'x' }],
  ['a dirty read', 'order', [change('x', 'a', {}, UNKNOWN, true), read('r', 'a', 0, 'x')], { a: '' }],
  ['an item from nowhere', 'order', [], { a: 'x' }],
  ['writes in two orders', 'order', [change('x', 'ab'), change('y', 'ab')], { a: 'xy', b: 'yx' }],
  ['write skew', 'order', [change('x', 'a', { b: '' }), change('y', 'b', { a: '' })], { a: 'x', b: 'y' }],
  [
    'half of one, seen by plain reads in a row',
    'order',
    [change('x', 'ab', {}, { end: 9 }), read('r', 'a', 1, 'x'), read('s', 'b', 3, '')],
    { a: 'x', b: 'x' },
  ],
])('%s is found', (_, promise, history, lists) => {
  expect(broken([...history, ...ends(lists)])).toContain(promise)
})

test('one stale read is found among 20,000 operations in a row', { tags: 'night' }, () => {
  const items = Array.from({ length: 20_000 }, (_, n) => `item-${n}`)
  const history = [
    ...items.map((item, n) => append(item, 'a', 2 * n)),
    call('end', 'a', 'readAtEnd', 50_000, { result: items }),
  ]
  expect(broken(history)).toEqual([])
  expect(transactions.check([...history, read('r', 'a', 45_000, items.slice(0, -1))], true)).toEqual([
    { promise: 'order', text: 'each of these came before the next: r, item-19999, r' },
  ])
})

test('in the end, every list that was used is read', () => {
  const reads = transactions.final([change('x', 'ab', { c: '' }), append('y', 'd', 0)])
  expect(reads.map(({ name }) => name)).toEqual([...'abcd'])
})
