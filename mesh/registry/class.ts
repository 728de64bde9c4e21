// When two journal classes are the same: actors of the same class share one journal per boot.

import { compareIds } from '../ids.ts'
import type { JournalClass } from '../log-types.ts'

/** A canonical key: two classes have the same key exactly if they are equal. */
export function classKey(wanted: JournalClass): string {
  if ((wanted.labels ?? wanted.peers) === undefined) return `[${wanted.replicas},[],[]]` // each read asks for it
  const labels = Object.entries(wanted.labels ?? {}).sort(([a], [b]) => compareIds(a, b))
  const peers = [...(wanted.peers ?? [])].sort(compareIds)
  return JSON.stringify([wanted.replicas, labels, peers])
}

/** A recovery calls this for each shard, so the common case avoids building keys. */
export function sameClass(a: JournalClass, b: JournalClass): boolean {
  if (a.replicas !== b.replicas) return false
  return a === b || (a.labels ?? a.peers ?? b.labels ?? b.peers) === undefined || classKey(a) === classKey(b)
}
