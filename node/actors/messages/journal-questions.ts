// Questions about the journals in a peer's store, and their answers. A peer asks them when it restores an actor.

import type { HistoryLine, HistoryQuestion } from '../../../checkpoint/records/history.ts'
import type { ActorLife } from '../../../checkpoint/records/journal-index.ts'
import type { FoldedChange } from '../../../checkpoint/records/records.ts'
import {
  anything,
  bytes,
  count,
  list,
  nullable,
  object,
  oneOf,
  optional,
  type Reader,
  text,
} from '../../../checkpoint/shapes.ts'
import type { ActorKey, CallerId, LogKey } from '../../../mesh/ids.ts'
import { question } from '../../driver/mesh-handle.ts'

/** The records that a state needs; with `sequence`, that state as of this record; with `all`, any record of the actor. */
export type Wanted = ActorLife & { readonly sequence?: number; readonly all?: true }

/** The blocks with what one actor needs, ascending, or why they can't be told. */
export type Found = readonly number[] | string

const name = text()
const journal = text<LogKey>()
const identity = { actor: text<ActorKey>(), incarnation: count }
const indexes = list(count)
const wanted = object<Wanted>({
  ...identity,
  epoch: count,
  sequence: optional(count),
  all: optional(oneOf(true)),
})
const found: Reader<Found> = (value) => (typeof value === 'string' ? value : indexes(value))
const caller = nullable(text<CallerId>())
const change: Reader<FoldedChange> = (value) => {
  const [sequence, method, by] = list(anything, 3)(value)
  return [count(sequence), name(method), caller(by)]
}
const line = object<HistoryLine>({
  sequence: count,
  epoch: count,
  kind: oneOf('snapshot', 'delta', 'release'),
  at: count,
  bytes: count,
  method: name,
  caller,
  folded: list(change),
})

/** Which blocks below `length` have what each of these needs? Answered in the order of the question. */
export const FIND = question(
  'find',
  object<{ journal: LogKey; length: number; wanted: readonly Wanted[] }>({
    journal,
    length: count,
    wanted: list(wanted),
  }),
  list(found),
)

/** Proofs of these blocks, in their order: as many as fit, but at least one. */
export const BLOCKS = question(
  'blocks',
  object<{ journal: LogKey; indexes: readonly number[] }>({ journal, indexes }),
  list(bytes),
)

/** To the writer of an open journal: how much of it is acknowledged? */
export const LENGTH = question('length', journal, count)

export const HISTORY = question(
  'history',
  object<HistoryQuestion & { journal: LogKey }>({
    ...identity,
    journal,
    length: count,
    before: count,
    limit: count,
  }),
  list(line),
)
