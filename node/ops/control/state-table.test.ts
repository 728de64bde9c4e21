import { expect, test } from 'vitest'
import { MeshError } from '../../api/errors.ts'
import type { StatesOf } from '../../api/indexes.ts'
import { type InternalOptions, ON_COST } from '../../kernel/call/internal-options.ts'
import { temporal } from '../../ports/temporal.ts'
import { stateTable } from './state-table.ts'

const TOO_LARGE = Symbol('too large')

/** The names are the places of the states, each of which costs that much. */
async function tableOf(all: readonly unknown[], costMs = 0) {
  const asked: number[] = []
  const states = async (_: string, names: readonly string[], { [ON_COST]: onCost }: InternalOptions) => {
    asked.push(names.length)
    const found = names.map((name) => all[Number(name)])
    if (found.includes(TOO_LARGE)) throw new MeshError('TOO_LARGE', 'too large')
    onCost!(costMs * names.length)
    return found
  }
  return { asked, ...(await stateTable({ states: states as StatesOf }, 'Doc', Object.keys(all))) }
}

test('each field is a column, also one that only a later state has, or that objects inherit', async () => {
  const odd = JSON.parse('{ "__proto__": 1, "constructor": 2 }')
  expect(await tableOf([{ a: 1, b: '' }, undefined, odd, { b: null }, ['list']])).toMatchObject({
    columns: ['a', 'b', '__proto__', 'constructor', 'state'],
    rows: [
      ['1', ''],
      'gone',
      [null, null, '1', '2'],
      [null, 'null', null, null],
      [null, null, null, null, '["list"]'],
    ],
    hasMoreFields: false,
    isCostly: false,
  })
})

test.each<[unknown, string | RegExp]>([
  [temporal().PlainDate.from('2030-01-31'), '2030-01-31'],
  [[new URL('a:b'), /c/i, new ArrayBuffer(2), new TypeError('d')], '[a:b, /c/i, 2 bytes, TypeError: d]'],
  [{ city: 'Oslo', at: [1n, undefined] }, '{city: "Oslo", at: [1n, undefined]}'],
  [
    new Map<unknown, unknown>([['a', new Set([1])]]).set(2, new Date(0)),
    '{a: [1], 2: 1970-01-01T00:00:00.000Z}',
  ],
  [new Uint8Array(5000), '5,000 bytes'],
  ['x'.repeat(1e6), /^x{100}…$/],
  [Array.from({ length: 5000 }, (_, n) => n), /^5,000 items: \[0, 1, .{80}…$/],
  [Array.from({ length: 50_000 }).reduce((inner) => [inner], 0), /^1 item: \[{92}…$/],
])('a cell is short, whatever its value: %#', async (value, text) => {
  const { rows } = await tableOf([{ value }])
  expect(rows).toEqual([[typeof text === 'string' ? text : expect.stringMatching(text)]])
})

test('thousands of fields make a small table, in which no field seems to be missing', async () => {
  const fields = Array.from({ length: 5000 }, (_, n) => [`${'f'.repeat(200)}${n}`, n])
  const table = await tableOf([fields, fields.toReversed()].map(Object.fromEntries))
  expect(table).toMatchObject({ columns: { length: 30 }, hasMoreFields: true })
  expect(table.rows[1]).toEqual(table.rows[0])
  expect(JSON.stringify(table).length).toBeLessThan(5000)
})

test('small states are read in few requests, and large ones end the table early', async () => {
  const states = Array.from({ length: 30 }, () => ({}))
  expect(await tableOf(states)).toMatchObject({ asked: [1, 2, 4, 8, 8, 7], rows: { length: 30 } })
  expect(await tableOf(states, 1000)).toMatchObject({ asked: [1], rows: [[]], isCostly: true })
})

test('a state that is too large costs those before it nothing', async () => {
  const table = await tableOf([{}, {}, TOO_LARGE, TOO_LARGE, {}])
  expect(table).toMatchObject({ asked: [1, 2, 1, 1], rows: [[], [], 'too large'], isCostly: true })
})
