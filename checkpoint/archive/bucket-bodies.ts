// The bodies of a bucket's requests and answers, as streams that tell a deadline of each piece that moves.

import { pipeline, Readable, Transform } from 'node:stream'
import { BrokenOff, TooLong } from './bucket-errors.ts'
import type { ByteRange } from './object-store.ts'
import type { Deadline } from './requests.ts'

/** The slowest link that requests.ts allows takes a piece in 8 s, which is well within its patience. */
const PIECE_BYTES = 32 * 1024
/** Of an answer that is no object. A full page with the longest keys takes a third of it. */
const MOST_ANSWER_BYTES = 4 * 1024 * 1024

/** Over TLS, one large write shows no progress until all of it is sent, so a slow upload would look like one that hangs. */
export function inPieces(bytes: Uint8Array, deadline: Deadline): Readable {
  function* pieces(): Generator<Uint8Array> {
    for (let from = 0; from < bytes.length; from += PIECE_BYTES) {
      const piece = bytes.subarray(from, from + PIECE_BYTES)
      deadline.sent(piece.length)
      yield piece
    }
  }
  return Readable.from(pieces(), { objectMode: false })
}

export function watched(body: Readable, deadline: Deadline): Readable {
  const counting = new Transform({
    transform(chunk: Buffer, _, done) {
      deadline.received(chunk.length)
      done(null, chunk)
    },
  })
  return pipeline(body, counting, () => {}) // The reader of `counting` gets the error.
}

/** Passes that range of the body to `take`, and drops the connection if the body goes on [store-reads-are-bounded]. */
export async function download(
  body: Readable,
  [start, length]: ByteRange,
  take: (chunk: Buffer) => void,
): Promise<void> {
  let position = 0
  try {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      if (position + chunk.length > start)
        take(chunk.subarray(Math.max(0, start - position), start + length - position))
      position += chunk.length
      if (position > start + length) break
    }
  } catch {
    throw new BrokenOff()
  }
}

/** The SDK would collect a listing or an error of any length. */
export async function collectAnswer(body: Readable): Promise<Uint8Array> {
  const chunks: Buffer[] = []
  await download(body, [0, MOST_ANSWER_BYTES], (chunk) => chunks.push(chunk))
  const bytes = Buffer.concat(chunks)
  if (bytes.length >= MOST_ANSWER_BYTES) throw new TooLong()
  return bytes
}
