import { expect, test } from 'vitest'
import { type CallKey, KeyTable, MAX_ANSWER_BYTES, MAX_OPEN, type SettledKey } from './key-table.ts'
import { decodeLarge, encodeLarge } from './large-snapshot.ts'
import { atOnce } from './slices.ts'

const line = (name: string, more: Partial<SettledKey> = {}): SettledKey & CallKey => ({
  name,
  isSession: true,
  n: 0,
  floor: 0,
  digest: 'd',
  until: 1_000_000,
  result: Uint8Array.of(1),
  isError: false,
  ...more,
})

test('[session-confirms-answers]: a session keeps one line, with the answers from its low-water mark on', () => {
  const table = new KeyTable()
  for (let n = 1; n <= 100; n++) table.settle(line('s', { n, floor: n - 1, isError: n === 100 }), n, 0)
  const copy = new KeyTable()
  copy.load(table.toData()!)
  expect(copy.toData()).toEqual(table.toData())
  const found = [98, 99, 100, 101].map((n) => copy.lookup({ name: 's', n }))
  expect(found).toMatchObject(['expired', { sequence: 99, isError: false }, { isError: true }, 'new'])
})

test('[key-expires-by-time]: each call of a session lets it last longer, and a clock that is behind does not shorten that', () => {
  const table = new KeyTable()
  for (const [n, until] of [1e6, 3e6, 2e6].entries()) table.settle(line('s', { n, until }), n, 0)
  table.forget(2.5e6)
  expect(table.lookup(line('s'))).not.toBe('new')
  table.forget(3e6)
  expect(table.toData()).toBeUndefined()
})

test('[key-expires-by-time]: large results fill the table, until they expire', () => {
  const table = new KeyTable()
  table.settle(line('large', { result: new Uint8Array(MAX_ANSWER_BYTES) }), 1, 0)
  expect(table.hasRoom(line('next'), [])).toBe(false)
  table.forget(1_000_000)
  expect([0, MAX_OPEN].map((reserved) => table.hasRoom(line('next'), Array(reserved).fill({})))).toEqual([
    true,
    false,
  ])
})

test('[key-expires-by-time]: a session that confirms nothing is refused, until it does', () => {
  const table = new KeyTable()
  table.load([
    ['s', 1, 0, Array.from({ length: MAX_OPEN }, (_, n) => [n, 'd', Uint8Array.of(1), false, n, 0])],
  ])
  const hasRoom = (name: string, floor: number) => table.hasRoom(line(name, { n: MAX_OPEN, floor }), [])
  expect([hasRoom('s', 0), hasRoom('s', 1), hasRoom('other', 0)]).toEqual([false, true, true])
})

const LARGE = { result: new Uint8Array(2 ** 20 + 1) }

test('[owner-gets-a-share]: fifty greedy owners leave room for 100,000 others', { tags: 'night' }, () => {
  const table = new KeyTable()
  for (let owner = 0, n = 0; owner < 50; owner++)
    while (table.hasRoom(line(`greedy${owner}.${++n}`), []))
      table.settle(line(`greedy${owner}.${n}`, LARGE), n, 0)
  for (let n = 0; n < 100_000; n++) table.settle(line(`${n}.key`), n, 0)
  const hasRoom = () => ['greedy0.new', 'other.new'].map((name) => table.hasRoom(line(name), []))
  expect(hasRoom()).toEqual([false, true])
  table.forget(1_000_000)
  expect([hasRoom(), table.bytes]).toEqual([[true, true], 0])
})

test('[owner-gets-a-share]: neither by swapping small answers for large ones, nor by unfinished calls, does it get more', () => {
  const table = new KeyTable()
  for (let n = 0; n < 100; n++) table.settle(line(`a.${n}`), n, 0)
  for (let n = 0; n < 100; n++) {
    const next = line(`a.${n}`, { n: 1, floor: 1, ...LARGE })
    if (table.hasRoom(next, [])) table.settle(next, n, 0)
  }
  expect(table.bytes).toBeLessThan(6 * 2 ** 20)
  const unfinished = Array(200).fill({ key: line('b.old') })
  expect(['b.new', 'c.new'].map((name) => table.hasRoom(line(name), unfinished))).toEqual([false, true])
})

test('[key-commits-with-change]: many entries are written in slices, as they were when the snapshot began', () => {
  const table = new KeyTable()
  for (let n = 0; n < 3000; n++) table.settle(line(`${n}`), n, 0)
  const whole = {
    state: {},
    calls: [],
    taskQueue: undefined,
    unrecorded: undefined,
    version: 0,
    keys: table.toData(),
  }
  const before = structuredClone(whole.keys)
  table.settle(line('7', { n: 1, floor: 1 }), 3000, 0)
  expect([...encodeLarge(whole)].length).toBeGreaterThan(10)
  expect(atOnce(decodeLarge(atOnce(encodeLarge(whole)), undefined)).keys).toEqual(before)
})
