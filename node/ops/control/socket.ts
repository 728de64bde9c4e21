// The client's side of a local socket (serve.ts): one request per connection, and errors as ControlError with the server's code.

import type { ClientRequest, RequestOptions } from 'node:http'
import type { Socket } from 'node:net'
import { resolve } from 'node:path'
import type { Duplex } from 'node:stream'
import { FORMAT_OF_0_6 } from '../../../checkpoint/format.ts'
import { MeshError } from '../../api/errors.ts'
import { refuseOtherOrOldFormat } from '../../driver/other-format.ts'
import { request } from '../../net/http/node-http.ts'
import { connectTo, isForbidden } from './location.ts'
import { ControlError, errorFromWire, UPGRADE_PROTOCOL, upgraded } from './wire.ts'

/** The routes that `mesh upgrade finalize` asks. */
const FOR_FINALIZING: ReadonlySet<string> = new Set(['GET /v1/status', 'POST /v1/upgrade/finalize'])

/** A server agrees to an upgrade as soon as its event loop turns. */
const UPGRADE_WAIT_MS = 10_000

/** The expected server, in words for errors. */
export interface SocketDelegate {
  /** `the node in ./data`. */
  readonly what: string
  /** The whole sentence for the case that nobody answers. */
  readonly notRunning: string
  /** Asked when nobody answers. Resolves with another sentence if the server is there, but has no socket at present. */
  readonly whyDeaf?: () => Promise<string | undefined>
}

/** Parses a line of a good answer in place of `JSON.parse`. */
export type LineParser = (line: Buffer) => unknown

interface Listener {
  readonly parse?: LineParser | undefined
  /** Gets each line of a good answer, parsed. While a promise that it returns is pending, the socket is not read. */
  heard(value: unknown): unknown
  ended(): void
  fail(error: unknown): void
  /** Makes it a request for an upgrade. */
  upgrade?(socket: Duplex): void
}

/** Runs when the wait for an answer is over. If it resolves, the server is alive, and the wait begins anew. */
type LivenessCheck = () => Promise<unknown>

interface SendOptions {
  readonly probe?: LivenessCheck | undefined
  readonly parse?: LineParser
}

const parseText: LineParser = (line) => JSON.parse(line.toString())

/** `JSON.stringify` alone writes 0 for it [json-arrives-as-written]. */
const withMinusZero = (_key: string, value: unknown): unknown =>
  Object.is(value, -0) ? (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON('-0') : value

const isAbsent = (error: unknown): boolean =>
  ['ENOENT', 'ENOTDIR', 'ECONNREFUSED'].includes((error as NodeJS.ErrnoException).code ?? '')

export class ControlSocket {
  readonly #directory: string
  readonly #delegate: SocketDelegate

  /** `directory`: where the socket is served. */
  constructor(directory: string, delegate: SocketDelegate) {
    this.#directory = resolve(directory)
    this.#delegate = delegate
  }

  /**
   * Resolves with the body of the answer. A Buffer as `body` is JSON already. Rejects with a ControlError: the server's,
   * NOT_RUNNING, NOT_ALLOWED, NO_ANSWER or DATA_DIR_OTHER_FORMAT.
   */
  send(route: string, body: unknown, waitMs: number, { probe, parse }: SendOptions = {}): Promise<unknown> {
    return new Promise((done, fail) => {
      this.#requestWithin(
        waitMs,
        route,
        body,
        { heard: done, ended: () => done(undefined), fail, parse },
        probe,
      )
    })
  }

  /**
   * Resolves with a connection to the server's `upgrade`, which has no time limit. Its bytes wait until they are read.
   * Rejects like {@link send}.
   */
  upgrade(waitMs = UPGRADE_WAIT_MS): Promise<Duplex> {
    return new Promise((upgrade, fail) => {
      const refused = () => fail(this.#noAnswer('did not upgrade the connection'))
      this.#requestWithin(waitMs, 'GET /v1/upgrade', undefined, {
        heard: refused,
        ended: refused,
        fail,
        upgrade,
      })
    })
  }

  /**
   * Requests an answer without an end, and calls back with each of its lines, parsed. Resolves when the signal is
   * aborted. Rejects with an error that the callback throws, and like {@link send}, also if the server ends the answer.
   */
  lines(
    route: string,
    body: unknown,
    heard: (line: unknown) => unknown,
    signal: AbortSignal,
    parse?: LineParser,
  ): Promise<void> {
    return new Promise((done, fail) => {
      const ended = () => fail(this.#noAnswer('ended its answer'))
      signal.addEventListener('abort', () => done())
      if (signal.aborted) done()
      else this.#request(route, body, { heard, ended, fail, parse }, signal)
    })
  }

  #requestWithin(
    waitMs: number,
    route: string,
    body: unknown,
    listener: Listener,
    probe?: LivenessCheck,
  ): void {
    const late = new AbortController()
    const outgoing = this.#request(route, body, listener, late.signal)
    const giveUp = (error: unknown): void => {
      listener.fail(error)
      late.abort()
    }
    const deadline = setTimeout(() => {
      if (probe === undefined) giveUp(this.#noAnswer(`did not answer within ${waitMs} ms`))
      else probe().then(() => outgoing.destroyed || deadline.refresh(), giveUp)
    }, waitMs)
    for (const event of ['close', 'error']) outgoing.on(event, () => clearTimeout(deadline))
  }

  #request(route: string, body: unknown, listener: Listener, signal: AbortSignal): ClientRequest {
    const { heard, ended, fail, upgrade, parse } = listener
    const [method, path] = route.split(' ')
    const sent = Buffer.isBuffer(body) ? body : (JSON.stringify(body, withMinusZero) ?? '')
    const headers = upgrade
      ? { connection: 'upgrade', upgrade: UPGRADE_PROTOCOL }
      : { 'content-length': Buffer.byteLength(sent) }
    const createConnection: RequestOptions['createConnection'] = (_, created) =>
      // A peer of another release may misread the request, and this one its answer. But a mesh of 0.7 has to be finalized,
      // and a process that would attach has its own refusal.
      void refuseOtherOrOldFormat(
        this.#directory,
        upgrade || FOR_FINALIZING.has(route) ? FORMAT_OF_0_6 : undefined,
      )
        .then(() => this.#connect(signal))
        .then((socket) => created(null, socket), created as (error: Error) => void)
    const outgoing = request({ createConnection, method, path, headers }, (response) => {
      const read = (line: Buffer): unknown => {
        const isEmpty = line.length === 0
        if (response.statusCode !== 200) throw errorFromWire(isEmpty ? '' : this.#parse(line))
        return isEmpty ? undefined : heard(this.#parse(line, parse))
      }
      const hangUp = (error: unknown): void => {
        fail(error)
        outgoing.destroy()
      }
      const guarded = (step: () => void): void => {
        try {
          step()
        } catch (error) {
          hangUp(error)
        }
      }
      // Not with node:readline, which also ends a line at U+2028. JSON may contain that.
      const rest: Buffer[] = []
      response.on('data', (chunk: Buffer) => {
        const lines: Buffer[] = []
        let from = 0
        for (let end = chunk.indexOf('\n'); end >= 0; end = chunk.indexOf('\n', from)) {
          lines.push(Buffer.concat([...rest.splice(0), chunk.subarray(from, end)]))
          from = end + 1
        }
        rest.push(chunk.subarray(from))
        response.pause()
        guarded(() => Promise.all(lines.map(read)).then(() => response.resume(), hangUp))
      })
      response.on('error', (error) => fail(this.#failure(error)))
      response.on('end', () => {
        guarded(() => read(Buffer.concat(rest.splice(0))))
        ended()
      })
    })
    if (upgrade) outgoing.on('upgrade', (_, socket, head) => upgrade(upgraded(socket, head)))
    return outgoing.on('error', (error) => fail(this.#failure(error))).end(sent)
  }

  async #connect(signal: AbortSignal): Promise<Socket> {
    try {
      return await connectTo(this.#directory, signal)
    } catch (error) {
      const message = isAbsent(error) ? await this.#delegate.whyDeaf?.() : undefined
      throw message === undefined ? error : new ControlError({ code: 'NO_ANSWER', message })
    }
  }

  #parse(line: Buffer, parse = parseText): unknown {
    try {
      return parse(line)
    } catch {
      throw this.#noAnswer('broke off in the middle of its answer')
    }
  }

  #failure(error: NodeJS.ErrnoException): ControlError {
    if (error instanceof ControlError) return error
    if (error instanceof MeshError) return new ControlError({ code: error.code, message: error.message })
    if (isAbsent(error)) return new ControlError({ code: 'NOT_RUNNING', message: this.#delegate.notRunning })
    if (!isForbidden(error)) return this.#noAnswer(`broke off: ${error.message}`)
    return new ControlError({
      code: 'NOT_ALLOWED',
      message: `${this.#delegate.what} belongs to another user. Run this command as the user that started it`,
    })
  }

  #noAnswer(what: string): ControlError {
    return new ControlError({
      code: 'NO_ANSWER',
      message: `${this.#delegate.what} ${what}; the request may have taken effect or not`,
    })
  }
}
