// Turns values into JSON for people. There is no way back: actors can return more than JSON can express, and a command
// line prints it instead of computing with it.

import { types } from 'node:util'
import { isBytes, isError } from '../../../checkpoint/realms.ts'
import { builtInOf } from '../../../checkpoint/records/built-ins.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'

/** Deeper values are printed as `…`, because nobody reads them. */
const MAX_DEPTH = 64
/** Larger binary data is printed as its type and size. A number of a typed array takes 400 bytes of heap on its way into JSON. */
const MOST_ITEMS = { bytes: 16 * 1024 * 1024, numbers: 16 * 1024 }

type JsonValue =
  string | number | boolean | null | readonly JsonValue[] | { readonly [key: string]: JsonValue }

/**
 * Conversions: bigint → its digits and `n`; Map → object if all keys are strings, else a list of pairs; Set → list;
 * Date → ISO string; a Temporal value, URL or RegExp → its text; bytes and ArrayBuffer → `base64:…`; a large typed array → `[Float32Array of <n> bytes]`;
 * a reference → `[actor <type>/<name>]`; Error → { name, message }, its `cause` and its fields, without stacks; NaN
 * and infinities → their names; undefined → null, or left out of an object; functions and symbols → left out; cycles
 * and extreme depth → `…`.
 */
export function toReadable(
  value: unknown,
  depth = 0,
  path: ReadonlySet<object> = new Set(),
): JsonValue | undefined {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return value
    case 'number':
      return Number.isFinite(value) ? value : String(value)
    case 'bigint':
      return `${value}n`
    case 'object':
      return value === null ? null : objectToReadable(value, depth, path)
    default:
      return undefined
  }
}

function objectToReadable(value: object, depth: number, path: ReadonlySet<object>): JsonValue {
  if (depth >= MAX_DEPTH || path.has(value)) return '…'
  const below = new Set([...path, value])
  const inner = (item: unknown): JsonValue => toReadable(item, depth + 1, below) ?? null
  if (value instanceof Reference) return String(value)
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? 'Invalid Date' : value.toISOString()
  if (types.isTypedArray(value) && value.length > (isBytes(value) ? MOST_ITEMS.bytes : MOST_ITEMS.numbers))
    return `[${value[Symbol.toStringTag]} of ${value.byteLength} bytes]`
  if (types.isArrayBuffer(value))
    return value.byteLength > MOST_ITEMS.bytes
      ? `[ArrayBuffer of ${value.byteLength} bytes]`
      : inner(new Uint8Array(value))
  if (isBytes(value)) return `base64:${Buffer.from(value).toString('base64')}`
  if (isError(value)) {
    const { name, message, cause, code, errors } = value as AggregateError & { code?: unknown }
    return inner({
      name,
      message,
      code,
      cause,
      errors,
      ...Object(value),
      stack: undefined,
      remoteStack: undefined,
    })
  }
  if (builtInOf(value) !== undefined) return String(value)
  if (value instanceof Set || Array.isArray(value)) return [...value].map(inner)
  const entries = value instanceof Map ? [...value] : Object.entries(value)
  if (!entries.every(([key]) => typeof key === 'string')) return entries.map((pair) => pair.map(inner))
  const out: Record<string, JsonValue> = Object.create(null)
  for (const [key, item] of entries) {
    const readable = toReadable(item, depth + 1, below)
    if (readable !== undefined) out[key as string] = readable
  }
  return out
}
