// Graphs and checkpoints for the tests of the checkpointer.

import { createHash } from 'node:crypto'
import { AIMessage, HumanMessage } from '@langchain/core/messages'
import { Annotation, END, MessagesAnnotation, START, StateGraph } from '@langchain/langgraph'
import { type BaseCheckpointSaver, emptyCheckpoint } from '@langchain/langgraph-checkpoint'

export const on = (thread_id: string) => ({ configurable: { thread_id } })

/** A text that does not repeat itself, and is the same in every run. */
export const prose = (seed: string, length: number): string =>
  createHash('shake256', { outputLength: length / 2 })
    .update(seed)
    .digest('hex')

export const MESSAGE_LENGTH = 2000
const message = (n: number) => ({ id: `m${n}`, content: prose(`m${n}`, MESSAGE_LENGTH) })
export const question = (n: number) => new HumanMessage(message(n))

export const chat = () =>
  new StateGraph(MessagesAnnotation)
    .addNode('answer', ({ messages }) => ({ messages: [new AIMessage(message(messages.length))] }))
    .addEdge(START, 'answer')

export const Log = Annotation.Root({
  log: Annotation<string[]>({ reducer: (all, more) => [...all, ...more], default: () => [] }),
})

export const entry = (step: number): string => prose(`step ${step}`, 10_000)

/** Adds an entry in each step. */
export const counting = (steps: number, onStep: (step: number) => unknown) =>
  new StateGraph(Log)
    .addNode('count', async ({ log }) => {
      await onStep(log.length)
      return { log: [entry(log.length)] }
    })
    .addEdge(START, 'count')
    .addConditionalEdges('count', ({ log }) => (log.length < steps ? 'count' : END))

export function putText(saver: BaseCheckpointSaver, thread: string, text: unknown) {
  const checkpoint = { ...emptyCheckpoint(), channel_values: { text }, channel_versions: { text: 1 } }
  return saver.put(on(thread), checkpoint, { source: 'input', step: -1, parents: {} }, { text: 1 })
}

export const textOf = async (saver: BaseCheckpointSaver, thread: string): Promise<unknown> =>
  (await saver.get(on(thread)))?.channel_values.text

export async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list: Item[] = []
  for await (const item of items) list.push(item)
  return list
}
