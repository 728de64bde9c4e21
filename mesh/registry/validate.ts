// What holds for the whole registry after each command. Only tests check it: all peers have the same table, so in
// production a failure would stop them all.

import { isHashed, peerOfBoot, typeOfActor } from '../ids.ts'
import { invariant } from '../invariant.ts'
import type { JournalEntry, RegistryState, ShardEntry } from './types.ts'

/** Throws an InvariantError with the first rule that is broken. */
export function validateRegistry(state: RegistryState): void {
  const { peers, boots, journals, shards, issued } = state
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
  for (const shard of shards.values()) validateShard(state, shard)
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

function validateShard({ boots, journals, shards }: RegistryState, shard: ShardEntry): void {
  const { key, home, epoch, sources, status } = shard
  const layout = shards.types.get(typeOfActor(key))?.layout
  invariant(layout !== undefined && isHashed(key) === (layout === 'hashed'), '[shard-never-changes]')
  invariant(home === null || (boots.get(home)?.status ?? 'dead') !== 'dead', 'a dead boot is no home')
  invariant(home !== null || status.kind !== 'moving', 'a shard that moves has a home to release it')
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
