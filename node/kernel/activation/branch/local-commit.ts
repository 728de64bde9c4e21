// Commits a transaction in one phase, if all its writers use the same journal. Their records then go into one block, which is
// committed wholly or not at all [tied-records-share-block]. So no actor prepares, and there is no decision to deliver.
//
// - [local-commit-is-small] Only small actors commit in this way, because a block that cannot be split must still hold the
//   snapshots of all. For the same reason, they stay locked until the block is committed.

import { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { encode } from '../../../../checkpoint/records/codec.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import type { Voting } from '../../transaction/voting.ts'
import { rememberedBytes } from '../answers/answered-calls.ts'
import type { Branch, BranchParts } from './branch.ts'

/** About what a task takes in a snapshot, besides its arguments. */
const TASK_BYTES = 200

/** The branches that hold a lock, by the journal of their actors. */
const byJournal = new WeakMap<BranchParts['journal'], Map<ActorKey, Branch>>()

/** Lets a primary in the same journal find `branch`, until it ends. */
export function register(branch: Branch): void {
  const { journal, entry } = branch.parts
  const branches = byJournal.get(journal) ?? new Map<ActorKey, Branch>()
  byJournal.set(journal, branches.set(entry.key, branch))
  void branch.ended.then(() => branches.get(entry.key) === branch && branches.delete(entry.key))
}

/** The writers besides `primary`, if all can share its block. Otherwise none, and the commit takes two phases. */
export function localWriters(primary: Branch, voting: Voting, result: Uint8Array): readonly Branch[] {
  const { journal, services } = primary.parts
  const writers: Branch[] = []
  for (const reported of voting.writers) {
    const branch = byJournal.get(journal)?.get(reported.actor)
    if (branch?.name !== primary.name || !branch.fits(reported)) return [] // [vote-proves-lock]
    writers.push(branch)
  }
  if (writers.length === 0 || services.mesh.quota.isFull) return [] // On a full disk, each writer has to vote.
  const all = [primary, ...writers]
  // Only a prepared entry makes queries wait for a change [lock-orders-queries], [ranges-validate-after-prepare].
  if (voting.hasRead && all.some(({ changes }) => changes.isIndexed)) return []
  const bytes = all.reduce((sum, branch) => sum + bytesOf(branch), result.length)
  return bytes < services.limits.largeBytes && all.every(canTie) ? writers : [] // [local-commit-is-small]
}

export const canTie = ({ isUnbound, parts }: Branch): boolean => isUnbound && parts.log.canTie

/** About the size of the actor's snapshot after the commit. `taskQueue` does not know the size of half-done calls. */
function bytesOf({ parts: { log }, changes }: Branch): number {
  const { bytes, keys, init, taskQueue } = log
  if (taskQueue.callCount > 0) return Number.POSITIVE_INFINITY
  const tables = (keys?.bytes ?? 0) + rememberedBytes(log) + taskQueue.bytes + taskQueue.size * TASK_BYTES
  return bytes + (init?.length ?? 0) + tables + changes.bytes + encode(changes.tasks).length
}

/** `conclude` makes the record of `primary`. Resolves when the block is committed, and all locks are free. */
export async function commitLocally(
  primary: Branch,
  writers: readonly Branch[],
  stamp: number,
  conclude: () => void,
): Promise<void> {
  const { log, services } = primary.parts
  const { ofCommits } = services.observers
  const all = [primary, ...writers]
  const logs = all.map(({ parts }) => parts.log)
  for (const branch of all) branch.decide()
  try {
    ActorLog.tie(logs, () => {
      conclude()
      for (const { parts, changes } of writers) {
        for (const observer of ofCommits) observer.committing(parts.entry.key, stamp, parts.log)
        parts.execution.recordPart(changes, primary.parts.entry.key)
      }
    })
    const durable = log.whenDurable(log.sequence)
    for (const observer of ofCommits) observer.deciding(durable)
    await durable // [lock-orders-queries], [local-commit-is-small]
  } finally {
    for (const branch of all) branch.end(true)
  }
}
