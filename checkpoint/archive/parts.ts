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
// - [bound-before-unpacking] Without a key, a forger chooses all sizes and counts. So each step is bounded before it is taken:
//   the download, the decompression, and the decoding (allowance.ts). With a key, a forged part is never decompressed.
// - [remove-only-own] Whatever has a name that we never give stays, also inside the folder of a log.

import { createHash } from 'node:crypto'
// Not by their names: a Node.js without zstd would fail here, before it is told that it is too old.
import zlib from 'node:zlib'
import { FIRST_VERSION } from '../../mesh/versions.ts'
import { FORMAT_OF_0_4, formatOf, isReadable, OtherFormat, readMark, versionBytesOf } from '../format.ts'
import { plainArchivePart } from '../old-formats/0.4-encryption.ts'
import { assertNotFreed, free, freeScratch } from '../owned-bytes.ts'
import { decode, encode } from '../records/codec.ts'
import { bytes, count, type ShapeReader, tuple, where } from '../shapes.ts'
import { codeOf } from '../store/errors.ts'
import { MAX_BLOCK_BYTES } from '../store/port.ts'
import { MemoryAllowance, TOO_LARGE } from './allowance.ts'
import type { Cipher } from './cipher.ts'
import { isObjectName, MOST_LISTED, MOST_READ_BYTES, type ObjectStore, pagesIn } from './object-store.ts'

export type ArchivePart = readonly [object: string, offset: number, length: number, hash: Uint8Array]
const upTo = (most: number) => where((value) => count(value) <= most, `${most} at most`)
export const part = tuple<ArchivePart>(
  where((name) => typeof name === 'string' && isOwnName(name), 'the name of an object'),
  upTo(16 * MOST_READ_BYTES), // A server that ignores ranges sends all before the part, too.
  upTo(MOST_READ_BYTES),
  bytes,
)

/** Whether a log or a manifest can have that name, which is relative to the path of its store [remove-only-own]. */
export const isOwnName = (name: string): boolean =>
  isObjectName(name) &&
  /^(manifests\/\d{10}|logs\/[^/]+\/(descriptor|(\d+|pages|inventory)-[0-9a-f]{16}))$/.test(name)

const PLAIN = 1
const ENCRYPTED = 2
const KEY_ID_BYTES = 16
/** A forger needs a second preimage, so half of SHA-256 is enough. */
export const HASH_BYTES = 16
/** Parts with no more than this between them are fetched with one request. */
const SKIPPED_BYTES = 16 * 1024
const FASTEST = { [zlib.constants.ZSTD_c_compressionLevel]: 1 }
/** What is fetched at once: enough requests to hide their latency if the parts are small, and little memory if not. */
const WINDOW_PARTS = 32
const WINDOW_BYTES = 8 * 1024 * 1024
/** Nearly all manifests are smaller. Larger objects are fetched one at a time. */
const SMALL_BYTES = 1024 * 1024
/** The memory that a stored byte may become. Large values are catalogs and tables of frames, whose hashes keep them below 40. */
const MOST_EXPANSION = 128
/** What any value may take on top of that. A frame may also be one block of nothing but zeros. */
const FREE_VALUE_BYTES = 2 * 1024 * 1024
const FREE_FRAME_BYTES = MAX_BLOCK_BYTES + FREE_VALUE_BYTES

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
    this.other = new OtherFormat(format)
  }
}

/** A reader with a key has met an object that 0.4 has written without one. That is normal for a marker. */
export class PlainObjectOf04 extends BadObject {
  constructor(object: string) {
    super(object, 'was written without a key', 'plain')
  }
}

export function hashOf(content: Uint8Array): Uint8Array {
  assertNotFreed(content)
  return createHash('sha256').update(content).digest().subarray(0, HASH_BYTES)
}

export const hexOf = (content: Uint8Array): string => Buffer.from(content).toString('hex')

/** The objects below one path of a store. All names are relative to it. Methods also reject with StoreUnavailable. */
export class PartStore {
  readonly objects: ObjectStore
  readonly path: string
  readonly key: Cipher | undefined
  #largeRead: Promise<unknown> = Promise.resolve()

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
    for (const step of new Set([content, packed, body])) freeScratch(step)
    return stored
  }

  /** The inverse of `wrap`, after `#decrypted`. Throws BadObject [bound-before-unpacking]. */
  #unpack<Value>(
    object: string,
    packed: Uint8Array,
    reader: ShapeReader<Value>,
    freeBytes: number,
    allowance: MemoryAllowance,
  ): Value {
    const most = Math.min(freeBytes + MOST_EXPANSION * packed.length, allowance.left)
    let why = 'is damaged'
    try {
      const chunkSize = Math.max(packed.length + 1024, Math.min(4 * packed.length, 256 * 1024))
      const content = zlib.zstdDecompressSync(packed, { maxOutputLength: Math.max(1, most), chunkSize })
      const fits = allowance.spend(content, most)
      const decoded = fits && decode(content)
      freeScratch(content) // `decode` copies all byte arrays.
      if (fits) return reader(decoded)
      why = TOO_LARGE
    } catch (error) {
      if (codeOf(error) === 'ERR_BUFFER_TOO_LARGE') why = TOO_LARGE
    }
    throw this.bad(object, why)
  }

  #decrypted(object: string, stored: Uint8Array, label: string): Uint8Array {
    const { key } = this
    if (stored[0] === PLAIN) {
      if (key === undefined) return stored.subarray(1)
      throw new BadObject(this.path + object, 'was written without a key', 'plain') // [key-refuses-plain]
    }
    if (stored[0] !== ENCRYPTED) throw this.bad(object, 'is damaged')
    const id = hexOf(stored.subarray(1, 1 + KEY_ID_BYTES))
    const text = stored.subarray(1 + KEY_ID_BYTES)
    try {
      if (key?.keyId === id) return key.decrypt(label, text)
    } catch {
      // 0.4 may have encrypted it, with another label.
    }
    const plain = key && plainArchivePart(key, id, label, text)
    if (plain !== undefined) return plain
    if (key?.keyId !== id) throw new BadObject(this.path + object, `needs its key (id ${id})`, 'needs')
    throw this.bad(object, 'was changed by somebody without its key')
  }

  /**
   * Takes wrapped parts over, and writes them as one object. Its name is `stem` with a hash of its content, so two writers never
   * disagree about an object, and a repeated upload does no harm.
   */
  async write(stem: string, wrapped: readonly Uint8Array[]): Promise<readonly ArchivePart[]> {
    const hashes = wrapped.map(hashOf)
    const object = `${stem}-${hexOf(hashOf(Buffer.concat(hashes))).slice(0, 16)}`
    const [name, content] = [this.path + object, Buffer.concat(wrapped)]
    // It may be there from an attempt that seemed to fail. Or it is damaged, and this is its repair.
    const isThere = async () =>
      content.equals((await this.objects.get(name, [0, content.length + 1])) ?? new Uint8Array())
    if (!(await this.objects.put(name, content)) && !(await isThere())) {
      await this.objects.remove([name]).catch(() => {}) // The put tells.
      if (!(await this.objects.put(name, content)) && !(await isThere()))
        throw this.bad(object, 'is damaged, and cannot be replaced')
    }
    let end = 0
    const parts = wrapped.map(({ length }, n): ArchivePart => {
      end += length
      return [object, end - length, length, hashes[n]!]
    })
    freeScratch(content)
    for (const each of wrapped) free(each)
    return parts
  }

  /** Writes plain values as the parts of one object. */
  writeValues(stem: string, values: readonly unknown[]): Promise<readonly ArchivePart[]> {
    return this.write(
      stem,
      values.map((value) => this.wrap(value)),
    )
  }

  /** The value in that part. Rejects with BadObject. */
  async read<Value>(one: ArchivePart, reader: ShapeReader<Value>): Promise<Value> {
    return (await this.values([one], reader).next()).value as Value
  }

  /** The values in those parts, each unpacked when it is wanted. The next ones are fetched meanwhile. Rejects with BadObject. */
  async *values<Value>(parts: readonly ArchivePart[], reader: ShapeReader<Value>): AsyncGenerator<Value> {
    const fetch = (from: number) => {
      const window = windowAt(parts, from)
      const fetched = Promise.all(runsOf(window).map((run) => this.#fetchRun(run)))
      fetched.catch(() => {}) // It is awaited later, or not needed any more.
      return { end: from + window.length, fetched }
    }
    for (let at = 0, next = fetch(0); at < parts.length;) {
      const { end, fetched } = next
      next = fetch(end)
      for (const stored of (await fetched).flat()) {
        const [object] = parts[at++]!
        yield this.#unpack(
          object,
          this.#decrypted(object, stored, ''),
          reader,
          FREE_FRAME_BYTES,
          new MemoryAllowance(),
        )
      }
    }
  }

  async #fetchRun(run: readonly ArchivePart[]): Promise<Uint8Array[]> {
    const [object, from] = run[0]!
    const fetched = await this.objects.get(this.path + object, [from, endOf(run.at(-1)!) - from])
    if (fetched === undefined) throw this.bad(object, 'is missing')
    return run.map(([, offset, length, hash]) => {
      const stored = fetched.subarray(offset - from, offset - from + length)
      if (stored.length < length) throw this.bad(object, 'has lost its end')
      if (Buffer.compare(hashOf(stored), hash) !== 0) throw this.bad(object, 'is damaged or forged') // [parent-has-hash]
      return stored
    })
  }

  /**
   * Writes an object to which nothing points, such as a manifest. It begins with its own hash and the mark of
   * `meshVersion`, and a key binds it to its name. Resolves with that hash, or with undefined if the name is taken.
   */
  async putValue(
    object: string,
    value: unknown,
    meshVersion = FIRST_VERSION,
  ): Promise<Uint8Array | undefined> {
    const mark = [Uint8Array.of(formatOf(meshVersion)), versionBytesOf(meshVersion)]
    const stored = Buffer.concat([...mark, this.wrap(value, 0, this.path + object)])
    if (HASH_BYTES + stored.length > MOST_READ_BYTES)
      throw new RangeError(
        `the object ${object} would be too large to be read again. Choose a shorter retention`,
      )
    const hash = hashOf(stored)
    return (await this.objects.put(this.path + object, Buffer.concat([hash, stored]))) ? hash : undefined
  }

  /** Reads an object of {@link putValue}. Values that are kept together share an `allowance`. Rejects with BadObject. */
  async getValue<Value>(object: string, reader: ShapeReader<Value>, allowance = new MemoryAllowance()) {
    const fetched = await this.#fetchWhole(this.path + object)
    if (fetched === undefined) throw this.bad(object, 'is missing')
    const hash = hashOf(fetched.subarray(HASH_BYTES))
    if (Buffer.compare(hash, fetched.subarray(0, HASH_BYTES)) !== 0) throw this.bad(object, 'is damaged')
    const [format = 0] = fetched.subarray(HASH_BYTES)
    // 0.4 wrote no format, so the part follows the hash.
    const mark =
      format === PLAIN || format === ENCRYPTED
        ? readMark(FORMAT_OF_0_4, fetched.subarray(HASH_BYTES))
        : readMark(format, fetched.subarray(HASH_BYTES + 1))
    if (!isReadable(mark)) throw new ObjectOfOtherFormat(this.path + object, mark.format) // [other-format-stays-untouched]
    if (format === PLAIN && this.key) throw new PlainObjectOf04(this.path + object) // [key-refuses-plain]
    const packed = this.#decrypted(object, mark.rest, this.path + object)
    const value = this.#unpack(object, packed, reader, FREE_VALUE_BYTES, allowance)
    return { value, hash, format: mark.format, meshVersion: mark.meshVersion }
  }

  async #fetchWhole(name: string): Promise<Uint8Array | undefined> {
    const start = await this.objects.get(name, [0, SMALL_BYTES])
    if (start === undefined || start.length < SMALL_BYTES) return start
    const whole = this.#largeRead.then(() => this.objects.get(name))
    this.#largeRead = whole.then(
      () => {},
      () => {},
    )
    return whole
  }

  /** The names of the logs' objects and the manifests below that path, which ends with `/`, some at a time. */
  async *names(path: string): AsyncGenerator<readonly string[]> {
    for await (const page of pagesIn(this.objects, this.path + path))
      yield page.map(({ name }) => name.slice(this.path.length)).filter(isOwnName) // [remove-only-own]
  }

  /** Removes all of {@link names}. */
  async removeAll(path: string): Promise<void> {
    const found: string[] = []
    for await (const names of this.names(path)) {
      for (const name of names) found.push(this.path + name)
      if (found.length >= MOST_LISTED) await this.objects.remove(found.splice(0))
    }
    if (found.length > 0) await this.objects.remove(found)
  }

  bad(object: string, why: string): BadObject {
    return new BadObject(this.path + object, why)
  }
}

const endOf = ([, offset, length]: ArchivePart): number => offset + length

/** At least one part, unless none is left. */
function windowAt(parts: readonly ArchivePart[], from: number): readonly ArchivePart[] {
  let bytes = 0
  return parts.slice(from, from + WINDOW_PARTS).filter(([, , length], n) => {
    bytes += length
    return n === 0 || bytes <= WINDOW_BYTES
  })
}

function runsOf(parts: readonly ArchivePart[]): readonly (readonly ArchivePart[])[] {
  const runs: ArchivePart[][] = []
  for (const each of parts) {
    const last = runs.at(-1)?.at(-1)
    const skipped = last?.[0] === each[0] ? each[1] - endOf(last) : -1
    if (skipped >= 0 && skipped <= SKIPPED_BYTES) runs.at(-1)!.push(each)
    else runs.push([each])
  }
  return runs
}
