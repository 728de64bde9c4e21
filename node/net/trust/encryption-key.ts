// Reads the encryption keys, compares them with those with which this data directory was used before, and says how far
// a change of the key is.

import { isBytes } from '../../../checkpoint/realms.ts'
import { CIPHER_KEY_BYTES, Cipher } from '../../../checkpoint/records/cipher.ts'
import { list, object, text } from '../../../checkpoint/shapes.ts'
import type { KeyIds } from '../../../mesh/placement/candidates.ts'
import { actorsWithOldKey, peersWithKeys, peersWithOldFiles } from '../../../mesh/registry/keys.ts'
import { sizeOf } from '../../../mesh/registry/shard-table.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { BadInputError, WrongKeyError } from '../../api/errors.ts'
import type { EncryptionStatus, NodeOptions } from '../../api/node.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { readOrDiscard, writeCheckedFile } from '../transport/checked-file.ts'
import { MAX_PREVIOUS_KEYS } from '../transport/limits.ts'

/** 64 hex digits, or 43 or 44 characters of base64 or base64url. Undefined for anything else. */
function parseKey(text: string): Uint8Array | undefined {
  const trimmed = text.trim()
  if (/^[0-9a-fA-F]{64}$/.test(trimmed)) return Buffer.from(trimmed, 'hex')
  return /^([A-Za-z0-9_-]{43}|[A-Za-z0-9+/]{43})=?$/.test(trimmed)
    ? Buffer.from(trimmed, 'base64')
    : undefined
}

/** The peer's key first, then its previous ones. Empty if it has none. Throws BadInputError. */
export function ciphersOf(encryption: NodeOptions['encryption']): readonly Cipher[] {
  if (encryption === undefined) return []
  const { key, previous = [] } = encryption
  if (!Array.isArray(previous) || previous.length > MAX_PREVIOUS_KEYS)
    throw new BadInputError(`encryption.previous must be an array of at most ${MAX_PREVIOUS_KEYS} keys`)
  const ciphers = [
    cipherOf('encryption.key', key),
    ...previous.map((each, index) => cipherOf(`encryption.previous[${index}]`, each)),
  ]
  if (new Set(ciphers.map(({ keyId }) => keyId)).size < ciphers.length)
    throw new BadInputError(
      'encryption has the same key twice. Give the new key first, and each previous one once',
    )
  return ciphers
}

function cipherOf(option: string, key: unknown): Cipher {
  const bytes = typeof key === 'string' ? parseKey(key) : key
  if (isBytes(bytes) && bytes.length === CIPHER_KEY_BYTES) return new Cipher(bytes)
  throw new BadInputError(
    `${option} must be ${CIPHER_KEY_BYTES} random bytes, as a Uint8Array, 64 hex digits or base64 ("openssl rand -hex 32" makes some)`,
  )
}

/** The keys as other peers get to know them. */
export function describeKeys(ciphers: readonly Cipher[]): KeyIds {
  const [keyId, ...previousKeyIds] = ciphers.map((cipher) => cipher.keyId)
  return { ...(keyId !== undefined && { keyId }), ...(previousKeyIds.length > 0 && { previousKeyIds }) }
}

const storedIds = object<{ readonly ids: readonly string[] }>({ ids: list(text()) })

/**
 * Checks that a peer still has one of the keys that it had before. Otherwise its actors would go to other peers, or the
 * mesh would refuse it. Only the registry knows which of them are needed. `file` has their IDs. Throws WrongKeyError.
 */
export async function checkKeyOf(
  file: string,
  ciphers: readonly Cipher[],
  warn: (text: string) => void,
): Promise<void> {
  const known = (await readOrDiscard(file, storedIds, warn))?.ids
  if (known === undefined || ciphers.some(({ keyId }) => known.includes(keyId))) return
  throw new WrongKeyError(
    ciphers.length === 0
      ? `this data directory needs its encryption key (id ${known[0]}). Give the key, or move ${file} away to continue as a peer that only keeps copies`
      : `the given encryption key (id ${ciphers[0]!.keyId}) is not that of this data directory (id ${known[0]}). Give the right key, or give it as a previous one to change it. If the mesh has changed its key since, move ${file} away`,
  )
}

/** Stores the IDs only after the mesh has accepted this start with the keys. A refused key must not prevent later starts. */
export function rememberKeys(
  file: string,
  ciphers: readonly Cipher[],
  mesh: Pick<MeshHandle, 'admitted' | 'onRegistry'>,
  failed: (error: unknown) => void,
): void {
  let isDone = ciphers.length === 0
  const look = (): void => {
    if (isDone || !mesh.admitted) return
    isDone = true
    writeCheckedFile(file, { ids: ciphers.map(({ keyId }) => keyId) }).catch(failed)
  }
  mesh.onRegistry(look)
  look()
}

/** A sentence names this many peers or actors. */
const MAX_NAMED = 3

function named(names: readonly string[]): string {
  const more = names.length - MAX_NAMED
  return names.slice(0, MAX_NAMED).join(', ') + (more > 0 ? ` and ${more} more` : '')
}

/** Undefined if the mesh is not encrypted. */
export function encryptionStatus(registry: RegistryState): EncryptionStatus | undefined {
  const { keyId, keyChange } = registry
  if (keyId === undefined) return undefined
  if (keyChange !== undefined) {
    const left = actorsWithOldKey(registry)
    // Unassigned shards come first, because they make no progress by themselves.
    const unassigned = left.filter(({ owner }) => owner === null)
    const names = [...new Set([...unassigned, ...left])].map(({ key, owner }) =>
      owner === null ? `${key} (has no owner)` : key,
    )
    const actorsLeft = left.reduce((sum, shard) => sum + Math.max(1, sizeOf(shard)), 0)
    const purging = peersWithOldFiles(registry).map(({ name }) => name)
    const where = purging.length === 0 ? '' : ` on ${named(purging)}`
    const work =
      left.length === 0
        ? `all actors have the new key, and the files with the old one are being deleted${where}`
        : `actors are being written again, ${actorsLeft} to go: ${named(names)}`
    const detail = `${work}. Keep the old key (id ${keyChange.from})`
    return { keyId, stage: 'rewriting', actorsLeft, detail }
  }
  const peers = peersWithKeys(registry)
  const wanted = peers.find((peer) => peer.keyId !== keyId)?.keyId
  if (wanted !== undefined) {
    const behind = peers.filter((peer) => peer.keyId !== wanted).map(({ name }) => name)
    const when = behind.length === 0 ? 'in a moment' : `once it is the first key of ${named(behind)}`
    return {
      keyId,
      stage: 'waiting',
      actorsLeft: 0,
      detail: `the change to the key with id ${wanted} begins ${when}`,
    }
  }
  const spare = peers.filter((peer) => peer.previousKeyIds !== undefined).map(({ name }) => name)
  const detail =
    spare.length === 0
      ? ''
      : `previous keys can be dropped from ${named(spare)}. Older backups still need them`
  return { keyId, stage: 'settled', actorsLeft: 0, detail }
}
