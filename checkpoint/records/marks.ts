// The header entries of one journal, by actor. A replica has some hundred thousand of them for as long as the journal is
// open. As objects they would prolong every garbage collection, so they are rows of numbers outside the heap.

import { must } from '../../mesh/invariant.ts'
import type { ActorKey } from '../mesh-types.ts'
import { ABSENCES, type BlockEntry, beginsFragment, type Tags } from './records.ts'

/** A record in a block, or a part of one. */
export interface Mark extends Pick<BlockEntry, 'incarnation' | 'epoch' | 'sequence'>, Tags {
  readonly block: number
  readonly beginsFragment: boolean
  readonly endsRecord: boolean
}

/** A row: the next older row, block, incarnation, epoch, sequence, flags, `wakeAt`, `endedAt`, `tally` (3), `base` (3). */
const COLUMNS = 14
const ROWS_PER_CHUNK = 256
const NONE = -1
const NO_TAGS: Tags = {}

// The bits of the column of flags. The bits above them hold the index in `ABSENCES` plus 1, or 0.
const BEGINS_FRAGMENT = 1
const ENDS_RECORD = 2
const WAITING_WORK = 4
const HALTED = 8
const QUOTES = 16
const ABSENCE_SHIFT = 5

const offsetOf = (row: number): number => (row % ROWS_PER_CHUNK) * COLUMNS
const cell = (chunk: Float64Array, at: number): number => must(chunk[at], 'a cell of a row')
const given = (value: number): number | undefined => (value === NONE ? undefined : value)

export class JournalMarks {
  /** An actor's rows form a ring, which can grow at both ends. Each row points to the next older row, the oldest to the newest. */
  readonly #oldest = new Map<ActorKey, number>()
  readonly #chunks: Float64Array[] = []
  #rows = 0

  /** The actors with marks, in the order in which they were first added. */
  get actors(): Pick<ReadonlyMap<ActorKey, unknown>, 'keys' | 'size'> {
    return this.#oldest
  }

  add(entry: BlockEntry, block: number, end: 'newest' | 'oldest'): void {
    const { actor, incarnation, epoch, sequence, tags } = entry
    const row = this.#rows++
    if (offsetOf(row) === 0) this.#chunks.push(new Float64Array(ROWS_PER_CHUNK * COLUMNS))
    const oldest = this.#oldest.get(actor) ?? row
    const older = oldest === row ? row : this.#olderThan(oldest)
    const [chunk, at] = [this.#chunkOf(row), offsetOf(row)]
    const { wakeAt = NONE, endedAt = NONE } = tags ?? NO_TAGS
    chunk.set([older, block, incarnation, epoch, sequence, flagsOf(entry), wakeAt, endedAt], at)
    chunk.set(tags?.tally ?? [NONE], at + 8)
    chunk.set(tags?.base ?? [NONE], at + 11)
    this.#chunkOf(oldest)[offsetOf(oldest)] = row
    if (oldest === row || end === 'oldest') this.#oldest.set(actor, row)
  }

  /** The marks of `actor` in the blocks below `length` [read-only-committed], newest first. */
  of(actor: ActorKey, length: number): readonly Mark[] {
    const oldest = this.#oldest.get(actor)
    const marks: Mark[] = []
    for (let row = oldest; row !== undefined; row = row === oldest ? undefined : row) {
      row = this.#olderThan(row)
      const mark = markAt(this.#chunkOf(row), offsetOf(row))
      if (mark.block < length) marks.push(mark)
    }
    return marks
  }

  #olderThan(row: number): number {
    return cell(this.#chunkOf(row), offsetOf(row))
  }

  #chunkOf(row: number): Float64Array {
    return must(this.#chunks[Math.floor(row / ROWS_PER_CHUNK)], 'the chunk of a row')
  }
}

const flagsOf = ({ kind, part, parts, tags }: BlockEntry): number =>
  (beginsFragment({ kind, part, tags }) ? BEGINS_FRAGMENT : 0) |
  (part >= parts - 1 ? ENDS_RECORD : 0) |
  (tags?.hasWaitingWork ? WAITING_WORK : 0) |
  (tags?.isHalted ? HALTED : 0) |
  (tags?.hasQuotes ? QUOTES : 0) |
  ((tags?.absence ? ABSENCES.indexOf(tags.absence) + 1 : 0) << ABSENCE_SHIFT)

const tripleAt = (chunk: Float64Array, at: number): readonly [number, number, number] | undefined =>
  chunk[at] === NONE ? undefined : [cell(chunk, at), cell(chunk, at + 1), cell(chunk, at + 2)]

function markAt(chunk: Float64Array, at: number): Mark {
  const flags = cell(chunk, at + 5)
  const absence = flags >> ABSENCE_SHIFT
  return {
    block: cell(chunk, at + 1),
    incarnation: cell(chunk, at + 2),
    epoch: cell(chunk, at + 3),
    sequence: cell(chunk, at + 4),
    beginsFragment: (flags & BEGINS_FRAGMENT) > 0,
    endsRecord: (flags & ENDS_RECORD) > 0,
    hasWaitingWork: (flags & WAITING_WORK) > 0,
    isHalted: (flags & HALTED) > 0,
    hasQuotes: (flags & QUOTES) > 0,
    absence: absence === 0 ? undefined : ABSENCES[absence - 1],
    wakeAt: given(cell(chunk, at + 6)),
    endedAt: given(cell(chunk, at + 7)),
    tally: tripleAt(chunk, at + 8),
    base: tripleAt(chunk, at + 11),
  }
}
