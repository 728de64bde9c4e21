// Runs the app's `migrateWork` on work that another release has stored, such as the arguments of a send.

import type { CodeOrigin } from '../../../api/running-call.ts'
import { runAppCode } from '../../call/app-code.ts'
import type { Answer } from '../../messages/frames.ts'
import { toFrame } from '../../messages/remote-error.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import type { HostServices } from '../shared/services.ts'

/** Runs `convert`, which calls the app's `migrateWork`, and blames that code on the work that it converts. */
export function runMigrateWork<Converted>(
  { strayed }: Pick<HostServices, 'strayed'>,
  entry: ActorEntry,
  { method, args }: Omit<CodeOrigin, 'actor'>,
  convert: () => Converted,
): Converted {
  const origin = { actor: entry.key, method, args }
  return runAppCode({ strayed: (error) => strayed(entry, error), origin }, convert)
}

/**
 * {@link runMigrateWork} for stored work, such as the arguments of a send. If `convert` throws, the work waits for another
 * release [undeclared-work-waits], and a warning and the actor's status say why.
 */
export function convertFor<Converted>(
  services: Pick<HostServices, 'reports' | 'warn' | 'strayed'>,
  entry: ActorEntry,
  work: Omit<CodeOrigin, 'actor'>,
  convert: () => Converted,
): Converted {
  try {
    return runMigrateWork(services, entry, work, convert)
  } catch (error) {
    throw reportHeld(services, entry, error as Error)
  }
}

/** Lets a warning and the actor's status say that `error` holds up stored work. Returns `error`. */
export function reportHeld(
  { reports, warn }: Pick<HostServices, 'reports' | 'warn'>,
  entry: ActorEntry,
  error: Error,
): Error {
  if (reports.held(entry, error.message)) warn(entry, 'stored work waits for another release', error)
  return error
}

/** For work that cannot be converted, which waits for another release. */
export const heldAnswer = (error: unknown): Answer => ({
  kind: 'error',
  error: toFrame(error),
  isPostponed: true,
})
