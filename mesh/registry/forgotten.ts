// What the registry remembers of deletions whose tombstones are gone: where they were recorded. A cursor of the change feed
// that has passed these places has missed none of them, however old it is. Any other is refused [cursor-expires].

import type { Forgotten } from '../capabilities.ts'
import type { RegistryTable } from './state.ts'
import type { Deletion, JournalEntry } from './types.ts'

export function forget(table: RegistryTable, deletions: readonly Deletion[]): void {
  for (const [type, its] of Map.groupBy(deletions, ([type]) => type)) {
    const known = table.shards.types.get(type)
    if (known === undefined) continue
    const open = table.journals.recent().filter(({ status }) => status.kind === 'open')
    const all = new Map(known.forgotten?.map((each) => [each[0], each]))
    for (const [, ordinal, block] of its)
      if (block > (all.get(ordinal)?.[1] ?? -1)) all.set(ordinal, [ordinal, block])
    const newest = all.keys().reduce((a, b) => Math.max(a, b))
    const forgotten = [...all.values()].flatMap(([ordinal, block, endedBefore]): readonly Forgotten[] => {
      const journal = open.find((each) => each.ordinal === ordinal)
      if (journal !== undefined) noteWritten(table, journal, block + 1)
      if (journal !== undefined) return [[ordinal, block]]
      // A cursor that has passed a journal which was opened after this one had ended has passed all of this one. So the
      // list has the journals of about a day.
      return endedBefore !== undefined && endedBefore <= newest
        ? []
        : [[ordinal, block, endedBefore ?? table.nextOrdinal]]
    })
    table.shards.types.set(type, { ...known, forgotten })
  }
}

/** An open journal has at least that many acknowledged blocks. */
export function noteWritten(table: RegistryTable, journal: JournalEntry, written: number): void {
  if (journal.status.kind === 'open' && written > (journal.status.written ?? 0))
    table.journals.set(journal.key, { ...journal, status: { kind: 'open', written } })
}
