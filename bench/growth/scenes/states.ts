// Small changes of a large state, which should cost what they cost in a small one, and calls that change much of it.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, type ActorOptions, index } from 'actor-mesh'
import { each } from '../../harness/drive.ts'
import { CHANGE, READ } from '../floors.ts'
import type { Item } from '../inputs.ts'
import { MANY, type Scene } from '../scene.ts'

const CALLS = 100
const read = { read: true } as const

export class Store extends Actor {
  static readonly options: ActorOptions = { methods: { last: read, length: read, slowSize: read } }
  override state = {
    list: [] as Item[],
    record: {} as Record<string, Item>,
    map: new Map<string, Item>(),
    set: new Set<string>(),
    text: '',
    bytes: new Uint8Array() as Uint8Array,
  }
  fill(fields: Partial<Store['state']>): void {
    Object.assign(this.state, fields)
  }
  push(item: Item): number {
    return this.state.list.push(item)
  }
  rotate(item: Item): number {
    this.state.list.shift()
    return this.push(item)
  }
  insert(at: number, item: Item): number {
    this.state.list.splice(at, 0, item)
    return this.length()
  }
  edit(at: number, text: string): string {
    this.state.list[at]!.text = text
    return this.state.list[at]!.text
  }
  last(): Item[] {
    return this.state.list.slice(-20)
  }
  length(): number {
    return this.state.list.length
  }
  replaceInRecord(id: string, item: Item): boolean {
    this.state.record[item.id] = item
    return id in this.state.record && delete this.state.record[id]
  }
  put(item: Item): number {
    return this.state.map.set(item.id, item).size
  }
  evict(item: Item): number {
    this.state.map.delete(this.state.map.keys().next().value!)
    return this.put(item)
  }
  async slowSize(): Promise<number> {
    await sleep(2)
    return this.state.map.size
  }
  join(id: string): number {
    return this.state.set.add(id).size
  }
  append(line: string): number {
    this.state.text += line
    return this.state.text.length
  }
  type(at: number, word: string): number {
    const { text } = this.state
    this.state.text = text.slice(0, at) + word + text.slice(at)
    return this.state.text.length
  }
  poke(at: number): number {
    this.state.bytes[at]!++
    return this.state.bytes.length
  }
  pushAll(items: Item[]): number {
    for (const item of items) this.state.list.push(item)
    return this.length()
  }
  removeAll(places: number[]): number {
    for (const at of places) this.state.list.splice(at, 1)
    return this.length()
  }
  editAll(): number {
    for (const item of this.state.list) item.score++
    return this.length()
  }
  sort(): number {
    return this.state.list.sort((a, b) => a.score - b.score)[0]!.score
  }
  dropDone(): number {
    this.state.list = this.state.list.filter(({ isDone }) => !isDone)
    return this.length()
  }
  drain(): number {
    while (this.state.list.length > 0) this.state.list.shift()
    return this.length()
  }
}

class IndexedStore extends Store {
  static readonly indexes = { byLength: index(({ list }: Store['state']) => ({ key: list.length })) }
}

export const byId = (items: readonly Item[]): Map<string, Item> =>
  new Map(items.map((item) => [item.id, item]))

const lists: Scene = {
  name: 'state-list',
  size: 5000,
  actors: { Store, IndexedStore },
  async play({ node, size, inputs, time, repeat }) {
    const store = node.actor(Store, 'a')
    const list = inputs.items(size)
    await time('fill, for each item', size, () => store.fill({ list }))
    await repeat('the last 20', CALLS, async () => assert.equal((await store.last()).length, 20), READ)
    const edit = async (text: string) => assert.equal(await store.edit(inputs.below(size), text), text)
    await repeat('edit an item', CALLS, () => edit(inputs.text()), CHANGE)
    await repeat(
      'shift and push',
      CALLS,
      async () => assert.equal(await store.rotate(inputs.item()), size),
      CHANGE,
    )
    let length = size
    await repeat('push', CALLS, async () => assert.equal(await store.push(inputs.item()), ++length), CHANGE)
    const insert = async () => assert.equal(await store.insert(inputs.below(size), inputs.item()), ++length)
    await repeat('insert anywhere', CALLS, insert, CHANGE)

    const indexed = node.actor(IndexedStore, 'a')
    await indexed.fill({ list })
    const push = async (n: number) => assert.equal(await indexed.push(inputs.item()), size + n + 1)
    await repeat('push, with an index', CALLS, push, CHANGE)
  },
}

const tables: Scene = {
  name: 'state-tables',
  size: 5000,
  actors: { Store },
  async play({ node, size, inputs, repeat }) {
    const store = node.actor(Store, 'a')
    const items = inputs.items(size)
    const map = byId(items)
    await store.fill({ record: structuredClone(Object.fromEntries(map)), map, set: new Set(map.keys()) })
    const replace = async (n: number) => assert(await store.replaceInRecord(items[n]!.id, inputs.item()))
    await repeat('add to an object, and delete', CALLS, replace, CHANGE)
    const evict = async () => assert.equal(await store.evict(inputs.item()), size)
    await repeat('add to a Map, and delete the oldest', CALLS, evict, CHANGE)
    const join = async (n: number) => assert.equal(await store.join(inputs.id()), size + n + 1)
    await repeat('add to a Set', CALLS, join, CHANGE)
    await repeat('add to a Map beside a slow read', CALLS, async (n) => {
      const [, after] = await Promise.all([store.slowSize(), sleep(1).then(() => store.put(inputs.item()))])
      assert.equal(after, size + n + 1)
    })
  },
}

const sequences: Scene = {
  name: 'state-text',
  size: 400_000,
  actors: { Store },
  async play({ node, size, inputs, repeat }) {
    const store = node.actor(Store, 'text')
    let text = ''
    while (text.length < size) text += inputs.text()
    await store.fill({ text })
    let { length } = text
    const grow = async (more: string, change: (more: string) => Promise<number>) => {
      length += more.length
      assert.equal(await change(more), length)
    }
    await repeat('append a line', CALLS, () => grow(inputs.text(), (line) => store.append(line)), CHANGE)
    const type = () => grow(inputs.word(), (word) => store.type(inputs.below(size), word))
    await repeat('insert a word anywhere', CALLS, type, CHANGE)

    const binary = node.actor(Store, 'bytes')
    await binary.fill({ bytes: inputs.bytes(size) })
    const poke = async () => assert.equal(await binary.poke(inputs.below(size)), size)
    await repeat('change a byte of a typed array', CALLS, poke, CHANGE)
  },
}

const bulk: Scene = {
  name: 'state-bulk',
  size: 3000,
  actors: { Store },
  async play({ node, size, inputs, time }) {
    const store = node.actor(Store, 'a')
    const items = inputs.items(size)
    const gives = (call: () => Promise<number>, result: number) => async () =>
      assert.equal(await call(), result)
    await time(
      'push each item, in one call',
      size,
      gives(() => store.pushAll(items), size),
    )
    await time(
      'edit each item, in one call',
      size,
      gives(() => store.editAll(), size),
    )
    const least = Math.min(...items.map(({ score }) => score))
    const growth = Math.log(size) / Math.log(size / 10)
    await time(
      'sort in place, for each item',
      size,
      gives(() => store.sort(), least + 1),
      { growth },
    )
    const open = items.filter(({ isDone }) => !isDone).length
    await time(
      'assign a filtered list, for each item',
      size,
      gives(() => store.dropDone(), open),
    )
    const places = Array.from({ length: size / 4 }, (_, n) => inputs.below(open - n))
    const left = open - places.length
    await time(
      'splice anywhere, in one call',
      places.length,
      gives(() => store.removeAll(places), left),
    )
    await time(
      'shift each item, in one call',
      left,
      gives(() => store.drain(), 0),
    )
  },
}

const DOCUMENT_BYTES = 100_000

const documents: Scene = {
  name: 'new-data',
  size: 60,
  actors: { Store },
  async play({ node, size, inputs, time }) {
    const bytes = inputs.bytes(DOCUMENT_BYTES)
    const names = inputs.ids(size)
    await time('a new actor of 100 kB', size, () =>
      each(size, MANY, (n) => node.actor(Store, names[n]!).fill({ bytes })),
    )
    assert.equal(await node.actor(Store, inputs.pick(names)).poke(0), DOCUMENT_BYTES)
  },
}

export const states = [lists, tables, sequences, bulk, documents]
