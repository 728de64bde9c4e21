// Actors with a nested state. A number, the step, decides what a call changes, and the state lists its steps. So the same
// functions on a plain object tell what any answer must be (swarm/nested-work.ts).

import { Actor } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { seededRandom } from '../testnet/random.ts'

interface Item {
  rank: number
  tags: string[]
  note?: string
}
interface Branch {
  items: Item[]
  below: Map<string, Branch>
}
export interface NestedState {
  steps: number[]
  list: Item[]
  map: Map<string, Item>
  set: Set<string>
  table: Record<string, Item>
  text: string
  tree: Branch
}

/** The steps that a call has seen, and what it has found. */
export interface Found {
  readonly steps: readonly number[]
  readonly lines: readonly string[]
}

/** Few, so that they are deleted and added again. An object lists keys that are numbers first. */
const KEYS = ['a', 'b', 'c', 'd', '7', '2']
const MOST_ITEMS = 8
const MOST_CHARACTERS = 120
const LINES_PER_PAGE = 8

export const firstState = (): NestedState => ({
  steps: [],
  list: [3, 1, 2].map((rank) => ({ rank, tags: [] })),
  map: new Map(KEYS.slice(0, 3).map((key, rank) => [key, { rank, tags: [key] }])),
  set: new Set(KEYS.slice(2)),
  table: { b: { rank: 0, tags: [] }, a: { rank: 1, tags: [] } },
  text: '',
  tree: { items: [], below: new Map() },
})

/** What a change works with. `item` is new, and `at` is an index into the list. */
interface Drawn {
  readonly key: string
  readonly item: Item
  readonly at: number
  readonly path: readonly string[]
}

function touch(item: Item | undefined, { key, item: { rank } }: Drawn): unknown {
  if (item === undefined) return undefined
  if (item.tags.push(key) > 2) item.tags.shift()
  if (item.note === undefined) item.note = key
  else if (rank % 2 === 0) item.note += key
  else delete item.note
  return item.rank++
}

function branchAt(branch: Branch, [key, ...rest]: readonly string[]): Branch {
  if (key === undefined) return branch
  if (!branch.below.has(key)) branch.below.set(key, { items: [], below: new Map() })
  return branchAt(branch.below.get(key)!, rest)
}

/** No change leaves an object in two places, which [state-is-a-tree] would refuse. */
const CHANGES: readonly ((state: NestedState, drawn: Drawn) => unknown)[] = [
  ({ list }, { item }) => list.push(item) > MOST_ITEMS && list.shift(),
  ({ list }, { item }) => list.unshift(item) > MOST_ITEMS && list.pop(),
  ({ list }, drawn) => [list.push(drawn.item), touch(drawn.item, drawn), list.splice(MOST_ITEMS)],
  ({ list }) => list.shift(),
  ({ list }, { at, item }) => list.splice(at, 1 + (item.rank % 2), item),
  ({ list }) => list.sort((a, b) => a.rank - b.rank),
  ({ list }) => list.reverse(),
  ({ list }, drawn) => touch(list[drawn.at], drawn),
  ({ list }, drawn) => list.map((item) => touch(item, drawn)),
  (state, drawn) => {
    state.list = state.list.filter(({ rank }) => rank % 4 !== drawn.at)
    return touch(state.list[0], drawn)
  },
  ({ map }, { key, item }) => map.set(key, item).size,
  ({ map }, { key }) => map.delete(key),
  ({ map }, drawn) => touch(map.get(drawn.key), drawn),
  ({ map }, drawn) => {
    const item = map.get(drawn.key) ?? drawn.item
    return [map.delete(drawn.key), map.set(drawn.key, item).size, touch(item, drawn)]
  },
  ({ list, map }, drawn) => {
    const item = list.pop() ?? drawn.item
    return [map.set(drawn.key, item).size, touch(item, drawn)]
  },
  ({ set }, { key }) => set.delete(key) || set.add(key).size,
  ({ set }, { key }) => [set.delete(key), set.add(key).size],
  ({ map, set }, { at }) => (at === 0 ? map.clear() : at === 1 && set.clear()),
  ({ table }, { key, item }) => Object.keys(Object.assign(table, { [key]: item })),
  ({ table }, { key }) => delete table[key],
  ({ table }, drawn) => {
    const item = table[drawn.key] ?? drawn.item
    delete table[drawn.key]
    table[drawn.key] = item
    return touch(item, drawn)
  },
  (state, { key, item }) => {
    state.text += `${key}${item.rank} `
    state.text += 'é'
    if (state.text.length > MOST_CHARACTERS) state.text = state.text.slice(MOST_CHARACTERS / 2)
  },
  ({ tree }, drawn) => {
    const { items } = branchAt(tree, drawn.path)
    if (items.push(drawn.item) > 2) items.shift()
    return touch(items[0], drawn)
  },
  ({ tree }, { path }) => branchAt(tree, path.slice(1)).below.delete(path[0]!),
]

/** As JSON, with the order of all keys. */
const show = (value: unknown): string =>
  JSON.stringify([value], (_key, inner: unknown) =>
    inner instanceof Map ? { map: [...inner] } : inner instanceof Set ? { set: [...inner] } : inner,
  )

/** Makes the changes of a step one by one, and yields what each has returned. */
export function* changesOf(state: NestedState, step: number): Generator<string> {
  const random = seededRandom(step)
  random() // the first numbers of neighbouring seeds are similar
  const below = (limit: number): number => Math.floor(random() * limit)
  state.steps.push(step)
  for (let left = 1 + below(4); left > 0; left--) {
    const item = { rank: below(100), tags: [] }
    const path = Array.from({ length: 1 + below(3) }, () => KEYS[below(2)]!)
    const drawn = { key: KEYS[below(KEYS.length)]!, item, at: below(4), path }
    yield show(CHANGES[below(CHANGES.length)]!(state, drawn))
  }
}

/** The whole state, line by line. A reader that pauses between two lines is in the middle of an iteration. */
export function* linesOf(state: NestedState): Generator<string> {
  for (const item of state.list) yield show(item)
  for (const entry of state.map) yield show(entry)
  for (const key of state.set) yield key
  for (const key in state.table) yield show([key, state.table[key]])
  yield show([state.text, state.tree, Object.keys(state), state.steps.length])
}

export const NESTED_TYPE = 'Nested'

/** The classes of one process. `pause` resolves after a moment of its time. */
export function nestedClasses(options: ActorOptions, pause: () => Promise<void>) {
  async function* pagesOf(state: NestedState): AsyncGenerator<Found> {
    let lines: string[] = []
    for (const line of linesOf(state)) {
      if (lines.push(line) < LINES_PER_PAGE) continue
      yield { steps: [...state.steps], lines }
      lines = []
      await pause()
    }
    yield { steps: [...state.steps], lines }
  }

  class Nested extends Actor<NestedState> {
    static readonly options: ActorOptions = {
      ...options,
      methods: { read: { read: true }, readSlowly: { read: true }, ...options.methods },
    }
    override state = firstState()

    change(step: number, throws: boolean): Found {
      return this.#end([...changesOf(this.state, step)], throws)
    }
    async changeSlowly(step: number, throws: boolean): Promise<Found> {
      const lines: string[] = []
      for (const line of changesOf(this.state, step)) {
        lines.push(line)
        await pause()
      }
      return this.#end(lines, throws)
    }
    read(): Found {
      return { steps: [...this.state.steps], lines: [...linesOf(this.state)] }
    }
    /** Waits for its turn, and sees the state as a write does. */
    readInTurn(): Found {
      return this.read()
    }
    async readSlowly(): Promise<Found> {
      const steps = [...this.state.steps]
      const lines: string[] = []
      for await (const page of pagesOf(this.state)) lines.push(...page.lines)
      return { steps, lines }
    }

    #end(lines: readonly string[], throws: boolean): Found {
      if (throws) throw new Error('boom')
      return { steps: [...this.state.steps], lines }
    }
  }
  return [Nested]
}
