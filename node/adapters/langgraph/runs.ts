// Takes a run of a graph once, although the method that makes it can run again.
//
// LangGraph adds its input to the thread at each `invoke`, and a checkpointer never sees that input. So `MeshSaver.once` stands
// before the graph, and asks the thread what has become of the run with its key:
//
//     nothing is stored that has used the input    the graph gets the input
//     the input is taken                           the graph gets `null`, and goes on from the latest checkpoint
//     the run has a result                         the graph does not run
//
// - [input-taken-with-its-effect] An input counts as taken in the transaction that stores the first record which has used it.
// - [answer-is-used-once] LangGraph keeps the answer of a `Command` among the writes of a checkpoint, and would give it to the
//   next `interrupt`, too. So an attempt that finds its input taken does not see that write.
// - [task-has-its-own-trail] A graph that goes on skips its finished tasks, and so their calls to actors. The mesh would fail
//   such a rerun of the method, unless it knows to which task each call belongs. It then also refuses a task's changes
//   to the method's own actor, which such a rerun would lose.

import { AsyncLocalStorage } from 'node:async_hooks'
import { AsyncLocalStorageProviderSingleton } from '@langchain/core/singletons'
import { IterableReadableStream } from '@langchain/core/utils/stream'
import { ERROR, INTERRUPT, RESUME } from '@langchain/langgraph-checkpoint'
import { currentCall, MeshError } from '../../index.ts'
import type { AnyRecord } from './actors.ts'
import { hashOf } from './chunks.ts'

export interface OnceOptions {
  /** Tells the runs apart that one call makes on one thread, such as `'question'` and `'approval'`. */
  readonly name?: string
  /** By default, that of the running method. In a step of a workflow, give the step's `key`. */
  readonly idempotencyKey?: string
}

/** The methods of a compiled graph that change a thread. */
export type GraphMethod = 'invoke' | 'stream' | 'streamEvents' | 'updateState'

/** One attempt at a run. */
export interface RunAttempt {
  readonly thread: string
  readonly run: string
  /** The thread refuses writes with any but its newest token [newest-attempt-writes]. */
  readonly token: string
  /** What the graph gets: an `answer` is for whichever task asks, and `answers` are for the interrupts with their IDs. */
  readonly input: 'values' | 'answer' | 'answers' | 'taken'
  /** No task begins before the checkpoints of the steps before it are stored. */
  readonly isSync: boolean
}

/** What the runs need of their saver. A result is a list with the run's last output, or an empty one if it had none. */
export interface RunStore {
  threadOf(id: unknown): string
  begin(thread: string, run: string): Promise<{ token: string; isTaken: boolean } | { result: unknown[] }>
  finish(attempt: RunAttempt, result: readonly unknown[]): Promise<void>
}

interface Breakpoints {
  readonly interruptBefore?: { readonly length: number }
  readonly interruptAfter?: { readonly length: number }
}

interface Config extends Breakpoints {
  readonly configurable?: Readonly<Record<string, unknown>>
  readonly durability?: string
  readonly version?: string
}

/** The part of a compiled graph that is used here. */
interface Graph extends Breakpoints {
  readonly config?: Config
  getSubgraphs?(namespace: undefined, recurse: true): Iterable<readonly [string, Breakpoints]>
  getState(config: Config): Promise<{ readonly config: Config }>
  invoke(input: unknown, config: Config): Promise<unknown>
  stream(input: unknown, config: Config): Promise<AsyncIterable<unknown>>
  streamEvents(input: unknown, config: Config, filter: unknown): AsyncIterable<unknown>
  updateState(config: Config, values: unknown, asNode: unknown): Promise<Config>
}

/** Calls the graph, and gives its outputs. */
type StartGraph = (
  input: unknown,
  config: Config,
  isTaken: boolean,
) => Promise<AsyncIterable<unknown> | unknown[]>

/** The task under which LangGraph stores the writes of a `Command`. */
const COMMAND_TASK = '00000000-0000-0000-0000-000000000000'
const INTERRUPT_ID = /^[0-9a-f]{32}$/

const attempts = new AsyncLocalStorage<RunAttempt>()
/** The runs that each call has under way, or has finished. */
const runsOfCalls = new WeakMap<object, Set<string>>()

/** The attempt to which the running code belongs, if it is one on that thread. */
export function attemptOn(thread: string): RunAttempt | undefined {
  const attempt = attempts.getStore()
  return attempt?.thread === thread ? attempt : undefined
}

/** Names the task of a graph to which the running code belongs, alike in each attempt [task-has-its-own-trail]. */
function runningTask(): string | undefined {
  const attempt = attempts.getStore()
  const metadata = attempt && AsyncLocalStorageProviderSingleton.getRunnableConfig()?.metadata
  if (!attempt || typeof metadata?.langgraph_checkpoint_ns !== 'string') return undefined
  if (!attempt.isSync) return '' // Its steps can be repeated with other names.
  // The task's own ID stems from its checkpoint. The first one of a graph may not be stored yet, and then gets another ID.
  const parents = metadata.langgraph_checkpoint_ns.split('|').slice(0, -1)
  return hashOf([attempt.run, ...parents, JSON.stringify([metadata.langgraph_step, metadata.langgraph_path])])
}

/** Throws BAD_STATE_CHANGE before a write that a rerun of the method would repeat. */
export function refuseRepeatableWrite(): void {
  if (currentCall() !== undefined && attempts.getStore() === undefined)
    throw new MeshError(
      'BAD_STATE_CHANGE',
      'a graph runs in a method, which runs again after a failover, and would give the graph its input twice. Write saver.once(graph).invoke(input, config), or likewise stream, streamEvents or updateState',
    )
}

/** [answer-is-used-once] */
export const isUsedAnswer = (thread: string, task: string, channel: string): boolean =>
  task === COMMAND_TASK && channel === RESUME && attemptOn(thread)?.input === 'taken'

/** Whether the input would count twice if the graph got it again after these records [input-taken-with-its-effect]. */
export const takesInput = ({ input }: RunAttempt, records: readonly AnyRecord[]): boolean =>
  input !== 'taken' &&
  records.some((record) => {
    // A subgraph that has gone on would give an `answer` to its next question, but `answers` name earlier ones.
    if (record.kind === 'checkpoint') return record.namespace === '' || input === 'answer'
    if (record.kind !== 'task' || input === 'values') return false
    // A task that has finished does not run again, and its siblings still need their answers.
    const has = (name: string) => record.writes.some(({ channel }) => channel === name)
    return has(RESUME) && (has(INTERRUPT) || has(ERROR))
  })

/** As LangGraph tells them apart. */
function kindOf(input: unknown): RunAttempt['input'] {
  const { lg_name, resume } = Object(input)
  if (lg_name !== 'Command' || resume === undefined || resume === null) return 'values'
  const ids = typeof resume === 'object' ? Object.keys(resume) : []
  return ids.length > 0 && ids.every((id) => INTERRUPT_ID.test(id)) ? 'answers' : 'answer'
}

/** `null` passes a breakpoint, so a rerun would go on where its first attempt had stopped for a person. */
function refuseBreakpoints(graph: Graph, config: Config): void {
  const subgraphs = [...(graph.getSubgraphs?.(undefined, true) ?? [])].map(([, subgraph]) => subgraph)
  if (
    [config, graph, ...subgraphs].some((each) => each.interruptBefore?.length || each.interruptAfter?.length)
  )
    throw new MeshError(
      'BAD_INPUT',
      'a run that is taken once cannot stop at interruptBefore or interruptAfter. Call interrupt() in a node instead',
    )
}

/** Reads to the end, where the result is stored. */
async function onlyOutput(outputs: AsyncIterable<unknown>): Promise<unknown> {
  let only: unknown
  for await (const output of outputs) only = output
  return only
}

/** See `MeshSaver.once`. */
export function runOnce(
  store: RunStore,
  compiled: object,
  options: OnceOptions,
): Record<GraphMethod, unknown> {
  const graph = compiled as Graph
  const isKnown = (name: string): boolean => name === 'name' || name === 'idempotencyKey'
  if (typeof options !== 'object' || !Object.keys(options).every(isKnown))
    throw new MeshError(
      'BAD_INPUT',
      "the options of once are name and idempotencyKey, as in once(graph, { name: 'approval' })",
    )

  function outputsOf(input: unknown, config: Config, start: StartGraph): AsyncGenerator<unknown> {
    const call = currentCall()
    const key = options.idempotencyKey ?? call?.context.idempotencyKey
    if (!key)
      throw new MeshError(
        'BAD_INPUT',
        'outside of a method, a run needs a key: write once(graph, { idempotencyKey })',
      )
    refuseBreakpoints(graph, config)
    const thread = store.threadOf({ ...graph.config?.configurable, ...config.configurable }['thread_id'])
    const run = hashOf([thread, key, options.name ?? ''])
    const ofCall = (call && runsOfCalls.get(call)) ?? new Set<string>()
    if (call !== undefined) runsOfCalls.set(call, ofCall)
    if (ofCall.has(run))
      throw new MeshError(
        'BAD_INPUT',
        `this call has run a graph on the thread "${thread}" already. Give each run a name of its own: once(graph, { name: 'approval' })`,
      )
    ofCall.add(run)
    call?.splitTrail(runningTask)
    return (async function* () {
      try {
        const begun = await store.begin(thread, run)
        if ('result' in begun) return yield* begun.result
        const { token, isTaken } = begun
        // A run that began at an earlier checkpoint has made its fork already.
        const configurable = { ...config.configurable, ...(isTaken && { checkpoint_id: undefined }) }
        const given = { durability: 'sync', ...config, configurable }
        const isSync = given.durability === 'sync'
        const attempt: RunAttempt = { thread, run, token, input: isTaken ? 'taken' : kindOf(input), isSync }
        let result: unknown[] = []
        for await (const output of await attempts.run(
          attempt,
          start,
          isTaken ? null : input,
          given,
          isTaken,
        )) {
          result = [output]
          yield output
        }
        await store.finish(attempt, result)
      } catch (error) {
        ofCall.delete(run) // The method may catch the error, and try the same run again.
        throw error
      }
    })()
  }

  const { fromAsyncGenerator: streamOf } = IterableReadableStream
  return {
    invoke: async (input: unknown, config: Config = {}) =>
      onlyOutput(outputsOf(input, config, async (input, config) => [await graph.invoke(input, config)])),
    stream: async (input: unknown, config: Config = {}) =>
      streamOf(outputsOf(input, config, (input, config) => graph.stream(input, config))),
    streamEvents(input: unknown, config: Config, filter: unknown) {
      if (config.version === 'v3')
        throw new MeshError(
          'BAD_INPUT',
          "a run that is taken once has no events of 'v3'. Use 'v2', or stream",
        )
      return streamOf(
        outputsOf(input, config, async (...given) => graph.streamEvents(given[0], given[1], filter)),
      )
    },
    updateState: async (config: Config, values: unknown, asNode: unknown) =>
      onlyOutput(
        outputsOf(values, config, async (values, config, isTaken) => [
          isTaken ? (await graph.getState(config)).config : await graph.updateState(config, values, asNode),
        ]),
      ),
  }
}
