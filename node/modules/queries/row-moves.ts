// Which rows a change of one actor moves. Only the queries that select such a row have to wait for the change while it is prepared
// (held-rows.ts), and only the transactions that have read such a range conflict with it (range-reads.ts).

import { isDeepStrictEqual } from 'node:util'
import { encode } from '../../../checkpoint/records/codec.ts'
import { capabilityAt } from '../../../mesh/capabilities.ts'
import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import { liveHostsOf } from '../../../mesh/registry/migrations.ts'
import { storedEntries } from './index-entries.ts'
import type { Entries, IndexInfo } from './indexes.ts'
import { indexesOf } from './indexes.ts'
import type { QueryParts } from './parts.ts'
import type { IndexMoves, RowMoves } from './query-requests.ts'

/** Of one index. A change that moves more counts as moving all rows, so that prepared entries and logs stay small. */
const MOST_KEYS = 1000

/** Gives the moves that lead to a state. They are undefined if no host has an index in which a row moves. */
type MovesTo = (after: object | undefined) => RowMoves | undefined

/**
 * Reads `before` at once, because the change may alter that state in place. An undefined state: the actor does not exist.
 * With `isConversion`, a function that cannot read `before` moves only its new rows. Otherwise each step of a migration that renames
 * a field would conflict with every range.
 */
export function movesFrom(
  parts: QueryParts,
  actor: ActorKey,
  before: object | undefined,
  isConversion = false,
): MovesTo {
  const type = typeOfActor(actor)
  const indexes = indexesOf(parts.types.find(type))
  const entriesOf = (index: IndexInfo, state: object | undefined): Entries | Error =>
    state ? storedEntries(parts.shapes, index, actor, state) : new Map()
  const had = indexes
    .map((index) => entriesOf(index, before))
    .map((its) => (isConversion && its instanceof Error ? new Map() : its))
  return (after) => {
    if (before === undefined && after === undefined) return undefined
    const moves = indexes.flatMap((index, n) => movesIn(index, had[n]!, entriesOf(index, after)))
    const isStill =
      moves.length === indexes.length &&
      moves.every(([, , addedOrRemoved, updated]) => addedOrRemoved.length + updated.length === 0)
    return isStill && hasAllIndexes(parts, type) ? undefined : moves
  }
}

/** Empty if the moves are unknown, or too many. */
function movesIn({ name, definition }: IndexInfo, had: Entries | Error, has: Entries | Error): IndexMoves[] {
  if (has instanceof Error) return [[name, definition, [], []]] // [unfit-keeps-rows]
  if (had instanceof Error) return []
  const isUpdated = (key: string): boolean => {
    const [old, next] = [had.get(key)![1], has.get(key)![1]]
    return !Object.is(old, next) && Buffer.compare(encode(old), encode(next)) !== 0
  }
  const addedOrRemoved = [...had.keys(), ...has.keys()].filter((key) => had.has(key) !== has.has(key))
  const updated = [...has.keys()].filter((key) => had.has(key) && isUpdated(key))
  return addedOrRemoved.length + updated.length > MOST_KEYS
    ? []
    : [[name, definition, addedOrRemoved, updated]]
}

/** False during a deployment that adds or changes an index. Another host then makes rows that this one cannot predict. */
function hasAllIndexes({ mesh, types }: QueryParts, type: string): boolean {
  const own = indexesOf(types.find(type)).map(({ name, definition }) => [name, definition])
  return liveHostsOf(mesh.registry!, type).every((host) =>
    Object.entries(capabilityAt(host, type)?.indexes ?? {}).every((its) =>
      own.some((each) => isDeepStrictEqual(each, its)),
    ),
  )
}
