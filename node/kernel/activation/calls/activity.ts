// What the calls of one actor are doing, for diagnostics. It is computed on request, so calls pay nothing for it.

import { type ActorKey, actorOfCaller, type BootId, type PeerId, peerOfBoot } from '../../../../mesh/ids.ts'
import { isComputation, type PendingCall, type TransactionLock } from './call.ts'
import type { PendingCalls } from './pending-calls.ts'
import { isRunning } from './stages.ts'

export interface Activity {
  /** Calls that have not begun. */
  readonly waiting: number
  /** How long the oldest waiting call has waited, in milliseconds. */
  readonly waitingMs: number
  /** Calls that have run, and whose answers wait until enough replicas have the records. */
  readonly saving: number
  /** How many milliseconds ago the oldest saving call arrived. */
  readonly savingMs: number
  /** Calls whose method has not returned. */
  readonly running: readonly RunningMethod[]
  /** The actor has no object yet, or its object is being replaced. */
  readonly isStarting?: true
  /** A large record of the actor is on its way to the replicas, and makes progress. */
  readonly isStoring?: true
}

export interface RunningMethod {
  readonly method: string
  readonly forMs: number
  /** The actor whose answer the method waits for, if it waits for nothing else. */
  readonly awaits?: ActorKey
  /** The method does not hang: its worker is busy, or it has lately taken a checkpoint or waited for a computation. */
  readonly isComputing?: true
  /** How many checkpoints the call has taken, and how many milliseconds ago it took the last. */
  readonly checkpoints?: { readonly count: number; readonly agoMs: number }
  /** Set if this entry is no method, but the lock of a transaction. */
  readonly lock?: TransactionLock
}

/** A running call, as shown when one actor is inspected. */
export interface RunDetails extends RunningMethod {
  /** The actor or the peer that made the call. */
  readonly by: ActorKey | PeerId
  /** The actors from which the method awaits an answer. */
  readonly waitsFor: readonly ActorKey[]
}

/** The result of inspecting one actor at its host. */
export interface ActivityDetails extends Activity {
  /** The longest first. */
  readonly running: readonly RunDetails[]
  /** Why the actor has no usable object; empty if nothing is wrong. */
  readonly problem: string
  /** The number of records that too few replicas have. */
  readonly unsaved: number
}

export const IDLE: Activity = { waiting: 0, waitingMs: 0, saving: 0, savingMs: 0, running: [] }

/** Undefined while the actor has no calls. */
export function activityOf(pending: PendingCalls): Activity | undefined {
  if (pending.size === 0) return undefined
  const now = pending.clock.now()
  const running = pending.running().map((call): RunningMethod => {
    const { frame, runsSince, waits, lock } = call
    const run = { method: call.nextMethod ?? frame.method, forMs: now - runsSince }
    const awaits = waits?.calls?.[0]?.actor
    return lock ? { ...run, lock } : { ...run, ...(awaits && { awaits }), ...progressOf(pending, call, now) }
  })
  const returned = pending.all().filter((call) => !isRunning(call) && call.waits)
  const { waiting: saving, waitingMs: savingMs } = waitingOf(returned, now)
  const storing = pending.owner.isStoring ? ({ isStoring: true } as const) : undefined
  const activity = { ...waitingOf(pending.waiting, now), saving, savingMs, running, ...storing }
  return pending.owner.hasObject ? activity : { ...activity, isStarting: true }
}

/** The running calls, the longest first. */
export function runsOf(pending: PendingCalls): readonly RunDetails[] {
  const now = pending.clock.now()
  const runs = pending.running().map((call): RunDetails => {
    const { frame, runsSince, waits, lock } = call
    const caller = actorOfCaller(frame.id.caller)?.actor ?? peerOfBoot(frame.id.caller as BootId)
    const method = call.nextMethod ?? frame.method
    const run = { method, forMs: now - runsSince, by: frame.chain.at(-1) ?? caller }
    if (!lock) return { ...run, waitsFor: waits?.actors ?? [], ...progressOf(pending, call, now) }
    return { ...run, by: lock.root ? run.by : caller, waitsFor: lock.primary ? [lock.primary] : [], lock }
  })
  return runs.sort((a, b) => b.forMs - a.forMs)
}

function progressOf({ owner }: PendingCalls, call: PendingCall, now: number): Partial<RunningMethod> {
  const { checkpoints } = call
  // Ask whether the worker is busy right now, because a method in a worker may also hang in an `await`.
  const isComputing = isComputation(call, now, owner.isComputing === true)
  return {
    ...(isComputing && { isComputing }),
    ...(checkpoints && { checkpoints: { count: checkpoints.count, agoMs: now - checkpoints.at } }),
  }
}

function waitingOf(calls: Iterable<PendingCall>, now: number): Pick<Activity, 'waiting' | 'waitingMs'> {
  const arrivals = Array.from(calls, ({ arrivedAt }) => arrivedAt)
  return { waiting: arrivals.length, waitingMs: now - arrivals.reduce((a, b) => Math.min(a, b), now) }
}
