import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { parseActorKey } from '../../mesh/ids.ts'
import { CallTable } from './call-table.ts'
import { encode } from './codec.ts'
import { decodeLarge, encodeLarge } from './large-snapshot.ts'
import { Builder, encodePieces, weigh } from './pieces.ts'
import { cut } from './records.ts'
import { Reference } from './reference.ts'
import { FORMATS, formatOf, ropeOf } from './rope.ts'
import { atOnce, inSlices } from './slices.ts'

const leaf = fc.oneof(
  fc.string(),
  fc.integer(),
  fc.boolean(),
  fc.constantFrom(null, undefined),
  fc.bigInt(),
  fc.date({ noInvalidDate: true, min: new Date(0), max: new Date(4e12) }),
  fc.uint8Array({ maxLength: 200 }),
  fc.uint8Array({ maxLength: 200 }).map((bytes) => Buffer.from(bytes)),
  fc
    .float64Array({ noNaN: true, maxLength: 40 })
    .filter((array) => !array.some((item) => Object.is(item, -0))),
  fc.int16Array({ maxLength: 90 }),
)
const key = fc.string().filter((text) => text !== '__proto__')
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    leaf,
    fc.array(tie('value'), { maxLength: 12 }),
    fc.dictionary(key, tie('value'), { maxKeys: 12 }),
    fc
      .array(fc.tuple(fc.oneof(fc.string(), fc.integer(), fc.constant(undefined)), tie('value')), {
        maxLength: 9,
      })
      .map((entries) => new Map(entries)),
    fc.array(tie('value'), { maxLength: 9 }).map((items) => new Set(items)),
  ),
}))
const calls = new CallTable().toData()

const HEAD = { actor: parseActorKey('T/a'), incarnation: 1, epoch: 1, sequence: 1, kind: 'snapshot' } as const

describe('large snapshots', () => {
  test('a value that was split into pieces and parts comes back unchanged', async () => {
    await fc.assert(
      fc.property(
        value,
        fc.integer({ min: 1, max: 300 }),
        fc.integer({ min: 1, max: 99 }),
        (state, piece, part) => {
          const whole = {
            state: { state },
            calls,
            taskQueue: undefined,
            unrecorded: undefined,
            version: 3,
            fields: ['state'],
            init: Uint8Array.of(7),
            keys: [['name', 9, 0, [[0, 'digest', Uint8Array.of(1), false, 2, 0]]]] as const,
          }
          const body = atOnce(encodeLarge(whole, piece, part))
          const parts = cut({ head: HEAD, body }, part).map(({ bytes }) => bytes)
          expect(formatOf(body)).toBe(FORMATS.snapshot)
          expect(atOnce(decodeLarge(ropeOf(parts), undefined))).toStrictEqual(whole)
        },
      ),
    )
  })

  test('references can be in pieces', () => {
    const state = {
      all: Array.from(
        { length: 9 },
        (_, n) => new Reference({ type: 'T', name: `${n}`, init: new Uint8Array() }),
      ),
    }
    const whole = { state, calls, taskQueue: undefined, unrecorded: undefined, version: 3 }
    const back = atOnce(decodeLarge(atOnce(encodeLarge(whole, 10)), ({ name }) => name))
    expect(back.state).toEqual({ all: ['0', '1', '2', '3', '4', '5', '6', '7', '8'] })
  })

  test('no encoded piece is much larger than requested, however large the value is, and a large array is not copied', () => {
    const note = 'x'.repeat(300)
    const state = {
      map: new Map(Array.from({ length: 2000 }, (_, n) => [`k${n}`, { n, note }])),
      nested: { deep: { bytes: new Float64Array(50_000), list: Array.from({ length: 3000 }, () => note) } },
    }
    const pieces = [...encodePieces(state, 10_000)]
    expect(Math.max(...pieces.map(({ bytes, isView }) => (isView ? 0 : bytes.length)))).toBeLessThan(12_000)
    expect(pieces.find(({ isView }) => isView)?.bytes.buffer).toBe(state.nested.deep.bytes.buffer)
    expect(pieces.length).toBeGreaterThan(150)
    const builder = new Builder(undefined)
    for (const { bytes } of pieces) builder.add(bytes)
    expect(builder.value).toStrictEqual(state)
  })

  test('weighing a value stops at the given limit', () => {
    let looked = 0
    const items = Array.from({ length: 1000 }, () => ({
      get a() {
        looked++
        return 1
      },
    }))
    expect(weigh(items, 500)).toBeGreaterThan(500)
    expect(looked).toBeLessThan(30)
  })

  test.each([['__proto__'], [['__proto__']]])('pieces cannot give an object the key %j', (key) => {
    const [ITEMS, OPEN] = [0, 1]
    const builder = new Builder(undefined)
    builder.add(encode([OPEN, 'object']))
    expect(() => builder.add(encode([ITEMS, [key, { polluted: 1 }]]))).toThrow(
      'a key that no object may have',
    )
  })

  test('an incomplete snapshot is an error, and an unwanted one is abandoned', async () => {
    const whole = {
      state: { a: 'x'.repeat(100) },
      calls,
      taskQueue: undefined,
      unrecorded: undefined,
      version: 3,
    }
    const parts = atOnce(encodeLarge(whole, 10, 20)).leaves
    for (let count = 1; count < parts.length; count++)
      expect(() => atOnce(decodeLarge(ropeOf(parts.slice(0, count)), undefined))).toThrow()
    let pauses = 0
    const pause = async (): Promise<void> => void pauses++
    expect(await inSlices(encodeLarge(whole, 10, 20), pause, () => pauses < 2)).toBe(undefined)
    expect(pauses).toBe(2)
  })
})
