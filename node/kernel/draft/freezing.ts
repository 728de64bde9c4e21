// Freezes objects that look like parts of a state, but that nothing stores. A write to one then throws where it is made.

import { types } from 'node:util'
import { classHere, typeOf } from '../../../checkpoint/realms.ts'
import { builtInOf, ERROR } from '../../../checkpoint/records/built-ins.ts'
import { isError, nameOf, textIn } from '../messages/thrown.ts'
import { isObject } from './diff.ts'
import { partOf } from './draft-part.ts'

const DATE_SETTERS = Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith('set'))
const URL_PARTS = Object.entries(Object.getOwnPropertyDescriptors(URL.prototype)).flatMap(
  ([name, { set }]) => (set ? [name] : []),
)

export class Freezer {
  readonly #refusal: PropertyDescriptor
  /** For each prototype of Dates or URLs, the one whose setters refuse. There can be several, because fake timers bring their own. */
  readonly #prototypes = new WeakMap<object, object>()

  /** `refuseChange` replaces the methods that change a Map, a Set or a Date in spite of `Object.freeze`. */
  constructor(refuseChange: () => never) {
    this.#refusal = { value: refuseChange }
  }

  /** Returns every object in the values. JavaScript cannot freeze the typed arrays among those. */
  freezeDeeply(values: readonly unknown[]): ReadonlySet<object> {
    const all = new Set(values.filter(isData))
    for (const value of all) {
      // A search with a frozen RegExp would fail, because it sets `lastIndex`.
      if (types.isTypedArray(value) || types.isRegExp(value)) continue
      if (types.isDate(value)) this.freezeDate(value)
      else if (value instanceof URL) this.freezeUrl(value)
      for (const member of membersOf(value)) if (isData(member)) all.add(member)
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
    this.#refuseChanges(date, DATE_SETTERS)
  }

  freezeUrl(url: URL): void {
    this.#refuseChanges(url, URL_PARTS)
    this.#refuseChanges(url.searchParams, ['append', 'delete', 'set', 'sort'])
  }

  #refuseChanges(value: object, mutators: readonly string[]): void {
    const present: object = Object.getPrototypeOf(value)
    Reflect.setPrototypeOf(value, this.#prototypes.get(present) ?? this.#makePrototype(present, mutators))
  }

  #makePrototype(real: object, mutators: readonly string[]): object {
    const setters = Object.fromEntries(
      mutators.map((name) => {
        const accessor = Object.getOwnPropertyDescriptor(real, name)
        return [name, accessor?.set ? { ...accessor, set: this.#refusal.value } : this.#refusal]
      }),
    )
    // With its own `constructor`, the prototype does not make the encoder take the Date for an instance of a subclass.
    const refusing: object = Object.create(real, { ...setters, constructor: { value: real.constructor } })
    this.#prototypes.set(real, refusing)
    this.#prototypes.set(refusing, refusing) // Or a Date that every call stores would get an ever longer chain.
    return refusing
  }
}

function membersOf(value: object): readonly unknown[] {
  if (types.isMap(value) || types.isSet(value)) return [...value.entries()].flat()
  return builtInOf(value) === ERROR ? ERROR.toData(value) : Object.values(value)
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
  (CONTAINERS.has(classHere(typeOf(value))) ||
    types.isDate(value) ||
    types.isTypedArray(value) ||
    builtInOf(value) !== undefined)

/** The engine's errors for a write to a frozen object have no code. */
const REFUSED_WRITE = /^Cannot (assign to read only|add|define|redefine|delete) property /

const REFUSED_BY_PROXY = /^'(set|deleteProperty|defineProperty)' on proxy: trap returned falsish /

const isTypeError = (error: unknown, message: RegExp): error is Error =>
  isError(error) && nameOf(error) === 'TypeError' && message.test(textIn(error, 'message'))

export const isRefusedWrite = (error: unknown): error is Error => isTypeError(error, REFUSED_WRITE)

/** Like {@link isRefusedWrite}, for a frozen view. */
export const isRefusedByView = (error: unknown): error is Error => isTypeError(error, REFUSED_BY_PROXY)
