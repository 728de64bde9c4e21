// What the calls of one actor are doing, for diagnostics. It is computed on request, so calls pay nothing for it.

import type { ActorKey, PeerId } from '../../../mesh/ids.ts'

export interface Activity {
  /** Calls that have not begun. */
  readonly waiting: number
  /** How long the first of them has been waiting, in milliseconds. */
  readonly waitingMs: number
  /** Calls that have run, and are answered once enough replicas have what they depend on. */
  readonly saving: number
  /** How long ago the first of them arrived. */
  readonly savingMs: number
  /** Calls whose method has not returned. */
  readonly running: readonly Running[]
  /** The actor has no object yet, or its object is being replaced. */
  readonly isStarting?: true
}

export interface Running {
  readonly method: string
  readonly forMs: number
  /** The actor whose answer the method waits for, if it waits for nothing else. */
  readonly awaits?: ActorKey
  /** It does not hang: its thread is busy, or it has lately made a checkpoint or waited for a computation. */
  readonly isComputing?: true
  /** How many checkpoints its call has made, and how many milliseconds ago the last one. */
  readonly checkpoints?: { readonly count: number; readonly agoMs: number }
  /** Set if it is no method, but the lock of a transaction. */
  readonly lock?: Lock
}

export interface Lock {
  /** `<type>/<name>.<method>` of the transaction. Missing for a function of the app. */
  readonly root?: string
  /** Set once the actor is prepared: the actor for whose decision it waits. */
  readonly primary?: ActorKey
}

/** A running call, as shown when one actor is inspected. */
export interface RunDetails extends Running {
  /** The actor or the peer that called it. */
  readonly by: ActorKey | PeerId
  /** The actors from which it waits for an answer. */
  readonly waitsFor: readonly ActorKey[]
}

/** The result of inspecting one actor at its host. */
export interface ActivityDetails extends Activity {
  /** The longest first. */
  readonly running: readonly RunDetails[]
  /** Why it is not ready; empty if nothing is wrong. */
  readonly problem: string
  /** Records that too few replicas have. */
  readonly unsaved: number
}

export const IDLE: Activity = { waiting: 0, waitingMs: 0, saving: 0, savingMs: 0, running: [] }

/** The waiting calls of an actor, in any order. */
export function waitingOf(
  calls: Iterable<{ readonly arrivedAt: number }>,
  now: number,
): Pick<Activity, 'waiting' | 'waitingMs'> {
  let waiting = 0
  let first = now
  for (const { arrivedAt } of calls) {
    waiting++
    first = Math.min(first, arrivedAt)
  }
  return { waiting, waitingMs: now - first }
}
