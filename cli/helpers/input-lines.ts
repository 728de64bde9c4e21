// The text of a file or of standard input, and its lines. The text is passed on in UTF-8, because a line of an import can be
// longer than a string.

import { createReadStream, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { rethrowUnless, SYSTEM_ERROR } from '../../checkpoint/expected-errors.ts'
import { reasonOf } from '../../checkpoint/store/errors.ts'
import { NotText, textsOf } from '../../checkpoint/text.ts'
import { MAX_BODY_BYTES } from '../../node/ops/control/wire.ts'
import type { CommandRun } from './command.ts'
import { UsageError } from './errors.ts'

export type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>

export interface LineSource {
  /** False for a pipe, whose bytes come only once. */
  readonly isRepeatable: boolean
  /** The chunks are UTF-8, whatever the file has. They throw UsageError. */
  read(): Chunks
}

export interface InputLine {
  /** From 1. */
  readonly n: number
  /** Without its newline. */
  readonly bytes: Buffer
}

/** What a request leaves for its lines. */
export const REQUEST_BYTES = MAX_BODY_BYTES - 4096
const CHUNK_BYTES = 2 ** 20

/** `given`: the argument that may name a file. `ifMissing`: the advice for a person who has given neither a file nor a pipe. */
export function sourceOf({ io }: CommandRun, given: unknown, ifMissing: string): LineSource {
  const file = typeof given === 'string' && given !== '-' ? resolve(io.cwd, given) : undefined
  if (file === undefined && io.isInteractive) throw new UsageError(ifMissing)
  function unreadable(error: unknown): Error {
    rethrowUnless(error, SYSTEM_ERROR)
    return new UsageError(`${file ?? 'the input'} cannot be read: ${reasonOf(error)}`)
  }
  let size: number | undefined
  try {
    const found = file === undefined ? undefined : statSync(file)
    if (found?.isFile()) size = found.size
  } catch (error) {
    throw unreadable(error)
  }
  async function* read(): AsyncGenerator<Buffer> {
    try {
      if (file === undefined) yield* inUtf8(io.input())
      // Somebody may still be appending, such as an export that follows. Each reading has to end at the same byte.
      else if (size !== 0)
        yield* inUtf8(createReadStream(file, { highWaterMark: CHUNK_BYTES, ...(size && { end: size - 1 }) }))
    } catch (error) {
      throw error instanceof NotText ? new UsageError(error.message) : unreadable(error)
    }
  }
  return { isRepeatable: size !== undefined, read }
}

async function* inUtf8(chunks: Chunks): AsyncGenerator<Buffer> {
  for await (const text of textsOf(chunks)) yield Buffer.from(text)
}

/** Does not wait for the end of the input, which may be a terminal. Throws NotText. */
export async function firstLineOf(input: Chunks): Promise<string> {
  for await (const [line] of lineBatches(inUtf8(input))) return lineText(line!.bytes)
  return ''
}

/**
 * Yields the lines that each chunk completes, so a slow pipe's lines come at once, and a fast one's in large batches.
 * Not `readline`, which also ends a line at characters that JSON leaves in its texts. A line of more than `mostBytes` ends the batches,
 * and is cut soon after that size.
 */
export async function* lineBatches(
  chunks: Chunks,
  mostBytes = Number.POSITIVE_INFINITY,
): AsyncGenerator<readonly InputLine[]> {
  let n = 0
  let pieces: Buffer[] = []
  let piecesBytes = 0
  for await (let chunk of chunks) {
    const batch: InputLine[] = []
    for (let end = chunk.indexOf('\n'); end >= 0; end = chunk.indexOf('\n')) {
      batch.push({ n: ++n, bytes: Buffer.concat([...pieces, chunk.subarray(0, end)]) })
      pieces = []
      piecesBytes = 0
      chunk = chunk.subarray(end + 1)
    }
    if (batch.length > 0) yield batch
    pieces.push(chunk)
    piecesBytes += chunk.length
    if (piecesBytes > mostBytes) break
  }
  yield [{ n: n + 1, bytes: Buffer.concat(pieces) }]
}

/** Without the carriage return of Windows, and without the byte order mark that files which were joined have in their middle. */
export const lineText = (bytes: Buffer): string => bytes.toString().replace(/^\ufeff|\r$/g, '')
