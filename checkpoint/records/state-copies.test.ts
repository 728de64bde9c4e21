import { expect, test } from 'vitest'
import { encode } from './codec.ts'
import { encodeValue } from './large-value.ts'
import { KEYS, PIECES, VALUE } from './patches.ts'
import { joined, lend, type Rope } from './rope.ts'
import { StateCopies, type StateCopy } from './state-copies.ts'

interface State {
  readonly map: Map<number, number>
  readonly other: object
}
const LARGE = 1e6
const setting = (n: number) => encode([KEYS, [], 'map', [KEYS, [], n, [VALUE, n]]])
const mapOf = ({ state }: StateCopy) => (state as State).map

test('[held-copy-is-immutable]: readers that keep overlapping with writes each see their state, and need no new copies', () => {
  const copies = new StateCopies({ map: new Map(), other: {} })
  const { other } = copies.newest.state as State
  const readers: StateCopy[] = []
  const maps = new Set<object>()
  for (let n = 0; n < 100; n++) {
    readers.push(copies.newest.hold())
    copies.apply(setting(n), undefined, LARGE)
    expect(readers.map((each) => mapOf(each).size)).toEqual([n - 2, n - 1, n].slice(-readers.length))
    if (readers.length === 3) readers.shift()?.letGo()
    if (n >= 10) maps.add(mapOf(copies.newest))
  }
  expect(maps.size).toBe(4)
  expect((copies.newest.state as State).other).toBe(other)
})

test('[copy-on-write]: a state that replaces another does not change the parts that it has taken from a held one', () => {
  const copies = new StateCopies({ map: new Map(), other: {} })
  const held = copies.newest.hold()
  copies.replace({ ...held.state, added: 1 })
  for (const n of [1, 2]) copies.apply(setting(n), undefined, LARGE)
  expect([mapOf(held).size, mapOf(copies.newest).size]).toEqual([0, 2])
})

test('[copy-on-write]: a copy that catches up does not change what it has shared with a held one', () => {
  const copies = new StateCopies({ map: new Map(), other: {} })
  copies.newest.hold()
  copies.apply(setting(1), undefined, LARGE)
  const withOwnMap = copies.newest.hold()
  copies.apply(encode([KEYS, [], 'added', [VALUE, 1]]), undefined, LARGE)
  const held = copies.newest.hold()
  withOwnMap.letGo()
  copies.apply(setting(2), undefined, LARGE)
  expect(copies.newest).toBe(withOwnMap)
  expect([mapOf(held).size, mapOf(copies.newest).size]).toEqual([1, 2])
})

test('[copy-on-write]: a borrowed state stays as it is, and is not copied again and again', () => {
  const state = { map: new Map(), other: {} }
  const copies = StateCopies.borrowing(state)
  const maps = new Set<object>()
  for (let n = 0; n < 50; n++) {
    copies.apply(setting(n), undefined, 0)
    maps.add(mapOf(copies.newest))
  }
  expect([mapOf(copies.newest).size, maps.size]).toEqual([50, 1])
  // A reader comes and goes, and leaves one copy. That still shares with the borrowed state.
  const reader = copies.newest.hold()
  copies.apply(setting(50), undefined, 0)
  reader.letGo()
  copies.apply(setting(51), undefined, 0)
  copies.apply(encode([KEYS, [], 'other', [KEYS, [], 'a', [VALUE, 1]]]), undefined, 0)
  expect(state).toEqual({ map: new Map(), other: {} })
})

test('[lent-bytes-stay]: a small patch leaves the array of a large one alone while that is being written', () => {
  const copies = new StateCopies({})
  const large = encodeValue([KEYS, [], 'weights', [VALUE, new Uint8Array(LARGE)]], LARGE) as Rope
  const written = Buffer.from(joined(large))
  copies.apply(large, undefined, LARGE)
  lend(large)
  copies.apply(encode([KEYS, [], 'weights', [PIECES, [Uint8Array.of(7), 1, LARGE]]]), undefined, LARGE)
  expect((copies.newest.state as { weights: Uint8Array }).weights[0]).toBe(7)
  expect(written.equals(joined(large))).toBe(true)
})

test.each([
  ['uses an item twice', [KEYS, [], 'list', [PIECES, [0, 2, 1, 2]]]],
  ['reaches beyond a list', [KEYS, [], 'list', [PIECES, [0, 3]]]],
  ['is for another kind of value', [KEYS, [], 'list', [KEYS, []]]],
  ['changes what every object inherits', [KEYS, [], 'constructor', [KEYS, [], 'a', [VALUE, 1]]]],
  ['sets a prototype', [KEYS, [], '__proto__', [VALUE, {}]]],
  ['is none', 7],
])('a patch is refused if it %s', (_, patch) => {
  expect(() => new StateCopies({ list: [1, 2] }).apply(encode(patch), undefined, 0)).toThrow('does not fit')
})
