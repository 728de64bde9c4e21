// A connection without a WebSocket: one event stream down, and one POST at a time up, with all that has waited for it.

import { createParser } from 'eventsource-parser'
import {
  BEAT_MS,
  encodeMessage,
  PROTOCOLS,
  PROTOCOLS_PARAMETER,
  piecesOf,
  SEPARATOR,
  STREAM_HEADER,
  STREAM_PATH,
} from '../http/protocol.ts'
import { type Connect, withRoom } from './connection.ts'
import { ClientError } from './error.ts'

/** A load balancer may give a POST to a peer that has just gone, while the stream is well. */
const ATTEMPTS = 4
const PAUSE_MS = 100
/** The time for a POST, and for each of its characters on a slow network. */
const POST_MS = 3 * BEAT_MS
const CHARACTER_MS = 0.1
/** A POST may have gone to a lost machine, which never answers. So a copy follows after this time, and the characters' time. */
const COPY_MS = 1000
/** Four pieces. A larger batch might not arrive in the time that a gateway allows for a body. */
const BATCH_LENGTH = 70_000
/** Each POST counts in the user's budget, so pings that come in quick succession share one answer. */
const PONG_MS = 250

export const overStream: Connect = ({ url, room, onMessage, onLost }) => {
  const closing = new AbortController()
  const { signal } = closing
  const waiting: string[] = []
  let token: string | undefined
  let address: string | undefined
  let maxBytes: number | undefined
  let batches = 0
  let isPosting = false
  /** The last one that the stream has brought. */
  let mark = '0'
  /** A ping has come since the last batch left. */
  let isPongDue = false
  let isPonging = false
  /** The stream stays open, unheard, while the last batches leave: the gateway takes none without it. */
  let isClosed = false

  const lose = (cause: unknown): void => {
    if (isClosed) closing.abort()
    else onLost(cause)
  }
  const post = (
    to: string,
    body: string,
    headers: Record<string, string>,
    signal: AbortSignal,
  ): Promise<Response> =>
    fetch(withRoom(to, room), {
      method: 'POST',
      headers: { ...headers, ...(token && { authorization: `Bearer ${token}` }) },
      credentials: 'include', // as a WebSocket does
      body,
      signal,
    })

  async function listen(hello: string): Promise<never> {
    const response = await post(offerTo(url), hello, { accept: 'text/event-stream' }, signal)
    if (!hasType(response, 'text/event-stream')) throw await errorOf(response)
    const parser = createParser({
      onEvent({ event, data }) {
        if (signal.aborted) return
        if (event === 'address') address = data
        else if (event === 'ping') pong(data).catch(lose)
        else if (!isClosed) {
          if (data.startsWith('{')) maxBytes ??= JSON.parse(data.split('\n', 1)[0]!).maxMessageBytes
          onMessage(data)
        }
      },
    })
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
    for (let part = await reader.read(); !part.done; part = await reader.read()) parser.feed(part.value)
    throw new Error(`${url} has ended the stream`)
  }

  async function pong(data: string): Promise<void> {
    if (data !== '') mark = data
    isPongDue = true
    if (isPonging) return
    isPonging = true
    while (isPongDue && !signal.aborted) {
      await flush()
      await sleep(PONG_MS)
    }
    isPonging = false
  }

  async function flush(): Promise<void> {
    if (isPosting) return
    isPosting = true
    await undefined // for the other messages of this turn
    do await deliver(nextBatch())
    while (waiting.length > 0)
    isPosting = false
    if (isClosed) closing.abort()
  }

  function nextBatch(): string {
    let batch = ''
    for (const text of [...waiting]) {
      const longer = batch === '' ? text : batch + SEPARATOR + text
      if (batch !== '' && longer.length > Math.min(maxBytes! / 3, BATCH_LENGTH)) break // a character takes up to three bytes
      batch = longer
      waiting.shift()
    }
    return batch
  }

  async function deliver(batch: string): Promise<void> {
    const n = ++batches
    const transferMs = CHARACTER_MS * batch.length
    for (let failures = 0; ;) {
      const headers = { [STREAM_HEADER]: `${address},${n},${mark}` }
      isPongDue = false
      const late = AbortSignal.timeout(Math.ceil(POST_MS + transferMs))
      try {
        return await withCopies(COPY_MS + transferMs, async (over) => {
          const response = await post(
            url + STREAM_PATH,
            batch,
            headers,
            AbortSignal.any([signal, late, over]),
          )
          if (response.status !== 204) throw await errorOf(response)
        })
      } catch (error) {
        const { status = 500, retryAfter = 1 } = error instanceof ClientError ? error : {}
        if (signal.aborted || (status !== 429 && (status < 500 || ++failures === ATTEMPTS))) throw error
        await sleep(status === 429 ? 1000 * retryAfter : PAUSE_MS * failures)
      }
    }
  }

  return {
    send(message, body) {
      const text = encodeMessage(message, body)
      if (message.kind === 'hello') token = message.token
      if (address === undefined) return void listen(text).catch(lose)
      waiting.push(...piecesOf(text))
      flush().catch(lose)
    },
    close(isFinal) {
      isClosed = true
      if (!(isFinal && isPosting)) closing.abort()
    },
  }
}

/** Sends `request` again after each `everyMs` without an answer [batch-counts-once]. Only the first one can fail the whole. */
function withCopies(everyMs: number, request: (over: AbortSignal) => Promise<void>): Promise<void> {
  const over = new AbortController()
  let timer: ReturnType<typeof setInterval>
  return new Promise<void>((resolve, reject) => {
    let sent = 1
    request(over.signal).then(resolve, reject)
    timer = setInterval(() => sent++ < ATTEMPTS && request(over.signal).then(resolve, () => {}), everyMs)
  }).finally(() => {
    clearInterval(timer)
    over.abort()
  })
}

const offerTo = (url: string): string => `${url}${STREAM_PATH}?${PROTOCOLS_PARAMETER}=${PROTOCOLS.join()}`

/** The gateway's UNKNOWN_PROTOCOL, if it gives that answer to this client's offer. Never rejects. */
export async function refusalOfOffer(url: string): Promise<ClientError | undefined> {
  const error = await fetch(offerTo(url), { credentials: 'include', signal: AbortSignal.timeout(POST_MS) })
    .then(errorOf)
    .catch(() => undefined)
  return error?.code === 'UNKNOWN_PROTOCOL' ? error : undefined
}

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

const hasType = ({ headers }: Response, type: string) => headers.get('content-type')?.startsWith(type)

async function errorOf(response: Response): Promise<ClientError> {
  const { status, url } = response
  const text = await response.text()
  return new ClientError(
    hasType(response, 'application/problem+json')
      ? JSON.parse(text)
      : { code: 'NOT_A_GATEWAY', status, detail: `${url} answers ${status}, and not as a gateway does` },
  )
}
