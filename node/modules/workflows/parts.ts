// What workflows need of their live actor.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import type { Origin } from '../../api/running-call.ts'
import { type CallScopeInit, ownScope } from '../../kernel/call/scope.ts'
import type { Waits } from '../../kernel/call/waits.ts'
import { type Executor, type Invocation, type Outcome, versionOf } from '../../kernel/execute/executor.ts'
import { toFrame } from '../../kernel/messages/remote-error.ts'
import type { TaskQueueServices } from '../../kernel/task-queue/services.ts'
import type { TaskQueueRunner } from '../../kernel/task-queue/task-queue-runner.ts'
import type { ActorEntry } from '../../kernel/type/actor-entry.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'
import type { RuntimeEvents } from '../../ports/runtime-events.ts'
import { mark } from '../../scheduling/blocked-loop.ts'
import type { Query } from '../watches/watch-frames.ts'

/** What a function has changed in a turn. */
export interface Change {
  readonly patches: Uint8Array | undefined
  readonly taskQueue: readonly TaskQueueChange[]
}

export interface WorkflowParts {
  readonly entry: ActorEntry
  readonly info: TypeInfo
  readonly log: ActorLog
  readonly executor: Executor
  readonly taskQueue: TaskQueueRunner
  readonly services: TaskQueueServices
  readonly events: RuntimeEvents
  readonly warn: (text: string, error: unknown) => void
  readonly waits: () => Waits
  /** Resolves when the event loop has gone round. */
  readonly pause: () => Promise<void>
  /** Runs the work between two calls, never at once. If it rejects, the actor starts again from its log. */
  readonly takeTurn: (work: () => Promise<void>) => void
  /** Throws or rejects if the indexes refuse the change (../queries/index-checks.ts). Resolves with the end of its claim. */
  readonly check: (
    change: Change & {
      readonly work: Omit<Origin, 'actor'>
      readonly isWanted: () => boolean
    },
  ) => Promise<(log: ActorLog) => void> | undefined
  /** Makes one record, in a turn. */
  readonly commit: (patches: Uint8Array | undefined, changes: readonly TaskQueueChange[], did: string) => void
  /** True if the class here lacks the method, and the actor moves to a peer that has it. */
  readonly movesFor: (method: string) => boolean
  /** Runs `convert` as a part of that work. If it throws, the status of the actor says why the work waits. */
  readonly converting: <Converted>(work: Query, convert: () => Converted) => Converted
  /**
   * Registers work that may have crashed the last host, and resolves with the function that ends its poison check.
   * Quarantined work waits here while it is wanted.
   */
  readonly beginPoisonCheck: (
    work: Query,
    wasInterrupted: boolean,
    isWanted: () => boolean,
  ) => Promise<((isLost: boolean) => void) | undefined>
}

/** Runs code of a workflow. Rejects if the executor is lost. */
export async function invoke(
  { entry, executor, log }: WorkflowParts,
  work: Omit<Invocation, 'base' | 'scope'>,
  scope: Partial<CallScopeInit>,
): Promise<Outcome> {
  mark()
  const running = executor.run({
    ...work,
    base: versionOf(log),
    scope: { ...ownScope(entry.key), gate: () => log.whenDurable(log.sequence), ...scope },
  })
  mark(entry.key, work.method)
  return running
}

/** A function whose change the indexes refuse counts as having thrown. Call `endClaim` after the record, or instead of it. */
export async function checked(
  { check, log }: WorkflowParts,
  work: Omit<Origin, 'actor'>,
  outcome: Outcome,
  taskQueue: Change['taskQueue'],
  isWanted: () => boolean,
): Promise<readonly [outcome: Outcome, endClaim?: () => void]> {
  if ('error' in outcome || !isWanted()) return [outcome]
  try {
    const end = await check({ work, patches: outcome.patches, taskQueue, isWanted })
    return [outcome, () => end?.(log)]
  } catch (error) {
    return [{ error: toFrame(error) }]
  }
}

/** The answer to a request that needs no result. */
export const NOTED = Promise.resolve(new Uint8Array())
