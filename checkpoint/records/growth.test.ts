import { expect, test } from 'vitest'
import { growthOf } from './growth.ts'
import { ENTRIES, KEYS, type Patch, PIECES, VALUE } from './patches.ts'

test.each<[string, unknown, Patch, number]>([
  ['a smaller number', 100_000, [VALUE, 1], 0],
  ['a cleared text', 'text', [VALUE, null], -1],
  ['a longer text', 'text', [PIECES, [0, 4, 's']], 1],
  ['cut bytes', new Uint8Array(9), [PIECES, [2, 9]], -1],
  ['a new field', {}, [KEYS, [], 'a', [VALUE, 0]], 1],
  ['a removed field, and a count', { a: 'text', n: 1 }, [KEYS, ['a'], 'n', [VALUE, 1e9]], -1],
  ['a key that goes to the end', new Map([['a', 'text']]), [KEYS, ['a'], 'a', [VALUE, 'text']], 0],
  ['a removed member', new Set(['a']), [KEYS, ['a']], -1],
  ['a removed object', new Set([{}]), [ENTRIES, [PIECES, []]], -1],
  ['another order', ['a', 'b'], [PIECES, [1, 2, 0, 1]], 0],
  ['a large item for a small one', ['a', 'b'], [PIECES, [1, 2, ['large']]], 1],
  ['an item that grows', [['a']], [PIECES, [0, 1], 0, [PIECES, [0, 1, ['b']]]], 1],
])('%s', (_, value, patch, sign) => expect(Math.sign(growthOf(value, patch))).toBe(sign))
