import { EventSourceParserStream } from 'eventsource-parser/stream'
import { describe, expect, it, vi } from 'vitest'
import { type ClientMessage, encodeBody, encodeMessage, SEPARATOR, STREAM_HEADER } from './protocol.ts'
import { LOBBY, SESSION, served } from './test-support/served.ts'

const HELLO = encodeMessage({ kind: 'hello', session: SESSION, token: 'ada' })
const watch = (id: number): ClientMessage => ({ kind: 'watch', ...LOBBY, id, method: 'view' })

async function opened(...options: Parameters<typeof served>) {
  const { gateway, request, lobby } = await served(...options)
  const { body } = await gateway.fetch(request('stream', HELLO))
  const events = body!
    .pipeThrough(new TextDecoderStream())
    .pipeThrough(new EventSourceParserStream())
    .getReader()
  const next = async (): Promise<string> => {
    const { data } = (await events.read()).value!
    return data.includes('"beat"') ? next() : data
  }
  const address = await next()
  expect(await next()).toContain('welcome')
  const post = async (n: number, messages: ClientMessage[], body: unknown = [], user = 'ada') => {
    const batch = messages.map((message) => encodeMessage(message, encodeBody(body))).join(SEPARATOR)
    const headers = { [STREAM_HEADER]: `${address},${n},0`, authorization: `Bearer ${user}` }
    return (await gateway.fetch(request('stream', batch, headers))).status
  }
  return { next, post, events, lobby, gateway }
}

describe('the stream of a client without WebSockets', () => {
  it('takes each batch once, and in order [batch-counts-once]', async () => {
    const { next, post } = await opened()
    for (const _ of [1, 2]) expect(await post(1, [0, 1, 2].map(watch))).toBe(204)
    expect(await post(3, [watch(9)])).toBe(404)
    expect(await post(2, [watch(3)])).toBe(204)
    for (const id of [0, 1, 2, 3]) expect(await next()).toContain(`"value","id":${id}`)
  })

  it('takes nothing from another user [stream-has-one-user]', async () => {
    const { post } = await opened()
    expect(await post(1, [watch(0)], [], 'bob')).toBe(404)
    expect(await post(1, [watch(0)], [], '')).toBe(401)
  })

  it('ends with all that it holds when its client leaves', async () => {
    const allow = vi.fn(() => true)
    const { post, events, gateway } = await opened({ allow })
    const watches = async (): Promise<number> => {
      allow.mockClear()
      await gateway.recheck(LOBBY as never) // It runs `allow` for each open watch.
      return allow.mock.calls.length
    }
    await post(1, [watch(0)], [])
    await expect.poll(watches, { timeout: 30_000 }).toBeGreaterThan(0)
    await events.cancel()
    await expect.poll(watches, { timeout: 30_000 }).toBe(0)
    expect(await post(2, [])).toBe(404)
  })

  it('ends if its client answers no ping', async () => {
    const { gateway, request } = await served({ limits: { readTimeoutMs: 10 } })
    await expect((await gateway.fetch(request('stream', HELLO))).text()).rejects.toThrow('gone')
  })
})
