// Ordinary programs, call by call, on `this.state` and on plain objects. They agree, or the call with the mistake fails.
// biome-ignore-all lint/suspicious/noAssignInExpressions: each program is one expression

import { isDeepStrictEqual } from 'node:util'
import { Ajv } from 'ajv'
import { dequal } from 'dequal'
import { enableMapSet, produce } from 'immer'
import { afterAll, expect, test } from 'vitest'
import { Actor, snapshot } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

enableMapSet()

const newClub = () => ({
  members: [{ name: 'ada', tags: ['chair'] }],
  past: [] as unknown[],
  page: { title: 'a', tags: ['x'] },
  granted: new Set(['read']),
  needed: new Set(['admin']),
  stock: new Map([['tea', { n: 3 }]]),
})

class Wrapper {
  readonly #inner: object
  constructor(inner: object) {
    this.#inner = inner
  }
  get size(): number {
    return Object.keys(this.#inner).length
  }
}

interface Self {
  state: ReturnType<typeof newClub>
  kept?: unknown
  hide?(value: unknown): void
}
type Program = (self: Self) => unknown

const programs: Program[] = []

class Club extends Actor {
  override state = newClub()
  kept: unknown
  #hidden: unknown
  run(program: number) {
    return programs[program]!(this)
  }
  hide(value: unknown) {
    this.#hidden = value
  }
  hasHidden() {
    return this.#hidden !== undefined
  }
}

const mesh = await createTestMesh({ peers: 1, actors: { Club }, log() {} })
afterAll(() => mesh.close())

/** Returns a function that runs programs in calls of one new actor. */
function newActor(): (program: Program) => Promise<unknown> {
  const club = mesh.actor(Club, `club ${programs.push(() => {})}`)
  return (program) => club.run(programs.push(program) - 1)
}

/** Copies as rfdc and klona do. */
function byConstructor(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (value.constructor === Map) return new Map(byConstructor([...(value as Map<unknown, unknown>)]) as [])
  if (value.constructor === Set) return new Set(value as Set<unknown>)
  if (value.constructor === Array) return (value as unknown[]).map(byConstructor)
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, byConstructor(member)]))
}

const newMember = () => ({ name: 'bob', tags: [] })
const NOBODY = Object.freeze({ name: '', tags: Object.freeze([]) as unknown as string[] })

test.each<[string, Program]>([
  ['a copy by constructors', (self) => (self.state = byConstructor(self.state) as Self['state'])],
  ['dequal', ({ state }) => [dequal(state.granted, state.needed), dequal(newClub(), state)]],
  [
    'isDeepStrictEqual',
    ({ state }) => [isDeepStrictEqual(newClub(), state), isDeepStrictEqual(state, newClub())],
  ],
  [
    'unique items by ajv',
    ({ state }) =>
      state.past.push({ n: 1 }) && new Ajv().validate({ type: 'array', uniqueItems: true }, state.past),
  ],
  [
    'immer',
    (self) => {
      self.state = produce(self.state, ({ members, stock }) => {
        members.push(newMember())
        stock.get('tea')!.n--
      })
    },
  ],
  ['a kept snapshot', (self) => (self.kept = snapshot(self.state.members))],
  ['a stored snapshot', (self) => self.state.members.push(snapshot((self.kept = newMember())))],
  ['a kept constant', (self) => self.state.members.push((self.kept = NOBODY))],
  ['a field that is used within the call', (self) => [(self.kept = self.state.page), (self.kept = 0)]],
  ['an instance that is made in each call', ({ state }) => new Wrapper(state.page).size],
  [
    'an undo list of snapshots',
    (self) => {
      const { past, page } = self.state
      self.state = { ...self.state, past: [...past, snapshot(page)], page: { ...page, title: 'b' } }
    },
  ],
])('%s works as on plain data', async (_, program) => {
  const call = newActor()
  const plain = { state: newClub() }
  for (const each of [program, program, ({ state }: Self) => state])
    expect(await call(each)).toEqual(each(plain))
})

/** Stores a new object, and returns it. */
const joined = ({ state }: Self) => state.members[state.members.push(newMember()) - 1]!

test.each<[string, string, Program]>([
  ['kept', 'a stored object', (self) => void (self.kept = joined(self))],
  ['kept', 'the same object, again and again', (self) => self.state.past.push((self.kept ??= { n: 1 }))],
  ['kept', 'a part of one', (self) => void (self.kept = { ...joined(self) })],
  ['kept', 'a view', (self) => void (self.kept = self.state.members[0])],
  ['kept', 'the view of a Map', (self) => void (self.kept = self.state.stock)],
  ['kept', 'a cache', (self) => void (self.kept = Map.groupBy(self.state.members, ({ name }) => name))],
  ['kept', 'a new key of a WeakMap', (self) => void (self.kept = new WeakMap([[joined(self), 1]]))],
  ['kept', 'a view in a WeakSet', (self) => void (self.kept = new WeakSet(self.state.stock.values()))],
  ['kept', 'an instance with a private field', (self) => void (self.kept = new Wrapper(self.state.page))],
  ['#hidden', 'a stored object', (self) => self.hide?.([joined(self)])],
  ['#hidden', 'an instance with a private field', (self) => self.hide?.(new Wrapper(joined(self)))],
])('[kept-part-is-loud] a write fails if this.%s keeps %s', async (field, _, program) => {
  const call = newActor()
  for (let round = 0; round < 2; round++)
    await expect(call(program)).rejects.toMatchObject({
      code: 'BAD_STATE_CHANGE',
      message: expect.stringContaining(`this.${field} keeps a part of the state`),
    })
  expect(await call(({ state }) => state)).toEqual(newClub())
})

test('the search runs no getter, and passes over a revoked proxy', async () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  const lazy = Object.defineProperty({}, 'pool', { enumerable: true, get: () => expect.unreachable() })
  await newActor()((self) => void (self.kept = [proxy, lazy]))
})

test('a view that a closure has kept is not silently missed by a search', async () => {
  const call = newActor()
  let ada: Self['state']['members'][0]
  await call(({ state }) => (ada = state.members[0]!))
  await expect(call(({ state }) => state.members.indexOf(ada))).rejects.toThrow('after its call had ended')
  await expect(call(({ state }) => state.stock.has(ada as never))).rejects.toThrow('after its call had ended')
})

test.each<[string, Program]>([
  ['copy it with snapshot(value)', ({ state }) => structuredClone(state.page)],
  ['copy it with snapshot(value)', ({ state }) => structuredClone(Object.freeze(state.page))],
  ['make the instance in a getter', ({ state }) => state.past.push(new Wrapper({}))],
  ['this call has frozen it', ({ state }) => Object.freeze(state.past) && state.past.push(1)],
  [
    'state.page.tags is the same object as state.past[0].tags',
    (self) => {
      const { page } = self.state
      self.state = { ...self.state, past: [page], page: { ...page, title: 'b' } }
    },
  ],
  [
    'state.members[0] is the same object as state.members[1]',
    ({ state: { members } }) => members.unshift(members[0]!),
  ],
])('what no state can do is refused: %s', async (message, program) => {
  await expect(newActor()(program)).rejects.toThrow(message)
})
