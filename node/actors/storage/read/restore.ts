// Finds an actor's state in the segments of its shard: the newest epoch first, and within an epoch the newest journal
// first. The first segment with a record from its epoch on wins. If there is none, the actor does not exist.

import type { Slicing } from '../../../../checkpoint/records/actor-log.ts'
import type { Trace } from '../../../../checkpoint/records/journal-index.ts'
import type { Keyring } from '../../../../checkpoint/records/keyring.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import { type Replayed, replaying } from '../../../../checkpoint/records/replay.ts'
import { inSlices } from '../../../../checkpoint/records/slices.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { sameClass } from '../../../../mesh/registry/class.ts'
import type { RegistryState, Segment, ShardEntry } from '../../../../mesh/registry/types.ts'
import type { PlacedTrace } from '../index/cold-segment-index.ts'
import type { JournalReader, Traced } from './journal-reader.ts'
import type { Passive } from './passive.ts'

export interface RestoredFrom extends Replayed {
  readonly segment: Segment
}

export interface RestoringServices {
  readonly reader: JournalReader
  readonly makeRef: MakeRef
  readonly slicing: Pick<Slicing, 'pause'>
}

/** The newest records of a name. */
export interface Newest extends Trace {
  readonly segment: Segment
}

export const newestFirst = (segments: readonly Segment[]): readonly Segment[] =>
  segments.toSorted((a, b) => b.epoch - a.epoch || b.order - a.order)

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
    .map(({ key: journal, order }) => ({ journal, order, epoch, length: Number.POSITIVE_INFINITY }))

/** A journal can also have records from earlier and later epochs in which its writer owned the shard. */
export const traceIn = (
  traces: readonly PlacedTrace[],
  { order, epoch, length }: Segment,
): Trace | undefined =>
  // Blocks beyond the segment's length do not count [read-only-committed].
  traces.find((trace) => trace.order === order && trace.epoch >= epoch && trace.blocks.at(-1)! < length)

/** Throws SegmentUnreachable if a segment cannot be read at present. None is passed over. */
export async function newestOf(
  reader: JournalReader,
  actor: ActorKey,
  segments: readonly Segment[],
): Promise<Newest | undefined> {
  const answers: Traced[] = []
  for (const segment of newestFirst(segments)) {
    if (segment.length === 0) continue
    // A replica answers for all its cold segments at once.
    const known = answers.find(({ orders }) => orders.size > 1 && orders.has(segment.order))
    const answer = known ?? (await reader.traces(segment, actor))
    if (known === undefined) answers.push(answer)
    const trace = traceIn(answer.traces, segment)
    if (trace !== undefined) return { ...trace, segment }
  }
  return undefined
}

/** Throws SegmentUnreachable. */
export async function restore(
  { reader, makeRef, slicing }: RestoringServices,
  actor: ActorKey,
  newest: Newest,
  cipher: Keyring | undefined,
): Promise<RestoredFrom> {
  const { segment, incarnation, epoch, sequence } = newest
  const blocks = await reader.read(segment.journal, newest.blocks)
  const restored = await inSlices(
    replaying({ actor, incarnation, epoch }, blocks, makeRef, cipher),
    slicing.pause,
  )
  if (restored?.sequence === sequence) return { ...restored, segment }
  throw new Error(`record ${sequence} of ${actor} is not where the index of ${segment.journal} has it`)
}

/** Reads the state of an actor that was passivated here from its last snapshot, and the deltas since. */
export async function readBack(
  { reader, makeRef, slicing }: RestoringServices,
  key: ActorKey,
  { incarnation, epoch, journal, index, deltas, sequence }: Passive,
  cipher: Keyring | undefined,
): Promise<Replayed> {
  const life = { actor: key, incarnation, epoch }
  const blocks = (
    await Promise.all([reader.readSnapshot(journal, index, life), reader.blocksAt(journal, deltas)])
  ).flat()
  const restored = await inSlices(replaying(life, blocks, makeRef, cipher), slicing.pause)
  if (restored?.sequence === sequence) return restored
  throw new Error(`record ${sequence} of ${key} is not in block ${index} of ${journal}, where it was written`)
}
