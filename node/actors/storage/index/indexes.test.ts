// The index of cold segments on disk (cold-segment-index.ts), as a peer keeps it.

import { expect, test, vi } from 'vitest'
import { cut, encodeBlock, NEVER } from '../../../../checkpoint/records/records.ts'
import { MemoryDisk } from '../../../../checkpoint/store/memory-disk.ts'
import { openMemoryStore } from '../../../../checkpoint/store/memory-store.ts'
import { MemoryTable } from '../../../../checkpoint/store/sorted-table.ts'
import { actorKey, type LogKey } from '../../../../mesh/ids.ts'
import { JournalTable } from '../../../../mesh/registry/journal-table.ts'
import { ShardTable } from '../../../../mesh/registry/shard-table.ts'
import type { ShardEntry } from '../../../../mesh/registry/types.ts'
import { defaultMeshSettings } from '../../../../mesh/settings.ts'
import { TestClock } from '../../../../testnet/in-process/test-support/clocks.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Background } from '../../../scheduling/background.ts'
import type { Extent } from './cold-segment-index.ts'
import { Indexes, IndexFailed } from './indexes.ts'

const key = (name: string) => actorKey('T', name)
const nothing = async (): Promise<void> => {}
/** More names than one write takes. */
const CROWD = Object.fromEntries(Array.from({ length: 300 }, (_, n) => [`${n}`, n]))

/** A snapshot for each name, which sleeps until that time. */
const blockOf = (sleepers: Record<string, number | undefined>): Uint8Array =>
  encodeBlock(
    Object.entries(sleepers).flatMap(([name, wakeAt], n) => {
      const head = { actor: key(name), incarnation: 1, epoch: 1, sequence: 1, kind: 'snapshot' } as const
      return cut({ head, body: Uint8Array.of(1), tags: { wakeAt, tally: [1, n + 1, 0] } })
    }),
  )

async function stage() {
  let n = 0
  const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => `${++n}`.padStart(32, '0') })
  const [table, clock, failed] = [new MemoryTable(), new TestClock(), vi.fn()]
  const journals: Map<LogKey, object> = new JournalTable()
  const shards = new ShardTable(
    1,
    [],
    [['T', { layout: 'hashed', options: { class: { replicas: 1 }, labels: {} } }]],
  )
  const registry = { journals, shards, peers: new Map([['a', { store: 's' }]]) }
  const background = { spend: vi.fn<Background['spend']>(), backlog: { indexing: 0 } }
  const mesh = {
    registry,
    self: 'a',
    boot: 'a/1',
    admitted: true,
    settings: defaultMeshSettings,
    background,
    stamps: { witness: () => {} },
  } as unknown as MeshHandle
  const coldSegment = (extent: Extent): Extent => {
    const { journal, order, length } = extent
    journals.set(journal, {
      key: journal,
      order,
      status: { kind: 'closed', length },
      replicas: [],
      coldSegment: { wanted: [], whole: ['s'] },
    })
    return extent
  }
  const write = async (order: number, ...blocks: Parameters<typeof blockOf>[0][]): Promise<Extent> => {
    const journal = await store.createLog()
    for (const block of blocks) await store.append(journal, blockOf(block))
    return { journal, order, length: blocks.length }
  }
  /** Without an argument, the peer starts anew. */
  const follow = async (
    indexes = new Indexes({
      mesh,
      store,
      table,
      clock,
      failed,
      pause: nothing,
      keep: nothing,
      added: nothing,
    }),
  ) => {
    indexes.registryChanged()
    await clock.run(1)
    return indexes
  }
  const rows = async () => (await table.range('a', 'z', Number.POSITIVE_INFINITY)).join('\n')
  return { background, shards, store, table, clock, failed, journals, coldSegment, write, follow, rows }
}

test('the disk answers as memory did, and after a restart without reading the journal', async () => {
  const { store, coldSegment, write, follow } = await stage()
  const extent = await write(1, { a: 50, b: 40, b1: NEVER, b2: 1000 }, { a: 1000, c: undefined })
  const range = { prefix: 'T/b', after: 'T/b', limit: 3 }
  const answers = (indexes: Indexes) =>
    Promise.all([
      indexes.names(extent, range),
      indexes.summary(extent),
      indexes.find(extent, ['a', 'c', 'nobody'].map(key)),
      indexes.range(extent, range),
      indexes.due(extent, [1, key('c')], 2),
    ])
  const before = await answers(await follow())
  expect(before.slice(0, 2)).toEqual([
    ['T/b1', 'T/b2'].map((name) => [name, [1, 1]]),
    [['T shard 0', [[1, 4, 0]]]],
  ])
  coldSegment(extent)
  await follow()
  const read = vi.spyOn(store, 'read')
  const indexes = await follow()
  expect(await answers(indexes)).toEqual(before)
  expect(await indexes.due(extent, [0, key('')], 3)).toEqual([
    [1, 'T/c'],
    [40, 'T/b'],
    [1000, 'T/a'],
  ])
  expect(await indexes.due(extent, [1000, key('a')], 3)).toEqual([[1000, 'T/b2']])
  expect(await indexes.places(extent, { from: key('b'), to: key('b1'), limit: 9 })).toEqual([['T/b', [0]]])
  expect(read).not.toHaveBeenCalled()
})

test.each([0, 1, 2, 3, 4, 5, 6, 7])(
  '[only-complete-index]: a crash after %d writes of adding and removing a cold segment leaves no trace',
  async (writes) => {
    const { table, journals, coldSegment, write, follow, rows } = await stage()
    coldSegment(await write(1, { 7: 7 }))
    const indexes = await follow()
    const before = await rows()
    let left = writes
    const spy = vi
      .spyOn(table, 'write')
      .mockImplementation((changes) =>
        left-- > 0 ? MemoryTable.prototype.write.call(table, changes) : new Promise(() => {}),
      )
    const extent = coldSegment(await write(2, CROWD))
    await follow(indexes)
    expect(indexes.isOnDisk(extent.journal)).toBe(writes >= 4)
    journals.delete(extent.journal)
    await follow(indexes)
    spy.mockRestore()

    coldSegment(extent)
    const next = await follow()
    const found = await next.find(extent, Object.keys(CROWD).map(key))
    expect(found!.rows.filter(([, traces]) => traces.length !== 1)).toMatchObject([
      ['T/7', [{ order: 1 }, { order: 2 }]],
    ])
    journals.delete(extent.journal)
    await follow(next)
    expect(await rows()).toBe(before)
  },
)

test('a failed index says so, and is made again without being asked', async () => {
  const { table, clock, failed, coldSegment, write, follow, rows } = await stage()
  const extent = coldSegment(await write(1, { a: 5 }))
  const indexes = await follow()
  const before = await rows()
  await table.write([['nT/a', Uint8Array.of(0xff)]])
  await expect(indexes.find(extent, [key('a')])).rejects.toThrow(IndexFailed)
  expect(indexes.isOnDisk(extent.journal)).toBe(false)
  vi.spyOn(table, 'write').mockRejectedValueOnce(new Error('the disk is full'))
  await clock.run(11_000)
  expect([indexes.isOnDisk(extent.journal), await rows()]).toEqual([true, before])
  expect(failed).toHaveBeenCalledTimes(2)
})

test('[read-only-committed]: a cold segment is indexed up to its present length, and not from a shorter copy', async () => {
  const { coldSegment, write, follow } = await stage()
  const extent = await write(1, { a: 5 }, { a: 6 })
  const indexes = await follow()
  for (const [length, wakeAt] of [
    [3, undefined],
    [2, 6],
    [1, 5],
  ] as const) {
    const now = coldSegment({ ...extent, length })
    await follow(indexes)
    const found = await indexes.find(now, [key('a')])
    expect(found?.rows[0]?.[1].map((trace) => trace.wakeAt)).toEqual(wakeAt && [wakeAt])
  }
})

test('[awaited-index-does-not-rest]: a lookup is answered although the background never gets its turn', async () => {
  const { background, coldSegment, write, follow } = await stage()
  background.spend.mockReturnValue(new Promise(() => {}))
  const extents = [coldSegment(await write(1, { a: 1 })), coldSegment(await write(2, { b: 1 }))]
  const indexes = await follow()
  expect(extents.filter(({ journal }) => indexes.isOnDisk(journal))).toEqual([])
  const found = await Promise.race([
    indexes.find(extents[1]!, [key('b')]),
    follow(indexes).then(() => undefined),
  ])
  expect(found?.rows).toMatchObject([['T/b', [{ order: 2 }]]])
})

test('[awaited-index-does-not-rest]: so are the due times of a recent journal, and the summary for another peer', async () => {
  const { background, write, follow } = await stage()
  background.spend.mockReturnValue(new Promise(() => {}))
  const extent = await write(1, { a: 7 })
  const indexes = await follow()
  expect(await indexes.due(extent, [0, key('')], 1)).toEqual([[7, 'T/a']])
  expect(await indexes.summary(extent, true)).toHaveLength(1)
})

test.each([
  [10, true],
  [5000, false],
])(
  '[replicas-index-ahead]: with %i actors at the writer, a lookup reads the journal: %s',
  async (count, reads) => {
    const { store, clock, shards, journals, write, follow } = await stage()
    const extent = await write(1, { a: 1 })
    const { journal } = extent
    journals.set(journal, { key: journal, boot: 'b/1', status: { kind: 'open' }, replicas: [{ peer: 'a' }] })
    const owned = Array.from({ length: count }, (_, n) => ({ key: `U/${n}`, owner: 'b/1' }) as ShardEntry)
    vi.spyOn(shards, 'values').mockImplementation(() => owned.values())
    const indexes = await follow()
    await clock.run(1500)
    await store.append(journal, blockOf({ b: 1 }))
    await clock.run(1500)
    const read = vi.spyOn(store, 'read')
    const found = await indexes.find({ ...extent, length: 2 }, [key('a'), key('b')])
    expect(found?.rows.map(([, [trace]]) => trace?.blocks)).toEqual([[0], [1]])
    expect(read.mock.calls.length > 0).toBe(reads)
  },
)
