import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { StoreClosedError } from './errors.ts'
import { RocksTable } from './rocks-table.ts'
import { MemoryTable, type SortedTable, type TableChange } from './sorted-table.ts'

const ALL = Number.POSITIVE_INFINITY
const MANY = Array.from({ length: 1000 }, (_, n): TableChange => [`k${n}`, Uint8Array.of(n)])

async function stage() {
  const parent = await mkdtemp(join(tmpdir(), 'table-'))
  onTestFinished(() => rm(parent, { recursive: true }))
  const directory = join(parent, 'table')
  const open = (): RocksTable => {
    const table = new RocksTable(directory)
    onTestFinished(() => table.close())
    return table
  }
  return { directory, open }
}

test('the table on a disk answers like that in memory, whatever characters its keys have', async () => {
  const [disk, memory] = [(await stage()).open(), new MemoryTable()]
  // UTF-8 would sort the last three in another order.
  const unit = fc.constantFrom('\0', 'a', 'ÿ', 'Ā', '\ud800', '😀', '\uffff')
  const key = fc.string({ unit, minLength: 1, maxLength: 2 })
  const changes = fc.array(fc.tuple(key, fc.option(fc.uint8Array({ minLength: 1 }))))
  await fc.assert(
    fc.property(
      changes,
      fc.array(key),
      key,
      key,
      fc.constantFrom(0, 1, 3, ALL),
      async (changed, keys, from, to, limit) => {
        const use = async (table: SortedTable) => {
          await table.write(changed.map(([name, value]) => (value ? [name, value] : [name])))
          const values = (await table.get(keys)).map((value) => value?.join())
          return [values, (await table.range(from, to, limit)).map(([name, value]) => [name, value.join()])]
        }
        expect(await use(disk)).toEqual(await use(memory))
      },
    ),
    { endOnFailure: true }, // each run builds on the rows of those before
  )
})

test('it is made at its first use and keeps its rows; a damaged one fails until it is cleared', async () => {
  const { directory, open } = await stage()
  const [first, second, third] = [open(), open(), open()]
  expect(existsSync(directory)).toBe(false)
  await first.write(MANY)
  await first.close()
  expect(await second.range('k', 'l', ALL)).toHaveLength(MANY.length)
  await second.close()
  await writeFile(join(directory, 'CURRENT'), 'nonsense')
  await expect(third.get(['k1'])).rejects.toThrow()
  await Promise.all([third.clear(), third.write(MANY.slice(0, 1))])
  expect(await third.range('k', 'l', ALL)).toHaveLength(1)
})

test.each(['close', 'clear'] as const)(
  '%s in the middle of its work leaves nobody waiting, and frees the directory',
  async (end) => {
    const { open } = await stage()
    for (const isOpen of [false, true])
      for (const ticks of [0, 1, 2, 4, 20]) {
        const table = open()
        if (isOpen) await table.write(MANY)
        const work = Promise.allSettled([table.write(MANY), table.get(['k1']), table.range('k', 'l', ALL)])
        for (let tick = 0; tick < ticks; tick++) await null
        await Promise.all([table[end](), work])
        if (end === 'clear') await table.write(MANY)
        await table.close()
        await expect(table.get(['k1'])).rejects.toThrow(StoreClosedError)
      }
  },
)

test('reads and writes go on through a purge', async () => {
  const table = (await stage()).open()
  await table.write(MANY)
  let isOver = false
  const purging = Promise.all([table.purge(), table.purge()]).finally(() => {
    isOver = true
  })
  for (let n = 1; !isOver; n++) {
    await table.write([[`k-${n}`, Uint8Array.of(1)]])
    expect(await table.count('k', 'l')).toBe(MANY.length + n)
  }
  await purging
})
