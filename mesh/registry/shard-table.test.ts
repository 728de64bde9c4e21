import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { actorKey, type BootId, bootId, peerId } from '../ids.ts'
import { ShardTable } from './shard-table.ts'
import type { ShardEntry } from './types.ts'

const boots = ['a', 'b', 'c'].map((peer) => bootId(peerId(peer), '1'))
const entry = fc
  .record({
    name: fc.integer({ min: 0, max: 5 }),
    owner: fc.option(fc.constantFrom(...boots)),
    slots: fc.constantFrom(0.1, 0.2, 1),
  })
  .map(
    ({ name, owner, slots }): ShardEntry => ({
      key: actorKey('Counter', `${name}`),
      options: {
        class: { replicas: 3 },
        labels: {},
        placement: { resources: { slots } },
      },
      epoch: 1,
      owner,
      segments: [],
      restarts: 0,
      status: { kind: 'running' },
    }),
  )

/** As the sums are, counted again. */
function counted(entries: readonly ShardEntry[], boot: BootId) {
  const there = entries.filter(({ owner }) => owner === boot)
  const slots = there.reduce((sum, { options }) => sum + options.placement!.resources!['slots']!, 0)
  return {
    load: there.length,
    slots: Math.round(slots * 1000),
  }
}

test('after any changes the sums are those of the entries, and of a copy made of them', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.oneof({ weight: 4, arbitrary: entry }, fc.integer({ min: 0, max: 5 }))),
      (changes) => {
        const table = new ShardTable(1)
        for (const change of changes)
          if (typeof change === 'number') table.delete(actorKey('Counter', `${change}`))
          else table.set(change.key, change)
        const entries = [...table.values()]
        for (const each of [table, new ShardTable(1, entries)])
          for (const boot of boots) {
            const there = each.at(boot)
            expect({ load: there.load, slots: there.used('slots') }).toEqual(counted(entries, boot))
          }
        expect(new Set(table.unusual())).toEqual(new Set(entries.filter(({ owner }) => owner === null)))
        table.clear()
        expect(table.unusual()).toEqual([])
        expect(boots.map((boot) => table.at(boot).load)).toEqual([0, 0, 0])
      },
    ),
  )
})
