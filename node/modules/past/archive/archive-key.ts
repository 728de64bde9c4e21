// The key of an archive or a backup file: reads the option, and keeps a peer from doing without a key by mistake.
//
// - [no-plain-copy-by-accident] While any member has a key for its archive, a peer without a key writes no archive and no
//   backup, and restores no actors from one. [one-key-per-address] is not enough: a hostile store could pretend to be
//   empty, and the peer would begin a plain archive there.

import { CIPHER_KEY_BYTES, Cipher } from '../../../../checkpoint/archive/cipher.ts'
import { keyBytesOf } from '../../../../checkpoint/key-text.ts'
import { isBytes } from '../../../../checkpoint/realms.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import { MeshError } from '../../../api/errors.ts'
import { checkDefined } from '../../../api/option-names.ts'

/** Undefined if the options have no `key`. `where` names them. Throws BAD_INPUT. */
export function keyIn(options: { readonly key?: Uint8Array | string }, where: string): Cipher | undefined {
  checkDefined(options, ['key'], where, 'to do without encryption')
  const { key } = options
  if (key === undefined) return undefined
  const bytes = typeof key === 'string' ? keyBytesOf(key) : key
  if (isBytes(bytes) && bytes.length === CIPHER_KEY_BYTES) return new Cipher(bytes)
  throw new MeshError(
    'BAD_INPUT',
    `${where}.key must be ${CIPHER_KEY_BYTES} random bytes, as a Uint8Array, 64 hex digits or base64 ("openssl rand -hex 32" makes some)`,
  )
}

/** For a peer without a key [no-plain-copy-by-accident]. Throws BAD_INPUT. */
export function checkNobodyHasKey(registry: RegistryState | undefined): void {
  const holder = registry?.peers.values().find(({ hasArchiveKey }) => hasArchiveKey)
  if (holder === undefined) return
  throw new MeshError(
    'BAD_INPUT',
    `${holder.name} has a key for its archive, and this peer has none. Give it the same archive and key (archive.key, --archive-key-file), or give a key for this one backup (key, --key-file)`,
  )
}
