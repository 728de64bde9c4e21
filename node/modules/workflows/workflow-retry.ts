// What the retry of a failed workflow forgets. A payment that has failed should get new attempts. But if the code has
// reacted to that error and cancelled the booking, the error must stay: otherwise the customer would pay for nothing.
//
// - [retry-keeps-handled-errors] A retry forgets only the errors after the last name that has begun because of an error.
//
// The records show only that a name has begun after an error. It may also belong to another branch, which simply went
// on. A dry run tells them apart (./run.ts): it withholds the errors, and sees which names the code still reaches.

import { joinWrites, type Writes } from '../../kernel/call/writes.ts'
import type { StepEntry } from './workflow-table.ts'

/** The names that may have had an effect, in the order of their beginnings. */
export const begunAmong = (steps: readonly StepEntry[]): readonly StepEntry[] =>
  steps.filter(({ kind, attempts, end }) => kind !== 'race' && (end?.how !== 'cancelled' || attempts > 0))

/** The names that have failed after `tick`. A race that an error has decided runs again, so its losers are included. */
export function failedAfter(steps: readonly StepEntry[], tick: number): readonly StepEntry[] {
  const ended = (how: string, after: number) =>
    steps.filter(({ end }) => end?.how === how && end.tick > after)
  const failed = ended('failed', tick)
  const races = failed.flatMap(({ kind, end }) => (kind === 'race' && end ? end.tick : []))
  return [...failed, ...ended('cancelled', Math.min(...races))]
}

/** The steps that a retry runs again, if it forgets the errors after `tick`. */
const rerunAfter = (steps: readonly StepEntry[], tick: number): readonly StepEntry[] => [
  ...failedAfter(steps, tick),
  ...steps.filter(({ end }) => end === undefined),
]

/** What the dead letter of a workflow says about its retry. */
interface RetryOutlook {
  /** The writes that the retry may repeat [repeat-needs-force]. */
  readonly repeats: Writes
  /** Where the last of the steps that run again goes on [retry-goes-on-after-once]. */
  readonly goesOnFrom: string | undefined
  /** The task numbers of the failed attempts whose steps are sure to run again. */
  readonly numbers: readonly number[]
}

/**
 * Only the dry run knows which errors the retry keeps, so `repeats` has the writes of each step that may run again. `soleErrors`:
 * the ticks of the errors that the code has got while it awaited nothing else. Such an error stays if a name has begun after it.
 */
export function outlookOf(
  steps: readonly StepEntry[],
  soleErrors: readonly number[],
  isUnfit: boolean,
): RetryOutlook {
  const lastBegun = isUnfit ? Infinity : (begunAmong(steps).at(-1)?.tick ?? 0)
  const lastKept = isUnfit ? Infinity : Math.max(0, ...soleErrors.filter((tick) => tick < lastBegun))
  const numbers = rerunAfter(steps, lastBegun).flatMap(({ n, interruptedN, thrownN }) => [
    n,
    interruptedN,
    thrownN,
  ])
  return {
    repeats: joinWrites(...rerunAfter(steps, lastKept).map(({ repeats }) => repeats)),
    goesOnFrom: rerunAfter(steps, lastKept).findLast(({ goesOnFrom }) => goesOnFrom)?.goesOnFrom,
    numbers: numbers.flatMap((n) => n || []),
  }
}

/** Resets a name for a retry. An interrupted step gets its number back, to find its calls [interrupted-step-keeps-number]. */
export const reopened = ({ interruptedN: n = 0, ...step }: StepEntry): StepEntry => ({
  ...step,
  n,
  attempts: 0,
  lostAttempts: undefined,
  isRunning: false,
  dueAt: undefined,
  end: undefined,
  ...(step.repeats && { isForced: true }), // [force-overrides-kept-error]
})
