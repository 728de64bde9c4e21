// The rows of one actor in one index, as its owner or a replica makes them.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { Shapes } from '../../kernel/execute/shapes.ts'
import { encodeEntries } from './index-entries.ts'
import type { IndexInfo } from './indexes.ts'

/** An encoded list of keys with their values, or why there is none. With the definition of the index that has made it. */
export type ActorRows = readonly [definition: string, entries: Uint8Array | string]

export function rowsOf(shapes: Shapes, index: IndexInfo, actor: ActorKey, state: object): ActorRows {
  const entries = shapes.entries(index, actor, state)
  return [index.definition, entries instanceof Error ? entries.message : encodeEntries(entries)]
}
