// The alarms and workflows of an actor that a restore brings back after its deletion.
//
// At noon, an order waits to charge its customer. At one o'clock it charges, and at two it is deleted. An operator restores the
// order to noon, but the customer's account stays in the present. Nothing in the mesh remembers for sure what the order did after
// noon, so only a person can decide whether it should charge again.
//
// A whole mesh that is restored needs none of this, because all its actors go back to one moment.
//
// - [restored-work-is-parked] Work that may have run since the restored moment becomes a dead letter, and only the letter's retry
//   runs it. An alarm or a sleep whose time has not come yet cannot have run, and goes on by itself.

import type { TaskQueue, TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { setTo } from '../../../kernel/task-queue/alarms.ts'
import { CONNECTION_SECTION } from '../../connections/connection-table.ts'
import {
  isOpen,
  removeWorkflow,
  storeHead,
  storeSteps,
  WORKFLOW_SECTION,
  type WorkflowEntry,
  type WorkflowHead,
  workflowsIn,
} from '../../workflows/workflow-table.ts'

/** The changes that give a new incarnation the alarms and workflows in `taskQueue`. `now`: the present wall-clock time. */
export function scheduledWorkOf(taskQueue: TaskQueue, now: number): readonly TaskQueueChange[] {
  // Throws if the actor has any other section, which this function would silently drop.
  taskQueue.sections.readAll([WORKFLOW_SECTION, CONNECTION_SECTION])
  const changes = [...taskQueue.alarms()].map((alarm) => {
    const at = alarm.plannedAt ?? alarm.at
    return at > now ? setTo(alarm, at) : setTo(alarm, at, true)
  })
  for (const workflow of workflowsIn(taskQueue).all()) {
    const { head, steps } = workflow
    // Steps lose their numbers, which belong to the old incarnation, and with them their trails.
    const unnumbered = Array.from(steps.values(), (step) => ({
      ...step,
      n: 0,
      interruptedN: undefined,
      goesOnFrom: undefined,
    }))
    changes.push(removeWorkflow(head.id), storeHead(isStillAsleep(workflow, now) ? head : parked(head)))
    changes.push(...storeSteps(head.id, unnumbered))
  }
  return changes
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
