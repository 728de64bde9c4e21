// Judges a history of transactions over lists, as Jepsen's Elle does. Each item is appended once, so the final lists show the
// order of all writes, and each read shows which of them came before it. Real time orders some more operations. The history
// is strictly serializable if all this makes no cycle.

export interface ObservedTransaction {
  /** Also the item that it appends. */
  readonly id: string
  readonly appends: readonly string[]
  /** What it saw in each list, before its own item. Missing if it was never answered. */
  seen?: readonly (readonly [list: string, items: readonly string[]])[]
  outcome: 'committed' | 'failed' | 'unknown'
  /** On a clock that all operations share. One that may still take effect ends at infinity. */
  readonly began: number
  ended: number
}

export interface Violation {
  readonly promise: 'lost' | 'twice' | 'order'
  readonly text: string
}

type Lists = ReadonlyMap<string, readonly string[]>
/** The ID of an operation, or the number of a moment. */
type Vertex = string | number
type DependencyEdge = readonly [first: Vertex | undefined, then: Vertex | undefined]

/** Empty if some order of the operations explains all reads, and respects real time. */
export function violations(operations: readonly ObservedTransaction[], lists: Lists): readonly Violation[] {
  const applied = new Set([...lists.values()].flat())
  const real = operations.filter(({ id, outcome }) => outcome === 'committed' || applied.has(id))
  const cycle = cycleIn([...dependencies(real, lists), ...realTime(real)])?.filter(
    (vertex) => typeof vertex === 'string',
  )
  const unordered = [
    ...strangers(operations, lists),
    ...wrongReads(real, lists),
    ...(cycle ? [`each of these came before the next: ${[...cycle, cycle[0]].join(', ')}`] : []),
  ]
  return [...torn(operations, lists), ...unordered.map((text): Violation => ({ promise: 'order', text }))]
}

export const anomalies = (operations: readonly ObservedTransaction[], lists: Lists): readonly string[] =>
  violations(operations, lists).map(({ text }) => text)

/** The operations that are in some of their lists and not in others, or twice, or against their outcome. */
export const notAtomic = (operations: readonly ObservedTransaction[], lists: Lists): readonly string[] =>
  torn(operations, lists).map(({ text }) => text)

function torn(operations: readonly ObservedTransaction[], lists: Lists): readonly Violation[] {
  const copies = new Map([...lists].map(([list, items]) => [list, Map.groupBy(items, (item) => item)]))
  return operations.flatMap(({ id, appends, outcome }): Violation[] => {
    const counts = appends.map((list) => copies.get(list)!.get(id)?.length ?? 0)
    const allowed = { committed: [1], failed: [0], unknown: [0, 1] }[outcome]
    if (allowed.some((count) => counts.every((each) => each === count))) return []
    const promise = Math.max(...counts) > 1 ? 'twice' : outcome === 'failed' ? 'order' : 'lost'
    return [{ promise, text: `${id} is ${outcome}, and in ${appends.join()} ${counts.join()} times` }]
  })
}

function strangers(operations: readonly ObservedTransaction[], lists: Lists): readonly string[] {
  const targets = new Map(operations.map(({ id, appends }) => [id, appends]))
  return [...lists].flatMap(([list, items]) =>
    items
      .filter((item) => !targets.get(item)?.includes(list))
      .map((item) => `${item} is in ${list}, and nobody appended it there`),
  )
}

const wrongReads = (operations: readonly ObservedTransaction[], lists: Lists): readonly string[] =>
  operations.flatMap(({ id, seen = [] }) =>
    seen.flatMap(([list, items]) => {
      const final = lists.get(list)!
      const at = items.findIndex((item, n) => item !== final[n])
      return at < 0
        ? []
        : `${id} saw ${items[at]} at ${at} in ${list}, which ends with ${final[at] ?? 'nothing'} there`
    }),
  )

/** A write comes after the one before it. A read comes between the last write that it saw and the next one. */
function* dependencies(operations: readonly ObservedTransaction[], lists: Lists): Iterable<DependencyEdge> {
  for (const items of lists.values()) for (const [n, item] of items.entries()) yield [items[n - 1], item]
  for (const { id, seen = [] } of operations)
    for (const [list, items] of seen) {
      yield [items.at(-1), id]
      yield [id, lists.get(list)![items.length]]
    }
}

/**
 * An operation comes before all that begin after its end. An edge for each such pair would be quadratic. So the ends form
 * a chain of moments, and each operation follows the last moment before it began.
 */
function* realTime(operations: readonly ObservedTransaction[]): Iterable<DependencyEdge> {
  const byEnd = operations.filter(({ ended }) => ended < Infinity).sort((a, b) => a.ended - b.ended)
  for (const [moment, { id }] of byEnd.entries()) {
    yield [id, moment]
    yield [moment - 1, moment]
  }
  let passed = 0
  for (const { id, began } of operations.toSorted((a, b) => a.began - b.began)) {
    while (passed < byEnd.length && byEnd[passed]!.ended < began) passed++
    yield [passed - 1, id]
  }
}

/** Removes vertices without predecessors as long as there are any. Going backwards through the rest leads into a cycle. */
function cycleIn(all: readonly DependencyEdge[]): readonly Vertex[] | undefined {
  const edges = all.filter(([first, then]) => first !== undefined && then !== undefined && first !== then)
  const outgoing = Map.groupBy(edges, ([first]) => first)
  const incoming = Map.groupBy(edges, ([, then]) => then)
  const left = new Map([...incoming].map(([vertex, { length }]) => [vertex, length]))
  const free = [...outgoing.keys()].filter((vertex) => !left.has(vertex))
  for (const vertex of free)
    for (const [, then] of outgoing.get(vertex) ?? []) {
      left.set(then, left.get(then)! - 1)
      if (left.get(then) === 0) free.push(then)
    }
  const isLeft = (vertex: Vertex | undefined): boolean => (left.get(vertex) ?? 0) > 0
  const path = new Set<Vertex>()
  let vertex = left.keys().find(isLeft)
  while (vertex !== undefined && !path.has(vertex)) {
    path.add(vertex)
    vertex = incoming.get(vertex)!.find(([first]) => isLeft(first))![0]
  }
  return vertex === undefined ? undefined : [...path].slice([...path].indexOf(vertex)).reverse()
}
