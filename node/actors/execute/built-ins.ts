// Undoes prototype pollution (ADR 0060). With a key from a user, `cells[row][column] = text` can overwrite `Object.keys`.
// No view can prevent that: the path may lead through a new object, a text, or a field of the actor.
//
// - [built-ins-are-restored] When code of an actor has written data into a built-in object, that is undone before the
//   mesh goes on, and the code counts as having thrown. New functions and getters stay: they come from a library.
//
// The repair runs while any built-in method may be missing. So it uses only operators and `Reflect`, which no data leads to.

import { promiseHooks } from 'node:v8'
import { compileFunction } from 'node:vm'
import { StateError } from '../../api/errors.ts'
import { runningCall } from '../../api/running-call.ts'

type Members = Record<string, unknown>

interface Member {
  readonly key: string
  readonly first: unknown
  readonly enumerable: boolean
  value: unknown
}

interface BuiltIn {
  readonly object: Members
  readonly name: string
  readonly parent: object | null
  readonly isMethod: boolean
  /** Those that an assignment can replace. */
  readonly members: readonly Member[]
  /** Those that can only be deleted. */
  readonly getters: readonly string[]
  /** All its first properties. */
  readonly had: PropertyDescriptorMap
  /** The number of its enumerable keys. An assignment adds such a key. */
  keys: number
}

/** The built-in objects of one class. */
interface Family {
  readonly parts: readonly BuiltIn[]
  /** Whether their prototypes, members and getters are as noted. */
  readonly isIntact: () => boolean
}

/** What keys lead to from data. Noted before the first code of an actor runs. */
let noted: readonly Family[] | undefined

function note(): readonly Family[] {
  const TypedArray = Reflect.getPrototypeOf(Uint8Array) as typeof Uint8Array
  const types = [
    Object,
    Function,
    Array,
    String,
    Number,
    Boolean,
    BigInt,
    Map,
    Set,
    Date.prototype.constructor, // A test mesh covers the global one.
    ArrayBuffer,
    TypedArray,
    Uint8Array,
    Buffer,
  ]
  return types.map(partsOf).map((parts) => ({ parts, isIntact: comparisonOf(parts) }))
}

/**
 * Writes the comparison out, with one term for each member. The engine optimises most of those terms away, for as long
 * as the member stays. A loop would have to look up each of some 400 keys, in every call.
 */
function comparisonOf(parts: readonly BuiltIn[]): () => boolean {
  const constants: unknown[] = []
  const named = (value: unknown): string => `c${constants.push(value) - 1}`
  const prototypeOf = named(Reflect.getPrototypeOf)
  const terms = parts.flatMap(({ object, parent, isMethod, members, getters }) => {
    const it = named(object)
    return [
      // For a method, reading an inherited member is much faster than asking for the prototype.
      isMethod ? `typeof ${it}.call === 'function'` : `${prototypeOf}(${it}) === ${named(parent)}`,
      ...members.map((member) => `${it}[${JSON.stringify(member.key)}] === ${named(member)}.value`),
      ...getters.map((key) => `${JSON.stringify(key)} in ${it}`),
    ]
  })
  const names = constants.map((_, at) => `c${at}`)
  // Unlike `new Function`, this also works with --disallow-code-generation-from-strings.
  return compileFunction(`return () => ${terms.join(' && ')}`, names)(...constants)
}

/** A class, its prototype, and the methods that the engine has given them. */
function partsOf(type: { readonly name: string; readonly prototype: unknown }): readonly BuiltIn[] {
  const holders = [describe(type.prototype, `${type.name}.prototype`), describe(type, type.name)]
  const methods = holders.flatMap(({ name, members }) =>
    members
      .filter(({ value }) => typeof value === 'function' && value.prototype === undefined)
      .map(({ key, value }) => describe(value, `${name}.${key}`, true)),
  )
  return [...holders, ...methods]
}

function describe(builtIn: unknown, name: string, isMethod = false): BuiltIn {
  const object = builtIn as Members
  const had: PropertyDescriptorMap = Object.setPrototypeOf(Object.getOwnPropertyDescriptors(object), null)
  const members = Object.entries(had)
    .filter(([key, { writable, value }]) => writable && (typeof value === 'function' || key === 'prototype'))
    .map(([key, { value, enumerable = false }]) => ({ key, first: value, enumerable, value }))
  return {
    object,
    name,
    parent: Reflect.getPrototypeOf(object),
    isMethod,
    members,
    getters: Object.keys(had).filter((key) => had[key]!.get),
    had,
    keys: keysIn(object),
  }
}

function keysIn(object: object): number {
  let keys = 0
  for (const _ in object) keys++
  return keys
}

function hasSameKeys(parts: readonly BuiltIn[]): boolean {
  for (let at = 0; at < parts.length; at++) if (keysIn(parts[at]!.object) !== parts[at]!.keys) return false
  return true
}

function isPolyfill(value: unknown): boolean {
  let isNew = typeof value === 'function'
  // Leaving the loop early would call an inherited `return`.
  for (const { parts } of noted!) for (const { object } of parts) isNew &&= object !== value
  return isNew
}

/** False for a getter or a constant, which no assignment can have made. */
function isAssignable(object: object, key: string): boolean {
  const own = Reflect.getOwnPropertyDescriptor(object, key)
  return own === undefined || own.writable === true
}

/** Returns the name of something that was changed. */
function restore(builtIn: BuiltIn): string | undefined {
  const { object, name, parent, members, getters, had } = builtIn
  let changed: string | undefined
  if (Reflect.getPrototypeOf(object) !== parent) {
    Reflect.setPrototypeOf(object, parent)
    changed = `${name}.__proto__`
  }
  if (keysIn(object) !== builtIn.keys) changed = removeAdded(builtIn) ?? changed
  for (let at = 0; at < getters.length; at++) {
    const key = getters[at]!
    if (!(key in object) && Reflect.defineProperty(object, key, had[key]!)) changed = `${name}.${key}`
  }
  for (let at = 0; at < members.length; at++) {
    const member = members[at]!
    const { key, value, enumerable } = member
    const present = object[key]
    if (present === value) continue
    if (present === member.first || isPolyfill(present)) member.value = present
    else if (isAssignable(object, key)) {
      Reflect.defineProperty(object, key, {
        value,
        enumerable,
        writable: true,
        configurable: key !== 'prototype',
      })
      builtIn.keys = keysIn(object)
      changed = `${name}.${key}`
    }
  }
  return changed
}

/** `Object.prototype` is the first, because descriptors inherit from it. */
function removeAdded(builtIn: BuiltIn): string | undefined {
  const { object, name, had } = builtIn
  let changed: string | undefined
  for (const key in object) {
    const own = Reflect.getOwnPropertyDescriptor(object, key)
    if (key in had || !own?.writable || isPolyfill(own.value)) continue
    if (Reflect.deleteProperty(object, key)) changed = `${name}.${key}`
  }
  builtIn.keys = keysIn(object)
  return changed
}

/** By call: the guards that restore after each of its promise callbacks. The engine's hook is on only while there is one. */
const following = new Map<unknown, BuiltInGuard>()
const guardOf = following.get.bind(following)
let stopHook: ReturnType<typeof promiseHooks.onAfter> | undefined

/** Enforces [built-ins-are-restored] for one run of an actor's code. */
export class BuiltInGuard {
  readonly #families: readonly Family[]
  #changed: string | undefined
  #isDue = false

  constructor() {
    noted ??= note()
    this.#families = noted
  }

  restore(): void {
    for (const { parts, isIntact } of this.#families) {
      if (isIntact() && hasSameKeys(parts)) continue
      for (const builtIn of parts) this.#changed = restore(builtIn) ?? this.#changed
    }
  }

  /** For code that has resumed after an `await`: restores when it pauses again. */
  restoreSoon(): void {
    if (this.#isDue) return
    this.#isDue = true
    // Not `queueMicrotask`, which fake timers can hold back.
    void Promise.resolve().then(() => {
      this.#isDue = false
      this.restore()
    })
  }

  /**
   * The same for the running call, if its state is in its own fields, where no view shows that it has resumed. It has to
   * come before the first `await`. It slows down all promises a little, until the returned function is called.
   */
  follow(): () => void {
    const call = runningCall()
    if (following.set(call, this).size === 1)
      stopHook = promiseHooks.onAfter(() => guardOf(runningCall())?.restore())
    return () => {
      if (following.delete(call) && following.size === 0) stopHook!()
    }
  }

  /** Restores, and throws StateError if anything was changed in this run. */
  end(): void {
    this.restore()
    if (this.#changed === undefined) return
    throw new StateError(
      `a key led out of the data, and changed the built-in ${this.#changed.slice(0, 200)}. That was undone. If users choose the keys, use a Map, or an object from Object.create(null). If a library made that change, import it before the node starts`,
    )
  }
}

/** Runs synchronous code of an actor under a {@link BuiltInGuard}. */
export function guarded<T>(work: () => T): T {
  const guard = new BuiltInGuard()
  try {
    return work()
  } finally {
    guard.end()
  }
}
