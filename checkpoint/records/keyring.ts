// The keys of one peer. It encrypts with the one that the mesh uses at that moment, and decrypts with any of them. A
// ciphertext does not name its key: with a wrong one, its tag does not match [tampering-throws].

import type { Cipher, CipherPlace } from './cipher.ts'

/** One key, or several. */
export type Keys = Pick<Cipher, 'keyId' | 'encrypt' | 'decrypt'>

export class Keyring implements Keys {
  readonly ciphers: readonly Cipher[]
  readonly #used: () => string | undefined

  /** `ciphers`: at least one. `used`: the ID of the mesh's key; if it is none of these, the first one stands in. */
  constructor(ciphers: readonly Cipher[], used: () => string | undefined) {
    this.ciphers = ciphers
    this.#used = used
  }

  /** ID of the key that encrypts at present. */
  get keyId(): string {
    return this.present.keyId
  }

  has(id: string): boolean {
    return this.ciphers.some(({ keyId }) => keyId === id)
  }

  encrypt(place: CipherPlace, text: Uint8Array): Uint8Array {
    return this.present.encrypt(place, text)
  }

  /** Throws if no key opens the text. */
  decrypt(place: CipherPlace, bytes: Uint8Array): Uint8Array {
    const present = this.present
    try {
      return present.decrypt(place, bytes)
    } catch (error) {
      for (const other of this.ciphers)
        try {
          if (other !== present) return other.decrypt(place, bytes)
        } catch {
          // The next key may fit.
        }
      throw error
    }
  }

  get present(): Cipher {
    const used = this.#used()
    return this.ciphers.find(({ keyId }) => keyId === used) ?? this.ciphers[0]!
  }
}
