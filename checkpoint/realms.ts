// Recognizes values whose class is from another realm. Test runners run programs in contexts of their own. There, the
// values that Node.js throws, reads and clones are no instances of the context's Error, Uint8Array and Map.

import { types } from 'node:util'

export const isError = (value: unknown): value is Error =>
  value instanceof Error || types.isNativeError(value)

export const isBytes = (value: unknown): value is Uint8Array => types.isUint8Array(value)

// A wrapper, such as a draft, has the prototype of a Map but not its content.
export const isMap = (value: unknown): value is ReadonlyMap<unknown, unknown> =>
  value instanceof Map || types.isMap(value)
export const isSet = (value: unknown): value is ReadonlySet<unknown> =>
  value instanceof Set || types.isSet(value)

/** Undefined for an object without a prototype. */
export function typeOf(value: object): unknown {
  const prototype = Object.getPrototypeOf(value) as { readonly constructor?: unknown } | null
  if (prototype === Object.prototype) return Object
  if (prototype === Array.prototype) return Array
  if (prototype === Uint8Array.prototype) return Uint8Array
  if (prototype === Buffer.prototype) return Buffer
  if (prototype === null) return undefined
  return Object.hasOwn(prototype, 'constructor') ? prototype.constructor : prototype
}

/** Looking a class up by its name takes longer than all other checks of a value. */
const USUAL: ReadonlySet<unknown> = new Set([Uint8Array, Buffer, Date, Map, Set])

/**
 * `type`: the value's class in this realm. Fake timers and test meshes replace the global Date, and the dates of both
 * classes count.
 */
export const isPlainDate = (value: object, type: unknown): boolean =>
  types.isDate(value) && (type === Date || USUAL.has(type) || Object.getPrototypeOf(value) === Date.prototype)

/** This realm's class in place of the same built-in class of another realm. Returns other classes unchanged. */
export function classHere(type: unknown): unknown {
  if (type === Object || type === Array || typeof type !== 'function' || USUAL.has(type)) return type
  const here: unknown = Reflect.get(globalThis, type.name)
  if (here === type || typeof here !== 'function') return type
  // A subclass may have the name of its base. Callers ask the engine whether a value really is a Map, a Date and so on.
  const base: unknown = Object.getPrototypeOf(type)?.name
  return base === '' || base === 'TypedArray' ? here : type
}

/** Copies a built-in object of another realm into one of this realm. Returns other values unchanged. */
export function asOfHere(value: object): object {
  const type = typeOf(value)
  const here = classHere(type)
  if (here === type || Array.isArray(value)) return value
  if (types.isMap(value)) return new Map(value)
  if (types.isSet(value)) return new Set(value)
  if (types.isDate(value)) return new Date(value.getTime())
  if (!types.isTypedArray(value)) return here === Object ? { ...value } : value
  const Here = here as new (buffer: ArrayBufferLike, offset: number, length: number) => object
  return new Here(value.buffer, value.byteOffset, value.length)
}
