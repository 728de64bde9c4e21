// A backup is one file, written from beginning to end. Its last frame proves that it is complete.
//
//     magic · frames: length, checksum (4 bytes each, big endian), one value (CBOR)
//
// The first value is the head, pieces of logs follow, and the last value is the number of frames. The pieces are the
// blocks of the journals, without deleted actors. Their records are encrypted as in the journals.
//
// Anybody can compute a checksum. So a backup with a key begins with the
// key's ID, and each later frame ends with a tag.
//
// - [chained-backup-tags] A tag covers its frame and the tag before it. So no frame can be changed, dropped, moved, or
//   taken from another backup. Nothing of a frame is used before its tag is checked.

import { randomBytes, timingSafeEqual } from 'node:crypto'
import { type FileHandle, open, realpath, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import type { Ancestor, LogKey, Pointer, StoreHardState } from '../mesh-types.ts'
import { bytes, count, list, number, object, optional, text, tryRead, tuple, where } from '../shapes.ts'
import { codeOf, reasonOf } from '../store/errors.ts'
import { openFile, syncDirectory } from '../store/files.ts'
import type { Cipher } from './cipher.ts'
import { decode, encode } from './codec.ts'

const MAGIC = Buffer.from('ACTOR-MESH BACKUP 2\n')
const FRAME_BYTES = 8
const TAG_BYTES = 32
const FIRST_TAG: Uint8Array = new Uint8Array(TAG_BYTES)

export interface BackupHead {
  /** The time of the consistent cut, in wall-clock milliseconds. */
  readonly at: number
  /** The registry, encoded as in its own snapshots. */
  readonly registry: unknown
  /** How many blocks of each log follow. */
  readonly logs: readonly (readonly [log: LogKey, length: number])[]
}

/** The identity of one peer, without any of its data. */
export interface PeerHead {
  readonly at: number
  /** The content of the files in the data directory. */
  readonly identity: Uint8Array
  readonly secret?: Uint8Array | undefined
  /** ID of the mesh's encryption key, if it has one. */
  readonly keyId: string | undefined
  readonly pointer: Pointer
  /** All those of the pointer [store-knows-all-ancestors]. */
  readonly ancestors: readonly Ancestor[]
  readonly peers: StoreHardState['peers']
}

/** Some blocks of a log. The blocks of one log follow each other. */
export interface BackupPiece {
  readonly log: LogKey
  readonly blocks: readonly Uint8Array[]
}

/** The file is no backup, or is damaged, cut off or forged, or needs another key. */
export class BackupUnreadable extends Error {
  override name = 'BackupUnreadable'
  readonly why: string
  readonly advice: string
  constructor(file: string, why: string, cause?: unknown, advice = 'Use another backup') {
    super(`${file} can't be restored: ${why}. Nothing was changed. ${advice}.`, { cause })
    this.why = why
    this.advice = advice
  }
}

/**
 * Writes a backup. The file gets its name only when it is complete and synced. Resolves with its size in bytes. If
 * several backups are written to the same name at the same time, the last complete one stays.
 */
export async function writeBackup(
  name: string,
  head: BackupHead | PeerHead,
  pieces: AsyncIterable<BackupPiece> | readonly BackupPiece[],
  key?: Cipher,
): Promise<number> {
  const file = await replaceable(name)
  const begun = `${file}.${randomBytes(4).toString('hex')}.part`
  const handle = await openFile(begun, 'wx', 0o600)
  try {
    await handle.write(MAGIC)
    let bytes = MAGIC.length + (key ? await writeFrame(handle, encode({ taggedBy: key.keyId })) : 0)
    let frames = 0
    let tag = FIRST_TAG
    const write = async (value: Frame): Promise<void> => {
      const content = encode(value)
      if (key) tag = key.backupTag(tag, content)
      bytes += await writeFrame(handle, key ? Buffer.concat([content, tag]) : content)
      frames++
    }
    await write(head)
    for await (const piece of pieces) await write(piece)
    await write({ frames })
    await handle.sync()
    await handle.close()
    await rename(begun, file)
    await syncDirectory(dirname(file))
    return bytes
  } catch (error) {
    await handle.close().catch(() => {})
    await rm(begun, { force: true })
    throw error
  }
}

/** Follows symbolic links to the file, so that they stay. Throws for a device or a directory, which a backup would replace. */
async function replaceable(name: string): Promise<string> {
  const there = await stat(name).catch(() => undefined)
  if (there === undefined) return name
  if (!there.isFile()) throw new Error('it is not a file. Give the name of a new one')
  return realpath(name)
}

async function writeFrame(handle: FileHandle, payload: Uint8Array): Promise<number> {
  const header = Buffer.alloc(FRAME_BYTES)
  header.writeUInt32BE(payload.length, 0)
  header.writeUInt32BE(crc32(payload), 4)
  await handle.writeFile(header)
  await handle.writeFile(payload)
  return FRAME_BYTES + payload.length
}

type Frame = BackupHead | PeerHead | BackupPiece | { readonly taggedBy: string } | { readonly frames: number }

/** Each kind of frame, by the field that only it has. */
const FRAMES: Readonly<Record<string, (value: unknown) => unknown>> = {
  registry: object<Omit<BackupHead, 'registry'>>({ at: number, logs: list(tuple(text(), count)) }),
  identity: object<Pick<PeerHead, 'at' | 'identity' | 'secret'>>({
    at: number,
    identity: bytes,
    secret: optional(bytes),
  }),
  log: object<BackupPiece>({ log: text(), blocks: list(bytes) }),
  taggedBy: object({
    taggedBy: where((id) => typeof id === 'string' && /^[0-9a-f]{32}$/.test(id), 'a key ID'),
  }),
  frames: object({ frames: count }),
}

/** Undefined for malformed bytes, which can have a valid checksum. */
const frameIn = (payload: Uint8Array): Frame | undefined =>
  tryRead(() => {
    const value = decode(payload) as Frame
    FRAMES[Object.keys(FRAMES).find((field) => field in value) ?? 'frames']!(value)
    return value
  }, payload)

function keyFor(file: string, first: Frame, keys: readonly Cipher[]): Cipher | undefined {
  if (!('taggedBy' in first) || Object.keys(first).length > 1) {
    if (keys.length === 0) return undefined // [keys-require-tags]
    const advice = 'If it should be encrypted, do not trust it. If not, restore it without a key'
    throw new BackupUnreadable(file, 'it was not made with an encryption key', undefined, advice)
  }
  const key = keys.find(({ keyId }) => keyId === first.taggedBy)
  if (key !== undefined) return key
  const advice = 'Give that key, first or as a previous one (--encryption-key-file, or the option encryption)'
  throw new BackupUnreadable(file, `it needs its encryption key (id ${first.taggedBy})`, undefined, advice)
}

/** Calls back with the head, and then with each piece. Throws {@link BackupUnreadable}, maybe after some pieces. */
export async function readBackup(
  file: string,
  {
    head,
    peer,
    piece,
  }: {
    head: (head: BackupHead) => unknown
    peer: (peer: PeerHead) => unknown
    piece: (piece: BackupPiece) => unknown
  },
  keys: readonly Cipher[] = [],
): Promise<void> {
  const handle = await open(file, 'r').catch((error: unknown) => {
    const why = codeOf(error) === 'ENOENT' ? 'there is no such file' : reasonOf(error)
    throw new BackupUnreadable(file, why, error)
  })
  try {
    const { size } = await handle.stat()
    const take = async (length: number): Promise<Buffer> => {
      if (length > size) throw new BackupUnreadable(file, 'it is damaged')
      const bytes = Buffer.alloc(length)
      for (let done = 0; done < length; ) {
        const { bytesRead } = await handle.read(bytes, done, length - done)
        if (bytesRead === 0) throw new BackupUnreadable(file, 'its end is missing')
        done += bytesRead
      }
      return bytes
    }
    if (size < MAGIC.length || !(await take(MAGIC.length)).equals(MAGIC))
      throw new BackupUnreadable(file, 'it is not a backup, or this release cannot read it')
    let key: Cipher | undefined
    let tag = FIRST_TAG
    const next = async (): Promise<Frame> => {
      const header = await take(FRAME_BYTES)
      const payload = await take(header.readUInt32BE(0))
      if (header.readUInt32BE(4) !== crc32(payload)) throw new BackupUnreadable(file, 'it is damaged')
      const content = key ? payload.subarray(0, -TAG_BYTES) : payload
      if (key) {
        tag = key.backupTag(tag, content)
        if (content.length === 0 || !timingSafeEqual(tag, payload.subarray(-TAG_BYTES)))
          throw new BackupUnreadable(file, 'somebody without its key has changed it') // [chained-backup-tags]
      }
      const value = frameIn(content)
      if (value === undefined) throw new BackupUnreadable(file, 'it is damaged')
      return value
    }
    const first = await next()
    key = keyFor(file, first, keys)
    for (let frames = 0; ; frames++) {
      const value = frames === 0 && !key ? first : await next()
      if ('registry' in value) await head(value)
      else if ('identity' in value) await peer(value)
      else if ('log' in value) await piece(value)
      else if ('frames' in value && value.frames === frames) return
      else throw new BackupUnreadable(file, 'a part of it is missing')
    }
  } finally {
    await handle.close()
  }
}
