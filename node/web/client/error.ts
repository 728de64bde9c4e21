import { shortened } from '../../api/shortened.ts'
import { encodeBody, type Problem } from '../http/protocol.ts'

/** Why a call, watch or connection of a client has failed. */
export class ClientError extends Error {
  override readonly name = 'ClientError'
  /** The code of a PublicError, or one of the gateway or the client. */
  readonly code: string
  /** The HTTP status, also on a WebSocket. 0 for the client's own errors. */
  readonly status: number
  /** `no`: the call has changed nothing. */
  readonly executed: 'no' | 'unknown'
  /** The data of a PublicError; for INVALID_ARGUMENTS, a list of `{ path, message }`. */
  readonly data: unknown
  /** Seconds that the gateway asks to wait before another attempt. */
  declare readonly retryAfter?: number

  constructor(failure: Failure) {
    super(failure.detail, failure.cause === undefined ? undefined : { cause: failure.cause })
    this.code = failure.code
    this.status = failure.status ?? 0
    this.executed = failure.executed ?? 'no'
    this.data = failure.data
    if (failure.retryAfter !== undefined) this.retryAfter = failure.retryAfter
  }
}

export const badInput = (detail: string): ClientError =>
  new ClientError({ code: 'BAD_INPUT', detail: shortened(detail) })

/** What a gateway would answer. */
export const tooLarge = (detail: string): Failure => ({ code: 'TOO_LARGE', status: 413, detail })

/** Encodes at once, so that each attempt sends the same, whatever the app does to the value later. */
export function encoded(value: unknown): string {
  try {
    return encodeBody(value)
  } catch (cause) {
    // devalue recurses until the stack ends. Firefox has its own class for that error.
    if (cause instanceof RangeError || (cause as Error | undefined)?.name === 'InternalError')
      throw new ClientError(
        tooLarge('a value is nested too deeply, or is too long. Send it flat, or in parts'),
      )
    throw badInput(`only plain data can be sent: ${cause}`)
  }
}

/** A page need not render again for each attempt that fails alike. */
export const isSameError = (a: ClientError | undefined, b: ClientError | undefined): boolean =>
  a?.code === b?.code && a?.message === b?.message

/** A problem from a gateway, or one that the client has found. */
export interface Failure extends Partial<Problem> {
  readonly code: string
  readonly detail: string
  readonly cause?: unknown
}
