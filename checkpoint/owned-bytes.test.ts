import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { logKey } from '../mesh/ids.ts'
import { InvariantError } from '../mesh/invariant.ts'
import { Cipher } from './archive/cipher.ts'
import { MemoryObjects } from './archive/object-store.ts'
import { hashOf, PartStore } from './archive/parts.ts'
import { emptyLog, LogUpload } from './archive/stored-log.ts'
import { writePlain, writePlainInPieces } from './cbor-writer.ts'
import { assertNotFreed, free, freeScratch } from './owned-bytes.ts'
import { decode, encode } from './records/codec.ts'
import { hasOmissions } from './records/omitted.ts'
import { encodeBlock, type RecordPart, readHeader, stampOf } from './records/records.ts'
import { FORMATS, RopeWriter } from './records/rope.ts'
import { writeAll } from './store/files.ts'
import { newLog } from './store/hypercore-logs.ts'
import {
  decodeProof,
  headAfter,
  headBefore,
  signerOf,
  signNext,
  verifyProofs,
  writerOfProof,
} from './store/hypercore-proof.ts'
import { temporaryDirectory } from './store/test-support/temporary-directory.ts'

const large = (): Buffer => Buffer.alloc(100_000, 7)

/** A view that was made before its buffer was freed. */
function freedView(): Buffer {
  const bytes = large()
  const view = bytes.subarray(10)
  free(bytes)
  return view
}

describe('[only-owner-frees]', () => {
  test('a large buffer is freed at once, and only once', () => {
    const bytes = large()
    free(bytes)
    expect(bytes.buffer.byteLength).toBe(0)
    expect(() => free(bytes)).toThrow(InvariantError)
  })

  test('bytes that share their buffer with others stay', () => {
    const whole = large()
    for (const bytes of [whole.subarray(1), whole.subarray(0, -1), Buffer.allocUnsafe(20_000).subarray(1)]) {
      free(bytes)
      expect(bytes.length).toBeGreaterThan(0)
    }
  })

  test('scratch is freed with its spare room, unless it is small enough to lie in a pool', () => {
    const [own, pooled] = [large().subarray(0, 70_000), large().subarray(0, 20_000)]
    freeScratch(own)
    freeScratch(pooled)
    expect([own.length, pooled.length]).toEqual([0, 20_000])
  })
})

describe('[freed-bytes-throw]', () => {
  const parts = (): PartStore => new PartStore(new MemoryObjects(), '', undefined)
  const upload = (): LogUpload => new LogUpload(parts(), emptyLog(logKey('ab'.repeat(32))), false)

  test('empty bytes are not taken for freed ones', () => {
    for (const bytes of [new Uint8Array(), Buffer.alloc(0), large().subarray(5, 5)])
      expect(() => assertNotFreed(bytes)).not.toThrow()
  })

  test.each<[string, (bytes: Uint8Array) => unknown]>([
    ['encoded as a value', (bytes) => encode({ bytes })],
    ['encoded as a message', (bytes) => writePlain([bytes, bytes])],
    ['encoded in pieces', (bytes) => writePlainInPieces([bytes], 1000)],
    ['encoded in a block', (bytes) => encodeBlock([{ actor: 'A/a', kind: 'delta', bytes } as RecordPart])],
    ['decoded', (bytes) => decode(bytes)],
  ])('freed bytes are not %s', (_, use) => {
    expect(() => use(freedView())).toThrow()
  })

  test.each<[string, (bytes: Uint8Array) => unknown]>([
    ['put into a rope', (bytes) => new RopeWriter(FORMATS.value, 1000).frame(bytes)],
    ['read as a damaged block', (bytes) => readHeader(bytes)],
    ['taken for a block without omissions', (bytes) => hasOmissions(bytes)],
    ['taken for a block without a stamp', (bytes) => stampOf(bytes)],
    ['hashed', (bytes) => hashOf(bytes)],
    ['encrypted', (bytes) => new Cipher(Buffer.alloc(32, 1)).encrypt('label', bytes)],
    ['counted as a block of an upload', (bytes) => upload().add([bytes])],
    ['stored in an archive', (bytes) => parts().write('stem', [bytes])],
  ])('freed bytes are not %s', async (_, use) => {
    await expect(async () => use(freedView())).rejects.toThrow(InvariantError)
  })

  test('freed bytes are not written to a file', async () => {
    const file = await open(join(await temporaryDirectory(), 'file'), 'w')
    await expect(writeAll(file, freedView(), 0).finally(() => file.close())).rejects.toThrow(InvariantError)
  })

  test('a proof that is freed after its decoding is not taken for a forged one', () => {
    const { key, keyPair } = newLog()
    const { proof } = signNext({ length: 0, roots: [], signature: null }, signerOf(keyPair), large())
    const decoded = decodeProof(proof)
    const [head, writer] = [headBefore(decoded), writerOfProof(key, decoded)]
    free(proof)
    expect(() => verifyProofs(key, [decoded])).toThrow(InvariantError)
    expect(() => headAfter(head, writer, [decoded])).toThrow(InvariantError)
  })
})
