// Freezes objects that look like parts of a state, but that nothing stores. A write to one then throws where it is made.

import { types } from 'node:util'
import { classHere, typeOf } from '../../../checkpoint/realms.ts'
import { isError, nameOf, textIn } from '../messages/thrown.ts'
import { isObject } from './diff.ts'
import { partOf } from './draft-part.ts'

const DATE_SETTERS = Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith('set'))

export class Freezer {
  readonly #refusal: PropertyDescriptor
  /** For each prototype of Dates, the one whose setters refuse. There can be several, because fake timers bring their own. */
  readonly #datePrototypes = new WeakMap<object, object>()

  /** `refuseChange` replaces the methods that change a Map, a Set or a Date in spite of `Object.freeze`. */
  constructor(refuseChange: () => never) {
    this.#refusal = { value: refuseChange }
  }

  /** Returns every object in the values. JavaScript cannot freeze the typed arrays among those. */
  freezeDeeply(values: readonly unknown[]): ReadonlySet<object> {
    const all = new Set(values.filter(isData))
    for (const value of all) {
      if (types.isTypedArray(value)) continue
      if (types.isDate(value)) this.freezeDate(value)
      const members =
        types.isMap(value) || types.isSet(value) ? [...value.entries()].flat() : Object.values(value)
      for (const member of members) if (isData(member)) all.add(member)
      this.freeze(value)
    }
    return all
  }

  /** Not what it contains. */
  freeze(container: object): void {
    for (const name of mutatorsOf(container)) Reflect.defineProperty(container, name, this.#refusal)
    Object.freeze(container)
  }

  /** Exchanges the prototype, because defining each setter on the Date would slow down every call that reaches one. */
  freezeDate(date: Date): void {
    const present: object = Object.getPrototypeOf(date)
    Reflect.setPrototypeOf(date, this.#datePrototypes.get(present) ?? this.#makeDatePrototype(present))
  }

  #makeDatePrototype(real: object): object {
    const setters = Object.fromEntries(DATE_SETTERS.map((name) => [name, this.#refusal]))
    // With its own `constructor`, the prototype does not make the encoder take the Date for an instance of a subclass.
    const refusing: object = Object.create(real, { ...setters, constructor: { value: real.constructor } })
    this.#datePrototypes.set(real, refusing)
    this.#datePrototypes.set(refusing, refusing) // Or a Date that every call stores would get an ever longer chain.
    return refusing
  }
}

function mutatorsOf(value: object): readonly string[] {
  if (types.isMap(value)) return ['set', 'delete', 'clear', 'getOrInsert', 'getOrInsertComputed']
  return types.isSet(value) ? ['add', 'delete', 'clear'] : []
}

const CONTAINERS: ReadonlySet<unknown> = new Set([Object, Array, Map, Set, undefined])

/** False for views of the state, which end with their call, and for instances of classes, which cannot be stored. */
export const isData = (value: unknown): value is object =>
  isObject(value) &&
  partOf(value) === undefined &&
  (CONTAINERS.has(classHere(typeOf(value))) || types.isDate(value) || types.isTypedArray(value))

/** The engine's errors for a write to a frozen object have no code. */
const REFUSED_WRITE = /^Cannot (assign to read only|add|define|redefine|delete) property /

export const isRefusedWrite = (error: unknown): error is Error =>
  isError(error) && nameOf(error) === 'TypeError' && REFUSED_WRITE.test(textIn(error, 'message'))
