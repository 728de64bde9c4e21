// A read of an index or of states is tried again and again, through failovers and moves, until its time is over.

import { AsyncResource } from 'node:async_hooks'
import { decodeUser, encode, encodeUser } from '../../../../checkpoint/records/codec.ts'
import { parseActorKey } from '../../../../mesh/ids.ts'
import { MeshError } from '../../../api/errors.ts'
import type { QueryOptions } from '../../../api/indexes.ts'
import { outside } from '../../../api/running-call.ts'
import { about } from '../../../kernel/call/call-errors.ts'
import { anySignal, unlessAborted } from '../../../kernel/call/cancellation.ts'
import { timeoutOf } from '../../../kernel/call/long-calls.ts'
import { DETAILS_VERSION, type RequestDetails, textOfDetails } from '../../../kernel/call/request-details.ts'
import { currentScope } from '../../../kernel/call/scope.ts'
import { fingerprint } from '../../../kernel/call/trail.ts'
import { Backoff, sleep, within } from '../../../ports/timing.ts'
import { type QueryParts, RETRY_MS } from '../parts.ts'

type Parts = Pick<QueryParts, 'clock' | 'turns'>

/** Resolves with a result, or with the reason for another attempt. Rejects only if no later attempt can succeed. */
type ReadAttempt<Result> = () => Promise<Result | string>

interface Read<Result> {
  /** What is read, for errors. */
  readonly title: string
  readonly options: QueryOptions
  readonly attempt: ReadAttempt<Result>
  /** Returns false if a result may still get better, which causes another attempt. It may throw to give up. */
  readonly isFinal?: (result: Result, waitedMs: number) => boolean
}

/**
 * Makes a query as a request of the running method's trail, if it has one. `query` tells it from others with that `title`.
 * `details`: what the result depends on in the asker's release [whole-request-is-compared].
 */
export async function inTrail<Result>(
  title: string,
  query: unknown,
  read: () => Promise<Result>,
  details: () => RequestDetails = () => ({}),
): Promise<Result> {
  const calls = currentScope()?.calls
  const trail = calls?.trail
  if (calls === undefined || trail === undefined) return read()
  const inScope = AsyncResource.bind(read) // `perform` runs when the request has its turn, in another context.
  let fresh: { readonly value: Result } | undefined
  const request = {
    title,
    args: fingerprint(encodeUser([query], 'the query')),
    kind: 'read',
    details: calls.version < DETAILS_VERSION ? undefined : textOfDetails(details()),
  } as const
  const open = calls.asked({ title }) // [checkpoint-has-no-open-calls]
  const answer = await trail.ask(request, async () => {
    try {
      fresh = { value: await inScope() }
      return { result: encode(fresh.value), hasEffect: false }
    } catch (error) {
      return { error, hasEffect: false }
    }
  })
  calls.answered(open)
  if ('error' in answer) throw answer.error
  return fresh ? fresh.value : (decodeUser(answer.result, trail.store.makeRef) as Result)
}

/** Repeats `read.attempt` until it has a result. Rejects with MESH_UNAVAILABLE after `timeoutMs`, and with CALL_CANCELLED. */
export function persist<Result extends object>(parts: Parts, read: Read<Result>): Promise<Result> {
  // If a method passes the error on, it must not say that the method's own call was not executed.
  const result = attempts(parts, read).catch((error: unknown) =>
    Promise.reject(about(parseActorKey(read.title), error)),
  )
  return currentScope()?.waits?.leaving(result) ?? result
}

async function attempts<Result extends object>(
  { clock, turns }: Parts,
  { title, options, attempt, isFinal }: Read<Result>,
): Promise<Result> {
  const [since, timeoutMs] = [clock.now(), timeoutOf(options)]
  const scope = currentScope()
  const signal = anySignal(options.signal, scope?.signal)
  const cancelled = (): Error =>
    new MeshError('CALL_CANCELLED', `the query of ${title} was cancelled`, { executed: 'no' })
  await scope?.pass() // The method's earlier calls are durable after this, so the read sees them.
  let last: Result | string = 'no peer has answered in time'
  for (const pause = new Backoff(...RETRY_MS); ; await sleep(clock, pause.next())) {
    const leftMs = Math.max(0, since + timeoutMs - clock.now())
    const next: Promise<Result | string> = outside(() =>
      within(clock, Promise.resolve(turns.take(attempt)), leftMs, last),
    )
    last = await unlessAborted(signal, next, cancelled)
    const waitedMs = clock.now() - since
    if (typeof last !== 'string' && isFinal?.(last, waitedMs) !== false) return last
    if (typeof last === 'string' && waitedMs >= timeoutMs)
      throw new MeshError(
        'MESH_UNAVAILABLE',
        `${title} cannot be read at present: ${last}. "mesh status" says what is missing`,
        { executed: 'no' },
      )
  }
}
