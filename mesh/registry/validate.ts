// What holds for the whole registry after each command. Only tests check it: all peers have the same table, so in
// production a failure would stop them all.

import { isShard, peerOfBoot } from '../ids.ts'
import { invariant } from '../invariant.ts'
import { isOver } from './actor-table.ts'
import type { ActorEntry, JournalEntry, RegistryState } from './types.ts'

/** Throws an InvariantError with the first rule that is broken. */
export function validateRegistry(state: RegistryState): void {
  const { peers, boots, journals, actors, forgotten, issued } = state
  for (const { peer, boot } of peers.values())
    invariant(peerOfBoot(boot) === peer, "a peer's boot is its own")
  for (const { boot, status } of boots.values()) {
    const newest = peers.get(peerOfBoot(boot))?.boot ?? boot
    invariant(status !== 'live' || boot === newest, "only a peer's newest boot is live")
    invariant(status !== 'dead' || !issued.has(boot), 'no results are kept for a dead boot')
  }
  for (const journal of journals.values()) validateJournal(state, journal)
  const orders = new Set(journals.values().map(({ order }) => order))
  invariant(orders.size === journals.size, 'no two journals have the same order')
  for (const group of actors.values()) validateGroup(state, group)
  for (const name of forgotten.unburied)
    invariant(forgotten.names.has(name), 'a deletion is remembered until it has a tombstone')
}

function validateJournal(
  { boots, nextOrder }: RegistryState,
  { boot, keepers, order, status, archive }: JournalEntry,
): void {
  invariant(order < nextOrder, 'the next order is unused')
  invariant(keepers.length > 0, 'a journal has keepers')
  invariant(new Set(keepers.map(({ store }) => store)).size === keepers.length, 'no store votes twice')
  if (status.kind !== 'open') return
  invariant((boots.get(boot)?.status ?? 'dead') !== 'dead', 'a dead boot has no open journal')
  invariant(archive === undefined, 'an archive has ended')
}

function validateGroup({ boots, journals }: RegistryState, group: ActorEntry): void {
  const { key, home, epoch, sources, census, status } = group
  invariant(isShard(key) === (census !== undefined), 'shards have a census, and others have none')
  invariant(home === null || (boots.get(home)?.status ?? 'dead') !== 'dead', 'a dead boot is no home')
  invariant(home !== null || status.kind !== 'moving', 'an actor that moves has a home to release it')
  invariant(!isOver(group) || (home === null && sources.length === 0), 'an ended actor has no home or source')
  for (const source of sources) {
    const journal = journals.get(source.journal)
    invariant(journal !== undefined, 'no source is retired')
    invariant(source.order === journal.order, "a source has its journal's order")
    invariant(source.epoch <= epoch, 'no source is from a later epoch')
    invariant(
      journal.status.kind === 'open' || source.length <= journal.status.length,
      'a source ends within its journal',
    )
  }
}
