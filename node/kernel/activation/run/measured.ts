// Publishes the duration and outcome of each method on the diagnostics channels (api/channels.ts).

import { nameOfActor, typeOfActor } from '../../../../mesh/ids.ts'
import { type MethodRan, methodRan } from '../../../api/channels.ts'
import type { ActorName } from '../../../api/status.ts'
import type { Clock } from '../../../ports/ports.ts'
import type { RunSpan } from '../../../ports/tracing.ts'
import { type MethodOutcome, RunAgain } from '../../execute/executor.ts'
import type { ErrorFrame } from '../../messages/remote-error.ts'
import { typeOfFrame } from '../../messages/remote-error.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import type { MethodCall } from '../calls/call.ts'
import type { HostedActor } from '../calls/live-actor-init.ts'

type ActorOnPeer = ActorName & { readonly peer: string }

/** How a method failed: it threw, or its executor was lost. */
type MethodFailure = ErrorFrame | 'INTERRUPTED'

/** The labels of an actor that `peer` hosts, for the diagnostics channels. */
export const actorHere = ({ key }: ActorEntry, peer: string): ActorOnPeer => ({
  peer,
  type: typeOfActor(key),
  name: nameOfActor(key),
})

const failureOf = (outcome: MethodOutcome): MethodFailure | undefined =>
  'error' in outcome ? outcome.error : undefined

/** Measures the calls and alarms of one live actor. */
export class RunMeter {
  /** Made once, because listeners compare the labels, which is fastest for identical string instances. */
  readonly #labels: ActorOnPeer
  readonly #clock: Clock

  constructor({ entry, info, services }: HostedActor) {
    this.#labels = { ...actorHere(entry, services.mesh.self), type: info.name }
    this.#clock = services.clock
  }

  /** Passes the method's outcome on, after ending its span and publishing its run. `since`: when the method began. */
  measure(
    call: MethodCall,
    since: number,
    span: RunSpan | undefined,
    outcome: MethodOutcome | Promise<MethodOutcome>,
  ): MethodOutcome | Promise<MethodOutcome> {
    if (!(outcome instanceof Promise)) {
      this.#publish(call, since, span, failureOf(outcome))
      return outcome
    }
    return outcome.then(
      (done) => this.measure(call, since, span, done),
      (error: unknown) => {
        if (error instanceof RunAgain) span?.end(undefined)
        else this.#publish(call, since, span, 'INTERRUPTED')
        throw error
      },
    )
  }

  #publish(call: MethodCall, since: number, span?: RunSpan, error?: MethodFailure): void {
    span?.end(error && errorType(error))
    const { peer, type, name } = this.#labels
    const run: MethodRan = {
      peer,
      type,
      name,
      method: call.frame.method,
      by: call.source === 'companion' ? call.run.by : call.source === 'alarm' ? 'alarm' : 'call',
      waitedMs: since - call.arrivedAt,
      durationMs: this.#clock.now() - since,
    }
    publishRun(run, error)
  }
}

export function publishRun(run: MethodRan, error: MethodFailure | undefined): void {
  // A conflict between transactions is no fault of the method, and must raise no alert.
  if (error === undefined || errorType(error) === 'TRANSACTION_ABORTED') return methodRan.publish(run)
  const hasText = error !== 'INTERRUPTED'
  methodRan.publish({ ...run, error: errorType(error), ...(hasText && { errorText: error.message }) })
}

export const errorType = (error: MethodFailure): string =>
  error === 'INTERRUPTED' ? error : typeOfFrame(error)
