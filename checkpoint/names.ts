// Reads texts that come again and again: keys of objects, and the names of actors, methods and peers. A string that was
// read before needs no new memory, and V8 finds it faster in objects and Maps than an equal new one.

import type { Buffer } from 'node:buffer'

/** A power of two. A text replaces the earlier one in its place. */
const PLACES = 4096
/** Longer texts are not remembered. */
const MOST_BYTES = 128
/** So many bytes choose the place. They are the last ones, because similar names mostly differ there. */
const HASHED_BYTES = 12

/** Only texts with one character for each byte, which {@link spells} can compare. */
const known = new Array<string>(PLACES).fill('')
const { charCodeAt } = String.prototype

/** Same as `bytes.toString('utf8', from, to)`, for a range within the bytes. */
export function nameAt(bytes: Buffer, from: number, to: number): string {
  const length = to - from
  if (length === 1 && bytes[from]! < 0x80) return String.fromCharCode(bytes[from]!) // V8 has these already
  let hash = length
  for (let at = Math.max(from, to - HASHED_BYTES); at < to; at++)
    hash = (Math.imul(hash, 31) + bytes[at]!) | 0
  const place = hash & (PLACES - 1)
  const name = known[place]!
  if (name.length === length && spells(name, bytes, from)) return name
  const text = textAt(bytes, from, to)
  if (text.length === length && length <= MOST_BYTES) known[place] = text
  return text
}

/** A list of character codes for each length up to which a loop reads a text faster than a call of Node.js. */
const CODES = Array.from({ length: 21 }, (_, length) => [...new Uint8Array(length)])

/** Like {@link nameAt}, but does not remember the text. */
export function textAt(bytes: Buffer, from: number, to: number): string {
  const length = to - from
  if (length < CODES.length) {
    const codes = CODES[length]!
    let at = 0
    for (; at < length && bytes[from + at]! < 0x80; at++) codes[at] = bytes[from + at]!
    if (at === length) return String.fromCharCode.apply(undefined, codes)
  }
  return bytes.toString(undefined, from, to)
}

function spells(name: string, bytes: Buffer, from: number): boolean {
  for (let at = 0; at < name.length; at++) if (charCodeAt.call(name, at) !== bytes[from + at]) return false
  return true
}
