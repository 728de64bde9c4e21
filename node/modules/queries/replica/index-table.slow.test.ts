// Pages and counts of the table, against a model that filters and sorts a list of all rows.

import * as fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { encode } from '../../../../checkpoint/records/codec.ts'
import { MemoryTable, type SortedTable } from '../../../../checkpoint/store/sorted-table.ts'
import type { IndexQuery, IndexRange, IndexRef, KeyPart } from '../../../api/indexes.ts'
import type { FeedCursor } from '../feed/cursor.ts'
import type { Selection } from '../query-requests.ts'
import { makeIndexRef, pageCursor } from '../reads/index-ref.ts'
import type { IndexInfo } from '../rows/indexes.ts'
import { placeIn } from '../rows/selection.ts'
import { IndexTable, type StoredIndex } from './index-table.ts'
import { MANY_ROWS, STEP_ROWS } from './prefix-counts.ts'

type Key = readonly KeyPart[]
/** The keys of each actor; none if it is deleted. */
type Actors = Readonly<Record<string, readonly Key[] | undefined>>

const unused = (): never => expect.unreachable()

/** Takes up the index that `sorted` has, as after a restart. */
async function open(sorted: SortedTable = new MemoryTable()) {
  const table = new IndexTable(sorted, unused, expect.unreachable as () => void, () => 1)
  const stored: StoredIndex =
    (await table.load())[0] ?? table.create({ title: 'T.indexes.i' } as IndexInfo, false)
  const selections: Selection[] = []
  const select = async (selection: Selection) => {
    selections.push(selection)
    const { found } = await table.select(stored, selection)
    return typeof found === 'number' ? found : { ...found, next: found.next && pageCursor(found.next, [1]) }
  }
  const write = (actors: Actors) =>
    table.apply(
      [stored],
      Object.entries(actors).map(([name, keys]) => [
        name,
        keys && [{ maker: '0', shape: 0, entries: encode(keys.map((key) => [key, undefined])) }],
      ]),
      () => [] as unknown as FeedCursor,
      false,
    )
  const index = makeIndexRef({ select, watch: unused, status: unused })
  return { sorted, table, stored, index, write, selections }
}

const times = <Item>(length: number, make: (n: number) => Item): Item[] =>
  Array.from({ length }, (_, n) => make(n))

/** The actors `${team}0`, `${team}1`, … with the key [team, n]. */
const team = (name: string, size: number, exists = true): Actors =>
  Object.fromEntries(times(size, (n) => [`${name}${n}`, exists ? [[name, n]] : undefined]))

async function allPages<Row>(
  read: (query: IndexQuery) => Promise<{ rows: readonly Row[]; next: string | undefined }>,
  query: IndexQuery,
): Promise<readonly Row[]> {
  const { rows, next } = await read(query)
  expect(rows.length).toBe(next ? query.limit : Math.min(rows.length, query.limit!))
  return next ? [...rows, ...(await allPages(read, { ...query, after: next }))] : rows
}

/** Counts the rows that the table gives out. */
function metered(sorted: SortedTable) {
  const [ranges, counts] = [vi.spyOn(sorted, 'range'), vi.spyOn(sorted, 'count')]
  return async (work: () => Promise<unknown>) => {
    for (const spy of [ranges, counts]) spy.mockClear()
    await work()
    const sizes = [
      ...ranges.mock.settledResults.map(({ value }) => value.length as number),
      ...counts.mock.settledResults.map(({ value }, n) => Math.min(value, counts.mock.calls[n]![2] ?? value)),
    ]
    return { reads: sizes.length, rows: sizes.reduce((sum, size) => sum + size, 0) }
  }
}

describe('against the model', () => {
  const PARTS: Key = [null, true, -1.5, 2, 3, new Date(2), '', 'a', 'a\0', 'a\x01\x02', 'b']
  const rankOf = (part: KeyPart) => PARTS.indexOf(part)
  const typeOf = (part: KeyPart | undefined) => (part === null ? 'null' : typeof part)
  const compare = (a: Key, b: Key): number =>
    a.map((part, n) => (n < b.length ? rankOf(part) - rankOf(b[n]!) : 0)).find(Boolean) ?? a.length - b.length

  function modelOf(actors: Actors, { prefixes = [], gt, lte }: IndexRange) {
    const isWithin = (rest: Key, bound: unknown, holds: (order: number) => boolean) => {
      const parts = bound as Key | undefined
      if (parts === undefined) return true
      const isAlike = parts.every((part, n) => typeOf(part) === typeOf(rest[n]))
      return isAlike && holds(compare(rest.slice(0, parts.length), parts))
    }
    const length = prefixes[0]?.length ?? 0
    return Object.entries(actors)
      .flatMap(([name, keys = []]) => keys.map((key) => ({ name, key, value: undefined })))
      .filter(({ key }) => prefixes.some((prefix) => compare(key.slice(0, length), prefix) === 0))
      .filter(({ key }) => isWithin(key.slice(length), gt, (order) => order > 0))
      .filter(({ key }) => isWithin(key.slice(length), lte, (order) => order <= 0))
      .sort(
        (a, b) =>
          compare(a.key.slice(length), b.key.slice(length)) ||
          Number(a.name > b.name) - Number(a.name < b.name) ||
          compare(a.key, b.key),
      )
  }

  const part = fc.constantFrom<KeyPart>(...PARTS)
  const partsOf = (minLength: number, maxLength = minLength) => fc.array(part, { minLength, maxLength })
  const name = fc.string({ unit: fc.constantFrom('\0', '\x01', 'f', 'n'), minLength: 1, maxLength: 3 })
  const keys = fc.uniqueArray(partsOf(1, 3), {
    comparator: (a, b) => compare(a, b) === 0,
    size: 'medium',
    maxLength: 40,
  })
  const actors = fc.dictionary(name, keys, { maxKeys: 40, size: 'max' })
  const paging = fc.record({ reverse: fc.boolean(), limit: fc.constantFrom(1, 3, 20) })
  const bounds = (most: number) =>
    fc.oneof(fc.constant({}), fc.record({ gt: partsOf(1, most) }), fc.record({ lte: partsOf(1, most) }))

  test('the rows under several prefixes are merged, paged and counted', { tags: 'night' }, async () => {
    const prefixes = fc
      .constantFrom(0, 1, 1, 2)
      .chain((length) => fc.array(partsOf(length), { maxLength: 40, size: 'max' }))
    await fc.assert(
      fc.property(actors, prefixes, bounds(2), paging, async (actors, prefixes, bounds, paging) => {
        const { index, write, selections } = await open()
        await write(actors)
        const range = { prefixes, ...bounds }
        const expected = modelOf(actors, range)
        const found = await allPages(index.page, { ...range, ...paging })
        expect(paging.reverse ? found.toReversed() : found).toEqual(expected)
        const placed = modelOf(actors, { prefixes: [[]] }).flatMap((row) => {
          const place = placeIn(selections[0]!, row)
          return place === undefined ? [] : { row, place }
        })
        expect(placed.sort((a, b) => (a.place < b.place ? -1 : 1)).map(({ row }) => row)).toEqual(expected)
        expect(await index.count(range)).toBe(expected.length)
        expect((await index.counts(range)).rows).toEqual(
          prefixes.map((prefix) => ({
            prefix,
            count: modelOf(actors, { ...range, prefixes: [prefix] }).length,
          })),
        )
      }),
    )
  })

  test('the values of the next part are counted, also after changes', { tags: 'night' }, async () => {
    await fc.assert(
      fc.property(
        actors,
        actors,
        partsOf(0, 1),
        bounds(1),
        paging,
        async (first, second, prefix, bounds, paging) => {
          const { index, write } = await open()
          for (const actors of [first, { ...first, ...second }]) {
            await write(actors)
            const rows = modelOf(actors, { prefixes: [prefix], ...bounds })
            const expected = PARTS.map((part) => ({
              prefix: [...prefix, part],
              count: rows.filter(({ key }) => key[prefix.length] === part).length,
            })).filter(({ count }) => count > 0)
            const found = await allPages(index.counts, { prefix, ...bounds, ...paging })
            expect(paging.reverse ? found.toReversed() : found).toEqual(expected)
          }
        },
      ),
    )
  })
})

describe('a page', () => {
  test('passes over rows with parts of other types, however many they are', async () => {
    const { index, write } = await open()
    const wanted = times(700, (n) => [n, n])
    await write({ a: [...wanted, ...times(700, (n) => [[n], [n, null], [0, `${n}`]]).flat()] })
    const read = async (reverse: boolean) =>
      (await index.page({ gte: [0, 0], reverse, limit: 600 })).rows.map(({ key }) => key)
    expect(await read(false)).toEqual(wanted.slice(0, 600))
    expect(await read(true)).toEqual(wanted.toReversed().slice(0, 600))
    expect(await index.count({ gte: [0, 0] })).toBe(700)
  })

  test.each([
    ['in turn', (author: number, n: number) => n * 300 + author],
    ['one after the other', (author: number, n: number) => author * 300 + n],
  ])('of 300 authors who write %s reads few rows of each', async (_, timeOf) => {
    const { sorted, index, write } = await open()
    await write(
      Object.fromEntries(times(300, (author) => [author, times(30, (n) => [author, timeOf(author, n)])])),
    )
    const query = { prefixes: times(300, (author) => [author]), reverse: true, limit: 20 }
    const { reads, rows } = await metered(sorted)(() => index.page(query))
    expect(reads).toBeLessThan(330)
    expect(rows).toBeLessThan(750)
  })

  test('[merge-sees-one-moment]: has a row once while it moves between its prefixes, and so has a count', async () => {
    const { index, write } = await open()
    const prefixes = times(100, (n) => [n])
    await write({ a: [[0]] })
    for (const count of [
      async () => (await index.page({ prefixes })).rows.length,
      () => index.count({ prefixes }),
    ])
      for (const to of [99, 0]) {
        const [found] = await Promise.all([count(), write({ a: [[to]] })])
        expect(found).toBe(1)
      }
  })

  test('goes on after a row of a prefix that is no longer asked for', async () => {
    const { index, write } = await open()
    await write({ ...team('ada', 3), ...team('bob', 3) })
    const { next: after } = await index.page({ prefixes: [['ada'], ['bob']], limit: 4 })
    expect((await index.page({ prefixes: [['ada']], after })).rows).toMatchObject([{ name: 'ada2' }])
  })
})

describe('the count of a large prefix', () => {
  const ADA = { prefix: ['ada'] }
  const keysIn = async (sorted: SortedTable) =>
    (await sorted.range('', '\uffff', 1e6)).map(([key]) => key).join()
  const countAnew = async (index: IndexRef) => index.count({ ...ADA, gte: Number.NEGATIVE_INFINITY })

  test('[count-with-rows]: reads no rows after the first time, also after a change and a restart', async () => {
    const { sorted, index, write } = await open()
    const meter = metered(sorted)
    await write({ ...team('ada', 1000), ...team('bob', 1000), ...team('eve', 3) })
    expect((await index.counts()).rows.map(({ count }) => count)).toEqual([1000, 1000, 3])
    await write({ ...team('ada', 10, false), bob0: [['ada', 0]] })
    const { index: restarted } = await open(sorted)
    for (const each of [index, restarted]) {
      expect(await meter(async () => expect(await each.count(ADA)).toBe(991))).toEqual({ reads: 0, rows: 0 })
      expect((await meter(() => each.counts())).rows).toBeLessThan(2 * MANY_ROWS)
    }
  })

  test('costs a write one row and no read, and nothing until it is asked for', async () => {
    const { sorted, index, write } = await open()
    await write(team('ada', 1000))
    const [meter, gets, writes] = [metered(sorted), vi.spyOn(sorted, 'get'), vi.spyOn(sorted, 'write')]
    const costOf = async (first: number) => {
      for (const spy of [gets, writes]) spy.mockClear()
      const { reads } = await meter(() => write({ [first]: [['ada', first]], [first + 1]: [['ada', first]] }))
      return [reads + gets.mock.calls.length + writes.mock.calls.length, writes.mock.calls[0]![0].length]
    }
    expect(await costOf(2000)).toEqual([2, 5])
    await index.count(ADA)
    expect(await costOf(3000)).toEqual([2, 6])
  })

  test('[count-between-writes]: is right if rows come and go during the first count', async () => {
    const size = 6 * STEP_ROWS
    const changes = fc.array(fc.array(fc.tuple(fc.nat(size), fc.option(fc.nat(size))), { minLength: 1 }), {
      minLength: 4,
    })
    await fc.assert(
      fc.property(changes, async (batches) => {
        const { sorted, index, write } = await open()
        await write(team('ada', size))
        const counting = Promise.all([index.count(ADA), index.count(ADA)])
        for (const batch of batches)
          await write(
            Object.fromEntries(batch.map(([n, at]) => [`ada${n}`, at === null ? undefined : [['ada', at]]])),
          )
        await counting
        const expected = await countAnew(index)
        expect([await index.count(ADA), await (await open(sorted)).index.count(ADA)]).toEqual([
          expected,
          expected,
        ])
      }),
      { numRuns: 20 },
    )
  })

  test('[count-keeps-no-key]: leaves the table with its rows', async () => {
    const { sorted, index, write } = await open()
    await write(team('ada', 100))
    await index.count(ADA)
    await write(team('ada', 100, false))
    expect(await keysIn(sorted)).not.toContain('ada')
    expect(await index.count(ADA)).toBe(0)
  })

  test('[count-keeps-no-key]: is not stored after its index was dropped', async () => {
    for (let ticks = 0; ticks < 120; ticks += 3) {
      const { sorted, table, stored, index, write } = await open()
      await write(team('ada', 2 * STEP_ROWS - 1))
      const counting = index.count(ADA)
      for (let tick = 0; tick < ticks; tick++) await null
      await Promise.all([table.drop(stored, () => {}), counting])
      expect(await keysIn(sorted)).toBe('')
    }
  })

  test('[count-with-rows]: is not stored after its table was given up, and cleared for the next', async () => {
    for (let ticks = 0; ticks < 120; ticks += 3) {
      const { sorted, table, index, write } = await open()
      await write(team('ada', 4 * STEP_ROWS - 1))
      const counting = index.count(ADA).catch(() => {})
      for (let tick = 0; tick < ticks; tick++) await null
      table.end()
      await Promise.all([sorted.clear(), counting])
      expect(await keysIn(sorted)).toBe('')
    }
  })
})
