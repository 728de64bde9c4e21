// The shards' lists of segments. A journal has records of all its host's shards, so 400 shards and 5,000 journals make two
// million entries. Three things keep them cheap:
//
// - In memory, shards share equal segments, so an entry is one pointer.
// - Whatever is derived from the lists is updated by their difference, which is usually one segment. That holds for
//   a new term, too, because decoding reuses the lists that have not changed.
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

/** A segment while the lists are packed. */
interface Numbered {
  readonly segment: Segment
  number: number
  /** What followed it in the last list. Mostly the same does in the next one, which spares a lookup. */
  next: Numbered | undefined
}

function numberedAfter(
  before: Numbered | undefined,
  segment: Segment,
  all: Map<Segment, Numbered>,
): Numbered {
  if (before?.next?.segment === segment) return before.next
  const found = all.get(segment) ?? all.set(segment, { segment, number: 0, next: undefined }).get(segment)!
  if (before) before.next = found
  return found
}

export function packLists(
  lists: readonly (readonly Segment[])[],
  journals: readonly JournalEntry[],
): PackedLists {
  const places = new Map<LogKey, number>(journals.map(({ key }, place) => [key, place]))
  const all = new Map<Segment, Numbered>()
  for (const list of lists)
    list.reduce<Numbered | undefined>((before, segment) => numberedAfter(before, segment, all), undefined)

  const newestOf = new Map(journals.map(({ boot }, place) => [boot, place]))
  const distinct = groupsOf(all.values())
    .map((alike) => {
      const { segment } = alike[0]!
      const place = places.get(segment.journal)
      invariant(place !== undefined, 'no segment is retired')
      return { key: keyOf(segment), alike, place, writer: newestOf.get(journals[place]!.boot)! }
    })
    .sort((a, b) => b.writer - a.writer || b.place - a.place || compareIds(a.key, b.key))
  for (const [number, { alike }] of distinct.entries()) for (const each of alike) each.number = number

  return {
    segments: distinct.map(({ alike, place }) => {
      const { length, dueFrom = null, survey = null } = alike[0]!.segment
      return [place, length, dueFrom, survey]
    }),
    runs: lists.map((list) => runsOf(list, all)),
  }
}

/** Groups those that differ only in their epochs. */
function groupsOf(all: Iterable<Numbered>): readonly (readonly Numbered[])[] {
  return [...Map.groupBy(all, ({ segment }) => segment.order).values()].flatMap((inJournal) =>
    inJournal.every(({ segment }) => isAlike(segment, inJournal[0]!.segment))
      ? [inJournal]
      : [...Map.groupBy(inJournal, ({ segment }) => keyOf(segment)).values()],
  )
}

function runsOf(list: readonly Segment[], all: Map<Segment, Numbered>): readonly number[] {
  const runs: number[] = []
  let [epoch, first, last] = [0, 0, Number.POSITIVE_INFINITY]
  let numbered: Numbered | undefined
  for (const segment of list) {
    numbered = numberedAfter(numbered, segment, all)
    const { number } = numbered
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
  const byEpoch = new Map<number, Map<number, Segment>>()
  const rows = packed.segments.map(([place, length, dueFrom, survey]): Segment => {
    const { key: journal, order } = journals[place]!
    return {
      journal,
      length,
      epoch: 0,
      order,
      ...(dueFrom !== null && { dueFrom }),
      ...(survey && { survey }),
    }
  })
  const make = (number: number, epoch: number, old: Segment | undefined): Segment => {
    if (!(number in rows)) throw new Error('a run names a segment that its snapshot lacks')
    const segment = { ...rows[number]!, epoch }
    return old && isSame(old, segment) ? old : segment
  }
  return packed.runs.map((runs, n) => {
    const old = known[n] ?? []
    const list: Segment[] = []
    for (let at = 0, epoch = 0, first = 0; at < runs.length; at += 3) {
      epoch += runs[at]!
      first += runs[at + 1]!
      const made = byEpoch.get(epoch) ?? byEpoch.set(epoch, new Map()).get(epoch)!
      for (let bits = (runs[at + 2]! << 1) | 1, number = first; bits !== 0; bits >>>= 1, number++)
        if (bits & 1)
          list.push(made.get(number) ?? made.set(number, make(number, epoch, old[list.length])).get(number)!)
    }
    return old.length === list.length && old.every((each, at) => isSame(each, list[at]!)) ? old : list
  })
}

const isAlike = (a: Segment, b: Segment): boolean =>
  a.order === b.order && a.length === b.length && a.dueFrom === b.dueFrom && a.survey === b.survey

const isSame = (a: Segment, b: Segment): boolean =>
  a === b || (a.epoch === b.epoch && a.journal === b.journal && isAlike(a, b))
