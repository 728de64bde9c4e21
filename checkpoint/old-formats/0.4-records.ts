// Reads the task queues of 0.4, which had no sections, and whose snapshots had a list for each kind of task. What 0.4 shares with
// 0.5 is in 0.5-records.ts.

import { writePlain } from '../cbor-writer.ts'
import { anything, list, number, optional, tuple } from '../shapes.ts'
import { changeAfter05 } from './0.5-records.ts'

type Line = readonly unknown[]

/** The present form of a change of the task queue, whichever release has stored it. The result has yet to be checked. */
export function presentChange(change: unknown): unknown {
  if (!Array.isArray(change)) return change
  switch (change[0]) {
    case 'workflow':
      return ['section', 'workflows', change, 'visible']
    case 'step':
      return ['section', 'workflows', ['steps', change[1], [change[2]]]]
    case 'finished':
      return ['section', 'workflows', change, 'cancels']
    case 'decided':
      return change.length === 4 ? [...change, NO_STAMP] : change
    case 'prepared':
      return typeof change[1]?.movesRows === 'boolean' ? ['prepared', preparedOf(change[1])] : change
    default:
      return changeAfter05(change)
  }
}

/** A decision of 0.4 has no stamp. It is older than every cut that will be taken. */
const NO_STAMP = 0

/** 0.4 stored only whether a prepared change moves rows. A list of moves that names no index means that any row may move. */
function preparedOf({ movesRows, tasks, ...entry }: Readonly<Record<string, unknown>>): object {
  return { ...entry, tasks: list(presentChange)(tasks), moves: movesRows ? writePlain([]) : undefined }
}

const lines = list(tuple<Line>())
type Lists = readonly [
  last: number,
  sends: readonly Line[],
  alarms: readonly Line[],
  calls?: readonly Line[],
  workflows?: readonly (readonly [head: { readonly id: string }, steps: Line])[],
  health?: unknown,
  decisions?: readonly Line[],
  prepared?: unknown,
]
const lists = tuple<Lists>(number, lines, lines, optional(lines), optional(lines), anything, optional(lines))

/** A snapshot's task queue as the last number and a list of changes. Those still have to pass {@link presentChange}. */
export function taskQueueAfter04(stored: unknown): unknown {
  if (!Array.isArray(stored) || stored.length <= 2) return stored
  const [last, sends, alarms, calls = [], workflows = [], health, decisions = [], prepared] = lists(stored)
  const changes: Line[] = sends.map((send) => ['send', ...send])
  for (const [id, at, every, method, args, n, failures, extras] of alarms)
    changes.push(['set', id, at, every, method, args, 0, { ...(extras as object), n, failures }])
  for (const [isInterrupted, ...call] of calls) {
    changes.push(['entered', ...call])
    if (isInterrupted) changes.push(['interrupted', call[0]])
  }
  for (const [head, steps] of workflows)
    changes.push(['workflow', head], ['section', 'workflows', ['steps', head.id, steps]])
  for (const decision of decisions) changes.push(['decided', ...decision])
  if (health) changes.push(['health', health])
  if (prepared) changes.push(['prepared', prepared])
  return [last, changes]
}
