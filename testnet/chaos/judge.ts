// Runs the checks of the workloads. A workload is the user's code: if it throws, or returns something of the wrong
// shape, the error names it.

import {
  anything,
  flag,
  list,
  object,
  oneOf,
  type ShapeReader,
  text,
  WrongShape,
} from '../../checkpoint/shapes.ts'
import type { BrokenGuarantee, Draw, Recorded, Workload, WorkloadCall } from './workload.ts'

/** The workload itself does not work, so the run says nothing about the mesh. */
export class WorkloadError extends Error {
  readonly code = 'WORKLOAD'
}

const filled = text(Number.POSITIVE_INFINITY, 1)
const problems = list(
  object<BrokenGuarantee>({ promise: oneOf('lost', 'twice', 'order', 'conserved'), text: text() }),
)
const operation = object<WorkloadCall>({ type: filled, name: filled, method: filled, args: list(anything) })

export const judge = (
  workloads: readonly Workload[],
  history: readonly Recorded[],
  over: boolean,
): readonly BrokenGuarantee[] =>
  workloads.flatMap((workload) =>
    asked(workload, 'check', problems, 'a list of { promise, text }', () => workload.check(history, over)),
  )

export const nextOf = (workload: Workload, draw: Draw): WorkloadCall =>
  asked(workload, 'next', operation, '{ type, name, method, args }', () => workload.next(draw))

export const endsOf = (workload: Workload, history: readonly Recorded[]): readonly WorkloadCall[] =>
  asked(workload, 'final', list(operation), 'a list of { type, name, method, args }', () =>
    workload.final(history),
  )

export const hasRested = (workload: Workload, ends: readonly Recorded[]): boolean =>
  workload.rested === undefined ||
  asked(workload, 'rested', flag, 'true or false', () => workload.rested!(ends))

function asked<Answer>(
  { name }: Workload,
  method: string,
  read: ShapeReader<Answer>,
  expected: string,
  ask: () => unknown,
): Answer {
  let answer: unknown
  try {
    answer = ask()
  } catch (error) {
    throw new WorkloadError(`the workload ${name} does not work: its ${method} threw ${describe(error)}`, {
      cause: error,
    })
  }
  try {
    return read(answer)
  } catch (error) {
    if (!(error instanceof WrongShape)) throw error
    const where = error.path || 'it'
    throw new WorkloadError(
      `the workload ${name} does not work: its ${method} has to answer with ${expected}, and ${where} is something else`,
    )
  }
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const place = /(?:file:\/\/|\()([^\s()]+:\d+):\d+/.exec(error.stack ?? '')?.[1]
  return `${error.name}: ${error.message}${place === undefined ? '' : ` (${place})`}`
}
