// Read sets against the dumb way: running every method again after every change.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import { decodePatch } from '../../../checkpoint/records/large-value.ts'
import { StateCopies } from '../../../checkpoint/records/state-copies.ts'
import { snapshot } from '../../api/snapshot.ts'
import { Draft } from './draft.ts'
import { lasting } from './draft-part.ts'
import { Footprint, type FootprintNode, overlap } from './footprint.ts'

type Members = Record<string, unknown>
type Act<Container> = (container: Container, n: number, value: unknown) => unknown
interface Acts {
  readonly list: readonly Act<unknown[]>[]
  readonly map: readonly Act<Map<unknown, unknown>>[]
  readonly set: readonly Act<Set<unknown>>[]
  readonly record: readonly Act<Members>[]
}

const NAMES = ['a', 'b', '0', 'long'.repeat(30)]
const name = (n: number): string => NAMES[n]!
const key = (n: number): unknown => ['a', 0, true, { id: 1 }][n]
const TEXT = 'text'.repeat(10)

const READS: Acts = {
  list: [
    (list, n) => list[n],
    (list, n) => list.at(-n),
    (list, n) => n in list,
    (list, n) => list.includes(n),
    (list, n) => list.slice(n),
    (list) => list.length,
    (list) => list.find((item) => typeof item === 'object'),
    (list) => list.map((item) => (item as Members | undefined)?.['a']),
    (list) => Reflect.ownKeys(list),
    (list) => [...list],
    (list) => list.push(1) && [snapshot(list), list.pop()],
  ],
  map: [
    (map, n) => map.get(key(n)),
    (map, n) => map.has(key(n)),
    (map, n) => [...map.keys()][n],
    (map) => map.values().next().value,
    (map) => map.size,
  ],
  set: [
    (set, n) => set.has(key(n)),
    (set, n) => [...set][n],
    (set) => set.size,
    (set) => Reflect.get(set, 'union').call(set, new Set()),
  ],
  record: [
    (record, n) => record[name(n)],
    (record, n) => name(n) in record,
    (record, n) => Object.getOwnPropertyDescriptor(record, name(n))?.value,
    (record, n) => Object.values(record)[n],
    (record) => Reflect.ownKeys(record),
    (record) => snapshot(record),
  ],
}

const WRITES: Acts = {
  list: [
    (list, n, value) => Reflect.set(list, n, value),
    (list, _, value) => Reflect.set(list, Math.max(0, list.length - 1), value),
    (list, _, value) => list.push(value),
    (list, n, value) => list.splice(n, 0, value),
    (list, n) => Reflect.set(list, 'length', n),
    (list, n) => delete list[n],
    (list) => list.shift(),
    (list) => list.reverse(),
  ],
  map: [
    (map, n, value) => map.set(key(n), value),
    (map, n, value) => map.delete(key(n)) && map.set(key(n), value),
    (map, n) => map.delete([...map.keys()][n]),
    (map) => map.clear(),
  ],
  set: [(set, n) => set.add(key(n)), (set, n) => set.delete([...set][n])],
  record: [(record, n, value) => Reflect.set(record, name(n), value), (record, n) => delete record[name(n)]],
}

const isContainer = (at: unknown): at is object =>
  typeof at === 'object' && at !== null && !(at instanceof Date || at instanceof Uint8Array)

function act(acts: Acts, at: unknown, [which, n]: readonly [number, number], value?: unknown): unknown {
  if (!isContainer(at)) return at
  const all =
    acts[Array.isArray(at) ? 'list' : at instanceof Map ? 'map' : at instanceof Set ? 'set' : 'record']
  return all[which % all.length]!(at as never, n, value)
}

function below(at: object, n: number): object {
  const members = at instanceof Map || at instanceof Set ? [...at.keys(), ...at.values()] : Object.values(at)
  const containers = members.filter(isContainer)
  return containers.at(-n % containers.length) ?? at
}

const copyOf = (value: unknown) => decodeUser(encode(value), undefined) as object
const small = fc.nat(3)
const few = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 3 })
const leaf = fc.constantFrom<unknown>(
  0,
  1,
  undefined,
  TEXT,
  `${TEXT}!`,
  new Date(1),
  new Uint8Array(40),
  new Uint8Array(41),
)
const around = (inner: fc.Arbitrary<unknown>): fc.Arbitrary<unknown> =>
  fc.oneof(
    few(inner),
    few(fc.tuple(small.map(name), inner)).map(Object.fromEntries),
    few(fc.tuple(small.map(key), inner)).map((entries) => new Map(entries)),
    few(small.map(key)).map((keys) => new Set(keys)),
  )
const long = fc.constant(Array.from({ length: 40 }, () => ({ a: 0, b: 0 })))
const value = fc.oneof(leaf, leaf, around(leaf), around(around(leaf)), long)
const step = fc.tuple(fc.nat(1000), small)

function read(copies: StateCopies, method: (state: never) => unknown, reads?: Footprint): string {
  const draft = new Draft(copies.newest, reads)
  const result = Buffer.from(encode(lasting(method(draft.state as never)))).toString('hex')
  draft.finish()
  return result
}

function write(copies: StateCopies, method: (state: never) => unknown, changes: Footprint): void {
  const draft = new Draft(copies.newest)
  method(draft.state as never)
  const patch = draft.finish()
  if (patch === undefined) return
  changes.addPatch(copies.newest.state, decodePatch(patch, undefined)!)
  copies.apply(patch, undefined, 0)
}

/** One that has used up so many places for something else. */
function crowded(places: number, by: string): Footprint {
  const footprint = new Footprint()
  void footprint.state
  for (let n = 0, at = footprint.root; n < places; n++) at = footprint.at(at, by)
  return footprint
}

test('[footprint-only-widens]: a result stays the same until a change overlaps what was read', async () => {
  const methods = fc.array(few(step), { minLength: 30, maxLength: 30 })
  const places = fc.constantFrom(0, 0, 0, 398, 498)
  const seen = { skipped: 0, changed: 0 }
  const writes = few(fc.tuple(few(small), step, value))
  const property = fc.property(
    around(value),
    methods,
    writes,
    places,
    places,
    (first, all, calls, ofReads, ofChanges) => {
      const copies = new StateCopies(copyOf(first))
      const runs = all.map((steps) => {
        const method = (state: unknown) => steps.reduce((at, each) => act(READS, at, each), state)
        const reads = crowded(ofReads, 'read')
        return { method, reads, result: read(copies, method, reads) }
      })
      const changes = crowded(ofChanges, 'changed')
      for (const [path, how, given] of calls) {
        write(copies, (state: object) => act(WRITES, path.reduce(below, state), how, copyOf(given)), changes)
        for (const { method, reads, result } of runs) {
          const isSkipped = !overlap(reads.root, changes.root)
          const hasChanged = read(copies, method) !== result
          if (isSkipped && hasChanged) return false
          seen.skipped += Number(isSkipped)
          seen.changed += Number(hasChanged)
        }
      }
      return true
    },
  )
  await fc.assert(property, { numRuns: 500, seed: 1 })
  expect(Math.min(seen.skipped, seen.changed)).toBeGreaterThan(2000)
})

test('a read set stays small, however much is read', () => {
  const tree = (depth: number): unknown => depth && Array.from({ length: 5 }, () => tree(depth - 1))
  const sizeOf = (place: FootprintNode | undefined): number =>
    place
      ? [place.others, ...(place.members?.values() ?? [])].reduce((sum, each) => sum + sizeOf(each), 1)
      : 0
  const reads = new Footprint()
  read(new StateCopies({ tree: tree(6) }), JSON.stringify, reads)
  expect(sizeOf(reads.root)).toBeLessThanOrEqual(501)
})
