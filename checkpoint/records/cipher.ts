// Encrypts the data of users, with a key that replicas need not have. A peer without the key can keep journals and the
// registry, but not read that data.
//
// - [ciphertext-bound-to-place] An encrypted text is bound to its place: an actor's record of one epoch, sequence and
//   kind, one of the parts of such a record, or a state that is being sent. It does not decrypt elsewhere, so an attacker
//   with disk access cannot exchange two of them.
// - [no-nonce-reuse] No key is used for two texts with one nonce. Each text gets 24 random bytes: 12 derive its own key
//   from the mesh's key (HMAC-SHA256), and 12 are the AES-GCM nonce under that key. With random nonces alone, one key
//   would be good for 2^32 texts, which a busy mesh writes in days. A counter would have to survive every crash and
//   every copied process. With both halves, a collision has a chance of 2^-32 after 2^80 texts.
// - [tampering-throws] A text that was changed, cut or moved throws. It never decrypts to something else.

import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  type KeyObject,
  randomBytes,
} from 'node:crypto'
import type { ActorKey } from '../mesh-types.ts'
import type { RecordHead } from './records.ts'

export const CIPHER_KEY_BYTES = 32

const VERSION = 1
/** First byte of a part, for records whose parts are encrypted one by one. */
const PART_VERSION = 2
const HALF_BYTES = 12
const NONCE_BYTES = 2 * HALF_BYTES
const TAG_BYTES = 16
/** How many bytes longer an encrypted text is. */
export const CIPHER_OVERHEAD_BYTES = 1 + NONCE_BYTES + TAG_BYTES

/** The place of an encrypted text [ciphertext-bound-to-place]. */
export type CipherPlace =
  | ({ readonly what: 'record' } & RecordHead)
  | ({ readonly what: 'part'; readonly part: number; readonly parts: number } & RecordHead)
  /** A state on its way from the actor, or to it. */
  | { readonly what: 'sent'; readonly actor: ActorKey }
  /** A part of an archive. */
  | { readonly what: 'archived'; readonly label: string }
  /** An entry of encrypted-table.ts. */
  | { readonly what: 'table'; readonly key: string; readonly stamp: number }

class UndecipherableText extends Error {
  override name = 'UndecipherableText'
}

export class Cipher {
  /** Identifies the key without revealing it. 32 hex digits. */
  readonly keyId: string
  readonly #key: KeyObject
  readonly #random: (bytes: number) => Uint8Array

  /** `key`: 32 bytes of full entropy. `random` must never repeat itself. */
  constructor(key: Uint8Array, random: (bytes: number) => Uint8Array = randomBytes) {
    if (key.length !== CIPHER_KEY_BYTES)
      throw new RangeError(`a key has ${CIPHER_KEY_BYTES} bytes, not ${key.length}`)
    this.#key = createSecretKey(key)
    this.#random = random
    this.keyId = this.#derive('key id', new Uint8Array()).toString('hex').slice(0, 32)
  }

  encrypt(place: CipherPlace, text: Uint8Array): Uint8Array {
    const nonce = this.#random(NONCE_BYTES)
    const gcm = createCipheriv('aes-256-gcm', this.#keyOf(nonce), nonce.subarray(HALF_BYTES)) // [no-nonce-reuse]
    gcm.setAAD(bytesOf(place)) // [ciphertext-bound-to-place]
    const body = gcm.update(text)
    return Buffer.concat([Uint8Array.of(versionOf(place)), nonce, body, gcm.final(), gcm.getAuthTag()])
  }

  /** Throws {@link UndecipherableText} [tampering-throws]. */
  decrypt(place: CipherPlace, bytes: Uint8Array): Uint8Array {
    if (bytes[0] !== versionOf(place) || bytes.length < CIPHER_OVERHEAD_BYTES)
      throw new UndecipherableText(`${textOf(place)} is not encrypted as it should be`)
    const nonce = bytes.subarray(1, 1 + NONCE_BYTES)
    const gcm = createDecipheriv('aes-256-gcm', this.#keyOf(nonce), nonce.subarray(HALF_BYTES), {
      authTagLength: TAG_BYTES,
    })
    gcm.setAAD(bytesOf(place))
    gcm.setAuthTag(bytes.subarray(-TAG_BYTES))
    try {
      return Buffer.concat([gcm.update(bytes.subarray(1 + NONCE_BYTES, -TAG_BYTES)), gcm.final()])
    } catch (cause) {
      throw new UndecipherableText(
        `${textOf(place)} was changed after it was written, or belongs somewhere else: it is not used`,
        { cause },
      )
    }
  }

  /** As a KeyObject: Node.js also accepts bytes, but is four times slower with them. */
  #keyOf(nonce: Uint8Array): KeyObject {
    return createSecretKey(this.#derive('text', nonce.subarray(0, HALF_BYTES)))
  }

  /** Each use has its own label, so that no derived value reveals another one. */
  #derive(label: string, from: Uint8Array): Buffer {
    return createHmac('sha256', this.#key).update(`actor-mesh/1 ${label} `).update(from).digest()
  }
}

/** Whether the bytes are one part of a record whose parts are encrypted one by one. */
export const isEncryptedPart = (bytes: Uint8Array): boolean => bytes[0] === PART_VERSION

const versionOf = ({ what }: CipherPlace): number => (what === 'part' ? PART_VERSION : VERSION)

/** Different places have different bytes. */
const bytesOf = (place: CipherPlace): Uint8Array => Buffer.from(JSON.stringify(fieldsOf(place)))

function fieldsOf(place: CipherPlace): readonly unknown[] {
  if (place.what === 'sent') return [place.what, place.actor]
  if (place.what === 'archived') return [place.what, place.label]
  if (place.what === 'table') return [place.what, place.key, place.stamp]
  return [
    ...[place.what, place.actor, place.incarnation, place.epoch, place.sequence, place.kind],
    ...(place.what === 'part' ? [place.part, place.parts] : []),
  ]
}

function textOf(place: CipherPlace): string {
  if (place.what === 'sent') return `the state that was sent for ${place.actor}`
  if (place.what === 'archived') return 'a part of the archive'
  if (place.what === 'table') return `the table's entry ${place.key}`
  return `record ${place.sequence} of ${place.actor}, of its epoch ${place.epoch},`
}
