// The commands about archives: journals that have ended, and stay because actors sleep in them. mesh/archives.ts makes
// their copies.
//
// Z1 a store becomes a keeper only when it has the whole archive on its disk. Keepers are dropped only when all wanted
//    ones have. So a majority of the keepers always has all of it, as when it ended (journal-recovery V1).

import type { Keeper } from '../log-types.ts'
import { majority } from '../quorum.ts'
import type { RegistryTable } from './state.ts'
import type { Archive, Command, CommandResult, JournalEntry } from './types.ts'

const done: CommandResult = { ok: true }

type Of<Kind extends Command['kind']> = Command & { kind: Kind }

/** An archive of which a majority has reported complete copies. */
export const isOnDisks = ({ archive, keepers }: JournalEntry): boolean =>
  archive !== undefined && archive.whole.length >= majority(keepers.length)

/** The keepers, without those that still have to complete their copy of an archive. */
export const wholeKeepers = ({ archive, keepers }: JournalEntry): readonly Keeper[] =>
  archive === undefined ? keepers : keepers.filter(({ store }) => archive.whole.includes(store))

export function archive(table: RegistryTable, { journal: key, bytes }: Of<'archive'>): CommandResult {
  const journal = table.journals.get(key)
  if (journal !== undefined && journal.status.kind !== 'open' && journal.archive === undefined)
    table.journals.set(key, { ...journal, archive: { bytes, wanted: journal.keepers, whole: [] } })
  return done
}

export function rekeep(table: RegistryTable, { journal: key, keepers: wanted }: Of<'rekeep'>): CommandResult {
  const journal = table.journals.get(key)
  if (journal?.archive !== undefined && wanted.length > 0)
    settle(table, journal, { ...journal.archive, wanted })
  return done
}

export function stored(table: RegistryTable, { journal: key, store }: Of<'stored'>): CommandResult {
  const journal = table.journals.get(key)
  const keeper = journal?.archive?.wanted.find((each) => each.store === store)
  if (journal?.archive === undefined || keeper === undefined || journal.archive.whole.includes(store))
    return done
  const keepers = [...journal.keepers.filter((each) => each.store !== store), keeper]
  settle(table, { ...journal, keepers }, { ...journal.archive, whole: [...journal.archive.whole, store] })
  return done
}

function settle(table: RegistryTable, journal: JournalEntry, next: Archive): void {
  const whole = next.wanted.map(({ store }) => store)
  const isComplete = whole.every((store) => next.whole.includes(store)) // Z1
  const changes = isComplete ? { keepers: next.wanted, archive: { ...next, whole } } : { archive: next }
  table.journals.set(journal.key, { ...journal, ...changes })
}

export function woken(table: RegistryTable, { journal, dueFrom, shards }: Of<'woken'>): CommandResult {
  for (const { shard: key, epoch } of shards) {
    const shard = table.shards.get(key)
    if (shard?.epoch !== epoch) continue
    const sources = shard.sources.map((source) =>
      source.journal === journal ? { ...source, dueFrom } : source,
    )
    table.shards.set(key, { ...shard, sources })
  }
  return done
}
