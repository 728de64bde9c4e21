// Finds an actor's state in the segments of its shard: the newest epoch first, and within an epoch the newest journal
// first. The first segment with a record from its epoch on wins. If there is none, the actor does not exist.
// From there, each link of its chain names the one before (checkpoint/records/links.ts).
//
// - [broken-chain-needs-loss] Records whose base is gone are passed over only if the shard has had an accepted loss. Then
//   the actor has its newest complete state. Otherwise it is unreadable, and never silently older.

import type { Trace } from '../../../../checkpoint/records/journal-inventory.ts'
import { type Link, linksOf } from '../../../../checkpoint/records/links.ts'
import type { ActorIdentity } from '../../../../checkpoint/records/records.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import { type Replayed, replaying, restating } from '../../../../checkpoint/records/replay.ts'
import type { Slicing } from '../../../../checkpoint/records/slices.ts'
import { inSlices } from '../../../../checkpoint/records/slices.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { sameClass } from '../../../../mesh/registry/class.ts'
import type { RegistryState, Segment, ShardEntry } from '../../../../mesh/registry/types.ts'
import type { PlacedTrace } from '../inventory/cold-segment-inventory.ts'
import type { JournalReader, Traced } from './journal-reader.ts'

/** Deltas are restated in one step, which takes some tens of milliseconds for this much. A snapshot is made in slices. */
const MOST_RESTATED_BYTES = 16 * 1024 * 1024

export interface RestoredFrom extends Replayed {
  readonly segment: Segment
}

export interface RestoringServices {
  readonly reader: JournalReader
  readonly makeRef: MakeRef
  readonly slicing: Pick<Slicing, 'pause'>
}

/** The newest records of a name. */
export interface Newest extends Trace, Link {
  readonly segment: Segment
}

export const newestFirst = (segments: readonly Segment[]): readonly Segment[] =>
  segments.toSorted((a, b) => b.epoch - a.epoch || b.ordinal - a.ordinal)

/** The journals that the owner of a shard is writing, as if they had ended. */
export const openSegments = (
  { journals }: RegistryState,
  { owner, epoch, options }: ShardEntry,
): readonly Segment[] =>
  journals
    .recent()
    .filter(
      (journal) =>
        journal.boot === owner && journal.status.kind === 'open' && sameClass(journal.class, options.class),
    )
    .map(({ key: journal, ordinal }) => ({ journal, ordinal, epoch, length: Number.POSITIVE_INFINITY }))

/** A journal can also have records from earlier and later epochs in which its writer owned the shard. */
export const traceIn = (
  traces: readonly PlacedTrace[],
  { ordinal, epoch, length }: Segment,
): Trace | undefined =>
  // Blocks beyond the segment's length do not count [read-only-committed].
  traces.find((trace) => trace.ordinal === ordinal && trace.epoch >= epoch && trace.blocks.at(-1)! < length)

/** Returns undefined at once if the segment is known to have nothing of the name, as all but a few of thousands are. */
type TracesIn = (segment: Segment) => Promise<readonly PlacedTrace[]> | undefined

function tracesOf(reader: JournalReader, actor: ActorKey): TracesIn {
  // A replica answers for all its cold segments at once.
  const answers: Traced[] = []
  const ask = async (segment: Segment): Promise<readonly PlacedTrace[]> => {
    const answer = await reader.traces(segment, actor)
    if (answer.ordinals.size > 1) answers.push(answer)
    return answer.traces
  }
  return (segment) => {
    const { ordinal, length } = segment
    if (length === 0) return undefined
    for (const { ordinals, traces } of answers)
      if (ordinals.has(ordinal))
        return traces.some((trace) => trace.ordinal === ordinal) ? Promise.resolve(traces) : undefined
    return ask(segment)
  }
}

/** Whether any of the segments has a record of the name, even one without its base. Throws SegmentUnreachable. */
export async function hasRecords(
  reader: JournalReader,
  actor: ActorKey,
  segments: readonly Segment[],
): Promise<boolean> {
  const tracesIn = tracesOf(reader, actor)
  for (const segment of segments) {
    const traces = tracesIn(segment)
    if (traces && traceIn(await traces, segment)) return true
  }
  return false
}

/** Throws SegmentUnreachable if a segment cannot be read at present. None is passed over. */
export async function newestOf(
  reader: JournalReader,
  actor: ActorKey,
  segments: readonly Segment[],
  { losses }: Pick<ShardEntry, 'losses'>,
): Promise<Newest | undefined> {
  const tracesIn = tracesOf(reader, actor)
  for (const segment of newestFirst(segments)) {
    const traces = tracesIn(segment)
    const trace = traces && traceIn(await traces, segment)
    if (trace === undefined) continue
    const before = trace.base && (await linkBefore(trace, segments, tracesIn))
    if (before !== undefined || trace.base === undefined)
      return { ...trace, journal: segment.journal, before, segment }
    if (!losses) throw brokenChain(actor, trace.sequence) // [broken-chain-needs-loss]
  }
  return undefined
}

export const brokenChain = (actor: ActorKey, sequence: number): Error =>
  new Error(`record ${sequence} of ${actor} builds on records that no segment of its shard has`)

/** The chain up to the base of a trace. Undefined if a part of it is gone. */
async function linkBefore(
  next: Trace,
  segments: readonly Segment[],
  tracesIn: TracesIn,
): Promise<Link | undefined> {
  const [ordinal, epoch, sequence] = next.base!
  const hasBase = (trace: PlacedTrace): boolean =>
    trace.ordinal === ordinal &&
    trace.incarnation === next.incarnation &&
    trace.epoch === epoch &&
    (trace.base?.[2] ?? 0) < sequence &&
    sequence <= trace.sequence
  for (const segment of segments.filter((each) => each.ordinal === ordinal)) {
    const trace = (await tracesIn(segment))?.find(hasBase)
    if (trace === undefined || trace.blocks.at(-1)! >= segment.length) continue // [read-only-committed]
    const before = trace.base && (await linkBefore(trace, segments, tracesIn))
    if (trace.base && before === undefined) return undefined
    return { journal: segment.journal, epoch, sequence, blocks: trace.blocks, before }
  }
  return undefined
}

/** Reads the state at the end of a chain. `isScan`: it is one of many, and not worth caching. Throws SegmentUnreachable. */
export async function restore(
  { reader, makeRef, slicing }: RestoringServices,
  actor: ActorKey,
  last: Link & Pick<ActorIdentity, 'incarnation'>,
  isScan = false,
): Promise<Replayed> {
  const { journal, incarnation, epoch, sequence } = last
  const cached = reader.records.get(actor, last)
  const blocks = cached ?? (await reader.read(linksOf(last)))
  const restored = await inSlices(replaying({ actor, incarnation, epoch }, blocks, makeRef), slicing.pause)
  if (restored?.sequence !== sequence)
    throw new Error(`record ${sequence} of ${actor} is not where it should be in ${journal}`)
  if (cached === undefined && !isScan) reader.records.read(actor, last, blocks)
  return restored
}

/** Reads the deltas of a chain that follow its link `kept`. Undefined if they are too large to restate. */
export async function deltasAfter(
  { reader, slicing }: Omit<RestoringServices, 'makeRef'>,
  identity: ActorIdentity,
  last: Link,
  kept: Link,
) {
  const blocks = await reader.read(linksOf(last, kept))
  const range = { after: kept.sequence, upTo: last.sequence }
  const read = (await inSlices(restating({ ...identity, epoch: last.epoch }, blocks, range), slicing.pause))!
  return read.deltas.reduce((sum, [, text]) => sum + text.length, 0) > MOST_RESTATED_BYTES ? undefined : read
}
