// A computation that works with other actors goes in *rounds*: each run from one checkpoint to the next is a round.
//
//     await Promise.all(workers.map((worker) => worker.step()))      the fast worker has made its step. The caller cancels
//     this.state.round++
//     return this.checkpoint()
//
// An abort at that moment would undo the slow worker's step and the count, but not the fast worker's step. A new call would then
// have the fast worker make that step again.
//
// - [call-stops-between-rounds] A cancellation or a time-out leaves a round alone once that has called another actor or acted
//   outside the mesh. The call ends at its next checkpoint instead. So the calls of a round do not inherit the time limit either.
//   Only force aborts a round, or `FINISH_MS` without progress after the call's time is over (leases.ts).
// - [refused-round-is-not-stored] A run that is in no known round is aborted like any run, and its calls fail. If the method
//   catches those errors and returns a checkpoint, that checkpoint is discarded. Otherwise a round would count that a worker has not made.
//
// Only a checkpoint shows that a method has rounds. A host and an actor remember such methods, so that their later calls have rounds
// from the first line on. answers/first-rounds.ts says what happens before that.

import type { PendingCall } from './call.ts'

/** Whether an abort could leave a round of the call half done [call-stops-between-rounds]. */
export const isInRound = ({ hasRounds, nested }: PendingCall): boolean =>
  hasRounds === true && nested?.hasBegun === true

/** Whether the call's time is over at `now`, and no round has to be finished first. */
export const isOverdue = (call: PendingCall, now: number): boolean => now >= call.deadline && !isInRound(call)

/** The name of the call's method in `HostServices.methodsWithRounds`. */
export const methodNameOf = (type: string, { frame }: PendingCall): string => `${type}.${frame.method}`
