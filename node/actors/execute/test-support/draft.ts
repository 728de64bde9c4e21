// Random calls that change a state in all possible ways.

import { inspect } from 'node:util'
import fc from 'fast-check'
import { decodeUser, encodeUser } from '../../../../checkpoint/records/codec.ts'

export type Box = Record<string, unknown>
export interface Shop {
  items: Box
  rows: unknown[]
  carts: Map<unknown, unknown>
  seen: Set<unknown>
}

export const empty = (): Shop => ({ items: {}, rows: [], carts: new Map(), seen: new Set() })
export const copy = <T>(value: T): T => decodeUser(encodeUser(value, 'value'), undefined) as T

/** Unlike `toEqual`, it shows holes and the order of keys. */
export const exactly = (value: unknown): string => inspect(value, { depth: null })

/** Some of them need a special form (checkpoint/records/exact.ts). */
const ODD = {
  keys: ['constructor', 'toString', 'hasOwnProperty', '__keys__', 'length', '7', '', '\ud83d'],
  leaves: [-0, undefined, null, 'x', '\ude00', 2n ** 70n, Number.NaN],
}

function stepOf({ keys, leaves }: typeof ODD) {
  const leaf = fc.oneof(fc.constantFrom(...leaves), fc.nat(9))
  return fc.record({
    key: fc.constantFrom('a', 'b', ...keys),
    index: fc.nat(5),
    count: fc.nat(3),
    leaf,
    item: fc.oneof(
      fc.dictionary(fc.constantFrom('0', ...keys), leaf, { noNullPrototype: true, maxKeys: 2 }),
      fc.sparseArray(leaf, { maxNumElements: 2, maxLength: 4 }),
    ),
  })
}
type Step = ReturnType<typeof stepOf> extends fc.Arbitrary<infer Value> ? Value : never

export function put(box: unknown, key: string | number, item: unknown): void {
  if (typeof box === 'object' && box !== null) (box as Box)[key] = item
}

/** Moves one member to the end, as a cache does when it is used. */
export function touch(box: unknown, index: number): void {
  if (typeof box !== 'object' || box === null || Array.isArray(box)) return
  const entries = box instanceof Map || box instanceof Set ? [...box.entries()] : Object.entries(box)
  if (entries.length === 0) return
  const [key, value] = entries[index % entries.length]!
  if (box instanceof Map || box instanceof Set) box.delete(key)
  else delete (box as Box)[key]
  if (box instanceof Map) box.set(key, value)
  else if (box instanceof Set) box.add(key)
  else put(box, key, value)
}

/** Actions copy the objects that they put, because one object in two places of a state becomes two. */
const work: readonly ((shop: Shop, step: Step) => void)[] = [
  ({ items }, { key, item }) => put(items, key, copy(item)),
  ({ items }, { key, index, leaf }) => put(items[key], index, leaf),
  ({ items }, { key }) => void delete items[key],
  ({ items }, { key, leaf }) => put(items, key, leaf),
  ({ items }, { index }) => touch(items, index),
  ({ items }, { key }) => touch(items[key], 0),
  ({ rows }, { item }) => void rows.push(copy(item)),
  ({ rows }, { index, leaf }) => put(rows, index, leaf),
  ({ rows }, { index, count, leaf }) => put(rows[index], count, leaf),
  ({ rows }, { index }) => put(rows, 'length', index),
  ({ rows }, { index, count }) => {
    // Deleted items of a drafted list are undefined, and moving a hole deletes.
    if (Object.keys(rows).length === rows.length) rows.splice(index, count)
  },
  ({ rows }, { index }) => touch(rows[index], 0),
  ({ carts }, { key, item }) => void carts.set(key, copy(item)),
  ({ carts }, { key, index, leaf }) => put(carts.get(key), index, leaf),
  ({ carts }) => carts.clear(),
  ({ carts }, { index }) => touch(carts, index),
  ({ carts }, { key }) => void carts.delete(key),
  ({ carts }, { index, count, leaf }) => void carts.set(Array(index).fill(count), leaf),
  ({ carts }, { index, item }) => void carts.set([...carts.keys()].at(index), copy(item)),
  ({ carts }, { index, count, leaf }) => put(carts.get([...carts.keys()].at(index)), count, leaf),
  ({ carts }, { index }) => void carts.delete([...carts.keys()].at(index)),
  ({ seen }, { leaf }) => void seen.add(leaf),
  ({ seen }, { leaf }) => void seen.delete(leaf),
  ({ seen }) => seen.clear(),
  ({ seen }, { index }) => touch(seen, index),
  (shop, { index }) => touch(shop, index),
  (shop, { key, item }) => {
    shop.items = { [key]: copy(item) }
  },
]

/** Calls, each with its actions. A run uses only a few neighbouring actions, so that they often meet in one place. */
export const callsOn = (odd = ODD) =>
  fc.nat(work.length - 1).chain((first) => {
    const action = fc.constantFrom(...[...work, ...work].slice(first, first + 8))
    return fc.array(fc.array(fc.tuple(action, stepOf(odd)), { maxLength: 6 }), { maxLength: 5 })
  })
