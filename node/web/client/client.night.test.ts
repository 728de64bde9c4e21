// The client against real gateways, with both transports.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build } from 'rolldown'
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { MeshError, PublicError } from '../../index.ts'
import { balance, listening } from './test-support/balancer.ts'
import { clientOf, onSay, serve, until } from './test-support/served.ts'

const SOON = { timeout: 30_000 }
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

  test('a method can be named watch', async () => {
    const room = roomOf({ url: (await serve()).url, transport })
    expect(await room.watch('a film')).toBe('watching a film')
    expect(await until(room.watch.last(1), () => true)).toEqual([])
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
    let token: string | undefined
    const room = roomOf({ url: (await serve()).url, transport, token: async () => token })
    await expect(room.say('hello')).rejects.toMatchObject({ status: 401, executed: 'no' })
    token = 'bob'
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

  test('a call that is put off is not overtaken, but the 503 of a method is an answer', async () => {
    const { url, allow } = await serve()
    allow.mockImplementationOnce(() => {
      throw new MeshError('MESH_UNAVAILABLE', 'not now')
    })
    const room = roomOf({ url, transport })
    expect(await Promise.all([room.say('a'), room.say('b'), room.say('c')])).toEqual([1, 2, 3])
    onSay.mockRejectedValue(new PublicError('CLOSED', 'not today', { status: 503 }))
    await expect(room.say('c')).rejects.toMatchObject({ code: 'CLOSED' })
  })

  test('equal watches are one, have a change when its call resolves, and keep what is unchanged', async () => {
    const { url, asked } = await serve()
    const room = roomOf({ url, transport })
    await room.say('a'.repeat(100))
    room.watch.last(9).subscribe(() => {})
    const before = await until(room.watch.last(9), () => true)
    await room.say('b')
    const after = room.watch.last(9).state.value!
    expect([before.length, after.length]).toEqual([1, 2])
    expect(after[0]).toBe(before[0])
    expect(asked()).toEqual(['call', 'watch', 'call'])
  })

  test('a new watch of the time is as fresh as a read, although it is shared', async () => {
    const room = roomOf({ url: (await serve()).url, transport })
    await room.say('a')
    room.watch.now().subscribe(() => {})
    await until(room.watch.now(), () => true)
    const read = await room.now()
    expect(await until(room.watch.now(), () => true)).toBeGreaterThanOrEqual(read)
  })

  test('a change travels as a patch, and nothing that a page does to a value lasts', async () => {
    const { url, sockets } = await serve()
    const room = roomOf({ url, transport })
    await room.say('a')
    const right = await room.rich()
    const written = () => [...sockets].reduce((sum, { bytesWritten }) => sum + bytesWritten, 0)
    let before = 0
    for await (const value of room.watch.rich()) {
      expect(value).toEqual({ ...right, count: value.count })
      if (value.count === 2) break
      expect(() => value.list.sort()).toThrow(TypeError)
      value.map.clear()
      value.set.add(2)
      value.date.setTime(2)
      structuredClone(value.bytes, { transfer: [value.bytes.buffer] })
      before = written()
      await room.say('b')
    }
    expect(written() - before).toBeLessThan(5000)
  })

  test("a call whose answer is lost is not repeated as the next user's", async () => {
    const { url, cut } = await serve()
    let token = 'ada'
    const room = roomOf({ url, transport, token: () => token })
    onSay.mockImplementationOnce(() => {
      token = 'bob'
      cut()
    })
    await expect(room.say('a')).rejects.toMatchObject({ code: 'USER_CHANGED', executed: 'unknown' })
    await room.say('b')
    expect((await room.last(9)).map(({ from, text }) => from + text)).toEqual(['adaa', 'bobb'])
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

test.each(['refuse', 'hang'] as const)(
  'where WebSockets %s, one stream carries everything',
  async (webSockets) => {
    const gone = createServer((_, response) => response.writeHead(502).end())
    const { url, seen } = await balance([(await serve()).server, gone, (await serve()).server], webSockets)
    const room = roomOf({ url })
    const watches = Array.from({ length: 20 }, (_, at) =>
      until(room.watch.last(at + 1), (said) => said.length > 0),
    )
    await room.say('a')
    await Promise.all(watches)
    expect(seen.streams).toBe(1)
  },
)

test('a stream answers pings', async () => {
  const { url, seen } = await balance([(await serve({ readTimeoutMs: 1500 })).server], 'refuse')
  roomOf({ url })
    .watch.last(1)
    .subscribe(() => {})
  await expect.poll(() => seen.emptyPosts, SOON).toBeGreaterThan(0)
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
  await expect.poll(() => lives.at(-1) && token.mock.calls.length > 3, SOON).toBe(true)
  expect(lives.lastIndexOf(false)).toBe(0)
})

test('a server that answers everything with a page is no gateway', async () => {
  const { url } = await listening(createServer((_, response) => response.end('<html>')))
  await expect(roomOf({ url }).say('a')).rejects.toMatchObject({ code: 'NOT_A_GATEWAY' })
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
  expect(gzipSync(output[0].code).length).toBeLessThan(19_800)
})
