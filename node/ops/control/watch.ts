// Watches over the control socket. Their answer is a line of JSON for every change, until the client hangs up.

import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { count, flag, list, object, optional, text } from '../../../checkpoint/shapes.ts'
import type { Progress } from '../../api/archive.ts'
import type { KeyValueStore } from '../../api/kv.ts'
import type { ActorName } from '../../api/status.ts'
import { RECORD } from '../../api/watch.ts'
import { toLine } from './lines.ts'
import { toReadable } from './readable.ts'
import type { ControlledNode } from './routes.ts'
import { bodyOf } from './serve.ts'
import { type ChangesRequest, errorToWire, type RowsRequest, type VerifyLine } from './wire.ts'

const watch = object<{ readonly key?: string; readonly prefix?: string; readonly after?: number }>({
  key: optional(text()),
  prefix: optional(text()),
  after: optional(count),
})

const actor = object<ActorName>({ type: text(), name: text() })

const feed = object<ChangesRequest>({ type: text(), after: optional(text()), follow: flag })

const rows = object<RowsRequest>({ file: text(), key: optional(text()), types: list(text()) })

export type RowsIn = (
  backup: { url: string; key?: string },
  types: readonly string[],
  signal: AbortSignal,
) => AsyncIterable<unknown>

export function watchKv(kv: KeyValueStore, body: unknown, response: ServerResponse): Promise<void> {
  const { key = '', prefix, ...from } = bodyOf(watch, body)
  return stream(
    response,
    (signal) => kv.watch(prefix === undefined ? key : { prefix }, { signal, ...from }),
    (change) => (change.kind === 'put' ? { ...change, value: toReadable(change.value) ?? null } : change),
  )
}

export function watchActor(node: ControlledNode, body: unknown, response: ServerResponse): Promise<void> {
  const { type, name } = bodyOf(actor, body)
  return stream(response, (signal) => node.actor(type, name).with({ signal }).watch[RECORD]!(), Number)
}

export function watchChanges(node: ControlledNode, body: unknown, response: ServerResponse): Promise<void> {
  const { type, ...options } = bodyOf(feed, body)
  return stream(
    response,
    (signal) => node.changes(type, { ...options, signal }),
    (change) => ({ ...toLine(change), cursor: change.cursor }),
  )
}

export function streamRows(rowsIn: RowsIn, body: unknown, response: ServerResponse): Promise<void> {
  const { file, key, types } = bodyOf(rows, body)
  return stream(
    response,
    (signal) => rowsIn({ url: file, ...(key !== undefined && { key }) }, types, signal),
    (line) => line,
  )
}

export function streamVerification(node: ControlledNode, response: ServerResponse): Promise<void> {
  const begin = (signal: AbortSignal): AsyncIterable<VerifyLine> => {
    const lines = new Readable({ objectMode: true, read() {} })
    const onProgress = (progress: Progress): void => {
      signal.throwIfAborted() // Nobody waits for the rest, and a bucket charges for it.
      if (lines.readableLength === 0) lines.push(progress)
    }
    node.verifyArchive({ onProgress }).then(
      (verified) => {
        lines.push(verified)
        lines.push(null)
      },
      (error: Error) => lines.destroy(error),
    )
    return lines
  }
  return stream(response, begin, (line) => line)
}

/** Ends with the watch, or when nobody listens any more. The last line says how it has ended. */
async function stream<Change>(
  response: ServerResponse,
  begin: (signal: AbortSignal) => AsyncIterable<Change>,
  toJson: (change: Change) => unknown,
): Promise<void> {
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  const send = (line: object): boolean => response.write(`${JSON.stringify(line)}\n`)
  const changes = begin(gone.signal)
  response.writeHead(200, { 'content-type': 'application/x-ndjson', connection: 'close' })
  response.flushHeaders()
  try {
    for await (const change of changes) {
      if (!send({ change: toJson(change) })) await once(response, 'drain', { signal: gone.signal })
      if (gone.signal.aborted) return
    }
    send({ done: true })
  } catch (error) {
    if (!gone.signal.aborted) send({ error: errorToWire(error) })
  }
  response.end()
}
