// How the code of a workflow runs on its live actor: in the executor, under a poison check, and past the guards.

import { encode } from '../../../checkpoint/records/codec.ts'
import type { Bytes } from '../../../checkpoint/records/rope.ts'
import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import type { HostWork } from '../../../mesh/registry/types.ts'
import type { CodeOrigin } from '../../api/running-call.ts'
import { type EndPoisonCheck, quarantinedError } from '../../kernel/activation/poison/poison-checks.ts'
import type { CompanionParts } from '../../kernel/activation/run/actor-module.ts'
import { checkChange } from '../../kernel/activation/run/guarded-changes.ts'
import { type CallScopeInit, ownScope, type RunOutput } from '../../kernel/call/scope.ts'
import { type Invocation, type MethodOutcome, versionOf } from '../../kernel/execute/executor.ts'
import { toFrame } from '../../kernel/messages/remote-error.ts'
import { sleep } from '../../ports/timing.ts'
import { mark } from '../../scheduling/blocked-loop.ts'
import { Flows } from './flow.ts'
import type { WorkflowHead } from './workflow-table.ts'

/** How often a workflow that is quarantined asks whether its pause is over. */
const QUARANTINE_POLL_MS = 1000

/** What a function has changed in a turn. */
export interface TurnChange {
  readonly patches: Bytes | undefined
  readonly taskQueue: readonly TaskQueueChange[]
  readonly outputs: readonly RunOutput[]
}

/** The work that a poison check blames if the code of this workflow crashes its host. */
export const blamedFor = ({ method, id }: WorkflowHead) => ({ method, args: encode(id) })

/** Runs code of a workflow. Rejects if the executor is lost. */
export async function invoke(
  { entry, executor, log }: CompanionParts,
  work: Omit<Invocation, 'base' | 'scope' | 'extension'>,
  scope: Partial<CallScopeInit>,
): Promise<MethodOutcome> {
  mark()
  const running = executor.run({
    blamed: { method: work.method },
    ...work,
    extension: Flows,
    base: versionOf(log),
    scope: { ...ownScope(entry.key), gate: () => log.whenDurable(log.sequence), ...scope },
  })
  mark(entry.key, work.method)
  return running
}

/** Runs the guards on the change in `outcome`; a refusal becomes its error. Call `endClaim` after committing or dropping it. */
export async function runGuards(
  parts: CompanionParts,
  work: Omit<CodeOrigin, 'actor'>,
  outcome: MethodOutcome,
  taskQueue: TurnChange['taskQueue'],
  isWanted: () => boolean,
): Promise<readonly [outcome: MethodOutcome, endClaim?: () => void]> {
  if ('error' in outcome || !isWanted()) return [outcome]
  try {
    const { patches } = outcome
    const end = await checkChange(parts, {
      by: 'companion',
      work,
      patches,
      taskQueue,
      isWanted,
      isPatient: true,
    })
    return [outcome, () => end?.(parts.log)]
  } catch (error) {
    return [{ error: toFrame(error) }]
  }
}

/**
 * Begins a poison check if the workflow may have crashed the last host. No caller counts the lost hosts of a workflow, so it is a
 * suspect after an interrupted step or a crash of its shard. During a quarantine, this waits as long as `isWanted`.
 */
export async function beginPoisonCheck(
  { entry, services: { poisonChecks, clock, warn } }: CompanionParts,
  work: HostWork,
  wasInterrupted: boolean,
  isWanted: () => boolean,
): Promise<EndPoisonCheck | undefined> {
  const isSuspect =
    wasInterrupted ||
    poisonChecks.isSuspectStart(entry, false) ||
    poisonChecks.lostWith(entry, () => work) > 0
  if (!isSuspect) return undefined
  for (let looks = 0; isWanted(); looks++) {
    const end = await poisonChecks.begin(entry, work)
    if (end !== undefined) return end
    if (looks === 0) warn(entry, 'a workflow is quarantined', quarantinedError(entry, work))
    await sleep(clock, QUARANTINE_POLL_MS)
  }
  return undefined
}

/** The answer to a request that needs no result. */
export const NOTED = Promise.resolve(new Uint8Array())
