// The rows of an index that open commits are about to move.
//
// Usually an owner answers the feed when its actor's commit has ended, a few milliseconds later. But the outcome can be out of
// reach for hours, and all logins would wait for one user's new address. So after `PREPARED_WAIT_MS`, the owner gives the rows from
// before the transaction, with the moves of its prepared entry. The replica stores those until the feed brings the actor again.
//
// - [prepared-keys-hold-index] A query or a claim that selects a row which a prepared actor moves waits for its outcome. So a
//   claim needs no intent that could outlast a crash, and nobody who has seen one part of a transaction misses its rows.

import type { RowMoves, Selection } from '../query-requests.ts'
import { END } from './index-keys.ts'
import type { IndexInfo } from './indexes.ts'
import { affects } from './selection.ts'

/** Longer than a commit takes without a fault, and shorter than a writer waits for the states of its tail. */
export const PREPARED_WAIT_MS = 250

export type HeldRows = readonly (readonly [name: string, moves: RowMoves])[]

/** The holds after the feed has brought these actors, each with its prepared moves, if it has any. */
export function heldAfter(
  before: HeldRows | undefined,
  brought: readonly (readonly [name: string, made: unknown, moves?: RowMoves | undefined])[],
): HeldRows | undefined {
  const held = new Map(before)
  for (const [name, , moves] of brought)
    if (moves === undefined) held.delete(name)
    else held.set(name, moves)
  return held.size === 0 ? undefined : [...held]
}

/** The names of the prepared actors that move a row of the selection. */
export function preparedIn(
  held: HeldRows | undefined,
  index: IndexInfo,
  selection: Selection,
): readonly string[] {
  const range = { index: index.name, definition: index.definition, selection }
  return held?.flatMap(([name, moves]) => (affects(moves, name, range) ? name : [])) ?? []
}

/** The rows with exactly that sortable key. */
export const rowsWithKey = (key: string): Selection => ({
  kind: 'count',
  prefixes: [key],
  from: END,
  to: '\x01',
  reverse: false,
  limit: 0,
})
