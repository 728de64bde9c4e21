// Random programs that read and change a state in all possible ways. Each runs on a draft and on plain JavaScript.

import { inspect, types } from 'node:util'
import * as fc from 'fast-check'
import { typeOf } from '../../../../checkpoint/realms.ts'
import { decodeUser, encodeUser } from '../../../../checkpoint/records/codec.ts'
import { StateCopies } from '../../../../checkpoint/records/state-copies.ts'
import { Draft } from '../draft.ts'

export type Box = Record<string, unknown>

export const copy = <T>(value: T): T => decodeUser(encodeUser(value, 'value'), undefined) as T

/** Unlike `toEqual`, it shows holes and the order of keys. */
export const exactly = (value: unknown): string =>
  inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null, breakLength: Infinity })
    // V8 remembers which function made an object, but no program can see that.
    .replaceAll('[Plain: null prototype]', '[Object: null prototype]')

/** Runs a method on a copy of the state. Returns its record, and the state that a replay of that gives. */
export function recorded<State extends object>(state: State, method: (state: State) => unknown) {
  const copies = new StateCopies(copy(state))
  const draft = new Draft(copies.newest)
  method(draft.state as State)
  const record = draft.finish()
  if (record !== undefined) copies.apply(record, undefined, 0)
  return { record, state: copies.newest.state as State }
}

const TEXT = 'A text that is long enough to be worth keeping 😀 in part. '
const key = fc.constantFrom('a', 'b', 'c', 'length', '7', '0', '', '\ud83d', 'toString')
const leaf = fc.oneof(
  fc.nat(3),
  fc.constantFrom(-0, undefined, null, 'x', '\ude00', 2n ** 70n, Number.NaN, TEXT),
)

export const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    leaf,
    fc.dictionary(key, tie('value'), { maxKeys: 3 }),
    fc.array(tie('value'), { maxLength: 4 }),
    fc.sparseArray(tie('value'), { maxNumElements: 2, maxLength: 4 }),
    fc.nat(60).map((length) => Array.from({ length }, (_, id) => (length % 2 ? { id } : id % 7))),
    fc
      .array(fc.tuple(fc.oneof(key, leaf, tie('value')), tie('value')), { maxLength: 3 })
      .map((all) => new Map(all)),
    fc.array(tie('value'), { maxLength: 3 }).map((all) => new Set(all)),
    fc.nat(2).map((time) => new Date(time)),
    fc.constantFrom(2, 40).chain((n) => fc.constantFrom(Buffer.alloc(n), new Float32Array(n))),
  ),
}))

export const state = fc.record({ a: value, b: value, c: value }, { noNullPrototype: true })

export const step = fc.record({
  on: fc.nat(),
  does: fc.nat(),
  other: fc.nat(),
  key,
  i: fc.integer({ min: -3, max: 8 }),
  n: fc.nat(3),
  value,
})
export type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never
export const program = fc.array(step, { maxLength: 25, size: 'max' })

/** `made` is a new value, `known` one that the program has had before. */
type Given = Pick<Step, 'key' | 'i' | 'n'> & { readonly made: unknown; readonly known: unknown }
type Action<On> = (on: On, given: Given) => unknown

/** Gives true for all but each third call. */
const mostly = (n: number) => (_: unknown, at: number) => at % 3 !== n
const rank = (item: unknown): number =>
  Number(typeof item === 'number' ? item : (item as Box)?.['id']) % 5 || 0
const nth = <Item>(items: Iterable<Item>, i: number): Item | undefined => [...items].at(i % 3)

/** Reads a member, and puts something that is made from it in its place. */
const remade = (old: unknown, { i, n, made }: Given): unknown => {
  if (typeof old === 'string') return n === 0 ? old + TEXT : `${old.slice(0, -10 * n)}!${old.slice(i)}`
  if (Array.isArray(old))
    return [[...old.slice(n), made], old.filter(mostly(n)), [made, ...old], old.toReversed()][n]
  if (old instanceof Map) return new Map([...old].slice(n % 2)).set(i, made)
  if (old instanceof Set) return new Set([made, ...old].slice(n))
  return typeof old === 'object' && old !== null && typeOf(old) === Object ? { ...old, [n]: made } : old
}

const ON_RECORDS: readonly Action<Box>[] = [
  (on, { key }) => (Object.hasOwn(on, key) ? on[key] : undefined),
  (on, { i }) => nth(Object.values(on), i),
  (on, { i }) => nth(Object.values(on), i),
  (on, { key, made }) => Object.assign(on, { [key]: made }),
  (on, { key, known }) => Object.assign(on, { [key]: known }),
  (on, { key }) => delete on[key],
  (on, { key }) => [key in on, Object.keys(on), on instanceof Object],
  (on, given) => {
    const key = nth(Object.keys(on), given.i)
    if (key !== undefined) on[key] = remade(on[key], given)
  },
  (on, { i }) => {
    const [key, member] = nth(Object.entries(on), i) ?? []
    return key !== undefined && delete on[key] && Object.assign(on, { [key]: member })
  },
]

const ON_LISTS: readonly Action<unknown[]>[] = [
  (on, { i }) => on.at(i),
  (on, { made }) => on.push(made),
  (on, { made, known }) => on.push(known, made),
  (on, { made }) => on.unshift(made),
  (on) => on.pop(),
  (on) => on.shift(),
  (on, { i, n }) => on.splice(i, n),
  (on, { i, n, made }) => on.splice(i, n, made, i),
  (on, { i }) => on.splice(i),
  (on, { i, n }) => Array.prototype.splice.call(on, i, n),
  (on, { i, made }) => Object.assign(on, { [Math.abs(i)]: made }),
  (on, { i, known }) => Object.assign(on, { [Math.abs(i)]: known }),
  (on, given) => Object.assign(on, { [given.n]: remade(on[given.n], given) }),
  (on, { i }) => Object.assign(on, { length: Math.max(0, on.length + i - 3) }),
  (on, { n }) => delete on[n],
  (on) => on.sort((a, b) => rank(a) - rank(b)),
  (on) => on.reverse(),
  (on, { i, n }) => on.copyWithin(n, i),
  (on, { i, n }) => on.fill(n, i),
  (on, { known }) => [on.includes(known), on.indexOf(known), on.lastIndexOf(known), Object.keys(on)],
  (on, { known }) => on.filter((item) => item !== known),
  (on, { known }) => on.find((item) => item !== known),
  (on, { known }) => [on.findIndex((item) => item !== known), on.some((item) => !item), on.every(Boolean)],
  (on, { n }) => [on.includes(n), on.indexOf(n), on.reduce<number>((sum, item) => sum + rank(item), n)],
  (on, { i }) => [on.map((_, at) => at), on.slice(i), on.concat(on), [...on.entries()]],
  (on, { known }) => on.findLast((item) => item !== known),
  (on, { known }) => [
    on.findLastIndex((item) => item !== known),
    on.flatMap((item, at) => (at % 2 ? item : [at])),
  ],
  (on) => on.some(() => true) && [on.reduce((_, item) => item), on.reduceRight((_, item) => item)],
  (on, { i, n }) => on.slice(n - 2, i),
  (on) => on.toSorted((a, b) => rank(a) - rank(b)),
  (on, { i, n, made }) => on.toSpliced(i, n, made),
  (on, { n, made }) => (n < on.length ? on.with(n, made) : on.toReversed()),
  (on, { n }) => on.values().drop(n).toArray(),
  (on, { n }) => on.forEach((_, at, all) => void (at % 4 === n && all.splice(at, 1))),
  (on, { n }) => Array.from({ length: 40 }, (_, at) => on.splice(at * n, at % 2, at).length),
]

type Either = Map<unknown, unknown> & Set<unknown>
const put = (on: Either, key: unknown, member: unknown) =>
  on instanceof Map ? on.set(key, member) : (on as Either).add(key)

const ON_COLLECTIONS: readonly Action<Either>[] = [
  (on, { i }) => nth(on.values(), i),
  (on, { i }) => nth(on.keys(), i),
  (on, { key, made }) => put(on, key, made),
  (on, { known, made }) => put(on, known, made),
  (on, { known, made }) => put(on, made, known),
  (on, { i, made }) => put(on, nth(on.keys(), i), made),
  (on, { key, known }) => [on.has(key), on.has(known), on.size, on.get?.(known)],
  (on, { i, n }) => [on.values().take(n).toArray().length, on.get?.(nth(on.keys(), i))],
  (on, { i }) => on.get?.(nth(on.keys(), i)),
  (on, { key }) => on.delete(key),
  (on, { known }) => on.delete(known),
  (on, { i }) => on.delete(nth(on.keys(), i)),
  (on) => on.clear(),
  (on, given) => {
    const [key, member] = nth(on.entries(), given.i) ?? []
    return (given.n > 1 || on.delete(key)) && put(on, key, remade(member, given))
  },
  (on, { n }) => {
    const visited: unknown[] = []
    on.forEach((member, key) => {
      if (visited.push(key) <= n) on.delete(nth(on.keys(), n)) && put(on, key, member)
    })
    return visited
  },
]

function actionsOn(on: object): readonly Action<never>[] {
  if (Array.isArray(on)) return ON_LISTS
  if (types.isMap(on) || types.isSet(on)) return ON_COLLECTIONS
  if (types.isDate(on)) return [(date: Date, { n }) => date.setTime(n)]
  return types.isTypedArray(on)
    ? [(bytes: Uint8Array, { i, n }) => bytes.set([n], (i + 3) % bytes.length)]
    : ON_RECORDS
}

/** Runs the steps, and tells what each has returned. Objects that the program knows are told by their numbers. */
export function run(owner: { state: unknown }, steps: readonly Step[]): readonly string[] {
  const known = [owner.state as object]
  const told = (result: unknown): unknown => {
    if (typeof result !== 'object' || result === null) return result
    if (known.includes(result)) return `#${known.indexOf(result)}`
    known.push(result)
    return Array.isArray(result)
      ? [...result.entries()].map(([at, item]) => (at in result ? told(item) : 'hole'))
      : 'new'
  }
  return steps.map(({ on, does, other, value, ...rest }) => {
    // Mostly one of the last, so that steps meet in one place.
    const target = known[known.length - 1 - (on % Math.min(known.length, on % 2 ? 3 : Infinity))]!
    const given = { ...rest, made: copy(value), known: known[other % known.length] }
    if (does % 100 === 99) owner.state = remade(owner.state, given)
    const actions = actionsOn(target)
    return exactly(told(actions[does % actions.length]!(target as never, given)))
  })
}
