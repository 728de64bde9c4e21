// Fences callers: a caller is accepted while the committed registry lists it as live, and refused for ever afterwards.
//
// - [ended-caller-is-final] A boot is over when it is dead. An actor's incarnation is over when the registry lists it
//   among the ended senders. Both are committed and final, so the results that were kept for such a caller can go.

import type { CallId } from '../../../../checkpoint/records/call-table.ts'
import { type CallerId, isBoot } from '../../../../mesh/ids.ts'
import { digestOfSender } from '../../../../mesh/registry/ended-senders.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import { NO_LIMIT_MS } from '../../../ports/timing.ts'
import type { CallKind } from '../../call/repeat-rules.ts'
import { attemptOf, type CallFrame } from '../../messages/frames.ts'

export type CallerStanding = 'live' | 'over' | 'unknown'

/** `unknown`: this peer's registry lacks the caller, which is either very new, or long dead and forgotten. */
export function standingOf(registry: RegistryState, caller: CallerId): CallerStanding {
  if (isBoot(caller)) {
    const boot = registry.boots.get(caller)
    if (boot === undefined) return 'unknown'
    return boot.status === 'dead' ? 'over' : 'live'
  }
  const { digests } = registry.endedSenders
  return digests.size > 0 && digests.has(digestOfSender(caller)) ? 'over' : 'live'
}

/** Whether the call is an actor's send or alarm, and not one of its nested writes. Nobody waits for its result. */
export const isSend = ({ caller, path }: CallId): boolean => path === '' && !isBoot(caller)

/** The actor from whose send, alarm or step the call stems. Undefined if it stems from the app. */
export const senderOf = ({ id, sender }: CallFrame): CallerId | undefined => (isSend(id) ? id.caller : sender)

/** Whether the call is finished even if its caller gives it up, once it has written to another actor [enqueued-call-finishes]. */
export const isInsistent = ({ key, ofStep }: Pick<CallFrame, 'key' | 'ofStep'>): boolean =>
  key !== undefined || ofStep === true

/** The row of a call in call/repeat-rules.ts. A read stores nothing, so its key or step makes no difference. */
export function kindOf({ id, key, ofStep, chain, leftMs }: CallFrame, isRead: boolean): CallKind {
  if (ofStep && !isRead) return key ? 'keyed below step' : 'unattended'
  if (key && !isRead) return key.isSession ? 'session' : 'keyed'
  if (!isBoot(id.caller) || id.path !== '' || (isRead && chain.length > 0)) return 'retried'
  return leftMs > NO_LIMIT_MS / 2 ? 'patient' : 'plain'
}

/** The ID under which the call table stores the error of this attempt. */
export function errorIdOf(frame: Pick<CallFrame, 'id' | 'failures'>): CallId {
  const id = attemptOf(frame)
  return { ...id, path: `${id.path}!` }
}

/** The ID of an error that holds for all attempts of a call, such as the retries of a send [deletion-fails-entered-calls]. */
export const finalErrorIdOf = (id: CallId): CallId => ({ ...id, path: `${id.path}!!` })

/**
 * Whether a caller in a call table is refused for ever. A host's registry is at least as new as the one that its
 * actors' former hosts had when they executed a call. So if the registry lacks a boot, that boot is dead and was
 * forgotten.
 */
export function isOver(registry: RegistryState | undefined, caller: CallerId): boolean {
  return registry === undefined || standingOf(registry, caller) !== 'live'
}

/**
 * Whether a repeat that gets a stored error ends the call's dead letter. The call has one if it has failed while its step or its
 * process was away [missing-caller-hears-nothing].
 */
export const withdrawsLetter = ({ ofStep, id, key }: CallFrame): boolean =>
  Boolean(ofStep) || (isBoot(id.caller) && key === undefined)
