// JSON for programs. Unlike readable.ts it loses nothing: what JSON lacks is an object with one key that begins with `$`,
// as in MongoDB's Extended JSON. The rest stays plain, so that `jq` and databases can read it.

import { types } from 'node:util'
import { TYPED_ARRAYS } from '../../../checkpoint/cbor.ts'
import { isBytes } from '../../../checkpoint/realms.ts'
import { contentOf, Reference, referentOf } from '../../../checkpoint/records/reference.ts'
import { MeshError } from '../../api/errors.ts'

/** For any value that a state can have. docs/reference/cli.md lists the tags. */
export function toTagged(value: unknown): unknown {
  if (value === undefined) return { $undefined: true }
  if (typeof value === 'bigint') return { $bigint: String(value) }
  if (Object.is(value, -0)) return { $number: '-0' }
  if (typeof value === 'number' && !Number.isFinite(value)) return { $number: String(value) }
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Reference) return { $actor: toTagged(contentOf(value)) }
  if (Array.isArray(value)) return Array.from(value, toTagged)
  if (types.isDate(value)) return { $date: value.toJSON() }
  if (types.isMap(value)) return { $map: toTagged([...value]) }
  if (types.isSet(value)) return { $set: toTagged([...value]) }
  if (Buffer.isBuffer(value)) return { $Buffer: value.toString('base64') }
  if (isBytes(value)) return { $bytes: Buffer.from(value).toString('base64') }
  if (types.isTypedArray(value)) return { [`$${value[Symbol.toStringTag]}`]: toTagged([...value]) }
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [escapedKey(key), toTagged(item)]))
}

export const escapedKey = (key: string): string => (key.startsWith('$') ? `$${key}` : key)

const WRONG = Symbol('wrong')
const isText = (value: unknown): value is string => typeof value === 'string'
const isPair = (value: unknown): value is [unknown, unknown] => Array.isArray(value) && value.length === 2

function bytesIn(text: unknown): Buffer | typeof WRONG {
  const bytes = Buffer.from(isText(text) ? text : '', 'base64')
  return bytes.toString('base64') === text ? bytes : WRONG // Buffer.from skips what is no base64.
}

/** For each tag, the value with that content. They return WRONG or throw for any other. */
const TAGS = new Map<string, (content: unknown) => unknown>([
  ['$undefined', (flag) => (flag === true ? undefined : WRONG)],
  ['$bigint', (text) => (isText(text) && /^-?\d+$/.test(text) ? BigInt(text) : WRONG)],
  ['$number', (text) => (isText(text) && /^(NaN|-?Infinity|-0)$/.test(text) ? Number(text) : WRONG)],
  [
    '$date',
    (text) =>
      text === null
        ? new Date(Number.NaN)
        : isText(text) && Number.isFinite(Date.parse(text))
          ? new Date(text)
          : WRONG,
  ],
  ['$map', (pairs) => (Array.isArray(pairs) && pairs.every(isPair) ? new Map(pairs) : WRONG)],
  ['$set', (items) => (Array.isArray(items) ? new Set(items) : WRONG)],
  ['$actor', (parts) => (Array.isArray(parts) ? new Reference(referentOf(parts)) : WRONG)],
  ['$Buffer', bytesIn],
  [
    '$bytes',
    (text) => {
      const bytes = bytesIn(text)
      return bytes === WRONG ? WRONG : new Uint8Array(bytes)
    },
  ],
])
for (const TypedArray of TYPED_ARRAYS.values())
  TAGS.set(`$${TypedArray.name}`, (items) =>
    Array.isArray(items) && items.every((item) => typeof item === 'number' || typeof item === 'bigint')
      ? Reflect.construct(TypedArray, [items])
      : WRONG,
  )

/** The tags of typed arrays. */
export const BINARY_TAGS: ReadonlySet<string> = new Set([
  '$Buffer',
  '$bytes',
  ...TYPED_ARRAYS.values().map(({ name }) => `$${name}`),
])

export type TaggedMember = readonly [key: string, value: unknown]

/** The way back. A reference can be stored or sent, but not called. Throws BAD_INPUT. */
export function fromTagged(json: unknown): unknown {
  if (typeof json !== 'object' || json === null) return json
  if (Array.isArray(json)) return json.map(fromTagged)
  return fromMembers(Object.entries(json).map(([key, item]) => [key, fromTagged(item)]))
}

/** The value of an object in tagged JSON. `members` have their keys as written, and their values read already. */
export function fromMembers(members: readonly TaggedMember[]): unknown {
  const [tag, content] = members.find(([key]) => /^\$(?!\$)/.test(key)) ?? []
  if (tag === undefined)
    return Object.fromEntries(members.map(([key, item]) => [key.replace(/^\$/, ''), item]))
  const read = TAGS.get(tag)
  if (read === undefined || members.length > 1)
    throw new MeshError(
      'BAD_INPUT',
      `"${tag}" is not a tag, or not alone in its object. For a key of that name, write "$${tag}"`,
    )
  try {
    const value = read(content)
    if (value !== WRONG) return value
  } catch {
    // The error below says more.
  }
  throw new MeshError(
    'BAD_INPUT',
    `the content of a "${tag}" is wrong. Write it as "mesh export" does, such as {"$date":"2030-01-31"} or {"$map":[[key,value]]}`,
  )
}
