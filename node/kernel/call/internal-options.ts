// Options of calls and queries that only the package itself gives. Their keys are symbols, which the checks for unknown
// options do not see, so they pass through the public methods of any node. A bundler may copy this file, hence `Symbol.for`.

import type { CallOptions } from '../../api/call-options.ts'
import type { VersionRange } from '../type/releases.ts'

export const SESSION: unique symbol = Symbol.for('actor-mesh: session')
export const ON_COST: unique symbol = Symbol.for('actor-mesh: onCost')
export const LETS_GO: unique symbol = Symbol.for('actor-mesh: letsGo')
export const NO_HUGE_STATES: unique symbol = Symbol.for('actor-mesh: noHugeStates')
export const STORED_FOR: unique symbol = Symbol.for('actor-mesh: storedFor')
export const WRITTEN_FOR: unique symbol = Symbol.for('actor-mesh: writtenFor')

export interface InternalOptions extends CallOptions {
  /**
   * Instead of an `idempotencyKey`, for a client that numbers its calls. An actor keeps one entry for all calls of a session,
   * until 15 minutes after the last one. A repeat also gets the first error. A number below an earlier `floor` is refused
   * with `CALL_EXPIRED`.
   */
  readonly [SESSION]?: CallSession
  /**
   * Is called with the whole milliseconds, if any, for which a call has blocked its host: in the method before its first `await`,
   * and in index functions. For a query, it gets an estimate from the rows and bytes that were read.
   */
  readonly [ON_COST]?: (ms: number) => void
  /** The caller can try another peer. So the call fails with `MESH_UNAVAILABLE` once this peer is cut off, and does not wait. */
  readonly [LETS_GO]?: boolean
  /** A read of states fails with `TOO_LARGE` instead of fetching a state that no frame can carry. */
  readonly [NO_HUGE_STATES]?: boolean
  /** The call delivers a stored send, whose result nobody reads. Its host converts the arguments from that `version`. */
  readonly [STORED_FOR]?: { readonly version: number | undefined }
  /** The versions of the caller's class, which its node need not have [calls-stay-in-their-version]. For calls and connections. */
  readonly [WRITTEN_FOR]?: VersionRange
}

/** The place of a call in the session of a gateway's client. */
export interface CallSession {
  /** Names the session. No other client of the same `keyOwner` has the same `id`. */
  readonly id: string
  /** The number of the call: a whole number that rises with each new call, and stays the same in a repeat. */
  readonly n: number
  /** The client has the answers of all calls below this number, or has given them up. From 0 to `n`. */
  readonly floor: number
}
