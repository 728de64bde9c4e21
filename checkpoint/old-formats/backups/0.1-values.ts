// What only 0.1 wrote: its special forms of values, and the patches of the library mutative.

import { REFERENCE_TAG } from '../../cbor.ts'
import { asBuffer, readValue, refuse } from '../../cbor-reader.ts'
import { encode } from '../../records/codec.ts'
import { Reference, referentOf } from '../../records/reference.ts'
import { anything, bytes, count, list, object, oneOf, optional, text } from '../../shapes.ts'

/** Its content is `[[note], [], [], plain]`: the nearest plain value, and a note of what that lacks. */
const SPECIAL_TAG = 51
const SPECIAL_HEAD = Uint8Array.of(0xd8, SPECIAL_TAG)
/** 0.1 refused lists with more holes. */
const MAX_HOLES = 10_000

/** Encodes a value of 0.1 as it is encoded today. Most values have no special form, and keep their bytes. */
export function presentValue(value: Uint8Array): Uint8Array {
  const buffer = asBuffer(value)
  return buffer.includes(SPECIAL_HEAD) ? encode(readValue(buffer, ofTag, true)) : value
}

function ofTag(tag: number, content: readonly unknown[]): unknown {
  if (tag === REFERENCE_TAG) {
    const referent = referentOf(content)
    return new Reference({ ...referent, init: presentValue(referent.init) })
  }
  if (tag !== SPECIAL_TAG) refuse(`it has the tag ${tag}`)
  const [notes, , , plain] = content
  const [kind, ...rest] = list(list(anything))(notes)[0] ?? []
  if (kind === '-0') return -0
  if (kind === 'text') return asBuffer(bytes(rest[0])).toString('utf16le')
  if (kind === 'keys') {
    const values = Object.values(plain as object)
    return Object.fromEntries(list(text())(rest).map((key, n) => [key, values[n]]))
  }
  if (kind !== 'holes' || !Array.isArray(plain)) return refuse('it has a special form of no known kind')
  for (const index of list(count)(rest)) delete plain[index]
  return plain
}

const patches = list(
  object({ op: oneOf('add', 'replace', 'remove'), path: list(anything), value: optional(anything) }),
)
type Patch = ReturnType<typeof patches>[number]

/** Applies the decoded patches of one delta, in place if it can. `readBytes`: the size of the actor's records so far. */
export function patchedBy01(state: object, decoded: unknown, readBytes: number): object {
  let root = state
  for (const patch of patches(decoded)) {
    if (patch.path.length === 0) root = patch.value as object
    else change(patch.path.slice(0, -1).reduce(childOf, root), patch, readBytes + MAX_HOLES)
  }
  return root
}

function childOf(parent: unknown, key: unknown): unknown {
  if (parent instanceof Map) return parent.get(key)
  if (parent instanceof Set) return parent.values().drop(count(key)).next().value
  // Only own members, so that a forged path cannot reach a prototype.
  if (!Object.hasOwn(parent as object, String(key))) throw misfit()
  return (parent as Record<string, unknown>)[String(key)]
}

function change(parent: unknown, { op, path, value }: Patch, longestList: number): void {
  const key = path.at(-1)
  if (parent instanceof Map) return void (op === 'remove' ? parent.delete(key) : parent.set(key, value))
  if (parent instanceof Set) return void (op === 'remove' ? parent.delete(value) : parent.add(value))
  if (typeof parent !== 'object' || parent === null || String(key) === '__proto__') throw misfit()
  if (Array.isArray(parent)) {
    // A list of 2^32 holes takes a few bytes to make, and minutes to encode.
    if (!(Number(key === 'length' ? value : key) <= longestList)) throw misfit()
    if (op === 'add') return void parent.splice(Number(key), 0, value)
    if (op === 'remove') return void parent.splice(Number(key), 1)
  }
  if (op === 'remove') Reflect.deleteProperty(parent, String(key))
  else Reflect.set(parent, String(key), value)
}

const misfit = (): Error => new Error('a patch does not fit its state')

/** The key-value store keeps each value encoded, in base64, and the sum of their sizes. */
export function presentKvShard(state: object): void {
  const shard = state as { bytes: number; readonly entries: Map<string, { value: string }> }
  const sizeOf = (base64: string): number => Math.floor((base64.length * 3) / 4)
  for (const entry of shard.entries.values()) {
    const value = asBuffer(presentValue(Buffer.from(entry.value, 'base64'))).toString('base64')
    shard.bytes += sizeOf(value) - sizeOf(entry.value)
    entry.value = value
  }
}
