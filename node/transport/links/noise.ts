// libp2p's noise with less processor time per packet, and the same bytes on the wire.
//
// E1 libsodium encrypts and decrypts, through noise's option `crypto`. By default, noise gives its key to Node's cipher
//    as bytes, for which Node throws and catches two errors per packet. Below 1200 bytes it uses WebAssembly, which is
//    slower as well.
// E2 The reader of packets stops when it has read everything. noise's own reader throws a RangeError there, after each
//    packet.
// E3 libsodium also computes the shared keys of a handshake. Node spends far longer on parsing the keys than on that.

import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { type ICryptoInterface, type NoiseComponents, noise } from '@libp2p/noise'
import { defaultCrypto } from '@libp2p/noise/crypto'
import sodium from 'sodium-native'

const TAG_BYTES = 16
const KEY_BYTES = 32

const crypto: ICryptoInterface = {
  ...defaultCrypto,

  /** Throws for a public key of low order, whose result anybody would know. */
  generateX25519SharedKey(privateKey, publicKey) {
    const shared = new Uint8Array(KEY_BYTES)
    sodium.crypto_scalarmult(shared, privateKey.subarray(), publicKey.subarray())
    return shared
  },

  chaCha20Poly1305Encrypt(plaintext, nonce, ad, key) {
    const sealed = Buffer.allocUnsafe(plaintext.byteLength + TAG_BYTES)
    const text = sealed.subarray(0, plaintext.byteLength)
    let at = 0
    for (const part of plaintext instanceof Uint8Array ? [plaintext] : plaintext) {
      text.set(part, at)
      at += part.length
    }
    sodium.crypto_aead_chacha20poly1305_ietf_encrypt(sealed, text, ad, null, nonce, key)
    return sealed
  },

  /** Throws for a packet that the peer has not sealed. `target` already has the ciphertext, which is decrypted in place. */
  chaCha20Poly1305Decrypt(ciphertext, nonce, ad, key, target) {
    const end = ciphertext.byteLength - TAG_BYTES
    if (end < 0) throw new Error('an encrypted packet without its tag')
    const text = target ?? Uint8Array.from(ciphertext.subarray(0, end))
    const tag = ciphertext.subarray(end)
    sodium.crypto_aead_chacha20poly1305_ietf_decrypt_detached(text, null, text, tag, ad, nonce, key)
    return text
  },
}

export function cheaperNoise(components: NoiseComponents): ConnectionEncrypter {
  const encrypter: ConnectionEncrypter = noise({ crypto })(components)
  const { secureInbound, secureOutbound } = encrypter
  encrypter.secureInbound = async (stream, options) =>
    withCalmReader(await secureInbound.call(encrypter, stream, options))
  encrypter.secureOutbound = async (stream, options) =>
    withCalmReader(await secureOutbound.call(encrypter, stream, options))
  return encrypter
}

/**
 * Internal fields of a connection in noise 17. They are not part of its interface, so their presence is checked.
 * Without them, a packet only costs more.
 */
interface Reading {
  readonly decoder?: { lengthDecoder?: (held: Held) => number }
}
interface Held {
  readonly byteLength: number
  get(index: number): number
}

function withCalmReader<Secured extends { readonly connection: MessageStream }>(secured: Secured): Secured {
  const { decoder } = secured.connection as Reading
  if (decoder?.lengthDecoder !== undefined) decoder.lengthDecoder = lengthOf
  return secured
}

/** Length of the next packet; 0 if it has not arrived. Then fewer than its two bytes are here, and the reader waits. */
const lengthOf = (held: Held): number => (held.byteLength < 2 ? 0 : (held.get(0) << 8) | held.get(1))
