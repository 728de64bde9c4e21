// Small states with large rows: no read or write of the table grows with their number.

import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { MemoryTable, type TableChange } from '../../checkpoint/store/sorted-table.ts'
import { Actor } from '../../node/api/actor.ts'
import { index } from '../../node/api/indexes.ts'
import { createTestMesh } from './index.ts'
import { runtimeMesh } from './test-support/runtime-mesh.ts'

const ROWS = 40
const TEXT = 'x'.repeat(10_000)
const NOTE_BYTES = ROWS * TEXT.length

type State = { value: unknown; rows: number }

const times = <Item>(length: number, make: (n: number) => Item): Item[] =>
  Array.from({ length }, (_, n) => make(n))
const entries = ({ rows, value }: State) => times(rows, (key) => ({ key, value }))

afterEach(() => vi.restoreAllMocks())

const noteWith = (of: typeof entries) =>
  class Note extends Actor<State> {
    static readonly indexes = { words: index(of) }
    override state: State = { value: '', rows: 0 }
    write(value: unknown, rows = ROWS) {
      this.state = { value, rows }
    }
  }

async function stage() {
  const of = vi.fn(entries)
  const Note = noteWith(of)
  const mesh = await createTestMesh({ peers: 1, actors: { Note }, log: () => {} })
  onTestFinished(() => mesh.close())
  const note = (n: number) => mesh.node.actor(Note, `n${n}`)
  const writeAll = (count: number, value: unknown, rows?: number) =>
    Promise.all(times(count, (n) => note(n).write(value, rows)))
  return { of, note, writeAll, words: mesh.node.index(Note, 'words') }
}

test('[write-has-few-bytes], [entries-in-pieces]: rows come, change and go one large actor at a time', {
  tags: 'night',
}, async () => {
  const { writeAll, words } = await stage()
  const [get, write] = [vi.spyOn(MemoryTable.prototype, 'get'), vi.spyOn(MemoryTable.prototype, 'write')]
  for (const [value, rows] of [
    [TEXT, ROWS],
    [`${TEXT}y`, ROWS - 1],
    ['', 1],
  ] as const) {
    await writeAll(20, value, rows)
    expect(await words.count()).toBe(20 * rows)
    expect((await words.page({ limit: 1000 })).rows.every((row) => row.value === value)).toBe(true)
  }
  const trips: TableChange[1][][] = [
    ...get.mock.settledResults.map(({ value }) => value),
    ...write.mock.calls.map(([changes]) => changes.map(([, value]) => value)),
  ]
  const sizes = trips.map((values) => values.map((value) => value?.length ?? 0))
  expect(Math.max(...sizes.flat())).toBeLessThan(2 * TEXT.length)
  expect(Math.max(...sizes.map((its) => its.reduce((a, b) => a + b, 0)))).toBeLessThan(3 * NOTE_BYTES)
  expect(Math.max(...write.mock.calls.map(([{ length }]) => length))).toBeLessThan(4 * ROWS)
  const left = await (write.mock.contexts.at(-1) as MemoryTable).range('', '~', 10_000)
  expect(left.filter(([, value]) => value.length > 1000)).toEqual([])
})

test('[full-answer-makes-nothing]: an owner that expects small rows makes few large ones in vain', {
  tags: 'night',
}, async () => {
  const { writeAll, words, of } = await stage()
  await writeAll(500, '', 1)
  await words.count()
  of.mockClear()
  await writeAll(30, TEXT, 2 * ROWS)
  expect(await words.count()).toBe(470 + 30 * 2 * ROWS)
  // Once for the check of each change. Once for its rows, which are too large to be kept [kept-entries-are-weighed].
  expect(of.mock.calls.length).toBeGreaterThanOrEqual(60)
  expect(of.mock.calls.length).toBeLessThan(70)
})

test('[large-pages-take-turns]: few are read at a time, and a quiet watch keeps its page', async () => {
  const [mesh, rows, Note] = [runtimeMesh(), new MemoryTable(), noteWith(entries)]
  const { runtime } = await mesh.add('a', [Note], {
    rows,
    limits: { readBytes: 3 * NOTE_BYTES, cacheBytes: 0 },
  })
  const words = runtime.index(Note, 'words')
  await mesh.await(runtime.ref(Note, 'n').write(TEXT))
  await mesh.clock.run(5000)
  const [range, disk] = [rows.range.bind(rows), Promise.withResolvers<void>()]
  const reads = vi
    .spyOn(rows, 'range')
    .mockImplementation((...args) => disk.promise.then(() => range(...args)))
  const pages = Promise.all(times(20, () => words.page()))
  await mesh.clock.run(1000)
  expect(reads).toHaveBeenCalledTimes(3)
  disk.resolve()
  await mesh.await(pages)

  const watch = words.watch({ limit: 2 })
  const shown: unknown[] = []
  watch.subscribe(({ hasValue, value, error }) => hasValue && shown.push(error ?? value?.rows.length))
  await mesh.clock.run(70_000)
  await mesh.await(runtime.ref(Note, 'n').write(TEXT, 1))
  await mesh.clock.run(1000)
  expect(shown).toEqual([2, 1])
  watch.close()
})

test.each([
  ['texts', TEXT],
  ['characters of three bytes', '茶'.repeat(3400)],
  ['names of properties', { [TEXT]: 1 }],
])('rows that are too large by their %s fail the write, with advice', async (_, value) => {
  const { note } = await stage()
  await expect(note(0).write(value, 750)).rejects.toThrow(/more than 6291456 bytes.*states: true/)
})
