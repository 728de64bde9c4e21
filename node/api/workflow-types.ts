// The types of `this.workflows`, and of what a workflow's method gets.

import type { RetryOptions } from './actor-options.ts'
import type { Duration } from './durations.ts'

/** The workflows of one actor. What a call starts and cancels is part of its change, and dropped if it throws. */
export interface Workflows {
  /**
   * Runs `method(flow, ...args)` beside the actor's calls, until it has ended, whatever fails meanwhile. Returns false and
   * does nothing if a workflow with that ID is open. It queues behind one that is cancelled, and replaces one that has
   * failed. A workflow that is not cancelled can replace itself in a turn.
   * Throws BAD_INPUT, UNKNOWN_METHOD, TASK_QUEUE_FULL (100 per actor) or TOO_LARGE (64 KiB of arguments).
   */
  start<Args extends readonly unknown[]>(
    id: string,
    method: (flow: Workflow, ...args: Args) => unknown,
    ...args: Args
  ): boolean
  /**
   * Running steps get their signal. When they have ended, all open and later operations throw WORKFLOW_CANCELLED,
   * except those with `cancellable: false`. A failed or queued workflow is removed. Returns false if there is none with
   * that ID, or it was cancelled before.
   */
  cancel(id: string): boolean
  /** Those that are open or have failed, the oldest first. Reads and watches can use it, too. */
  list(): readonly WorkflowStatus[]
}

/** A workflow that has not ended. */
export interface WorkflowStatus {
  readonly id: string
  readonly method: string
  /** `cancelled`: it is still running, for example to undo its steps. `queued`: it waits for the end of such a one. */
  readonly status: 'running' | 'cancelled' | 'queued' | 'failed'
  /** Milliseconds since 1970. */
  readonly startedAt: number
  /** The name and the message of the error with which it has failed. */
  readonly error?: string
}

/**
 * The first argument of a workflow's method. That method runs again from its top whenever its actor starts, and finished
 * operations then give their stored results and errors. So everything that cannot be repeated belongs inside these
 * functions. Each name is used once. Results are frozen plain data, and errors arrive as they do from a call to an actor.
 * A method that awaits anything else, such as a timer or `fetch`, fails with BAD_INPUT.
 */
export interface Workflow {
  /** The ID with which it was started. */
  readonly id: string
  /** Works outside the actor, while that answers calls. It runs at least once, and never again once its result is durable. */
  step<Result>(name: string, work: (step: Step) => Result, options?: StepOptions): Promise<Awaited<Result>>
  /** Runs a synchronous function like a method, with the state, sends and alarms. It takes effect once. */
  turn<Result>(name: string, work: () => Result, options?: TurnOptions): Promise<Result>
  /**
   * A turn that waits. While `look` gives `undefined`, `null` or `false`, it runs again after the state has changed.
   * Resolves with undefined after `timeoutMs`. The workflow fails if `look` gives `0` or `''` without changing the state,
   * or changes it and gives `null` or `false`: return such a value in an object. With `undefined`, its change is dropped.
   * If it takes something out of the state while other operations are open, give it a branch of `race` or `all`.
   */
  until<Result>(
    name: string,
    look: () => Result,
    options?: TurnOptions & { readonly timeoutMs?: never },
  ): Promise<Exclude<Result, undefined | null | false>>
  until<Result>(
    name: string,
    look: () => Result,
    options: UntilOptions,
  ): Promise<Exclude<Result, null | false> | undefined>
  /** Waits for that many milliseconds from the first time that it was reached, ten years at most. */
  sleep(name: string, ms: Duration, options?: TurnOptions): Promise<void>
  /**
   * Runs the functions side by side. The first that returns or throws wins, and the others are cancelled: their steps get
   * their signal, and their operations throw WORKFLOW_CANCELLED. When they have ended, it resolves with the key and the
   * result of the winner, which stays the same in later runs. It rejects with the first other error of any branch.
   */
  race<Branches extends Readonly<Record<string, () => unknown>>>(
    name: string,
    branches: Branches,
    options?: RaceOptions,
  ): Promise<RaceResult<Branches>>
  /** `Promise.all` for functions whose waits take something out of the state, such as workers that share a queue. */
  all<const Branches extends readonly (() => unknown)[]>(
    branches: Branches,
  ): Promise<{ -readonly [At in keyof Branches]: Awaited<ReturnType<Branches[At]>> }>
}

/** Options of a race. */
export interface RaceOptions {
  /** False: no cancellation from outside reaches its branches. It still cancels its losers. */
  readonly cancellable?: boolean
}

/** The key of the branch that has won a race, and its result. A test of `winner` narrows the type of `value`. */
export type RaceResult<Branches extends Readonly<Record<string, () => unknown>>> = {
  [Key in keyof Branches]: {
    readonly winner: `${Exclude<Key, symbol>}`
    readonly value: Awaited<ReturnType<Branches[Key]>>
  }
}[keyof Branches]

/** Options of a turn. Steps, waits and sleeps have them, too. */
export interface TurnOptions {
  /**
   * False: it runs in spite of a cancellation. For work that undoes or saves something. Otherwise it throws then. If the code
   * has caught a cancellation, and is then ended by a step or turn that does not say `true`, the workflow fails.
   */
  readonly cancellable?: boolean
  /**
   * True: a release has inserted this operation before ones that open workflows may have passed. It runs for them, too,
   * and replaces none. After a rollback, workflows go on without it, so do not rename it while it has this option.
   */
  readonly added?: boolean
}

/** Options of a wait for a state. */
export interface UntilOptions extends TurnOptions {
  /** Milliseconds from the first time that it was reached. Default: no limit. */
  readonly timeoutMs?: Duration
}

/** Options of a step. Those for retries default to the `retry` of its class. A PublicError is never retried. */
export interface StepOptions extends RetryOptions, TurnOptions {
  /**
   * An attempt fails with STEP_TIMEOUT after this many milliseconds. Default: ten minutes after its start, or after it has last
   * waited for a method that runs in a worker or makes checkpoints. A step in a worker has no default limit.
   */
  readonly timeoutMs?: Duration
  /** Each attempt first waits for a slot under this limit. That uses up neither an attempt nor its time. */
  readonly limit?: StepLimit
}

/** Holds for all steps in the mesh that give its name. It needs at least one of the two numbers. */
export interface StepLimit {
  /** 1 to 256 characters. */
  readonly name: string
  /** At most this many attempts run at once: a whole number above 0. */
  readonly concurrency?: number | undefined
  /** At most this many attempts begin in any second. `1 / 60` is one in a minute. */
  readonly perSecond?: number | undefined
}

/** One attempt of a step. */
export interface Step {
  /** 32 hex digits, the same in every attempt: the idempotency key for the outside service. */
  readonly key: string
  /** Counts from 1. */
  readonly attempt: number
  /** Aborted at a cancellation, at the timeout, and when the actor leaves this peer. */
  readonly signal: AbortSignal
  /**
   * Runs a synchronous function at once, which changes `this.state` and nothing else: for progress or tokens.
   * The change is stored within 50 ms or after the running method, and before the step's outcome. If that method has changed
   * the same fields, the function runs again, and the workflow fails with BAD_STATE_CHANGE if it then does something else.
   * Its error ends the attempt. Updates are dropped once the attempt is over, and not undone if it fails.
   */
  readonly update: (change: () => void) => void
}

/** A workflow with its operations, in the order in which they began. */
export interface WorkflowTimeline extends WorkflowStatus {
  readonly steps: readonly StepStatus[]
}

/** One named operation of a workflow. Times are milliseconds since 1970, by the clocks of its hosts. */
export interface StepStatus {
  readonly name: string
  readonly kind: 'step' | 'turn' | 'until' | 'sleep' | 'race'
  readonly status: 'running' | 'waiting' | 'done' | 'failed' | 'cancelled'
  /** Of a step; otherwise 0. */
  readonly attempts: number
  readonly startedAt: number
  readonly endedAt?: number
  /** When its next attempt begins, or its wait ends. */
  readonly dueAt?: number
  /** The last five. */
  readonly errors: readonly { readonly at: number; readonly text: string }[]
}

/** Which workflows `node.admin.workflows.list` lists. */
export interface WorkflowQuery {
  /** Only those of the type with this name. */
  readonly type?: string | undefined
  /** Only those that run the method with this name. */
  readonly method?: string | undefined
  /** The `next` of the page before. */
  readonly after?: string | undefined
  /** The most workflows on the page, from 1 to 1,000. Default 100. */
  readonly limit?: number | undefined
  /** Answers at once, and says in `unreadable` what is missing. Otherwise the list waits 30 s for all hosts, and then fails. */
  readonly allowPartial?: boolean | undefined
}

/** A part of the open workflows of the mesh. While actors move, it can be off for a moment. */
export interface WorkflowPage {
  /** Of the whole mesh, whatever the query selects. */
  readonly counts: readonly WorkflowCount[]
  /** The oldest first. */
  readonly workflows: readonly OpenWorkflow[]
  /** Give it as `after` to get the next page. Undefined on the last one. */
  readonly next: string | undefined
  /** Only with `allowPartial`. Sentences: why workflows may be missing or out of date. Left out otherwise. */
  readonly unreadable?: readonly string[]
}

/** The open workflows of one method. */
export interface WorkflowCount {
  readonly type: string
  readonly method: string
  readonly open: number
  /** Those with a step that has failed and gets another attempt. */
  readonly retrying: number
  /** When the oldest one began, in milliseconds since 1970. */
  readonly oldestAt: number
}

/** A workflow that has neither ended nor failed. `type` and `name` are those of its actor. */
export interface OpenWorkflow extends Pick<WorkflowStatus, 'id' | 'method' | 'startedAt'> {
  readonly type: string
  readonly name: string
  readonly status: 'running' | 'cancelled'
  /** Up to three of its operations that have not ended, those with errors first. */
  readonly waitsFor: readonly WorkflowWait[]
}

/** An operation that has begun and not ended. Times are milliseconds since 1970. */
export interface WorkflowWait extends Pick<StepStatus, 'name' | 'kind' | 'dueAt'> {
  readonly status: 'running' | 'waiting'
  readonly since: number
  /** The beginning of its last error. */
  readonly error?: string
}
