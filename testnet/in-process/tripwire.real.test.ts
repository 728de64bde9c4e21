// Changes every built-in to which keys lead from a state. That ends some of V8's optimisations for good, so it has its own process.

import { expect, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { withViewOf } from '../../node/kernel/draft/draft.ts'
import { type Box, recorded } from '../../node/kernel/draft/test-support/draft.ts'
import { createTestMesh } from './index.ts'

const data = () => ({ table: {}, list: [], map: new Map(), set: new Set() })
type Path = readonly string[]

/** Looks up no method, because one may be overwritten. */
function follow(from: unknown, path: Path): Box {
  let value = from as Box
  for (let at = 0; at < path.length; at++) value = value[path[at]!] as Box
  return value
}

function keysOf(value: object | null): readonly string[] {
  if (value === null) return []
  const own = Object.getOwnPropertyNames(value).filter(
    (key) => !['caller', 'arguments', 'size'].includes(key),
  )
  return [...own, ...keysOf(Object.getPrototypeOf(value))]
}

/** Each shared object with the shortest path to it, found by reading every own and inherited key. */
const PATHS = new Map<object, Path>()
for (const name of Object.keys(data()))
  for (const key of ['constructor', 'valueOf', 'toString'])
    PATHS.getOrInsert(follow(data(), [name, key]), [name, key])
for (const [object, path] of PATHS)
  for (const key of keysOf(object)) {
    const member = (object as Box)[key]
    if (Object(member) === member) PATHS.getOrInsert(member as object, [...path, key])
  }

/** Its items are compared by identity. */
const descriptionOf = (object: object): readonly unknown[] => [
  Object.getPrototypeOf(object),
  ...Object.getOwnPropertyNames(object)
    .sort()
    .flatMap((key) => [key, ...Object.values(Object.getOwnPropertyDescriptor(object, key)!)]),
]

const CHANGES: readonly ((object: Box, key: string) => boolean)[] = [
  (object, key) => Reflect.set(object, key, key === '__proto__' ? null : 1),
  (object, key) => Reflect.deleteProperty(object, key),
  (object, key) => {
    const value = key === 'size' || key === 'caller' || key === 'arguments' ? 1 : object[key]
    return Reflect.deleteProperty(object, key) && key !== '__proto__' && Reflect.set(object, key, value)
  },
]

test('[built-ins-are-put-back] no assignment and no delete at the end of any path lasts', () => {
  expect([...PATHS.keys()]).toEqual(
    expect.arrayContaining([Function.prototype, Object.prototype, Map.groupBy]),
  )
  let refused = 0
  for (const [object, path] of PATHS) {
    const before = descriptionOf(object)
    for (const key of [
      ...Object.getOwnPropertyNames(object),
      'added',
      '0',
      'call',
      'get',
      'return',
      '__proto__',
    ])
      for (const change of CHANGES) {
        try {
          recorded(data(), (state) => change(follow(state, path), key))
        } catch (error) {
          if (key === 'caller' || key === 'arguments')
            expect(error).toBeInstanceOf(Error) // Their setters throw.
          else expect(error, `${path} ${key}`).toMatchObject({ code: 'BAD_STATE_CHANGE' })
          refused++
        }
        const after = descriptionOf(object)
        const isSame = after.length === before.length && after.every((item, at) => item === before[at])
        expect(isSame, `${path} ${key}`).toBe(true)
      }
  }
  expect(refused).toBeGreaterThan(PATHS.size * 5)
})

test.each<[string, (state: Box) => unknown]>([
  ['a new object', (state) => Object.assign(state, { made: data() })['made']],
  ['a frozen object', (state) => Object.assign(state, { made: Object.freeze({}) })['made']],
  ['a frozen view', (state) => Object.freeze(state)],
])('[built-ins-are-put-back] nor does one through %s', (_, reach) => {
  const pollute = (state: Box) => (follow(reach(state), ['constructor', 'prototype'])['isAdmin'] = true)
  expect(() => recorded({}, pollute)).toThrow('use a Map')
  expect('isAdmin' in {}).toBe(false)
})

test('[built-ins-are-put-back] nor one in an index function, or through the __proto__ of a frozen object', () => {
  const pollute = (object: Box) => (object['isAdmin'] = true)
  expect(() => withViewOf({}, (view) => pollute(follow(view, ['constructor', 'prototype'])))).toThrow(
    'use a Map',
  )
  const store = (state: Box) => Object.assign(state, { made: Object.freeze({}) })
  expect(() => recorded({}, (state) => pollute(follow(store(state), ['made', '__proto__'])))).toThrow(
    'use a Map',
  )
  expect('isAdmin' in {}).toBe(false)
})

test('[built-ins-are-put-back] a change is gone when its method waits, and fails no other call', async () => {
  const reached = Promise.withResolvers<void>()
  const goOn = Promise.withResolvers<void>()
  class Settings extends Actor {
    override state = { table: {} }
    async compare() {
      const isPlain = this.state.table.constructor === Object
      reached.resolve()
      await goOn.promise
      return isPlain
    }
    async set(path: Path, key: string, isLate: boolean) {
      const object = follow(this.state, path)
      if (isLate) await Promise.resolve()
      object[key] = 1
      if (isLate) throw new Error('no luck')
      await Promise.resolve()
      seen.push(key in {})
    }
  }
  const seen: boolean[] = []
  await using mesh = await createTestMesh({ peers: 1, actors: { Settings }, log() {} })
  const path = ['table', 'constructor', 'prototype']
  await expect(mesh.actor(Settings, 'eve').set(path, 'isAdmin', true)).rejects.toThrow('no luck')
  expect('isAdmin' in {}).toBe(false)
  const innocent = mesh.actor(Settings, 'ada').compare().then(String)
  await reached.promise
  await expect(mesh.actor(Settings, 'eve').set(path, 'isAdmin', false)).rejects.toThrow('use a Map')
  goOn.resolve()
  expect([seen, await innocent]).toEqual([[false], 'true'])
})

test('what the app changes between calls stays', () => {
  const compare = () => recorded({}, (state) => state.constructor === Object)
  compare()
  Object.assign(Map, { isPolyfilled: true })
  compare()
  expect({ ...Map }).toEqual({ isPolyfilled: true })
})
