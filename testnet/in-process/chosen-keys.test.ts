// Methods that use keys from their callers, as an app's obvious code does.

import { afterAll, expect, test } from 'vitest'
import { colliding } from '../../checkpoint/test-support/colliding.ts'
import { guarded } from '../../node/actors/execute/built-ins.ts'
import { Actor } from '../../node/api/actor.ts'
import { createTestMesh } from './index.ts'

type Tree = { [key: string]: Tree }

const data = () => ({ cells: {}, list: [1], text: 'a', ids: new Set(), at: new Date(0), bytes: Buffer.of(1) })

function put(root: object, path: string, value: unknown): void {
  const keys = path.split('.')
  const last = keys.pop()!
  const parent = keys.reduce((tree, key) => tree[key]!, root as Tree)
  if (value === undefined) delete parent[last]
  else parent[last] = value as Tree
}

let meanwhile: unknown

class Board extends Actor {
  static readonly options = { readOnly: ['read'] }
  override state = data()
  constructor(path?: string) {
    super()
    if (path) put(this.state, path, 'x')
  }
  stored(path: string, value: unknown): void {
    put(this.state, path, value)
  }
  fresh(path: string, value: unknown): void {
    this.state = data()
    put(this.state, path, value)
  }
  read(path: string, value: unknown): void {
    put(data(), path, value)
  }
  async later(path: string): Promise<void> {
    const { cells } = this.state
    await Promise.resolve()
    put(cells, path, 'x')
    await Promise.resolve()
    meanwhile = Object.seal
  }
  mark(): void {
    put(data(), this.state.text, 'x')
  }
  add(ids: unknown[]): number {
    for (const id of ids) this.state.ids.add(id)
    return this.state.ids.size
  }
  replace(ids: unknown[]): void {
    this.state.ids = new Set(ids)
  }
}

class Own extends Actor {
  #data = data()
  getState() {
    return this.#data
  }
  loadState(state: ReturnType<typeof data>): void {
    this.#data = state
  }
  put(path: string, value: unknown): void {
    put(this.#data, path, value)
  }
  async later(path: string): Promise<void> {
    await Promise.resolve()
    put(this.#data, path, 'x')
    await Promise.resolve()
    meanwhile = Object.seal
  }
}

const mesh = await createTestMesh({ peers: 1, actors: { Board, Own } })
afterAll(() => mesh.close())
const board = mesh.actor(Board, 'a')
const at = (path: string): unknown =>
  path.split('.').reduce((tree, key) => tree[key]!, data() as unknown as Tree)

test.each([
  ['cells.constructor.keys', 'x'],
  ['cells.constructor.hasOwn', undefined],
  ['cells.constructor.marker', {}],
  ['cells.constructor.__proto__', null],
  ['cells.__proto__.get', 'x'],
  ['cells.__proto__.toString', 'x'],
  ['cells.hasOwnProperty.call', 'x'],
  ['cells.toString.marker', 'x'],
  ['cells.valueOf.__proto__', {}],
  ['cells.toString.__proto__.apply', 'x'],
  ['list.constructor.prototype.push', 'x'],
  ['list.push.call', 'x'],
  ['text.charCodeAt.call', 'x'],
  ['ids.__proto__.has', 'x'],
  ['at.__proto__.getTime', 'x'],
  ['bytes.constructor.from', 'x'],
])('[built-ins-are-restored]: %s', async (path, value) => {
  const before = at(path)
  await expect(board.stored(path, value)).rejects.toThrow()
  for (const method of [board.fresh, board.read, mesh.actor(Own, 'a').put])
    await expect(method(path, value)).rejects.toThrow('use a Map')
  expect(at(path)).toBe(before)
  await board.stored('cells.a', 1)
})

test('[built-ins-are-restored]: while the method still waits, and after a constructor', async () => {
  await expect(board.later('constructor.seal')).rejects.toThrow('Object.seal')
  expect(meanwhile).toBeTypeOf('function')
  await expect(mesh.actor(Own, 'a').later('constructor.seal')).rejects.toThrow('Object.seal')
  expect(meanwhile).toBeTypeOf('function')
  await expect(mesh.actor(Board, 'b', 'cells.constructor.seal').add([])).rejects.toThrow('Object.seal')
})

test('[built-ins-are-restored]: a deleted getter', async () => {
  await expect(board.read('ids.__proto__.size', undefined)).rejects.toThrow('Set.prototype.size')
  expect(new Set([1]).size).toBe(1)
})

test('[built-ins-are-restored]: a key that was stored before', async () => {
  await board.stored('text', 'ids.__proto__.union')
  await expect(board.mark()).rejects.toThrow('Set.prototype.union')
})

test('[built-ins-are-restored]: also when the engine has optimised the comparison', () => {
  for (let n = 0; n < 50_000; n++) guarded(() => {})
  for (const path of ['cells.constructor.seal', 'list.__proto__.fill', 'text.trim.call', 'ids.has.marker']) {
    const before = at(path)
    expect(() => guarded(() => put(data(), path, 'x'))).toThrow('use a Map')
    expect(at(path)).toBe(before)
  }
})

test('a polyfill stays, and fails no call', async ({ onTestFinished }) => {
  await board.add([])
  Object.assign(Map, { polyfill() {} })
  onTestFinished(() => void Reflect.deleteProperty(Map, 'polyfill'))
  await board.add([])
  expect(Map).toHaveProperty('polyfill')
})

test('so does a getter in the place of a method, as the package colors defines it', async ({
  onTestFinished,
}) => {
  await board.add([])
  const bold = Object.getOwnPropertyDescriptor(String.prototype, 'bold')!
  onTestFinished(() => void Object.defineProperty(String.prototype, 'bold', bold))
  Object.defineProperty(String.prototype, 'bold', { get: () => 'strong' })
  await board.add([])
  expect(Reflect.get(String.prototype, 'bold')).toBe('strong')
})

test('numbers that collide get into no state', async () => {
  const ids = colliding(1024)
  await expect(board.stored('ids', new Set(ids))).rejects.toThrow('collide')
  for (const method of [board.add, board.replace])
    for (const some of [ids, ids.slice(0, 200)])
      await expect(method(some)).rejects.toThrow(/state.ids .*collide/)
  expect(await board.add([...ids.keys()])).toBe(1024)
})
