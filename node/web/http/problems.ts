// What clients learn of an error. The mesh's own messages name peers, addresses and private methods, so none is passed on.

import {
  ActorError,
  ERRORS,
  type Executed,
  type HttpAnswer,
  isErrorCode,
  isLimitCode,
  MeshError,
  PublicError,
} from '../../api/errors.ts'
import { shortened } from '../../api/shortened.ts'
import { STATUS_CODES } from '../../net/http/node-http.ts'
import type { Problem } from './protocol.ts'
import { isPassing as isResent } from './protocol.ts'

const STATUSES = {
  BAD_REQUEST: 400,
  INVALID_ARGUMENTS: 400,
  UNKNOWN_PROTOCOL: 400,
  UNAUTHENTICATED: 401,
  FORBIDDEN: 403,
  FOREIGN_ORIGIN: 403,
  NOT_FOUND: 404,
  METHOD_NOT_ALLOWED: 405,
  TOO_SLOW: 408,
  PAGE_OUTDATED: 409,
  TOO_LARGE: 413,
  TOO_MANY_REQUESTS: 429,
  UNAVAILABLE: 503,
} as const

/** A refusal by the gateway. Clients see its text. */
export class RequestRefused extends Error {
  readonly problem: Problem

  constructor(code: keyof typeof STATUSES, detail: string, more?: Pick<Problem, 'data' | 'retryAfter'>) {
    super(shortened(detail))
    this.problem = { ...problem(STATUSES[code], code, this.message, 'no'), ...more }
  }
}

export const wrongMethod = (): RequestRefused =>
  new RequestRefused('METHOD_NOT_ALLOWED', 'Use POST, or GET for a read.')

export const gatewayFull = (): RequestRefused =>
  new RequestRefused('UNAVAILABLE', 'This gateway is full. Try another one.')

export const offeredElsewhere = (): RequestRefused =>
  new RequestRefused(
    'UNAVAILABLE',
    'Only another gateway offers this, as during a deployment. Try another one.',
    { data: { isElsewhere: true } },
  )

export const pageOutdated = (exposedName: string): RequestRefused =>
  new RequestRefused('PAGE_OUTDATED', `This page was made for another version of ${exposedName}. Reload it.`)

export const cutOff = (): RequestRefused =>
  new RequestRefused('UNAVAILABLE', 'This gateway is cut off from its mesh. Try another one.', {
    data: { isCutOff: true },
  })

export const forbidden = (): RequestRefused => new RequestRefused('FORBIDDEN', 'You may not do this.')

/** In JavaScript, an app can make a MeshError with any code. */
const httpAnswerTo = (code: string): HttpAnswer | undefined =>
  isErrorCode(code) ? ERRORS[code].http : undefined

const mayBeBug = (code: string): boolean => isErrorCode(code) && ERRORS[code].mayBeBug === true

/** Not `UNAVAILABLE`, which clients repeat by themselves: the method has run, and its failure is the result of this call. */
const DEPENDENCY_AWAY: HttpAnswer = [
  503,
  'DEPENDENCY_UNAVAILABLE',
  'Something that this needs is away or busy.',
]

/** What clients learn if a method fails because its own call has. Other causes, such as a reused key, are faults of the app. */
function shownOfNested({ code }: MeshError): HttpAnswer | undefined {
  const answer = httpAnswerTo(code)
  const [status = 500] = answer ?? []
  if (isLimitCode(code) || mayBeBug(code)) return answer
  if (status === 404 || status === 410) return [status, code, 'Something that this needs does not exist.']
  return isPassing(status) || status === 504 ? DEPENDENCY_AWAY : undefined
}

export const INTERNAL = 'INTERNAL'

/**
 * Whether the app has to hear of the error that a client sees as `problem`. A value that has passed the gateway and is too large
 * for the mesh may be the app's own, such as its user or a list's range, and the client's answer does not say which.
 */
export function isForApp(error: unknown, { code }: Problem): boolean {
  if (code === INTERNAL) return true
  if (error instanceof PublicError) return false
  return mayBeBug(code) || (code === 'TOO_LARGE' && !(error instanceof RequestRefused))
}

/** All codes that do not come from the app, with their statuses. */
export const CODES: ReadonlyMap<string, number> = new Map([
  ...Object.entries(STATUSES),
  ...[...Object.values(ERRORS).flatMap(({ http }) => (http ? [http] : [])), DEPENDENCY_AWAY].map(
    ([status, code]) => [code, status] as const,
  ),
  [INTERNAL, 500],
])

/** Such a problem says when to try again. */
export const isPassing = (status: number): boolean => status === 429 || status === 503

/**
 * `executed`: `unknown` once the call was made, unless its error knows better. `called`: the actor that the client has asked for.
 */
export function problemOf(error: unknown, executed: Executed, called?: string): Problem {
  const shown = shownOf(error, executed, called)
  // An internal error is a bug, so nothing is promised about the call.
  if (!(error instanceof ActorError) || error.executed !== 'no' || shown.code === INTERNAL) return shown
  const unchanged = { ...shown, executed: error.executed }
  // A client would resend such a call by itself, and get the method's error from its session each time.
  return isResent(unchanged) ? shown : unchanged
}

function shownOf(error: unknown, executed: Executed, called: string | undefined): Problem {
  if (error instanceof RequestRefused) return { ...error.problem, executed }
  if (error instanceof PublicError) {
    const data = Object.keys(error.data).length > 0 ? error.data : undefined
    return problem(error.status, error.code, error.message, executed, data)
  }
  if (error instanceof MeshError) {
    const shown = mayBeBug(error.code) && error.actor === undefined ? undefined : httpAnswerTo(error.code)
    // A client resends a call that a passing problem has refused, which must not follow from the problem of a nested call.
    const isOwn = (error.actor ?? called) === called
    const isRefusal = error.executed === 'no' && (isOwn || !isPassing(shown?.[0] ?? 500))
    // A value can be taken by a nested call, after others have had their effects.
    if (shown !== undefined && error.code === 'TAKEN')
      return problem(...shown, executed, { index: error.index })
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
  return cause instanceof MeshError ? cause : undefined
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
