import { expect, test } from 'vitest'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import { TaskQueue, type TaskQueueChange, taskQueueData } from '../../../checkpoint/records/task-queue.ts'
import { WrongShape } from '../../../checkpoint/shapes.ts'
import {
  removeWorkflow,
  type StepEntry,
  storeHead,
  storeSteps,
  WORKFLOW_SECTION,
  workflowsIn,
} from './workflow-table.ts'

const head = { id: 'order', key: 'k', method: '_pay', args: Uint8Array.of(0x80), version: 0, startedAt: 1 }
const begun = { at: 1, tick: 1, attempts: 1, n: 0, isRunning: false, errors: [] }
const pay: StepEntry = { ...begun, name: 'pay', kind: 'step', n: 9, isRunning: true }
const nap: StepEntry = { ...begun, name: 'nap', kind: 'sleep', dueAt: 500 }
const paid: StepEntry = { ...pay, n: 0, end: { how: 'done', value: Uint8Array.of(1, 2), at: 2, tick: 2 } }

function hosted(...changes: readonly TaskQueueChange[]): TaskQueue {
  const taskQueue = new TaskQueue([WORKFLOW_SECTION])
  for (const change of changes) taskQueue.apply(change)
  return taskQueue
}

/** As a reader without the module gets it from a snapshot. */
const replayed = (taskQueue: TaskQueue): TaskQueue =>
  TaskQueue.from(taskQueueData(decode(encode(taskQueue.toData()))))

test('the task queue learns when workflows are due, and which numbers they hold open', () => {
  const taskQueue = hosted(storeHead(head, 7), ...storeSteps('order', [pay, nap]))
  const { sections } = taskQueue
  expect([taskQueue.dueAt, taskQueue.last, sections.openNumbers, taskQueue.size]).toEqual([500, 9, [9], 3])
  taskQueue.apply(storeSteps('order', [paid])[0]!)
  expect([sections.openNumbers, workflowsIn(taskQueue).resultBytes]).toEqual([[], 2])
  taskQueue.apply(storeHead({ ...head, failure: { at: 3, text: 'declined' } }))
  expect([taskQueue.dueAt, sections.dueAt, taskQueue.hasOnlyAlarms]).toEqual([Infinity, undefined, false])
  taskQueue.apply(removeWorkflow('order'))
  expect([taskQueue.size, taskQueue.bytes, taskQueue.last, taskQueue.hasOnlyAlarms]).toEqual([0, 0, 9, true])
})

test('[unread-section-is-kept]: a reader without the module copies workflows, and does not guess what they mean', () => {
  const copy = replayed(hosted(storeHead(head), ...storeSteps('order', [pay, nap])))
  copy.apply(storeSteps('order', [paid])[0]!)
  expect(() => copy.dueAt).toThrow('"workflows", for which this runtime has no module')
  expect(() => copy.sections.readAll([])).toThrow('no module')
  const again = replayed(copy)
  again.sections.readAll([WORKFLOW_SECTION])
  expect([...workflowsIn(again).get('order')!.steps.values()]).toEqual([paid, nap])
  expect([again.dueAt, again.last]).toEqual([500, 9])
})

test.each([
  [null],
  [['unknown']],
  [['workflow', { id: 'order' }]],
  [['steps', 'order', [{ ...pay, n: 'x' }]]],
])('the damaged change %j is refused, also at the second attempt', (change) => {
  const taskQueue = TaskQueue.from([0, [storeHead(head), ['section', 'workflows', change]]])
  expect(() => taskQueue.sections.readAll([WORKFLOW_SECTION])).toThrow(WrongShape)
  expect(() => workflowsIn(taskQueue)).toThrow(WrongShape)
})
