// The backup file of 0.1, 0.2 and 0.3:
//
//     magic · frames: length, CRC-32 (4 bytes each, big endian), one value (CBOR)
//
// The first value has the registry, pieces of journals follow, and the last value is the number of frames before it. The magic
// of 0.3 has the digit 2. That of 0.1 and 0.2 has the digit 1, and their blocks are wrapped in hypercore's proofs.
//
// With a key, 0.2 and 0.3 began with the key's ID, and ended each later frame with a tag, which covers the frame and the tag
// before it. 0.1 had no tags: it encrypted only its records.

import { timingSafeEqual } from 'node:crypto'
import { readSync } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import type { LogKey } from '../../../mesh/ids.ts'
import { decode } from '../../records/codec.ts'
import { anything, bytes, count, list, number, object, optional, text, tryRead, tuple } from '../../shapes.ts'

const MAGIC = /^ACTOR-MESH BACKUP ([12])\n$/
const MAGIC_BYTES = 20
const PREFIX_BYTES = 8
const TAG_BYTES = 32

/** What these backups need of a `Cipher`, which still derives its keys as those releases did. */
export interface OldCipher {
  readonly keyId: string
  decrypt(label: string, bytes: Uint8Array): Uint8Array
  backupTag(before: Uint8Array, frame: Uint8Array): Uint8Array
}

/** The message is a clause about the file, and `advice` a sentence without its full stop. */
export class UnreadableOldBackup extends Error {
  override name = 'UnreadableOldBackup'
  readonly advice: string

  constructor(why: string, advice = 'Use another backup') {
    super(why)
    this.advice = advice
  }
}

export const needsKey = (keyId: string): Error =>
  new UnreadableOldBackup(
    `it needs the encryption key of its mesh (id ${keyId})`,
    'Give that key (key, --key-file)',
  )

/** Whoever gives a key relies on it to show that the backup is genuine, and a forger can leave the encryption out. */
export const notEncrypted = (): Error =>
  new UnreadableOldBackup(
    'it was not made with an encryption key',
    'If it should be encrypted, do not trust it. If not, restore it without a key (key, --key-file, MESH_ARCHIVE_KEY_FILE)',
  )

const damaged = (): Error => new UnreadableOldBackup('it is damaged')
const incomplete = (): Error => new UnreadableOldBackup('a part of it is missing')

export interface OldHead {
  /** The time of the consistent cut, in wall-clock milliseconds. */
  readonly at: number
  readonly registry: unknown
  /** The journals in the file, each with its length at the cut. */
  readonly lengths: ReadonlyMap<LogKey, number>
  readonly hasProofs: boolean
  readonly hasTags: boolean
}

export interface OldBlock {
  readonly journal: LogKey
  readonly blockNumber: number
  readonly block: Uint8Array
  /** Where `block` begins in the file. */
  readonly position: number
}

const keyFrame = object<{ taggedBy: string }>({ taggedBy: text(32, 32) })
const peerFrame = object<{ identity: Uint8Array }>({ identity: bytes })
const headFrame = object({
  at: number,
  registry: anything,
  logs: list(tuple<[LogKey, number]>(text(), count)),
})
const piece = object({ log: text<LogKey>(), blocks: optional(list(bytes)), proofs: optional(list(bytes)) })
const lastFrame = object<{ frames: number }>({ frames: count })

interface Frame {
  readonly value: unknown
  readonly content: Buffer
  readonly position: number
}

/** Read `head` first, and then `blocks`. Both reject with {@link UnreadableOldBackup}. */
export class OldBackupFile {
  readonly #handle: FileHandle
  readonly #size: number
  readonly #hasProofs: boolean
  #position = MAGIC_BYTES
  #tagging: { readonly key: OldCipher; last: Uint8Array } | undefined

  private constructor(handle: FileHandle, size: number, hasProofs: boolean) {
    this.#handle = handle
    this.#size = size
    this.#hasProofs = hasProofs
  }

  /** Undefined if the file is no backup of these releases. */
  static async of(handle: FileHandle): Promise<OldBackupFile | undefined> {
    const { buffer } = await handle.read(Buffer.alloc(MAGIC_BYTES), 0, MAGIC_BYTES, 0)
    const digit = MAGIC.exec(buffer.toString('latin1'))?.[1]
    return digit === undefined
      ? undefined
      : new OldBackupFile(handle, (await handle.stat()).size, digit === '1')
  }

  async head(key: OldCipher | undefined): Promise<OldHead> {
    let { value } = await this.#next()
    const keyId = tryRead(keyFrame, value)?.taggedBy
    if (keyId !== undefined) {
      if (key?.keyId !== keyId) throw needsKey(keyId)
      this.#tagging = { key, last: new Uint8Array(TAG_BYTES) }
      value = (await this.#next()).value
    }
    if (tryRead(peerFrame, value))
      throw new UnreadableOldBackup(
        'it has only the identity of one peer of actor-mesh 0.3 or earlier, and no actors',
        'Use a backup of the whole mesh',
      )
    const head = tryRead(headFrame, value)
    if (head === undefined) throw damaged()
    const { at, registry, logs } = head
    return { at, registry, lengths: new Map(logs), hasProofs: this.#hasProofs, hasTags: keyId !== undefined }
  }

  /** The blocks of each journal come in order. Only the end shows that the file is complete. */
  async *blocks({ lengths }: OldHead): AsyncGenerator<OldBlock> {
    const read = new Map<LogKey, number>()
    for (let frames = 1; ; frames++) {
      const { value, content, position } = await this.#next()
      const last = tryRead(lastFrame, value)
      if (last !== undefined) {
        if (last.frames === frames && [...lengths].every(([log, length]) => read.get(log) === length)) return
        throw incomplete()
      }
      const { log: journal, blocks, proofs } = tryRead(piece, value) ?? {}
      const items = this.#hasProofs ? proofs : blocks
      if (journal === undefined || items === undefined) throw damaged()
      let offset = 0
      for (const item of items) {
        const blockNumber = read.get(journal) ?? 0
        read.set(journal, blockNumber + 1)
        // The decoder does not say where an item was. Each lies a few bytes behind the one before, so the search is short.
        const start = content.indexOf(item, offset)
        offset = start + item.length
        const block = this.#hasProofs ? blockIn(item, blockNumber) : item
        yield { journal, blockNumber, block, position: position + offset - block.length }
      }
    }
  }

  /** Reads bytes of a block again. Synchronous, because an actor has thousands of tiny records. */
  read(position: number, length: number): Buffer {
    const buffer = Buffer.allocUnsafeSlow(length)
    for (let done = 0; done < length;) {
      const got = readSync(this.#handle.fd, buffer, done, length - done, position + done)
      if (got === 0) throw new UnreadableOldBackup('its end is missing')
      done += got
    }
    return buffer
  }

  async #next(): Promise<Frame> {
    const prefix = await this.#take(PREFIX_BYTES)
    const position = this.#position
    const payload = await this.#take(prefix.readUInt32BE(0))
    if (crc32(payload) !== prefix.readUInt32BE(4)) throw damaged()
    const content = this.#withoutTag(payload)
    return { value: tryRead(() => decode(content), content), content, position }
  }

  #withoutTag(payload: Buffer): Buffer {
    const tagging = this.#tagging
    if (tagging === undefined) return payload
    const content = payload.subarray(0, -TAG_BYTES)
    tagging.last = tagging.key.backupTag(tagging.last, content)
    if (content.length > 0 && timingSafeEqual(tagging.last, payload.subarray(-TAG_BYTES))) return content
    throw new UnreadableOldBackup('somebody without its key has changed it')
  }

  async #take(length: number): Promise<Buffer> {
    if (length > this.#size - this.#position)
      throw new UnreadableOldBackup('it is damaged, or its end is missing')
    const buffer = Buffer.alloc(length)
    for (let done = 0; done < length;) {
      const { bytesRead } = await this.#handle.read(buffer, done, length - done, this.#position + done)
      if (bytesRead === 0) throw new UnreadableOldBackup('its end is missing')
      done += bytesRead
    }
    this.#position += length
    return buffer
  }
}

/**
 * A proof is: version (1 byte) · public key (32) · block number (6) · signature (68) · number of roots (1) · roots (38 each) ·
 * the signature of the tree before (68, not in block 0) · the block. The signatures vouch for nothing here, because the file
 * names the journals' keys itself.
 */
function blockIn(proof: Uint8Array, blockNumber: number): Uint8Array {
  const view = Buffer.from(proof.buffer, proof.byteOffset, proof.length)
  if (view.length < 108 || view[0] !== 1) throw damaged()
  if (view.readUIntBE(33, 6) !== blockNumber) throw incomplete()
  return proof.subarray(108 + 38 * view.readUInt8(107) + (blockNumber === 0 ? 0 : 68))
}
