import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { madeUpRegistry } from '../test-support/made-up-registry.ts'
import { packLists, unpackLists } from './segment-lists.ts'
import { decodeRegistry, encodeRegistry } from './state.ts'
import type { Segment } from './types.ts'

const made = () => madeUpRegistry({ bytes: 2e9, types: 1, deployments: 1 })
const journals = [...made().journals.values()]
const segment = fc
  .record(
    {
      place: fc.nat(journals.length - 1),
      epoch: fc.constantFrom(0, 1, 2, Number.MAX_SAFE_INTEGER),
      length: fc.nat(1),
      dueFrom: fc.nat(1),
      survey: fc.constantFrom('plain', 'waiting'),
    },
    { requiredKeys: ['place', 'epoch', 'length'] },
  )
  .map(
    ({ place, ...rest }): Segment => ({
      ...rest,
      journal: journals[place]!.key,
      ordinal: journals[place]!.ordinal,
    }),
  )

test('any lists survive a snapshot, with their order and their repeats', async () => {
  await fc.assert(
    fc.property(fc.array(fc.array(segment, { size: 'medium' })), (lists) => {
      expect(unpackLists(packLists(lists, journals), journals)).toEqual(lists)
    }),
  )
})

test('forty segments of one owner are two runs, and one object each for all its shards', () => {
  const table = made()
  const read = decodeRegistry(encodeRegistry(table))
  const lists = Array.from(read.shards.values(), ({ segments }) => segments)
  expect(read).toEqual(table)
  expect(lists[0]).toHaveLength(40)
  expect(packLists(lists, journals).runs[0]).toHaveLength(2 * 3)
  expect(new Set(lists.flat()).size).toBe(2 * journals.length) // The shards have two epochs.
})

test('a new term keeps the lists that are unchanged, and follows the others', () => {
  const [former, next] = [made(), made()]
  const { key: dropped } = journals[0]!
  expect(former.shards.isListed(dropped)).toBe(true)
  for (const shard of next.shards.values())
    next.shards.set(shard.key, {
      ...shard,
      segments: shard.segments.filter(({ journal }) => journal !== dropped),
    })
  const read = decodeRegistry(encodeRegistry(next), former)
  expect(read).toEqual(next)
  expect([read, former].map(({ shards }) => shards.isListed(dropped))).toEqual([false, true])
  for (const { key, segments } of former.shards.values())
    expect(read.shards.get(key)!.segments === segments).toBe(
      segments.every(({ journal }) => journal !== dropped),
    )
})

test('[retire-only-unneeded]: after any edits, a journal is listed exactly if a list has it', async () => {
  const edit = fc.tuple(fc.nat(2), fc.nat(5), fc.nat(3), fc.array(segment, { maxLength: 3 }))
  const { shards } = made()
  const rows = [...shards.values()]
  await fc.assert(
    fc.property(fc.array(edit), (edits) => {
      shards.clear()
      for (const [n, at, removed, added] of edits) {
        const { key } = rows[n]!
        const segments = (shards.get(key)?.segments ?? []).toSpliced(at, removed, ...added)
        if (segments.length === 0) shards.delete(key)
        else shards.set(key, { ...rows[n]!, segments })
        const listed = [...shards.values()].flatMap((shard) => shard.segments.map(({ journal }) => journal))
        expect(new Set(journals.flatMap((each) => (shards.isListed(each.key) ? each.key : [])))).toEqual(
          new Set(listed),
        )
      }
    }),
  )
})
