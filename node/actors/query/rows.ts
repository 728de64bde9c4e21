// The rows of one actor in one index, as its owner or a replica makes them.

import { type ActorKey, nameOfActor } from '../../../mesh/ids.ts'
import { START } from '../activation/poison-checks.ts'
import { besideCalls } from '../call/scope.ts'
import { encodeEntries, entriesIn } from '../execute/index-entries.ts'
import type { Entries, IndexInfo } from '../type/indexes.ts'

/** An encoded list of keys with their values, or why there is none. With the definition of the index that has made it. */
export type ActorRows = readonly [definition: string, entries: Uint8Array | string]

/** A function that ends the host is blamed on the actor, like its start [culprit-ends-one-host]. */
export const entriesFor = (index: IndexInfo, actor: ActorKey, state: object): Entries | Error =>
  besideCalls(() => entriesIn(index, state, nameOfActor(actor)), { origin: { actor, method: START.method } })

export function rowsOf(index: IndexInfo, actor: ActorKey, state: object): ActorRows {
  const entries = entriesFor(index, actor, state)
  return [index.definition, entries instanceof Error ? entries.message : encodeEntries(entries)]
}
