// Protects a value to which later patches are applied. Browsers load this file, so it uses nothing of Node.js.
//
// - [watcher-cannot-corrupt] What a watcher does to a value reaches neither other watches nor later values. What can be
//   frozen is frozen and shared. Of the rest it gets copies, which are used again only while they are intact.

import { builtInOf, copyOfBuiltIn, copyOfData, ERROR } from './built-ins.ts'
import { type Binary, shallowCopy } from './patches.ts'

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null
/** Does not use `instanceof`, because fake timers replace the class `Date`. */
const isDate = (value: object): value is Date => Object.prototype.toString.call(value) === '[object Date]'
/** An object that can change, and has no members. */
function isLeaf(value: object): boolean {
  const kind = builtInOf(value)
  return kind === undefined ? isDate(value) || ArrayBuffer.isView(value) : !kind.isImmutable && kind !== ERROR
}
/** A search sets the `lastIndex` of a RegExp, so it would fail with a frozen one. */
const canFreeze = (value: object): boolean => !ArrayBuffer.isView(value) && !(value instanceof RegExp)
const isCollection = (value: object) => value instanceof Map || value instanceof Set

function membersOf(value: object): readonly unknown[] {
  if (Array.isArray(value)) return value
  if (value instanceof Map) return [...value.keys(), ...value.values()]
  if (value instanceof Error) return ERROR.toData(value).filter(isObject).flatMap(Object.values)
  return value instanceof Set ? [...value] : Object.values(value)
}

/** The objects that freezing does not protect (Maps, Sets, dates, URLs, RegExps and binary data), and the containers around them. */
const changeable = new WeakSet<object>()
const isChangeable = (value: unknown): value is object => isObject(value) && changeable.has(value)

/**
 * Freezes `value` deeply. Otherwise a reader that sorts a list would change it for all, and the next patch would hit wrong items.
 */
export function frozen(value: unknown): unknown {
  if (!isObject(value)) return value
  if (!canFreeze(value)) changeable.add(value)
  else if (!Object.isFrozen(value)) {
    const members = membersOf(Object.freeze(value))
    for (const member of members) frozen(member)
    if (isLeaf(value) || isCollection(value) || members.some(isChangeable)) changeable.add(value)
  }
  return value
}

/** One watch's own copies of the objects that cannot be frozen [watcher-cannot-corrupt]. */
export class OwnCopies {
  readonly #copies = new WeakMap<object, object>()
  #last: { readonly shared: unknown; readonly own: unknown } | undefined

  /** The watch's own version of `shared`, a result of {@link frozen}. Takes time in proportion to the changeable containers. */
  of(shared: unknown): unknown {
    if (this.#last === undefined || !Object.is(this.#last.shared, shared))
      this.#last = { shared, own: this.#own(shared) }
    return this.#last.own
  }

  #own(shared: unknown): unknown {
    if (!isChangeable(shared)) return shared
    const known = this.#copies.get(shared)
    const copy = isLeaf(shared) ? ownLeaf(shared, known) : this.#ownContainer(shared, known)
    if (copy !== known)
      this.#copies.set(shared, canFreeze(copy) ? Object.freeze(copy) : Object.preventExtensions(copy))
    return copy
  }

  #ownContainer(shared: object, known: object | undefined): object {
    const members = membersOf(shared).map((member) => this.#own(member))
    const had = known && membersOf(known)
    const isIntact = had?.length === members.length && members.every((each, at) => Object.is(each, had[at]))
    if (known && isIntact) return known
    if (Array.isArray(shared)) return members
    if (shared instanceof Set) return new Set(members)
    if (shared instanceof Map)
      return new Map(members.slice(shared.size).map((value, at) => [members[at], value]))
    if (shared instanceof Error)
      return copyOfBuiltIn(ERROR, shared, (part) =>
        isObject(part)
          ? Object.fromEntries(Object.entries(part).map(([key, each]) => [key, this.#own(each)]))
          : part,
      )
    const copy = shallowCopy(shared as Record<string, unknown>)
    for (const [at, key] of Object.keys(shared).entries()) copy[key] = members[at]
    return copy
  }
}

function ownLeaf(shared: object, known: object | undefined): object {
  if (isDate(shared)) return known && Object.is(Number(known), Number(shared)) ? known : new Date(shared)
  if (shared instanceof ArrayBuffer) {
    const had = known instanceof ArrayBuffer && !known.detached ? new Uint8Array(known) : undefined
    return (ownLeaf(new Uint8Array(shared), had) as Uint8Array).buffer
  }
  if (!ArrayBuffer.isView(shared))
    return known &&
      String(known) === String(shared) &&
      Reflect.get(known, 'lastIndex') === Reflect.get(shared, 'lastIndex')
      ? known
      : (copyOfData(shared) as object)
  const [items, had] = [shared as Binary, known as Binary | undefined]
  let isIntact = had?.length === items.length && !(had.buffer as ArrayBuffer).detached
  for (let at = 0; had && isIntact && at < items.length; at++) isIntact = Object.is(items[at], had[at])
  return had && isIntact ? had : Uint8Array.prototype.slice.call(items) // Buffer's own `slice` copies nothing
}
