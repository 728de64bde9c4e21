import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { type Change, MemoryTable, type SortedTable } from '../store/sorted-table.ts'
import { Cipher } from './cipher.ts'
import { EncryptedTable } from './encrypted-table.ts'
import { Keyring, type Keys } from './keyring.ts'

const [OLD, NEW] = [new Cipher(Buffer.alloc(32, 1)), new Cipher(Buffer.alloc(32, 2))]
const ALL = Number.POSITIVE_INFINITY
const over = (inner: SortedTable, keys: Keys = OLD, rest = (): unknown => 0) =>
  new EncryptedTable(inner, keys, rest)
const keyOf = (n: number): string => `k${`${n}`.padStart(5, '0')}`
const whole = (table: SortedTable) => table.range('', '~', ALL)
/** Without a value, it deletes them. */
const run = (from: number, length: number, value?: number | null): Change[] =>
  Array.from({ length }, (_, n) => (value ? [keyOf(from + n), Uint8Array.of(value)] : [keyOf(from + n)]))

test('it answers like a plain table while partitions split and join, also after a restart', async () => {
  const key = fc.nat(600).map(keyOf)
  const step = fc.record({
    runs: fc.array(fc.tuple(fc.nat(400), fc.nat(200), fc.option(fc.nat(255), { freq: 2 })), { maxLength: 4 }),
    from: key,
    to: key,
    limit: fc.constantFrom(0, 1, 20, 100, ALL),
    reverse: fc.boolean(),
    restarts: fc.boolean(),
  })
  await fc.assert(
    fc.asyncProperty(fc.array(step), async (steps) => {
      const [plain, inner] = [new MemoryTable(), new MemoryTable()]
      let encrypted = over(inner)
      for (const { runs, from, to, limit, reverse, restarts } of steps) {
        if (restarts) encrypted = over(inner)
        // Nothing waits for the write, and yet no read sees a part of it.
        const use = (table: SortedTable) =>
          Promise.all([
            table.count(from, to),
            table.write(runs.flatMap((each) => run(...each))),
            table.range(from, to, limit, reverse),
            table.get([from, to, from]),
            whole(table),
          ])
        expect((await use(encrypted)).map(String)).toEqual((await use(plain)).map(String))
      }
    }),
  )
})

test('partitions stay few when most rows are deleted, and small when rows are large', async () => {
  const inner = new MemoryTable()
  await over(inner).write(run(0, 20_000, 1))
  await over(inner).write(run(0, 20_000).filter((_, n) => n % 50 > 0))
  expect(await whole(over(inner))).toHaveLength(400)
  expect(await inner.count('h', 'i')).toBeLessThan(400 / 16)
  await over(inner).write(run(0, 20).map(([key]) => [key, new Uint8Array(30_000)]))
  for (const [, value] of await whole(inner)) expect(value.length).toBeLessThan(70_000)
})

test('[partitions-fit-together]: whatever is dropped, changed, moved or put back, reading fails until it is cleared', async () => {
  const inner = new MemoryTable()
  await over(inner).write(run(0, 100, 1))
  const before = new Map(await whole(inner))
  await over(inner).write(run(0, 100, 2))
  const now = new Map(await whole(inner))
  const attacks: readonly ((key: string) => Change)[] = [
    (key) => [key],
    (key) => [key, before.get(key)!],
    (key) => [key, now.get(key)!.map((byte, at) => (at === 26 ? ~byte : byte))],
    (key) => [key, now.get(key === 'h1' ? 'h2' : 'p2')!],
  ]
  for (const attack of attacks)
    for (const keys of [['p1'], ['h1'], ['sum'], ['p1', 'h1'], ['p1', 'h1', 'sum']]) {
      await inner.write([...now, ...keys.map(attack)])
      const table = over(inner)
      await expect(whole(table), `${attack} ${keys}`).rejects.toThrow()
      await expect(table.write(run(99, 1, 3))).rejects.toThrow()
      await table.clear()
      expect(await whole(table)).toEqual([])
    }
})

test.each([0, 2000])(
  '[purge-changes-key]: with %i rows, which are read and written meanwhile',
  async (rows) => {
    const inner = new MemoryTable()
    await over(inner).write(run(0, rows, 1))
    let left = rows
    const table: SortedTable = over(inner, new Keyring([NEW, OLD], () => NEW.keyId), async () => {
      expect(await table.count('', '~')).toBe(left)
      if (left === 0) return
      await table.write(run(rows - left, 60))
      left -= 60
    })
    await table.purge()
    expect(await whole(over(inner, NEW))).toHaveLength(left)
    expect(await inner.count('p', 'q')).toBe(await inner.count('h', 'i'))
  },
)

test('[large-write-is-staged]: scattered changes take small writes, and a crash between them leaves no trace', async () => {
  const [plain, inner] = [new MemoryTable(), new MemoryTable()]
  const rows = run(0, 1200).map(([key]): Change => [key, new Uint8Array(10_000)])
  const changes = [
    ...run(0, 1200, 7).filter((_, n) => n % 4 === 0),
    ...run(0, 1200).filter((_, n) => n % 9 === 1),
  ]
  const outline = async (table: SortedTable) =>
    (await whole(table)).map(([key, { length }]) => `${key} ${length}`)
  for (const table of [plain, over(inner)]) await table.write(rows)
  const [before, write] = [await outline(inner), inner.write.bind(inner)]
  const writes = vi
    .spyOn(inner, 'write')
    .mockImplementationOnce(write)
    .mockRejectedValueOnce(new Error('crash'))
  await expect(over(inner).write(changes)).rejects.toThrow('crash')
  expect(await outline(over(inner))).toEqual(await outline(plain))
  expect(await outline(inner)).toEqual(before)

  for (const table of [plain, over(inner)]) await table.write(changes)
  expect(await outline(over(inner))).toEqual(await outline(plain))
  expect(await inner.count('p', 'q')).toBe(await inner.count('h', 'i'))
  for (const [written] of writes.mock.calls)
    expect(written.reduce((sum, [, value]) => sum + (value?.length ?? 0), 0)).toBeLessThan(5e6)
})
