// What an owner does with stored work that its class cannot convert [undeclared-work-waits]. Only another release can help,
// and that comes with another owner, which tries the work again.

import type { Origin } from '../../api/running-call.ts'
import { runAppCode } from '../call/app-code.ts'
import type { Answer, CallFrame } from '../messages/frames.ts'
import { toFrame } from '../messages/remote-error.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import type { HostServices } from './services.ts'

/** Runs `migrateWork` as a part of that work. If `convert` throws, the log and the status of the actor say why the work waits. */
export function convertFor<Converted>(
  { reports, warn, strayed }: Pick<HostServices, 'reports' | 'warn' | 'strayed'>,
  entry: ActorEntry,
  { method, args }: Omit<Origin, 'actor'>,
  convert: () => Converted,
): Converted {
  try {
    const origin = { actor: entry.key, method, args }
    return runAppCode({ strayed: (error) => strayed(entry, error), origin }, convert)
  } catch (error) {
    if (reports.held(entry, (error as Error).message))
      warn(entry, 'stored work waits for another release', error)
    throw error
  }
}

/** A send of the app would end with its process. So that send fails, and the mesh keeps it for its next attempt. */
export const heldAnswer = ({ dropsResult }: CallFrame, error: unknown): Answer => ({
  kind: 'error',
  error: toFrame(error),
  ...(!dropsResult && { isPostponed: true }),
})
