// Turns a value that a method threw into plain data. It can be anything, and reading it may run its own code: a getter,
// a proxy, a toString. Nothing here throws, and the size of the result is limited, so the caller always gets an answer.

import { isError as isAnyError } from '../../../checkpoint/realms.ts'
import { builtInOf, shownOfError } from '../../../checkpoint/records/built-ins.ts'
import { encodeUser } from '../../../checkpoint/records/codec.ts'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import { weigh } from '../../../checkpoint/records/pieces.ts'
import { optionNamesOf, Reference } from '../../../checkpoint/records/reference.ts'
import { mayWriteBuiltIns } from '../../../checkpoint/records/writing-mesh.ts'

/** The limit for a message or a stack, in characters. */
const MAX_TEXT = 64 * 1024
/** The limit for one error with everything in it, in characters and bytes. Each object or item counts as `VALUE_SIZE`. */
const MAX_SIZE = 256 * 1024
const VALUE_SIZE = 16
const MAX_DEPTH = 32

/** Returns the result of `read`, or `otherwise` if it throws. */
export function attempt<T>(read: () => T, otherwise: T): T {
  try {
    return read()
  } catch {
    return otherwise
  }
}

export const isError = (value: unknown): value is Error => attempt(() => isAnyError(value), false)

/** An `instanceof` that does not throw, even for a revoked proxy. */
export const isA = <T extends object>(value: unknown, type: abstract new (...args: never) => T): value is T =>
  attempt(() => value instanceof type, false)

export const property = (value: object, key: string): unknown =>
  attempt(() => (value as Readonly<Record<string, unknown>>)[key], undefined)

/** Reads a property that should be a text. Any other value is described. */
export const textIn = (value: object, key: string): string => {
  const text = attempt(() => (value as Readonly<Record<string, unknown>>)[key] ?? '', UNREADABLE)
  return clip(typeof text === 'string' ? text : describe(text))
}

const UNREADABLE = '[not readable]'
const clip = (text: string): string => (text.length > MAX_TEXT ? `${text.slice(0, MAX_TEXT)}…` : text)

/** Describes any value in a few words. */
export const describe = (value: unknown): string =>
  attempt(
    () => clip(typeof value === 'string' ? JSON.stringify(value) : String(value)),
    'something unreadable',
  )

/** The name of the error's class, unless the error has a name of its own. */
export function nameOf(error: Error): string {
  const given = textIn(error, 'name')
  const type = property(error, 'constructor')
  const ofClass = typeof type === 'function' ? textIn(type, 'name') : ''
  const isGiven = attempt(() => Object.hasOwn(error, 'name'), false) || given !== 'Error'
  return (isGiven && given !== UNREADABLE ? given : ofClass) || 'Error'
}

/** Copies the properties of one error, up to the size limit. A value that cannot be sent is replaced by a text. */
export class PlainCopies {
  #sizeLeft = MAX_SIZE
  /** The containers around the current value, to notice a value that contains itself. */
  readonly #above = new Set<unknown>()
  /** The properties that are being copied are the data of a PublicError. */
  #isPublic = false

  text(text: string): string {
    const kept = text.length > this.#sizeLeft ? `${text.slice(0, this.#sizeLeft)}…` : text
    this.#sizeLeft -= kept.length
    return kept
  }

  /** Returns the encoded properties. Each is copied separately, so that a property that cannot be sent costs no other. */
  properties(of: object, keys: readonly string[], isPublic = false): Uint8Array {
    this.#isPublic = isPublic
    const kept: [string, unknown][] = []
    for (const key of keys) {
      const value = this.#member(of, key, 0)
      const fits = attempt(() => encodeUser({ [key]: value }, 'data').length > 0, false)
      if (fits || key !== '__proto__') kept.push([key, fits ? value : UNREADABLE])
    }
    return encodeUser(Object.fromEntries(kept), 'data')
  }

  #copy(value: unknown, depth: number): unknown {
    if (typeof value === 'string') return this.text(value)
    if (typeof value === 'function' || typeof value === 'symbol') return this.#instead(value)
    if (typeof value !== 'object' || value === null) return value
    if (value instanceof Reference) return optionNamesOf(value).length === 0 ? value : this.#instead(value) // [options-never-travel]
    if (this.#above.has(value)) return '[contains itself]'
    if (!this.#take(VALUE_SIZE) || depth > MAX_DEPTH) return '[left out]'
    this.#above.add(value)
    try {
      return this.#object(value, depth)
    } finally {
      this.#above.delete(value)
    }
  }

  #object(value: object, depth: number): unknown {
    if (value instanceof Date) return new Date(value.getTime())
    if (ArrayBuffer.isView(value)) return this.#bytes(value)
    const inner = (item: unknown): unknown => attempt(() => this.#copy(item, depth + 1), UNREADABLE)
    if (Array.isArray(value)) return this.#some(value).map(inner)
    if (value instanceof Set) return new Set(this.#some(value).map(inner))
    if (value instanceof Map)
      return new Map(this.#some(value).map(([key, item]) => [inner(key), inner(item)]))
    if (!isError(value) && !isPlain(value)) return this.#instance(value)
    if (this.#isPublic && isError(value)) {
      const [, name, message, , own] = shownOfError(value) // [errors-show-no-server]
      return this.#object({ name, message, ...own }, depth)
    }
    const keys = this.#some([...(isError(value) ? ERROR_KEYS : []), ...Object.keys(value)])
    return Object.fromEntries(
      keys.filter((key) => key !== '__proto__').map((key) => [key, this.#member(value, key, depth + 1)]),
    )
  }

  #member(of: object, key: string, depth: number): unknown {
    return attempt(() => this.#copy((of as Readonly<Record<string, unknown>>)[key], depth), UNREADABLE)
  }

  #instance(value: object): unknown {
    if (builtInOf(value) === undefined || !mayWriteBuiltIns()) return this.#instead(value)
    return this.#take(weigh(value, MAX_SIZE)) ? value : '[left out]'
  }

  #instead(value: unknown): string {
    return this.text(`[not serialisable: ${describe(value)}]`)
  }

  #bytes(value: ArrayBufferView): unknown {
    return this.#take(value.byteLength) ? value : `[left out: ${value.byteLength} bytes]`
  }

  #take(size: number): boolean {
    if (size > this.#sizeLeft) return false
    this.#sizeLeft -= size
    return true
  }

  /** As many items as the size limit allows. */
  #some<T>(items: Iterable<T>): T[] {
    const some: T[] = []
    for (const item of items) {
      if (!this.#take(VALUE_SIZE)) break
      some.push(item)
    }
    return some
  }
}

const ERROR_KEYS = ['name', 'message', 'stack'] as const
