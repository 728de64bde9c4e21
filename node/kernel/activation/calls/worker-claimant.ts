// Claims a worker's slot for an actor or a stand-in (workers/worker-slots.ts).

import { ownerIn } from '../../../../checkpoint/records/key-table.ts'
import type { WorkerClaimant, WorkerDemand } from '../../execute/executor.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { isSend } from '../shared/callers.ts'
import type { HostServices } from '../shared/services.ts'
import { type PendingCalls, TOO_LATE } from './pending-calls.ts'

const NO_ROOM =
  'it waits for a worker, because its host runs as many as its memory and cores allow. Add peers, or raise memoryBytes (--memory)'

/** The demand of an actor that has woken for its own alarms or workflows. */
const OWN_WORK: WorkerDemand = { user: '', depth: 0 }

/** The `keyOwner` of the call, or else the actor or the process from which the call stems. */
const userOf = ({ key, owner, chain, id }: CallFrame): string =>
  (key ? ownerIn(key.name) : owner) || (chain[0] ?? id.caller)

/** A send has no chain. But its sender may be waiting for it, and its own calls, of depth 1, have to count as deeper still. */
const SEND_DEPTH = 0.5

const depthOf = ({ chain, id }: CallFrame): number => (isSend(id) ? SEND_DEPTH : chain.length)

/** `hasOwnWork`: the actor needs its object even without a call. */
export const workerClaimant = (
  pending: PendingCalls,
  hasOwnWork: () => boolean,
  giveWay: () => boolean,
): WorkerClaimant => ({
  demand() {
    // A caller whose time is over sends no cancellation, and its call must not cost the start of a worker.
    const now = pending.clock.now()
    for (const call of [...pending.waiting]) if (call.deadline <= now) pending.answer(call, TOO_LATE)
    const { first } = pending
    if (first === undefined) return hasOwnWork() ? OWN_WORK : undefined
    let depth = pending.lentDepth
    for (const { frame } of pending.waiting) depth = Math.max(depth, depthOf(frame))
    return { user: userOf(first.frame), depth }
  },
  waitFor(turn) {
    const over = (): void => {
      pending.awaitedWorkers--
      pending.lentDepth = 0
      if (pending.problem === NO_ROOM) pending.report('')
    }
    pending.awaitedWorkers++
    turn.then(over, over)
  },
  explainWait: () => pending.report(NO_ROOM),
  giveWay,
})

/** For `PoisonChecks.beginStart`. Undefined if the start needs no worker. */
export const workerReservation = (
  { reserveWorker }: Pick<HostServices, 'reserveWorker'>,
  claimant: WorkerClaimant | undefined,
  signal: AbortSignal,
): (() => Promise<() => void>) | undefined =>
  claimant && reserveWorker && (() => reserveWorker(claimant, signal))
