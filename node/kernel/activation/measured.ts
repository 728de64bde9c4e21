// Publishes the duration and outcome of each method on the diagnostics channels (api/channels.ts).

import { nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { type MethodRan, methodRan } from '../../api/channels.ts'
import type { ActorName } from '../../api/status.ts'
import { typeOfFrame } from '../messages/error-type.ts'
import type { ErrorFrame } from '../messages/remote-error.ts'
import type { ActorEntry } from '../type/actor-entry.ts'

type ActorHere = ActorName & { readonly peer: string }

/** How a method failed: it threw, or its executor was lost. */
export type Failure = ErrorFrame | 'INTERRUPTED'

/** An actor that is hosted here. */
export const actorHere = ({ key }: ActorEntry, peer: string): ActorHere => ({
  peer,
  type: typeOfActor(key),
  name: nameOfActor(key),
})

export function publishRun(run: MethodRan, error: Failure | undefined): void {
  // A conflict between transactions is no fault of the method, and must raise no alert.
  if (error === undefined || errorType(error) === 'TRANSACTION_ABORTED') return methodRan.publish(run)
  const hasText = error !== 'INTERRUPTED'
  methodRan.publish({ ...run, error: errorType(error), ...(hasText && { errorText: error.message }) })
}

export const errorType = (error: Failure): string => (error === 'INTERRUPTED' ? error : typeOfFrame(error))
