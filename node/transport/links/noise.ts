// libp2p's noise with less processor time per packet, and the same bytes on the wire.
//
// E1 libsodium encrypts and decrypts, through noise's option `crypto`. By default, noise gives its key to Node's cipher
//    as bytes, for which Node throws and catches two errors per packet. Below 1200 bytes it uses WebAssembly, which is
//    slower as well.
// E2 The reader of packets stops when it has read everything. noise's own reader throws a RangeError there, after each
//    packet.
// E3 libsodium also computes the shared keys of a handshake. Node spends far longer on parsing the keys than on that.
// E4 The packets of one write are made in one buffer, and a packet is decrypted in the buffers in which it arrived. noise
//    would make two more copies of each byte.
// E5 Node derives the keys of a handshake. noise does that in JavaScript, which is slow until V8 has compiled it.

import { hkdfSync } from 'node:crypto'
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { type ICryptoInterface, type NoiseComponents, noise } from '@libp2p/noise'
import { defaultCrypto } from '@libp2p/noise/crypto'
import sodium from 'sodium-native'

export const TAG_BYTES = 16
const KEY_BYTES = 32
export const LENGTH_BYTES = 2
export const MOST_PACKET_BYTES = 0xffff
const MOST_TEXT_BYTES = MOST_PACKET_BYTES - TAG_BYTES

/** libp2p's bytes in several parts. */
type Parts = Exclude<Parameters<MessageStream['send']>[0], Uint8Array>

/** Where the packet belongs that is being encrypted (E4). noise has no parameter for that. */
let room: Uint8Array | undefined
/** For a packet that arrived in several parts, while it is decrypted. */
const joined = Buffer.allocUnsafeSlow(MOST_PACKET_BYTES)

const crypto: ICryptoInterface = {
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
    const sealed = room ?? Buffer.allocUnsafe(plaintext.byteLength + TAG_BYTES)
    const text = plaintext instanceof Uint8Array ? plaintext : plaintext.subarray()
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
    cheaper(await secureInbound.call(encrypter, stream, options))
  encrypter.secureOutbound = async (stream, options) =>
    cheaper(await secureOutbound.call(encrypter, stream, options))
  return encrypter
}

/**
 * Internal fields of a connection in noise 17. They are not part of its interface, so their presence is checked.
 * Without them, a packet only costs more.
 */
interface Internals {
  readonly decoder?: { lengthDecoder?: (held: Parts) => number }
  readonly handshake?: Ciphers
  encrypt?: (data: Parts) => Uint8Array
  decrypt?: (packet: Parts) => Parts
}
export interface Ciphers {
  encrypt(text: Uint8Array): unknown
  decrypt(packet: Uint8Array, target: Uint8Array): Uint8Array
}

function cheaper<Secured extends { readonly connection: MessageStream }>(secured: Secured): Secured {
  const internals = secured.connection as Internals
  const { decoder, handshake } = internals
  if (decoder?.lengthDecoder !== undefined) decoder.lengthDecoder = lengthOf
  if (handshake === undefined) return secured
  internals.encrypt = (data) => encrypted(handshake, data)
  internals.decrypt = (packet) => decrypted(handshake, packet)
  return secured
}

/** The packets for the data, each after its length (E4). */
function encrypted(ciphers: Ciphers, data: Parts): Uint8Array {
  const { byteLength } = data
  const count = Math.ceil(byteLength / MOST_TEXT_BYTES)
  const packets = Buffer.allocUnsafe(byteLength + count * (LENGTH_BYTES + TAG_BYTES))
  for (let from = 0, at = 0; from < byteLength; from += MOST_TEXT_BYTES) {
    const text = count === 1 ? data : data.sublist(from, Math.min(from + MOST_TEXT_BYTES, byteLength))
    const start = packets.writeUInt16BE(text.byteLength + TAG_BYTES, at)
    at = start + text.byteLength + TAG_BYTES
    copyInto(packets.subarray(start), text)
    seal(ciphers, packets.subarray(start, at))
  }
  return packets
}

/** Encrypts the text in a packet, and fills in the tag at its end. */
export function seal(ciphers: Ciphers, packet: Uint8Array): void {
  try {
    room = packet
    ciphers.encrypt(packet.subarray(0, -TAG_BYTES))
  } finally {
    room = undefined
  }
}

/** Decrypts a packet in place and returns its text. Throws if the peer has not sealed it. */
export const unseal = (ciphers: Ciphers, packet: Uint8Array): Uint8Array =>
  ciphers.decrypt(packet, packet.subarray(0, -TAG_BYTES))

/** E4 */
function decrypted(ciphers: Ciphers, packet: Parts): Parts {
  const parts = [...packet]
  const whole = parts.length === 1 ? parts[0]! : copyInto(joined, parts)
  const text = unseal(ciphers, whole)
  let at = 0
  if (parts.length > 1)
    for (const part of parts) {
      part.set(whole.subarray(at, at + part.length))
      at += part.length
    }
  return packet.sublist(0, text.length)
}

/** Returns the beginning of `target`, as far as the parts fill it. */
function copyInto(target: Uint8Array, parts: Iterable<Uint8Array>): Uint8Array {
  let at = 0
  for (const part of parts) {
    target.set(part, at)
    at += part.length
  }
  return target.subarray(0, at)
}

/** Length of the next packet; 0 if it has not arrived. Then fewer than its two bytes are here, and the reader waits. */
const lengthOf = (held: Parts): number => (held.byteLength < 2 ? 0 : (held.get(0) << 8) | held.get(1))
