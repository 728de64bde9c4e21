// [start-writes-again]. After a failed sync, the page cache has bytes that the disk lacks, and no later sync writes them.
// Here a hard link keeps each file of that moment. The "reboot" zeroes those bytes through the link, whatever name the file has by then.

import { randomBytes } from 'node:crypto'
import { link, open as openFile, readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { openHypercoreStore } from './hypercore-store.ts'
import type { LogStore } from './port.ts'
import { RocksTable } from './rocks-table.ts'
import { temporaryDirectory } from './test-support/temporary-directory.ts'

afterEach(() => void vi.restoreAllMocks())

async function open(directory: string) {
  const store = await openHypercoreStore({ directory, random: () => randomBytes(16).toString('hex') })
  onTestFinished(() => store.close())
  return store
}

const filesOf = async (directory: string) =>
  (await readdir(directory, { recursive: true, withFileTypes: true })).flatMap((entry) =>
    entry.isFile() ? join(entry.parentPath, entry.name) : [],
  )

/** Every sync during `work` fails. Resolves with the reboot, which takes back what `work` has written into the files that were there. */
async function withFailingSyncs(directory: string, work: () => Promise<void>) {
  const links = await temporaryDirectory()
  const files: { path: string; onDisk: Buffer; inCache: Buffer }[] = []
  for (const original of await filesOf(directory)) {
    const path = join(links, `${files.length}`)
    await link(original, path)
    const onDisk = await readFile(path)
    files.push({ path, onDisk, inCache: onDisk })
  }
  const probe = await openFile(files[0]!.path)
  await probe.close()
  vi.spyOn(Object.getPrototypeOf(probe), 'datasync').mockRejectedValue(new Error('EIO: i/o error, fdatasync'))
  await work()
  vi.restoreAllMocks()
  for (const file of files) file.inCache = await readFile(file.path)
  expect(files.some(({ onDisk, inCache }) => !onDisk.equals(inCache))).toBe(true)
  return async () => {
    for (const { path, onDisk, inCache } of files) {
      const bytes = await readFile(path)
      for (const [at, byte] of inCache.entries()) if (byte !== onDisk[at]) bytes[at] = onDisk[at] ?? 0
      await writeFile(path, bytes)
    }
  }
}

async function withOneBlock(bytes: number) {
  const directory = await temporaryDirectory()
  const store = await open(directory)
  const log = await store.createLog()
  await store.persist({ logs: { [log]: { key: log, class: 'journal', ordinal: 1 } } })
  const block = randomBytes(bytes)
  const proof = Buffer.from((await store.append(log, block)).proof)
  await store.sync()
  return { directory, store, log, block, proof }
}

async function failToSync(store: LogStore, operation: Promise<unknown>) {
  await expect(operation).rejects.toMatchObject({ code: 'STORE_FAILED' })
  await store.close().catch(() => {})
}

it.each([
  ['the write-ahead file', 100],
  ["RocksDB's WAL", 50_000],
  ['a block file', 300_000],
])('a block in %s that a start has found survives a reboot', async (_, bytes) => {
  const { directory, store, log, block } = await withOneBlock(bytes)
  const unsynced = randomBytes(bytes)
  const reboot = await withFailingSyncs(directory, async () => {
    await store.append(log, unsynced)
    await failToSync(store, store.sync())
  })
  const restarted = await open(directory)
  expect(await restarted.length(log)).toBe(2)
  await restarted.close()
  await reboot()
  const rebooted = await open(directory)
  expect(rebooted.repairs).toEqual([])
  expect(Buffer.concat(await rebooted.read(log, 0, 2)).equals(Buffer.concat([block, unsynced]))).toBe(true)
})

it('hard state that a start has found survives a reboot', async () => {
  const { directory, store } = await withOneBlock(100)
  const peers = { other: ['somewhere'] }
  const reboot = await withFailingSyncs(directory, () => failToSync(store, store.persist({ peers })))
  const restarted = await open(directory)
  expect(restarted.hardState.peers).toEqual(peers)
  await restarted.close()
  await reboot()
  expect(await open(directory)).toMatchObject({ repairs: [], hardState: { peers } })
})

it('[unpromised-is-written-again]: a repair that a start has found survives a reboot', async () => {
  const { directory, store, log, block, proof } = await withOneBlock(300_000)
  await store.moveToFile(log, 1)
  const path = (await filesOf(join(directory, 'segments')))[0]!
  await writeFile(path, (await readFile(path)).fill(1, 200_000, 200_100))
  const reboot = await withFailingSyncs(directory, () => failToSync(store, store.repair(log, [proof])))
  await (await open(directory)).close()
  await reboot()
  expect(Buffer.concat(await (await open(directory)).read(log, 0, 1)).equals(block)).toBe(true)
  expect(await filesOf(join(directory, 'segments'))).toHaveLength(1)
})

it('a block file that has only promised blocks is not copied', async () => {
  const { directory, store } = await withOneBlock(300_000)
  await store.close()
  const path = (await filesOf(join(directory, 'segments')))[0]!
  const { ino } = await stat(path)
  await link(path, join(await temporaryDirectory(), 'kept')) // Or a copy could get the same number.
  await open(directory)
  expect((await stat(path)).ino).toBe(ino)
})

it('rows of an index that a start has found survive a reboot', async () => {
  const directory = await temporaryDirectory()
  const value = randomBytes(100)
  const table = new RocksTable(directory)
  await table.write([['first', value]])
  const reboot = await withFailingSyncs(directory, async () => {
    await table.write([['second', value]])
    await table.close()
  })
  const restarted = new RocksTable(directory)
  await restarted.write([['third', value]])
  await restarted.close()
  await reboot()
  const rebooted = new RocksTable(directory)
  onTestFinished(() => rebooted.close())
  expect(await rebooted.get(['first', 'second', 'third'])).toEqual([value, value, value])
})
