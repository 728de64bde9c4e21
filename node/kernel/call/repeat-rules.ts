// What follows when a run of a method or a step has ended, as one pure table (ADR 0108). activation/run/throws.ts and
// workflows/attempt.ts carry it out, and decide nothing.
//
// `transfer` takes a lock, credits another account, and frees the lock in `finally`.
//
// - It throws, because the lock is taken. Nothing has changed, so a retry begins anew, with new calls. Only the answers up to
//   a `once` would stay (trail-memory.ts).
// - Its time ends after the credit. A retry with new calls would credit twice, so it follows the trail (trail.ts), and makes the
//   same calls. Their answers stay true, because a run that will be repeated can undo nothing after its time limit.
// - It throws after the credit, and `finally` frees the lock. New calls would credit twice, and the same calls would be told that
//   they hold the lock. So the mesh retries nothing, and a person decides [throw-after-effect-is-final].
//
// A crash or a move has no column: the next owner finds the trail, and runs the call again with the same calls.
//
// - [throw-frees-key] A call that throws before it has changed another actor frees its key and its number. Retries under its call ID
//   still get the error, at any owner. So do repeats in a session, which only a lost answer causes.
// - [changed-call-keeps-key] A call that throws after changing another actor keeps its key, with the error. Otherwise a client that
//   has missed the error would repeat that change. Changes up to a checkpoint do not count, because a repeat goes on from there.
// - [interrupted-call-keeps-number] Work that is repeated with the same calls keeps its trail, and the number of their IDs.
// - [outage-uses-no-attempt] A send, an alarm or a step waits for an actor that the mesh cannot serve, however long that takes.
// - [step-call-is-postponed] A step may get no further attempt, so the actor finishes an interrupted call below it.

import { invariant } from '../../../mesh/invariant.ts'

export type CallKind =
  /** A call of the app. */
  | 'plain'
  /** A call of the app without a time limit. */
  | 'patient'
  /** A send, an alarm or a nested call. Whoever has made it may repeat it under its ID. */
  | 'retried'
  | 'step'
  /** A write that nobody may come back for: one that stems from a step, or a stored call whose caller has gone. */
  | 'unattended'
  /** A write with an idempotency key. */
  | 'keyed'
  | 'keyed below step'
  /** A write with a number in a session. */
  | 'session'

export type RunOutcome =
  | 'returned'
  | 'threw'
  /** The code of a keyed call threw after it had changed another actor [changed-call-keeps-key]. */
  | 'half done'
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
  /** The run could not follow its trail. */
  | 'ambiguous'

export interface RepeatRule {
  /**
   * What the actor stores of the call. An `error` is stored only for a nested write, a session, or a call with an entry, which
   * then ends. `error for ID` also frees the key. With `paused`, the entry waits for a repeat; with `nothing`, for the actor.
   */
  readonly record: 'result' | 'result if changed' | 'error' | 'error for ID' | 'paused' | 'nothing'
  /** To its caller, an `interrupted` call is one without an answer. */
  readonly answer: 'result' | 'error' | 'interrupted'
  /** The next run, if any. `wait` and `finish` make the same calls too. `wait` uses up no attempt; `finish` needs no caller. */
  readonly retry: 'none' | 'new calls' | 'same calls' | 'wait' | 'finish'
}

const RESULT: RepeatRule = { record: 'result', answer: 'result', retry: 'none' }
const CHANGE: RepeatRule = { record: 'result if changed', answer: 'result', retry: 'none' }
const FAIL: RepeatRule = { record: 'error', answer: 'error', retry: 'none' }
const LOST: RepeatRule = { record: 'error', answer: 'interrupted', retry: 'none' }
const ANEW: RepeatRule = { record: 'error', answer: 'error', retry: 'new calls' }
const FREE: RepeatRule = { record: 'error for ID', answer: 'error', retry: 'new calls' }
const AGAIN: RepeatRule = { record: 'paused', answer: 'interrupted', retry: 'same calls' }
const KEEP: RepeatRule = { record: 'paused', answer: 'error', retry: 'same calls' }
const WAIT: RepeatRule = { record: 'paused', answer: 'interrupted', retry: 'wait' }
/** The app repeats the call, but may die during its pause. So the actor does not leave the call to the app alone. */
const LINGER: RepeatRule = { record: 'nothing', answer: 'interrupted', retry: 'wait' }
const FINISH: RepeatRule = { record: 'nothing', answer: 'interrupted', retry: 'finish' }
const _ = undefined

export const OUTCOMES: readonly RunOutcome[] = [
  'returned',
  'threw',
  'half done',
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
  //                   returned   threw      half done  unheard    refused    unanswered outage     gave up    aborted    overran    ambiguous
  plain:              [CHANGE,    FAIL,      _,         FAIL,      FAIL,      LOST,      LOST,      LOST,      LOST,      _,         FAIL],
  patient:            [CHANGE,    FAIL,      _,         FAIL,      FAIL,      LOST,      LINGER,    LOST,      LOST,      _,         FAIL],
  retried:            [RESULT,    ANEW,      _,         ANEW,      ANEW,      AGAIN,     WAIT,      AGAIN,     AGAIN,     AGAIN,     FAIL],
  step:               [RESULT,    ANEW,      _,         _,         AGAIN,     AGAIN,     WAIT,      AGAIN,     AGAIN,     _,         FAIL],
  unattended:         [RESULT,    ANEW,      _,         ANEW,      ANEW,      FINISH,    FINISH,    AGAIN,     FINISH,    AGAIN,     FAIL],
  keyed:              [RESULT,    FREE,      FAIL,      KEEP,      KEEP,      AGAIN,     AGAIN,     AGAIN,     AGAIN,     AGAIN,     FAIL],
  'keyed below step': [RESULT,    FREE,      FAIL,      KEEP,      KEEP,      FINISH,    FINISH,    AGAIN,     FINISH,    AGAIN,     FAIL],
  session:            [RESULT,    FAIL,      _,         FAIL,      FAIL,      FAIL,      FAIL,      FAIL,      AGAIN,     AGAIN,     FAIL],
}

export function ruleFor(kind: CallKind, outcome: RunOutcome): RepeatRule {
  const rule = RULES[kind][OUTCOMES.indexOf(outcome)]
  invariant(rule !== undefined, 'each kind of call ends only in the ways that its row has')
  return rule
}
