// Runs index functions on drafts, so that they can change neither the state nor what the next function sees. Nothing here
// takes longer for a larger state.

import { encode } from '../../../../checkpoint/records/codec.ts'
import { kept } from '../../../../checkpoint/records/kept.ts'
import type { StateAndInit } from '../../../../checkpoint/records/replay.ts'
import { type ActorKey, nameOfActor } from '../../../../mesh/ids.ts'
import { hash53 } from '../../../../mesh/placement/hash.ts'
import type { Attribution } from '../../../api/running-call.ts'
import { runAppCode } from '../../../kernel/call/app-code.ts'
import { withViewOf } from '../../../kernel/draft/draft.ts'
import type { Footprint } from '../../../kernel/draft/footprint.ts'
import type { Shapes } from '../../../kernel/execute/shapes.ts'
import { type Entries, entriesOf, type IndexInfo } from './indexes.ts'

/** Runs an index function, and notes what it `reads`. Returns copied entries, or the BAD_INPUT that says why it failed. */
export function entriesIn(
  index: IndexInfo,
  state: object,
  name: string,
  by: Attribution,
  reads?: Footprint,
): Entries | Error {
  try {
    return runAppCode(by, () => withViewOf(state, (view) => entriesOf(index, view, name), reads))
  } catch (error) {
    return error as Error
  }
}

/** Like {@link entriesIn}, for a stored state, at any peer [stored-state-is-a-start]. */
export const storedEntries = (
  shapes: Shapes,
  index: IndexInfo,
  actor: ActorKey,
  state: object,
): Entries | Error => shapes.reading(actor, (by) => entriesIn(index, state, nameOfActor(actor), by))

/** A hash of the state's version and fields. If the hash changes, a release is the cause of any new keys. */
export const shapeOf = ({ version, fields }: StateAndInit): number => hash53(`${version} ${fields}`)

/** A list of keys with their values. */
export const encodeEntries = (entries: Entries): Uint8Array => kept(encode([...entries.values()]))

/** An encoded list of keys with their values, or why there is none. With the definition of the index that has made it. */
export type ActorRows = readonly [definition: string, entries: Uint8Array | string]

export function rowsOf(shapes: Shapes, index: IndexInfo, actor: ActorKey, state: object): ActorRows {
  const entries = storedEntries(shapes, index, actor, state)
  return [index.definition, entries instanceof Error ? entries.message : encodeEntries(entries)]
}
