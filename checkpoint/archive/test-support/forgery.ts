// What somebody can write into an archive that has no key: any content, with all the right hashes.

import { zstdCompressSync } from 'node:zlib'
import { FORMAT_OF_0_6 } from '../../format.ts'
import { hashOf, PartStore } from '../parts.ts'

/** A part that unpacks to `content`. */
export const plainPart = (content: Uint8Array): Buffer =>
  Buffer.concat([Uint8Array.of(1), zstdCompressSync(content)])

/** A marker or a manifest with that part. */
export function objectWith(part: Uint8Array): Buffer {
  const stored = Buffer.concat([Uint8Array.of(FORMAT_OF_0_6), part])
  return Buffer.concat([hashOf(stored), stored])
}

/** CBOR: a list of that many items of one byte. The default is an empty Map, which takes 200 bytes of heap. */
export function manyItems(count: number, item = 0xa0): Buffer {
  const content = Buffer.alloc(5 + count, item)
  content[0] = 0x9a
  content.writeUInt32BE(count, 1)
  return content
}

/** Stores the content that `forge` returns in place of a value. All that is written later points to the forged part. */
export class ForgingStore extends PartStore {
  forge: (value: unknown) => Uint8Array | undefined = () => undefined

  override wrap(value: unknown, bytes?: number, label?: string): Uint8Array {
    const content = this.forge(value)
    return content ? plainPart(content) : super.wrap(value, bytes, label)
  }
}
