// The key-value store over the control socket. Its requests are like all others, except for a watch: its answer is a
// line of JSON for every change, until the client hangs up.

import type { ServerResponse } from 'node:http'
import { anything, count, nullable, object, optional, text } from '../../checkpoint/shapes.ts'
import type { KeyValueStore, KvEntry } from '../api/kv.ts'
import { toReadable } from './readable.ts'
import { bodyOf } from './serve.ts'
import { type ControlMethods, errorToWire, type KvWatchLine, type ReadableEntry } from './wire.ts'

type KvRoute = Extract<keyof ControlMethods, `POST /v1/kv/${string}`>
type KvHandlers = {
  readonly [R in KvRoute]: (body: unknown) => Promise<ControlMethods[R]['response']>
}
type Request<R extends KvRoute> = ControlMethods[R]['request']

const key = text()
const version = optional(count)
const get = object<Request<'POST /v1/kv/get'>>({ key })
const put = object<Request<'POST /v1/kv/put'>>({ key, value: anything })
const swap = object<Request<'POST /v1/kv/swap'>>({ key, expected: nullable(count), value: anything })
const remove = object<Request<'POST /v1/kv/delete'>>({ key, ifVersion: version })
const keys = object<Request<'POST /v1/kv/keys'>>({ prefix: key })
const watch = object<{ readonly key?: string; readonly prefix?: string; readonly after?: number }>({
  key: optional(key),
  prefix: optional(key),
  after: version,
})

const readable = (entry: KvEntry | undefined): ReadableEntry | null =>
  entry === undefined ? null : { ...entry, value: toReadable(entry.value) ?? null }

export function kvHandlers(kv: KeyValueStore): KvHandlers {
  return {
    'POST /v1/kv/get': async (body) => ({ entry: readable(await kv.get(bodyOf(get, body).key)) }),
    'POST /v1/kv/put': async (body) => {
      const { key, value } = bodyOf(put, body)
      return { version: await kv.put(key, value) }
    },
    'POST /v1/kv/swap': async (body) => {
      const { key, expected, value } = bodyOf(swap, body)
      const done = await kv.compareAndSet(key, expected ?? undefined, value)
      return done.ok ? done : { ok: false, current: readable(done.current) }
    },
    'POST /v1/kv/delete': async (body) => {
      const { key, ...options } = bodyOf(remove, body)
      return { deleted: await kv.delete(key, options) }
    },
    'POST /v1/kv/keys': async (body) => ({ keys: await kv.keys(bodyOf(keys, body).prefix) }),
  }
}

/** Ends with the watch, or when nobody listens any more. An error is the last line. */
export async function streamWatch(kv: KeyValueStore, body: unknown, response: ServerResponse): Promise<void> {
  const { key = '', prefix, ...from } = bodyOf(watch, body)
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  const send = (line: KvWatchLine): boolean => response.write(`${JSON.stringify(line)}\n`)
  const changes = kv.watch(prefix === undefined ? key : { prefix }, { signal: gone.signal, ...from })
  response.writeHead(200, { 'content-type': 'application/x-ndjson', connection: 'close' })
  response.flushHeaders()
  try {
    for await (const change of changes) {
      const line = change.kind === 'put' ? { ...change, value: toReadable(change.value) ?? null } : change
      if (!send({ change: line })) await drained(response, gone.signal)
      if (gone.signal.aborted) return
    }
  } catch (error) {
    if (!gone.signal.aborted) send({ error: errorToWire(error) })
  }
  response.end()
}

function drained(response: ServerResponse, gone: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    response.once('drain', resolve)
    gone.addEventListener('abort', () => resolve(), { once: true })
  })
}
