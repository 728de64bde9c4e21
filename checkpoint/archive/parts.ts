// A part is the unit in which an archive is read: some bytes of an object, compressed and perhaps encrypted on their own.
// Restoring one actor reads a few parts of objects with megabytes.
//
//     format (1 byte) · ID of the key (16 bytes, only with a key) · zstd, inside the cipher if there is a key
//
// - [parent-has-hash] Whatever points to a part has its hash, and nothing of a part is used before that is checked. So a
//   manifest vouches for all that can be reached from it, and an object that is damaged, swapped or forged is named.
// - [key-covers-every-part] With a key, an object has nothing but encrypted parts, format bytes, a hash and the key's ID.
//   An object to which nothing points is bound to its name. Names have only numbers, hashes and the keys of logs.
// - [key-refuses-plain] A reader with a key takes only parts that this key has encrypted: anybody can write plain ones.

import { createHash } from 'node:crypto'
// Not by their names: a Node.js without zstd would fail here, before it is told that it is too old.
import zlib from 'node:zlib'
import { FORMAT, FORMAT_OF_0_4, OtherFormat } from '../format.ts'
import { freeOutput } from '../free-buffer.ts'
import { decode, encode } from '../records/codec.ts'
import { bytes, count, type Reader, text, tryRead, tuple } from '../shapes.ts'
import type { Cipher } from './cipher.ts'
import type { ObjectStore } from './object-store.ts'

export type Part = readonly [object: string, offset: number, length: number, hash: Uint8Array]
export const part = tuple<Part>(text(), count, count, bytes)

const PLAIN = 1
const ENCRYPTED = 2
const KEY_ID_BYTES = 16
/** A forger needs a second preimage, so half of SHA-256 is enough. */
export const HASH_BYTES = 16
/** Parts with no more than this between them are fetched with one request. */
const SKIPPED_BYTES = 16 * 1024
const FASTEST = { [zlib.constants.ZSTD_c_compressionLevel]: 1 }
/** Far above the largest block, and the catalog of a week of heavy writing. Without a key, a forger chooses the size. */
const MOST_BYTES = 256 * 1024 * 1024

/** An object of an archive cannot be used. */
export class BadObject extends Error {
  override name = 'BadObject'
  readonly object: string
  /** Follows the name of the object in a sentence. */
  readonly why: string
  /** Set if the object may be sound, but `needs` a key that the reader lacks, or is `plain` although the reader has one. */
  readonly mismatch: 'needs' | 'plain' | undefined

  constructor(object: string, why: string, mismatch?: BadObject['mismatch']) {
    super(`the object ${object} ${why}`)
    this.object = object
    this.why = why
    this.mismatch = mismatch
  }
}

/** In a marker, it shows that the whole archive is of another release. Anywhere else, the object does not belong there. */
export class ObjectOfOtherFormat extends BadObject {
  readonly other: OtherFormat

  constructor(object: string, format: number) {
    super(object, 'is of another release of actor-mesh')
    // 0.4 was the first release with archives, and has 1 or 2 in that place.
    this.other = new OtherFormat('archive', Math.max(format, FORMAT_OF_0_4))
  }
}

export const hashOf = (content: Uint8Array): Uint8Array =>
  createHash('sha256').update(content).digest().subarray(0, HASH_BYTES)

export const hexOf = (content: Uint8Array): string => Buffer.from(content).toString('hex')

/** The objects below one path of a store. All names are relative to it. Methods also reject with StoreUnavailable. */
export class PartStore {
  readonly objects: ObjectStore
  readonly path: string
  readonly key: Cipher | undefined

  /** `path` is empty, or ends with `/`. */
  constructor(objects: ObjectStore, path: string, key: Cipher | undefined) {
    this.objects = objects
    this.path = path
    this.key = key
  }

  /**
   * The stored form of a value. `bytes` is at least its encoded size, if that is large. With a key, it can be read only with
   * the same `label`.
   */
  wrap(value: unknown, bytes = 0, label = ''): Uint8Array {
    const content = encode(value, bytes)
    const { length } = content
    // With the size, zstd takes less than half the time. Another thread would cost more than it saves.
    const packed = zlib.zstdCompressSync(content, {
      params: FASTEST,
      pledgedSrcSize: length,
      chunkSize: length + 1024,
    })
    const { key } = this
    const body = key?.encrypt(label, packed) ?? packed
    const head = key ? [Uint8Array.of(ENCRYPTED), Buffer.from(key.keyId, 'hex')] : [Uint8Array.of(PLAIN)]
    const stored = Buffer.concat([...head, body])
    for (const step of [content, packed, body]) freeOutput(step)
    return stored
  }

  /** The inverse of {@link wrap}. Throws BadObject. */
  #unwrap<Value>(object: string, stored: Uint8Array, reader: Reader<Value>, label = ''): Value {
    const packed = this.#decrypted(object, stored, label)
    const value = tryRead(() => {
      const chunkSize = Math.max(packed.length + 1024, Math.min(4 * packed.length, 256 * 1024))
      const content = zlib.zstdDecompressSync(packed, { maxOutputLength: MOST_BYTES, chunkSize })
      const decoded = decode(content)
      freeOutput(content)
      return reader(decoded)
    }, packed)
    if (value === undefined) throw this.bad(object, 'is damaged')
    return value
  }

  #decrypted(object: string, stored: Uint8Array, label: string): Uint8Array {
    const { key } = this
    if (stored[0] === PLAIN) {
      if (key === undefined) return stored.subarray(1)
      throw new BadObject(this.path + object, 'was written without a key', 'plain') // [key-refuses-plain]
    }
    if (stored[0] !== ENCRYPTED) throw this.bad(object, 'is damaged')
    const id = hexOf(stored.subarray(1, 1 + KEY_ID_BYTES))
    if (key?.keyId !== id) throw new BadObject(this.path + object, `needs its key (id ${id})`, 'needs')
    try {
      return key.decrypt(label, stored.subarray(1 + KEY_ID_BYTES))
    } catch {
      throw this.bad(object, 'was changed by somebody without its key')
    }
  }

  /**
   * Writes wrapped parts as one object, and frees them. Its name is `stem` with a hash of its content, so two writers never disagree
   * about an object, and a repeated upload does no harm.
   */
  async write(stem: string, wrapped: readonly Uint8Array[]): Promise<readonly Part[]> {
    const hashes = wrapped.map(hashOf)
    const object = `${stem}-${hexOf(hashOf(Buffer.concat(hashes))).slice(0, 16)}`
    const [name, content] = [this.path + object, Buffer.concat(wrapped)]
    // It may be there from an attempt that seemed to fail. Or it is damaged, and this is its repair.
    const isThere = async () => content.equals((await this.objects.get(name)) ?? new Uint8Array())
    if (!(await this.objects.put(name, content)) && !(await isThere())) {
      await this.objects.remove([name]).catch(() => {}) // The put tells.
      if (!(await this.objects.put(name, content)) && !(await isThere()))
        throw this.bad(object, 'is damaged, and cannot be replaced')
    }
    let end = 0
    const parts = wrapped.map(({ length }, n): Part => {
      end += length
      return [object, end - length, length, hashes[n]!]
    })
    for (const each of [content, ...wrapped]) freeOutput(each)
    return parts
  }

  /** Writes plain values as the parts of one object. */
  writeValues(stem: string, values: readonly unknown[]): Promise<readonly Part[]> {
    return this.write(
      stem,
      values.map((value) => this.wrap(value)),
    )
  }

  /** The values in those parts, all fetched at once. Rejects with BadObject. */
  async read<Value>(parts: readonly Part[], reader: Reader<Value>): Promise<readonly Value[]> {
    return (await Promise.all(runsOf(parts).map((run) => this.#readRun(run, reader)))).flat(1) as Value[]
  }

  async #readRun<Value>(run: readonly Part[], reader: Reader<Value>): Promise<Value[]> {
    const [object, from] = run[0]!
    const fetched = await this.objects.get(this.path + object, [from, endOf(run.at(-1)!) - from])
    if (fetched === undefined) throw this.bad(object, 'is missing')
    return run.map(([, offset, length, hash]) => {
      const stored = fetched.subarray(offset - from, offset - from + length)
      if (stored.length < length) throw this.bad(object, 'has lost its end')
      if (Buffer.compare(hashOf(stored), hash) !== 0) throw this.bad(object, 'is damaged or forged') // [parent-has-hash]
      return this.#unwrap(object, stored, reader)
    })
  }

  /**
   * Writes an object to which nothing points, such as a manifest. It begins with its own hash and the format, and a key
   * binds it to its name. Resolves with that hash, or with undefined if the name is taken.
   */
  async putValue(object: string, value: unknown): Promise<Uint8Array | undefined> {
    const stored = Buffer.concat([Uint8Array.of(FORMAT), this.wrap(value, 0, this.path + object)])
    const hash = hashOf(stored)
    return (await this.objects.put(this.path + object, Buffer.concat([hash, stored]))) ? hash : undefined
  }

  /** Reads an object of {@link putValue}. Rejects with BadObject. */
  async getValue<Value>(object: string, reader: Reader<Value>) {
    const fetched = await this.objects.get(this.path + object)
    if (fetched === undefined) throw this.bad(object, 'is missing')
    const hash = hashOf(fetched.subarray(HASH_BYTES))
    if (Buffer.compare(hash, fetched.subarray(0, HASH_BYTES)) !== 0) throw this.bad(object, 'is damaged')
    const format = fetched[HASH_BYTES] ?? 0
    if (format !== FORMAT) throw new ObjectOfOtherFormat(this.path + object, format) // [other-format-stays-untouched]
    const stored = fetched.subarray(HASH_BYTES + 1)
    const value = this.#unwrap(object, stored, reader, this.path + object)
    return { value, hash }
  }

  /** Removes all objects below that path, which ends with `/`. */
  async removeAll(path: string): Promise<void> {
    const found = await this.objects.list(this.path + path)
    if (found.length > 0) await this.objects.remove(found.map(({ name }) => name))
  }

  bad(object: string, why: string): BadObject {
    return new BadObject(this.path + object, why)
  }
}

const endOf = ([, offset, length]: Part): number => offset + length

function runsOf(parts: readonly Part[]): readonly (readonly Part[])[] {
  const runs: Part[][] = []
  for (const each of parts) {
    const last = runs.at(-1)?.at(-1)
    const skipped = last?.[0] === each[0] ? each[1] - endOf(last) : -1
    if (skipped >= 0 && skipped <= SKIPPED_BYTES) runs.at(-1)!.push(each)
    else runs.push([each])
  }
  return runs
}
