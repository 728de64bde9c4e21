// Requests about the journals in a peer's store, and their answers. A peer sends them when it restores an actor.

import type { NameBlocks } from '../../../../checkpoint/archive/stored-log.ts'
import { absence, base } from '../../../../checkpoint/records/records.ts'
import {
  bytes,
  count,
  flag,
  list,
  nullable,
  object,
  optional,
  text,
  tuple,
} from '../../../../checkpoint/shapes.ts'
import type { ActorKey, LogKey } from '../../../../mesh/ids.ts'
import { requestType } from '../../../driver/mesh-handle.ts'
import type {
  DueActor,
  Extent,
  NameContents,
  NamePage,
  NameRange,
  NameRow,
  PlacedTrace,
  SegmentSummary,
} from './cold-segment-inventory.ts'

/** The traces of some names in the journals with these ordinals. Traces in others do not count. */
export interface TraceRows {
  readonly ordinals: readonly number[]
  readonly rows: readonly NameRow[]
}

const name = text()
const journal = text<LogKey>()
const blockNumbers = list(count)
const actor = text<ActorKey>()
const extent = { journal, ordinal: count, length: count }
const trace = object<PlacedTrace>({
  ordinal: count,
  incarnation: count,
  epoch: count,
  sequence: count,
  blocks: blockNumbers,
  wakeAt: optional(count),
  hasWaitingWork: optional(flag),
  isHalted: optional(flag),
  absence: optional(absence),
  endedAt: optional(count),
  base: optional(base),
})
const rows = object<TraceRows>({ ordinals: list(count), rows: list(tuple<NameRow>(actor, list(trace))) })
const inRange = object<Extent & NameRange>({ ...extent, prefix: name, after: name, limit: count })
const due = tuple<DueActor>(count, actor)

// The requests to a peer's inventories, which storage/inventory/inventories.ts explains. Callers may know which actors exist.
export const TRACES = requestType(
  'traces',
  object<Extent & { actors: readonly ActorKey[] }>({ ...extent, actors: list(actor) }),
  rows,
)
/** With the length 0, an open journal is read as far as the peer has it. */
export const RANGE = requestType('range', inRange, rows)
export const NAMES = requestType(
  'names',
  inRange,
  list(tuple<NameContents>(actor, tuple(nullable(count), nullable(count), optional(flag)))),
)
export const PLACES = requestType(
  'places',
  object<Extent & NamePage>({ ...extent, from: name, to: name, limit: count }),
  list(tuple<NameBlocks>(actor, blockNumbers)),
)
export const SUMMARY = requestType(
  'summary',
  object<Extent & { lastSwitch?: number }>({ ...extent, lastSwitch: optional(count) }),
  list(tuple<SegmentSummary[number]>(actor, list(tuple(count, count, count)))),
)
export const DUE = requestType(
  'due',
  object<Extent & { after: DueActor; limit: number }>({ ...extent, after: due, limit: count }),
  list(due),
)

/** Proofs of these blocks, in their order: as many as fit, but at least one. */
export const BLOCKS = requestType(
  'blocks',
  object<{ journal: LogKey; blockNumbers: readonly number[] }>({ journal, blockNumbers }),
  list(bytes),
)

/** Asks the writer of an open journal how many of its blocks are acknowledged. */
export const LENGTH = requestType('length', journal, count)
