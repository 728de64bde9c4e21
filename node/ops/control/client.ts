// Requests to a running node over its control socket. Errors are ControlErrors with the node's code.

import { open } from 'node:fs/promises'
import type { ByteSink } from '../../../checkpoint/archive/whole-file.ts'
import type { ArchiveVerified, Progress } from '../../api/archive.ts'
import { commandLine } from '../../api/command-line.ts'
import { DEFAULT_TIMEOUT_MS } from '../../kernel/call/long-calls.ts'
import type { ExportEnd } from '../../modules/queries/feed/export.ts'
import { NO_LIMIT_MS } from '../../ports/timing.ts'
import type { SentBackup } from './file-routes.ts'
import { parseAround } from './json-bytes.ts'
import type { AnswerOf, ControlRoute, RequestOf } from './routes.ts'
import { ControlSocket, type LineParser } from './socket.ts'
import { ControlError, errorFromWire, PIECE_BYTES, type WatchLine } from './wire.ts'

/** Longer than a usual failover. */
const SLOW_MS = 3000
/** A healthy node answers from memory. If it takes longer, it is stopped, or its machine is overloaded. */
const ANSWER_MS = 10_000
/** The node's own deadline fires first and says more. */
const afterCall = (timeoutMs = DEFAULT_TIMEOUT_MS): number => Math.min(timeoutMs + 5_000, NO_LIMIT_MS)
/** A look-up, and then an admin call. */
const IMPORT_MS = 2 * afterCall()
/** Every replica has time to answer, and then every boot is recovered. */
const GIVE_UP_MS = 90_000
/** For a request just before a deadline, so that a short time-out still gets one answer. */
const LAST_ANSWER_MS = 1000
/** Enough for a hundred gigabytes. */
const COPY_MS = 6 * 3600_000

/** A command waits `ANSWER_MS` for a GET, and for a POST as long as for a call. These are the exceptions. */
const WAIT_MS: Partial<Record<ControlRoute, number>> = {
  'POST /v1/trials': ANSWER_MS,
  'POST /v1/call/cancel': ANSWER_MS,
  'POST /v1/restore-progress': ANSWER_MS,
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

/** Tells an actor's line from the end of an export without parsing the line, which may be large. */
const NAME_FIRST = Buffer.from('{"name":')

interface ExportedActor {
  readonly line: Buffer
  readonly notes: readonly string[]
}

export class ControlClient {
  readonly #socket: ControlSocket
  readonly #onSlow: () => void
  #deadline = Number.POSITIVE_INFINITY

  /** `onSlow` is called for each POST to the node that has no answer after three seconds. `isHeld` says whether a process has the directory's lock. */
  constructor(
    dataDir: string,
    onSlow: () => void = () => {},
    isHeld?: (dataDir: string) => Promise<boolean>,
  ) {
    const wait = commandLine('mesh wait', [], { '--for': 'head', '--data-dir': dataDir })
    this.#onSlow = onSlow
    this.#socket = new ControlSocket(dataDir, {
      what: `the node in ${dataDir}`,
      notRunning: `no node is running in ${dataDir}: start your app, or "${commandLine('mesh node', [], { '--data-dir': dataDir })}" with its --actors, or name another with --data-dir. One that you have just started may still be loading its code`,
      whyDeaf: async () =>
        (await isHeld?.(dataDir))
          ? `the node in ${dataDir} takes no commands at present: it is starting, waiting to join its mesh, or stopping, and its log says which. Nothing was done. To wait until it is up, run "${wait}"`
          : undefined,
    })
  }

  /** For a command with `--timeout`: `send` rejects with NO_ANSWER soon after this `performance.now()`. */
  until(deadline: number): this {
    this.#deadline = deadline
    return this
  }

  /** Sends a request of routes.ts. The body may be left out if no field is required. */
  send<R extends ControlRoute>(
    route: R,
    ...[body]: Record<never, never> extends RequestOf<R> ? [RequestOf<R>?] : [RequestOf<R>]
  ): Promise<AnswerOf<R>> {
    const isPost = route.startsWith('POST')
    const isCall = route === 'POST /v1/call' || route === 'POST /v1/call/send'
    const call = isCall ? (body as RequestOf<'POST /v1/call'>) : undefined
    const waitMs = Math.min(
      WAIT_MS[route] ?? (isPost ? afterCall(call?.timeoutMs) : ANSWER_MS),
      Math.max(Math.ceil(this.#deadline - performance.now()), LAST_ANSWER_MS),
    )
    // A call without a time-out may compute for hours, so only a silent node ends the wait.
    const probe = call && call.timeoutMs === undefined ? this.#probe : undefined
    const answer = this.#socket.send(route, body, waitMs, { probe })
    return (isPost ? this.#noticeIfSlow(answer) : answer) as Promise<AnswerOf<R>>
  }

  readonly #probe = (): Promise<unknown> => this.send('GET /v1/members')

  #noticeIfSlow<Answer>(answer: Promise<Answer>): Promise<Answer> {
    const timer = setTimeout(this.#onSlow, SLOW_MS)
    return answer.finally(() => clearTimeout(timer))
  }

  // The lines of exports and imports stay in bytes, and only a silent node ends the wait, because a state can have any size.

  exportActor(actor: RequestOf<'POST /v1/export'>): Promise<ExportedActor> {
    const how = { probe: this.#probe, parse: (answer: Buffer) => parseAround(answer, 'line') }
    return this.#noticeIfSlow(
      this.#socket.send('POST /v1/export', actor, afterCall(), how),
    ) as Promise<ExportedActor>
  }

  /** Like {@link follow}. Without `follow`, the lines are of one moment, and it resolves with their end. */
  async exportType(
    { follow, ...body }: RequestOf<'POST /v1/changes'>,
    onLine: (line: Buffer) => unknown,
    signal: AbortSignal,
  ): Promise<ExportEnd | undefined> {
    const parse = (line: Buffer) => parseAround(line, 'change')
    let end: ExportEnd | undefined
    const hear = (line: Buffer): unknown => {
      if (line.subarray(0, NAME_FIRST.length).equals(NAME_FIRST)) return onLine(line)
      end = JSON.parse(line.toString())
      return undefined
    }
    if (follow) await this.#follow('POST /v1/changes', { ...body, follow }, onLine, signal, parse)
    else await this.#follow('POST /v1/states', body, hear, signal, parse)
    return end
  }

  import({ lines, ...how }: RequestOf<'POST /v1/import'>): Promise<AnswerOf<'POST /v1/import'>> {
    const body = Buffer.concat([
      Buffer.from(`${JSON.stringify(how).slice(0, -1)},"lines":[`),
      ...lines.flatMap((line, n) => (n === 0 ? [line] : [Buffer.from(','), line])),
      Buffer.from(']}'),
    ])
    const answer = this.#socket.send('POST /v1/import', body, IMPORT_MS, { probe: this.#probe })
    return this.#noticeIfSlow(answer) as Promise<AnswerOf<'POST /v1/import'>>
  }

  /** Gives `write` the bytes of a backup file, and the node waits for it. Has no time limit. Rejects if the signal is aborted. */
  async backup(
    options: RequestOf<'POST /v1/backup/bytes'>,
    write: ByteSink,
    signal?: AbortSignal,
  ): Promise<SentBackup> {
    let sent: SentBackup | undefined
    // Several lines may arrive at once, and the stream may end before their writes.
    let written = Promise.resolve()
    await this.follow(
      'POST /v1/backup/bytes',
      options,
      (line) => {
        if ('base64' in line) written = written.then(() => write(Buffer.from(line.base64, 'base64')))
        else sent = line
        return written
      },
      signal,
    )
    signal?.throwIfAborted()
    await written
    return sent!
  }

  /** Sends the node a copy of the file, and gives `use` the path at which the node has it meanwhile. */
  async withCopy<Result>(file: string, use: (copy: string) => Promise<Result>): Promise<Result> {
    const handle = await open(file, 'r').catch((error: Error) => {
      throw new ControlError({ code: 'BAD_INPUT', message: `${file} cannot be read: ${error.message}` })
    })
    const over = new AbortController()
    try {
      const { size: bytes } = await handle.stat()
      const { path } = await new Promise<{ readonly path: string }>((resolve, reject) => {
        this.follow('POST /v1/files/copy', { bytes }, resolve, over.signal).catch(reject)
      })
      for await (const piece of handle.createReadStream({ start: 0, highWaterMark: PIECE_BYTES }))
        await this.send('POST /v1/files/append', { path, base64: piece.toString('base64') })
      return await use(path)
    } finally {
      over.abort()
      void handle.close()
    }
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
   * signal is aborted. Rejects with the error that ended the stream, or `NO_ANSWER` if the node is gone or frozen.
   */
  follow<R extends ControlRoute>(
    route: R,
    body: RequestOf<R>,
    onChange: (change: AnswerOf<R> extends WatchLine<infer Change> ? Change : never) => unknown,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<void> {
    return this.#follow(route, body, onChange, signal)
  }

  #follow(
    route: ControlRoute,
    body: unknown,
    onChange: (change: never) => unknown,
    signal: AbortSignal,
    parse?: LineParser,
  ): Promise<void> {
    const whole = new AbortController()
    // A stream may be silent for hours, so only another request tells whether the node still runs.
    const frozen = Promise.withResolvers<never>()
    const silence = setTimeout(() => this.#probe().then(() => silence.refresh(), frozen.reject), afterCall())
    const heard = (line: unknown): unknown => {
      silence.refresh()
      const { change, done, error } = line as WatchLine<never>
      if (error !== undefined) throw errorFromWire({ error })
      if (done) whole.abort()
      return change === undefined ? undefined : onChange(change)
    }
    const lines = this.#socket.lines(route, body, heard, AbortSignal.any([signal, whole.signal]), parse)
    return Promise.race([lines, frozen.promise]).finally(() => {
      clearTimeout(silence)
      whole.abort()
    })
  }
}
