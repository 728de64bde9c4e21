// Encrypts the parts of archives and backup files (parts.ts), so that whoever stores them can neither read nor change them.
//
// - [ciphertext-bound-to-label] An encrypted text is bound to a label, such as the name of its object. It does not decrypt
//   under another label, so an attacker cannot exchange two texts.
// - [no-nonce-reuse] No key is used for two texts with one nonce. Each text gets 24 random bytes: 12 derive its own key
//   from the archive's key (HMAC-SHA256), and 12 are the AES-GCM nonce under that key. With random nonces alone, one key
//   would be good for only 2^32 texts. A counter would have to survive every crash and every copied process. With both
//   halves, a collision has a chance of 2^-32 after 2^80 texts.
// - [tampering-throws] A text that was changed, cut or moved throws. It never decrypts to something else.

import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  type KeyObject,
  randomBytes,
} from 'node:crypto'
import { assertNotFreed } from '../owned-bytes.ts'

export const CIPHER_KEY_BYTES = 32

const HALF_BYTES = 12
const NONCE_BYTES = 2 * HALF_BYTES
const TAG_BYTES = 16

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

  /** The nonce, the ciphertext and the tag. */
  encrypt(label: string, text: Uint8Array): Uint8Array {
    assertNotFreed(text)
    const nonce = this.#random(NONCE_BYTES)
    const gcm = createCipheriv('aes-256-gcm', this.#keyOf(nonce), nonce.subarray(HALF_BYTES)) // [no-nonce-reuse]
    gcm.setAAD(Buffer.from(label)) // [ciphertext-bound-to-label]
    return Buffer.concat([nonce, gcm.update(text), gcm.final(), gcm.getAuthTag()])
  }

  /** [tampering-throws] */
  decrypt(label: string, bytes: Uint8Array): Uint8Array {
    if (bytes.length < NONCE_BYTES + TAG_BYTES) throw new RangeError('it is too short to be encrypted data')
    const nonce = bytes.subarray(0, NONCE_BYTES)
    const gcm = createDecipheriv('aes-256-gcm', this.#keyOf(nonce), nonce.subarray(HALF_BYTES), {
      authTagLength: TAG_BYTES,
    })
    gcm.setAAD(Buffer.from(label))
    gcm.setAuthTag(bytes.subarray(-TAG_BYTES))
    return Buffer.concat([gcm.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), gcm.final()])
  }

  /** The tag of a frame in a backup of 0.2 or 0.3, which also covers the tag `before` it. */
  backupTag(before: Uint8Array, frame: Uint8Array): Uint8Array {
    return this.#derive('backup', Buffer.concat([before, frame]))
  }

  /** As a KeyObject: Node.js also accepts bytes, but is four times slower with them. */
  #keyOf(nonce: Uint8Array): KeyObject {
    return createSecretKey(this.#derive('text', nonce.subarray(0, HALF_BYTES)))
  }

  /** Each use has its own `purpose`, so that no derived value reveals another one. */
  #derive(purpose: string, from: Uint8Array): Buffer {
    return createHmac('sha256', this.#key).update(`actor-mesh/1 ${purpose} `).update(from).digest()
  }
}
