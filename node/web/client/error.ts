import type { Problem } from '../http/protocol.ts'

/** Why a call, watch or presence of a client has failed. */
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

  constructor(failure: Failure) {
    super(failure.detail, failure.cause === undefined ? undefined : { cause: failure.cause })
    this.code = failure.code
    this.status = failure.status ?? 0
    this.executed = failure.executed ?? 'no'
    this.data = failure.data
  }
}

/** A problem from a gateway, or one that the client has found. */
export interface Failure extends Partial<Problem> {
  readonly code: string
  readonly detail: string
  readonly cause?: unknown
}
