// The fields of packed call frames: a byte for the kind, then texts and counts, and at last bytes that take the
// rest.

import { Buffer } from 'node:buffer'
import { asBuffer, textAt } from './cbor-reader.ts'

/** The limit for all texts of a frame together. */
const MOST_CHARACTERS = 2000
/** The limit for its last field. For more bytes, copying costs more than it saves. */
const MOST_BYTES = 64 * 1024

/** A character takes three bytes at most. Each text begins with its length, and numbers take at most eight bytes. */
const head = Buffer.alloc(3 * MOST_CHARACTERS + 100)

/** Undefined if the fields exceed the limits, or a count is negative or not whole. */
export function packFields(
  kind: number,
  texts: readonly string[],
  counts: readonly number[],
  rest?: Uint8Array,
): Uint8Array | undefined {
  if (rest !== undefined && rest.length > MOST_BYTES) return undefined
  let characters = 0
  let end = 0
  head[end++] = kind
  for (const text of texts) {
    characters += text.length
    if (characters > MOST_CHARACTERS) return undefined
    const length = head.write(text, end + 2)
    head[end] = length >>> 8
    head[end + 1] = length
    end += 2 + length
  }
  for (let count of counts) {
    if (!Number.isSafeInteger(count) || count < 0) return undefined
    for (; count >= 0x80; count = Math.floor(count / 0x80)) head[end++] = (count % 0x80) | 0x80
    head[end++] = count
  }
  const bytes = Buffer.allocUnsafe(end + (rest?.length ?? 0))
  for (let at = 0; at < end; at++) bytes[at] = head[at]!
  if (rest !== undefined) bytes.set(rest, end)
  return bytes
}

/** Reads the fields after the kind. It never throws; its results count only if `isWhole` is true in the end. */
export class FieldReader {
  readonly #bytes: Buffer
  /** Position after the byte with the kind. */
  #at = 1
  isWhole = true

  constructor(bytes: Uint8Array) {
    this.#bytes = asBuffer(bytes)
  }

  text(): string {
    const bytes = this.#bytes
    const from = this.#at + 2
    this.#at = from + (((bytes[from - 2] ?? 0) << 8) | (bytes[from - 1] ?? 0))
    if (this.#at > bytes.length) this.isWhole = false
    return this.isWhole ? textAt(bytes, from, this.#at) : ''
  }

  count(): number {
    let count = 0
    for (let unit = 1; ; unit *= 0x80) {
      const byte = this.#bytes[this.#at++]
      if (byte === undefined || unit > Number.MAX_SAFE_INTEGER) break
      count += (byte & 0x7f) * unit
      if (byte < 0x80 && Number.isSafeInteger(count)) return count
    }
    this.isWhole = false
    return 0
  }

  rest(): Uint8Array {
    return this.#bytes.subarray(this.#at)
  }
}
