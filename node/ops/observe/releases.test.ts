import { expect, test } from 'vitest'
import { Actor } from '../../api/actor.ts'
import { releaseOf, rollOutOf } from './releases.ts'

test('without a name, the code of the classes tells releases apart', () => {
  class Old extends Actor {
    price = () => 1
  }
  class New extends Actor {
    price = () => 2
  }
  const inheriting = (Base: typeof Old) => releaseOf(undefined, { Cart: class extends Base {} })
  expect(inheriting(Old)).toMatch(/^#[0-9a-f]{7}$/)
  expect(inheriting(Old)).toBe(inheriting(Old))
  expect(inheriting(Old)).not.toBe(inheriting(New))
  expect(releaseOf('v2', { Old })).toBe('v2')
  expect(releaseOf('', {})).toBeUndefined()
  expect(() => releaseOf('a\nb', {})).toThrow('one line')
})

test.each([
  [['v1 A', 'v1 A'], undefined],
  [['v1 A', 'v1 A', 'v2 A B'], '1 of 3 on v2, 2 on v1'],
  [['#a A', '#b A', '#a A'], '1 of 3 on #b, 2 on #a'],
  [['#a A', '#b A B'], undefined],
  [['v1 A', 'v7 B'], undefined],
])('peers that started as %j: %s', (peers, expected) => {
  const live = peers.map((peer, startedAt) => {
    const [release = '', ...types] = peer.split(' ')
    return { startedAt, description: { release, types: [...types, 'mesh:kv'] } }
  })
  expect(rollOutOf(live)).toBe(expected)
})
