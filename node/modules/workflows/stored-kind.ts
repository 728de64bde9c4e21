// Workflows as a stored kind.

import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import type { StoredItem, StoredKind } from '../../kernel/type/stored-kind.ts'
import { stepWithOutdatedError, workflowFor } from './fit.ts'
import { outdatedError } from './run-errors.ts'
import {
  isOpen,
  removeWorkflow,
  type StepEntry,
  storeHead,
  storeSteps,
  WORKFLOW_SECTION,
  type WorkflowEntry,
  type WorkflowHead,
  type WorkflowStart,
  workflowsIn,
} from './workflow-table.ts'

const itemOf = (actor: ActorKey, head: WorkflowStart, steps: readonly StepEntry[]): StoredItem => ({
  what: `the workflow "${head.id}"`,
  type: typeOfActor(actor),
  method: head.method,
  calls: [head.method],
  isOwn: true,
  convert(info, makeRef) {
    workflowFor(info, head, steps, makeRef)
    const outdated = stepWithOutdatedError(info, head, steps)
    if (outdated) throw outdatedError(outdated.name, head.version!, info.version) // [errors-keep-their-version]
  },
})

/** The changes that give the workflow to a new incarnation of its actor [restored-work-is-parked]. */
function broughtBack(workflow: WorkflowEntry, now: number): readonly TaskQueueChange[] {
  const { head, steps } = workflow
  // Steps lose their numbers, which belong to the old incarnation, and with them their trails.
  const unnumbered = Array.from(steps.values(), (step) => ({
    ...step,
    n: 0,
    interruptedN: undefined,
    goesOnFrom: undefined,
  }))
  return [
    removeWorkflow(head.id),
    storeHead(isStillAsleep(workflow, now) ? head : parked(head)),
    ...storeSteps(head.id, unnumbered),
  ]
}

function isStillAsleep({ head, steps }: WorkflowEntry, now: number): boolean {
  if (head.failure !== undefined || head.isCancelled) return false
  const open = [...steps.values()].filter(isOpen)
  return open.length > 0 && open.every(({ kind, dueAt = 0 }) => kind === 'sleep' && dueAt > now)
}

/** A workflow that had failed gets a new letter too, because its first letter went with the actor. */
const parked = (head: WorkflowHead): WorkflowHead => ({
  ...head,
  isRestored: true,
  failure: undefined,
  isUnfit: head.failure === undefined || head.isUnfit,
  next: head.next && { ...head.next, isRestored: true },
})

export const WORKFLOWS = {
  name: 'workflows',
  noun: 'workflow',
  holds: 'its arguments, and the results and errors of its steps',
  places: [WORKFLOW_SECTION, 'mesh:limits'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'dead letter',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'restored',
    backup: 'waits',
    export: 'counted',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    version:
      '`migrateWork` gets the `results` of its steps by name. Nothing converts the data of a stored error, so a workflow with one fails.',
    rollback: 'It goes on without [the operations that were added](../guide/workflows.md#new-code).',
    deletion:
      'No `catch` or `finally` runs. It leaves no letter if its last turn deletes the actor, or if you have cancelled it, and it is in no step with `cancellable: false`.',
    restoreDeleted:
      'The letter of the deletion is withdrawn, unless it names writes. Unless it still sleeps, it may have gone on, so it becomes a dead letter that can be retried.',
    check: 'The check runs no code, so it cannot see that steps have changed.',
  },
  *items(actor, { taskQueue, absence }) {
    if (absence !== undefined) return
    for (const { head, steps } of workflowsIn(taskQueue).all()) {
      yield itemOf(actor, head, [...steps.values()])
      if (head.next) yield itemOf(actor, head.next, [])
    }
  },
  comeBack: (earlier, now) =>
    workflowsIn(earlier)
      .all()
      .flatMap((workflow) => broughtBack(workflow, now)),
} as const satisfies StoredKind
