// Cuts values into chunks, so that a thread stores only once what its values have in common.
//
// LangGraph hands over the whole conversation at each step. Say that it grows, and then loses its first messages:
//
//   step 7   [ A ][  B  ][ C ]tail             A, B and C are stored already
//   step 8   [ A ][  B  ][ C ][  D  ]tail      only D is new
//   step 9          [ E ][ C ][  D  ]tail      only E is new
//
// A chunk is known by its hash, and ends where the last bytes match a pattern (content-defined chunking, with a gear hash).
// So the cuts move with the content. The tail would be another one at each step, and stays with its checkpoint.
//
// The list of hashes would grow with the conversation, too. So it is cut in the same way, and its pieces are chunks of the
// next level. A value names only what is left over at the end of each level.

import { createHash } from 'node:crypto'

/** Bytes of a value, or the hashes of further chunks. */
export type Chunk = Uint8Array | readonly string[]

export interface StoredValue {
  /** What the serializer needs to read it. */
  readonly format: string
  readonly hashes: readonly string[]
  readonly tail: Uint8Array
}

// A chunk has about 6 KiB. Larger ones make the tail longer that each step writes, and smaller ones need more actors.
const MIN_CHUNK_BYTES = 2048
const MAX_CHUNK_BYTES = 16_384
const PATTERN_BITS = 12
// A list has about 18 hashes. The minimum makes each level shorter than the one below, also if all its hashes are equal.
const MIN_HASHES = 2
const MAX_HASHES = 64
const ENDS_A_LIST = /^[A-D]/
// A task that sends a document to each of 2,000 others has 2,000 tails, which no transaction could store in one record.
// So beyond this room, a value keeps only one hash in its record, unless it is hardly longer than that.
const RECORD_ROOM_BYTES = 65_536
const TINY_VALUE_BYTES = 256
const HASH_LENGTH = 32

const GEAR = Int32Array.from({ length: 256 }, (_, byte) =>
  createHash('sha256').update(Uint8Array.of(byte)).digest().readInt32BE(),
)

/** 192 bits, as a text. Bytes never have the hash of a list. */
export function hashOf(content: Chunk): string {
  const hash = createHash('sha256')
  if (ArrayBuffer.isView(content)) hash.update('bytes').update(content)
  else hash.update(JSON.stringify(content))
  return hash.digest().toString('base64url', 0, 24)
}

export const childrenOf = (chunk: Chunk): readonly string[] => (ArrayBuffer.isView(chunk) ? [] : chunk)

/** The chunks of the values that one request writes or reads. */
export class ChunkSet {
  /** What `split` has added is in an order in which each list follows its children. */
  readonly byHash = new Map<string, Chunk>()
  #bytesInRecord = 0

  split(format: string, bytes: Uint8Array): StoredValue {
    const leaves: string[] = []
    let start = 0
    for (let end = cutAfter(bytes, 0); end !== undefined; end = cutAfter(bytes, start)) {
      leaves.push(this.#add(new Uint8Array(bytes.subarray(start, end))))
      start = end
    }
    const [hashes, tail] = [this.#fold(leaves), new Uint8Array(bytes.subarray(start))]
    const size = hashes.length * HASH_LENGTH + tail.length
    this.#bytesInRecord += size
    if (this.#bytesInRecord <= RECORD_ROOM_BYTES || size <= TINY_VALUE_BYTES) return { format, hashes, tail }
    const last = this.#add(tail)
    return {
      format,
      hashes: [hashes.length === 0 ? last : this.#add([...hashes, last])],
      tail: new Uint8Array(),
    }
  }

  join({ hashes, tail }: StoredValue): Uint8Array {
    const leavesOf = (hash: string): Uint8Array[] => {
      const chunk = this.get(hash)
      return ArrayBuffer.isView(chunk) ? [chunk] : chunk.flatMap(leavesOf)
    }
    return new Uint8Array(Buffer.concat([...hashes.flatMap(leavesOf), tail]))
  }

  get(hash: string): Chunk {
    const chunk = this.byHash.get(hash)
    if (chunk !== undefined) return chunk
    throw new Error(
      'a part of this checkpoint is missing, because an actor of the type LangGraphRecord was deleted or lost. Restore both LangGraph types to one time, or call deleteThread',
    )
  }

  #fold(level: readonly string[]): string[] {
    if (level.length === 0) return []
    const above: string[] = []
    const open: string[] = []
    for (const hash of level) {
      const length = open.push(hash)
      if (length === MAX_HASHES || (length >= MIN_HASHES && ENDS_A_LIST.test(hash)))
        above.push(this.#add(open.splice(0)))
    }
    return [...this.#fold(above), ...open]
  }

  #add(chunk: Chunk): string {
    const hash = hashOf(chunk)
    this.byHash.set(hash, chunk)
    return hash
  }
}

/** The end of the chunk that begins at `start`. Undefined if the bytes end first. */
function cutAfter(bytes: Uint8Array, start: number): number | undefined {
  let gear = 0
  for (let at = start; at < bytes.length; at++) {
    gear = ((gear << 1) + GEAR[bytes[at]!]!) | 0
    const length = at + 1 - start
    const matches = gear >>> (32 - PATTERN_BITS) === 0
    if (length === MAX_CHUNK_BYTES || (matches && length >= MIN_CHUNK_BYTES)) return at + 1
  }
  return undefined
}
