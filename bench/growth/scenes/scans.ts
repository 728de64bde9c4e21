// Methods that read a whole container of the state. Their floor is the same call over data that is no state.

import assert from 'node:assert/strict'
import { Actor } from 'actor-mesh'
import { each } from '../../harness/drive.ts'
import type { Item } from '../inputs.ts'
import type { Scene } from '../scene.ts'
import { byId } from './states.ts'

interface Post extends Item {
  readonly at: Date
  readonly tags: string[]
  readonly readers: Set<string>
}

interface Shelves {
  readonly list: Item[]
  readonly numbers: number[]
  readonly record: Record<string, Item>
  readonly map: Map<string, Item>
  readonly set: Set<string>
  /** A tenth as many. */
  readonly posts: Post[]
}

function sum<Value>(values: Iterable<Value>, numberOf: (value: Value) => number): number {
  let total = 0
  for (const value of values) total += numberOf(value)
  return total
}

const SCANS = {
  filter: ({ list }, owner) => list.filter((item) => item.owner === owner).length,
  map: ({ list }) => list.map(({ score }) => score).at(-1),
  find: ({ list }, owner) => list.find(({ text }) => text === owner)?.id,
  findLast: ({ list }, owner) => list.findLast(({ text }) => text === owner)?.id,
  some: ({ list }) => list.some(({ score }) => score < 0),
  reduce: ({ list }) => list.reduce((total, { score }) => total + score, 0),
  'for…of': ({ list }) => sum(list, ({ score }) => score),
  'for with an index': ({ list }) => {
    let total = 0
    for (let at = 0; at < list.length; at++) total += list[at]!.score
    return total
  },
  spread: ({ list }) => [...list].length,
  toSorted: ({ list }) => list.toSorted((a, b) => a.score - b.score)[0]!.id,
  'slice of numbers, and join': ({ numbers }) => numbers.slice(1).length + numbers.join().length,
  'Object.values': ({ record }) => sum(Object.values(record), ({ score }) => score),
  'Object.entries': ({ record }) => sum(Object.entries(record), ([id, { score }]) => id.length + score),
  'values of a Map': ({ map }) => sum(map.values(), ({ score }) => score),
  'entries of a Map': ({ map }) => sum(map, ([id, { score }]) => id.length + score),
  'items of a Set': ({ set }) => sum(set, (id) => id.length),
  'a list in each item': ({ posts }, owner) => posts.filter(({ tags }) => tags.includes(owner)).length,
  'a Set in each item': ({ posts }, owner) => posts.filter(({ readers }) => readers.has(owner)).length,
  'a Date in each item': ({ posts }) => posts.filter(({ at }) => at.getTime() % 2 === 0).length,
} satisfies Record<string, (shelves: Shelves, owner: string) => unknown>

type ScanName = keyof typeof SCANS

/** What the actor's state holds, as plain data. */
let plainShelves: Shelves

class Library extends Actor {
  static readonly options = { methods: { inRead: { read: true }, inPlainData: { read: true } } }
  override state = { shelves: undefined as Shelves | undefined, scans: 0 }
  fill(shelves: Shelves): void {
    this.state.shelves = shelves
  }
  inRead(scan: ScanName, owner: string): unknown {
    return SCANS[scan](this.state.shelves!, owner)
  }
  inPlainData(scan: ScanName, owner: string): unknown {
    return SCANS[scan](plainShelves, owner)
  }
  inWrite(scan: ScanName, owner: string): unknown {
    this.state.scans++
    return this.inRead(scan, owner)
  }
  inPlainWrite(scan: ScanName, owner: string): unknown {
    this.state.scans++
    return this.inPlainData(scan, owner)
  }
}

/** With fewer, one major collection doubles a row. */
const CALLS = 40
const IN_A_WRITE: readonly ScanName[] = ['filter', 'for…of', 'values of a Map', 'a Date in each item']

const scene: Scene = {
  name: 'state-scans',
  size: 1000,
  actors: { Library },
  async play({ node, size, inputs, repeat }) {
    const owners = () => inputs.items(3).map(({ owner }) => owner)
    const post = (item: Item): Post => ({
      ...item,
      at: new Date(inputs.below(2 ** 40)),
      tags: owners(),
      readers: new Set(owners()),
    })
    plainShelves = {
      list: inputs.items(size),
      numbers: Array.from({ length: size }, () => inputs.below(1e6)),
      record: Object.fromEntries(byId(inputs.items(size))),
      map: byId(inputs.items(size)),
      set: new Set(inputs.ids(size)),
      posts: inputs.items(size / 10).map(post),
    }
    const library = node.actor(Library, 'a')
    await library.fill(plainShelves)
    const { owner } = inputs.item()

    async function row(
      name: string,
      scan: ScanName,
      inState: 'inRead' | 'inWrite',
      plain: 'inPlainData' | 'inPlainWrite',
    ) {
      const expected = SCANS[scan](plainShelves, owner)
      const work = () => each(CALLS, 1, () => library[plain](scan, owner))
      const floor = { name: `plain ${name}`, items: CALLS, work }
      const call = async () => assert.equal(await library[inState](scan, owner), expected)
      await repeat(name, CALLS, call, { growth: 10, floor })
    }
    for (const scan of Object.keys(SCANS) as ScanName[]) await row(scan, scan, 'inRead', 'inPlainData')
    for (const scan of IN_A_WRITE) await row(`${scan}, in a write`, scan, 'inWrite', 'inPlainWrite')
  },
}

export const scans = [scene]
