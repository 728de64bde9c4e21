import { expect, test } from 'vitest'
import { sweep } from '../../test/sweep.ts'
import { anomalies, type ObservedTransaction } from '../../testnet/check/serializability.ts'
import { runTransactions } from './run.ts'

sweep([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12], 4)(
  'the transactions of seed %d are strictly serializable',
  async (seed) => {
    expect((await runTransactions(seed)).problems).toEqual([])
  },
)

test.each([75, 378])(
  'in seed %d, an innocent guest whose start is quarantined keeps its seat in a page',
  { tags: 'night' },
  async (seed) => {
    const { problems } = await runTransactions(seed)
    expect(problems).toEqual([])
  },
)

test('in seed 444, a live query over a quarantined read can be begun again after the pause', {
  tags: 'night',
}, async () => {
  expect((await runTransactions(444, {}, false)).problems).toEqual([])
})

test('a seed of transactions runs in the same way again', { tags: 'night' }, async () => {
  expect(await runTransactions(13)).toEqual(await runTransactions(13))
})

const committed = (
  id: string,
  appends: string,
  seen: Record<string, string>,
  began = 0,
  ended = 9,
): ObservedTransaction => ({
  id,
  appends: [...appends],
  seen: Object.entries(seen).map(([list, items]) => [list, [...items]]),
  outcome: 'committed',
  began,
  ended,
})

test.each([
  ['half a transaction', [committed('1', 'ab', {})], { a: '1', b: '' }],
  [
    'a read of half of one',
    [committed('1', 'ab', {}), committed('2', '', { a: '1', b: '' })],
    { a: '1', b: '1' },
  ],
  ['write skew', [committed('1', 'a', { b: '' }), committed('2', 'b', { a: '' })], { a: '1', b: '2' }],
  ['a stale read', [committed('1', 'a', {}, 0, 1), committed('2', '', { a: '' }, 2, 3)], { a: '1' }],
])('the checker finds %s', (_, operations, lists) => {
  const final = new Map(Object.entries(lists).map(([list, items]) => [list, [...items!]]))
  expect(anomalies(operations, final)).toHaveLength(1)
})
