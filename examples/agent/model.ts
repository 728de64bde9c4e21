// One request to the model. The tools have no `execute`, because the workflow runs each as a step of its own.

import { createOpenAICompatible } from '@ai-sdk/openai-compatible'
import { type ModelMessage, type StaticToolCall, streamText, tool } from 'ai'
import { z } from 'zod'
import { mockModel } from './mock-model.ts'

const { MODEL_URL: baseURL, MODEL_KEY: apiKey, MODEL = '' } = process.env
export const model = baseURL
  ? createOpenAICompatible({ name: 'model', baseURL, apiKey })(MODEL)
  : mockModel(80)

const instructions = 'You help the customers of a shop. Be brief. After a refund, follow up.'
const tools = {
  lookUp: tool({ description: 'Find an order.', inputSchema: z.object({ order: z.int() }) }),
  refund: tool({ description: 'Refund an order.', inputSchema: z.object({ order: z.int() }) }),
  followUp: tool({ description: 'Get a reminder tomorrow.', inputSchema: z.object({ note: z.string() }) }),
}

export type Call = StaticToolCall<typeof tools> & { id: string; verdict?: 'yes' | 'no'; result?: string }
export type Message = { from: 'user' | 'agent' | 'reminder'; text: string; calls: Call[] }

export async function think(memory: Message[], abortSignal: AbortSignal, onToken: (token: string) => void) {
  const messages = memory.flatMap(forModel)
  const { stream } = streamText({ model, instructions, messages, tools, abortSignal, maxRetries: 0 })
  const calls: Call[] = []
  for await (const part of stream) {
    if (part.type === 'error' || part.type === 'tool-error') throw part.error // the step tries again
    if (part.type === 'text-delta') onToken(part.text)
    // Some models repeat their IDs, and an approval must fit only one call.
    if (part.type === 'tool-call' && !part.dynamic) calls.push({ ...part, id: crypto.randomUUID() })
  }
  return calls
}

function forModel({ from, text, calls }: Message): ModelMessage[] {
  if (from !== 'agent') return [{ role: 'user', content: from === 'user' ? text : `Your reminder: ${text}` }]
  if (calls.length === 0) return text ? [{ role: 'assistant', content: text }] : []
  const results = calls.map(({ toolCallId, toolName, result: value = 'Interrupted.' }) => {
    return { type: 'tool-result', toolCallId, toolName, output: { type: 'text', value } } as const
  })
  return [
    { role: 'assistant', content: [{ type: 'text', text }, ...calls] },
    { role: 'tool', content: results },
  ]
}
