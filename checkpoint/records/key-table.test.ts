import { expect, test } from 'vitest'
import { type CallKey, KeyTable, MAX_ANSWER_BYTES, MAX_LINES, type SettledKey } from './key-table.ts'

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
  for (let n = 1; n <= 100; n++) table.settle(line('s', { n, floor: n - 1, isError: n === 100 }), n)
  const copy = KeyTable.from(table.toData()!)
  expect(copy.toData()).toEqual(table.toData())
  const found = [98, 99, 100, 101].map((n) => copy.lookup({ name: 's', n }))
  expect(found).toMatchObject(['expired', { sequence: 99, isError: false }, { isError: true }, 'new'])
})

test('[key-expires-by-time]: each call of a session lets it last longer, and a clock that is behind does not shorten that', () => {
  const table = new KeyTable()
  for (const [n, until] of [1e6, 3e6, 2e6].entries()) table.settle(line('s', { n, until }), n)
  table.forget(2.5e6)
  expect(table.lookup(line('s'))).not.toBe('new')
  table.forget(3e6)
  expect(table.toData()).toBeUndefined()
})

test('[key-expires-by-time]: large results fill the table, until they expire', () => {
  const table = new KeyTable()
  table.settle(line('large', { result: new Uint8Array(MAX_ANSWER_BYTES) }), 1)
  expect(table.hasRoom(line('next'), 0)).toBe(false)
  table.forget(1_000_000)
  expect([0, MAX_LINES].map((reserved) => table.hasRoom(line('next'), reserved))).toEqual([true, false])
})

test('[key-expires-by-time]: a session that confirms nothing is refused, until it does', () => {
  const table = new KeyTable()
  for (let n = 0; n < MAX_LINES; n++) table.settle(line('s', { n }), n)
  const hasRoom = (name: string, floor: number) => table.hasRoom(line(name, { n: MAX_LINES, floor }), 0)
  expect([hasRoom('s', 0), hasRoom('s', 1), hasRoom('other', 0)]).toEqual([false, true, true])
})
