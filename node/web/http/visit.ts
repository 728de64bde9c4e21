// One request or message of a client, from its arrival to its answer: for metrics, traces and the log.

import { type GatewayAnswered, gatewayAnswered } from '../../api/channels.ts'
import type { Executed } from '../../api/errors.ts'
import { type RunSpan, type TraceHeaders, tracing } from '../../ports/tracing.ts'
import type { GatewayGuard, Wish } from './guard.ts'
import { isForApp, problemOf } from './problems.ts'
import type { Problem } from './protocol.ts'

export class GatewayVisit {
  readonly #guard: GatewayGuard
  readonly #transport: GatewayAnswered['transport']
  readonly #startedAt = performance.now()
  readonly #toFree: (() => void)[] = []
  #wish: Wish | undefined
  #span: RunSpan | undefined
  #executed: Executed = 'no'
  #isAnswered = false

  constructor(guard: GatewayGuard, transport: GatewayAnswered['transport']) {
    this.#guard = guard
    this.#transport = transport
  }

  /** Only what is exposed gets a name, so that clients cannot fill the metrics with names. */
  concerns(wish: Wish, headers?: Headers): void {
    this.#wish = wish
    const called = { type: wish.type, method: wish.method }
    this.#span = tracing.tracer?.request(called, headers && traceOf(headers))
  }

  /** Runs what reaches the actor. */
  reach<T>(work: () => T): T {
    if (this.#wish?.kind === 'call') this.#executed = 'unknown'
    return this.#span === undefined ? work() : this.#span.within(work)
  }

  /** The call has changed nothing after all. */
  changedNothing(): void {
    this.#executed = 'no'
  }

  /** For what counts in a budget until the answer, even if the client leaves before. */
  whenAnswered(free: () => void): void {
    this.#toFree.push(free)
  }

  /** Only the first answer counts: a watch may fail hours later. */
  answered(problem?: Problem): void {
    if (this.#isAnswered) return
    this.#isAnswered = true
    for (const free of this.#toFree.splice(0)) free()
    const status = problem?.status ?? 200
    this.#span?.end(problem && String(status))
    if (!gatewayAnswered.hasSubscribers) return
    gatewayAnswered.publish({
      peer: this.#guard.node.peerId,
      durationMs: performance.now() - this.#startedAt,
      transport: this.#transport,
      kind: this.#wish?.kind ?? 'other',
      type: this.#wish?.type,
      method: this.#wish?.method,
      status,
    })
  }

  /** Returns what `write` makes of the problem. */
  failed<Written>(error: unknown, write: (problem: Problem) => Written): Written {
    const problem = problemOf(error, this.#executed, this.#wish && `${this.#wish.type}/${this.#wish.name}`)
    if (isForApp(error, problem)) this.report(error)
    this.answered(problem)
    try {
      return write(problem)
    } catch (unwritable) {
      this.report(unwritable) // the data of a PublicError can be anything
      return write({ ...problem, data: undefined })
    }
  }

  /** A logger that throws must not let a client end the process. */
  report(error: unknown): void {
    Promise.resolve(error)
      .then(this.#guard.settings.onError)
      .catch(() => {})
  }
}

/** The two headers of W3C Trace Context. Without baggage, which would carry untrusted data to every peer. */
function traceOf(headers: Headers): TraceHeaders {
  const traceparent = headers.get('traceparent')
  const tracestate = headers.get('tracestate')
  if (traceparent === null) return {}
  return tracestate === null ? { traceparent } : { traceparent, tracestate }
}
