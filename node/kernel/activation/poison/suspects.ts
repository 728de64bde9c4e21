// A suspect is a call that may have crashed its last host. It is registered for a poison check before it runs
// (poison-checks.ts), so that a call that keeps crashing hosts is quarantined.
//
// - [client-repeat-is-suspect] A gateway can end together with the host, and the next one knows nothing of that. So calls
//   with a key, and up to 100 watches at a time, are suspects until a shard that has crashed runs steadily.
// - [suspicion-only-delays] The refusal of quarantined work is final only if that work is proven poison. Otherwise a send
//   or an alarm comes again, as the same call.

import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Answer, CallFrame, Reply } from '../../messages/frames.ts'
import { toFrame } from '../../messages/remote-error.ts'
import { type ActorEntry, isStandIn } from '../../type/actor-entry.ts'
import { isReserved } from '../../type/reserved.ts'
import { type EndPoisonCheck, type PoisonChecks, quarantinedError, workOf } from './poison-checks.ts'

interface SuspectServices {
  readonly mesh: MeshHandle
  readonly poisonChecks: PoisonChecks
  readonly warn: (about: ActorEntry, text: string, error: unknown) => void
}

interface SuspectedActor {
  readonly entry: ActorEntry
  readonly info: { readonly name: string }
  readonly services: SuspectServices
}

/** What a poison check needs of a pending call. */
interface SuspectCall {
  readonly frame: CallFrame
  endPoisonCheck?: EndPoisonCheck | undefined
}

/** The most suspects in one registration: enough to save registry commits, and few enough to find the culprit after a crash. */
const MAX_TRIED_TOGETHER = 32

export function isSuspect(actor: SuspectedActor, call: SuspectCall): boolean {
  if (call.endPoisonCheck !== undefined || isReserved(actor.info.name)) return false
  return (
    (!isStandIn(actor.entry) && mayBeRetry(actor.entry, actor.services, call.frame)) || isBlamed(actor, call)
  )
}

/** Whether the call may have been at a host that was lost [client-repeat-is-suspect]. */
export const mayBeRetry = (
  entry: ActorEntry,
  { mesh }: SuspectServices,
  { lost = 0, key }: CallFrame,
): boolean => lost > 0 || (key !== undefined && mesh.registry?.shards.of(entry.key)?.crashes !== undefined)

const isBlamed = ({ entry, services }: SuspectedActor, { frame }: SuspectCall): boolean =>
  services.poisonChecks.lostWith(entry, () => workOf(frame)) > 0

/** Registers a suspect while its actor starts. Returns `reply`, wrapped so that the final answer ends the poison check. */
export function expectSuspect(
  entry: ActorEntry,
  services: SuspectServices,
  frame: CallFrame,
  reply: Reply,
): Reply {
  const end = mayBeRetry(entry, services, frame)
    ? services.poisonChecks.expect(entry, () => workOf(frame))
    : undefined
  if (end === undefined) return reply
  return (answer) => {
    if (answer.kind !== 'waiting' && answer.kind !== 'running') end()
    reply(answer)
  }
}

/** Registers the call, in one batch with the suspects queued behind it. Resolves with a refusal if the call is quarantined. */
export async function registerSuspect(
  actor: SuspectedActor,
  call: SuspectCall,
  waiting: Iterable<SuspectCall>,
  isOver: () => boolean,
): Promise<Answer | undefined> {
  const { entry, services } = actor
  const tryIt = async (each: SuspectCall): Promise<void> => {
    const end = await services.poisonChecks.begin(entry, workOf(each.frame)).catch(() => undefined)
    if (isOver()) end?.()
    else if (end !== undefined) each.endPoisonCheck = end
  }
  const others = [...waiting].slice(0, MAX_TRIED_TOGETHER)
  const together = others.filter((other) => isSuspect(actor, other) && !isBlamed(actor, other))
  if (together.length === 0 || isBlamed(actor, call)) await tryIt(call)
  else await Promise.all([call, ...together].map(tryIt))
  if (call.endPoisonCheck !== undefined || isOver()) return undefined
  const work = workOf(call.frame)
  const error = quarantinedError(entry, work)
  services.warn(entry, 'a call is quarantined', error)
  // The runs that have made the call a suspect may have written to other actors [refusal-covers-one-frame].
  const frame = { ...toFrame(error), executed: 'unknown' } as const
  const refused = { kind: 'error', error: frame, isRefusal: true } as const
  return services.poisonChecks.isProven(entry, work) ? refused : { ...refused, isPostponed: true } // [suspicion-only-delays]
}
