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
  tryRead,
  variants,
} from '../../../checkpoint/shapes.ts'
import type { ActorKey, CallerId, LogKey } from '../../../mesh/ids.ts'

/** Questions and answers are two services: each has one listener. */
export const RESTORE_SERVICE = 'restore'
export const RESTORED_SERVICE = 'restored'

/** The records that a state needs; with `sequence`, that state as of this record; with `all`, any record of the actor. */
export type Wanted = ActorLife & { readonly sequence?: number; readonly all?: true }

export type RestoreQuestion =
  /** Which blocks below `length` have what each of these needs? */
  | {
      readonly kind: 'find'
      readonly id: string
      readonly journal: LogKey
      readonly length: number
      readonly wanted: readonly Wanted[]
    }
  /** To the writer of an open journal: how much of it is acknowledged? */
  | { readonly kind: 'length'; readonly id: string; readonly journal: LogKey }
  | ({ readonly kind: 'history'; readonly id: string; readonly journal: LogKey } & HistoryQuestion)
  | {
      readonly kind: 'blocks'
      readonly id: string
      readonly journal: LogKey
      readonly indexes: readonly number[]
    }

/** The blocks with what one actor needs, ascending, or why they can't be told. */
export type Found = readonly number[] | string

export type RestoreAnswer =
  /** In the order of the question. */
  | { readonly kind: 'found'; readonly id: string; readonly found: readonly Found[] }
  /** Proofs of the blocks in the requested order: as many as fit, but at least one. */
  | { readonly kind: 'blocks'; readonly id: string; readonly proofs: readonly Uint8Array[] }
  | { readonly kind: 'length'; readonly id: string; readonly length: number }
  | { readonly kind: 'history'; readonly id: string; readonly lines: readonly HistoryLine[] }
  /** The journal is not here, or not enough of it. */
  | { readonly kind: 'no'; readonly id: string; readonly why: string }

const name = text()
const journal = text<LogKey>()
const life = { actor: text<ActorKey>(), incarnation: count, epoch: count }
const wanted = object<Wanted>({ ...life, sequence: optional(count), all: optional(oneOf(true)) })
const question = variants<RestoreQuestion, 'kind'>('kind', {
  find: { id: name, journal, length: count, wanted: list(wanted) },
  length: { id: name, journal },
  history: {
    id: name,
    journal,
    actor: life.actor,
    incarnation: count,
    length: count,
    before: count,
    limit: count,
  },
  blocks: { id: name, journal, indexes: list(count) },
})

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
const blocks = list(count)
const found: Reader<Found> = (value) => (typeof value === 'string' ? value : blocks(value))
const answer = variants<RestoreAnswer, 'kind'>('kind', {
  found: { id: name, found: list(found) },
  blocks: { id: name, proofs: list(bytes) },
  length: { id: name, length: count },
  history: { id: name, lines: list(line) },
  no: { id: name, why: name },
})

export const readQuestion = (body: unknown): RestoreQuestion | undefined => tryRead(question, body)
export const readAnswer = (body: unknown): RestoreAnswer | undefined => tryRead(answer, body)
