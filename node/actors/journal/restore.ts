// Finds an actor's state at a new home. It tries the actor's sources: the newest epoch first, and within an epoch the
// newest journal first. The first source with a record from its epoch on wins. If there is none, the actor never
// wrote anything, and begins with its arguments.

import type { Slicing } from '../../../checkpoint/records/actor-log.ts'
import type { PlacedTrace } from '../../../checkpoint/records/archive-index.ts'
import type { Trace } from '../../../checkpoint/records/journal-index.ts'
import type { Keyring } from '../../../checkpoint/records/keyring.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { type Replayed, replaying } from '../../../checkpoint/records/replay.ts'
import { inSlices } from '../../../checkpoint/records/slices.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { sameClass } from '../../../mesh/registry/class.ts'
import type { RegistryState, ShardEntry, Source } from '../../../mesh/registry/types.ts'
import type { JournalReader, Traced } from './journal-reader.ts'
import type { Passive } from './passive.ts'

export interface RestoredFrom extends Replayed {
  readonly source: Source
}

export interface RestoringServices {
  readonly reader: JournalReader
  readonly makeRef: MakeRef
  readonly slicing: Pick<Slicing, 'pause'>
}

/** The newest records of a name. */
export interface Newest extends Trace {
  readonly source: Source
}

export const newestFirst = (sources: readonly Source[]): readonly Source[] =>
  sources.toSorted((a, b) => b.epoch - a.epoch || b.order - a.order)

/** The journals that the home of a shard is writing, as if they had ended. */
export const openSources = (
  { journals }: RegistryState,
  { home, epoch, options }: ShardEntry,
): readonly Source[] =>
  [...journals.values()]
    .filter(
      (journal) =>
        journal.boot === home && journal.status.kind === 'open' && sameClass(journal.class, options.class),
    )
    .map(({ key: journal, order }) => ({ journal, order, epoch, length: Number.POSITIVE_INFINITY }))

/** A journal can also have records from an earlier stay at its host, which are outdated, and from a later one. */
export const traceIn = (
  traces: readonly PlacedTrace[],
  { order, epoch, length }: Source,
): Trace | undefined =>
  // Blocks beyond the source's length do not count (guarantees R10).
  traces.find((trace) => trace.order === order && trace.epoch >= epoch && trace.blocks.at(-1)! < length)

/** Throws SourceUnreachable if a source cannot be read at present. None is passed over. */
export async function newestOf(
  reader: JournalReader,
  actor: ActorKey,
  sources: readonly Source[],
): Promise<Newest | undefined> {
  const answers: Traced[] = []
  for (const source of newestFirst(sources)) {
    if (source.length === 0) continue
    // The answer about one archive has all others of its keeper, too.
    const known = answers.find(({ orders }) => orders.size > 1 && orders.has(source.order))
    const answer = known ?? (await reader.traces(source, actor))
    if (known === undefined) answers.push(answer)
    const trace = traceIn(answer.traces, source)
    if (trace !== undefined) return { ...trace, source }
  }
  return undefined
}

/** Throws SourceUnreachable. */
export async function restore(
  { reader, makeRef, slicing }: RestoringServices,
  actor: ActorKey,
  newest: Newest,
  cipher: Keyring | undefined,
): Promise<RestoredFrom> {
  const { source, incarnation, epoch, sequence } = newest
  const blocks = await reader.read(source.journal, newest.blocks)
  const restored = await inSlices(
    replaying({ actor, incarnation, epoch }, blocks, makeRef, cipher),
    slicing.pause,
  )
  if (restored?.sequence === sequence) return { ...restored, source }
  throw new Error(`record ${sequence} of ${actor} is not where the index of ${source.journal} has it`)
}

/** Reads the state of an actor that was passivated here from this store's own copy. */
export async function readBack(
  { reader, makeRef, slicing }: RestoringServices,
  key: ActorKey,
  { incarnation, epoch, journal, index, sequence }: Passive,
  cipher: Keyring | undefined,
): Promise<Replayed> {
  const life = { actor: key, incarnation, epoch }
  const blocks = await reader.readSnapshot(journal, index, life)
  const restored = await inSlices(replaying(life, blocks, makeRef, cipher), slicing.pause)
  if (restored?.sequence === sequence) return restored
  throw new Error(`record ${sequence} of ${key} is not in block ${index} of ${journal}, where it was written`)
}
