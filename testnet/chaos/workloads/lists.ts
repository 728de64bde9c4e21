// Turns histories of numbered states into input for the checker of lists. The states of an actor form a list, whatever
// it does, and each answer says how long the list was.

import { checkList, type ListOperation } from '../../check/linearizability.ts'
import type { BrokenGuarantee, Draw, Recorded } from '../workload.ts'

const VALUES_PER_READ = 300

/**
 * Up to which length a read asks for the whole list. The history keeps every answer, and would grow with the square of
 * a run's time. So a list of twice the length is read whole half as often. The last read of a run always gets all.
 */
export const mostToRead = ({ random }: Pick<Draw, 'random'>): number =>
  Math.round(VALUES_PER_READ / (1 - random()))

/** What one acknowledged operation shows of the list: it made, or saw, state number `size`. */
export interface Says {
  readonly size: number
  /** The value that it appended. Undefined for a read, which may have seen values. */
  readonly appended?: string
  readonly values?: readonly string[]
}

/** The value that an operation appends if it is executed; undefined if it changes nothing. */
export type AppendedValueOf = (operation: Recorded) => string | undefined

export function checkLists(
  history: readonly Recorded[],
  intent: AppendedValueOf,
  says: (operation: Recorded) => Says,
): readonly BrokenGuarantee[] {
  const byActor = new Map<string, Recorded[]>()
  for (const operation of history) {
    const key = `${operation.type}/${operation.name}`
    const known = byActor.get(key)
    if (known === undefined) byActor.set(key, [operation])
    else known.push(operation)
  }
  return [...byActor].flatMap(([actor, operations]) => {
    const listed = operations.flatMap((operation) => listOperation(operation, intent, says))
    return checkList(listed).wrong.map(
      (text): BrokenGuarantee => ({ promise: promiseOf(text), text: `${actor}: ${text}` }),
    )
  })
}

function listOperation(
  operation: Recorded,
  intent: AppendedValueOf,
  says: (operation: Recorded) => Says,
): ListOperation[] {
  const { id, start, end, outcome } = operation
  const would = intent(operation)
  if (outcome === 'refused') return []
  if (outcome === 'unknown' || end === undefined)
    return would === undefined ? [] : [{ kind: 'append', value: would, start }]
  const { size, appended, values } = says(operation)
  const place = { life: 0, size }
  return appended === undefined
    ? [{ kind: 'read', what: id, start, end, place, ...(values && { values }) }]
    : [{ kind: 'append', value: appended, start, end, place }]
}

/** The wording of the checker's message shows which promise was broken. */
export function promiseOf(text: string): BrokenGuarantee['promise'] {
  if (text.includes('applied twice')) return 'twice'
  if (text.includes(' there is ') || text.includes('no append can have filled')) return 'lost'
  return 'order'
}
