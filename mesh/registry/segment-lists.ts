// The shards' lists of segments. A journal has records of all its host's shards, so 400 shards and 5,000 journals make two
// million entries. Three things keep them cheap:
//
// - In memory, shards share equal segments, so an entry is one pointer.
// - Whatever is derived from the lists is updated by their difference, which is usually one segment.
// - In a snapshot, an entry is about one bit. The distinct segments are written once, without their epochs, and those of
//   one writer in a row. A shard names them in runs. "Epoch 7, from number 120, 0b101" stands for 120, 121 and 123.

import { compareIds, type LogKey } from '../ids.ts'
import { invariant } from '../invariant.ts'
import type { JournalEntry, Segment } from './types.ts'

/** Returns a function that gives one object for all equal segments. */
export function sharing(): (segment: Segment) => Segment {
  const known = new Map<string, Segment>()
  return (segment) => {
    const key = `${segment.epoch} ${keyOf(segment)}`
    return known.get(key) ?? known.set(key, segment).get(key)!
  }
}

/** Leaves out the epoch. */
const keyOf = ({ order, length, dueFrom, survey }: Segment): string =>
  `${order} ${length} ${dueFrom} ${survey}`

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
  const numbers = new Map<Segment, number>()
  for (const list of lists) for (const segment of list) numbers.set(segment, 0)

  const newestOf = new Map(journals.map(({ boot }, place) => [boot, place]))
  const distinct = Array.from(Map.groupBy(numbers.keys(), keyOf), ([key, alike]) => {
    const place = places.get(alike[0]!.journal)
    invariant(place !== undefined, 'no segment is retired')
    return { key, alike, place, writer: newestOf.get(journals[place]!.boot)! }
  }).sort((a, b) => b.writer - a.writer || b.place - a.place || compareIds(a.key, b.key))
  for (const [number, { alike }] of distinct.entries())
    for (const segment of alike) numbers.set(segment, number)

  return {
    segments: distinct.map(({ alike, place }) => {
      const { length, dueFrom = null, survey = null } = alike[0]!
      return [place, length, dueFrom, survey]
    }),
    runs: lists.map((list) => runsOf(list, numbers)),
  }
}

function runsOf(list: readonly Segment[], numbers: ReadonlyMap<Segment, number>): readonly number[] {
  const runs: number[] = []
  let [epoch, first, last] = [0, 0, Number.POSITIVE_INFINITY]
  for (const segment of list) {
    const number = numbers.get(segment)!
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

export function unpackLists(packed: PackedLists, journals: readonly JournalEntry[]): (readonly Segment[])[] {
  const byEpoch = packed.segments.map(() => new Map<number, Segment>())
  const make = (number: number, epoch: number): Segment => {
    const [place, length, dueFrom, survey] = packed.segments[number]!
    const { key: journal, order } = journals[place]!
    const segment = {
      journal,
      length,
      epoch,
      order,
      ...(dueFrom !== null && { dueFrom }),
      ...(survey && { survey }),
    }
    byEpoch[number]!.set(epoch, segment)
    return segment
  }
  return packed.runs.map((runs) => {
    const list: Segment[] = []
    for (let at = 0, epoch = 0, first = 0; at < runs.length; at += 3) {
      epoch += runs[at]!
      first += runs[at + 1]!
      for (let bits = (runs[at + 2]! << 1) | 1, number = first; bits !== 0; bits >>>= 1, number++)
        if (bits & 1) list.push(byEpoch[number]!.get(epoch) ?? make(number, epoch))
    }
    return list
  })
}
