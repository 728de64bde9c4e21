// Changes an input by chance. Nearly all inputs are CBOR, and a changed byte rarely leaves valid CBOR. So most changes
// replace, add, repeat or remove whole items, also in the CBOR that lies in a byte string of another.

import { Encoder } from 'cbor-x'
import { encode } from '../../checkpoint/records/codec.ts'

export const MOST_BYTES = 64 * 1024

export const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

/** The head of an item of CBOR: its major type, and its value or length. */
export function head(major: number, count: number): Buffer {
  if (count < 24) return Buffer.of((major << 5) | count)
  const power = count < 0x100 ? 0 : count < 0x10000 ? 1 : 2
  const bytes = Buffer.alloc(1 + (1 << power), (major << 5) | (24 + power))
  bytes.writeUIntBE(count >>> 0, 1, 1 << power)
  return bytes
}

const NAMES = [
  '__proto__',
  'constructor',
  'prototype',
  'toString',
  'valueOf',
  'length',
  'byteLength',
  'buffer',
]
const plain = new Encoder({ useRecords: false })
/** Values that decoders tend to forget, as users' values and as plain data. */
const ODD: readonly Buffer[] = [
  ...[undefined, null, true, false, '', '/', '\ud800', ...NAMES],
  ...[
    0,
    1,
    -1,
    0.5,
    255,
    65_536,
    2 ** 24,
    2 ** 31,
    2 ** 32 - 1,
    2 ** 53 - 1,
    2 ** 53,
    1e300,
    Number.NaN,
    2n ** 70n,
  ],
  ...[
    [],
    [[]],
    {},
    new Map(),
    new Set(),
    new Date(0),
    new Uint8Array(),
    new Float64Array(1),
    new Array(10_000),
  ],
  ...[
    { toString: 1, valueOf: 1 },
    { length: 2 ** 24 },
    { byteLength: 2 ** 24 },
    { buffer: 2 ** 24, byteOffset: 0 },
  ],
].flatMap((value) => [Buffer.from(encode(value)), Buffer.from(plain.encode(value))])
/** What may stand before any item: tags, a list of it alone, and an object with it. */
const WRAPPERS = [
  ...[0, 1, 2, 3, 4, 27, 28, 29, 64, 65, 68, 86, 258, 259, 43_121, 43_122, 0xdfff, 0xe000].map((tag) =>
    head(6, tag),
  ),
  hex('81'),
  hex('a1 61 61'),
]
const ODD_BYTES = ['00', '7f', '80', 'ff', 'ffff', '00000000', '7fffffff', 'ffffffff', '0a', '2f', '3a'].map(
  hex,
)

interface Item {
  readonly major: number
  /** Its value, length or tag. */
  readonly count: number
  readonly start: number
  /** The end of its head. */
  readonly body: number
  end: number
  readonly children: Item[]
}

/** All items of the bytes. Empty unless they are one item of CBOR, of moderate size. */
function itemsOf(bytes: Buffer): readonly Item[] {
  const items: Item[] = []
  let at = 0
  const read = (): Item | undefined => {
    const start = at
    const first = bytes[at++]
    if (first === undefined || (first & 31) > 27 || items.length > 2000) return undefined
    const major = first >> 5
    let count = first & 31
    if (count > 23) {
      const end = at + (1 << (count - 24))
      for (count = 0; at < end; at++) count = count * 256 + (bytes[at] ?? 0)
    }
    const item: Item = { major, count, start, body: at, end: at, children: [] }
    items.push(item)
    if (major === 2 || major === 3) at += count
    for (let left = major === 4 ? count : major === 5 ? 2 * count : major === 6 ? 1 : 0; left > 0; left--) {
      const child = read()
      if (child === undefined) return undefined
      item.children.push(child)
    }
    item.end = at
    return item
  }
  return read()?.end === bytes.length ? items : []
}

const spliced = (bytes: Buffer, from: number, to: number, ...parts: readonly Buffer[]): Buffer =>
  Buffer.concat([bytes.subarray(0, from), ...parts, bytes.subarray(to)])
const repeated = (bytes: Buffer, times: number): Buffer =>
  bytes.length === 0 ? bytes : Buffer.alloc(bytes.length * times, bytes)

export class Mutator {
  readonly #random: () => number

  constructor(random: () => number) {
    this.#random = random
  }

  /** A whole number from 0, below `limit`. */
  below(limit: number): number {
    return Math.floor(this.#random() * limit)
  }

  pick<Value>(values: readonly Value[]): Value {
    return values[this.below(values.length)]!
  }

  /** How often to repeat something of that size. Many repetitions show work that grows faster than the input. */
  times(size: number): number {
    return this.below(20) > 0 ? 1 : 1 + Math.floor((MOST_BYTES / 2 / (size + 1)) ** this.#random())
  }

  /** Makes one change. Parts of `other` may be used for it. */
  change(bytes: Buffer, other: Buffer): Buffer {
    const items = this.below(8) === 0 ? [] : itemsOf(bytes)
    return items.length === 0 ? this.#changeBytes(bytes, other) : this.#changeItem(bytes, items, other)
  }

  #changeBytes(bytes: Buffer, other: Buffer): Buffer {
    const from = this.below(bytes.length + 1)
    const to = Math.min(bytes.length, from + 1 + this.below(this.pick([1, 8, 64])))
    const start = this.below(other.length)
    const odd = this.pick(ODD_BYTES)
    return this.pick([
      () => spliced(bytes, from, from + 1, Buffer.of(this.below(256))),
      () => spliced(bytes, from, from + 1, Buffer.of((bytes[from] ?? 0) ^ (1 << this.below(8)))),
      () => spliced(bytes, from, from, Buffer.of(this.below(256))),
      () => spliced(bytes, from, from + odd.length, odd),
      () => spliced(bytes, from, to),
      () => spliced(bytes, from, from, repeated(bytes.subarray(from, to), this.times(to - from))),
      () => spliced(bytes, from, to, other.subarray(start, start + 1 + this.below(32))),
      () => spliced(bytes, from, bytes.length, other.subarray(this.pick([start, other.length]))),
    ])()
  }

  #changeItem(bytes: Buffer, items: readonly Item[], other: Buffer): Buffer {
    const { major, count, start, body, end, children } = this.pick(items)
    const instead = (...parts: readonly Buffer[]): Buffer => spliced(bytes, start, end, ...parts)
    /** An item of either input, of that type if there is one. */
    const borrowed = (wanted?: number): Buffer => {
      const [from, all] = this.below(2) === 0 ? [bytes, items] : [other, itemsOf(other)]
      const alike = all.filter((item) => item.major === wanted)
      const item: Item | undefined = this.pick(alike.length > 0 ? alike : all)
      return item === undefined ? this.pick(ODD) : from.subarray(item.start, item.end)
    }
    const way = this.below(10)
    if (way < 2) return instead(this.pick(ODD))
    if (way < 4) return instead(borrowed(major))
    if (way === 4) {
      const wrapper = this.pick(WRAPPERS)
      const wrapped = this.below(2) === 0 ? bytes.subarray(start, end) : this.pick(ODD)
      return instead(repeated(wrapper, this.times(wrapper.length)), wrapped)
    }
    if (major === 2 || major === 3) {
      const inner = this.change(bytes.subarray(body, end), other)
      return instead(head(major, inner.length), inner)
    }
    if (major < 2) return instead(head(major, Math.max(0, count + this.pick([-1, 1, 2, 16]))))
    if (major > 5) return instead(borrowed())
    const width = major === 5 ? 2 : 1
    const place = this.below(count) * width
    const [from, to] = [children[place]?.start ?? end, children[place + width - 1]?.end ?? end]
    const before = bytes.subarray(body, from)
    if (way === 5 && count > 0) return instead(head(major, count - 1), before, bytes.subarray(to, end))
    const foreign = [
      ...(major === 5 ? [borrowed(3)] : []),
      way === 6 ? this.pick(ODD) : borrowed(children[place]?.major),
    ]
    const added = way > 7 && count > 0 ? bytes.subarray(from, to) : Buffer.concat(foreign)
    const times = this.times(added.length)
    return instead(head(major, count + times), before, repeated(added, times), bytes.subarray(from, end))
  }
}
