// 0.4 could encrypt the body of each record, and encrypted its archives and backups with the same key. Later releases write
// plain records. But blocks are signed, so the encrypted ones stay until a compaction has copied their actors.
//
//     1, or 2 for one part of a record · 24 random bytes · AES-256-GCM · its tag
//
// The keys come from the file that MESH_OLD_KEY_FILE names, which has one key on each line, as the key file of 0.4 had. Unlike
// an option, the variable reaches each command, thread and attached process that may meet such a record.
//
// A rope begins with the same two numbers, and a ciphertext does not name its key. So only the tag proves that a body is
// encrypted.

import { createDecipheriv, createHmac } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { keyBytesOf } from '../key-text.ts'
import { reasonOf } from '../store/errors.ts'
import { textOf } from '../text.ts'

export const OLD_KEY_FILE = 'MESH_OLD_KEY_FILE'

const WHOLE = 1
const PART = 2
const HALF_BYTES = 12
const NONCE_BYTES = 2 * HALF_BYTES
const TAG_BYTES = 16

/** The `Cipher` of an archive is one, too: only the labels and the first byte have changed since 0.4. */
interface Key {
  readonly keyId: string
  /** Throws unless the key has encrypted `bytes` under `label`. */
  decrypt(label: string, bytes: Uint8Array): Uint8Array
}

interface RecordPlace {
  readonly actor: string
  readonly incarnation: number
  readonly epoch: number
  readonly sequence: number
  readonly kind: string
}

let known: { readonly file: string; readonly keys: readonly Key[] } | undefined

/** Throws if the file cannot be used. */
export function oldKeys(): readonly Key[] {
  const file = process.env[OLD_KEY_FILE]
  if (!file) return []
  try {
    if (known?.file !== file)
      known = { file, keys: textOf(readFileSync(file)).trim().split(/\s+/).map(keyOf) }
    return known.keys
  } catch (cause) {
    throw new Error(`${OLD_KEY_FILE} names ${file}, which cannot be used: ${reasonOf(cause)}`, { cause })
  }
}

function keyOf(line: string): Key {
  const key = keyBytesOf(line)
  if (key === undefined) throw new Error('each line must be a key, as 64 hex digits or in base64')
  const derive = (purpose: string, from: Uint8Array): Buffer =>
    createHmac('sha256', key).update(`actor-mesh/1 ${purpose} `).update(from).digest()
  return {
    keyId: derive('key id', new Uint8Array()).toString('hex').slice(0, 32),
    decrypt(label, bytes) {
      const salt = bytes.subarray(0, HALF_BYTES)
      const nonce = bytes.subarray(HALF_BYTES, NONCE_BYTES)
      const gcm = createDecipheriv('aes-256-gcm', derive('text', salt), nonce, { authTagLength: TAG_BYTES })
      gcm.setAAD(Buffer.from(label))
      gcm.setAuthTag(bytes.subarray(-TAG_BYTES))
      return Buffer.concat([gcm.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), gcm.final()])
    },
  }
}

/** What keeps this process from reading records under the keys with these IDs, as a clause. Undefined if nothing does. */
export function whyKeysAreMissing(ids: readonly string[]): string | undefined {
  try {
    const missing = ids.find((id) => !oldKeys().some(({ keyId }) => keyId === id))
    return missing && `the key with the id ${missing} is not in the file that ${OLD_KEY_FILE} names`
  } catch (error) {
    return reasonOf(error)
  }
}

/** A sentence without its full stop, for each message about a missing key. */
export const GIVE_OLD_KEYS = `Set ${OLD_KEY_FILE} on each peer to a file with the keys of 0.4, one on each line. This release writes new records unencrypted, so put the data directories on encrypted volumes, and give the key as that of the archive, too (archive.key, --archive-key-file)`

export function opened(
  keys: readonly Key[],
  place: readonly unknown[],
  text: Uint8Array,
): Uint8Array | undefined {
  for (const key of keys)
    try {
      return key.decrypt(JSON.stringify(place), text.subarray(1))
    } catch {
      // The next key may fit.
    }
  return undefined
}

const mayBeEncrypted = ([first]: readonly Uint8Array[]): boolean =>
  first?.[0] === WHOLE || first?.[0] === PART

/** The plain parts of a record's body. Returns `parts` itself unless one of the old keys has encrypted them. */
export function plainParts(record: RecordPlace, parts: readonly Uint8Array[]): readonly Uint8Array[] {
  const keys = mayBeEncrypted(parts) ? oldKeys() : []
  if (keys.length === 0) return parts
  const place = [record.actor, record.incarnation, record.epoch, record.sequence, record.kind]
  if (parts[0]![0] === WHOLE) {
    const text = opened(keys, ['record', ...place], Buffer.concat(parts))
    return text ? [text] : parts
  }
  const texts: Uint8Array[] = []
  for (const [n, part] of parts.entries()) {
    const text = opened(keys, ['part', ...place, n, parts.length], part)
    if (text === undefined) return parts
    texts.push(text)
  }
  return texts
}

/**
 * Undefined unless 0.4 has encrypted that part of an archive: with the reader's `own` key, or with an old key from before a
 * change of keys. `id`: that of the part's key.
 */
export function plainArchivePart(
  own: Key,
  id: string,
  label: string,
  text: Uint8Array,
): Uint8Array | undefined {
  const keys = own.keyId === id ? [own] : oldKeys().filter(({ keyId }) => keyId === id)
  return opened(keys, ['archived', label], text)
}
