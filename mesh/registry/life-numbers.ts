// The numbers of an actor's life. They are higher than all that the name ever had, even if it was deleted in between
// (apply A7).
//
// The registry does not know the numbers of a shard's members, so neither do their callers. A call names the moment
// instead: `forgotten.next`, which grows with the deletions. It means the life of that moment, or the first one after it.
// So a life answers to all incarnations from its own up to the moment when it got an entry, and the next begins above.

import { type ActorKey, isShard } from '../ids.ts'
import { isOver } from './actor-table.ts'
import type { RegistryTable } from './state.ts'
import type { ActorEntry, LifeNumbers, RegistryState } from './types.ts'

/**
 * This many names of deleted actors are remembered one by one, at some 100 bytes each. More of them raise the floor of
 * all names. A call that waits for longer than that cannot tell whether its actor is among them.
 */
export const MAX_FORGOTTEN_NAMES = 16_384

/** The highest incarnation by which a call can mean this life. */
export const lastOf = ({ last, incarnation }: ActorEntry): number => last ?? incarnation

/** For a name that gets an entry now. */
export const meantSoFar = (
  { forgotten: { next } }: RegistryState,
  incarnation: number,
): Pick<ActorEntry, 'last'> => (next.incarnation > incarnation ? { last: next.incarnation } : {})

/** The epoch by which calls reach the group. It stays the same when an actor leaves its shard, so they notice nothing. */
export const calledEpoch = ({ detached, epoch }: ActorEntry): number =>
  detached?.epoch === epoch ? detached.shardEpoch : epoch

export function nextLife({ actors, forgotten }: RegistryState, key: ActorKey): LifeNumbers {
  const entry = actors.get(key)
  const { incarnation, epoch } = entry ?? forgotten.names.get(key) ?? forgotten.floor
  return { incarnation: (entry ? lastOf(entry) : incarnation) + 1, epoch: epoch + 1 }
}

/** The epoch of a group at its next home. That of a shard is above those of all its members. */
export const nextEpoch = ({ forgotten }: RegistryState, { key, epoch }: ActorEntry): number =>
  Math.max(epoch, isShard(key) ? forgotten.next.epoch : 0) + 1

/** The incarnation that a send means now: the present one, or the next if that is over or being deleted. */
export function livingIncarnation(registry: RegistryState | undefined, key: ActorKey): number {
  const entry = registry?.actors.get(key)
  if (entry === undefined) return registry?.forgotten.next.incarnation ?? 1
  const isDeleted = entry.status.kind === 'stopping' && entry.status.deleted
  return isOver(entry) || isDeleted ? lastOf(entry) + 1 : entry.incarnation
}

/** Whether that life was deleted, or another one has its name. For a member of a shard, only its home knows for sure. */
export function isReplaced(
  { actors, forgotten }: RegistryState,
  key: ActorKey,
  incarnation: number,
): boolean {
  const entry = actors.get(key)
  if (entry !== undefined) return entry.incarnation > incarnation
  const deleted =
    forgotten.names.get(key) ?? (actors.groupOf(key) === undefined ? forgotten.floor : undefined)
  return deleted !== undefined && deleted.incarnation >= incarnation
}

/** Members may have these numbers from now on. */
export function raiseNext({ forgotten }: RegistryTable, { incarnation, epoch }: LifeNumbers): void {
  forgotten.next = highest(forgotten.next, { incarnation, epoch })
}

/** Removes the actor from the table. */
export function forgetName(table: RegistryTable, actor: ActorEntry): void {
  const { key, epoch } = actor
  table.actors.delete(key)
  if (table.actors.groupOf(key) !== undefined) table.forgotten.unburied.add(key)
  rememberEnd(table, key, { incarnation: lastOf(actor), epoch })
}

/** The lives of a name without an entry are over, up to that one. */
export function rememberEnd(table: RegistryTable, key: ActorKey, last: LifeNumbers): void {
  const { names, unburied } = table.forgotten
  names.delete(key)
  names.set(key, last)
  raiseNext(table, nextLife(table, key))
  for (const [oldest, numbers] of names) {
    if (names.size - unburied.size <= MAX_FORGOTTEN_NAMES) return
    if (unburied.has(oldest)) continue // shards S3: without its tombstone, its old records would count again
    names.delete(oldest)
    table.forgotten.floor = highest(table.forgotten.floor, numbers)
  }
}

const highest = (a: LifeNumbers, b: LifeNumbers): LifeNumbers => ({
  incarnation: Math.max(a.incarnation, b.incarnation),
  epoch: Math.max(a.epoch, b.epoch),
})
