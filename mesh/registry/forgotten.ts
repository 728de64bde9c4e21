// What the registry remembers of deletions whose tombstones are gone: where they were recorded. A cursor of the change feed
// that has passed these places has missed none of them, however old it is. Any other is refused [cursor-expires].
// The registry also remembers up to which stamp they were made, for the sends that are older [forgotten-deletion-refuses].

import type { Forgotten } from '../capabilities.ts'
import { type ActorKey, typeOfActor } from '../ids.ts'
import { hash53 } from '../placement/hash.ts'
import { LAWS_VERSION } from '../versions.ts'
import type { RegistryTable } from './state.ts'
import type { Deletion, JournalEntry } from './types.ts'

/** A tombstone stays for 25 hours, of which one is the margin for clocks. */
const TOMBSTONE_SURELY_MS = 24 * 3600_000

/** Notes that the type has lost the tombstones of deletions up to `stamp`. Default: it has lost an expired one. */
export function forgetUpTo(
  table: RegistryTable,
  type: string,
  stamp = table.stamp - TOMBSTONE_SURELY_MS,
): void {
  const known = table.shards.types.get(type)
  if (table.version >= LAWS_VERSION && known !== undefined && stamp > (known.forgottenUpTo ?? 0))
    table.shards.types.set(type, { ...known, forgottenUpTo: stamp })
}

/** A type keeps the deletion stamps of this many names. Every peer has them in memory. */
const MAX_UNPLACED = 100

/**
 * Notes the deletion of a name whose dedicated shard has neither an owner nor records, as while it waits for room. The stamp is
 * kept by name, because `forgottenUpTo` would also stop the sends to all other names that wait.
 */
export function noteUnplaced(table: RegistryTable, actor: ActorKey): void {
  const type = typeOfActor(actor)
  const known = table.shards.types.get(type)
  if (table.version < LAWS_VERSION || known === undefined) return
  const hash = hash53(actor)
  const others = known.unplaced?.filter(([each]) => each !== hash) ?? []
  const unplaced = [...others, [hash, table.stamp] as const]
  table.shards.types.set(type, { ...known, unplaced: unplaced.slice(-MAX_UNPLACED) })
  for (const [, stamp] of unplaced.slice(0, -MAX_UNPLACED)) forgetUpTo(table, type, stamp)
}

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
    forgetUpTo(table, type)
  }
}

/** An open journal has at least that many acknowledged blocks. */
export function noteWritten(table: RegistryTable, journal: JournalEntry, written: number): void {
  if (journal.status.kind === 'open' && written > (journal.status.written ?? 0))
    table.journals.set(journal.key, { ...journal, status: { kind: 'open', written } })
}
