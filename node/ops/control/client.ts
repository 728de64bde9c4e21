// Requests to a running node over its control socket. Errors are ControlErrors with the node's code.

import type { ArchiveVerified, Progress } from '../../api/archive.ts'
import { DEFAULT_TIMEOUT_MS } from '../../kernel/call/long-calls.ts'
import { NO_LIMIT_MS } from '../../ports/timing.ts'
import type { AnswerOf, ControlRoute, RequestOf } from './routes.ts'
import { ControlSocket } from './socket.ts'
import { errorFromWire, type WatchLine } from './wire.ts'

/** Longer than a usual failover. */
const SLOW_MS = 3000
/** A healthy node answers from memory. If it takes longer, it is stopped, or its machine is overloaded. */
const ANSWER_MS = 10_000
/** The node's own deadline fires first and says more. */
const afterCall = (timeoutMs = DEFAULT_TIMEOUT_MS): number => Math.min(timeoutMs + 5_000, NO_LIMIT_MS)
/** Every replica has time to answer, and then every boot is recovered. */
const GIVE_UP_MS = 90_000
/** Enough for a hundred gigabytes. */
const COPY_MS = 6 * 3600_000

/** A command waits `ANSWER_MS` for a GET, and for a POST as long as for a call. These are the exceptions. */
const WAIT_MS: Partial<Record<ControlRoute, number>> = {
  'POST /v1/trials': ANSWER_MS,
  'POST /v1/call/cancel': ANSWER_MS,
  'POST /v1/restore-progress': ANSWER_MS,
  'POST /v1/import': 2 * afterCall(), // a look-up, and then an admin call
  'POST /v1/leave': COPY_MS, // the peer's `leaveTimeoutMs` limits the leave, and may be minutes
  'POST /v1/role': GIVE_UP_MS,
  'POST /v1/expel': GIVE_UP_MS,
  'POST /v1/archive/take-over': GIVE_UP_MS,
  'POST /v1/archive/retention': GIVE_UP_MS,
  'POST /v1/rescue-registry': GIVE_UP_MS,
  'POST /v1/rescue-actors': GIVE_UP_MS,
  'POST /v1/remove': COPY_MS,
  'POST /v1/erase': COPY_MS,
  'POST /v1/backup': COPY_MS,
  'POST /v1/restore-actors': COPY_MS,
}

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

  /** Sends a request of routes.ts. The body may be left out if no field is required. */
  send<R extends ControlRoute>(
    route: R,
    ...[body]: Record<never, never> extends RequestOf<R> ? [RequestOf<R>?] : [RequestOf<R>]
  ): Promise<AnswerOf<R>> {
    const isPost = route.startsWith('POST')
    const timer = isPost ? setTimeout(this.#onSlow, SLOW_MS) : undefined
    const isCall = route === 'POST /v1/call' || route === 'POST /v1/call/send'
    const call = isCall ? (body as RequestOf<'POST /v1/call'>) : undefined
    const waitMs = WAIT_MS[route] ?? (isPost ? afterCall(call?.timeoutMs) : ANSWER_MS)
    // A call without a time-out may compute for hours, so only a silent node ends the wait.
    const probe = call && call.timeoutMs === undefined ? () => this.send('GET /v1/members') : undefined
    const answer = this.#socket.send(route, body, waitMs, probe)
    return answer.finally(() => clearTimeout(timer)) as Promise<AnswerOf<R>>
  }

  /** Has no time limit. */
  async verifyArchive(onProgress: (progress: Progress) => void): Promise<ArchiveVerified> {
    let verified: ArchiveVerified | undefined
    await this.follow('POST /v1/archive/verify', {}, (line) => {
      if ('doneBytes' in line) onProgress(line)
      else verified = line
    })
    return verified!
  }

  /**
   * Follows a stream, without a time limit. The node waits for a slow `onChange`. Resolves after the last line, or when the
   * signal is aborted. Rejects with the error that ended the stream, or `NO_ANSWER` if the node is gone.
   */
  follow<R extends ControlRoute>(
    route: R,
    body: RequestOf<R>,
    onChange: (change: AnswerOf<R> extends WatchLine<infer Change> ? Change : never) => unknown,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<void> {
    const whole = new AbortController()
    const heard = (line: unknown): unknown => {
      const { change, done, error } = line as WatchLine<never>
      if (error !== undefined) throw errorFromWire({ error })
      if (done) whole.abort()
      return change === undefined ? undefined : onChange(change)
    }
    return this.#socket.lines(route, body, heard, AbortSignal.any([signal, whole.signal]))
  }
}
