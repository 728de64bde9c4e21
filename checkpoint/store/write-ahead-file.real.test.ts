// The write-ahead file after a crash, a power failure and damage, for every byte of it.

import fs from 'node:fs'
import { link, readFile, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { logKey } from '../../mesh/ids.ts'
import { InvariantError } from '../../mesh/invariant.ts'
import { free } from '../owned-bytes.ts'
import { temporaryDirectory } from './test-support/temporary-directory.ts'
import { WatchedDisk } from './test-support/watched-disk.ts'
import { readAhead, WriteAheadFile } from './write-ahead-file.ts'

/** Leaves only this many bytes on the disk. */
const disk = { left: Number.POSITIVE_INFINITY }
vi.spyOn(fs, 'writevSync').mockImplementation((file, pieces, position) => {
  const bytes = Buffer.concat(pieces as Buffer[])
  return fs.writeSync(file, bytes, 0, Math.min(bytes.byteLength, disk.left), position)
})
syncBuiltinESMExports()

const LOG = logKey('ab'.repeat(32))
const proofs = ['one', 'two', 'three', 'four'].map((text) => Buffer.from(text.repeat(5)))

/** Writes four entries. Returns where each ends. */
async function written() {
  const path = join(await temporaryDirectory(), 'write-ahead')
  const file = await WriteAheadFile.create(path, new WatchedDisk())
  const ends = [(await readFile(path)).byteLength]
  for (const proof of proofs) {
    file.write(LOG, [proof])
    ends.push((await readFile(path)).byteLength)
  }
  await file.close()
  const whole = await readFile(path)
  /** Reads the file after a change of that byte. */
  const damagedAt = async (at: number) => {
    const damaged = Buffer.from(whole)
    damaged[at]! ^= 1
    await writeFile(path, damaged)
    return found(path)
  }
  return { path, ends, whole, damagedAt }
}

const found = async (path: string) => (await readAhead(path)).blocks.map(({ proof }) => proof?.toString())
const first = (count: number) => proofs.slice(0, count).map((proof) => proof.toString())

it('[read-past-bad-entry]: all entries before an incomplete one are kept', async () => {
  const { path, ends, whole } = await written()
  for (let size = 0; size <= whole.byteLength; size += 1) {
    await writeFile(path, whole.subarray(0, size))
    expect(await found(path)).toEqual(first(ends.filter((end) => end <= size).length - 1))
    expect((await readAhead(path)).flaw).toBe(ends.includes(size) ? undefined : 'cut')
  }
})

it('[read-past-bad-entry]: a changed byte costs one entry, and is noticed', async () => {
  const { path, ends, whole, damagedAt } = await written()
  for (let at = 0; at < whole.byteLength; at += 1) {
    expect(await damagedAt(at)).toEqual(first(4).toSpliced(ends.findIndex((end) => at < end) - 1, 1))
    expect((await readAhead(path)).flaw).toBe('bad')
  }
})

it('[read-past-bad-entry]: stays readable after the disk was full, whatever is written then', async () => {
  const path = join(await temporaryDirectory(), 'write-ahead')
  const file = await WriteAheadFile.create(path, new WatchedDisk())
  file.write(LOG, [proofs[0]!])
  disk.left = 150
  const large = Buffer.alloc(1000, 1)
  void file.write(LOG, [large])
  disk.left = Number.POSITIVE_INFINITY
  expect(file.write(LOG, [proofs[1]!])).toBeInstanceOf(Promise)
  await file.sync()
  const blocks = [proofs[0], large, proofs[1]].map((proof) => ({ log: LOG, proof }))
  expect(await readAhead(path)).toEqual({ blocks, flaw: undefined })
  await file.close()
})

it('[truncate-after-sync]: begins anew in a new file, so that a power failure leaves no mixture with the old one', async () => {
  const path = join(await temporaryDirectory(), 'write-ahead')
  const file = await WriteAheadFile.create(path, new WatchedDisk())
  file.write(LOG, proofs)
  await file.sync()
  await link(path, `${path}.old`)
  const dropped = logKey('cd'.repeat(32))
  await file.beginAnew([dropped])
  file.write(LOG, proofs.slice(0, 1))
  expect(await found(`${path}.old`)).toEqual(first(4))
  expect((await readAhead(path)).blocks).toEqual([{ log: dropped }, { log: LOG, proof: proofs[0] }])
  await file.close()
})

it('syncs all earlier writes once', async () => {
  const path = join(await temporaryDirectory(), 'write-ahead')
  const disk = new WatchedDisk()
  const syncs = vi.spyOn(disk, 'sync')
  const file = await WriteAheadFile.create(path, disk)
  await file.sync()
  expect(syncs).not.toHaveBeenCalled()
  file.write(LOG, proofs)
  const syncing = file.sync()
  file.write(LOG, proofs)
  await syncing
  await file.sync()
  await file.sync()
  expect(syncs).toHaveBeenCalledTimes(2)
  disk.failing = true
  file.write(LOG, proofs)
  await expect(file.sync()).rejects.toThrow('EIO')
  await file.close()
})

it('[freed-bytes-throw] a freed proof does not become an entry without a block', async () => {
  const file = await WriteAheadFile.create(join(await temporaryDirectory(), 'write-ahead'), new WatchedDisk())
  const proof = Buffer.alloc(20_000)
  free(proof)
  expect(() => file.write(LOG, [proof])).toThrow(InvariantError)
  await file.close()
})
