import { expect, test } from 'vitest'
import { releaseOf, rollOutOf } from './releases.ts'

test('a release is one line, or has no name', () => {
  expect(releaseOf('v2')).toBe('v2')
  expect(releaseOf('')).toBeUndefined()
  expect(() => releaseOf('a\nb')).toThrow('one line')
})

test.each([
  [['v1 A', 'v1 A'], undefined],
  [['v1 A', 'v1 A', 'v2 A B'], '1 of 3 on v2, 2 on v1'],
  [['v1 A', 'v7 B'], undefined],
])('peers that started as %j: %s', (peers, expected) => {
  const live = peers.map((peer) => {
    const [release = '', ...types] = peer.split(' ')
    return { release, types: [...types, 'mesh:kv'] }
  })
  expect(rollOutOf(live)).toBe(expected)
})
