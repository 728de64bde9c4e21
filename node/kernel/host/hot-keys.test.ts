import { expect, test } from 'vitest'
import { actorKey } from '../../../mesh/ids.ts'
import { ShardTable } from '../../../mesh/registry/shard-table.ts'
import { HotKeys } from './hot-keys.ts'

const options = { class: { replicas: 3 }, labels: {} }
const shards = new ShardTable(
  8,
  [],
  [
    ['Member', { layout: 'hashed', options, keySeparator: ':' }],
    ['Plain', { layout: 'hashed', options }],
  ],
)

/** Makes `rate` calls a second for 12 seconds, and returns what the last look has found. */
function afterCalls(
  rate: number,
  actorOf: (n: number) => readonly [string, string],
  keys = new HotKeys(),
  from = 0,
) {
  for (let second = 0; second < 12; second++) {
    keys.look(from + 1000 * second)
    for (let n = 0; n < rate; n++) keys.called(actorKey(...actorOf(n)), shards)
  }
  return keys.look(from + 12_000)
}

test('a key with most calls is found among many others, and is forgotten when it calms down', () => {
  const keys = new HotKeys()
  const skewed = (n: number) => ['Member', n % 5 < 3 ? `acme:${n}` : `other${n}:ada`] as const
  expect(afterCalls(1000, skewed, keys)).toEqual({ key: 'acme', rate: 600, share: 0.6 })
  expect(afterCalls(1000, (n) => ['Member', `t${n}`], keys, 13_000)).toBeUndefined()
})

test.each([
  ['few calls', 100, (n: number) => ['Member', `acme:${n}`] as const],
  ['a third of the calls', 3000, (n: number) => ['Member', `t${n % 3}:${n}`] as const],
  [
    'more calls to types without a key',
    3000,
    (n: number) => [n % 3 ? 'Plain' : 'Member', `acme:${n}`] as const,
  ],
])('a key with %s is not hot', (_, rate, actorOf) => {
  expect(afterCalls(rate, actorOf)).toBeUndefined()
})
