// What clients learn of an error. The mesh's own messages name peers, addresses and private methods, so none is passed on.

import { ActorError, type Executed, MeshError, PublicError, TakenError } from '../../api/errors.ts'
import { STATUS_CODES } from '../../net/http/node-http.ts'
import type { Problem } from './protocol.ts'

const STATUSES = {
  BAD_REQUEST: 400,
  INVALID_ARGUMENTS: 400,
  UNAUTHENTICATED: 401,
  FORBIDDEN: 403,
  FOREIGN_ORIGIN: 403,
  NOT_FOUND: 404,
  METHOD_NOT_ALLOWED: 405,
  TOO_SLOW: 408,
  TOO_LARGE: 413,
  TOO_MANY_REQUESTS: 429,
  UNAVAILABLE: 503,
} as const

/** A refusal by the gateway. Clients see its text. */
export class RequestRefused extends Error {
  readonly problem: Problem

  constructor(code: keyof typeof STATUSES, detail: string, more?: Pick<Problem, 'data' | 'retryAfter'>) {
    super(detail)
    this.problem = { ...problem(STATUSES[code], code, detail, 'no'), ...more }
  }
}

export const wrongMethod = (): RequestRefused =>
  new RequestRefused('METHOD_NOT_ALLOWED', 'Use POST, or GET for a read.')

export const gatewayFull = (): RequestRefused =>
  new RequestRefused('UNAVAILABLE', 'This gateway is full. Try another one.')

export const forbidden = (): RequestRefused => new RequestRefused('FORBIDDEN', 'You may not do this.')

type Shown = readonly [status: number, code: string, detail: string]

const AWAY: Shown = [503, 'UNAVAILABLE', 'The actor cannot be reached now. Try again later.']
const BUSY: Shown = [429, 'OVERLOADED', 'There are too many calls. Try again after a pause.']

/** The errors of the mesh about which a client can do something. */
const SHOWN: ReadonlyMap<string, Shown> = new Map([
  ['NOT_FOUND', [404, 'NOT_FOUND', 'The actor does not exist.']],
  ['CALL_EXPIRED', [409, 'CALL_EXPIRED', 'The result of this call is no longer known.']],
  ['ACTOR_DIED', [410, 'ACTOR_DIED', 'The actor was stopped or deleted.']],
  ['KEY_REUSED', [422, 'KEY_REUSED', 'This key was used for another call. Choose a new one.']],
  ['TOO_MANY_KEYS', [429, 'TOO_MANY_KEYS', 'The actor takes no new keys now. Try again later.']],
  ['MAILBOX_FULL', BUSY],
  ['OVERLOADED', BUSY],
  ['ACTOR_UNAVAILABLE', AWAY],
  ['MESH_UNAVAILABLE', AWAY],
  ['ARCHIVE_TAKEN_OVER', AWAY],
  ['QUARANTINED', AWAY],
  ['CALL_CANCELLED', AWAY],
  ['INDEX_NOT_READY', [503, 'INDEX_NOT_READY', 'The list is being prepared. Try again later.']],
  ['CALL_TIMEOUT', [504, 'CALL_TIMEOUT', 'The actor has not answered in time.']],
  ['DISK_FULL', [507, 'DISK_FULL', 'There is no room for new data. You can still read and delete.']],
])

/** Not `UNAVAILABLE`, which clients repeat by themselves: the method has run, and its failure is the result of this call. */
const DEPENDENCY_AWAY: Shown = [503, 'DEPENDENCY_UNAVAILABLE', 'Something that this needs is away or busy.']

/** What clients learn if a method fails because its own call has. Other causes, such as a reused key, are faults of the app. */
function shownOfNested({ code }: MeshError): Shown | undefined {
  const [status = 500] = SHOWN.get(code) ?? []
  if (status === 404 || status === 410) return [status, code, 'Something that this needs does not exist.']
  return isPassing(status) || status === 504 ? DEPENDENCY_AWAY : undefined
}

export const INTERNAL = 'INTERNAL'

/** All codes that do not come from the app, with their statuses. */
export const CODES: ReadonlyMap<string, number> = new Map([
  ...Object.entries(STATUSES),
  ...[...SHOWN.values(), DEPENDENCY_AWAY].map(([status, code]) => [code, status] as const),
  [INTERNAL, 500],
])

/** Such a problem says when to try again. */
export const isPassing = (status: number): boolean => status === 429 || status === 503

/**
 * `executed`: `unknown` once the call was made. Even a method that throws may have called others before. So only an error
 * about `called`, the actor that the client has asked for, can say that nothing has changed.
 */
export function problemOf(error: unknown, executed: Executed, called?: string): Problem {
  if (error instanceof RequestRefused) return { ...error.problem, executed }
  if (error instanceof PublicError) {
    const data = Object.keys(error.data).length > 0 ? error.data : undefined
    return problem(error.status, error.code, error.message, executed, data)
  }
  if (error instanceof TakenError)
    return problem(409, error.code, 'This value is taken. Choose another.', executed, { index: error.index })
  if (error instanceof MeshError && !(error instanceof ActorError)) {
    const shown = SHOWN.get(error.code)
    const isRefusal = error.executed === 'no' && (error.actor ?? called) === called
    if (shown !== undefined) return problem(...shown, isRefusal ? 'no' : executed)
  }
  const cause = nestedFailureIn(error)
  const shown = cause && shownOfNested(cause)
  if (shown !== undefined) return problem(...shown, executed)
  return problem(500, INTERNAL, 'Something went wrong. The log of the server says what.', executed)
}

/** Undoes `passedOn` of kernel/call/call-errors.ts. An error that the app has wrapped in one of its own stays internal. */
function nestedFailureIn(error: unknown): MeshError | undefined {
  const cause = error instanceof ActorError && error.className === 'ActorError' ? error.cause : undefined
  return cause instanceof MeshError && !(cause instanceof ActorError) ? cause : undefined
}

function problem(status: number, code: string, detail: string, executed: Executed, data?: unknown): Problem {
  const title = STATUS_CODES[status] ?? 'Error'
  return {
    title,
    status,
    code,
    detail,
    executed,
    ...(isPassing(status) && { retryAfter: 1 }),
    ...(data !== undefined && { data }),
  }
}
