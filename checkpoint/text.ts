// The one place where bytes that people give become text: files, pipes and the bodies of requests.
// It follows "decode" of the WHATWG Encoding standard: UTF-8, unless a byte order mark names UTF-16. Nothing is guessed, and
// bytes that are no text throw NotText, because a replacement character would change a value without a word.

import { createRequire } from 'node:module'
import type * as Encoding from '@exodus/bytes/encoding-lite.js'
import { rethrowUnless } from './expected-errors.ts'

type Decoder = InstanceType<typeof Encoding.TextDecoder>

/** Loaded with the first text, because that takes 15 ms, and most commands read none. */
let library: typeof Encoding | undefined

function loadLibrary(): typeof Encoding {
  const require = createRequire(import.meta.resolve('@exodus/bytes/encoding-lite.js'))
  return require('@exodus/bytes/encoding-lite.js')
}

/** The message has no subject, so that the caller can put the name of a file before it. */
export class NotText extends Error {
  readonly code = 'BAD_INPUT'

  constructor(line: number) {
    super(
      `line ${line}: it is not text in UTF-8, nor in UTF-16 with a byte order mark. Save it as UTF-8, without zero bytes`,
    )
  }
}

/** Enough to tell UTF-16 by its mark. The decoder of UTF-8 finds its own. */
const MARK_BYTES = 2
const NEWLINE = 10

/** `start`: the first bytes of the input. The decoder drops the mark. */
export function decoderFor(start: Uint8Array): Decoder {
  library ??= loadLibrary()
  return new library.TextDecoder(library.getBOMEncoding(start) ?? 'utf-8', { fatal: true })
}

/** Decodes a line at a time, so that its error can name the line. */
class LineDecoder {
  readonly #decoder: Decoder
  #line = 1

  constructor(start: Uint8Array) {
    this.#decoder = decoderFor(start)
  }

  read(bytes: Uint8Array): string {
    let text = ''
    for (let from = 0; from < bytes.length;) {
      const to = bytes.indexOf(NEWLINE, from) + 1 || bytes.length
      text += this.#decode(bytes.subarray(from, to), true)
      from = to
    }
    return text
  }

  end(): string {
    return this.#decode(new Uint8Array(), false)
  }

  #decode(bytes: Uint8Array, stream: boolean): string {
    let text: string
    try {
      text = this.#decoder.decode(bytes, { stream })
    } catch (error) {
      rethrowUnless(error, TypeError)
      throw new NotText(this.#line)
    }
    // Binary files, and UTF-16 without its mark, can be valid UTF-8.
    if (text.includes('\0')) throw new NotText(this.#line)
    for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) this.#line++
    return text
  }
}

/** Throws NotText. */
export function textOf(bytes: Uint8Array): string {
  const decoder = new LineDecoder(bytes)
  return decoder.read(bytes) + decoder.end()
}

/** The same for an input of any size, as it comes. */
export async function* textsOf(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<string> {
  let decoder: LineDecoder | undefined
  let start = Buffer.alloc(0)
  for await (const chunk of chunks) {
    if (decoder === undefined) {
      start = Buffer.concat([start, chunk])
      if (start.length < MARK_BYTES) continue
      decoder = new LineDecoder(start)
      yield decoder.read(start)
    } else yield decoder.read(chunk)
  }
  yield decoder === undefined ? textOf(start) : decoder.end()
}
