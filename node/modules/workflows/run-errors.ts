// The errors with which a run fails a name or its workflow. Each says what to write instead.

import { MeshError } from '../../api/errors.ts'
import type { NameRequest } from './flow-requests.ts'
import { MAX_NAMES, MAX_RESULT_BYTES } from './workflow-table.ts'

export const interrupted = (name: string, isLast: boolean): Error =>
  new MeshError(
    'STEP_INTERRUPTED',
    `the actor lost or left its host during the step "${name}", which may have had its effect${isLast ? ". Ask the service, or allow more attempts and give it the step's key" : ''}`,
  )

export const tooManyNames = (isAfterCancellation: boolean): Error =>
  new MeshError(
    'TASK_QUEUE_FULL',
    isAfterCancellation
      ? `a cancelled workflow has gone on for ${MAX_NAMES} names. Leave its loop when an error has the code WORKFLOW_CANCELLED`
      : `a workflow has ${MAX_NAMES} names, which is its limit. End a long loop with a turn that starts its successor: await flow.turn('next', () => this.workflows.start(flow.id, this._method, …))`,
  )

export const skipped = (name: string): Error =>
  new MeshError(
    'BAD_INPUT',
    `"${name}" did not run, because a cancellation stays in force after it was caught. Give it { cancellable: false } if it undoes or saves something, or { cancellable: true } if it should be left out`,
  )

export const notAwaited = (name: string): Error =>
  new MeshError(
    'BAD_INPUT',
    `the workflow has returned while "${name}" was waiting. Await every name and branch, with Promise.all and not with forEach. For a race, use flow.race, which ends its losers`,
  )

export const otherKind = ({ name, kind }: NameRequest, before: string): Error =>
  new MeshError(
    'BAD_INPUT',
    `"${name}" is a flow.${kind} now, but this workflow has it as a flow.${before}. Give it a new name`,
  )

export const tooLarge = (name: string): Error =>
  new MeshError(
    'TOO_LARGE',
    `with "${name}", the results of an actor's workflows take over ${MAX_RESULT_BYTES} bytes. Return less: put large things into the state with update(() => …), or store them outside`,
  )

export const mayHaveLost = (name: string): Error =>
  new MeshError(
    'BAD_INPUT',
    `"${name}" would take something out of the state, but the workflow has gone on beside it, and may no longer await it. Instead of Promise.race, write flow.race('a name', { reply: () => …, timeout: () => … }), which ends its losers. Instead of Promise.all, write flow.all([() => …, () => …]). Then retry`,
  )

export const foreignPromise = (last: string | undefined): Error =>
  new MeshError(
    'BAD_INPUT',
    `${last === undefined ? 'at its start' : `after "${last}"`}, the workflow awaits a promise that does not come from flow, and that no restart could bring back. Put I/O and import() into flow.step. Instead of a timer, use flow.sleep. To wait for a method or an event, let that change the state, and use flow.until`,
  )

export const cannotLose = (name: string): Error =>
  new MeshError(
    'BAD_INPUT',
    `"${name}" has { cancellable: false }, so its race could not end it. Give that option to flow.race instead`,
  )

export const winnerIsGone = (name: string, key: string): Error =>
  new MeshError(
    'BAD_INPUT',
    `the branch "${key}" has won the race "${name}" of this workflow, but the code no longer has it. Keep it while workflows have it. Then retry`,
  )

export const outdatedError = (name: string, stored: number, running: number): Error =>
  new MeshError(
    'UNFIT_WORK',
    `"${name}" has thrown an error with data under version ${stored} of the class, and nothing converts that data for version ${running}. Check that the workflow's code does not misread it. Then retry the dead letter, which gives the code the error as it is, or drop it`,
  )
