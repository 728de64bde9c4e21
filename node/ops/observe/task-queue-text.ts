// An actor's alarms and undelivered sends, as sentences for people, and its workflows as time lines.

import type { AlarmEntry, TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import type { WorkflowTimeline } from '../../api/workflow-types.ts'
import { workflowsIn } from '../../modules/workflows/workflow-table.ts'
import { workflowStatus } from '../../modules/workflows/workflows-draft.ts'
import { count } from './explain.ts'

/** Of alarms, and again of sends. */
const MOST_LINES = 20

export function taskQueueText(taskQueue: TaskQueue): readonly string[] {
  const alarms = [...taskQueue.alarms()].sort((a, b) => a.at - b.at)
  const sends = [...Map.groupBy(taskQueue.sends(), ({ target, method }) => `${method} to ${target}`)]
  const moreAlarms = alarms.length - MOST_LINES
  const moreSends = sends.slice(MOST_LINES).flatMap(([, those]) => those).length
  return [
    ...alarms.slice(0, MOST_LINES).map(alarmText),
    ...(moreAlarms > 0 ? [`It has ${count(moreAlarms, 'later alarm')}.`] : []),
    ...sends
      .slice(0, MOST_LINES)
      .map(([what, { length }]) => `It still has to deliver ${count(length, 'send')} of ${what}.`),
    ...(moreSends > 0 ? [`It has ${count(moreSends, 'other send')}.`] : []),
  ]
}

function alarmText({ id, method, at, every, failures }: AlarmEntry): string {
  const rhythm = typeof every === 'number' ? `every ${every / 1000} s` : `at "${every[0]}" in ${every[1]}`
  const again = every === 0 ? '' : `, and then ${rhythm}`
  const failed = failures > 0 ? ` It has failed ${count(failures, 'time')}.` : ''
  return `The alarm "${id}" runs ${method} at ${new Date(Math.max(0, at)).toISOString()}${again}.${failed}`
}

/** Without results, which may be large or private. */
export const timelines = (taskQueue: TaskQueue): readonly WorkflowTimeline[] =>
  workflowsIn(taskQueue)
    .all()
    .map(({ head, steps }) => ({
      ...workflowStatus(head),
      steps: [...steps.values()]
        .filter(({ isLeftOut }) => !isLeftOut)
        .map(({ name, kind, attempts, at, dueAt, errors, isRunning, end }) => ({
          name,
          kind,
          status:
            end?.how ?? (isRunning ? 'running' : head.failure && errors.length > 0 ? 'failed' : 'waiting'),
          attempts,
          startedAt: at,
          ...(end && { endedAt: end.at }),
          ...(dueAt !== undefined && { dueAt }),
          errors,
        })),
    }))
