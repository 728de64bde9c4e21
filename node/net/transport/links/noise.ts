// libp2p's noise with less processor time per packet, and the same bytes on the wire.
//
// - [sodium-encrypts] libsodium encrypts and decrypts, through noise's option `crypto`. By default, noise gives its key
//   to Node's cipher as bytes, for which Node throws and catches two errors per packet. Below 1200 bytes it uses
//   WebAssembly, which is slower as well.
// - [reader-stops-without-throw] The reader of packets stops when it has read everything. noise's own reader throws a
//   RangeError there, after each packet, which doubles the processor time of a small one.
// - [free-spent-ciphertext] A large buffer of the socket is freed once all its bytes are decrypted into other buffers. Otherwise
//   a transfer would cause a full garbage collection for every 64 MB.
// - [sodium-exchanges-keys] libsodium also computes the shared keys of a handshake. Node spends far longer on parsing
//   the keys than on that.
// - [native-key-derivation] Node derives the keys of a handshake. noise does that in JavaScript, which takes several
//   times as long.

import { hkdfSync } from 'node:crypto'
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { type ICryptoInterface, type NoiseComponents, noise } from '@libp2p/noise'
import { defaultCrypto } from '@libp2p/noise/crypto'
import sodium from 'sodium-native'
import { assertNotFreed, free } from '../../../../checkpoint/owned-bytes.ts'
import { wasSent } from '../../../driver/proof-buffers.ts'
import { privateMembers } from '../private-members.ts'

const TAG_BYTES = 16
const KEY_BYTES = 32
/** Before each packet. */
const LENGTH_BYTES = 2
/** What Node.js reads from a busy socket at a time. */
const READ_BYTES = 64 * 1024

/** libp2p's bytes in several parts. */
type Parts = Exclude<Parameters<MessageStream['send']>[0], Uint8Array>

/** As large as the largest packet. */
const scratch = new Uint8Array(2 ** 16)

/** The bytes in one piece, until the next call. Most large packets come in two, and a new buffer for each is garbage. */
function gathered(bytes: Uint8Array | Parts): Uint8Array {
  if (ArrayBuffer.isView(bytes)) {
    assertNotFreed(bytes)
    return bytes
  }
  let at = 0
  for (const part of bytes) {
    assertNotFreed(part)
    if (part.byteLength === bytes.byteLength) return part
    scratch.set(part, at)
    at += part.byteLength
  }
  return scratch.subarray(0, at)
}

/** Full buffers of a socket, and up to where they had only ciphertext that nobody needs any more. */
const spentUpTo = new WeakMap<ArrayBufferLike, number>()

/** [free-spent-ciphertext]. A gap may hold the data of others, as on a relayed connection. Then the buffer stays. */
function markSpent(ciphertext: Parts, text: Uint8Array): void {
  let mostGap = LENGTH_BYTES
  for (const { buffer, byteOffset, byteLength } of ciphertext) {
    const isFull = buffer.byteLength === READ_BYTES && buffer !== text.buffer
    if (isFull && byteOffset - (spentUpTo.get(buffer) ?? 0) <= mostGap) {
      if (byteOffset + byteLength < READ_BYTES) spentUpTo.set(buffer, byteOffset + byteLength)
      else queueMicrotask(() => free(new Uint8Array(buffer))) // After the socket's other listeners.
    }
    mostGap = 0
  }
}

export const sodiumCrypto: ICryptoInterface = {
  ...defaultCrypto,

  getHKDF(chainingKey, material) {
    const keys = new Uint8Array(hkdfSync('sha256', material, chainingKey, '', 3 * KEY_BYTES))
    const key = (index: number) => keys.subarray(index * KEY_BYTES, (index + 1) * KEY_BYTES)
    return [key(0), key(1), key(2)]
  },

  /** Throws for a public key of low order, whose result anybody would know. */
  generateX25519SharedKey(privateKey, publicKey) {
    const shared = new Uint8Array(KEY_BYTES)
    sodium.crypto_scalarmult(shared, privateKey.subarray(), publicKey.subarray())
    return shared
  },

  chaCha20Poly1305Encrypt(plaintext, nonce, ad, key) {
    const sealed = Buffer.allocUnsafe(plaintext.byteLength + TAG_BYTES)
    sodium.crypto_aead_chacha20poly1305_ietf_encrypt(sealed, gathered(plaintext), ad, null, nonce, key)
    if (!ArrayBuffer.isView(plaintext)) for (const part of plaintext) wasSent(part)
    return sealed
  },

  /** Throws for a packet that the peer has not sealed. */
  chaCha20Poly1305Decrypt(ciphertext, nonce, ad, key, target) {
    if (ciphertext.byteLength < TAG_BYTES) throw new Error('an encrypted packet without its tag')
    // Text in a buffer of the socket would keep `markSpent` from freeing that buffer.
    const isUsable =
      target !== undefined && !(target.buffer.byteLength === READ_BYTES && spentUpTo.has(target.buffer))
    const text = isUsable ? target : new Uint8Array(ciphertext.byteLength - TAG_BYTES)
    sodium.crypto_aead_chacha20poly1305_ietf_decrypt(text, null, gathered(ciphertext), ad, nonce, key)
    if (!ArrayBuffer.isView(ciphertext)) markSpent(ciphertext, text)
    return text
  },
}

export function cheaperNoise(components: NoiseComponents): ConnectionEncrypter {
  const encrypter: ConnectionEncrypter = noise({ crypto: sodiumCrypto })(components)
  const { secureInbound, secureOutbound } = encrypter
  encrypter.secureInbound = async (stream, options) =>
    cheaper(await secureInbound.call(encrypter, stream, options))
  encrypter.secureOutbound = async (stream, options) =>
    cheaper(await secureOutbound.call(encrypter, stream, options))
  return encrypter
}

/** [reader-stops-without-throw] */
function cheaper<Secured extends { readonly connection: MessageStream }>(secured: Secured): Secured {
  const { decoder } = privateMembers<{ decoder: object }>(secured.connection, '@libp2p/noise', {
    decoder: 'object',
  })
  privateMembers<{ lengthDecoder: typeof lengthOf }>(decoder, '@libp2p/utils', {
    lengthDecoder: 'function',
  }).lengthDecoder = lengthOf
  return secured
}

/** Length of the next packet; 0 if it has not arrived. Then fewer than its two bytes are here, and the reader waits. */
const lengthOf = (held: Parts): number => (held.byteLength < 2 ? 0 : (held.get(0) << 8) | held.get(1))
