// The inventory of cold segments on disk (cold-segment-inventory.ts), as a peer keeps it.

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
import type { Extent } from './cold-segment-inventory.ts'
import { Inventories, InventoryFailed } from './inventories.ts'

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
  const background = { spend: vi.fn<Background['spend']>(), backlog: { inventory: 0 } }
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
    const { journal, ordinal, length } = extent
    journals.set(journal, {
      key: journal,
      ordinal,
      status: { kind: 'closed', length },
      replicas: [],
      coldSegment: { wanted: [], whole: ['s'] },
    })
    return extent
  }
  const write = async (ordinal: number, ...blocks: Parameters<typeof blockOf>[0][]): Promise<Extent> => {
    const journal = await store.createLog()
    for (const block of blocks) await store.append(journal, blockOf(block))
    return { journal, ordinal, length: blocks.length }
  }
  /** Without an argument, the peer starts anew. */
  const follow = async (
    inventories = new Inventories({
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
    inventories.registryChanged()
    await clock.run(1)
    return inventories
  }
  const rows = async () => (await table.range('a', 'z', Number.POSITIVE_INFINITY)).join('\n')
  return { background, shards, store, table, clock, failed, journals, coldSegment, write, follow, rows }
}

test('the disk answers as memory did, and after a restart without reading the journal', async () => {
  const { store, coldSegment, write, follow } = await stage()
  const extent = await write(1, { a: 50, b: 40, b1: NEVER, b2: 1000 }, { a: 1000, c: undefined })
  const range = { prefix: 'T/b', after: 'T/b', limit: 3 }
  const answers = (inventories: Inventories) =>
    Promise.all([
      inventories.names(extent, range),
      inventories.summary(extent),
      inventories.find(extent, ['a', 'c', 'nobody'].map(key)),
      inventories.range(extent, range),
      inventories.due(extent, [1, key('c')], 2),
    ])
  const before = await answers(await follow())
  expect(before.slice(0, 2)).toEqual([
    ['T/b1', 'T/b2'].map((name) => [name, [1, 1]]),
    [['T shard 0', [[1, 4, 0]]]],
  ])
  coldSegment(extent)
  await follow()
  const read = vi.spyOn(store, 'read')
  const inventories = await follow()
  expect(await answers(inventories)).toEqual(before)
  expect(await inventories.due(extent, [0, key('')], 3)).toEqual([
    [1, 'T/c'],
    [40, 'T/b'],
    [1000, 'T/a'],
  ])
  expect(await inventories.due(extent, [1000, key('a')], 3)).toEqual([[1000, 'T/b2']])
  expect(await inventories.places(extent, { from: key('b'), to: key('b1'), limit: 9 })).toEqual([
    ['T/b', [0]],
  ])
  expect(read).not.toHaveBeenCalled()
})

test.each([0, 1, 2, 3, 4, 5, 6, 7])(
  '[only-complete-inventory]: a crash after %d writes of adding and removing a cold segment leaves no trace',
  async (writes) => {
    const { table, journals, coldSegment, write, follow, rows } = await stage()
    coldSegment(await write(1, { 7: 7 }))
    const inventories = await follow()
    const before = await rows()
    let left = writes
    const spy = vi
      .spyOn(table, 'write')
      .mockImplementation((changes) =>
        left-- > 0 ? MemoryTable.prototype.write.call(table, changes) : new Promise(() => {}),
      )
    const extent = coldSegment(await write(2, CROWD))
    await follow(inventories)
    expect(inventories.isOnDisk(extent.journal)).toBe(writes >= 4)
    journals.delete(extent.journal)
    await follow(inventories)
    spy.mockRestore()

    coldSegment(extent)
    const next = await follow()
    const found = await next.find(extent, Object.keys(CROWD).map(key))
    expect(found!.rows.filter(([, traces]) => traces.length !== 1)).toMatchObject([
      ['T/7', [{ ordinal: 1 }, { ordinal: 2 }]],
    ])
    journals.delete(extent.journal)
    await follow(next)
    expect(await rows()).toBe(before)
  },
)

test('a failed inventory says so, and is made again without being asked', async () => {
  const { table, clock, failed, coldSegment, write, follow, rows } = await stage()
  const extent = coldSegment(await write(1, { a: 5 }))
  const inventories = await follow()
  const before = await rows()
  await table.write([['nT/a', Uint8Array.of(0xff)]])
  await expect(inventories.find(extent, [key('a')])).rejects.toThrow(InventoryFailed)
  expect(inventories.isOnDisk(extent.journal)).toBe(false)
  vi.spyOn(table, 'write').mockRejectedValueOnce(new Error('the disk is full'))
  await clock.run(11_000)
  expect([inventories.isOnDisk(extent.journal), await rows()]).toEqual([true, before])
  expect(failed).toHaveBeenCalledTimes(2)
})

test('[read-only-committed]: a cold segment is inventoried up to its present length, and not from a shorter copy', async () => {
  const { coldSegment, write, follow } = await stage()
  const extent = await write(1, { a: 5 }, { a: 6 })
  const inventories = await follow()
  for (const [length, wakeAt] of [
    [3, undefined],
    [2, 6],
    [1, 5],
  ] as const) {
    const now = coldSegment({ ...extent, length })
    await follow(inventories)
    const found = await inventories.find(now, [key('a')])
    expect(found?.rows[0]?.[1].map((trace) => trace.wakeAt)).toEqual(wakeAt && [wakeAt])
  }
})

test('[awaited-inventory-does-not-rest]: a lookup is answered although the background never gets its turn', async () => {
  const { background, coldSegment, write, follow } = await stage()
  background.spend.mockReturnValue(new Promise(() => {}))
  const extents = [coldSegment(await write(1, { a: 1 })), coldSegment(await write(2, { b: 1 }))]
  const inventories = await follow()
  expect(extents.filter(({ journal }) => inventories.isOnDisk(journal))).toEqual([])
  const found = await Promise.race([
    inventories.find(extents[1]!, [key('b')]),
    follow(inventories).then(() => undefined),
  ])
  expect(found?.rows).toMatchObject([['T/b', [{ ordinal: 2 }]]])
})

test('[awaited-inventory-does-not-rest]: so are the due times of a recent journal, and the summary for another peer', async () => {
  const { background, write, follow } = await stage()
  background.spend.mockReturnValue(new Promise(() => {}))
  const extent = await write(1, { a: 7 })
  const inventories = await follow()
  expect(await inventories.due(extent, [0, key('')], 1)).toEqual([[7, 'T/a']])
  expect(await inventories.summary(extent, true)).toHaveLength(1)
})

test.each([
  [10, true],
  [5000, false],
])(
  '[replicas-inventory-ahead]: with %i actors at the writer, a lookup reads the journal: %s',
  async (count, reads) => {
    const { store, clock, shards, journals, write, follow } = await stage()
    const extent = await write(1, { a: 1 })
    const { journal } = extent
    journals.set(journal, { key: journal, boot: 'b/1', status: { kind: 'open' }, replicas: [{ peer: 'a' }] })
    const owned = Array.from({ length: count }, (_, n) => ({ key: `U/${n}`, owner: 'b/1' }) as ShardEntry)
    vi.spyOn(shards, 'values').mockImplementation(() => owned.values())
    const inventories = await follow()
    await clock.run(1500)
    await store.append(journal, blockOf({ b: 1 }))
    await clock.run(1500)
    const read = vi.spyOn(store, 'read')
    const found = await inventories.find({ ...extent, length: 2 }, [key('a'), key('b')])
    expect(found?.rows.map(([, [trace]]) => trace?.blocks)).toEqual([[0], [1]])
    expect(read.mock.calls.length > 0).toBe(reads)
  },
)
