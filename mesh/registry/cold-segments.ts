// The commands about cold segments: journals that have ended, and stay because they hold passivated actors.
// mesh/cold-segments.ts replicates them.
//
// - [copy-before-replica-swap] A store becomes a replica only when it has the whole cold segment on its disk. Replicas are
//   dropped only when all wanted ones have. So a majority of the replicas always has all of it, as when it ended
//   [end-covers-acked].

import type { LogKey } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import { majority } from '../quorum.ts'
import { sharing } from './segment-lists.ts'
import type { RegistryTable } from './state.ts'
import type { ColdSegment, CommandOf, CommandResult, JournalEntry, RegistryState } from './types.ts'

const done: CommandResult = { ok: true }

/** A cold segment of which a majority has reported complete copies. */
export const isOnDisks = ({ coldSegment, replicas }: JournalEntry): boolean =>
  coldSegment !== undefined && coldSegment.whole.length >= majority(replicas.length)

/** The number of blocks of a cold segment. Undefined for any other log. */
export function coldLength(state: RegistryState | undefined, log: LogKey): number | undefined {
  const journal = state?.journals.get(log)
  return journal?.coldSegment && journal.status.kind !== 'open' ? journal.status.length : undefined
}

/** The replicas, without those that still have to complete their copy of a cold segment. */
export const wholeReplicas = ({ coldSegment, replicas }: JournalEntry): readonly Replica[] =>
  coldSegment === undefined ? replicas : replicas.filter(({ store }) => coldSegment.whole.includes(store))

export function markCold(
  table: RegistryTable,
  { journal: key, bytes }: CommandOf<'markCold'>,
): CommandResult {
  const journal = table.journals.get(key)
  if (journal !== undefined && journal.status.kind !== 'open' && journal.coldSegment === undefined)
    table.journals.set(key, { ...journal, coldSegment: { bytes, wanted: journal.replicas, whole: [] } })
  return done
}

export function rekeep(
  table: RegistryTable,
  { journal: key, replicas: wanted }: CommandOf<'rekeep'>,
): CommandResult {
  const journal = table.journals.get(key)
  if (journal?.coldSegment !== undefined && wanted.length > 0)
    settle(table, journal, { ...journal.coldSegment, wanted })
  return done
}

export function stored(table: RegistryTable, { journal: key, store }: CommandOf<'stored'>): CommandResult {
  const journal = table.journals.get(key)
  const replica = journal?.coldSegment?.wanted.find((each) => each.store === store)
  if (
    journal?.coldSegment === undefined ||
    replica === undefined ||
    journal.coldSegment.whole.includes(store)
  )
    return done
  const replicas = [...journal.replicas.filter((each) => each.store !== store), replica]
  settle(
    table,
    { ...journal, replicas },
    { ...journal.coldSegment, whole: [...journal.coldSegment.whole, store] },
  )
  return done
}

function settle(table: RegistryTable, journal: JournalEntry, next: ColdSegment): void {
  const whole = next.wanted.map(({ store }) => store)
  const isComplete = whole.every((store) => next.whole.includes(store)) // [copy-before-replica-swap]
  const changes = isComplete
    ? { replicas: next.wanted, coldSegment: { ...next, whole } }
    : { coldSegment: next }
  table.journals.set(journal.key, { ...journal, ...changes })
}

export function surveyed(
  table: RegistryTable,
  { journal, dueFrom, survey, shards }: CommandOf<'surveyed'>,
): CommandResult {
  const ordinal = table.journals.get(journal)?.ordinal
  const shared = sharing()
  for (const { shard: key, epoch, losses } of shards) {
    const shard = table.shards.get(key)
    if (shard?.epoch !== epoch || (shard.losses ?? 0) !== losses) continue
    const segments = shard.segments.map((segment) =>
      segment.ordinal === ordinal
        ? shared({ ...segment, dueFrom: Math.max(dueFrom, segment.dueFrom ?? 0), ...(survey && { survey }) })
        : segment,
    )
    table.shards.set(key, { ...shard, segments })
  }
  return done
}
