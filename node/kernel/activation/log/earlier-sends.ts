// Keeps the sends from before a deletion away from the actor's name. A send has the stamp at which it was made, and `deleteActor`
// stores a deletion stamp (../shared/deletion-stamps.ts). `deleteSelf` stores none: a batch that deletes itself needs the sends behind it.
//
// - [deleted-stays-deleted] A send whose stamp is not above the name's deletion stamp never runs. The deletion stamp is in the record of the
//   deletion, and passes to the tombstone, and to each later actor of the name. A name without an actor gets such a tombstone too.
//   If no host has room for that, the registry keeps the stamp.
// - [forgotten-deletion-refuses] A tombstone may go after 25 hours, and a type without a class is deleted without tombstones. So
//   a name without records has the deletion stamp of its type, `forgottenUpTo`. Such a name may never have been deleted, so the send keeps
//   its arguments in a dead letter, and a person decides.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { isKept } from '../../../../checkpoint/records/records.ts'
import type { DeletionStamp, TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { type ActorKey, typeOfActor } from '../../../../mesh/ids.ts'
import { hash53 } from '../../../../mesh/placement/hash.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import { maybeDeletedSince, sentToDeleted } from '../../call/call-errors.ts'
import type { CallFrame } from '../../messages/frames.ts'

type WithRegistry = Pick<MeshHandle, 'registry'>

/** The `incarnation` in the deletion stamp of a name that has never had a host. Its next shard has a higher epoch, so no actor gets it. */
const NEVER_PLACED = 1

/** The deletion stamp of a name. `log`: its current log, or undefined if it has no records [forgotten-deletion-refuses]. */
export function deletionStampOf(
  mesh: WithRegistry,
  actor: ActorKey,
  log: ActorLog | undefined,
): DeletionStamp | undefined {
  if (log !== undefined) return log.taskQueue.deletionStamp
  const { forgottenUpTo, unplaced } = mesh.registry?.shards.types.get(typeOfActor(actor)) ?? {}
  const hash = unplaced && hash53(actor)
  const [, stamp = 0] = unplaced?.find(([each]) => each === hash) ?? []
  if (stamp > (forgottenUpTo ?? 0)) return { stamp, incarnation: NEVER_PLACED }
  return forgottenUpTo === undefined ? undefined : { stamp: forgottenUpTo, incarnation: 0 }
}

/** The change that stores a deletion stamp with the deletion of `log`. None without a stamp. */
export const storeDeletionStamp = (log: ActorLog, stamp: number | undefined): readonly TaskQueueChange[] =>
  stamp === undefined ? [] : [['deletionStamp', stamp, log.incarnation]]

/** Whether `deleteActor`, and not the actor itself, has ended this incarnation. False before mesh version 3. */
export const wasDeletedByApp = (log: ActorLog): boolean =>
  log.taskQueue.deletionStamp?.incarnation === log.incarnation

/** The error for a send that was meant for a deleted actor [deleted-stays-deleted]. A kept name takes no later send either. */
export function ifSentToDeleted(
  mesh: WithRegistry,
  log: ActorLog | undefined,
  { actor, seed: { stamp } }: CallFrame,
): Error | undefined {
  if (stamp === undefined) return undefined
  if (isKept(log) && log?.absence !== 'provisional') return sentToDeleted(actor)
  const deletionStamp = deletionStampOf(mesh, actor, log)
  if (deletionStamp === undefined || stamp > deletionStamp.stamp) return undefined
  return deletionStamp.incarnation === 0 ? maybeDeletedSince(actor) : sentToDeleted(actor)
}
