import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { ControlClient } from './client.ts'
import { readLocation, socketIn } from './location.ts'
import { toReadable } from './readable.ts'
import type { AnswerOf } from './routes.ts'
import type { ControlServer } from './serve.ts'
import { ControlSocket } from './socket.ts'
import { FAKE_MEMBERS, FAKE_STATUS, FakeNode, startControlServer } from './test-support/fake-node.ts'

function dataDir(suffix = ''): string {
  const dir = mkdtempSync(join(tmpdir(), `control-test-${suffix}`))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  return dir
}

async function serve(
  dir = dataDir(),
): Promise<{ node: FakeNode; client: ControlClient; server: ControlServer }> {
  const node = new FakeNode(dir)
  const server = await startControlServer(node)
  onTestFinished(() => server.close())
  return { node, server, client: new ControlClient(dir) }
}

const code = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => 'resolved',
    (error: { code?: unknown }) => error.code,
  )

test('status, members and invite come through unchanged', async () => {
  const { client } = await serve()
  expect(await client.send('GET /v1/status')).toEqual(FAKE_STATUS)
  expect(await client.send('GET /v1/members')).toEqual(FAKE_MEMBERS)
  expect(await client.send('POST /v1/invite')).toEqual({ invite: 'mesh2-fake-invite' })
  expect(await client.send('GET /v1/reports')).toEqual([])
})

test.each([
  ['', 'NO_ANSWER'],
  ['HTTP/1.1 200 OK\r\nconnection: cl', 'NO_ANSWER'],
  ['HTTP/1.1 200 OK\r\n\r\n{"peerId":"a', 'NO_ANSWER'],
  ['HTTP/1.1 400 Bad Request\r\n\r\n', 'INTERNAL'],
])('an answer that ends after %j is no result', async (sent, expected) => {
  const dir = dataDir()
  const server = createServer((socket) => socket.once('data', () => socket.end(sent)))
  onTestFinished(() => void server.close())
  await once(server.listen(join(dir, 'control.sock')), 'listening')
  expect(await code(new ControlClient(dir).send('GET /v1/status'))).toBe(expected)
})

test('an answer in many pieces keeps its characters', async () => {
  const { node, client } = await serve()
  const warnings = ['€ä\n'.repeat(100_000)]
  vi.spyOn(node.admin, 'status').mockReturnValue({ ...FAKE_STATUS, warnings })
  expect((await client.send('GET /v1/status')).warnings).toEqual(warnings)
})

test('a call passes its arguments and returns a readable result', async () => {
  const { node, client } = await serve()
  node.onCall = (...call) => ({ call, total: 12n, by: new Map([['a', 1]]) })
  const { result } = await client.send('POST /v1/call', {
    type: 'Counter',
    name: 'a/b',
    method: 'add',
    args: [1, { x: null }],
  })
  expect(result).toEqual({ call: ['Counter', 'a/b', 'add', [1, { x: null }]], total: '12n', by: { a: 1 } })
  node.onCall = () => undefined
  expect(await client.send('POST /v1/call', { type: 'Counter', name: 'a', method: 'add', args: [] })).toEqual(
    {},
  )
})

test('a request without a result is answered with an empty object', async () => {
  const { client } = await serve()
  expect(await client.send('POST /v1/delete', { type: 'Counter', name: 'visits' })).toEqual({})
})

test('the client has the types of the table, and the server refuses the same bodies', async () => {
  const { client } = await serve()
  expectTypeOf<AnswerOf<'POST /v1/leave'>>().toEqualTypeOf<{ handedOver: boolean }>()
  const refused = [
    // @ts-expect-error it has no body
    client.send('POST /v1/delete'),
    // @ts-expect-error `record` is missing
    client.send('POST /v1/restore-record', { type: 'A', name: 'a' }),
    // @ts-expect-error a text is no number
    client.send('POST /v1/history', { type: 'A', name: 'a', limit: '3' }),
  ]
  expect(await Promise.all(refused.map(code))).toEqual(refused.map(() => 'BAD_INPUT'))
})

test('an operation gets only the fields that its route reads, and one without a route is not offered', async () => {
  const { node, client } = await serve()
  const body = { type: 'A', name: 'a', force: true, keepName: true }
  await client.send('POST /v1/restart', body)
  expect(node.asked).toEqual(['restart A/a force'])
  expect(await code(client.send('POST /v1/hasActor' as 'POST /v1/explain', body))).toBe('UNKNOWN_ROUTE')
  expect(await code(client.send('POST /v1/resume', []))).toBe('BAD_INPUT')
})

test('a slow request is reported while it waits, and a quick one never', async () => {
  const dir = dataDir()
  const { node } = await serve(dir)
  const onSlow = vi.fn()
  const call = () =>
    new ControlClient(dir, onSlow).send('POST /v1/call', { type: 'A', name: 'a', method: 'm', args: [] })
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  node.onCall = () => undefined
  await call()
  vi.advanceTimersByTime(3000)
  expect(onSlow).not.toHaveBeenCalled()
  node.onCall = () => void vi.advanceTimersByTime(3000)
  await call()
  expect(onSlow).toHaveBeenCalledOnce()
})

test('errors keep their code, message, class, stack, actor and causes', async () => {
  const { node, client } = await serve()
  node.onCall = () => {
    throw Object.assign(new Error('no such coffee'), {
      code: 'ACTOR_ERROR',
      className: 'CoffeeError',
      remoteStack: 'at barista',
      actor: 'A/a',
      cause: new Error('no beans'),
      errors: [new Error('no milk'), 'nor sugar'],
    })
  }
  const error = await client
    .send('POST /v1/call', { type: 'A', name: 'a', method: 'm', args: [] })
    .catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({
    code: 'ACTOR_ERROR',
    message: 'no such coffee',
    wire: {
      className: 'CoffeeError',
      stack: 'at barista',
      actor: 'A/a',
      cause: { message: 'no beans' },
      errors: [{ message: 'no milk' }, { message: 'nor sugar' }],
    },
  })
})

test('bad requests are refused with BAD_INPUT and leave the server working', async () => {
  const { client } = await serve()
  expect(await code(client.send('POST /v1/call', { type: '', name: 'a', method: 'm', args: [] }))).toBe(
    'BAD_INPUT',
  )
  expect(
    await code(client.send('POST /v1/call', { type: 'A', name: 'a', method: 'm', args: 'x' as never })),
  ).toBe('BAD_INPUT')
  const huge = 'x'.repeat(17 * 1024 * 1024)
  expect(await code(client.send('POST /v1/call', { type: 'A', name: 'a', method: 'm', args: [huge] }))).toBe(
    'TOO_LARGE',
  )
  expect((await client.send('GET /v1/status')).name).toBe('shop-1')
})

test('[socket-is-private]: the socket and its description are for the owner alone', async () => {
  const dir = dataDir()
  await serve(dir)
  expect(statSync(socketIn(dir)).mode & 0o777).toBe(0o600)
  expect(statSync(join(dir, 'control.info')).mode & 0o777).toBe(0o600)
})

test('[keep-live-socket]: a second server refuses a directory in use and leaves the first working', async () => {
  const dir = dataDir()
  const { client } = await serve(dir)
  expect(await code(startControlServer(new FakeNode(dir)))).toBe('DATA_DIR_IN_USE')
  expect((await client.send('GET /v1/status')).name).toBe('shop-1')
})

test('[keep-live-socket]: the socket of a killed node is replaced', async () => {
  const dir = dataDir()
  writeFileSync(join(dir, 'control.sock'), '')
  const { client } = await serve(dir)
  expect((await client.send('GET /v1/status')).name).toBe('shop-1')
})

test.each(['short', 'long'.repeat(25)])(
  'a copy of a data directory does not lead to the node of the original: %s',
  async (name) => {
    const [original, copy] = [dataDir(name), dataDir()]
    const { client } = await serve(original)
    copyFileSync(join(original, 'control.info'), join(copy, 'control.info'))
    expect(await code(new ControlClient(copy).send('GET /v1/status'))).toBe('NOT_RUNNING')
    await (await serve(copy)).server.close()
    expect((await client.send('GET /v1/status')).name).toBe('shop-1')
  },
)

test('a renamed data directory leads to its own node, not to a new one under the old name', async () => {
  const [before, after] = [dataDir(), dataDir()]
  const { node } = await serve(before)
  renameSync(before, after)
  mkdirSync(before)
  await serve(before)
  await new ControlClient(after).send('POST /v1/leave')
  expect(node.asked).toEqual(['leave'])
})

test.each(['short', 'long'.repeat(25)])(
  '[remove-only-own-socket]: a node whose directory was renamed leaves the socket of its successor alone: %s',
  async (name) => {
    const dir = dataDir(name)
    const { server } = await serve(dir)
    renameSync(dir, dataDir())
    mkdirSync(dir)
    await serve(dir)
    await server.close()
    expect(readLocation(dir)).toBeDefined()
    expect((await new ControlClient(dir).send('GET /v1/status')).name).toBe('shop-1')
  },
)

test('[close-without-waiting]: a leave that closes the server is answered', async () => {
  const { node, server, client } = await serve()
  node.onLeave = () => server.close()
  await client.send('POST /v1/leave')
  expect(node.asked).toEqual(['leave'])
  expect(existsSync(socketIn(node.dataDir))).toBe(false)
})

test('without a node: NOT_RUNNING, and the message says how to start one', async () => {
  const client = new ControlClient(dataDir())
  await expect(client.send('GET /v1/status')).rejects.toMatchObject({
    code: 'NOT_RUNNING',
    message: expect.stringContaining('mesh node --data-dir'),
  })
})

test.each([
  [1n, '1n'],
  [new Set([1, 2n]), [1, '2n']],
  [new Map([[1, 'a']]), [[1, 'a']]],
  [new Date(0), '1970-01-01T00:00:00.000Z'],
  [new Uint8Array([1, 2]), 'base64:AQI='],
  [Number.NaN, 'NaN'],
  [{ a: undefined, b: () => 1, c: [undefined] }, { c: [null] }],
  [new RangeError('far'), { name: 'RangeError', message: 'far' }],
])('%o is readable as %o', (value, readable) => {
  expect(toReadable(value)).toEqual(readable)
})

test('cycles and extreme depth end', () => {
  const cycle: Record<string, unknown> = { n: 1 }
  cycle['self'] = cycle
  expect(toReadable(cycle)).toEqual({ n: 1, self: '…' })
  let deep: unknown = 0
  for (let i = 0; i < 10_000; i += 1) deep = { deep }
  expect(JSON.stringify(toReadable(deep))).toContain('…')
})

test('a silent stream lasts while its node answers, and ends once that is frozen', async () => {
  const { client } = await serve()
  vi.spyOn(ControlSocket.prototype, 'lines').mockReturnValueOnce(new Promise(() => {}))
  const probe = vi.spyOn(client, 'send').mockResolvedValue([] as never)
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const ended = code(client.backup({}, async () => {}))
  await vi.advanceTimersByTimeAsync(120_000)
  expect(probe).toHaveBeenCalledTimes(3)
  probe.mockRejectedValue({ code: 'NO_ANSWER' })
  await vi.advanceTimersByTimeAsync(35_000)
  expect(await ended).toBe('NO_ANSWER')
})
