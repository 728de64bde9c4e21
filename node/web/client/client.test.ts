// The client against real gateways, with both transports.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build } from 'rolldown'
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { MeshUnavailableError, PublicError } from '../../index.ts'
import { clientOf, listening, onSay, serve, until } from './test-support/served.ts'

const roomOf = (...options: Parameters<typeof clientOf>) => clientOf(...options).actor('Room', randomUUID())

describe.each(['websocket', 'http'] as const)('by %s', (transport) => {
  test('calls have the types of the class, and carry more than JSON', async () => {
    const room = clientOf({ url: (await serve()).url, transport }).actor('Room', `ä/?#% ${transport}`)
    expectTypeOf(room.say).toEqualTypeOf<(text: string) => Promise<number>>()
    expectTypeOf(room).not.toHaveProperty('unlisted')
    expect(await (await room).say('hello')).toBe(1)
    expect(await room.last(1)).toEqual([{ from: 'ada', text: 'hello' }])
    for (const value of [undefined, new Map([[1n, new Date(2)]]), Uint8Array.of(3)])
      expect(await room.echo(value)).toEqual(value)
  })

  test('errors have a code, and leave the client usable', async () => {
    const client = clientOf({ url: (await serve()).url, transport })
    const room = client.actor('Room', randomUUID())
    const full = {
      name: 'ClientError',
      code: 'FULL',
      message: 'the room is full',
      data: { until: new Date(5) },
    }
    await expect(room.refuse()).rejects.toMatchObject(full)
    // @ts-expect-error: no text
    await expect(room.say(1)).rejects.toMatchObject({ code: 'INVALID_ARGUMENTS', executed: 'no' })
    await expect(room.echo(() => {})).rejects.toMatchObject({ code: 'BAD_INPUT' })
    await expect(room.say('ä'.repeat(2 ** 19))).rejects.toMatchObject({ code: 'TOO_LARGE', status: 413 })
    const forbidden = client.actor('Room', 'private').watch.last(1)
    await expect(until(forbidden, () => true)).rejects.toMatchObject({ status: 403 })
    expect(await room.say('hello')).toBe(1)
  })

  test('a refused token ends the call, and the next call asks for another', async () => {
    const tokens = [undefined, 'bob']
    const room = roomOf({ url: (await serve()).url, transport, token: async () => tokens.shift() })
    await expect(room.say('hello')).rejects.toMatchObject({ status: 401, executed: 'no' })
    expect(await room.say('hello')).toBe(1)
  })

  test('calls take effect once and in order, and a watch continues, although the gateway dies', async () => {
    const [first, second] = [await serve(), await serve()]
    const room = roomOf({ url: [first.url, second.url], transport })
    const lives: boolean[] = []
    room.watch.last(100).subscribe(({ live }) => live === lives.at(-1) || lives.push(live))
    await until(room.watch.last(100), () => true)
    onSay.mockImplementation((text) => text === '10' && first.kill())
    const numbers = Array.from({ length: 100 }, (_, at) => at + 1) // more than may be open
    expect(await Promise.all(numbers.map((n) => room.say(`${n}`)))).toEqual(numbers)
    const said = await until(room.watch.last(100), (said) => said.length === 100)
    expect(said.map(({ text }) => Number(text))).toEqual(numbers)
    expect(lives).toEqual([false, true, false, true])
  })

  test('a key makes the calls of two clients one', async () => {
    const { url } = await serve()
    const keyed = (transport: 'websocket' | 'http', name: string) =>
      clientOf({ url, transport }).actor('Room', name).with({ idempotencyKey: 'k' })
    expect(await keyed(transport, transport).say('once')).toBe(1)
    expect(await keyed('http', transport).say('once')).toBe(1)
    await expect(keyed(transport, transport).say('other')).rejects.toMatchObject({ status: 422 })
  })

  test('a proxy without a peer is passed over', async () => {
    const proxy = await listening(createServer((_, response) => response.writeHead(502).end()))
    expect(await roomOf({ url: [proxy.url, (await serve()).url], transport }).say('hello')).toBe(1)
    const alone = roomOf({ url: proxy.url, transport }).with({ timeoutMs: 1 })
    await expect(alone.say('hello')).rejects.toMatchObject({ code: 'NO_ANSWER' })
  })

  test('a gateway that is cut off from its mesh is left, but the 503 of a method is an answer', async () => {
    const [first, second] = [await serve(), await serve()]
    first.allow.mockImplementation(() => {
      throw new MeshUnavailableError('cut off')
    })
    const room = roomOf({ url: [first.url, second.url], transport })
    const seen = until(room.watch.last(2), (said) => said.length === 2)
    expect(await Promise.all([room.say('a'), room.say('b')])).toEqual([1, 2])
    await seen
    onSay.mockRejectedValue(new PublicError('CLOSED', 'not today', { status: 503 }))
    await expect(room.say('c')).rejects.toMatchObject({ code: 'CLOSED' })
  })

  test('a silent gateway is given up', async () => {
    const server = createServer(() => {})
    const room = roomOf({ url: [(await listening(server)).url, (await serve()).url], transport })
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())
    const said = room.say('hello')
    await Promise.resolve() // the call is sent
    vi.advanceTimersToNextTimer() // the silence
    vi.advanceTimersToNextTimer() // the pause
    vi.useRealTimers()
    expect(await said).toBe(1)
  })

  test('a signal and close() end the waiting', async () => {
    const client = clientOf({ url: (await serve()).url, transport })
    const room = client.actor('Room', randomUUID())
    const controller = new AbortController()
    onSay.mockImplementation(() => controller.abort())
    const cancelled = room.with({ signal: controller.signal }).say('a')
    await expect(cancelled).rejects.toMatchObject({ code: 'CALL_CANCELLED', executed: 'unknown' })
    for await (const _ of room.watch.last(1)) client.close()
    await expect(room.say('b')).rejects.toMatchObject({ code: 'CLIENT_CLOSED', executed: 'no' })
  })
})

test('equal watches are one, have a change when its call resolves, and keep what is unchanged', async () => {
  const { url, asked } = await serve()
  const room = roomOf({ url })
  await room.say('a'.repeat(100))
  room.watch.last(9).subscribe(() => {})
  const before = await until(room.watch.last(9), () => true)
  await room.say('b')
  const after = room.watch.last(9).state.value!
  expect([before.length, after.length]).toEqual([1, 2])
  expect(after[0]).toBe(before[0])
  expect(asked()).toEqual(['call', 'watch', 'call'])
})

test('a presence moves to the next gateway with its newest value', async () => {
  const [first, second] = [await serve(), await serve()]
  const room = roomOf({ url: [first.url, second.url] })
  const shows = (text: string) => until(room.watch.here(), (here) => here.join() === text)
  const me = room.presence('reads')
  await shows('ada reads')
  first.kill()
  me.set('types')
  await shows('ada types')
  me.end()
  await shows('')
  expect(await me.ended).toBeUndefined()
  expect(await room.presence('far too long a text').ended).toMatchObject({ code: 'INVALID_ARGUMENTS' })
  const byHttp = roomOf({ url: second.url, transport: 'http' })
  expect(await byHttp.presence('reads').ended).toMatchObject({ code: 'NEEDS_WEBSOCKET' })
})

test('a call is not sent again after a long sleep, when its actor may have forgotten it', async () => {
  const [first, second] = [await serve(), await serve()]
  onSay.mockImplementation(first.kill)
  onTestFinished(() => void vi.useRealTimers())
  const token = (): string => {
    if (onSay.mock.calls.length > 0) vi.setSystemTime(Date.now() + 3600_000)
    return 'ada'
  }
  const room = roomOf({ url: [first.url, second.url], token })
  await expect(room.say('a')).rejects.toMatchObject({ code: 'NO_ANSWER', executed: 'unknown' })
})

test('a socket gives a fresh token whenever the gateway asks', async () => {
  const token = vi.fn(() => 'ada')
  const room = roomOf({ url: (await serve({ renewMs: 1 })).url, token })
  const lives: boolean[] = []
  room.watch.last(1).subscribe(({ live }) => lives.push(live))
  while (token.mock.calls.length < 3) await room.say('a')
  expect(lives.lastIndexOf(false)).toBe(0)
})

test('a server that answers everything with a page is no gateway', async () => {
  const { url } = await listening(createServer((_, response) => response.end('<html>')))
  await expect(roomOf({ url, transport: 'http' }).say('a')).rejects.toMatchObject({ code: 'NOT_A_GATEWAY' })
})

test('an idle client hangs up, and connects again', async () => {
  const { url, sockets } = await serve()
  const room = roomOf({ url })
  await room.say('a')
  await once([...sockets][0]!, 'close')
  expect(await room.say('b')).toBe(2)
})

test('it is small, and needs nothing of Node.js', async () => {
  const input = join(import.meta.dirname, 'index.ts')
  const { output } = await build({ input, platform: 'browser', write: false, output: { minify: true } })
  expect(output[0].imports).toEqual([])
  expect(gzipSync(output[0].code).length).toBeLessThan(11_500)
})
