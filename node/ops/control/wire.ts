// What client and server of the control socket share besides the table of routes.ts: the watch, whose answer has no end,
// and errors. These carry their stable code, so that the command line can choose its exit code and say what to do.

import type { Duplex } from 'node:stream'
import type { ArchiveVerified, Progress } from '../../api/archive.ts'
import { toReadable } from './readable.ts'

/** Limits a call's arguments and result. Larger values belong in an app, not on a command line. */
export const MAX_BODY_BYTES = 16 * 1024 * 1024

/** For `{ type, name }`. Each line of its answer is `{ change: <record> }`, or the last one `{ error }`. */
export const ACTOR_WATCH_ROUTE = 'POST /v1/watch'

/** Each line of its answer is `{ change }`, with a state in tagged JSON. The last one is `{ done: true }` or `{ error }`. */
export const CHANGES_ROUTE = 'POST /v1/changes'

export interface ChangesRequest {
  readonly type: string
  readonly after?: string | undefined
  readonly follow: boolean
}

/** The same with the digests of the index rows that the node makes of the states in a backup, for `mesh check`. */
export const ROWS_ROUTE = 'POST /v1/rows'

export interface RowsRequest {
  /** An absolute path on the node's machine. */
  readonly file: string
  /** That of the file, if it has one. */
  readonly key?: string | undefined
  readonly types: readonly string[]
}

/** Its lines are those of a watch, because it can take hours: the progress again and again, and then the result. */
export const VERIFY_ROUTE = 'POST /v1/archive/verify'

export type VerifyLine = Progress | ArchiveVerified

export const KV_WATCH_ROUTE = 'POST /v1/kv/watch'

/** The request of a watch. */
export type KvWatchRequest = ({ readonly key: string } | { readonly prefix: string }) & {
  readonly after?: number
}

/** One line of the answer to a watch. */
export interface WatchLine<Change> {
  readonly change?: Change
  readonly done?: true
  readonly error?: WireError
}

export interface WireError {
  readonly code: string
  readonly message: string
  /** For an error that a method threw: its class. */
  readonly className?: string
  readonly executed?: string
  readonly stack?: string
  readonly data?: unknown
  /** For errors of calls: the actor. */
  readonly actor?: string
  readonly cause?: WireError
  /** The inner errors of an AggregateError. */
  readonly errors?: readonly WireError[]
}

/** Depth of the chain of causes. Errors of actors are limited earlier. */
const MAX_CAUSES = 16

const text = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined)

export function errorToWire(error: unknown, depth = 0): WireError {
  const fields = (typeof error === 'object' && error !== null ? error : {}) as Record<string, unknown>
  const className = text(fields['className'])
  const executed = text(fields['executed'])
  const stack = text(fields['remoteStack']) ?? text(fields['stack'])
  const data = toReadable(fields['data'])
  const actor = text(fields['actor'])
  const { cause, errors } = depth < MAX_CAUSES ? fields : {}
  return {
    code: text(fields['code']) ?? 'INTERNAL',
    message: text(fields['message']) ?? String(error),
    ...(className !== undefined && { className }),
    ...(executed !== undefined && { executed }),
    ...(stack !== undefined && { stack }),
    ...(data !== undefined && { data }),
    ...(actor !== undefined && { actor }),
    ...(cause !== undefined && { cause: errorToWire(cause, depth + 1) }),
    ...(Array.isArray(errors) && { errors: errors.map((each) => errorToWire(each, depth + 1)) }),
  }
}

/** An error as the node reported it, or as the socket failed (`NOT_RUNNING`, `NO_ANSWER`). */
export class ControlError extends Error {
  override name = 'ControlError'
  readonly code: string
  readonly wire: WireError

  constructor(wire: WireError) {
    super(wire.message)
    this.code = wire.code
    this.wire = wire
  }
}

/** Decodes an error body; anything else becomes an INTERNAL error that shows it. */
export function errorFromWire(body: unknown): ControlError {
  const wire = (body as { error?: WireError } | null)?.error
  if (typeof wire?.code === 'string' && typeof wire.message === 'string') return new ControlError(wire)
  return new ControlError({ code: 'INTERNAL', message: `unexpected answer: ${JSON.stringify(body)}` })
}

export const UPGRADE_PROTOCOL = 'actor-mesh'

/**
 * A connection after its upgrade, on either side. `head`: what came together with the headers. However it breaks, it
 * emits `close`, and needs no listener for errors.
 */
export function upgraded(socket: Duplex, head: Buffer): Duplex {
  socket.allowHalfOpen = false
  if (head.length > 0) socket.unshift(head)
  return socket.on('error', () => socket.destroy())
}
