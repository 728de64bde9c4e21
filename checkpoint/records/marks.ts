// The header entries of one journal, by actor. A replica has some hundred thousand of them for as long as the journal is
// open. As objects they would prolong every garbage collection, so they are rows of numbers outside the heap.

import type { ActorKey } from '../mesh-types.ts'
import { ABSENCES, type BlockEntry, beginsLink, type Tags } from './records.ts'

/** A record in a block, or a part of one. */
export interface Mark extends Pick<BlockEntry, 'incarnation' | 'epoch' | 'sequence'>, Tags {
  readonly block: number
  readonly beginsLink: boolean
  readonly endsRecord: boolean
}

const COLUMNS = 14
const ROWS_PER_CHUNK = 256
const NONE = -1

// The bits of one column. The absence is above them.
const BEGINS_LINK = 1
const ENDS_RECORD = 2
const WAITING_WORK = 4
const HALTED = 8
const ABSENCE_SHIFT = 4

const offsetOf = (row: number): number => (row % ROWS_PER_CHUNK) * COLUMNS
const given = (value: number): number | undefined => (value === NONE ? undefined : value)

export class Marks {
  /** An actor's rows form a ring, so it can grow at both ends. Each links to the next older one, the oldest to the newest. */
  readonly #oldest = new Map<ActorKey, number>()
  readonly #chunks: Float64Array[] = []
  #rows = 0

  /** In the order in which they were first added. */
  get actors(): Pick<ReadonlyMap<ActorKey, unknown>, 'keys' | 'size'> {
    return this.#oldest
  }

  add(entry: BlockEntry, block: number, end: 'newest' | 'oldest'): void {
    const { actor, incarnation, epoch, sequence, tags } = entry
    const row = this.#rows++
    if (offsetOf(row) === 0) this.#chunks.push(new Float64Array(ROWS_PER_CHUNK * COLUMNS))
    const oldest = this.#oldest.get(actor) ?? row
    const link = oldest === row ? row : this.#linkOf(oldest)
    const [chunk, at] = [this.#chunkOf(row), offsetOf(row)]
    chunk.set(
      [
        link,
        block,
        incarnation,
        epoch,
        sequence,
        flagsOf(entry),
        tags?.wakeAt ?? NONE,
        tags?.endedAt ?? NONE,
      ],
      at,
    )
    chunk.set(tags?.tally ?? [NONE], at + 8)
    chunk.set(tags?.base ?? [NONE], at + 11)
    this.#chunkOf(oldest)[offsetOf(oldest)] = row
    if (oldest === row || end === 'oldest') this.#oldest.set(actor, row)
  }

  /** Those in the blocks below `length` [read-only-committed], newest first. */
  of(actor: ActorKey, length: number): readonly Mark[] {
    const oldest = this.#oldest.get(actor)
    const marks: Mark[] = []
    for (let row = oldest; row !== undefined; row = row === oldest ? undefined : row) {
      row = this.#linkOf(row)
      const mark = markAt(this.#chunkOf(row), offsetOf(row))
      if (mark.block < length) marks.push(mark)
    }
    return marks
  }

  #linkOf(row: number): number {
    return this.#chunkOf(row)[offsetOf(row)]!
  }

  #chunkOf(row: number): Float64Array {
    return this.#chunks[Math.floor(row / ROWS_PER_CHUNK)]!
  }
}

const flagsOf = ({ kind, part, parts, tags }: BlockEntry): number =>
  (beginsLink({ kind, part, tags }) ? BEGINS_LINK : 0) |
  (part >= parts - 1 ? ENDS_RECORD : 0) |
  (tags?.hasWaitingWork ? WAITING_WORK : 0) |
  (tags?.isHalted ? HALTED : 0) |
  ((tags?.absence ? ABSENCES.indexOf(tags.absence) + 1 : 0) << ABSENCE_SHIFT)

function markAt(chunk: Float64Array, at: number): Mark {
  const flags = chunk[at + 5]!
  const absence = flags >> ABSENCE_SHIFT
  return {
    block: chunk[at + 1]!,
    incarnation: chunk[at + 2]!,
    epoch: chunk[at + 3]!,
    sequence: chunk[at + 4]!,
    beginsLink: (flags & BEGINS_LINK) > 0,
    endsRecord: (flags & ENDS_RECORD) > 0,
    hasWaitingWork: (flags & WAITING_WORK) > 0,
    isHalted: (flags & HALTED) > 0,
    absence: absence === 0 ? undefined : ABSENCES[absence - 1],
    wakeAt: given(chunk[at + 6]!),
    endedAt: given(chunk[at + 7]!),
    tally: chunk[at + 8] === NONE ? undefined : [chunk[at + 8]!, chunk[at + 9]!, chunk[at + 10]!],
    base: chunk[at + 11] === NONE ? undefined : [chunk[at + 11]!, chunk[at + 12]!, chunk[at + 13]!],
  }
}
