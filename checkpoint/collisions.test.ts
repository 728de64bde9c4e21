import { expect, test } from 'vitest'
import { readPlain } from './cbor-reader.ts'
import { writePlain } from './cbor-writer.ts'
import { collide, MAX_HASHED_LENGTH, wouldCrowd } from './collisions.ts'
import { decodeArguments, decodeUser, encode } from './records/codec.ts'
import { KEYS, PIECES, patched } from './records/patches.ts'
import { colliding } from './test-support/colliding.ts'

const series = <Key>(length: number, keyOf: (n: number) => Key): Key[] =>
  Array.from({ length }, (_, n) => keyOf(n))

/** The fastest of many short runs, which load on the machine does not change. */
const fillMs = (keys: readonly unknown[]): number =>
  Math.min(
    ...series(30, () => {
      const since = performance.now()
      return new Set(keys).size && performance.now() - since
    }),
  )

test.each<[string, (n: number) => number | bigint]>([
  ['small integers', (n) => n],
  ['negative integers', (n) => -n],
  ['large integers', (n) => 2 ** 31 + n],
  ['fractions', (n) => n + 0.5],
  ['BigInts', (n) => BigInt(-n)],
])('%s that collide here also do so in the engine', (_, keyOf) => {
  const [chosen, usual] = [colliding(1024, keyOf), series(1024, keyOf)]
  expect([collide(chosen), collide(usual)]).toEqual([true, false])
  expect(fillMs(chosen)).toBeGreaterThan(3 * fillMs(usual))
})

test('BigInts with the same low bits collide, and so do long texts of one length, and repeated numbers', () => {
  expect(collide(series(200, (n) => BigInt(n) << 64n))).toBe(true)
  expect(collide(series(200, (n) => `${n}`.padStart(MAX_HASHED_LENGTH + 1)))).toBe(true)
  expect(collide(series(200, () => 7))).toBe(true)
})

test('regular series do not collide', () => {
  for (const step of [0.1, 1000, 86_400_000, ...series(24, (n) => 4 ** n)])
    expect(collide(series(5000, (n) => n * step))).toBe(false)
})

test('messages and arguments with such keys are refused, but a stored value is read', () => {
  const keys = colliding(256)
  const objects = series(200, (n) => ({ [`${n}`.padEnd(MAX_HASHED_LENGTH + 1)]: n }))
  for (const value of [new Set(keys), new Map(keys.map((key) => [key, 'x'])), objects]) {
    expect(() => readPlain(writePlain(value))).toThrow('collide')
    expect(() => decodeArguments(encode(value), undefined)).toThrow('collide')
    expect(decodeUser(encode(value), undefined)).toEqual(value)
  }
  const usual = new Map(series(1000, (n) => [n, 7]))
  expect(decodeArguments(encode(usual), undefined)).toEqual(usual)
})

test('a state refuses them one by one, too, but not a key that comes and goes', () => {
  const stored = new Set<unknown>(series(300, String))
  for (let n = 0; n < 1000; n++) expect(wouldCrowd(stored, [5])).toBe(false)
  for (const key of colliding(1024)) if (!wouldCrowd(stored, [key])) stored.add(key)
  expect(stored.size).toBe(332)
})

test('a patch cannot have one member rebuilt again and again', () => {
  const turn = [PIECES, [1, 2, 0, 1]]
  expect(() => patched({ a: [1, 2] }, [KEYS, [], 'a', turn, 'a', turn])).toThrow('does not fit')
})
