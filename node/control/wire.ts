// The requests and answers on the control socket: HTTP/1.1 with JSON bodies, and one route per method. Errors carry
// their stable code, so that the command line can choose its exit code and say what to do.

import type { Report } from '../../mesh/registry/types.ts'
import type { DeadLetter, DeadLetterQuery } from '../api/dead-letters.ts'
import type { PeerFigures } from '../api/figures.ts'
import type { ActorHistory } from '../api/history.ts'
import type { ActorExplained, ActorState } from '../api/inspection.ts'
import type {
  ExpelOptions,
  ExpelOutcome,
  InviteOptions,
  InviteStatus,
  RotateOptions,
  RotateOutcome,
} from '../api/membership.ts'
import type { BackupOutcome, MemberStatus, NodeStatus, RecoverOutcome, RescueOutcome } from '../api/node.ts'
import type { ActorStatus } from '../api/status.ts'
import { toReadable } from './readable.ts'

/** Limits a call's arguments and result. Larger values belong in an app, not on a command line. */
export const MAX_BODY_BYTES = 16 * 1024 * 1024

export interface CallRequest {
  readonly type: string
  readonly name: string
  readonly method: string
  readonly args: readonly unknown[]
  /** Milliseconds; the node's default when left out. */
  readonly timeoutMs?: number
}

export interface HistoryRequest {
  readonly type: string
  readonly name: string
  readonly limit?: number
  readonly before?: number
}

export interface ForkRequest {
  readonly type: string
  readonly name: string
  readonly as: string
  /** Left out: the present state. */
  readonly record?: number
}

/** `value` in readable JSON (readable.ts). */
export interface ReadableEntry {
  readonly key: string
  readonly value: unknown
  readonly version: number
}

export const KV_WATCH_ROUTE = 'POST /v1/kv/watch'

/** The request of a watch. */
export type KvWatchRequest = ({ readonly key: string } | { readonly prefix: string }) & {
  readonly after?: number
}

/** One line of its answer. */
export interface KvWatchLine {
  readonly change?:
    | ({ readonly kind: 'put' } & ReadableEntry)
    | { readonly kind: 'delete'; readonly key: string; readonly version: number }
  readonly error?: WireError
}

/** Request and response by route. A breaking change gets a new version in the path. */
export interface ControlMethods {
  'GET /v1/status': { readonly request: undefined; readonly response: NodeStatus }
  'GET /v1/members': { readonly request: undefined; readonly response: readonly MemberStatus[] }
  'GET /v1/actors': { readonly request: undefined; readonly response: readonly ActorStatus[] }
  'GET /v1/reports': { readonly request: undefined; readonly response: readonly Report[] }
  'GET /v1/figures': { readonly request: undefined; readonly response: readonly PeerFigures[] }
  /** `actors`: the file from which this node's actors come, if there is one. */
  'POST /v1/invite': {
    readonly request: InviteOptions
    readonly response: { readonly invite: string; readonly actors?: string }
  }
  'GET /v1/invites': { readonly request: undefined; readonly response: readonly InviteStatus[] }
  'POST /v1/withdraw': { readonly request: { readonly id: string }; readonly response: Record<string, never> }
  'POST /v1/rotate': { readonly request: RotateOptions; readonly response: RotateOutcome }
  'POST /v1/expel': {
    readonly request: ExpelOptions & { readonly peer: string }
    readonly response: ExpelOutcome
  }
  /** `result` in readable JSON (readable.ts); left out when the method returned undefined. */
  'POST /v1/call': { readonly request: CallRequest; readonly response: { readonly result?: unknown } }
  'POST /v1/create': {
    readonly request: {
      readonly type: string
      readonly name: string
      readonly init: readonly unknown[]
      /** As in createActor: replace the class's options for this actor. */
      readonly options?: Readonly<Record<string, unknown>>
    }
    readonly response: Record<string, never>
  }
  'POST /v1/stop': {
    readonly request: { readonly type: string; readonly name: string }
    readonly response: Record<string, never>
  }
  'POST /v1/restart': {
    readonly request: { readonly type: string; readonly name: string }
    readonly response: Record<string, never>
  }
  'POST /v1/kill': {
    readonly request: { readonly type: string; readonly name: string; readonly restart: boolean }
    readonly response: Record<string, never>
  }
  'POST /v1/delete': {
    readonly request: { readonly type: string; readonly name: string }
    readonly response: Record<string, never>
  }
  'POST /v1/history': {
    readonly request: HistoryRequest
    readonly response: ActorHistory
  }
  /** `state` in readable JSON (readable.ts). */
  'POST /v1/state': {
    readonly request: { readonly type: string; readonly name: string; readonly record?: number }
    readonly response: Omit<ActorState, 'state'> & { readonly state: unknown }
  }
  'POST /v1/explain': {
    readonly request: { readonly type: string; readonly name: string }
    readonly response: ActorExplained
  }
  /** `args` as a line of JSON, shortened: all of them could be larger than an answer may be. */
  'POST /v1/dead-letters': {
    readonly request: DeadLetterQuery
    readonly response: readonly (Omit<DeadLetter, 'args'> & { readonly args: string })[]
  }
  'POST /v1/dead-letters/retry': {
    readonly request: { readonly ids: readonly number[] }
    readonly response: Record<string, never>
  }
  'POST /v1/dead-letters/drop': ControlMethods['POST /v1/dead-letters/retry']
  'POST /v1/restore': {
    readonly request: { readonly type: string; readonly name: string; readonly record: number }
    readonly response: { readonly record: number }
  }
  /** Writes or reads a file on the node's machine, with an absolute path. Answers when it is complete. */
  'POST /v1/backup': {
    readonly request: { readonly file: string }
    readonly response: BackupOutcome
  }
  'POST /v1/backup-peer': {
    readonly request: { readonly file: string }
    readonly response: Record<string, never>
  }
  'POST /v1/restore-actor': {
    readonly request: { readonly file: string; readonly type: string; readonly name: string }
    readonly response: Record<string, never>
  }
  'POST /v1/fork': {
    readonly request: ForkRequest
    readonly response: Record<string, never>
  }
  'POST /v1/kv/get': {
    readonly request: { readonly key: string }
    /** Null: no such key. */
    readonly response: { readonly entry: ReadableEntry | null }
  }
  'POST /v1/kv/put': {
    readonly request: { readonly key: string; readonly value: unknown }
    readonly response: { readonly version: number }
  }
  /** `expected`: null if there must be no such key. */
  'POST /v1/kv/swap': {
    readonly request: { readonly key: string; readonly expected: number | null; readonly value: unknown }
    readonly response:
      | { readonly ok: true; readonly version: number }
      | { readonly ok: false; readonly current: ReadableEntry | null }
  }
  'POST /v1/kv/delete': {
    readonly request: { readonly key: string; readonly ifVersion?: number }
    readonly response: { readonly deleted: boolean }
  }
  'POST /v1/kv/keys': {
    readonly request: { readonly prefix: string }
    readonly response: { readonly keys: readonly string[] }
  }
  /** Answers when every boot is recovered, or after half a minute with the present state. */
  'POST /v1/rescue': { readonly request: { readonly acceptLoss: boolean }; readonly response: RescueOutcome }
  'POST /v1/recover': {
    readonly request: { readonly target: string; readonly acceptLoss: boolean }
    readonly response: RecoverOutcome
  }
  /** Answers once the node has closed. */
  'POST /v1/leave': { readonly request: undefined; readonly response: { readonly handedOver: boolean } }
}
export type ControlRoute = keyof ControlMethods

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
