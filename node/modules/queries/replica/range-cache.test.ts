import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { MemoryTable, type TableChange } from '../../../../checkpoint/store/sorted-table.ts'
import { RangeCache } from './range-cache.ts'

const key = fc.string({ unit: fc.constantFrom('a', 'b', 'c', '\0'), maxLength: 2 })
const change = fc
  .tuple(key, fc.option(fc.nat(255)))
  .map(([key, n]): TableChange => (n === null ? [key] : [key, Uint8Array.of(n)]))
const range = fc.tuple(key, key, fc.nat(4), fc.boolean())
const step = fc.record({ changes: fc.array(change, { maxLength: 2 }), during: range, after: fc.array(range) })

test('[cached-range-is-current]: gives what its table gives, however reads and writes overlap', async () => {
  const anyOrder = fc.property(
    fc.scheduler(),
    fc.array(step),
    fc.constantFrom(20_000, 1e6),
    async (scheduler, steps, bytes) => {
      const table = new MemoryTable()
      const later = async <T>(work: () => Promise<T>): Promise<T> => {
        await scheduler.schedule(Promise.resolve())
        return scheduler.schedule(work())
      }
      const slow = Object.create(null, {
        range: { value: (...asked: Parameters<MemoryTable['range']>) => later(() => table.range(...asked)) },
        write: { value: (changes: readonly TableChange[]) => later(() => table.write(changes)) },
      })
      const cache = new RangeCache(slow, bytes)
      for (const [n, { changes, during, after }] of steps.entries()) {
        const both = [() => cache.range(...during), () => cache.write(changes)]
        await scheduler.waitFor(Promise.all((n % 2 ? both : both.reverse()).map((work) => work())))
        for (const asked of [during, ...after])
          expect(await scheduler.waitFor(cache.range(...asked))).toEqual(await table.range(...asked))
      }
    },
  )
  await fc.assert(anyOrder, { numRuns: 200 })
})

test('a page comes from memory until one of its rows changes, or the table is cleared', async () => {
  const table = new MemoryTable()
  const cache = new RangeCache(table, 1e6)
  await cache.write([...'abcdef'].map((key) => [key, Uint8Array.of(1)]))
  const reads = vi.spyOn(table, 'range')
  const last = async (limit: number) =>
    (await cache.range('a', 'z', limit, true)).map(([key]) => key).join('')
  expect([await last(3), await last(2)]).toEqual(['fed', 'fe'])
  await cache.write([['a']])
  expect([await last(3), reads.mock.calls.length]).toEqual(['fed', 1])
  await cache.write([['e']])
  expect(await last(3)).toBe('fdc')
  await cache.clear()
  expect(await last(3)).toBe('')
})

test('[cached-range-is-current]: a write may begin in any microtask around the end of a read', async () => {
  for (let microtasks = 0; microtasks < 10; microtasks++) {
    const cache = new RangeCache(new MemoryTable(), 1e6)
    const read = cache.range('a', 'z', 5)
    for (let n = 0; n < microtasks; n++) await undefined
    await Promise.all([read, cache.write([['b', Uint8Array.of(1)]])])
    expect(await cache.range('a', 'z', 5), `${microtasks}`).toHaveLength(1)
  }
})

test('a count that may stop early tells the table so', async () => {
  const table = new MemoryTable()
  const counts = vi.spyOn(table, 'count')
  await new RangeCache(table, 1e6).count('a', 'z', 64)
  expect(counts.mock.calls).toEqual([['a', 'z', 64]])
})
