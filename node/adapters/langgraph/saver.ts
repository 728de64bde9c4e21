// Translates between LangGraph's checkpoints and the records of threads.ts. Only this file and runs.ts know LangGraph.

import { isDeepStrictEqual } from 'node:util'
import {
  BaseCheckpointSaver,
  type ChannelVersions,
  type Checkpoint,
  type CheckpointListOptions,
  type CheckpointMetadata,
  type CheckpointPendingWrite,
  type CheckpointTuple,
  compareWritesSortKeys,
  getCheckpointId,
  maxChannelVersion,
  type PendingWrite,
  type SerializerProtocol,
  TASKS,
  WRITES_IDX_MAP,
} from '@langchain/langgraph-checkpoint'
import { MeshError, type MeshNode } from '../../index.ts'
import type { Address, TaskRecord } from './actors.ts'
import { ChunkSet, type StoredValue } from './chunks.ts'
import { type KnownCheckpoint, KnownCheckpoints, rankAfter } from './known-checkpoints.ts'
import {
  attemptOn,
  type GraphMethod,
  isUsedAnswer,
  type OnceOptions,
  type RunStore,
  refuseRepeatableWrite,
  runOnce,
} from './runs.ts'
import { type CheckpointSearch, type FoundCheckpoint, GraphThreads, valuesOf } from './threads.ts'

type GraphConfig = CheckpointTuple['config']

const SPECIAL_SLOTS = new Map(Object.entries(WRITES_IDX_MAP))
/** In checkpoints of an earlier format, the sends are among the writes of the parent. */
const FORMAT_WITH_SENDS = 4

/**
 * A checkpointer for LangGraph.js that keeps its threads in the mesh: `builder.compile({ checkpointer: new MeshSaver(node) })`.
 * The hosts need `langGraphActors`, and `node` needs the role `host`. `serde` replaces LangGraph's serializer.
 */
export class MeshSaver extends BaseCheckpointSaver {
  readonly #threads: GraphThreads
  readonly #known = new KnownCheckpoints()

  constructor(node: MeshNode, serde?: SerializerProtocol) {
    super(serde)
    if (typeof node?.leave !== 'function')
      throw new MeshError(
        'BAD_INPUT',
        'MeshSaver needs a node, also inside an actor: write new MeshSaver(await createNode(…))',
      )
    this.#threads = new GraphThreads(node)
  }

  /**
   * For a graph that runs in a method: `saver.once(graph).invoke(input, config)`. If the method runs again, the run goes on
   * from its last checkpoint, or gives its stored result. Rejects with BAD_STATE_CHANGE if another run has overtaken it, and with
   * BAD_INPUT if the graph has static breakpoints, or the call makes a second run of that `name` on the thread.
   */
  once<Graph extends Record<'invoke', unknown>>(
    graph: Graph,
    options: OnceOptions = {},
  ): Pick<Graph, GraphMethod & keyof Graph> {
    const store: RunStore = {
      threadOf,
      begin: async (thread, run) => {
        const begun = await this.#threads.begin(thread, run)
        const { isTaken, result } = begun.record
        if (result === undefined) return { token: begun.token, isTaken }
        const chunks = await this.#threads.chunks(begun, [result])
        // Without its chunks, the thread has been deleted, and the run is a new one.
        return chunks ? { result: await this.#load(result, chunks) } : store.begin(thread, run)
      },
      finish: async (attempt, outputs) => {
        const { thread, run } = attempt
        const chunks = new ChunkSet()
        const result = await this.#dump(outputs, chunks)
        await this.#threads.write({ kind: 'run', thread, run, isTaken: true, result }, chunks, attempt)
      },
    }
    return runOnce(store, graph, options) as Pick<Graph, GraphMethod & keyof Graph>
  }

  /** The checkpoint with the `checkpoint_id`, or else the latest one. */
  async getTuple(config: GraphConfig): Promise<CheckpointTuple | undefined> {
    const { thread, namespace = '', id } = searchOf(config)
    if (thread === undefined) return undefined
    for await (const newest of this.#threads.find({ thread, namespace, id }, 1)) {
      const found = id === undefined ? await this.#threads.lastDescendant(newest) : newest
      const { generation, record } = found
      const { conversation: known } = this.#known.get(record) ?? {}
      const conversation = known?.generation === generation ? known : { generation }
      this.#known.set(record, {
        conversation,
        rank: record.rank,
        isNewest: id === undefined && record === newest.record,
      })
      return this.#tuple(found)
    }
    // A new conversation may begin. But behind a write of the last one, LangGraph may have queued more checkpoints.
    const last = this.#known.get({ thread, id: '' })?.conversation
    if (namespace === '' && last && !this.#threads.isWriting(last)) this.#known.forgetLast(thread)
    return undefined
  }

  /** The newest come first. Without a `thread_id`, it lists those of all threads. */
  async *list(config: GraphConfig, options: CheckpointListOptions = {}): AsyncGenerator<CheckpointTuple> {
    let left = options.limit ?? Number.POSITIVE_INFINITY
    if (left <= 0) return
    const filter = Object.entries(options.filter ?? {})
    const search = { ...searchOf(config), before: searchOf(options.before ?? {}).id }
    for await (const found of this.#threads.find(
      search,
      filter.length > 0 ? Number.POSITIVE_INFINITY : left,
    )) {
      if (filter.length > 0 && !(await this.#matches(found, filter))) continue
      const tuple = await this.#tuple(found)
      if (tuple === undefined) continue
      yield tuple
      if (--left <= 0) return
    }
  }

  /** Stores the whole checkpoint, or nothing that a reader sees. */
  async put(
    config: GraphConfig,
    checkpoint: Checkpoint,
    metadata: CheckpointMetadata,
    newVersions: ChannelVersions,
  ): Promise<GraphConfig> {
    refuseRepeatableWrite()
    const address = addressOf(config, checkpoint.id)
    const parent = searchOf(config).id
    const placing = this.#place(address, parent, metadata)
    // An unchanged channel comes from an earlier checkpoint, so a first one has none. We take the value as it is given:
    // its version does not identify it, because two forks count the same versions.
    const isFirst = parent === undefined && metadata.source !== 'fork'
    const values = Object.entries(checkpoint.channel_values).filter(
      ([name]) => !isFirst || Object.hasOwn(newVersions, name),
    )
    const chunks = new ChunkSet()
    const [{ conversation, rank }, frame, stored, channels] = await Promise.all([
      placing,
      this.#dump({ ...checkpoint, channel_values: {} }, chunks),
      this.#dump(metadata, chunks),
      Promise.all(values.map(async ([name, value]) => [name, await this.#dump(value, chunks)] as const)),
    ])
    await this.#threads.write(
      { kind: 'checkpoint', ...address, parent, ...(rank && { rank }), frame, metadata: stored, channels },
      chunks,
      attemptOn(address.thread) ?? conversation,
    )
    return configOf(address)
  }

  /** Finds the conversation of a new checkpoint, and its rank. The first checkpoint of a subgraph follows one of the graph above, which may come later. */
  async #place(
    address: Address,
    parent: string | undefined,
    { parents = {} }: CheckpointMetadata,
  ): Promise<KnownCheckpoint> {
    const known = (id: string | undefined) => (id ? this.#known.get({ ...address, id }) : undefined)
    const before = known(parent)
    const same = known(address.id)
    const above = Object.values(parents)
    const conversation =
      (before ?? above.map(known).find(Boolean))?.conversation ??
      (above.length > 0 ? this.#known.conversationOf(address) : { generation: undefined })
    if (same?.conversation === conversation) return same
    const wasNewest = before?.isNewest
    if (before) before.isNewest = false
    this.#known.set(address, { conversation, isNewest: false }) // The writes of its tasks may come at once.
    const newest = before && (wasNewest ? (before.rank ?? parent) : await this.#newestIn(address))
    const placed = { conversation, rank: newest && rankAfter(newest, address.id), isNewest: true }
    this.#known.set(address, placed)
    return placed
  }

  async #newestIn({ thread, namespace }: Address): Promise<string | undefined> {
    for await (const { record } of this.#threads.find({ thread, namespace, id: undefined }, 1))
      return record.rank ?? record.id
    return undefined
  }

  /** Stores all these writes of a task, or none. */
  async putWrites(config: GraphConfig, writes: PendingWrite[], taskId: string, taskPath = ''): Promise<void> {
    refuseRepeatableWrite()
    const address = addressOf(config, searchOf(config).id)
    const chunks = new ChunkSet()
    const stored = await Promise.all(
      writes.map(async ([channel, value], position) => ({
        slot: SPECIAL_SLOTS.get(channel) ?? position,
        path: taskPath,
        channel,
        value: await this.#dump(value, chunks),
      })),
    )
    await this.#threads.write(
      { kind: 'task', ...address, task: taskId, writes: stored },
      chunks,
      attemptOn(address.thread) ?? this.#known.conversationOf(address),
    )
  }

  /** Hides the whole thread at once, and resolves when its actors are deleted. If this process dies, the mesh finishes that. */
  async deleteThread(threadId: string): Promise<void> {
    await this.#threads.delete(threadOf(threadId))
  }

  async #matches(found: FoundCheckpoint, filter: readonly [string, unknown][]): Promise<boolean> {
    const stored = found.record.metadata
    const chunks = stored.hashes.length === 0 ? new ChunkSet() : await this.#threads.chunks(found, [stored])
    if (chunks === undefined) return false
    const metadata = await this.#load(stored, chunks)
    return filter.every(([key, value]) => isDeepStrictEqual(metadata[key], value))
  }

  /** Undefined if its thread has been deleted. */
  async #tuple(found: FoundCheckpoint): Promise<CheckpointTuple | undefined> {
    const { generation, record } = found
    const tasks = await this.#threads.tasks(generation, record)
    const chunks = await this.#threads.chunks(found, [record, ...tasks].flatMap(valuesOf))
    if (chunks === undefined) return undefined
    const checkpoint: Checkpoint = await this.#load(record.frame, chunks)
    checkpoint.channel_values = Object.fromEntries(
      await Promise.all(
        record.channels.map(async ([name, value]) => [name, await this.#load(value, chunks)]),
      ),
    )
    const parent = record.parent === undefined ? undefined : { ...record, id: record.parent }
    if (parent !== undefined && checkpoint.v < FORMAT_WITH_SENDS) {
      const sends = await this.#sends(found, parent)
      if (sends === undefined) return undefined
      const versions = Object.values(checkpoint.channel_versions)
      checkpoint.channel_values[TASKS] = sends
      checkpoint.channel_versions[TASKS] = versions.length === 0 ? 1 : maxChannelVersion(...versions)
    }
    return {
      config: configOf(record),
      checkpoint,
      metadata: await this.#load(record.metadata, chunks),
      pendingWrites: await this.#writes(tasks, chunks),
      ...(parent && { parentConfig: configOf(parent) }),
    }
  }

  async #sends(found: FoundCheckpoint, parent: Address): Promise<unknown[] | undefined> {
    const tasks = await this.#threads.tasks(found.generation, parent)
    const chunks = await this.#threads.chunks(found, tasks.flatMap(valuesOf))
    const writes = chunks && (await this.#writes(tasks, chunks))
    return writes?.filter(([, channel]) => channel === TASKS).map(([, , value]) => value)
  }

  /** In the order in which the graph has applied them. */
  #writes(tasks: readonly TaskRecord[], chunks: ChunkSet): Promise<CheckpointPendingWrite[]> {
    return Promise.all(
      tasks
        .flatMap(({ thread, task, writes }) => writes.map((write) => ({ thread, task, ...write })))
        .filter(({ thread, task, channel }) => !isUsedAnswer(thread, task, channel))
        .sort((a, b) => compareWritesSortKeys([a.path, a.task, a.slot], [b.path, b.task, b.slot]))
        .map(
          async ({ task, channel, value }): Promise<CheckpointPendingWrite> => [
            task,
            channel,
            await this.#load(value, chunks),
          ],
        ),
    )
  }

  async #dump(value: unknown, chunks: ChunkSet): Promise<StoredValue> {
    return chunks.split(...(await this.serde.dumpsTyped(value)))
  }

  #load(value: StoredValue, chunks: ChunkSet) {
    return this.serde.loadsTyped(value.format, chunks.join(value))
  }
}

/** Nothing else is made into a text, or all users without an ID would share the thread "null". */
function threadOf(id: unknown): string {
  if ((typeof id === 'string' && id !== '') || Number.isFinite(id)) return String(id)
  throw new MeshError(
    'BAD_INPUT',
    "a thread_id must be a non-empty string or a number: write graph.invoke(input, { configurable: { thread_id: 'chat-1' } })",
  )
}

function searchOf(config: GraphConfig): CheckpointSearch {
  const { thread_id, checkpoint_ns } = config.configurable ?? {}
  return {
    thread: thread_id === undefined ? undefined : threadOf(thread_id),
    namespace: checkpoint_ns ?? undefined,
    id: getCheckpointId(config) || undefined,
  }
}

function addressOf(config: GraphConfig, id: string | undefined): Address {
  const { thread, namespace = '' } = searchOf(config)
  if (id === undefined)
    throw new MeshError('BAD_INPUT', 'the checkpoint_id is missing: pass the config that put has returned')
  return { thread: threadOf(thread), namespace, id }
}

const configOf = ({ thread, namespace, id }: Address): GraphConfig => ({
  configurable: { thread_id: thread, checkpoint_ns: namespace, checkpoint_id: id },
})
