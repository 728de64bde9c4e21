// Is a history of calls to one list linearizable? Every answer says how long the list was, so there is only one
// candidate for the order. It is checked without a search.
//
//  1. Answers agree on the value at each position, and no value occurs twice in one incarnation.
//  2. A call that was answered before another one began comes before it: a read sees it, an append follows it.
//  3. An append without an answer may have happened at any time after it began, or never. If a call saw it, it
//     counts.
//  4. No call sees a value before its append began. Unobserved positions are filled by appends without an answer, each
//     begun before any call saw a later position.

/** `life` distinguishes lists of the same name: a later one begins empty. */
export interface ListPosition {
  readonly life: number
  /** Length of the list after an append, or as a read found it. */
  readonly size: number
}

export type ListOperation =
  | {
      readonly kind: 'append'
      readonly value: string
      readonly start: number
      /** This and `place` are missing if there was no answer. */
      readonly end?: number
      readonly place?: ListPosition
    }
  | {
      readonly kind: 'read'
      readonly what: string
      readonly start: number
      readonly end: number
      readonly place: ListPosition
      /** The whole list, if the answer has it. */
      readonly values?: readonly string[]
    }

interface PlacedOperation {
  readonly kind: 'append' | 'read'
  readonly who: string
  readonly start: number
  readonly end: number
  readonly place: ListPosition
}

export interface LinearizabilityResult {
  readonly wrong: readonly string[]
  /** The known values of each incarnation's list; unobserved positions are holes. */
  readonly lists: ReadonlyMap<number, readonly string[]>
}

/** `complete`: every append of the history is among the operations (without that rule 4 can't be checked). */
export function checkList(operations: readonly ListOperation[], complete = true): LinearizabilityResult {
  const wrong: string[] = []
  const lists = listsOf(operations, wrong)
  const seenAt = placesOf(lists, wrong)
  const placed = operations.flatMap((operation) => placedOf(operation, seenAt))
  checkOrder(placed, wrong)
  if (complete) checkBegun(operations, seenAt, placed, lists, wrong)
  return { wrong, lists }
}

function listsOf(operations: readonly ListOperation[], wrong: string[]): Map<number, string[]> {
  const lists = new Map<number, string[]>()
  const claim = (life: number, position: number, value: string, who: string): void => {
    const list = lists.get(life) ?? []
    lists.set(life, list)
    const known = list[position]
    if (known === undefined) list[position] = value
    else if (known !== value) wrong.push(`${who} has ${value} at ${life}/${position}, there is ${known}`)
  }
  for (const operation of operations) {
    if (operation.place === undefined) continue
    const { life, size } = operation.place
    if (operation.kind === 'append')
      claim(life, size - 1, operation.value, `the append of ${operation.value}`)
    else operation.values?.forEach((value, at) => void claim(life, at, value, operation.what))
  }
  return lists
}

function placesOf(lists: ReadonlyMap<number, readonly string[]>, wrong: string[]): Map<string, ListPosition> {
  const seenAt = new Map<string, ListPosition>()
  for (const [life, list] of lists)
    list.forEach((value, at) => {
      const before = seenAt.get(value)
      if (before?.life === life)
        wrong.push(`${value} was applied twice: ${life}/${before.size} and ${at + 1}`)
      if (!before) seenAt.set(value, { life, size: at + 1 })
    })
  return seenAt
}

/** Rule 4. */
function checkBegun(
  operations: readonly ListOperation[],
  seenAt: ReadonlyMap<string, ListPosition>,
  placed: readonly PlacedOperation[],
  lists: ReadonlyMap<number, readonly string[]>,
  wrong: string[],
): void {
  const begun = new Set(operations.flatMap((each) => (each.kind === 'append' ? [each.value] : [])))
  for (const [value, { life, size }] of seenAt)
    if (!begun.has(value)) wrong.push(`${value} is at ${life}/${size}, and nobody appended it`)
  const spare = operations
    .filter((each) => each.kind === 'append' && each.place === undefined && !seenAt.has(each.value))
    .map(({ start }) => start)
  const needed = new Map<number, number>()
  for (const { place } of placed) needed.set(place.life, Math.max(place.size, needed.get(place.life) ?? 0))
  const deadlines = [...needed].flatMap(([life, size]) =>
    Array.from({ length: size }, (_, at) => at)
      .filter((at) => lists.get(life)?.[at] === undefined)
      .map((at) =>
        Math.min(
          ...placed.filter(({ place }) => compare(place, { life, size: at + 1 }) >= 0).map(({ end }) => end),
        ),
      ),
  )
  deadlines
    .toSorted((a, b) => a - b)
    .forEach((deadline, filled) => {
      if (spare.filter((start) => start <= deadline).length <= filled)
        wrong.push(`by ${deadline.toFixed(0)} somebody saw a place that no append can have filled`)
    })
}

function placedOf(operation: ListOperation, seenAt: ReadonlyMap<string, ListPosition>): PlacedOperation[] {
  const { kind, start } = operation
  const who = kind === 'append' ? operation.value : operation.what
  const place = operation.place ?? (kind === 'append' ? seenAt.get(operation.value) : undefined)
  return place ? [{ kind, who, start, end: operation.end ?? Number.POSITIVE_INFINITY, place }] : []
}

/** Rule 2, in one sweep. Keeps the highest position that any operation had seen which ended before the next one began. */
function checkOrder(placed: readonly PlacedOperation[], wrong: string[]): void {
  const byEnd = placed.toSorted((a, b) => a.end - b.end)
  let next = 0
  let furthest: PlacedOperation | undefined
  for (const operation of placed.toSorted((a, b) => a.start - b.start)) {
    for (; next < byEnd.length && byEnd[next]!.end < operation.start; next++)
      if (!furthest || compare(byEnd[next]!.place, furthest.place) > 0) furthest = byEnd[next]!
    if (!furthest) continue
    const order = compare(operation.place, furthest.place)
    if (order > 0 || (order === 0 && operation.kind === 'read')) continue
    wrong.push(
      `${text(operation)} is at ${operation.place.life}/${operation.place.size}, after ${text(furthest)} had seen ${furthest.place.life}/${furthest.place.size}`,
    )
  }
}

const compare = (a: ListPosition, b: ListPosition): number => a.life - b.life || a.size - b.size
const text = ({ who, start, end }: PlacedOperation): string =>
  `${who} (${start.toFixed(0)} to ${end.toFixed(0)})`
