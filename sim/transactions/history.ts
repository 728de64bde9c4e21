// Judges a history of transactions over lists, as Jepsen's Elle does. Each item is appended once, so the final lists show the
// order of all writes, and each read shows which of them came before it.

export interface Operation {
  /** Also the item that it appends. */
  readonly id: string
  readonly appends: readonly string[]
  /** What it saw in each list, before its own item. Missing if it was never answered. */
  seen?: readonly (readonly [list: string, items: readonly string[]])[]
  outcome: 'committed' | 'failed' | 'unknown'
  /** Ticks of a counter that all operations share. */
  readonly began: number
  ended: number
}

type Lists = ReadonlyMap<string, readonly string[]>

/** The operations that are in some of their lists and not in others, or twice, or against their outcome. */
export function notAtomic(operations: readonly Operation[], lists: Lists): readonly string[] {
  return operations.flatMap(({ id, appends, outcome }) => {
    const counts = appends.map((list) => lists.get(list)!.filter((item) => item === id).length)
    const allowed = { committed: [1], failed: [0], unknown: [0, 1] }[outcome]
    const isWhole = allowed.some((count) => counts.every((each) => each === count))
    return isWhole ? [] : `${id} is ${outcome}, and in ${appends.join()} ${counts.join()} times`
  })
}

/** Empty if some order of the operations explains all reads, and respects real time. */
export function anomalies(operations: readonly Operation[], lists: Lists): readonly string[] {
  const wrong = [...notAtomic(operations, lists)]
  const applied = new Set([...lists.values()].flat())
  const real = operations.filter(({ id, outcome }) => outcome === 'committed' || applied.has(id))
  const later = new Map(real.map(({ id }) => [id, new Set<string>()]))
  const order = (first: string | undefined, then: string | undefined): void => {
    if (first !== undefined && then !== undefined && first !== then) later.get(first)?.add(then)
  }
  for (const items of lists.values()) for (const [n, item] of items.entries()) order(items[n - 1], item)
  for (const { id, seen = [], ended } of real) {
    for (const [list, items] of seen) {
      const final = lists.get(list)!
      if (items.some((item, n) => item !== final[n]))
        wrong.push(`${id} saw ${items} in ${list}, which ends as ${final}`)
      order(items.at(-1), id)
      order(id, final[items.length])
    }
    for (const other of real) if (ended < other.began) order(id, other.id)
  }
  const cycle = cycleIn(later)
  return cycle ? [...wrong, `each of these came before the next: ${cycle.join(', ')}`] : wrong
}

function cycleIn(later: ReadonlyMap<string, ReadonlySet<string>>): readonly string[] | undefined {
  const done = new Set<string>()
  const visit = (id: string, path: readonly string[]): readonly string[] | undefined => {
    if (path.includes(id)) return [...path.slice(path.indexOf(id)), id]
    if (done.has(id)) return undefined
    for (const next of later.get(id) ?? []) {
      const cycle = visit(next, [...path, id])
      if (cycle) return cycle
    }
    return void done.add(id)
  }
  return later
    .keys()
    .map((id) => visit(id, []))
    .find(Boolean)
}
