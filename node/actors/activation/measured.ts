// Tells those who listen (api/channels.ts) how long the methods of actors here run, and how they end.

import { nameOfActor, peerOfBoot, typeOfActor } from '../../../mesh/ids.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { type MethodRan, methodRan } from '../../api/channels.ts'
import type { ActorName } from '../../api/status.ts'
import type { Clock } from '../../ports.ts'
import type { RunSpan } from '../../tracing.ts'
import type { Outcome } from '../execute/executor.ts'
import { typeOfFrame } from '../messages/error-type.ts'
import type { ErrorFrame } from '../messages/remote-error.ts'
import type { Job } from './jobs.ts'

type ActorHere = ActorName & { readonly peer: string }

/** Listeners look these texts up for every call, which is faster if they are the same strings each time. */
const named = new WeakMap<ActorEntry, ActorHere>()

/** An actor that is at home here. */
export function actorHere(entry: ActorEntry): ActorHere {
  const known = named.get(entry)
  if (known !== undefined) return known
  const { key, home } = entry
  const actor = {
    peer: home === null ? '' : peerOfBoot(home),
    type: typeOfActor(key),
    name: nameOfActor(key),
  }
  named.set(entry, actor)
  return actor
}

export function publishRun(
  entry: ActorEntry,
  run: Pick<MethodRan, 'method' | 'by' | 'waitedMs' | 'durationMs'>,
  error: ErrorFrame | 'INTERRUPTED' | undefined,
): void {
  const { peer, type, name } = actorHere(entry)
  const { method, by, waitedMs, durationMs } = run
  // Field by field: it is made for every call, and spreading takes several times as long.
  const message = { peer, type, name, method, by, waitedMs, durationMs }
  if (error === undefined) return methodRan.publish(message)
  const hasText = error !== 'INTERRUPTED' && entry.options.keyId === undefined
  methodRan.publish({ ...message, error: errorType(error), ...(hasText && { errorText: error.message }) })
}

const errorType = (error: ErrorFrame | 'INTERRUPTED'): string =>
  error === 'INTERRUPTED' ? error : typeOfFrame(error)

interface Measuring {
  readonly entry: ActorEntry
  readonly clock: Clock
  readonly span: RunSpan | undefined
}

/** Ends the span, and publishes the run, once the method has returned. Its outcome passes through. */
export function measured(
  outcome: Outcome | Promise<Outcome>,
  { frame, alarm, deadline }: Job,
  since: number,
  { entry, clock, span }: Measuring,
): Outcome | Promise<Outcome> {
  const publish = (error: ErrorFrame | 'INTERRUPTED' | undefined): void => {
    span?.end(error && errorType(error))
    if (!methodRan.hasSubscribers) return
    const waitedMs = since - (deadline - frame.leftMs)
    const by = alarm === undefined ? 'call' : 'alarm'
    publishRun(entry, { method: frame.method, by, waitedMs, durationMs: clock.now() - since }, error)
  }
  const returned = (done: Outcome): Outcome => {
    publish('error' in done ? done.error : undefined)
    return done
  }
  if (!(outcome instanceof Promise)) return returned(outcome)
  return outcome.then(returned, (lost: unknown) => {
    publish('INTERRUPTED')
    throw lost
  })
}
