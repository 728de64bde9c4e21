// Lasting names of types, which no tool changes.

import { expect, test } from 'vitest'
import type { ActorClass } from '../../api/actor.ts'
import { Actor } from '../../api/actor.ts'
import { ActorTypes } from './known-types.ts'
import { checkLastingNames, namedExports } from './type-names.ts'

class Visits extends Actor {}
class Named extends Actor {
  static readonly actorName = 'Other'
}

test('a class in a list needs a static actorName', () => {
  expect(() => checkLastingNames([Named, Visits])).toThrow('"Visits" needs a name that stays')
  checkLastingNames([Named])
  checkLastingNames({ Visits })
})

test('a class that was renamed keeps its actors by their key', () => {
  expect(new ActorTypes({ Counter: Visits }).find(Visits)?.name).toBe('Counter')
})

test('a key and static actorName agree, and a class has one name', () => {
  expect(new ActorTypes({ Other: Named }).names).toEqual(['Other'])
  expect(() => new ActorTypes({ Named })).toThrow('its static actorName is Other: write actors: { Other: … }')
  expect(() => new ActorTypes({ Visits, Counter: Visits })).toThrow('Visits and Counter are one class')
})

test('two classes of one name from two files have a key each', () => {
  const other = class Visits extends Actor {}
  expect(() => new ActorTypes([Visits, other])).toThrow('two actor classes are named Visits')
  expect(new ActorTypes({ Visits, ShopVisits: other }).names).toEqual(['Visits', 'ShopVisits'])
})

test('the exports of a module are its types’ names', () => {
  const isActor = (value: unknown): value is ActorClass => typeof value === 'function'
  const exported = (exports: object) => Object.keys(namedExports({ ...exports }, isActor))
  expect(exported({ Counter: Visits, limit: 5 })).toEqual(['Counter'])
  expect(exported({ default: Visits, Counter: Visits })).toEqual(['Counter'])
  expect(exported({ default: Named })).toEqual(['Other'])
  expect(exported({ Named })).toEqual(['Other'])
  expect(() => exported({ default: Visits })).toThrow('a name that stays')
  expect(() => exported({ Named, Other: Visits })).toThrow('two actor classes are named Other')
})

test('an actor class from an earlier load of the package is refused with an explanation', () => {
  class Before {}
  const lies = Reflect.get(Actor, Symbol.for('actor-mesh: copy'))
  Object.defineProperty(Before, Symbol.for('actor-mesh: copy'), { value: lies })
  class Cart extends Before {}
  expect(() => new ActorTypes({ Cart: Cart as ActorClass })).toThrow('was loaded twice')
})

test('an actor class from another copy of the package is refused with both places', () => {
  class Actor {}
  Object.defineProperty(Actor, Symbol.for('actor-mesh: copy'), {
    value: '/app/node_modules/shop/node_modules/actor-mesh/',
  })
  class Cart extends Actor {}
  expect(() => new ActorTypes({ Cart: Cart as ActorClass })).toThrow(
    'Cart extends the Actor of another copy of actor-mesh, which lies in /app/node_modules/shop/node_modules/actor-mesh/; this one lies in ',
  )
})
