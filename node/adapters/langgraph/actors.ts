// The actors that keep the threads of LangGraph. A longer conversation has more of them, but no larger ones.
//
//   LangGraphThread    { generation }     one for each thread; every change is a transaction of it
//   LangGraphRecord    a checkpoint       its values name chunks (chunks.ts)
//                      a task's writes    the same; they can arrive before their checkpoint
//                      a chunk
//                      a run              whether it has taken its input, and its result (runs.ts)
//
// A thread gets a random generation with its first write, and its records are named and indexed by that. `deleteThread` may
// have to delete a million records, which no transaction can. So it drops the generation, which hides all of them at once,
// and then sweeps them away. A new conversation under the same ID has another generation, and is out of the sweep's reach.
//
// - [chunks-of-one-generation] A write that relies on stored chunks is refused if their generation has been dropped.
// - [sweep-outlives-caller] The change that drops a generation also sets the alarm that deletes its records.
// - [newest-attempt-writes] An attempt at a run can write only until anybody else begins or writes. So a host that was replaced
//   stores nothing after its successor has looked, and a run goes on only from its own checkpoint.

import { Actor, type ActorClass, index, MeshError } from '../../index.ts'
import { type Chunk, hashOf, type StoredValue } from './chunks.ts'

/** Few enough for the five seconds of a transaction on a busy machine. */
export const RECORDS_PER_TRANSACTION = 32
/** The caller of `deleteThread` sweeps, too. The alarm leaves it this much time for each turn. */
const SWEEP_AFTER_MS = 200
/** A record is written once, and read without waking it. */
const RECORD_IDLE_MS = 1000

export interface Address {
  readonly thread: string
  readonly namespace: string
  readonly id: string
}

export interface CheckpointRecord extends Address {
  readonly kind: 'checkpoint'
  readonly parent: string | undefined
  /** It sorts by this text instead of its ID [later-checkpoint-ranks-higher]. */
  readonly rank?: string
  /** The checkpoint without the values of its channels. */
  readonly frame: StoredValue
  readonly metadata: StoredValue
  readonly channels: readonly (readonly [name: string, value: StoredValue])[]
}

export interface Write {
  /** The position among the task's writes. Errors, interrupts and the like each have a negative one. */
  readonly slot: number
  readonly path: string
  readonly channel: string
  readonly value: StoredValue
}

export interface TaskRecord extends Address {
  readonly kind: 'task'
  readonly task: string
  readonly writes: readonly Write[]
}

export interface ChunkRecord {
  readonly kind: 'chunk'
  readonly hash: string
  readonly chunk: Chunk
}

export interface RunRecord {
  readonly kind: 'run'
  readonly thread: string
  readonly run: string
  readonly isTaken: boolean
  readonly result?: StoredValue
}

export type AnyRecord = CheckpointRecord | TaskRecord | ChunkRecord | RunRecord

export interface RecordState {
  generation: string
  record: AnyRecord | null
}

// Names and keys are hashes, because IDs and namespaces can be long, and names are not erased at once.
export const threadName = (thread: string): string => hashOf([thread])
export const chunkName = (generation: string, hash: string): string => hashOf([generation, hash])
export const checkpointName = (generation: string, { namespace, id }: Address): string =>
  hashOf([generation, namespace, id])

function nameOf(generation: string, record: AnyRecord): string {
  if (record.kind === 'chunk') return chunkName(generation, record.hash)
  if (record.kind === 'run') return hashOf([generation, record.run])
  if (record.kind === 'checkpoint') return checkpointName(generation, record)
  return hashOf([generation, record.namespace, record.id, record.task])
}

/** What a list of checkpoints is about: all threads, one, or one of its namespaces. */
export function scopeOf(generation?: string, namespace?: string): string {
  if (generation === undefined) return ''
  return namespace === undefined ? generation : hashOf([generation, namespace])
}

/** The scope in which the checkpoints of `scope` that have a rank are listed by that. */
export const rankedScope = (scope: string): string => `${scope}~`

export class LangGraphRecord extends Actor<RecordState> {
  static readonly actorName = 'LangGraphRecord'
  static readonly options = { idleMs: RECORD_IDLE_MS }
  static readonly indexes = {
    /** All records of a generation. Those of tasks are under the name of their checkpoint. */
    parts: index(
      ({ generation, record }: RecordState, name) =>
        record && {
          key: [generation, record.kind, record.kind === 'task' ? checkpointName(generation, record) : name],
        },
    ),
    /** The IDs of checkpoints sort by time. Each is in its three scopes, and under the name of its parent. */
    history: index(({ generation, record }: RecordState) => {
      if (record?.kind !== 'checkpoint') return undefined
      const { id, namespace, rank, parent = id } = record
      const scopes = [scopeOf(), scopeOf(generation), scopeOf(generation, namespace)]
      const ranked =
        rank === undefined ? [] : scopes.map((scope) => ({ key: [rankedScope(scope), rank] as const }))
      if (parent !== id) scopes.push(checkpointName(generation, { ...record, id: parent }))
      return [...scopes.map((scope) => ({ key: [scope, id] as const })), ...ranked]
    }),
  }
  override state: RecordState = { generation: '', record: null }

  store(generation: string, record: AnyRecord): void {
    const earlier = this.state.record?.kind === 'task' ? this.state.record.writes : []
    this.state.generation = generation
    this.state.record =
      record.kind === 'task' ? { ...record, writes: merged(earlier, record.writes) } : record
  }

  /** Returns the record of that run, which is `fresh` at its first attempt. */
  begin(generation: string, fresh: RunRecord): RunRecord {
    if (this.state.record?.kind === 'run') return this.state.record
    this.store(generation, fresh)
    return fresh
  }

  discard(): void {
    this.context.deleteSelf()
  }
}

/** LangGraph's rule for a task that writes again: its first results count, but its last error or interrupt. */
function merged(earlier: readonly Write[], later: readonly Write[]): Write[] {
  const bySlot = new Map(earlier.map((write) => [write.slot, write]))
  for (const write of later) if (write.slot < 0 || !bySlot.has(write.slot)) bySlot.set(write.slot, write)
  return [...bySlot.values()]
}

interface ThreadState {
  generation: string | undefined
  /** The generations that still have records to delete. */
  dropped: string[]
  /** The attempt that may write [newest-attempt-writes]. */
  writer?: { run: string; token: string }
}

export interface Begun {
  readonly generation: string
  readonly record: RunRecord
  readonly token: string
}

export class LangGraphThread extends Actor<ThreadState> {
  static readonly actorName = 'LangGraphThread'
  static readonly options = {
    methods: {
      generation: { read: true },
      begin: { transaction: true },
      write: { transaction: true },
      sweep: { transaction: true },
    },
    retry: { attempts: Number.POSITIVE_INFINITY },
  }
  override state: ThreadState = { generation: undefined, dropped: [] }

  generation(): string | undefined {
    return this.state.generation
  }

  /** Begins an attempt, unless the run has its result. Throws BAD_STATE_CHANGE if another run has overtaken it. */
  async begin(thread: string, run: string): Promise<Begun> {
    this.state.generation ??= this.context.randomUUID()
    const { generation } = this.state
    const fresh: RunRecord = { kind: 'run', thread, run, isTaken: false }
    const record = await this.#record(nameOf(generation, fresh)).begin(generation, fresh)
    const token = this.context.randomUUID()
    if (record.result === undefined) {
      if (record.isTaken && this.state.writer?.run !== run)
        throw new MeshError(
          'BAD_STATE_CHANGE',
          `the thread "${thread}" has the input of this run, but another run has overtaken it before its end. Read the thread with getState, and ask again with a new call if an answer is missing`,
        )
      this.state.writer = { run, token }
    }
    return { generation, record, token }
  }

  /** Returns the generation that has the records now, or undefined if it refuses them ([chunks-of-one-generation]). */
  async write(
    records: readonly AnyRecord[],
    reliesOn: string | undefined,
    token?: string,
  ): Promise<string | undefined> {
    // [newest-attempt-writes]
    if (token === undefined) delete this.state.writer
    else if (token !== this.state.writer?.token)
      throw new MeshError(
        'BAD_STATE_CHANGE',
        'this run ends, because its thread was deleted or changed by another. Make all runs of a thread in one actor, where they take turns',
      )
    if (reliesOn !== undefined && reliesOn !== this.state.generation) return void this.#planSweep() // Leaves no empty thread.
    this.state.generation ??= this.context.randomUUID()
    const { generation } = this.state
    await Promise.all(
      records.map((record) => this.#record(nameOf(generation, record)).store(generation, record)),
    )
    return generation
  }

  drop(): void {
    if (this.state.generation !== undefined) this.state.dropped.push(this.state.generation)
    this.state.generation = undefined
    delete this.state.writer
    this.#planSweep() // [sweep-outlives-caller]
  }

  /** Deletes some records, and says whether more are left. As a transaction, it finds the rows of all earlier writes. */
  async sweep(): Promise<boolean> {
    const [generation] = this.state.dropped
    if (generation !== undefined) {
      const parts = this.context.index(LangGraphRecord, 'parts')
      const { rows, next } = await parts.page({ prefix: [generation], limit: RECORDS_PER_TRANSACTION })
      await Promise.all(rows.map(({ name }) => this.#record(name).discard()))
      if (next === undefined) this.state.dropped.shift()
    }
    this.#planSweep()
    return this.state.dropped.length > 0
  }

  #planSweep(): void {
    if (this.state.dropped.length > 0) this.schedule.with({ id: 'sweep' }).after(SWEEP_AFTER_MS, this.sweep)
    else if (this.state.generation === undefined) this.context.deleteSelf()
  }

  #record(name: string) {
    return this.context.actor(LangGraphRecord, name)
  }
}

/** The actor classes of `MeshSaver`. Add them to those of your app: `actors: { ...langGraphActors, Cart }`. */
export const langGraphActors: Readonly<Record<'LangGraphThread' | 'LangGraphRecord', ActorClass>> = {
  LangGraphThread,
  LangGraphRecord,
}
