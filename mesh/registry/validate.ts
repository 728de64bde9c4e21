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
  const ordinals = new Set(journals.values().map(({ ordinal }) => ordinal))
  invariant(ordinals.size === journals.size, 'no two journals have the same ordinal')
  for (const shard of shards.values()) validateShard(state, shard)
}

function validateJournal(
  { boots, nextOrdinal }: RegistryState,
  { boot, replicas, ordinal, status, coldSegment }: JournalEntry,
): void {
  invariant(ordinal < nextOrdinal, 'the next ordinal is unused')
  invariant(replicas.length > 0, 'a journal has replicas')
  invariant(new Set(replicas.map(({ store }) => store)).size === replicas.length, 'no store votes twice')
  if (status.kind !== 'open') return
  invariant((boots.get(boot)?.status ?? 'dead') !== 'dead', 'a dead boot has no open journal')
  invariant(coldSegment === undefined, 'a cold segment has ended')
}

function validateShard({ boots, journals, shards }: RegistryState, shard: ShardEntry): void {
  const { key, owner, epoch, segments, status } = shard
  const layout = shards.types.get(typeOfActor(key))?.layout
  invariant(layout !== undefined && isHashed(key) === (layout === 'hashed'), '[shard-never-changes]')
  invariant(owner === null || (boots.get(owner)?.status ?? 'dead') !== 'dead', 'a dead boot is no owner')
  invariant(owner !== null || status.kind !== 'moving', 'a shard that moves has an owner to hand it over')
  for (const segment of segments) {
    const journal = journals.get(segment.journal)
    invariant(journal !== undefined, 'no segment is retired')
    invariant(shards.isListed(journal.key), '[retire-only-unneeded]')
    invariant(segment.ordinal === journal.ordinal, "a segment has its journal's ordinal")
    invariant(segment.epoch <= epoch, 'no segment is from a later epoch')
    invariant(
      journal.status.kind === 'open' || segment.length <= journal.status.length,
      'a segment ends within its journal',
    )
  }
}
