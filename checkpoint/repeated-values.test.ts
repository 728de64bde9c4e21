import { randomBytes } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { writePlain } from './cbor-writer.ts'
import { partsOf } from './large-parts.ts'
import { encode } from './records/codec.ts'
import { MOST_FRAMES, type PutFrame, REMEMBERED_MS, ReceivedValues, SentValues } from './repeated-values.ts'
import { letGo, share, spend } from './shared-buffers.ts'

const LARGE = 100_000
const FEW_BYTES = 200

/** Both ends of a connection. Each frame must arrive as it was sent. */
class Connection {
  now = 0
  isFull = false
  /** The latest frame at the receiver. */
  arrived: Uint8Array = new Uint8Array()
  readonly #sent: SentValues
  readonly #received: ReceivedValues
  #written = 0

  constructor(mostBytes = 100 * LARGE) {
    this.#sent = new SentValues(mostBytes)
    this.#received = new ReceivedValues(mostBytes)
  }

  readonly #put: PutFrame = (pieces) => {
    if (this.isFull) return false
    const bytes = share(new Uint8Array(Buffer.concat(pieces)))
    for (const piece of pieces) letGo(piece)
    this.#written = bytes.length
    this.arrived = this.#received.read(bytes)!
    return true
  }

  /** Returns how many bytes were written. */
  send(frame: Uint8Array): number {
    if (!this.#sent.send([frame], this.now, this.#put)) return 0
    expect(Buffer.compare(this.arrived, frame)).toBe(0)
    return this.#written
  }

  pass(ms: number): void {
    this.now += ms
    this.#sent.expire(this.now, this.#put)
  }
}

const callWith = (value: unknown): Uint8Array => encode([value])

describe('a large value crosses once', () => {
  const values = {
    'a typed array': Float32Array.from({ length: LARGE }, Math.random),
    'a text': 'weights '.repeat(LARGE),
    'a list of numbers': Array.from({ length: LARGE }, Math.random),
    'a Map of objects': new Map(Array.from({ length: 10_000 }, (_, n) => [`${n}`, { n, tags: ['a'] }])),
  }

  test.for(Object.entries(values))('%s, whatever changes beside it', ([, value]) => {
    const connection = new Connection()
    expect(connection.send(encode([1, value]))).toBeGreaterThan(LARGE)
    expect(connection.send(encode([70_000, value, 'more']))).toBeLessThan(FEW_BYTES)
    expect(connection.send(encode([randomBytes(LARGE), value]))).toBeLessThan(LARGE + FEW_BYTES)
    expect(connection.send(writePlain({ args: encode([2, value]) }))).toBeLessThan(FEW_BYTES)
  })

  test('as a field, and several times in one frame', () => {
    const connection = new Connection()
    const weights = randomBytes(LARGE)
    const inputs = [1, 2, 3].map((step) => ({ step, weights }))
    expect(connection.send(callWith(inputs))).toBeLessThan(LARGE + FEW_BYTES)
    expect(connection.send(callWith({ rate: 0.1, weights }))).toBeLessThan(FEW_BYTES)
  })

  test('beside a changing value that looks alike', () => {
    const connection = new Connection()
    const zeros = new Uint8Array(LARGE)
    connection.send(encode([zeros]))
    for (let n = 1; n < 2 * MOST_FRAMES; n++)
      expect(connection.send(encode([zeros, zeros.with(-1, n)]))).toBeLessThan(LARGE + FEW_BYTES)
  })
})

test('[only-equal-bytes-are-repeats] a change of any one byte arrives', () => {
  const connection = new Connection()
  // The same frame each time, which its sender changes in place.
  const frame = callWith(new Uint8Array(LARGE))
  connection.send(frame)
  for (const at of [10, 11, 777, LARGE / 2, frame.length - 1]) {
    frame[at] = 1
    expect(connection.send(frame)).toBeGreaterThan(LARGE)
  }
})

test('[both-ends-remember-alike] through refused frames, pauses, freed buffers, and bytes that are no CBOR', async () => {
  const values = Array.from({ length: 12 }, (_, n) => randomBytes(60_000 + 5000 * (n % 4)))
  const step = fc.record({
    chosen: fc.array(fc.constantFrom(...values.keys()), { maxLength: 3 }),
    isEncoded: fc.boolean(),
    isFull: fc.boolean(),
    pauseMs: fc.constantFrom(0, 0, 0, REMEMBERED_MS / 2),
  })
  const property = fc.property(fc.array(step, { minLength: 30, maxLength: 60 }), async (steps) => {
    const connection = new Connection(5 * LARGE)
    for (const { chosen, isEncoded, isFull, pauseMs } of steps) {
      const parts = chosen.map((n) => values[n]!)
      const frame = share(isEncoded ? encode(parts) : Buffer.concat([Buffer.of(1), ...parts]))
      connection.isFull = isFull
      connection.send(frame)
      spend(frame)
      if (!isFull) spend(connection.arrived)
      connection.pass(pauseMs)
      await Promise.resolve()
    }
  })
  await fc.assert(property, { numRuns: 20 })
})

describe('[remembered-frames-are-bounded]', () => {
  /** Sends a call, which then ends at both ends. Returns a function that gives the bytes that the two ends still have of it. */
  function call(connection: Connection, value: Uint8Array): () => Promise<number> {
    const frame = share(callWith(value))
    connection.send(frame)
    const { arrived } = connection
    spend(frame)
    spend(arrived)
    return async () => {
      await Promise.resolve()
      return frame.length + arrived.length
    }
  }

  test.for([
    ['their number', 100 * LARGE, MOST_FRAMES],
    ['their bytes', 3.5 * LARGE, 3],
  ] as const)('by %s', async ([, mostBytes, most]) => {
    const connection = new Connection(mostBytes)
    const calls = Array.from({ length: 12 }, () => call(connection, randomBytes(LARGE)))
    const left = await Promise.all(calls.map((leftOf) => leftOf()))
    expect(left.map((bytes) => bytes > 0)).toEqual(calls.map((_, n) => n >= calls.length - most))
    expect(left.at(-1)).toBeGreaterThan(2 * LARGE)
  })

  test('by time, also while other frames come', async () => {
    const connection = new Connection()
    const value = randomBytes(LARGE)
    const first = call(connection, value)
    connection.pass(REMEMBERED_MS - 1)
    const second = call(connection, randomBytes(LARGE))
    expect(await first()).toBeGreaterThan(2 * LARGE)
    connection.pass(1)
    expect(await first()).toBe(0)
    connection.pass(REMEMBERED_MS)
    expect(await second()).toBe(0)
    expect(connection.send(callWith(value))).toBeGreaterThan(LARGE)
  })

  test('a repeated value keeps only its latest frame', async () => {
    const connection = new Connection()
    const value = randomBytes(LARGE)
    const first = call(connection, value)
    call(connection, value)
    expect(await first()).toBe(0)
  })
})

describe('bytes that no sender writes are refused', () => {
  function frameOf(head: unknown, bytes = 0): Uint8Array {
    const fields = writePlain(head)
    return Buffer.concat([Buffer.of(0, 0, 0, fields.length), fields, Buffer.alloc(bytes)])
  }

  // biome-ignore format: a table
  test.for([
    ['no head', Buffer.of(0, 0)],
    ['a head of another shape', frameOf({})],
    ['an unknown frame', frameOf([[], [[7, 0, 10]]])],
    ['a range beyond its frame', frameOf([[], [[1, 595, 10]]])],
    ['bytes of this frame that are not written yet', frameOf([[], [[0, 0, 5], [2, 0, 10]]], 5)],
    ['too few bytes', frameOf([[], [[0, 0, 10]]], 9)],
    ['too many bytes', frameOf([[], [[0, 0, 10]]], 11)],
    ['a frame above the limit', frameOf([[], [[1, 0, 600], [1, 0, 600]]])],
    ['more to remember than the limit', frameOf([[1, 2], [[1, 0, 600]]])],
  ] as const)('%s', ([, frame]) => {
    const received = new ReceivedValues(1000)
    expect(received.read(frameOf([[1], [[0, 0, 600]]], 600))).toHaveLength(600)
    expect(received.read(frame)).toBeUndefined()
  })
})

test('the parts of any bytes are those bytes', async () => {
  const starts = fc.uint8Array({ maxLength: 12 })
  const property = fc.property(starts, fc.constantFrom(0, 0x41, 0x81, 0x9a, 0xc1), (start, rest) => {
    const bytes = Buffer.concat([start, Buffer.alloc(LARGE, rest)])
    expect(Buffer.concat(partsOf(bytes)).equals(bytes)).toBe(true)
  })
  await fc.assert(property)
})
