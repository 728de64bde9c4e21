// Stands for a model, so that the example needs no account. It follows a script.

import { simulateReadableStream } from 'ai'
import { MockLanguageModelV4 } from 'ai/test'

type Prompt = Parameters<MockLanguageModelV4['doStream']>[0]['prompt']

const ABOUT = `I am only a mock, but I can show you around. Each word that you see is already stored on several \
peers. Reload this page, and I carry on. Kill my peer, and another one begins this answer again. Press Stop, and \
what I have said so far stays. Or tell me that order 42 arrived broken: I will look it up, wait until a person \
approves the refund, and ask you tomorrow whether the money has arrived.`

function reply(prompt: Prompt): [text: string, toolName?: string, input?: object] {
  const last = JSON.stringify(prompt.at(-1))
  const order = Number(last.match(/order #?(\d{1,9})/i)?.[1])
  if (last.includes('Your reminder')) return [`Hello again! Has the money for order ${order} arrived?`]
  if (last.includes('Set for tomorrow')) return ['I will check with you tomorrow.']
  if (last.includes('Not approved')) return ['I am sorry, the refund was not approved.']
  if (last.includes('Refunded'))
    return ['Your money is on its way.', 'followUp', { note: `Ask about order ${order}.` }]
  if (last.includes('lookUp')) return ['I can refund that, once a person approves.', 'refund', { order }]
  return order ? ['I am sorry to hear that. Let me find your order.', 'lookUp', { order }] : [ABOUT]
}

function* chunksFor(prompt: Prompt) {
  const [text, toolName, input] = reply(prompt)
  const id = `mock-${prompt.length}`
  yield { type: 'text-start', id } as const
  for (const delta of text.split(/(?= )/)) yield { type: 'text-delta', id, delta } as const
  yield { type: 'text-end', id } as const
  if (toolName) yield { type: 'tool-call', toolCallId: id, toolName, input: JSON.stringify(input) } as const
  yield {
    type: 'finish',
    finishReason: { unified: toolName ? 'tool-calls' : 'stop', raw: undefined },
    usage: {
      inputTokens: { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 },
      outputTokens: { total: 0, text: 0, reasoning: 0 },
    },
  } as const
}

/** Pauses between its words, unless it gets `null`. */
export const mockModel = (chunkDelayInMs: number | null) =>
  new MockLanguageModelV4({
    doStream: async ({ prompt }) => ({
      stream: simulateReadableStream({
        chunks: [...chunksFor(prompt)],
        initialDelayInMs: null,
        chunkDelayInMs,
      }),
    }),
  })
