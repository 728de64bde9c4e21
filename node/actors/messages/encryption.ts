// Which actors are encrypted.

import type { Keyring } from '../../../checkpoint/records/keyring.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'

/**
 * Undefined if nothing is encrypted. Throws if this peer does not have the actor's key. A peer with a key never reads or
 * writes plain records, whatever the entry says: peers without the key keep the registry, too.
 */
export function cipherFor(
  { key, options }: Pick<ShardEntry, 'key' | 'options'>,
  cipher: Keyring | undefined,
): Keyring | undefined {
  if (options.keyId === undefined) return cipher
  if (cipher?.has(options.keyId)) return cipher
  throw new Error(`this peer has not the key that ${key} is encrypted with (id ${options.keyId})`)
}
