// Reads some actors as they were at a moment. The inventory of each journal names the blocks of an actor, and these are read
// backwards, only as far as its last snapshot. Many actors are read together, so that they share the reads of their blocks.
//
// - [missing-log-is-no-absence] An actor is absent only if every journal of its shard was read. A journal that is nowhere
//   fails the whole read, and so does a moment that lacks changes of the type.
// - [prepared-follows-primary] A moment may be in the middle of a commit. A prepared change counts if the primary has the
//   decision at the same moment. The primary cannot have dropped the decision yet, because it keeps that until all participants
//   have applied it.

import { inParallel } from '../../../../checkpoint/archive/in-parallel.ts'
import type { NameBlocks, NameSpan, StoredLog } from '../../../../checkpoint/archive/stored-log.ts'
import { headerOf } from '../../../../checkpoint/records/journal-inventory.ts'
import { blockOf } from '../../../../checkpoint/records/records.ts'
import { asCommitted } from '../../../../checkpoint/records/replay.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { type ActorKey, compareIds, type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import { shardsOfType } from '../../../../mesh/registry/migrations.ts'
import type { JournalEntry, ShardEntry } from '../../../../mesh/registry/types.ts'
import { lacksText } from '../../../api/archive.ts'
import { newestFirst } from '../../../kernel/storage/read/restore.ts'
import { iso, Unrestorable } from '../archive/archive-reader.ts'
import { lengthOf, type Moment } from '../archive/moment.ts'
import type { ReadableJournal } from '../history/journal-copies.ts'
import type { PastParts } from '../parts.ts'
import { lastIn, type PastActor, type PlacedBlock } from './backed-up-actors.ts'

/** Journals that are read at once, to hide the latency of a bucket. */
const AT_ONCE = 8
/** How many frames of a stored log one read fetches, or how many blocks of a live journal. That is a few megabytes. */
const READ_UNITS = 32

/** A batch of actors has about `bytes` of records. The sizes of the actors are not known before, so the first batch is small. */
const BATCH = { first: 16, most: 4096, bytes: 16 * 1024 * 1024 }
/** An actor in this many blocks may fill a batch by itself, so it ends its batch. Otherwise many huge states could meet in one. */
const MANY_BLOCKS = 64

export type PastJournalCopy = Pick<ReadableJournal, 'names' | 'read'> & Partial<Pick<StoredLog, 'frames'>>
/** Finds a copy of the journal with all blocks of the moment. Rejects if there is none [missing-log-is-no-absence]. */
export type FindCopy = (journal: JournalEntry) => Promise<PastJournalCopy>

/** A journal of a moment. It may be retired while it is read, so after a failure `#use` looks for another copy, once. */
class PastJournal {
  readonly #entry: JournalEntry
  readonly #find: FindCopy
  #copy: Promise<PastJournalCopy> | undefined

  constructor(entry: JournalEntry, find: FindCopy) {
    this.#entry = entry
    this.#find = find
  }

  /** Returns a function that fetches the next page of names in `span`. An empty page is the end. */
  pages(span: NameSpan): () => Promise<NameBlocks[]> {
    let { from } = span
    let open:
      | { readonly of: PastJournalCopy; readonly pages: AsyncIterator<readonly NameBlocks[]> }
      | undefined
    const next = async (copy: PastJournalCopy): Promise<NameBlocks[]> => {
      const pages = open?.of === copy ? open.pages : copy.names({ from, to: span.to })
      open = undefined
      let page = await pages.next()
      while (!page.done && page.value.length === 0) page = await pages.next()
      open = { of: copy, pages }
      if (page.done) return []
      from = `${page.value.at(-1)![0]}\0`
      return [...page.value]
    }
    return () => this.#use(next)
  }

  /** Calls `take` for each of the blocks. `blockNumbers` must be ascending. */
  async read(
    blockNumbers: readonly number[],
    take: (blockNumber: number, block: Uint8Array) => unknown,
  ): Promise<void> {
    const frames = await this.#use(async (copy) => copy.frames?.())
    let frame = 0
    const unitOf = (blockNumber: number): number => {
      while (frames !== undefined && frames[frame]![1] <= blockNumber) frame++
      return frames ? frame : blockNumber
    }
    const units = [...Map.groupBy(blockNumbers, unitOf).values()]
    while (units.length > 0) {
      const some = units.splice(0, READ_UNITS).flat()
      for (const [n, block] of (await this.#use((copy) => copy.read(some))).entries())
        await take(some[n]!, block)
    }
  }

  #use<Result>(work: (copy: PastJournalCopy) => Promise<Result>): Promise<Result> {
    this.#copy ??= this.#find(this.#entry)
    const first = this.#copy
    return first.then(work).catch(() => {
      if (this.#copy === first) this.#copy = this.#find(this.#entry)
      return this.#copy!.then(work)
    })
  }
}

/** An actor, and its blocks in each journal. */
export type ActorBlocks = readonly [actor: ActorKey, blocks: ReadonlyMap<PastJournal, readonly number[]>]

/** The names in a span that any of the journals has, in order. */
export async function* namesIn(
  journals: readonly PastJournal[],
  span: NameSpan,
): AsyncGenerator<ActorBlocks, void> {
  let cursors = journals.map((journal) => ({ journal, next: journal.pages(span), rows: [] as NameBlocks[] }))
  for (;;) {
    const empty = cursors.filter(({ rows }) => rows.length === 0)
    await inParallel(empty, AT_ONCE, async (cursor) => Object.assign(cursor, { rows: await cursor.next() }))
    cursors = cursors.filter(({ rows }) => rows.length > 0)
    if (cursors.length === 0) return
    // Up to the name `known`, the pages of all journals are complete, so those names can be merged.
    // biome-ignore lint/complexity/useMathMinMax: names are strings
    const known = cursors.map(({ rows }) => rows.at(-1)![0]).reduce((a, b) => (a < b ? a : b))
    const found = new Map<ActorKey, Map<PastJournal, readonly number[]>>()
    for (const { journal, rows } of cursors)
      for (const [actor, blocks] of rows.splice(0, rows.findLastIndex(([name]) => name <= known) + 1))
        found.set(actor, (found.get(actor) ?? new Map()).set(journal, blocks))
    yield* [...found].sort(([a], [b]) => compareIds(a, b))
  }
}

/** Groups actors into batches that fit into memory. `bytesRead` is the size of all records that their reader has read so far. */
export async function* inBatches(
  all: AsyncIterable<ActorBlocks>,
  bytesRead: () => number,
): AsyncGenerator<readonly ActorBlocks[]> {
  let named: ActorBlocks[] = []
  let size = BATCH.first
  for await (const each of all) {
    const mayBeLarge = each[1].values().reduce((sum, { length }) => sum + length, 0) >= MANY_BLOCKS
    if (named.push(each) < size && !mayBeLarge) continue
    const before = bytesRead()
    yield named
    const fitting = Math.ceil((named.length * BATCH.bytes) / (bytesRead() - before + 1))
    named = []
    size = Math.min(fitting, 4 * size, BATCH.most)
  }
  yield named
}

const spanOf = (actor: ActorKey): NameSpan => ({ from: actor, to: `${actor}\0` })

/** Undefined if the name has no records, and an error if its records cannot be replayed. */
export type PastActorLookup = PastActor | Error | undefined

/** One actor, while its blocks are read. */
interface ActorBeingRead {
  readonly actor: ActorKey
  readonly shard: ShardEntry
  /** The blocks still to fetch, oldest first. `depth` counts the segments from the newest (1) to that of the block. */
  readonly unread: { readonly log: LogKey; readonly blockNumber: number; readonly depth: number }[]
  /** The blocks fetched so far, reduced to the records of this actor. */
  readonly blocks: Map<string, PlacedBlock>
  depth: number
  found: PastActorLookup
}

export class PastActors {
  readonly moment: Moment
  /** The size of all records that were read. */
  bytes = 0
  readonly #parts: PastParts
  readonly #find: FindCopy
  readonly #journals = new Map<LogKey, PastJournal>()

  constructor(parts: PastParts, moment: Moment, find: FindCopy) {
    this.#parts = parts
    this.moment = moment
    this.#find = find
  }

  /** The journals that may have records of a type, or of one of its actors. Throws Unrestorable [missing-log-is-no-absence]. */
  journalsOf(type: string, actor?: ActorKey): readonly PastJournal[] {
    const { registry, at, lacks } = this.moment
    const lack = lacks.find((each) => each.type === type)
    if (lack !== undefined)
      throw new Unrestorable(
        `the restore point ${iso(at)} lacks ${lacksText([lack])}`,
        lack.wholeAt === undefined
          ? 'Choose another time or backup'
          : `Choose ${iso(lack.wholeAt)}, or an earlier time`,
      )
    const shards = actor ? [registry.shards.of(actor)] : shardsOfType(registry, type)
    const keys = new Set(shards.flatMap((shard) => shard?.segments.map(({ journal }) => journal) ?? []))
    return Array.from(keys, (key) => this.#journal(key))
  }

  /** Reads the actors, and applies their prepared changes that were committed. Rejects if a journal cannot be read. */
  async read(named: readonly ActorBlocks[]): Promise<ReadonlyMap<ActorKey, PastActorLookup>> {
    const found = await this.#replay(named)
    const inDoubt = [...found].flatMap(([actor, its]) =>
      its instanceof Error || !its?.taskQueue.prepared ? [] : { actor, its, ...its.taskQueue.prepared },
    )
    const primaries = await this.#replay(await this.locate(inDoubt.map(({ primary }) => primary)))
    for (const { actor, its, primary, attempt } of inDoubt) {
      const decider = primaries.get(primary)
      if (decider instanceof Error)
        found.set(actor, new Error(`it was in a transaction of ${primary}: ${decider.message}`))
      else if (decider?.taskQueue.decisions.some((each) => each.attempt === attempt))
        found.set(actor, asCommitted(its, this.#parts.makeRef)) // [prepared-follows-primary]
    }
    return found
  }

  /** The newest block that the moment has of the actor. */
  lastBlockOf(named: ActorBlocks): Omit<PlacedBlock, 'block'> | undefined {
    return this.#readingOf(named)?.unread.at(-1)
  }

  /** Finds the blocks of `actors`, which may be of any types. */
  async locate(actors: readonly ActorKey[]): Promise<readonly ActorBlocks[]> {
    const locate = async (actor: ActorKey): Promise<readonly ActorBlocks[]> => {
      const { value } = await namesIn(this.journalsOf(typeOfActor(actor), actor), spanOf(actor)).next()
      return value ? [value] : []
    }
    return (await inParallel([...new Set(actors)], AT_ONCE, locate)).flat()
  }

  #journal(key: LogKey): PastJournal {
    if (!this.#journals.has(key))
      this.#journals.set(key, new PastJournal(this.moment.registry.journals.get(key)!, this.#find))
    return this.#journals.get(key)!
  }

  async #replay(named: readonly ActorBlocks[]): Promise<Map<ActorKey, PastActorLookup>> {
    const all = named.flatMap((each) => this.#readingOf(each) ?? [])
    for (let [left, some] = [all, 4]; left.length > 0; some *= 2) {
      await this.#fetch(left, some)
      const unfinished: ActorBeingRead[] = []
      for (const reading of left) if (!(await this.#isReplayed(reading))) unfinished.push(reading)
      left = unfinished
    }
    return new Map(all.map(({ actor, found }) => [actor, found]))
  }

  #readingOf([actor, blocks]: ActorBlocks): ActorBeingRead | undefined {
    const { shards, journals } = this.moment.registry
    const shard = shards.of(actor)
    if (shard === undefined) return undefined
    const segments = newestFirst(shard.segments.filter(({ journal }) => blocks.has(this.#journal(journal))))
    const unread = segments
      .map(({ journal: log, length }, n) =>
        blocks
          .get(this.#journal(log))!
          .filter((blockNumber) => blockNumber < Math.min(length, lengthOf(journals.get(log)!)))
          .map((blockNumber) => ({ log, blockNumber, depth: n + 1 })),
      )
      .reverse()
      .flat()
    return { actor, shard: { ...shard, segments }, unread, blocks: new Map(), depth: 0, found: undefined }
  }

  /** Fetches the newest `some` unread blocks of each actor. */
  async #fetch(readings: readonly ActorBeingRead[], some: number): Promise<void> {
    const wanted = readings.flatMap((reading) => {
      const next = reading.unread.splice(-some)
      reading.depth = next[0]?.depth ?? 0
      return next.map(({ log, blockNumber }) => ({ log, blockNumber, reading }))
    })
    await inParallel([...Map.groupBy(wanted, ({ log }) => log)], AT_ONCE, ([log, its]) => {
      const byBlock = Map.groupBy(its, ({ blockNumber }) => blockNumber)
      return this.#journal(log).read(
        [...byBlock.keys()].sort((a, b) => a - b),
        (blockNumber, whole) => {
          for (const { reading } of byBlock.get(blockNumber)!) {
            const block = blockOf(whole, headerOf(whole).get(reading.actor)!)
            reading.blocks.set(`${log} ${blockNumber}`, { log, blockNumber, block })
            this.bytes += block.length
          }
          return this.#parts.mesh.background.spendAwaited(
            'backup',
            byBlock.get(blockNumber)!.length,
            whole.length,
          )
        },
      )
    })
  }

  /** False if the replay needs older blocks. A broken chain means a loss or an error only when all blocks are read. */
  async #isReplayed(reading: ActorBeingRead): Promise<boolean> {
    const { actor, shard, unread, depth } = reading
    const isAll = unread.length === 0
    const reached = isAll ? shard : { ...shard, segments: shard.segments.slice(0, depth), losses: 0 }
    const blocks = [...reading.blocks.values()].sort((a, b) => a.blockNumber - b.blockNumber)
    await this.#parts.mesh.background.spendAwaited('backup', blocks.length)
    reading.found = await lastIn(blocks, actor, reached, this.#parts).catch(
      (cause: unknown) => new Error(reasonOf(cause), { cause }),
    )
    return isAll || !(reading.found === undefined || reading.found instanceof Error)
  }
}
