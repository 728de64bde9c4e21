// The inventory of the cold segments in this store, on disk: their actors by name, and by the time when they are due. It is
// made from the logs and from nothing else, so a damaged inventory is deleted and made again. A cold segment is identified by
// its ordinal.
//
//     n <name>                     its traces in all cold segments, so one read finds an actor among any number of them
//     j <ordinal> <name>           all blocks of that cold segment with records of the name, and their contents
//     t <ordinal> <time> <name>    it is due then; with the time NEVER: it has work that waits (`hasWaitingWork`)
//     a <ordinal>                  the cold segment's key and length, and whether its rows are complete
//     s <ordinal>                  its summary
//
// - [only-complete-inventory] The rows of a cold segment count only while they are complete. Its `a` row is written before
//   the first of them, and deleted after the last, so the remains of a crash are found.

import type { NameBlocks, NameSpan } from '../../../../checkpoint/archive/stored-log.ts'
import type { ActorKey, LogKey, ShardTally } from '../../../../checkpoint/mesh-types.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import type {
  InventoryTrace,
  JournalInventory,
  NameInJournal,
} from '../../../../checkpoint/records/journal-inventory.ts'
import { type Absence, type Base, NEVER } from '../../../../checkpoint/records/records.ts'
import type { Throttle } from '../../../../checkpoint/records/slices.ts'
import type { SortedTable, TableChange } from '../../../../checkpoint/store/sorted-table.ts'
import { must } from '../../../../mesh/invariant.ts'

/** Names in one write. Preparing it takes some milliseconds. */
const NAMES_PER_WRITE = 256
/** For the throttle: changing the rows of a name costs as much as inventorying this many records in memory. */
const NAME_RECORDS = 8
/** The width of a time in a key. In base 36, it is enough for every safe integer. */
const DIGITS = 11
/** Sorts after every name, because no name is this long. */
const LAST = '\uffff'.repeat(513)
const PRESENT = Uint8Array.of(1)

/** A journal up to a length. */
export interface Extent {
  readonly journal: LogKey
  readonly ordinal: number
  readonly length: number
}

/** A trace in the journal with that ordinal. */
export interface PlacedTrace extends InventoryTrace {
  readonly ordinal: number
}

/** A name with its traces, in each journal the newest first. */
export type NameRow = readonly [actor: ActorKey, traces: readonly PlacedTrace[]]

/** The first `limit` names that begin with `prefix` and come after `after`. */
export interface NameRange {
  readonly prefix: string
  readonly after: string
  readonly limit: number
}

/** The first `limit` names of a span. */
export interface NamePage extends NameSpan {
  readonly limit: number
}

/** An actor that was awake has no `wakeAt`. Its last block's number is its time: long past, and in the order of the calls. */
export type DueActor = readonly [at: number, actor: ActorKey]

/** Sorts before every entry. */
export const FIRST_DUE: DueActor = [0, '' as ActorKey]

/** The number of the block with the newest record of a trace or fragment. */
export const lastBlockOf = ({ blocks }: Pick<InventoryTrace, 'blocks'>): number =>
  must(blocks.at(-1), 'the block of a record')

export const dueOf = (trace: InventoryTrace): number => trace.wakeAt ?? lastBlockOf(trace)

/** The times under which an actor is listed. */
export const timesOf = (trace: InventoryTrace): readonly number[] => [
  ...(dueOf(trace) === NEVER ? [] : [dueOf(trace)]),
  ...(trace.hasWaitingWork ? [NEVER] : []),
]

/** The shards that have records in a journal, each with its last tallies there. */
export type SegmentSummary = readonly (readonly [shard: ActorKey, tallies: readonly ShardTally[]])[]

export type NameContents = readonly [actor: ActorKey, contents: NameInJournal]

type NameLine = readonly [blocks: readonly number[], contents: NameInJournal]

type TraceLine = [
  ordinal: number,
  incarnation: number,
  epoch: number,
  sequence: number,
  blocks: readonly number[],
  wakeAt: number | null,
  absence: Absence | null,
  endedAt: number | null,
  hasWaitingWork: boolean,
  isHalted: boolean,
  base: Base | null,
]

const digits = (number: number): string => number.toString(36).padStart(DIGITS, '0')
const within = (family: 'j' | 't', ordinal: number): string => `${family}${ordinal.toString(36)} `

/** The lowest text that the range includes. */
export const startOf = ({ prefix, after }: NameRange): string => (after < prefix ? prefix : `${after}\0`)

export class ColdSegmentInventory {
  readonly #table: SortedTable
  readonly #throttle: Throttle

  constructor(table: SortedTable, throttle: Throttle) {
    this.#table = table
    this.#throttle = throttle
  }

  /** Every cold segment with rows here. */
  async list(): Promise<readonly (Extent & { readonly isComplete: boolean })[]> {
    const rows = await this.#table.range('a', 'b', Number.POSITIVE_INFINITY)
    return rows.map(([, value]) => decode(value) as Extent & { isComplete: boolean })
  }

  /** `inventory` must have read all of the cold segment. Only one cold segment may be added or removed at a time. */
  async add(extent: Extent, inventory: JournalInventory, summary: SegmentSummary): Promise<void> {
    const { ordinal, length } = extent
    const names = [...inventory.actors()]
    await this.#table.write([extentRow(extent, false)]) // [only-complete-inventory]
    for (let from = 0; from < names.length; from += NAMES_PER_WRITE) {
      const changes: TableChange[] = []
      for (const [actor, others] of await this.find(names.slice(from, from + NAMES_PER_WRITE))) {
        await this.#throttle(NAME_RECORDS)
        const traces = inventory.traces(actor, length)
        changes.push(nameRow(actor, [...others, ...traces.map((trace) => ({ ...trace, ordinal }))]))
        changes.push([
          within('j', ordinal) + actor,
          encode([inventory.blocks(actor, length), inventory.contents(actor, length)] satisfies NameLine),
        ])
        for (const at of traces.flatMap(timesOf))
          changes.push([within('t', ordinal) + digits(at) + actor, PRESENT])
      }
      await this.#table.write(changes)
    }
    await this.#table.write([[`s${ordinal}`, encode(summary)], extentRow(extent, true)])
  }

  async remove(extent: Extent): Promise<void> {
    const { ordinal } = extent
    await this.#table.write([extentRow(extent, false)]) // [only-complete-inventory]
    for (let after = ''; ;) {
      const page = await this.namesIn(ordinal, { prefix: '', after, limit: NAMES_PER_WRITE })
      const names = page.map(([name]) => name)
      const last = names.at(-1)
      if (last === undefined) return this.#table.write([[`s${ordinal}`], [`a${ordinal}`]])
      const changes: TableChange[] = []
      for (const [actor, traces] of await this.find(names)) {
        await this.#throttle(NAME_RECORDS)
        const others = traces.filter((trace) => trace.ordinal !== ordinal)
        changes.push(nameRow(actor, others), [within('j', ordinal) + actor])
        for (const trace of traces)
          if (trace.ordinal === ordinal)
            for (const at of timesOf(trace)) changes.push([within('t', ordinal) + digits(at) + actor])
      }
      await this.#table.write(changes)
      after = last
    }
  }

  async find(actors: readonly ActorKey[]): Promise<readonly NameRow[]> {
    const values = await this.#table.get(actors.map((actor) => `n${actor}`))
    return actors.map((actor, n) => [actor, tracesIn(values[n])])
  }

  async range(range: NameRange): Promise<readonly NameRow[]> {
    const rows = await this.#table.range(`n${startOf(range)}`, `n${range.prefix}${LAST}`, range.limit)
    return rows.map(([key, value]) => [key.slice(1) as ActorKey, tracesIn(value)])
  }

  async namesIn(ordinal: number, range: NameRange): Promise<readonly NameContents[]> {
    const start = within('j', ordinal)
    const rows = await this.#table.range(start + startOf(range), start + range.prefix + LAST, range.limit)
    return rows.map(([key, value]) => [key.slice(start.length) as ActorKey, (decode(value) as NameLine)[1]])
  }

  async places(ordinal: number, { from, to, limit }: NamePage): Promise<readonly NameBlocks[]> {
    const start = within('j', ordinal)
    const rows = await this.#table.range(start + from, start + to, limit)
    return rows.map(([key, value]) => [key.slice(start.length) as ActorKey, (decode(value) as NameLine)[0]])
  }

  async due(ordinal: number, [at, actor]: DueActor, limit: number): Promise<readonly DueActor[]> {
    const start = within('t', ordinal)
    const rows = await this.#table.range(`${start}${digits(at)}${actor}\0`, start + LAST, limit)
    const name = start.length + DIGITS
    return rows.map(([key]) => [
      Number.parseInt(key.slice(start.length, name), 36),
      key.slice(name) as ActorKey,
    ])
  }

  async summary(ordinal: number): Promise<SegmentSummary> {
    const [value] = await this.#table.get([`s${ordinal}`])
    // An empty summary would let every shard drop the cold segment.
    if (value === undefined) throw new Error(`cold segment ${ordinal} has no summary`)
    return decode(value) as SegmentSummary
  }
}

const extentRow = ({ journal, ordinal, length }: Extent, isComplete: boolean): TableChange => [
  `a${ordinal}`,
  encode({ journal, ordinal, length, isComplete }),
]

function nameRow(actor: ActorKey, traces: readonly PlacedTrace[]): TableChange {
  const lines = traces.map(
    (trace): TraceLine => [
      trace.ordinal,
      trace.incarnation,
      trace.epoch,
      trace.sequence,
      trace.blocks,
      trace.wakeAt ?? null,
      trace.absence ?? null,
      trace.endedAt ?? null,
      trace.hasWaitingWork ?? false,
      trace.isHalted ?? false,
      trace.base ?? null,
    ],
  )
  return lines.length === 0 ? [`n${actor}`] : [`n${actor}`, encode(lines)]
}

const tracesIn = (value: Uint8Array | undefined): readonly PlacedTrace[] =>
  value === undefined ? [] : (decode(value) as TraceLine[]).map(traceOf)

function traceOf([ordinal, incarnation, epoch, sequence, blocks, ...tags]: TraceLine): PlacedTrace {
  const [wakeAt, absence, endedAt, hasWaitingWork, isHalted, base] = tags
  return {
    ordinal,
    incarnation,
    epoch,
    sequence,
    blocks,
    wakeAt: wakeAt ?? undefined,
    ...(absence && { absence, endedAt: endedAt ?? undefined }),
    ...(hasWaitingWork && { hasWaitingWork }),
    ...(isHalted && { isHalted }),
    ...(base && { base }),
  }
}
