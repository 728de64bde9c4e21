// A watch of the key-value store over the control socket. Its answer is a line of JSON for every change, until the client
// hangs up.

import type { ServerResponse } from 'node:http'
import { count, object, optional, text } from '../../checkpoint/shapes.ts'
import type { KeyValueStore } from '../api/kv.ts'
import { toReadable } from './readable.ts'
import { bodyOf } from './serve.ts'
import { errorToWire, type KvWatchLine } from './wire.ts'

const watch = object<{ readonly key?: string; readonly prefix?: string; readonly after?: number }>({
  key: optional(text()),
  prefix: optional(text()),
  after: optional(count),
})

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
