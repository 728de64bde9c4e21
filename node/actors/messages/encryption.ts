// Which actors are encrypted, and how their entries in the registry are.

import type { Keyring } from '../../../checkpoint/records/keyring.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { ActorEntry, GroupOptions } from '../../../mesh/registry/types.ts'

/**
 * Undefined if nothing is encrypted. Throws if this peer does not have the actor's key. A peer with a key never reads or
 * writes plain records, whatever the entry says: peers without the key keep the registry, too.
 */
export function cipherFor({ key, options }: ActorEntry, cipher: Keyring | undefined): Keyring | undefined {
  if (options.keyId === undefined) return cipher
  if (cipher?.has(options.keyId)) return cipher
  throw new Error(`this peer has not the key that ${key} is encrypted with (id ${options.keyId})`)
}

/** The arguments of the actor's first start, from the registry. */
export function initOf(entry: ActorEntry, cipher: Keyring | undefined): Uint8Array {
  const { init, key: actor } = entry
  if (init.length === 0) return init
  return cipherFor(entry, cipher)?.decrypt({ what: 'init', actor }, init) ?? init
}

/** The options and arguments of a new actor. */
export interface Made {
  readonly options: GroupOptions
  readonly init: Uint8Array
}

/** Encrypts the arguments if there is a key. */
export function encrypted(actor: ActorKey, { options, init }: Made, cipher: Keyring | undefined): Made {
  if (cipher === undefined) return { options, init }
  return {
    options: { ...options, keyId: cipher.keyId },
    init: init.length === 0 ? init : cipher.encrypt({ what: 'init', actor }, init),
  }
}
