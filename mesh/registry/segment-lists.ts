// The shards' lists of segments. A journal has records of all its host's shards, so 400 shards and 5,000 journals make two
// million entries. Three things keep them cheap:
//
// - In memory, shards share equal segments, so an entry is one pointer.
// - Whatever is derived from the lists is updated by their difference, which is usually one segment. That holds for
//   a new term, too, because decoding reuses the lists that have not changed.
// - In a snapshot, an entry is about one bit. The distinct segments are written once, without their epochs, and those of
//   one writer in a row. A shard names them in runs. "Epoch 7, from number 120, 0b101" stands for 120, 121 and 123.

import type { LogKey } from '../ids.ts'
import { invariant } from '../invariant.ts'
import type { JournalEntry, Segment } from './types.ts'

/** Returns a function that gives one object for all equal segments. */
export function sharing(): (segment: Segment) => Segment {
  const known = new Map<string, Segment>()
  return (segment) => {
    const key = `${segment.epoch} ${segment.ordinal} ${segment.length} ${segment.dueFrom} ${segment.survey}`
    return known.get(key) ?? known.set(key, segment).get(key)!
  }
}

/** What lies between the common beginning and the common end of two lists. A segment can be in both parts. */
export function difference(
  before: readonly Segment[],
  after: readonly Segment[],
): { readonly removed: readonly Segment[]; readonly added: readonly Segment[] } {
  const most = Math.min(before.length, after.length)
  let [start, end] = [before === after ? most : 0, 0]
  while (start < most && before[start] === after[start]) start++
  while (start + end < most && before[before.length - 1 - end] === after[after.length - 1 - end]) end++
  return { removed: before.slice(start, before.length - end), added: after.slice(start, after.length - end) }
}

/** Adds to a reference count, and deletes it at 0. */
export function addCount<Key>(counts: Map<Key, number>, key: Key, by: number): void {
  const count = (counts.get(key) ?? 0) + by
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}

/** So that a bitmap is a small integer. */
const RUN_BITS = 30

type SegmentRow = readonly [
  journal: number,
  length: number,
  dueFrom: number | null,
  survey: Segment['survey'] | null,
]

export interface PackedLists {
  readonly segments: readonly SegmentRow[]
  /** Three numbers for each run: its epoch and its first segment, both relative to the run before, and its bitmap. */
  readonly runs: readonly (readonly number[])[]
}

export function packLists(
  lists: readonly (readonly Segment[])[],
  journals: readonly JournalEntry[],
): PackedLists {
  const places = new Map<LogKey, number>(journals.map(({ key }, place) => [key, place]))
  const byOrdinal = new Map<number, { readonly segment: Segment; readonly place: number; number: number }[]>()
  const rowOf = (segment: Segment) => {
    const rows = byOrdinal.get(segment.ordinal) ?? byOrdinal.set(segment.ordinal, []).get(segment.ordinal)!
    for (const row of rows) if (isAlike(row.segment, segment)) return row
    const place = places.get(segment.journal)
    invariant(place !== undefined, 'no segment is retired')
    rows.push({ segment, place, number: 0 })
    return rows.at(-1)!
  }
  const listed = lists.map((list) => list.map(rowOf))

  const newestOf = new Map(journals.map(({ boot }, place) => [boot, place]))
  const writers = journals.map(({ boot }) => newestOf.get(boot)!)
  const rows = [...byOrdinal.values()]
    .flat()
    .sort((a, b) => writers[b.place]! - writers[a.place]! || b.place - a.place)
  for (const [number, row] of rows.entries()) row.number = number

  return {
    segments: rows.map(({ place, segment: { length, dueFrom = null, survey = null } }) => [
      place,
      length,
      dueFrom,
      survey,
    ]),
    runs: lists.map((list, n) => runsOf(list, listed[n]!)),
  }
}

function runsOf(list: readonly Segment[], rows: readonly { readonly number: number }[]): readonly number[] {
  const runs: number[] = []
  let [epoch, first, last] = [0, 0, Number.POSITIVE_INFINITY]
  for (let at = 0; at < list.length; at++) {
    const segment = list[at]!
    const { number } = rows[at]!
    if (segment.epoch === epoch && number > last && number - first <= RUN_BITS)
      runs[runs.length - 1]! |= 1 << (number - first - 1)
    else {
      runs.push(segment.epoch - epoch, number - first, 0)
      epoch = segment.epoch
      first = number
    }
    last = number
  }
  return runs
}

/** Where a list equals its counterpart in `known`, that is returned. */
export function unpackLists(
  packed: PackedLists,
  journals: readonly JournalEntry[],
  known: readonly (readonly Segment[] | undefined)[] = [],
): (readonly Segment[])[] {
  const rows = packed.segments.map(([place, length, dueFrom, survey]) => {
    const { key: journal, ordinal } = journals[place]!
    return {
      journal,
      length,
      epoch: 0,
      ordinal,
      ...(dueFrom !== null && { dueFrom }),
      ...(survey && { survey }),
    }
  })
  const byEpoch = rows.map(() => new Map<number, Segment>())
  const segmentOf = (number: number, epoch: number, old: Segment | undefined): Segment => {
    const row = rows[number]
    if (row === undefined) throw new Error('a run names a segment that its snapshot lacks')
    if (old?.epoch === epoch && isAlike(old, row) && old.journal === row.journal) {
      row.journal = old.journal // The very same string compares faster next time.
      return old
    }
    const made = byEpoch[number]!
    return made.get(epoch) ?? made.set(epoch, { ...row, epoch }).get(epoch)!
  }
  return packed.runs.map((runs, n) => {
    const old = known[n] ?? []
    const list: Segment[] = []
    for (let at = 0, epoch = 0, first = 0; at < runs.length; at += 3) {
      epoch += runs[at]!
      first += runs[at + 1]!
      for (let bits = (runs[at + 2]! << 1) | 1, number = first; bits !== 0; bits >>>= 1, number++)
        if (bits & 1) list.push(segmentOf(number, epoch, old[list.length]))
    }
    return old.length === list.length && old.every((each, at) => each === list[at]) ? old : list
  })
}

/** Equal but for their epochs. Within one registry, the ordinal stands for the journal. */
const isAlike = (a: Segment, b: Segment): boolean =>
  a.ordinal === b.ordinal && a.length === b.length && a.dueFrom === b.dueFrom && a.survey === b.survey
