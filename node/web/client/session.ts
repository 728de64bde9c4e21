// All that a client has open, and the connection that carries it. Connections come and go; each new one is told
// everything again. A call keeps its number, by which its actor knows a repeat.

import {
  BEAT_MS,
  type ClientMessage,
  encodeMessage,
  type GatewayMessage,
  type Problem,
} from '../http/protocol.ts'
import { type Connect, type Connection, Silence } from './connection.ts'
import { ClientError, type Failure } from './error.ts'
import type { ClientCallOptions } from './types.ts'

/** Actors remember a session three times as long, so no repeat comes too late. */
const RESEND_MS = 5 * 60_000
/** Pauses between connections double, from the first to the longest. */
const FIRST_PAUSE_MS = 50
const LONGEST_PAUSE_MS = 5000
/** How long a gateway that cannot reach one actor still serves the others, before the next one is tried. */
const MOVE_MS = 1000
const PATIENCE_MS = 3 * BEAT_MS
const LONGEST_PATIENCE_MS = 60_000

const CLOSED: Failure = { code: 'CLIENT_CLOSED', detail: 'the client was closed' }

export interface Target {
  readonly type: string
  readonly name: string
  readonly method: string
}

interface Call {
  readonly target: Target & { readonly key?: string }
  readonly actor: string
  readonly body: string
  /** Attempts that may have taken effect. */
  inDoubt: number
  readonly until: number
  readonly expire: () => void
  readonly resolve: (result: unknown) => void
  readonly fail: (failure: Failure) => void
}

/** A watch or a presence. */
export interface Lasting {
  readonly request: ({ kind: 'watch' } & Target) | { kind: 'present'; type: string; name: string }
  readonly body: string
  hear?(message: Extract<GatewayMessage, { live: boolean }>, body: unknown): void
  /** No gateway serves it for now. */
  pause?(): void
  end(error?: ClientError): void
}

/** The state of one connection. */
interface Line {
  readonly connection: Connection
  /** Nothing is sent before the welcome, which has the gateway's limits. */
  welcome?: Extract<GatewayMessage, { kind: 'welcome' }>
  welcomedAt?: number
  /** Heartbeats during which a watch waited for the first value on this connection. */
  vainBeats: number | 'served'
  /** The actors of unanswered calls. Abandoned calls stay, because the gateway still counts them. */
  readonly sent: Map<number, string>
  /** Actors that this gateway could not reach. Their later calls wait, so as not to overtake. */
  readonly unreached: Set<string>
}

/** Whether another gateway, or a later attempt, may succeed. Not by the status alone, which a PublicError can have, too. */
const isPassing = ({ status, code }: Problem): boolean =>
  (status === 503 && code === 'UNAVAILABLE') || (status === 504 && code === 'CALL_TIMEOUT')

/** Whether the same hello would be refused again. */
const isFinal = ({ status }: Problem): boolean => status < 500 && status !== 408 && status !== 429

export class ClientSession {
  /** Not `randomUUID`, which pages lack without HTTPS. */
  readonly id = crypto.getRandomValues(new Uint32Array(4)).join('-').padEnd(16, '-')
  readonly #urls: readonly string[]
  readonly #connect: Connect
  readonly #token: () => Promise<string | undefined>
  /** In the order of their numbers. */
  readonly #calls = new Map<number, Call>()
  readonly #lasting = new Map<number, Lasting>()
  #numbers = 0
  #line: Line | undefined
  /** For the next connection: the end of a pause, or a move. */
  #timer: ReturnType<typeof setTimeout> | undefined
  #turn = 0
  #pauseMs = FIRST_PAUSE_MS
  #patienceMs = PATIENCE_MS
  /** The cause for a call that runs out of time. */
  #lastError: unknown
  #isClosed = false

  constructor(urls: readonly string[], connect: Connect, token: () => Promise<string | undefined>) {
    this.#urls = urls
    this.#connect = connect
    this.#token = token
  }

  call(target: Target, body: string, options: ClientCallOptions): Promise<unknown> {
    const { idempotencyKey: key, signal, timeoutMs = RESEND_MS } = options
    const n = this.#numbers++
    const actor = `${target.type}/${target.name}`
    return new Promise((resolve, reject) => {
      const giveUp = (code: string, what: string, cause: unknown): void => {
        call.fail({ code, detail: `the call of ${actor}.${target.method} ${what}`, cause })
        if (this.#isIdle) this.#hangUp()
      }
      const abort = () => giveUp('CALL_CANCELLED', 'was cancelled', signal?.reason)
      const expire = () => giveUp('NO_ANSWER', 'got no answer in time', this.#lastError)
      const waitMs = Math.min(timeoutMs, RESEND_MS)
      const timer = setTimeout(expire, waitMs)
      const forget = (): void => {
        this.#calls.delete(n)
        clearTimeout(timer)
        signal?.removeEventListener('abort', abort)
      }
      const call: Call = {
        target: { ...target, ...(key !== undefined && { key }) },
        actor,
        body,
        inDoubt: 0,
        until: Date.now() + waitMs,
        expire,
        resolve(result) {
          forget()
          resolve(result)
        },
        fail(failure) {
          forget()
          reject(new ClientError({ ...failure, executed: call.inDoubt > 0 ? 'unknown' : 'no' }))
        },
      }
      if (this.#isClosed) return call.fail(CLOSED)
      if (signal?.aborted) return abort()
      signal?.addEventListener('abort', abort)
      this.#calls.set(n, call)
      this.#sendCalls()
      this.#dial()
    })
  }

  /** Returns its ID. */
  begin(lasting: Lasting): number {
    const id = this.#numbers++
    if (this.#isClosed) lasting.end()
    else this.#lasting.set(id, lasting)
    this.announce(id)
    this.#dial()
    return id
  }

  /** Sends its request with the body that it has now. */
  announce(id: number): void {
    const lasting = this.#lasting.get(id)
    if (lasting === undefined || this.#line?.welcome === undefined) return
    const failure = send(this.#line, { ...lasting.request, id }, lasting.body)
    if (failure !== undefined) this.end(id, failure)
  }

  end(id: number, failure?: Failure): void {
    const lasting = this.#lasting.get(id)
    if (lasting === undefined) return
    this.#lasting.delete(id)
    if (this.#line?.welcome) this.#line.connection.send({ kind: 'end', id })
    lasting.end(failure && new ClientError(failure))
  }

  close(): void {
    this.#isClosed = true
    this.#endAll()
  }

  #endAll(failure?: Failure): void {
    this.#hangUp()
    for (const call of this.#calls.values()) call.fail(failure ?? CLOSED)
    for (const id of [...this.#lasting.keys()]) this.end(id, failure)
  }

  get #isIdle(): boolean {
    return this.#calls.size + this.#lasting.size === 0
  }

  #sendCalls(): void {
    const line = this.#line
    if (line?.welcome === undefined) return
    const { connection, sent, unreached, welcome } = line
    const busy = connection.keepsOrder ? undefined : new Set(sent.values())
    let floor: number | undefined
    for (const [n, call] of this.#calls) {
      floor ??= n
      if (sent.size >= welcome.maxCalls) return
      if (sent.has(n) || unreached.has(call.actor) || busy?.has(call.actor)) continue
      // Timers stand still while a laptop sleeps. By now the actor may have forgotten an earlier attempt.
      if (Date.now() > call.until) {
        call.expire()
        continue
      }
      const failure = send(line, { kind: 'call', ...call.target, n, floor }, call.body)
      if (failure !== undefined) call.fail(failure)
      else {
        call.inDoubt++
        sent.set(n, call.actor)
        busy?.add(call.actor)
      }
    }
  }

  #hear(line: Line, message: GatewayMessage, body: unknown): void {
    const problem = body as Problem
    switch (message.kind) {
      case 'welcome':
        if (line.welcome !== undefined) return // for a renewed token
        line.welcome = message
        line.welcomedAt = Date.now()
        // Watches first, so that the results of calls wait for them.
        for (const id of [...this.#lasting.keys()]) this.announce(id)
        return this.#sendCalls()
      case 'beat':
        return this.#beat(line)
      case 'result':
        this.#lastError = undefined
        line.sent.delete(message.n)
        this.#calls.get(message.n)?.resolve(body)
        return this.#sendCalls()
      case 'failed':
        line.sent.delete(message.n)
        this.#failed(line, message.n, problem)
        return this.#sendCalls()
      case 'value':
      case 'patch':
      case 'status':
        line.vainBeats = 'served'
        if (!message.live) this.#moveSoon()
        return this.#lasting.get(message.id)?.hear?.(message, body)
      case 'ended':
        if (!isPassing(problem)) return this.end(message.id, problem)
        this.#moveSoon()
        return this.#lasting.get(message.id)?.pause?.()
      case 'closing':
        if (line.welcome === undefined && isFinal(problem)) return this.#endAll(problem)
        return this.#lost(new ClientError(problem))
    }
  }

  #beat(line: Line): void {
    this.#patienceMs = PATIENCE_MS
    if (this.#isIdle) return this.#hangUp() // so that a script ends by itself
    // A partitioned peer still sends heartbeats, and times out only after 30 s. A call may be that slow, but no watch.
    const isWatching = [...this.#lasting.values()].some(({ request }) => request.kind === 'watch')
    if (isWatching && line.vainBeats !== 'served' && ++line.vainBeats * BEAT_MS >= PATIENCE_MS)
      this.#moveSoon()
  }

  #failed(line: Line, n: number, problem: Problem): void {
    const call = this.#calls.get(n)
    if (call === undefined) return
    if (problem.executed !== 'unknown') call.inDoubt--
    if (!isPassing(problem)) return call.fail(problem)
    this.#lastError = new ClientError(problem)
    line.unreached.add(call.actor)
    this.#moveSoon()
  }

  #dial(): void {
    if (this.#line !== undefined || this.#timer !== undefined || this.#isIdle) return
    try {
      const connection = this.#connect({
        url: absolute(this.#urls[this.#turn % this.#urls.length]!),
        session: this.id,
        token: this.#token,
        patienceMs: this.#patienceMs,
        onMessage: (message, body) => this.#hear(line, message, body),
        onLost: (cause) => this.#lost(cause),
      })
      const line: Line = { connection, vainBeats: 0, sent: new Map(), unreached: new Set() }
      this.#line = line
    } catch (cause) {
      this.#endAll({ code: 'BAD_INPUT', detail: `the client's url cannot be used here: ${cause}`, cause })
    }
  }

  #hangUp(): void {
    this.#line?.connection.close()
    clearTimeout(this.#timer)
    this.#line = this.#timer = undefined
  }

  #lost(cause: unknown): void {
    this.#lastError = cause
    // A large message on a slow network looks like silence, and would never arrive without more time.
    if (cause instanceof Silence) this.#patienceMs = Math.min(2 * this.#patienceMs, LONGEST_PATIENCE_MS)
    const hasLasted = Date.now() - (this.#line?.welcomedAt ?? Infinity) > LONGEST_PAUSE_MS
    this.#pauseMs = hasLasted ? FIRST_PAUSE_MS : Math.min(2 * this.#pauseMs, LONGEST_PAUSE_MS)
    this.#move(this.#pauseMs * Math.random()) // by chance, so that the clients of a lost peer do not come all at once
  }

  /** The gateway's peer may be cut off from the others. */
  #moveSoon(): void {
    this.#timer ??= setTimeout(() => this.#move(0), MOVE_MS * (1 + Math.random()))
  }

  #move(pauseMs: number): void {
    this.#hangUp()
    this.#turn++
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.#dial()
    }, pauseMs)
    for (const lasting of this.#lasting.values()) lasting.pause?.()
  }
}

/** Refuses a message that is too large: it would close this connection, and each later one. */
function send({ connection, welcome }: Line, message: ClientMessage, body: string): Failure | undefined {
  const limit = welcome!.maxMessageBytes
  const text = encodeMessage(message, body)
  if (3 * text.length > limit && new Blob([text]).size > limit)
    return { code: 'TOO_LARGE', status: 413, detail: `the gateway takes ${limit} bytes in a message` }
  connection.send(message, body)
  return undefined
}

/** Not before the first connection, because a server that renders a page has no location. */
const absolute = (url: string): string =>
  new URL(url, Reflect.get(globalThis, 'location')?.href).href.replace(/\/$/, '')
