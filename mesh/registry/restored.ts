// Makes the first registry of a mesh from the registry in a backup. Every actor is as it was, but has no home yet.
//
// N1 every boot of the old mesh is dead: its calls are over, and its journals have ended.
// N2 every actor continues, under a new epoch, from the records that its home had written at the moment of the backup.
// N3 an actor that was being stopped or deleted ends at its next home, because it may have undelivered sends.

import type { LogKey } from '../ids.ts'
import type { Keeper } from '../log-types.ts'
import { resetCopies } from './copies.ts'
import { journalsOf, leftBehind } from './recover.ts'
import { NO_ACCESS, type RegistryTable } from './state.ts'

export interface Restoration {
  readonly meshId: LogKey
  /** The keeper of all copies. */
  readonly keeper: Keeper
  /** The end of each journal in the backup. */
  readonly ends: ReadonlyMap<LogKey, { readonly length: number; readonly hash: string }>
}

/** Edits the table in place. */
export function restoreRegistry(table: RegistryTable, { meshId, keeper, ends }: Restoration): void {
  table.meshId = meshId
  const wereOpen = new Set(
    [...table.journals.values()].flatMap(({ key, status }) => (status.kind === 'open' ? key : [])),
  )
  for (const journal of [...table.journals.values()]) {
    const ended = ends.get(journal.key)
    if (ended)
      table.journals.set(journal.key, {
        ...journal,
        keepers: [keeper],
        ...(journal.archive && { archive: { ...journal.archive, wanted: [keeper], whole: [] } }),
        status: { kind: 'sealed', ...ended },
      })
    else table.journals.delete(journal.key)
  }
  for (const actor of [...table.actors.values()]) {
    if (actor.home === null) continue
    const journals = journalsOf(table, actor.home)
      .filter(({ key }) => wereOpen.has(key))
      .reverse()
    const ending = actor.status.kind === 'stopping' && { status: actor.status } // N3
    table.actors.set(actor.key, { ...actor, ...leftBehind(table, actor, journals), ...ending }) // N2
  }
  const writers = new Set([...table.journals.values()].map(({ boot }) => boot))
  for (const { boot } of [...table.boots.values()]) {
    if (writers.has(boot))
      table.boots.set(boot, { boot, store: null, status: 'dead' }) // N1
    else table.boots.delete(boot)
  }
  table.access = NO_ACCESS
  table.peers.clear()
  resetCopies(table, [keeper])
  table.issued.clear()
  table.cutJournals.clear()
  table.reports.length = 0
}
