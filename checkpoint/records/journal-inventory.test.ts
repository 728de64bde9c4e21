import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { actorKey } from '../../mesh/ids.ts'
import { MemoryDisk } from '../store/memory-disk.ts'
import { openMemoryStore } from '../store/memory-store.ts'
import { JournalInventory } from './journal-inventory.ts'
import { cut, encodeBlock, type RecordPart } from './records.ts'

const lifeOf = (name: number) => ({ actor: actorKey('T', `${name}`), incarnation: 1, epoch: name })

/** A record of 0 parts is a delta. */
const partsOf = ([name, parts]: readonly [number, number], sequence: number): readonly RecordPart[] =>
  cut(
    { head: { ...lifeOf(name), sequence, kind: parts ? 'snapshot' : 'delta' }, body: new Uint8Array(parts) },
    1,
  )

async function inventoryOf(blocks: readonly (readonly RecordPart[])[]) {
  const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => '00' })
  const journal = await store.createLog()
  for (const parts of blocks) await store.append(journal, encodeBlock(parts))
  const inventory = new JournalInventory(journal, store, async () => {})
  const find = async (name: number, length: number): Promise<readonly number[]> => {
    const { actor } = lifeOf(name)
    await inventory.read(length, actor)
    return inventory.traces(actor, length)[0]?.blocks ?? []
  }
  return { store, inventory, find }
}

/** The answer of somebody who reads everything. */
function needed(blocks: readonly (readonly RecordPart[])[], name: number): readonly number[] {
  const own = blocks.flatMap((parts, at) =>
    parts.flatMap((part) => (part.epoch === name ? { ...part, at } : [])),
  )
  const last = own.findLast(({ kind, part, parts }) => kind === 'snapshot' && part === parts - 1)
  if (last === undefined) return []
  const since = own.filter(({ sequence, kind }) =>
    kind === 'delta' ? sequence > last.sequence : sequence === last.sequence,
  )
  return [...new Set(since.map(({ at }) => at))]
}

test('[read-only-committed]: wherever an inventory begins, and in whatever order it is asked, it finds the blocks of a state', async () => {
  const name = fc.oneof({ weight: 20, arbitrary: fc.nat(1) }, fc.nat(3))
  const records = fc.array(fc.tuple(name, fc.constantFrom(0, 0, 0, 0, 0, 0, 1, 2, 40)), {
    maxLength: 80,
    size: 'max',
  })
  const requests = fc.array(fc.tuple(fc.nat(3), fc.nat(1000)), { size: 'medium' })
  await fc.assert(
    fc.property(records, fc.integer({ min: 1, max: 3 }), requests, async (written, perBlock, asked) => {
      const parts = written.flatMap(partsOf)
      const blocks = [...Map.groupBy(parts, (_, n) => Math.floor(n / perBlock)).values()]
      const { find } = await inventoryOf(blocks)
      await Promise.all(
        asked.map(async ([name, at]) => {
          const length = at % (blocks.length + 1)
          expect(await find(name, length)).toEqual(needed(blocks.slice(0, length), name))
        }),
      )
    }),
  )
})

test('the history before the snapshots that somebody needs is not read', async () => {
  const { store, find } = await inventoryOf(
    Array.from({ length: 1000 }, (_, n) => partsOf([0, n % 20 ? 0 : 1], n)),
  )
  const read = vi.spyOn(store, 'read')
  expect(await find(0, 1000)).toHaveLength(20)
  expect(Math.min(...read.mock.calls.map(([, from]) => from))).toBeGreaterThan(950)
})

test('each life of a name has a trace of its own, and one that was cut off in its first record has none', async () => {
  const { actor } = lifeOf(0)
  const records = [
    [1, 1],
    [1, 0],
    [2, 2],
    [2, 0],
    [3, 2],
  ] as const
  const { inventory } = await inventoryOf(records.flatMap(partsOf).map((part) => [{ ...part, actor }]))
  await inventory.read(7)
  expect(inventory.traces(actor, 6)).toMatchObject([
    { epoch: 2, sequence: 3, blocks: [2, 3, 4] },
    { epoch: 1, sequence: 1, blocks: [0, 1] },
  ])
})
