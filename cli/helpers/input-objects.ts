// Cuts the input of `mesh import` into its objects, without parsing them, so the input can have any size.
// The objects follow each other, as in JSON Lines, or are the items of an array. Each may span lines, as `jq .` prints it.

import { UsageError } from './errors.ts'
import type { Chunks } from './input-lines.ts'

export interface InputObject {
  /** Where it begins, from 1. */
  readonly line: number
  /** Its place in an array, from 0. */
  readonly index: number | undefined
  readonly json: Buffer
}

const byteOf = (character: string): number => character.charCodeAt(0)
const NEWLINE = byteOf('\n')
const QUOTE = byteOf('"')
const BACKSLASH = byteOf('\\')
const OPEN = byteOf('{')
const CLOSE = byteOf('}')
/** With the bytes of a byte order mark, which files that were joined have in their middle. */
const SPACES: ReadonlySet<number> = new Set(Buffer.from(' \t\r\n\ufeff'))

/** Where the reader is between objects, and where each character that may come there takes it. */
type Gap = 'outside' | 'opened' | 'afterItem' | 'afterComma'
const NEXT: Readonly<Record<Gap, Readonly<Record<string, Gap>>>> = {
  outside: { '{': 'outside', '[': 'opened' },
  opened: { '{': 'afterItem', ']': 'outside' },
  afterItem: { ',': 'afterComma', ']': 'outside' },
  afterComma: { '{': 'afterItem' },
}

/** `chunks`: UTF-8. Throws UsageError. */
export async function* objectsIn(chunks: Chunks): AsyncGenerator<InputObject> {
  const cutter = new Cutter()
  for await (const chunk of chunks) yield* cutter.cut(chunk)
  cutter.end()
}

class Cutter {
  #gap: Gap = 'outside'
  #line = 1
  #nextIndex = 0
  /** The object that has not ended yet. */
  #open: { readonly line: number; readonly pieces: Buffer[] } | undefined
  #braces = 0
  #isInString = false
  #isEscaped = false;

  *cut(chunk: Buffer): Generator<InputObject> {
    for (let at = 0; at < chunk.length;) {
      if (this.#open === undefined) this.#readGap(chunk[at]!)
      if (this.#open === undefined) {
        at++
        continue
      }
      const { line, pieces } = this.#open
      const end = this.#endOfObject(chunk, at)
      pieces.push(chunk.subarray(at, end))
      if (end === undefined) return
      this.#open = undefined
      const index = this.#gap === 'outside' ? undefined : this.#nextIndex++
      yield { line, index, json: Buffer.concat(pieces) }
      at = end
    }
  }

  end(): void {
    if (this.#open !== undefined)
      throw notJson(this.#open.line, 'the object that begins here has no end. Check its quotes and braces')
    if (this.#gap !== 'outside')
      throw notJson(this.#line, 'the array has no "]" at its end. Check that the input is complete')
  }

  #readGap(byte: number): void {
    if (byte === NEWLINE) this.#line++
    if (SPACES.has(byte)) return
    const next = NEXT[this.#gap][String.fromCharCode(byte)]
    if (next === undefined) {
      const wanted = Object.keys(NEXT[this.#gap]).map((character) => `"${character}"`)
      throw notJson(
        this.#line,
        `${wanted.join(' or ')} must come here. Give an object for each actor, one after the other or in an array`,
      )
    }
    this.#gap = next
    if (next === 'opened') this.#nextIndex = 0
    if (byte === OPEN) this.#open = { line: this.#line, pieces: [] }
  }

  /** The position after the brace that closes the open object. Undefined if a later chunk has that brace. */
  #endOfObject(chunk: Buffer, from: number): number | undefined {
    for (let at = from; at < chunk.length; at++) {
      if (this.#isInString && !this.#isEscaped) at = endOfPlainText(chunk, at)
      const byte = chunk[at]
      if (byte === NEWLINE) {
        if (this.#isInString) throw notJson(this.#line, 'a string has no end. Check its quotes')
        this.#line++
      } else if (this.#isEscaped) this.#isEscaped = false
      else if (byte === QUOTE) this.#isInString = !this.#isInString
      else if (this.#isInString) this.#isEscaped = byte === BACKSLASH
      else if (byte === OPEN) this.#braces++
      else if (byte === CLOSE && --this.#braces === 0) return at + 1
    }
    return undefined
  }
}

/** Skips the bytes of a string that have no meaning of their own. Most bytes of a large state are such. */
function endOfPlainText(chunk: Buffer, from: number): number {
  for (let at = from; at < chunk.length; at++) {
    const byte = chunk[at]
    if (byte === QUOTE || byte === BACKSLASH || byte === NEWLINE) return at
  }
  return chunk.length
}

const notJson = (line: number, why: string): Error => new UsageError(`line ${line}: it is not JSON: ${why}`)
