// What the containers of a state inherit (ADR 0060). Users choose the keys in `this.state.votes[poll][choice]++`. In plain
// JavaScript, the poll `constructor` and the choice `keys` would overwrite `Object.keys` for the whole process.
//
// - [keys-stay-in-state] No key leads from an object, list, Map or Set of the state to something that the process shares.
//   `__proto__` is undefined, and an inherited function comes in a wrapper that can be called, but not changed.

import { types } from 'node:util'
import { StateError } from '../../api/errors.ts'
import { isObject } from './diff.ts'

type Key = string | symbol

export const USE_A_MAP = 'If users choose the keys, use a Map, or an object from Object.create(null)'

/** What a container with this prototype has under a key that is not its own. */
export function inherited(prototype: object | null, key: Key, receiver?: unknown): unknown {
  if (prototype === null || key === '__proto__') return undefined
  // Libraries take an object with another `constructor` or `valueOf` for an instance of a class.
  if (prototype === Object.prototype && (key === 'constructor' || key === 'valueOf')) return undefined
  const member: unknown = Reflect.get(prototype, key, receiver)
  return typeof member === 'function' ? readOnly(member) : member
}

const wrappers = new WeakMap<object, object>()

export function readOnly(shared: object): object {
  const known = wrappers.get(shared)
  if (known !== undefined) return known
  // A proxy must not hide the fixed `prototype` of its target. A bound class has none.
  const isClass = Object.getOwnPropertyDescriptor(shared, 'prototype')?.writable === false
  const wrapper = new Proxy(isClass ? (shared as () => void).bind(undefined) : shared, {
    get(_, key) {
      const member: unknown = Reflect.get(shared, key)
      if (typeof key === 'symbol' || (isClass && key === 'name')) return member
      return typeof member === 'function' ? readOnly(member) : undefined
    },
    set: refuseWrite,
    defineProperty: refuseWrite,
    deleteProperty: refuseWrite,
  })
  wrappers.set(shared, wrapper)
  return wrapper
}

function refuseWrite(): never {
  throw new StateError(`a key led out of the state, to an inherited function such as toString. ${USE_A_MAP}`)
}

/** An assignment that no prototype has a say in. */
export const setOn = (receiver: unknown, key: Key, value: unknown): boolean =>
  Reflect.set(Object.create(null), key, value, receiver)

/**
 * Keeps [keys-stay-in-state] for the containers that a call has made itself, as in `votes[room] ??= {}`. They can't get
 * views: that expression gives the object itself, and the method may compare it with `===`. So until the call ends, they
 * inherit through a proxy, which also sees what is added to them.
 */
export class Shield {
  readonly #isView: (value: object) => boolean
  /** All that `cover` has visited, with the prototypes to give back. */
  #covered: Map<object, object> | undefined
  #searched: Set<object> | undefined
  #isLifted = false

  constructor(isView: (value: object) => boolean = () => false) {
    this.#isView = isView
  }

  /** For a value that the method reads back from the state. Covers all containers in it, except frozen ones. */
  cover<Value>(value: Value): Value {
    if (!isObject(value) || this.#covered?.has(value)) return value
    this.#visit(value, (container, prototype) => {
      this.#covered ??= new Map()
      if (this.#covered.has(container)) return false
      this.#covered.set(container, prototype)
      if (Reflect.setPrototypeOf(container, PROXIES.get(prototype) ?? null)) shields.set(container, this)
      return true
    })
    return value
  }

  /** For a value that is assigned. Its empty objects are about to get keys. The rest stays untouched unless it is read back. */
  coverEmpty(value: unknown): void {
    if (!isObject(value)) return
    this.#visit(value, (container, prototype) => {
      this.#searched ??= new Set()
      if (this.#searched.has(container)) return false
      this.#searched.add(container)
      if (prototype === Object.prototype && Object.keys(container).length === 0) this.cover(container)
      return true
    })
  }

  lift(): void {
    this.#isLifted = true
    if (this.#covered === undefined) return
    for (const [container, prototype] of this.#covered)
      if (shields.delete(container) && Object.getPrototypeOf(container) === PROXIES.get(prototype))
        Reflect.setPrototypeOf(container, prototype)
    this.#covered = undefined
  }

  /** Visits plain containers, and their members if `enters` says so. It runs no getter of an object, and no trap. */
  #visit(root: object, enters: (container: object, prototype: object) => boolean): void {
    if (this.#isLifted) return
    const found = [root]
    for (const value of found) {
      if (types.isProxy(value) || this.#isView(value)) continue
      const prototype = Object.getPrototypeOf(value)
      if ((prototype !== null && !PROXIES.has(prototype)) || !enters(value, prototype)) continue
      for (const member of membersOf(value)) if (isObject(member)) found.push(member)
    }
  }
}

function membersOf(container: object): Iterable<unknown> {
  if (Array.isArray(container)) return Object.values(container)
  if (container instanceof Map || container instanceof Set) return container.values()
  return Object.keys(container).map((key) => Object.getOwnPropertyDescriptor(container, key)?.value)
}

/** By the containers that they cover. */
const shields = new WeakMap<object, Shield>()

/** No trap sees what a Map gains. */
const setInMap = readOnly(function set(this: Map<unknown, unknown>, key: unknown, value: unknown) {
  shields.get(this)?.cover(value)
  return Map.prototype.set.call(this, key, value)
})

function proxyFor(type: { readonly prototype: object }): object {
  const { prototype } = type
  // With its own `constructor`, encoders and libraries still take the data for plain.
  const proxy = new Proxy(Object.create(prototype, { constructor: { value: type, configurable: true } }), {
    get(target, key, container) {
      if (!shields.has(container)) return Reflect.get(target, key, container)
      return type === Map && key === 'set' ? setInMap : inherited(prototype, key, container)
    },
    has: (_, key) => (type === Object ? inherited(prototype, key) !== undefined : key in prototype),
    set(_, key, value, container) {
      shields.get(container)?.cover(value)
      return setOn(container, key, value)
    },
  })
  if (!(Symbol.toStringTag in prototype)) return proxy
  // V8 does not look behind a proxy for the tag by which libraries know a Map or Set.
  return Object.create(proxy, {
    [Symbol.toStringTag]: { value: prototype[Symbol.toStringTag] },
    constructor: {
      get() {
        return Reflect.get(proxy, 'constructor', this)
      },
    },
  })
}

/** By the prototypes for which they stand. */
const PROXIES = new Map<object, object>(
  [Object, Array, Map, Set].map((type) => [type.prototype, proxyFor(type)]),
)
