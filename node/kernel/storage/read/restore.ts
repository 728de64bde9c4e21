// Finds an actor's state in the segments of its shard: the newest epoch first, and within an epoch the newest journal
// first. The first segment with a record from its epoch on wins. If there is none, the actor does not exist.
// From there, each fragment of its chain names the one before (checkpoint/records/fragments.ts).
//
// - [broken-chain-needs-loss] Records whose base is gone are passed over only if the shard has had an accepted loss. Then
//   the actor has its newest complete state. Otherwise it is unreadable, and never silently older.

import { type ChainFragment, fragmentsOf } from '../../../../checkpoint/records/fragments.ts'
import { headerOf, type InventoryTrace } from '../../../../checkpoint/records/journal-inventory.ts'
import type { ActorIdentity } from '../../../../checkpoint/records/records.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import { type ReplayedActor, replaying, restating } from '../../../../checkpoint/records/replay.ts'
import type { Slicing } from '../../../../checkpoint/records/slices.ts'
import { inSlices } from '../../../../checkpoint/records/slices.ts'
import { weightOf } from '../../../../checkpoint/records/weight.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { must } from '../../../../mesh/invariant.ts'
import { sameClass } from '../../../../mesh/registry/class.ts'
import type { RegistryState, Segment, ShardEntry } from '../../../../mesh/registry/types.ts'
import type { PlacedTrace } from '../inventory/cold-segment-inventory.ts'
import type { TraceRows } from '../inventory/journal-requests.ts'
import { type HeavyStates, type StateLoad, weightOfActor } from './heavy-states.ts'
import { type JournalReader, type NameTraces, setOf } from './journal-reader.ts'

/** Restating this many bytes blocks the event loop for tens of milliseconds. Beyond it, a snapshot is made, in slices. */
const MOST_RESTATED_BYTES = 16 * 1024 * 1024

export interface RestoredFrom extends ReplayedActor {
  readonly segment: Segment
}

export interface RestoringServices {
  readonly reader: JournalReader
  readonly makeRef: MakeRef
  readonly slicing: Pick<Slicing, 'pause'>
  /** Left out by readers that drop the state at once, and bound their loads themselves. */
  readonly heavy?: HeavyStates
  /** For a scan that may well be repeated: its records are cached, as long as they push out no others. */
  readonly fillsCache?: boolean
}

/** The newest records of a name. */
export interface NewestRecords extends InventoryTrace, ChainFragment {
  readonly segment: Segment
}

export const newestFirst = (segments: readonly Segment[]): readonly Segment[] =>
  segments.toSorted((a, b) => b.epoch - a.epoch || b.ordinal - a.ordinal)

/** The journals that the shard's owner is still writing, in the form of segments without an end. */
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

/** Blocks beyond a segment's length do not count [read-only-committed]. Nor does a trace without blocks, from a faulty peer. */
export const endsWithin = ({ blocks }: InventoryTrace, length: number): boolean =>
  (blocks.at(-1) ?? length) < length

/** The name's trace in that segment. The journal can also have records from other epochs in which its writer owned the shard. */
export const traceIn = (
  traces: readonly PlacedTrace[],
  { ordinal, epoch, length }: Segment,
): InventoryTrace | undefined =>
  traces.find((trace) => trace.ordinal === ordinal && trace.epoch >= epoch && endsWithin(trace, length))

/** Returns undefined, without a promise, if an earlier answer shows that the segment lacks the name. Most of thousands do. */
type TracesIn = (segment: Segment) => Promise<readonly PlacedTrace[]> | undefined

function tracesOf(reader: JournalReader, actor: ActorKey): TracesIn {
  // A replica answers for all its cold segments at once.
  const answers: NameTraces[] = []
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

/** Finds the name's newest records. Throws SegmentUnreachable rather than skip a segment, which could give an old state. */
export async function newestOf(
  reader: JournalReader,
  actor: ActorKey,
  segments: readonly Segment[],
  { losses }: Pick<ShardEntry, 'losses'>,
): Promise<NewestRecords | undefined> {
  const tracesIn = tracesOf(reader, actor)
  for (const segment of newestFirst(segments)) {
    const traces = tracesIn(segment)
    const trace = traces && traceIn(await traces, segment)
    if (trace === undefined) continue
    const before = trace.base && (await fragmentBefore(trace, segments, tracesIn))
    if (before !== undefined || trace.base === undefined)
      return { ...trace, journal: segment.journal, before, segment }
    if (!losses) throw brokenChain(actor, trace.sequence) // [broken-chain-needs-loss]
  }
  return undefined
}

/**
 * Like {@link newestOf} for many names of one shard, with one request for each segment. Leaves out the names that need more: those
 * whose chain has several fragments, and those that may be in an unreadable block.
 */
export async function newestOfMany(
  reader: JournalReader,
  actors: readonly ActorKey[],
  segments: readonly Segment[],
): Promise<ReadonlyMap<ActorKey, NewestRecords | undefined>> {
  const found = new Map<ActorKey, NewestRecords | undefined>()
  const left = new Set(actors)
  const answers: TraceRows[] = []
  for (const segment of newestFirst(segments)) {
    if (segment.length === 0 || left.size === 0) continue
    // A replica answers for all its cold segments at once.
    const known = answers.find(({ ordinals }) => setOf(ordinals).has(segment.ordinal))
    const answer = known ?? (await reader.tracesOfMany(segment, [...left]))
    if (known === undefined && answer.ordinals.length > 1) answers.push(answer)
    const unanswered = new Set(known ? [] : left)
    for (const [actor, traces] of answer.rows) {
      unanswered.delete(actor)
      const trace = traceIn(traces, segment)
      if (trace && left.delete(actor) && !trace.base)
        found.set(actor, { ...trace, journal: segment.journal, before: undefined, segment })
    }
    for (const actor of unanswered) left.delete(actor)
  }
  for (const actor of left) found.set(actor, undefined)
  return found
}

export const brokenChain = (actor: ActorKey, sequence: number): Error =>
  new Error(`record ${sequence} of ${actor} builds on records that no segment of its shard has`)

/** The fragment on which `next` builds, with all fragments before it. Undefined if a part of that chain is gone. */
async function fragmentBefore(
  next: InventoryTrace,
  segments: readonly Segment[],
  tracesIn: TracesIn,
): Promise<ChainFragment | undefined> {
  const [ordinal, epoch, sequence] = must(next.base, 'the base of a trace')
  const hasBase = (trace: PlacedTrace): boolean =>
    trace.ordinal === ordinal &&
    trace.incarnation === next.incarnation &&
    trace.epoch === epoch &&
    (trace.base?.[2] ?? 0) < sequence &&
    sequence <= trace.sequence
  for (const segment of segments.filter((each) => each.ordinal === ordinal)) {
    const trace = (await tracesIn(segment))?.find(hasBase)
    if (trace === undefined || !endsWithin(trace, segment.length)) continue
    const before = trace.base && (await fragmentBefore(trace, segments, tracesIn))
    if (trace.base && before === undefined) return undefined
    return { journal: segment.journal, epoch, sequence, blocks: trace.blocks, before }
  }
  return undefined
}

/** Reads the state at the end of a chain. With `isScan`, the records are not cached. Throws SegmentUnreachable. */
export async function restore(
  { reader, makeRef, slicing, heavy, fillsCache }: RestoringServices,
  actor: ActorKey,
  last: ChainFragment & Pick<ActorIdentity, 'incarnation'>,
  isScan = false,
  keepsWaiting?: StateLoad<unknown>['keepsWaiting'],
): Promise<ReplayedActor> {
  const { journal, incarnation, epoch, sequence } = last
  const cached = reader.records.get(actor, last)
  const decode = async (blocks: readonly Uint8Array[]): Promise<ReplayedActor> => {
    const restored = await inSlices(replaying({ actor, incarnation, epoch }, blocks, makeRef), slicing.pause)
    if (restored?.sequence !== sequence)
      throw new Error(`record ${sequence} of ${actor} is not where it should be in ${journal}`)
    const isKept = !isScan || (fillsCache && reader.records.hasRoom)
    if (cached === undefined && isKept) reader.records.read(actor, last, blocks)
    return restored
  }
  if (cached !== undefined) return decode(cached)
  const fragments = fragmentsOf(last)
  const read = (): Promise<Uint8Array[]> => reader.read(fragments, isScan)
  if (heavy === undefined) return decode(await read())
  return heavy.load({
    blocks: fragments.reduce((sum, { blocks }) => sum + blocks.length, 0),
    read,
    bytesIn: (blocks) =>
      blocks
        .flatMap((block) => headerOf(block).get(actor) ?? [])
        .reduce((sum, { length }) => sum + length, 0),
    decode,
    weigh(restored) {
      const weighed = Object.assign(restored, { weight: weightOf(restored.state) })
      // Only an activation reads the sections of modules, and it then notes the actor's whole weight.
      return restored.taskQueue.sections.hasUnread ? weighed.weight : weightOfActor(weighed)
    },
    keepsWaiting,
  })
}

/** Reads the deltas of a chain that follow its fragment `kept`. Undefined if they are too large to restate. */
export async function deltasAfter(
  { reader, slicing }: Omit<RestoringServices, 'makeRef'>,
  identity: ActorIdentity,
  last: ChainFragment,
  kept: ChainFragment,
) {
  const blocks = await reader.read(fragmentsOf(last, kept))
  const range = { after: kept.sequence, upTo: last.sequence }
  const work = restating({ ...identity, epoch: last.epoch }, blocks, range)
  const read = await inSlices(work, slicing.pause)
  if (read.hasQuotes) return undefined // Restated deltas would carry the answers in old trails past an erasure.
  return read.deltas.reduce((sum, [, text]) => sum + text.length, 0) > MOST_RESTATED_BYTES ? undefined : read
}
