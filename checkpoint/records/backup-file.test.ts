// What somebody without the key can do to the frames of a backup. All checksums stay right.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { afterAll, expect, test } from 'vitest'
import type { LogKey } from '../mesh-types.ts'
import { BackupUnreadable, readBackup, writeBackup } from './backup-file.ts'
import { Cipher } from './cipher.ts'

const directory = mkdtempSync(join(tmpdir(), 'backup-file-'))
afterAll(() => rmSync(directory, { recursive: true }))
const file = join(directory, 'backup')
const [key, otherKey] = [new Cipher(Buffer.alloc(32, 1)), new Cipher(Buffer.alloc(32, 2))]

/** The first line, and then each frame. */
async function partsOf(at: number, by?: Cipher): Promise<Buffer[]> {
  const pieces = [1, 2, 3].map((n) => ({ log: 'log' as LogKey, blocks: [Uint8Array.of(at, n)] }))
  await writeBackup(file, { at, registry: {}, logs: [] }, pieces, by)
  const bytes = readFileSync(file)
  const parts = [bytes.subarray(0, bytes.indexOf('\n') + 1)]
  for (let from = parts[0]!.length; from < bytes.length; from += parts.at(-1)!.length)
    parts.push(bytes.subarray(from, from + 8 + bytes.readUInt32BE(from)))
  return parts
}

function read(parts: readonly Buffer[], keys = [key]): Promise<void> {
  writeFileSync(file, Buffer.concat(parts))
  return readBackup(file, { head() {}, peer() {}, piece() {} }, keys)
}

test('[chained-backup-tags]: no frame can be changed, dropped, repeated, moved or exchanged', async () => {
  const [real, older, foreign] = [await partsOf(2, key), await partsOf(1, key), await partsOf(2, otherKey)]
  await read(real, [otherKey, key])
  const forgeries = [foreign.with(1, real[1]!)]
  for (let n = 2; n < real.length; n++) {
    const [before, frame] = [real[n - 1]!, real[n]!]
    forgeries.push(
      real.toSpliced(n, 1),
      real.toSpliced(n, 0, before),
      real.toSpliced(n - 1, 2, frame, before),
      real.with(n, older[n]!),
    )
    for (let at = 8; at < frame.length; at++) {
      const changed = Buffer.from(frame)
      changed[at]! ^= 1
      changed.writeUInt32BE(crc32(changed.subarray(8)), 4)
      forgeries.push(real.with(n, changed))
    }
  }
  for (const forgery of forgeries) await expect(read(forgery)).rejects.toThrow(BackupUnreadable)
})

test('[keys-require-tags]: the tags cannot be left out', async () => {
  const [real, plain] = [await partsOf(1, key), await partsOf(1)]
  await read(plain, [])
  await expect(read(plain)).rejects.toThrow('not made with an encryption key')
  await expect(read(plain.toSpliced(1, 0, real[1]!))).rejects.toThrow('has changed it')
  await expect(read(real, [otherKey])).rejects.toThrow(key.keyId)
})
