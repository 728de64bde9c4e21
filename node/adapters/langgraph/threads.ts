// Writes and finds the records of threads (actors.ts). It caches no content, so any peer can serve any thread.
//
// To write a checkpoint, it asks which of its chunks the thread lacks, and sends those and the checkpoint in one transaction.
// A value with megabytes of new content needs several. If the caller dies between two, some chunks are there that nothing
// names. No reader sees them, the next attempt uses them, and they go with the thread.
//
// - [chunks-before-their-users] No record is stored before the chunks that it names. So whoever finds a checkpoint can read
//   it, and whoever finds a list of chunks need not ask for those below it.
// - [saver-calls-stand-alone] No call belongs to the method or step in which the graph runs. After a crash, a
//   graph goes on with its next checkpoint, which the mesh must not take for a repeat of the first.
// - [latest-has-no-child] A thread goes on from a checkpoint without a child. LangGraph makes IDs from the clock, so the highest
//   one alone would lose the turns of a server whose clock is behind.

import { Bypass, currentCall, MeshError, type MeshNode } from '../../index.ts'
import {
  type Address,
  type AnyRecord,
  type Begun,
  type CheckpointRecord,
  type ChunkRecord,
  checkpointName,
  chunkName,
  LangGraphRecord,
  LangGraphThread,
  RECORDS_PER_TRANSACTION,
  type RecordState,
  type RunRecord,
  rankedScope,
  scopeOf,
  type TaskRecord,
  threadName,
} from './actors.ts'
import { ChunkSet, childrenOf, type StoredValue } from './chunks.ts'
import type { Conversation } from './known-checkpoints.ts'
import { type RunAttempt, takesInput } from './runs.ts'

/** [saver-calls-stand-alone] */
const outside = <Result>(work: () => Promise<Result>): Promise<Result> =>
  currentCall()?.outside(work) ?? work()

/** Throws in a transaction or a read, whose throw would leave the write in place [node-write-is-refused]. */
const refuseIfUnchanging = (): void => Bypass.checkWrite('a write of LangGraph')

/** With the largest chunks, an answer has 4 MiB. */
const CHUNKS_PER_QUERY = 256
const RECORDS_PER_PAGE = 50
/** As long as a call. By default, a query waits only five seconds for an index that is new. */
const PATIENT = { timeoutMs: 30_000 }

export interface FoundCheckpoint {
  readonly generation: string
  readonly record: CheckpointRecord
}

/** A part that is undefined matches all checkpoints. */
export interface CheckpointSearch {
  readonly thread: string | undefined
  readonly namespace: string | undefined
  readonly id: string | undefined
  readonly before?: string | undefined
}

type ThreadRecord = CheckpointRecord | TaskRecord | RunRecord

export function valuesOf(record: ThreadRecord): StoredValue[] {
  if (record.kind === 'run') return record.result === undefined ? [] : [record.result]
  if (record.kind === 'task') return record.writes.map(({ value }) => value)
  return [record.frame, record.metadata, ...record.channels.map(([, value]) => value)]
}

interface QueuedRecord {
  readonly record: ThreadRecord
  readonly chunks: ChunkSet
  readonly resolve: (stored: Promise<void>) => void
}

/** Whose writes go together. A run with `once` needs no conversation, because its token ends with the thread. */
export type Writer = RunAttempt | Conversation

export class GraphThreads {
  readonly #node: MeshNode
  /** For each writer with a write under way. */
  readonly #waiting = new Map<Writer, QueuedRecord[]>()
  /** The attempts that have stored that their input is taken. */
  readonly #taken = new WeakSet<RunAttempt>()

  constructor(node: MeshNode) {
    this.#node = node
  }

  isWriting(writer: Writer): boolean {
    return this.#waiting.has(writer)
  }

  /** Writes that come while one of their thread is under way go together. Thousands of parallel tasks would time out otherwise. */
  write(record: ThreadRecord, chunks: ChunkSet, writer: Writer): Promise<void> {
    refuseIfUnchanging()
    const isIdle = !this.#waiting.has(writer)
    const queue = this.#waiting.get(writer) ?? []
    this.#waiting.set(writer, queue)
    const written = new Promise<void>((resolve) => queue.push({ record, chunks, resolve }))
    if (isIdle) void this.#drain(record.thread, writer, queue)
    return written
  }

  async begin(thread: string, run: string): Promise<Begun> {
    refuseIfUnchanging()
    return outside(() => this.#thread(thread).begin(thread, run))
  }

  async delete(thread: string): Promise<void> {
    refuseIfUnchanging()
    await outside(() => this.#thread(thread).drop())
    for (let hasMore = true; hasMore;) hasMore = await outside(() => this.#thread(thread).sweep())
  }

  /** The newest come first. `wanted` is how many the caller expects to take. */
  async *find(
    { thread, namespace, id, before }: CheckpointSearch,
    wanted: number,
  ): AsyncGenerator<FoundCheckpoint> {
    if (id !== undefined && before !== undefined && id >= before) return
    const generation = thread === undefined ? undefined : await this.#generation(thread)
    if (thread !== undefined && generation === undefined) return
    const scope = scopeOf(generation, namespace)
    const prefixes = (id === undefined ? [scope, rankedScope(scope)] : [scope]).map((each) => [each] as const)
    const end =
      id === undefined && before !== undefined ? await this.#placeOf(scopeOf(generation), before) : undefined
    const query = {
      prefixes,
      ...(id === undefined ? end !== undefined && { lt: end } : { gte: id, lte: id }),
      reverse: true,
      limit: Math.min(wanted, RECORDS_PER_PAGE),
    }
    for await (const { key, state } of paged((after) =>
      this.#history().page({ ...query, after, states: true }),
    )) {
      const { generation, record } = state
      if (record?.kind !== 'checkpoint' || (namespace !== undefined && record.namespace !== namespace))
        continue
      if (key[1] === (id ?? record.rank ?? record.id)) yield { generation, record }
    }
  }

  /** The text by which the checkpoint with that ID sorts. */
  async #placeOf(scope: string, id: string): Promise<string> {
    const { rows } = await outside(() =>
      this.#history().page({ prefix: [scope, id], limit: 1, states: true }),
    )
    const record = rows[0]?.state.record
    return (record?.kind === 'checkpoint' && record.rank) || id
  }

  /** Goes from child to child, and at a fork to the newest ([latest-has-no-child]). */
  async lastDescendant({ generation, record }: FoundCheckpoint): Promise<FoundCheckpoint> {
    for (const seen = new Set<string>(); !seen.has(record.id);) {
      seen.add(record.id)
      const query = { prefix: [checkpointName(generation, record)] as const, reverse: true, limit: 1 }
      const { rows } = await outside(() => this.#history().page({ ...query, states: true }))
      const child = rows[0]?.state.record
      if (child?.kind === 'checkpoint') record = child
    }
    return { generation, record }
  }

  async tasks(generation: string, checkpoint: Address): Promise<TaskRecord[]> {
    const prefix = [generation, 'task', checkpointName(generation, checkpoint)] as const
    const query = { prefix, limit: RECORDS_PER_PAGE }
    const tasks: TaskRecord[] = []
    for await (const { state } of paged((after) => this.#parts().page({ ...query, after, states: true })))
      if (state.record?.kind === 'task') tasks.push(state.record)
    return tasks
  }

  /**
   * The last read for a checkpoint. Undefined if its thread has been deleted, because the sweep may then have taken a part
   * of what this or an earlier read was to find.
   */
  async chunks(
    { generation, record }: FoundCheckpoint | Begun,
    values: readonly StoredValue[],
  ): Promise<ChunkSet | undefined> {
    const chunks = new ChunkSet()
    await descend(values, async (hashes) => {
      const names = hashes.map((hash) => chunkName(generation, hash))
      const states = await outside(() => this.#node.states(LangGraphRecord, names))
      const found = states.flatMap((state) => (state?.record?.kind === 'chunk' ? [state.record] : []))
      for (const { hash, chunk } of found) chunks.byHash.set(hash, chunk)
      return found.flatMap(({ chunk }) => childrenOf(chunk))
    })
    return generation === (await this.#generation(record.thread)) ? chunks : undefined
  }

  async #drain(thread: string, writer: Writer, queue: QueuedRecord[]): Promise<void> {
    while (queue.length > 0) {
      const group = queue.splice(0)
      const stored = outside(() => this.#store(thread, writer, group)) // [saver-calls-stand-alone]
      for (const { resolve } of group) resolve(stored)
      await Promise.allSettled([stored])
    }
    this.#waiting.delete(writer)
  }

  async #store(thread: string, writer: Writer, group: readonly QueuedRecord[]): Promise<void> {
    const [attempt, conversation] = 'token' in writer ? [writer, undefined] : [undefined, writer]
    const records = group.map(({ record }) => record)
    const chunks = new ChunkSet()
    for (const each of group) for (const [hash, chunk] of each.chunks.byHash) chunks.byHash.set(hash, chunk)
    let generation =
      conversation?.generation ?? (chunks.byHash.size === 0 ? undefined : await this.#generation(thread))
    const missing = await this.#missing(generation, records.flatMap(valuesOf), chunks)
    const inOrder: AnyRecord[] = [...missing, ...records] // [chunks-before-their-users]
    for (const batch of batchesOf(inOrder, RECORDS_PER_TRANSACTION)) {
      const takes = attempt !== undefined && !this.#taken.has(attempt) && takesInput(attempt, batch)
      if (takes) batch.push({ kind: 'run', thread, run: attempt.run, isTaken: true }) // [input-taken-with-its-effect]
      generation = await this.#thread(thread).write(batch, generation, attempt?.token)
      if (generation === undefined && conversation?.generation) throw wasDeleted(thread) // [deleted-thread-stays-deleted]
      if (generation === undefined) return this.#store(thread, writer, group) // The thread was deleted before this conversation.
      if (takes) this.#taken.add(attempt)
    }
    if (conversation) conversation.generation = generation
  }

  async #missing(
    generation: string | undefined,
    values: StoredValue[],
    chunks: ChunkSet,
  ): Promise<ChunkRecord[]> {
    const all = [...chunks.byHash].map(([hash, chunk]): ChunkRecord => ({ kind: 'chunk', hash, chunk }))
    if (generation === undefined) return all
    const missing = new Set<string>()
    await descend(values, async (hashes) => {
      const prefixes = hashes.map((hash) => [generation, 'chunk', chunkName(generation, hash)] as const)
      const { rows } = await this.#parts().counts({ prefixes })
      const absent = hashes.filter((_, n) => !rows[n]?.count)
      for (const hash of absent) missing.add(hash)
      return absent.flatMap((hash) => childrenOf(chunks.get(hash)))
    })
    return all.filter(({ hash }) => missing.has(hash))
  }

  #generation(thread: string): Promise<string | undefined> {
    return outside(() => this.#thread(thread).generation())
  }

  #thread(thread: string) {
    return this.#node.actor(LangGraphThread, threadName(thread))
  }

  #history() {
    return this.#node.index(LangGraphRecord, 'history').with(PATIENT)
  }

  #parts() {
    return this.#node.index(LangGraphRecord, 'parts').with(PATIENT)
  }
}

const wasDeleted = (thread: string): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `this run ends, because its thread "${thread}" was deleted. To begin a new conversation, invoke the graph again`,
  )

/** Goes down the chunks of some values, level by level. `visit` gets hashes, and returns those to go on with. */
async function descend(
  values: readonly StoredValue[],
  visit: (hashes: string[]) => Promise<string[]>,
): Promise<void> {
  let level = values.flatMap(({ hashes }) => hashes)
  while (level.length > 0) {
    const below: string[][] = []
    for (const batch of batchesOf([...new Set(level)], CHUNKS_PER_QUERY)) below.push(await visit(batch))
    level = below.flat()
  }
}

interface RecordRow {
  readonly key: readonly string[]
  readonly state: RecordState
}

interface RecordPage {
  readonly rows: readonly RecordRow[]
  readonly next: string | undefined
}

async function* paged(read: (after: string | undefined) => Promise<RecordPage>): AsyncGenerator<RecordRow> {
  let after: string | undefined
  do {
    const { rows, next } = await outside(() => read(after))
    yield* rows
    after = next
  } while (after !== undefined)
}

function* batchesOf<Item>(items: readonly Item[], size: number): Generator<Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size)
}
