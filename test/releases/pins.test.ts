// Fixed bytes: the present code writes and reads what the releases before it did. pins/pins.txt has the samples, and says how
// to add one. The other files in pins/ connect its formats to the product.

import { hash } from 'node:crypto'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WrongShape } from '../../checkpoint/shapes.ts'
import { FILES } from './pins/files.ts'
import type { Format, Formats } from './pins/format.ts'
import { HASHES } from './pins/hashes.ts'
import { notationOf, type Pin, readPins } from './pins/lines.ts'
import { MESSAGES } from './pins/messages.ts'
import { POOLS } from './pins/pools.ts'
import { RECORD_FORMATS } from './pins/records.ts'

/** For each release, how many lines there were, and their digest. A release adds its own, and changes none. */
const RELEASED = [
  { release: '0.6', lines: 802, digest: 'WKUBaMxJs3RQ7f4jDK5jrWG7nrShNd39U83DFcWlEIY' },
  { release: '0.7', lines: 896, digest: 'g8DaEuwRcFb41pZEFfsO5IgxcLH5rFSk9b5MRMVIjL4' },
]

const FORMATS: Formats = { ...MESSAGES, ...RECORD_FORMATS, ...FILES, ...HASHES, ...POOLS }
const PINS = readPins()
const pinsOf = (name: string): readonly Pin[] => PINS.filter(({ format }) => format === name)
const placeOf = ({ lineNumber }: Pin): string => `pins.txt:${lineNumber}`

/** Whether bytes are in a Buffer is up to the code that makes them. */
function withBuffers(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value)
  if (Array.isArray(value)) return value.map(withBuffers)
  if (value?.constructor !== Object) return value
  return Object.fromEntries(
    Object.entries(value as object).map(([name, field]) => [name, withBuffers(field)]),
  )
}

/** Each field and item at any depth, as its container and its key. */
function* fieldsIn(value: unknown): Generator<readonly [Record<string, unknown>, string]> {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return
  for (const [key, field] of Object.entries(value)) {
    yield [value as Record<string, unknown>, key]
    yield* fieldsIn(field)
  }
}

const namesAndValuesIn = (value: unknown): unknown[] => [
  value,
  ...fieldsIn(value).flatMap(([container, key]) => [key, container[key]]),
]

/** The lists of kinds that the readers know, each with the kinds that some line has. A reader that refuses a field shows its list. */
function kindsOfReaders(): Map<string, { readonly all: readonly unknown[]; readonly pinned: Set<unknown> }> {
  const refusals = vi.spyOn(WrongShape.prototype, 'within')
  onTestFinished(() => refusals.mockRestore())
  const lists: ReturnType<typeof kindsOfReaders> = new Map()
  for (const pin of PINS) {
    const { shape } = FORMATS[pin.format]!
    const value = pin.value()
    for (const [container, key] of shape ? fieldsIn(value) : []) {
      const kind = container[key]
      if (typeof kind === 'object' && kind !== null) continue
      container[key] = 'no kind'
      refusals.mockClear()
      try {
        shape!(value)
      } catch {} // Some readers throw, and others return undefined.
      container[key] = kind
      const all = (refusals.mock.contexts[0] as WrongShape | undefined)?.choices
      if (all === undefined) continue
      const list = lists.get(all.join()) ?? { all, pinned: new Set() }
      lists.set(all.join(), { all, pinned: list.pinned.add(kind) })
    }
  }
  return lists
}

describe.each(Object.entries<Format>(FORMATS))('%s', (name, format) => {
  test('is written as before', async () => {
    expect(pinsOf(name)).not.toEqual([])
    for (const pin of pinsOf(name)) {
      const written = await format.write(pin.value(), pin.version)
      if (pin.result() === undefined)
        expect
          .soft(pin.result(), `${placeOf(pin)} has no result yet. Append: | ${notationOf(written)}`)
          .toBeDefined()
      else expect.soft(withBuffers(written), placeOf(pin)).toEqual(withBuffers(pin.result()))
    }
  })

  if (format.read)
    test('is read as before', async () => {
      for (const pin of pinsOf(name).filter((each) => each.result() !== undefined)) {
        const read = await format.read!(pin.result())
        if (format.isExact) expect.soft(read, placeOf(pin)).toStrictEqual(pin.value())
        else expect.soft(withBuffers(read), placeOf(pin)).toEqual(withBuffers(pin.value()))
      }
    })

  if (format.kinds)
    test('has a line for each kind in its table', () => {
      const { kinds = [], kindsIn = namesAndValuesIn } = format
      const pinned = new Set(pinsOf(name).flatMap((pin) => kindsIn(pin.value(), pin.result())))
      expect(
        kinds.filter((kind) => !pinned.has(kind)),
        'add lines for these to pins.txt',
      ).toEqual([])
    })
})

test('each kind that a reader accepts has a line', () => {
  const lists = [...kindsOfReaders().values()]
  expect(lists.length).toBeGreaterThan(30)
  const missing = lists.flatMap(({ all, pinned }) =>
    all.filter((kind) => !pinned.has(kind)).map((kind) => `"${kind}", beside "${[...pinned][0]}"`),
  )
  expect(missing, 'add lines for these to pins.txt').toEqual([])
})

test('each line has a format and a mesh version', () => {
  const wrong = PINS.filter(({ format, version }) => !(format in FORMATS && version >= 1))
  expect(wrong.map(placeOf)).toEqual([])
})

test.each(RELEASED)('the lines of $release are unchanged', ({ lines, digest }) => {
  const texts = PINS.slice(0, lines).map(({ text }) => text)
  expect(hash('sha256', texts.join('\n'), 'base64url'), 'add new lines at the end, and change none').toBe(
    digest,
  )
})
