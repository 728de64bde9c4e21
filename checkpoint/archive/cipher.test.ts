import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Cipher } from './cipher.ts'

const key = (fill: number): Uint8Array => new Uint8Array(32).fill(fill)
const cipher = new Cipher(key(1))
const LABEL = '1/manifests/0000000001'
const REFUSED = /unable to authenticate|too short/
const text = (words: string): Uint8Array => Buffer.from(words)

test('[ciphertext-bound-to-label] a text can be decrypted with its own label, and with no other', async () => {
  const labels = fc.constantFrom('', 'peer', 'timelines/1', 'timelines/11', LABEL)
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), labels, labels, (bytes, written, read) => {
      const encrypted = cipher.encrypt(written, bytes)
      expect(Buffer.from(cipher.decrypt(written, encrypted))).toEqual(Buffer.from(bytes))
      if (written !== read) expect(() => cipher.decrypt(read, encrypted)).toThrow(REFUSED)
    }),
  )
})

test('[tampering-throws] a text with one changed bit, or another length, is refused', () => {
  const encrypted = cipher.encrypt(LABEL, text('a state of some length'))
  for (let bit = 0; bit < encrypted.length * 8; bit++) {
    const changed = Uint8Array.from(encrypted)
    changed[bit >> 3]! ^= 1 << (bit & 7)
    expect(() => cipher.decrypt(LABEL, changed)).toThrow(REFUSED)
  }
  for (let length = 0; length < encrypted.length; length++)
    expect(() => cipher.decrypt(LABEL, encrypted.subarray(0, length))).toThrow(REFUSED)
  expect(() => cipher.decrypt(LABEL, Buffer.concat([encrypted, text('x')]))).toThrow(REFUSED)
  expect(() => cipher.decrypt(LABEL, text('a state that was never encrypted, of some length'))).toThrow(
    REFUSED,
  )
})

test('another key decrypts nothing and has another ID, which does not contain the key', () => {
  const other = new Cipher(key(2))
  expect(other.keyId).not.toBe(cipher.keyId)
  expect(new Cipher(key(1)).keyId).toBe(cipher.keyId)
  expect(cipher.keyId).toMatch(/^[0-9a-f]{32}$/)
  expect(() => other.decrypt(LABEL, cipher.encrypt(LABEL, text('x')))).toThrow(REFUSED)
  expect(() => new Cipher(new Uint8Array(31))).toThrow(/32 bytes/)
})

test('[no-nonce-reuse] the same text with the same label always gives different bytes', () => {
  const all = Array.from({ length: 1000 }, () => cipher.encrypt(LABEL, text('same')))
  expect(new Set(all.map((bytes) => Buffer.from(bytes).toString('hex'))).size).toBe(1000)
  const nonces = all.map((bytes) => Buffer.from(bytes.subarray(0, 24)).toString('hex'))
  expect(new Set(nonces).size).toBe(1000)
})

test('[no-nonce-reuse] both halves of the nonce change the result', () => {
  const fixed = (halves: readonly [number, number]) =>
    new Cipher(key(1), () => Buffer.concat(halves.map((fill) => Buffer.alloc(12, fill))))
  const body = (halves: readonly [number, number]) =>
    Buffer.from(fixed(halves).encrypt(LABEL, text('same text')).subarray(24)).toString('hex')
  expect(new Set([body([1, 1]), body([1, 2]), body([2, 1]), body([2, 2])]).size).toBe(4)
})
