// What follows when a run of a method or a step has ended, as one pure table (ADR 0051). activation/execution.ts and
// workflows/attempt.ts carry it out, and decide nothing.
//
// `transfer` takes a lock, credits another account, and frees the lock in `finally`.
//
// - It throws. Its `finally` has run, so a retry must really take the lock again: its calls are new ones.
// - Its time ends after the credit. A retry with new calls would credit twice, so it makes the same calls, and gets the
//   first results. Those stay true, because a run that will be repeated can undo nothing after its time limit.
// - The credit times out, and then `finally` frees the lock. New calls could credit twice, and the same calls would be
//   told that they hold the lock. Neither is safe, so nothing is retried, and a person decides.
//
// A crash or a move has no row: the run leaves no record, and whoever waits for it repeats it with the same calls.
//
// - [new-calls-only-after-throw] A retry makes new calls only if the code has ended by itself, and no call of it has an
//   unknown outcome.
// - [throw-frees-key] A call that throws frees its key and its number. Retries under its call ID still get the error, at
//   any owner. So do repeats in a session, which only a lost answer causes.
// - [interrupted-call-keeps-number] Work that is repeated with the same calls keeps the number from which their IDs follow.
// - [outage-uses-no-attempt] A send, an alarm or a step waits for an actor that the mesh cannot serve, however long that takes.
// - [step-call-is-postponed] A step may get no further attempt, so the actor finishes an interrupted call below it.

import { invariant } from '../../../mesh/invariant.ts'

export type CallKind =
  /** A call of the app. */
  | 'plain'
  /** A call of the app without a time limit. */
  | 'patient'
  /** A nested call that is of none of the kinds below, or any nested read. */
  | 'nested'
  /** A send or an alarm. */
  | 'task'
  | 'step'
  /** A write that stems from a step. */
  | 'below step'
  /** A write with an idempotency key. */
  | 'keyed'
  | 'keyed below step'
  /** A write with a number in a session. */
  | 'session'

export type RunOutcome =
  | 'returned'
  | 'threw'
  /** The code threw, and nobody waits for the error. */
  | 'unheard'
  /** The code threw after the mesh had refused its last call, for example to end a deadlock. */
  | 'refused'
  /** The run's last call has got no answer in time, and the code has passed that error on. */
  | 'unanswered'
  /** Like `unanswered`, but because the mesh could not serve the called actor, as during a failover. */
  | 'outage'
  /** The code has caught the error of `unanswered` or `outage`, and thrown its own. So it does not want to wait. */
  | 'gave up'
  /** The caller has cancelled the call, or the call's time is over. */
  | 'aborted'
  /** The time is over in a run that the actor itself had started, to finish an interrupted call. */
  | 'overran'
  /** Nobody can tell which of the run's calls have taken effect. */
  | 'ambiguous'

export interface RepeatRule {
  /** What the actor stores of the call. `error for ID` frees the key. `paused` keeps its number until a caller repeats it. */
  readonly record: 'result' | 'result if changed' | 'error' | 'error for ID' | 'paused' | 'nothing'
  /** To its caller, an `interrupted` call is one without an answer. */
  readonly answer: 'result' | 'error' | 'interrupted'
  /** The next run, if any. `wait` and `finish` make the same calls too. `wait` uses up no attempt; `finish` needs no caller. */
  readonly retry: 'none' | 'new calls' | 'same calls' | 'wait' | 'finish'
}

const RESULT: RepeatRule = { record: 'result', answer: 'result', retry: 'none' }
const CHANGE: RepeatRule = { record: 'result if changed', answer: 'result', retry: 'none' }
const FAIL: RepeatRule = { record: 'nothing', answer: 'error', retry: 'none' }
const ERROR: RepeatRule = { record: 'error', answer: 'error', retry: 'none' }
const ANEW: RepeatRule = { record: 'nothing', answer: 'error', retry: 'new calls' }
const END: RepeatRule = { record: 'error', answer: 'error', retry: 'new calls' }
const FREE: RepeatRule = { record: 'error for ID', answer: 'error', retry: 'new calls' }
const LOST: RepeatRule = { record: 'nothing', answer: 'interrupted', retry: 'none' }
const AGAIN: RepeatRule = { record: 'nothing', answer: 'interrupted', retry: 'same calls' }
const WAIT: RepeatRule = { record: 'nothing', answer: 'interrupted', retry: 'wait' }
const FINISH: RepeatRule = { record: 'nothing', answer: 'interrupted', retry: 'finish' }
const PAUSE: RepeatRule = { record: 'paused', answer: 'interrupted', retry: 'same calls' }
const KEEP: RepeatRule = { record: 'paused', answer: 'error', retry: 'same calls' }
const _ = undefined

export const OUTCOMES: readonly RunOutcome[] = [
  'returned',
  'threw',
  'unheard',
  'refused',
  'unanswered',
  'outage',
  'gave up',
  'aborted',
  'overran',
  'ambiguous',
]

// biome-ignore format: a table
export const RULES: Readonly<Record<CallKind, readonly (RepeatRule | undefined)[]>> = {
  //                   returned   threw      unheard    refused    unanswered outage     gave up    aborted    overran    ambiguous
  plain:              [CHANGE,    FAIL,      FAIL,      FAIL,      LOST,      LOST,      LOST,      LOST,      _,         FAIL],
  patient:            [CHANGE,    FAIL,      FAIL,      FAIL,      LOST,      WAIT,      LOST,      LOST,      _,         FAIL],
  nested:             [CHANGE,    ANEW,      ANEW,      ANEW,      AGAIN,     WAIT,      AGAIN,     AGAIN,     _,         FAIL],
  task:               [RESULT,    ANEW,      ANEW,      ANEW,      AGAIN,     WAIT,      AGAIN,     AGAIN,     _,         FAIL],
  step:               [RESULT,    ANEW,      _,         AGAIN,     AGAIN,     WAIT,      AGAIN,     AGAIN,     _,         ERROR],
  'below step':       [CHANGE,    END,       END,       END,       FINISH,    FINISH,    PAUSE,     FINISH,    PAUSE,     ERROR],
  keyed:              [RESULT,    FREE,      KEEP,      KEEP,      PAUSE,     PAUSE,     PAUSE,     PAUSE,     PAUSE,     ERROR],
  'keyed below step': [RESULT,    FREE,      KEEP,      KEEP,      FINISH,    FINISH,    PAUSE,     FINISH,    PAUSE,     ERROR],
  session:            [RESULT,    ERROR,     ERROR,     ERROR,     ERROR,     ERROR,     ERROR,     PAUSE,     PAUSE,     ERROR],
}

export function ruleFor(kind: CallKind, outcome: RunOutcome): RepeatRule {
  const rule = RULES[kind][OUTCOMES.indexOf(outcome)]
  invariant(rule !== undefined, 'each kind of call ends only in the ways that its row has')
  return rule
}

/** Whether such a call is stored in the task queue before it calls others, so that its actor can finish it. */
export const isStoredFirst = (kind: CallKind): boolean =>
  RULES[kind][OUTCOMES.indexOf('overran')] !== undefined
