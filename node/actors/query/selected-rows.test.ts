import { expect, test } from 'vitest'
import { MemoryTable } from '../../../checkpoint/store/sorted-table.ts'
import { BEYOND, END, sortable } from '../type/index-keys.ts'
import { countSelected, selectedRows } from './selected-rows.ts'

test('rows with parts of other types are passed over, however many they are', async () => {
  const rowOf = (...key: unknown[]) => `1 r${sortable(key, 'a key')}${END}name`
  const numbers = Array.from({ length: 700 }, (_, n) => n)
  const wanted = numbers.map((n) => rowOf(n, n))
  const others = numbers.flatMap((n) => [rowOf(n), rowOf(n, null), rowOf(0, `${n}`)])
  const table = new MemoryTable()
  await table.write([...wanted, ...others].map((row) => [row, new Uint8Array(1)]))
  const all = { prefix: '', from: '', to: BEYOND, types: ['number', 'number'], limit: 0 } as const
  const read = async (reverse: boolean) =>
    (await selectedRows(table, '1 r', { ...all, reverse }, 600)).map(([row]) => row)
  expect(await read(false)).toEqual(wanted.slice(0, 600))
  expect(await read(true)).toEqual(wanted.toReversed().slice(0, 600))
  expect(await countSelected(table, '1 r', { ...all, reverse: false })).toBe(700)
})
