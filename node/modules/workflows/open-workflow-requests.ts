// The request for the open workflows of one host.

import {
  bytes,
  count,
  list,
  number,
  object,
  oneOf,
  optional,
  text,
  tuple,
} from '../../../checkpoint/shapes.ts'
import { compareIds } from '../../../mesh/ids.ts'
import type { OpenWorkflow, WorkflowCount, WorkflowWait } from '../../api/workflow-types.ts'
import { requestType } from '../../driver/mesh-handle.ts'

/** A host answers after this time with what it has counted so far. */
export const COUNT_WAIT_MS = 2000

/** A workflow's place in the list. */
export type WorkflowListPosition = readonly [startedAt: number, type: string, name: string, id: string]
export const listPlace = tuple<WorkflowListPosition>(number, text(), text(), text())
export const placeInList = ({ startedAt, type, name, id }: OpenWorkflow): WorkflowListPosition => [
  startedAt,
  type,
  name,
  id,
]
export const comparePlaces = (a: WorkflowListPosition, b: WorkflowListPosition): number =>
  a[0] - b[0] || compareIds(a[1], b[1]) || compareIds(a[2], b[2]) || compareIds(a[3], b[3])

/** The first `limit` workflows, the oldest first. */
export const oldestOf = (all: readonly OpenWorkflow[], limit: number): OpenWorkflow[] =>
  all.toSorted((a, b) => comparePlaces(placeInList(a), placeInList(b))).slice(0, limit)

/** Adds `more` to the entry of `sums` for the same type and method. */
export function addCount(sums: Map<string, WorkflowCount>, more: WorkflowCount): void {
  const key = `${more.type}.${more.method}`
  const { open = 0, retrying = 0, oldestAt = more.oldestAt } = sums.get(key) ?? {}
  sums.set(key, {
    ...more,
    open: open + more.open,
    retrying: retrying + more.retrying,
    oldestAt: Math.min(oldestAt, more.oldestAt),
  })
}

export interface WorkflowsWanted {
  readonly type?: string | undefined
  readonly method?: string | undefined
  readonly after?: WorkflowListPosition | undefined
  readonly limit: number
}

export interface HostedWorkflows {
  readonly counts: readonly WorkflowCount[]
  readonly workflows: readonly OpenWorkflow[]
  /** Why workflows may be missing from this answer. Empty if it is complete. */
  readonly doubt: string
}

const name = text()
const wait = object<WorkflowWait>({
  name,
  kind: oneOf('step', 'turn', 'until', 'sleep', 'race'),
  status: oneOf('running', 'waiting'),
  since: number,
  dueAt: optional(number),
  error: optional(name),
})
export const hostedWorkflows = object<HostedWorkflows>({
  counts: list(
    object<WorkflowCount>({ type: name, method: name, open: count, retrying: count, oldestAt: number }),
  ),
  workflows: list(
    object<OpenWorkflow>({
      type: name,
      name,
      id: name,
      method: name,
      status: oneOf('running', 'cancelled'),
      startedAt: number,
      waitsFor: list(wait),
    }),
  ),
  doubt: name,
})

/** To each owner of shards. The answer is an encoded {@link HostedWorkflows}. */
export const WORKFLOWS = requestType(
  'workflows',
  object<WorkflowsWanted>({
    type: optional(name),
    method: optional(name),
    after: optional(listPlace),
    limit: count,
  }),
  bytes,
)
