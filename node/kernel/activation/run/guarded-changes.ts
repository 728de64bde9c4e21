// Shows a change to the guards of its class (guards.ts), and takes their claims.

import { decodePatch } from '../../../../checkpoint/records/large-value.ts'
import { patched } from '../../../../checkpoint/records/patches.ts'
import { type Bytes, isRope } from '../../../../checkpoint/records/rope.ts'
import type { TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import type { CodeOrigin } from '../../../api/running-call.ts'
import { billedTime } from '../../../ports/timing.ts'
import { stateAfter, viewOf } from '../../draft/draft.ts'
import { addCost, type MethodCall } from '../calls/call.ts'
import type { ActorParts, HostedActor } from '../calls/live-actor-init.ts'
import { isOverdue } from '../calls/rounds.ts'
import { sourceOf } from '../calls/sources.ts'
import { awaitMove } from '../calls/stages.ts'
import { blamedFor } from '../poison/poison-checks.ts'
import { isSend } from '../shared/callers.ts'
import type { Claimant, EndClaim, KeyClaim, ProposedChange } from '../shared/guards.ts'
import { checkGrowth } from './state-bound.ts'

/** Undefined if the change needs no claim. Otherwise record the change once this resolves, within the same turn of the actor. */
type PendingClaim = Promise<EndClaim> | undefined

/** The work that is blamed if a guard runs code of the app, and that code ends the host. */
type BlamedWork = Omit<CodeOrigin, 'actor'>

/** Shows the change to all guards of the class, and returns their claims. Throws if a guard refuses the change. */
export function claimsFor(
  { entry, info, services }: HostedActor,
  { method, args }: BlamedWork,
  change: Omit<ProposedChange, 'actor' | 'attribution'>,
): readonly KeyClaim[] {
  const actor = entry.key
  const strayed = (error: unknown) => services.strayed(entry, error)
  const proposed = { ...change, actor, attribution: { origin: { actor, method, args }, strayed } }
  return services.guardsOf(info).flatMap((guard) => guard.check(proposed) ?? [])
}

/** Takes all claims, one after the other, or none. */
export function takeClaims([first, ...others]: readonly KeyClaim[], claimant: Claimant): PendingClaim {
  const taking = first?.take(claimant)
  if (others.length === 0) return taking
  if (taking === undefined) return takeClaims(others, claimant)
  return taking.then(async (endFirst): Promise<EndClaim> => {
    try {
      const endOthers = await takeClaims(others, claimant)
      return (log) => {
        endFirst(log)
        endOthers?.(log)
      }
    } catch (error) {
      endFirst(undefined)
      throw error
    }
  })
}

/** A change that is to become the next record of a live actor. */
interface UnrecordedChange extends Claimant, Pick<ProposedChange, 'onCost'> {
  /** Only the record of a call creates a provisional actor. */
  readonly by: 'call' | 'hook' | 'companion'
  readonly isRestore?: boolean
  readonly work: BlamedWork
  readonly patches: Bytes | undefined
  readonly taskQueue: readonly TaskQueueChange[]
}

/** Checks the change, and takes its claims. Throws or rejects if a guard or the actor's bound refuses. A deletion is never refused. */
export function checkChange(parts: ActorParts, change: UnrecordedChange): PendingClaim {
  const { info, log, services } = parts
  const { by, work, patches, taskQueue, onCost } = change
  if (taskQueue.some(([kind]) => kind === 'deleted')) return undefined
  if (by !== 'hook' && !change.isRestore) checkGrowth(parts, patches, taskQueue)
  if (services.guardsOf(info).length === 0) return undefined
  const creates = log.absence === 'provisional' && by === 'call'
  if (!creates && (log.absence !== undefined || patches === undefined)) return undefined
  const patch = patches && decodePatch(patches, services.makeRef)
  const before = creates ? undefined : log.state
  // The state will take the values of a large patch as they are, so the app's code may see them only through a view.
  const isShared = patch !== undefined && patches !== undefined && isRope(patches)
  const after = isShared
    ? viewOf(patched(log.state, patch, new WeakSet()) as object)
    : stateAfter(log.state, patch)
  const next = patches && { log, patches, patch }
  return takeClaims(claimsFor(parts, work, { before, after, isOfHook: by === 'hook', onCost, next }), change)
}

/** {@link checkChange} for the change of a call. Sets `call.endClaim`. */
export function checkCall(
  parts: ActorParts & { readonly isOver: () => boolean },
  call: MethodCall,
  patches: Bytes | undefined,
  taskQueue: readonly TaskQueueChange[] = [],
  partners?: readonly string[],
): Promise<void> | undefined {
  const { isOver, services } = parts
  const isWanted = (): boolean => {
    if (isOverdue(call, services.clock.now())) call.cancellation.cancel() // [cancel-when-nobody-waits]
    return !isOver() && !call.cancellation.isCancelled
  }
  const isPatient = !sourceOf(call).hasCaller || isSend(call.frame.id) || call.isEntered === true
  const since = billedTime(services.clock)
  try {
    return checkChange(parts, {
      by: 'call',
      isRestore: call.frame.system === true && patches !== undefined,
      work: blamedFor(call.frame),
      patches,
      taskQueue,
      isWanted,
      isPatient,
      partners,
      awaitMove: () => awaitMove(call),
      onCost: (ms) => addCost(call, ms),
    })?.then((end) => {
      call.endClaim = end
    })
  } finally {
    addCost(call, billedTime(services.clock) - since) // Count the guards' time too: a quick method can have a slow guard.
  }
}
