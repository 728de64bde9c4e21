// Temporal values, URLs, RegExps, buffers and errors between pages and actors.

import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { builtInSamples, comparable } from '../../../checkpoint/test-support/built-ins.ts'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, type Connection, PublicError } from '../../index.ts'
import { createGateway } from '../http/index.ts'
import { decodeGatewayMessage, encodeBody, encodeMessage } from '../http/protocol.ts'
import { connect, SESSION } from '../http/test-support/served.ts'
import { type ClientOptions, createClient } from './index.ts'
import { listening } from './test-support/balancer.ts'

const SAMPLES = builtInSamples()
type Sample = keyof typeof SAMPLES

class Shelf extends Actor {
  static readonly options = { methods: { get: { read: true }, sample: { read: true } } }
  override state = { kept: 0 as unknown }
  put(value: unknown): void {
    this.state.kept = value
  }
  putText(text: string): void {
    this.put(text)
  }
  get(): { readonly kept: unknown } {
    return { kept: this.state.kept }
  }
  sample(name: Sample): unknown {
    return SAMPLES[name]
  }
  read(): void {
    readFileSync(`${import.meta.dirname}/missing`)
  }
  wrap(): void {
    throw Object.assign(new Error('outer', { cause: new Error('inner') }), { first: new Error('member') })
  }
  async failures(): Promise<unknown[]> {
    const other = this.context.actor(Shelf, 'other')
    const caught = (error: unknown): unknown => error
    return [
      await (async () => this.read())().catch(caught),
      await other.read().catch(caught),
      await other.wrap().catch(caught),
    ]
  }
  async refuse(): Promise<void> {
    throw new PublicError('REFUSED', 'No.', { data: { reasons: await this.failures() } })
  }
  protected override onMessage(connection: Connection, message: unknown): void {
    connection.send(typeof message === 'string' ? this.sample(message as Sample) : message)
  }
}

async function serve(options?: Partial<ClientOptions>) {
  const mesh = await createTestMesh({ actors: { Shelf }, peers: 1 })
  const gateway = createGateway(mesh.node, {
    user: () => ({ id: 'ada' }),
    budget: { watchMsPerSecond: 1e6 }, // On a busy machine, watches would rest.
    actors: (expose) => ({
      Shelf: expose(Shelf, {
        allow: () => true,
        methods: {
          put: [z.unknown()],
          putText: [z.string()],
          get: [],
          sample: [z.enum(Object.keys(SAMPLES) as Sample[])],
          failures: [],
          refuse: [],
        },
        connect: z.unknown(),
      }),
    }),
  })
  const server = createServer()
  gateway.attach(server)
  const { url } = await listening(server)
  const client = createClient<typeof gateway>({ url, ...options })
  onTestFinished(async () => {
    client.close()
    await gateway.close()
    await mesh.close()
  })
  const post = (method: string, headers = {}, body = '') =>
    fetch(`${url}/Shelf/a/${method}`, { method: 'POST', headers, body })
  return { url, post, shelf: client.actor('Shelf', 'a'), direct: mesh.actor(Shelf, 'a') }
}

describe.each(['websocket', 'http'] as const)('over %s', (transport) => {
  test('each kind comes back equal from a call, a watch and a connection', async () => {
    const { shelf } = await serve({ transport })
    const watch = shelf.watch.get()
    watch.subscribe(() => {})
    const connection = shelf.connect()
    for (const [name, value] of [['all', SAMPLES], ...Object.entries(SAMPLES)]) {
      await shelf.put(value)
      expect(comparable((await shelf.get()).kept), `${name}`).toEqual(comparable(value))
      await vi.waitFor(() =>
        expect(comparable(watch.state.value?.kept), `${name}`).toEqual(comparable(value)),
      )
      const answer = new Promise((resolve) => connection.subscribe(resolve))
      connection.send(value)
      expect(comparable(await answer), `${name}`).toEqual(comparable(value))
    }
  })
})

test('a watcher can use its RegExp and change its URL, and no other watcher notices', async () => {
  const { shelf } = await serve()
  await shelf.put([/a/g, new URL('a:b')])
  const [one, other] = [shelf.watch.get(), shelf.watch.get()]
  for (const watch of [one, other]) watch.subscribe(() => {})
  await vi.waitFor(() => expect(one.state.hasValue && other.state.hasValue).toBe(true))
  const [pattern, url] = one.state.value!.kept as [RegExp, URL]
  expect(pattern.test('a')).toBe(true)
  url.hash = 'c'
  expect(comparable(other.state.value!.kept)).toEqual(comparable([/a/g, new URL('a:b')]))
})

test('a RegExp reaches no method whose schema wants a text', async () => {
  const { shelf } = await serve()
  await expect(shelf.putText(/a/ as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENTS' })
})

test('plain JSON has their usual texts', async () => {
  const { post, direct } = await serve()
  await direct.put(SAMPLES)
  const { instant, zoned, date, time, dateTime, yearMonth, monthDay, duration, url, pattern } = SAMPLES
  const texts = { instant, zoned, date, time, dateTime, yearMonth, monthDay, duration, url, pattern }
  expect(await (await post('get')).json()).toEqual({
    kept: {
      ...Object.fromEntries(Object.entries(texts).map(([name, value]) => [name, String(value)])),
      buffer: 'AQID',
      halves: [0.5, 0, 65_504],
      error: {
        name: 'RangeError',
        message: 'too far',
        cause: { name: 'Error', message: 'why' },
        at: [[1, [2]]],
      },
      errors: {
        name: 'AggregateError',
        message: 'several',
        errors: [{ name: 'TypeError', message: 'one' }, 2],
      },
      aborted: { name: 'AbortError', message: 'enough' },
    },
  })
})

test('[errors-show-no-server]: not those of Node.js, and not those of another actor', async () => {
  const { post } = await serve()
  for (const encoding of ['json', 'devalue']) {
    const text = await (await post('failures', { 'mesh-encoding': encoding })).text()
    expect(text).toMatch(/ENOENT.*outer.*inner/)
    expect(text).not.toMatch(/stack|missing|\.ts|client\//i)
  }
})

test('[errors-show-no-server]: nor those in the data of a PublicError', async () => {
  const { post } = await serve()
  const text = await (await post('refuse')).text()
  expect(text).toMatch(/ENOENT.*outer/)
  expect(text).not.toMatch(/stack|missing|\.ts|client\//i)
})

test('[unreadable-value-fails-alone]: without Temporal, a call, a watch and a message fail, and the rest goes on', async () => {
  const { shelf } = await serve()
  const unreadable = { code: 'UNREADABLE_VALUE', message: expect.stringContaining('Temporal.Instant') }
  await shelf.put(SAMPLES.instant)
  onTestFinished(() => void vi.unstubAllGlobals())
  vi.stubGlobal('Temporal', undefined) // The peer goes on with the polyfill.
  const watch = shelf.watch.get()
  watch.subscribe(() => {})
  const connection = shelf.connect()
  const heard: unknown[] = []
  connection.subscribe((message) => heard.push(message))
  connection.onError((error) => heard.push(error))
  connection.send('instant')
  connection.send('url')
  await expect(shelf.get()).rejects.toMatchObject(unreadable)
  await vi.waitFor(() =>
    expect([watch.state.error, ...heard]).toMatchObject([unreadable, unreadable, SAMPLES.url]),
  )
  await shelf.put(1)
  await vi.waitFor(() => expect(watch.state.value).toEqual({ kept: 1 }))
  expect(connection.status).toMatchObject({ live: true, resumes: 0 })
})

test('[unreadable-value-fails-alone]: without Float16Array, a problem loses only that part of its data', () => {
  const result = encodeMessage({ kind: 'result', n: 1 }, encodeBody(SAMPLES.halves))
  const failed = encodeMessage({ kind: 'failed', n: 1 }, encodeBody({ code: 'A', data: [SAMPLES.halves, 1] }))
  onTestFinished(() => void vi.unstubAllGlobals())
  vi.stubGlobal('Float16Array', undefined)
  expect(decodeGatewayMessage(result)).toMatchObject({
    message: { kind: 'failed', n: 1 },
    body: { code: 'UNREADABLE_VALUE', detail: expect.stringContaining('Float16Array') },
  })
  expect(decodeGatewayMessage(failed).body).toEqual({ code: 'A', data: [undefined, 1] })
})

test('[unreadable-value-fails-alone]: the gateway refuses for a page up to 0.7, which keeps its socket', async () => {
  const { url, direct } = await serve()
  const page = await connect(url)
  const actor = { type: 'Shelf', name: 'a' }
  const body = { code: 'PAGE_OUTDATED' }
  page.send({ kind: 'hello', session: SESSION })
  await page.next()
  for (const [n, name] of ['instant', 'halves', 'buffer', 'error'].entries()) {
    page.send({ kind: 'call', ...actor, n, floor: 0, method: 'sample' }, [name])
    expect(await page.next()).toMatchObject({ kind: 'failed', n, body })
  }
  const lookalike = ['[', 'BuiltIn', ',["BuiltIn",', Uint8Array.of(1)]
  await direct.put(lookalike)
  page.send({ kind: 'watch', ...actor, id: 0, method: 'get' }, [])
  expect(await page.next()).toMatchObject({ kind: 'value', body: { kept: lookalike } })
  await direct.put(SAMPLES.url)
  expect(await page.next()).toMatchObject({ kind: 'ended', id: 0, body })
  page.send({ kind: 'connect', ...actor, id: 1, key: 0, attempt: 0, wasOpen: false })
  expect(await page.next()).toMatchObject({ kind: 'open' })
  page.send({ kind: 'send', id: 1 }, 'date')
  await vi.waitFor(async () => expect(await page.next()).toMatchObject({ kind: 'closed', id: 1, body }))
})
