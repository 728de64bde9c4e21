// Requests to a running node over its control socket. Errors are ControlErrors with the node's code.

import type { ArchiveVerified, Progress } from '../../api/archive.ts'
import type { KvChange } from '../../api/kv.ts'
import type { RunningRows } from '../../modules/release-check/rows.ts'
import { type AnswerOf, OPERATIONS, type RequestOf, type Route } from './routes.ts'
import { ControlSocket } from './socket.ts'
import {
  CHANGES_ROUTE,
  type ChangesRequest,
  errorFromWire,
  KV_WATCH_ROUTE,
  type KvWatchRequest,
  ROWS_ROUTE,
  type RowsRequest,
  VERIFY_ROUTE,
  type VerifyLine,
  type WatchLine,
} from './wire.ts'

/** Longer than a usual failover. */
const SLOW_MS = 3000

export class ControlClient {
  readonly #socket: ControlSocket
  readonly #onSlow: () => void

  /** `onSlow` is called for each POST to the node that has no answer after three seconds. */
  constructor(dataDir: string, onSlow: () => void = () => {}) {
    this.#onSlow = onSlow
    this.#socket = new ControlSocket(dataDir, {
      what: `the node in ${dataDir}`,
      notRunning: `no node is running in ${dataDir}: start one with "mesh node --data-dir ${dataDir}", or name another with --data-dir`,
    })
  }

  /** Sends a request of routes.ts, and waits as long as that says. The body may be left out if no field is required. */
  send<R extends Route>(
    route: R,
    ...[body]: Record<never, never> extends RequestOf<R> ? [RequestOf<R>?] : [RequestOf<R>]
  ): Promise<AnswerOf<R>> {
    const timer = route.startsWith('POST') ? setTimeout(this.#onSlow, SLOW_MS) : undefined
    // A call without a time-out may compute for hours, so only a silent node ends the wait.
    const mayRunLong =
      route === 'POST /v1/call' && (body as RequestOf<'POST /v1/call'>).timeoutMs === undefined
    const probe = mayRunLong ? () => this.send('GET /v1/members') : undefined
    const answer = this.#socket.send(route, body, OPERATIONS[route].waitMs(body ?? {}), probe)
    return answer.finally(() => clearTimeout(timer)) as Promise<AnswerOf<R>>
  }

  /** Resolves when the signal is aborted. Rejects with the error that ended the watch, or `NO_ANSWER` if the node is gone. */
  kvWatch(watched: KvWatchRequest, onChange: (change: KvChange) => void, signal: AbortSignal): Promise<void> {
    return this.#follow(KV_WATCH_ROUTE, watched, onChange, signal)
  }

  /** The same for a change feed, which may also end by itself. The node waits for a slow `onChange`. */
  changes(
    asked: ChangesRequest,
    onChange: (change: unknown) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#follow(CHANGES_ROUTE, asked, onChange, signal)
  }

  /** Resolves after the last line. */
  rows(asked: RowsRequest, onLine: (line: RunningRows) => void): Promise<void> {
    return this.#follow(ROWS_ROUTE, asked, onLine, new AbortController().signal)
  }

  /** Has no time limit. */
  async verifyArchive(onProgress: (progress: Progress) => void): Promise<ArchiveVerified> {
    let verified: ArchiveVerified | undefined
    const heard = (line: VerifyLine): void => {
      if ('doneBytes' in line) onProgress(line)
      else verified = line
    }
    await this.#follow(VERIFY_ROUTE, {}, heard, new AbortController().signal)
    return verified!
  }

  #follow<Change>(
    route: string,
    body: object,
    onChange: (change: Change) => unknown,
    signal: AbortSignal,
  ): Promise<void> {
    const whole = new AbortController()
    const heard = (line: unknown): unknown => {
      const { change, done, error } = line as WatchLine<Change>
      if (error !== undefined) throw errorFromWire({ error })
      if (done) whole.abort()
      return change === undefined ? undefined : onChange(change)
    }
    return this.#socket.lines(route, body, heard, AbortSignal.any([signal, whole.signal]))
  }
}
