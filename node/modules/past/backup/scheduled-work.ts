// What a restore brings back beside a state, such as the alarms and workflows of a deleted actor. Each stored kind gives its changes.
//
// At noon, an order waits to charge its customer. At one o'clock it charges, and at two it is deleted. An operator restores the
// order to noon, but the customer's account stays in the present. Nothing in the mesh remembers for sure what the order did after
// noon, so only a person can decide whether it should charge again.
//
// A whole mesh that is restored needs none of this, because all its actors go back to one moment.
//
// - [restored-work-is-parked] Work that may have run since the restored moment becomes a dead letter, and only the letter's retry
//   runs it. An alarm or a sleep whose time has not come yet cannot have run, and goes on by itself.

import { TaskQueue, type TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { nameOfWorkflowStub } from '../../../kernel/task-queue/failed-work.ts'
import type { PastParts } from '../parts.ts'

type Table = Pick<PastParts, 'kinds' | 'sections'>

/** The changes that give a new incarnation the work in `earlier`. `now`: the present wall-clock time. */
export function scheduledWorkOf(
  { kinds, sections }: Table,
  earlier: TaskQueue,
  now: number,
): readonly TaskQueueChange[] {
  earlier.sections.readAll(sections) // Throws for a section of no kind, which the restore would silently drop.
  return kinds.flatMap(({ on, comeBack }) => (on.restore === 'kept' ? comeBack(earlier, now) : []))
}

/** The changes that go with each restored state, because their kinds have to agree with it. */
export const changesWithState = (
  { kinds }: Table,
  earlier: TaskQueue,
  now: number,
): readonly TaskQueueChange[] =>
  kinds.flatMap(({ on, comeBack }) => (on.restore === 'kept' ? [] : comeBack(earlier, now)))

/** The names of the dead letters that a deletion has left for the work which `restored` brings back. */
export function stubsOf({ sections }: Table, restored: readonly TaskQueueChange[]): readonly string[] {
  const taskQueue = new TaskQueue(sections)
  for (const change of restored) taskQueue.apply(change)
  return taskQueue.sections.openWork.map(({ key }) => nameOfWorkflowStub(key))
}
