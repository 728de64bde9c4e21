// A store whose files are damaged: it opens, and each log has all that was acknowledged, or says what it owes.

import { randomBytes } from 'node:crypto'
import {
  cp,
  open as openFile,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, describe, expect, it, vi } from 'vitest'
import type { LogKey } from '../mesh-types.ts'
import { HardStateJournal } from './hard-state-journal.ts'
import { HypercoreLogs } from './hypercore-logs.ts'
import { type HypercoreStoreOptions, openHypercoreStore } from './hypercore-store.ts'
import { LengthsFile, readPromised } from './lengths-file.ts'
import type { LogStore } from './port.ts'
import { temporaryDirectory } from './test-support/temporary-directory.ts'
import { afterKill, WatchedDisk } from './test-support/watched-disk.ts'

const open = (directory: string, options: Partial<HypercoreStoreOptions> = {}) =>
  openHypercoreStore({ directory, random: () => randomBytes(16).toString('hex'), ...options })
const hardStateOf = (key: LogKey) => ({ key, class: 'journal', ordinal: 1 }) as const
const DAMAGED = { code: 'STORE_DAMAGED' }

afterEach(() => void vi.restoreAllMocks())

const change = async (path: string, how: (bytes: Buffer) => Uint8Array) =>
  writeFile(path, how(await readFile(path)))
const flipAt = (path: string, at: (bytes: Buffer) => number) =>
  change(path, (bytes) =>
    bytes.fill((bytes[at(bytes)] ?? 0) ^ 1, at(bytes), Math.min(bytes.length, at(bytes) + 1)),
  )
const DAMAGES = {
  flipped: (path: string) => flipAt(path, ({ length }) => length >> 1),
  cut: (path: string) => change(path, (bytes) => bytes.subarray(0, bytes.length >> 1)),
  zeroed: (path: string) => change(path, (bytes) => bytes.fill(0)),
  deleted: (path: string) => rm(path),
}

/** The largest file of that kind. */
async function fileOf(directory: string, kind: string): Promise<string> {
  const names = await readdir(directory, { recursive: true })
  const paths = names
    .filter((name) => new RegExp(`${kind}(-\\d+)?$`).test(name))
    .map((name) => join(directory, name))
  const sizes = await Promise.all(paths.map(async (path) => (await stat(path)).size))
  return paths[sizes.indexOf(Math.max(...sizes))] ?? expect.fail(`there is no file ${kind}`)
}

type Proofs = Map<LogKey, Uint8Array[]>

async function newLog(store: LogStore, proofs: Proofs): Promise<LogKey> {
  const log = await store.createLog()
  await store.persist({ logs: { [log]: hardStateOf(log) } })
  proofs.set(log, [])
  return log
}

async function append(store: LogStore, proofs: Proofs, log: LogKey, ...sizes: number[]): Promise<void> {
  for (const size of sizes) proofs.get(log)?.push((await store.append(log, randomBytes(size))).proof)
}

/** An open store with blocks in tables, in blobs, in rocksdb's WAL only, in the write-ahead file, and in block files. */
async function busyStore() {
  const directory = await temporaryDirectory()
  const proofs: Proofs = new Map()
  for (const isLast of [false, false, true]) {
    const store = await open(directory) // Each opening makes a table of the WAL.
    if (!isLast) {
      const cold = await newLog(store, proofs)
      await append(store, proofs, cold, ...Array(10).fill(900))
      await store.moveToFile(cold, proofs.size === 1 ? 10 : 12) // The second one stays unfinished.
    }
    const [one, other] = [await newLog(store, proofs), await newLog(store, proofs)]
    await append(store, proofs, one, ...Array(40).fill(900), 20_000, 20_000, 900)
    await append(store, proofs, other, 100, 100_000, 100, 120_000)
    await append(store, proofs, await newLog(store, proofs), 100, 200_000, 100)
    await store.persist({ journalLowWaterMark: proofs.size })
    if (isLast) return { directory, store, proofs, one }
    await store.close()
  }
  return expect.unreachable()
}

/** Fetches what the store lacks, as a replica does, and compares all blocks. Returns the logs that needed it. */
async function repair(store: LogStore, proofs: Proofs): Promise<LogKey[]> {
  const repaired: LogKey[] = []
  for (const [log, all] of proofs) {
    const length = await store.length(log)
    expect(store.hardState.logs[log]?.owed).toBe(length < all.length ? all.length : undefined)
    const isReadable = await store.prove(log, 0, length).then(
      () => true,
      (error: unknown) => void expect(error).toMatchObject({ code: 'COPY_DAMAGED', log }),
    )
    if (!isReadable) for (let at = 0; at < length; at += 16) await store.repair(log, all.slice(at, at + 16))
    if (!isReadable || length < all.length) repaired.push(log)
    expect(await store.ingest(log, all)).toBe(all.length)
    expect(Buffer.concat(await store.prove(log, 0, all.length)).equals(Buffer.concat(all))).toBe(true)
  }
  return repaired
}

describe.each(['a kill', 'a close'])('one damaged file after %s', (end) => {
  const HARMLESS = ['hard-state', 'hard-state.copy', 'lengths', 'place.info']
  const ROCKSDB = ['CURRENT', 'IDENTITY', 'OPTIONS']
  const BLOCK_FILES = ['segments/\\w+\\.10\\.10\\.\\d+', 'segments/\\w+\\.12', 'segments/\\w+\\.1024']
  const WITH_BLOCKS = ['write-ahead', '\\.log', '\\.sst', '\\.blob', 'MANIFEST', ...BLOCK_FILES]
  const isForEachChange = (kind: string): boolean =>
    end === 'a kill' && ['hard-state', 'lengths', 'write-ahead', '\\.log', BLOCK_FILES[0]].includes(kind)
  for (const kind of [...HARMLESS, ...ROCKSDB, ...WITH_BLOCKS])
    it(kind, { tags: isForEachChange(kind) ? [] : 'night' }, async () => {
      const { directory, store, proofs } = await busyStore()
      if (end === 'a close') await store.close()
      const original = await afterKill(directory)
      await store.close()
      for (const [name, damage] of Object.entries(DAMAGES)) {
        const copy = await afterKill(original)
        await damage(await fileOf(copy, kind))
        const damaged = await open(copy)
        expect(damaged.hardState.journalLowWaterMark, name).toBe(proofs.size)
        if (kind.startsWith('hard-state') || kind === 'lengths')
          expect(damaged.repairs, name).toEqual([expect.stringContaining(join(copy, kind))])
        const repaired = await repair(damaged, proofs)
        if (!WITH_BLOCKS.includes(kind)) expect(repaired, name).toEqual([])
        await damaged.close()
        const again = await open(copy)
        expect(again.repairs, name).toEqual([])
        for (const [log, all] of proofs) expect(await again.length(log), name).toBe(all.length)
        await again.close()
        expect((await readdir(copy)).filter((file) => file.startsWith('logs.'))).toEqual([])
      }
    })
})

/** A store with one log of these blocks. */
async function oneLog(sizes: number[], options: Partial<HypercoreStoreOptions> = {}) {
  const directory = await temporaryDirectory()
  const store = await open(directory, options)
  const proofs: Proofs = new Map()
  const log = await newLog(store, proofs)
  await append(store, proofs, log, ...sizes)
  return { directory, store, proofs, log }
}

/** The length of the log and what it owes, at the next opening. */
async function stateOf(directory: string, log: LogKey) {
  const store = await open(directory)
  const length = await store.length(log)
  await store.close()
  return [length, store.hardState.logs[log]?.owed]
}

/** A killed store whose only copy of four large blocks is in rocksdb's WAL, which has a wrong bit in the third. */
async function flippedWal() {
  const { directory, store, log } = await oneLog(Array(4).fill(120_000))
  await store.sync()
  const killed = await afterKill(directory)
  await store.close()
  await flipAt(await fileOf(killed, '\\.log'), ({ length }) => Math.floor(0.6 * length))
  return { killed, log }
}

describe('what a store owes', () => {
  it('[length-before-ack]: blocks as soon as they are synced, and no others', async () => {
    const { directory, store, log, proofs } = await oneLog([])
    const empty = await afterKill(directory)
    await append(store, proofs, log, 100, 100, 100)
    for (const owed of [undefined, 3]) {
      const killed = await afterKill(empty)
      await cp(join(directory, 'lengths'), join(killed, 'lengths'))
      expect(await stateOf(killed, log)).toEqual([0, owed])
      await store.sync()
    }
    await store.close()
  })

  it('[length-after-sync]: the blocks that a finished sync has covered', async () => {
    const walDisk = new WatchedDisk()
    const { directory, store, log, proofs } = await oneLog([100, 100], { walDisk })
    const owed = async () => (await readPromised(join(directory, 'lengths'))).lengths.get(log)
    const { sync } = WatchedDisk.prototype
    vi.spyOn(walDisk, 'sync').mockImplementationOnce(async (path) => {
      await append(store, proofs, log, 100)
      expect(await owed()).toBe(0)
      return sync.call(walDisk, path)
    })
    await store.sync()
    expect(await owed()).toBe(2)
    await store.sync()
    expect(await owed()).toBe(3)
    await store.close()
  })

  it('[length-after-sync], [drop-length-first]: the lengths are synced soon after the blocks, and before a log is deleted', async () => {
    const { directory, store, log } = await oneLog([100])
    const probe = await openFile(join(directory, 'lengths'))
    const { ino } = await probe.stat()
    const { datasync } = probe
    const durable: unknown[] = []
    vi.spyOn(Object.getPrototypeOf(probe), 'datasync').mockImplementation(async function (
      this: typeof probe,
    ) {
      const { lengths } = await readPromised(join(directory, 'lengths'))
      await datasync.call(this)
      if ((await this.stat()).ino === ino) durable.push(lengths.get(log))
    } as never)
    await probe.close()
    await new Promise((resolve) => setTimeout(resolve, 150)) // The hard state has asked for a sync, too.
    await store.sync()
    await vi.waitFor(() => expect(durable.at(-1)).toBe(1), 10_000)
    const { remove } = HypercoreLogs.prototype
    vi.spyOn(HypercoreLogs.prototype, 'remove').mockImplementation(function (this: HypercoreLogs, open) {
      expect(durable.at(-1)).toBeUndefined()
      return remove.call(this, open)
    })
    await store.drop(log)
    await store.close()
    expect(await stateOf(directory, log)).toEqual([0, undefined])
  })

  it('[length-damage-detected]: a file that has lost whole records is not taken for complete', async () => {
    const { directory, store } = await oneLog([100])
    await store.close()
    const path = join(directory, 'lengths')
    await change(path, (bytes) => Buffer.concat([bytes, Buffer.alloc(100)])) // A new record, and a power failure.
    expect((await readPromised(path)).isComplete).toBe(true)
    await truncate(path, 64)
    expect((await readPromised(path)).isComplete).toBe(false)
  })

  it('the blocks that its seal counts, unless the log is retired', async () => {
    const { directory, store, log } = await oneLog([100, 100])
    await store.persist({
      logs: { [log]: { ...hardStateOf(log), seal: { length: 3, hash: 'ff' } } },
    })
    await store.close()
    expect(await stateOf(directory, log)).toEqual([2, 3])
    const again = await open(directory)
    await again.persist({ logs: { [log]: { ...hardStateOf(log), retired: true } } })
    await again.close()
    await rm(join(directory, 'logs'), { recursive: true })
    expect(await stateOf(directory, log)).toEqual([0, undefined])
  })

  it('everything, if the directory of the logs is gone', async () => {
    const { directory, store, log } = await oneLog([100, 100])
    await store.close()
    await rm(join(directory, 'logs'), { recursive: true })
    expect(await stateOf(directory, log)).toEqual([0, 2])
  })

  it('[record-owed-blocks], [salvage-restarts]: the same, wherever an opening was interrupted', async () => {
    const { killed, log } = await flippedWal()
    const stop = () => Promise.reject(new Error('interrupted'))
    for (const interrupt of [
      () => vi.spyOn(HypercoreLogs.prototype, 'copyFrom').mockImplementationOnce(stop),
      () => vi.spyOn(HardStateJournal.prototype, 'append').mockImplementationOnce(stop),
      () => vi.spyOn(LengthsFile, 'create').mockImplementationOnce(stop),
    ]) {
      const copy = await afterKill(killed)
      interrupt()
      await expect(open(copy)).rejects.toThrow('interrupted')
      expect(await stateOf(copy, log)).toEqual([2, 4])
      expect(await stateOf(copy, log)).toEqual([2, 4])
    }
  })

  it('[open-despite-one-damage]: nobody knows if the lengths are damaged too, so it does not open', async () => {
    for (const other of ['write-ahead', 'CURRENT']) {
      const { directory, store } = await oneLog([100])
      await store.close()
      for (const kind of ['lengths', other]) await rm(await fileOf(directory, kind))
      await expect(open(directory)).rejects.toMatchObject(DAMAGED)
      await expect(open(directory)).rejects.toMatchObject(DAMAGED)
    }
  })

  it('[newer-file-wins]: does not open if both files of hard state have lost their end', async () => {
    const { directory, store } = await oneLog([100])
    await store.close()
    for (const name of ['hard-state', 'hard-state.copy'])
      await change(join(directory, name), (bytes) => bytes.subarray(0, -1))
    await expect(open(directory)).rejects.toMatchObject(DAMAGED)
  })
})

describe('a damaged corestore', () => {
  it('[keep-damaged-corestore]: is kept while blocks are missing, also through further damage', async () => {
    const { killed, log } = await flippedWal()
    const store = await open(killed)
    expect(store.repairs).toEqual([expect.stringContaining(join(killed, 'logs.damaged-1'))])
    await store.close()
    await rm(await fileOf(join(killed, 'logs'), 'CURRENT'))
    expect(await stateOf(killed, log)).toEqual([2, 4])
    expect(await readdir(killed)).toEqual(expect.arrayContaining(['logs.damaged-1', 'logs.damaged-2']))
  })

  it('is copied whole if hypercore has marked it as recovering', async () => {
    const { directory, store, log } = await oneLog([100, 100])
    await store.close()
    await writeFile(join(directory, 'logs', 'db', 'RECOVERING'), '')
    expect(await stateOf(directory, log)).toEqual([2, undefined])
  })

  it.each([
    ['While open a file for random read: 1.sst: Too many open files', 'Raise that limit'],
    ['While appending to file: 1.log: No space left on device', 'Free disk space'],
    ['While fsync: 1.sst: Input/output error', 'repair the disk'],
  ])('is not assumed if rocksdb says: %s', async (message, remedy) => {
    const { directory, store } = await oneLog([100])
    await store.close()
    vi.spyOn(HypercoreLogs, 'open').mockRejectedValueOnce(Object.assign(new Error(message), { code: 'EIO' }))
    await expect(open(directory)).rejects.toMatchObject({
      code: 'STORE_FAILED',
      message: expect.stringContaining(remedy),
    })
  })

  it('[damage-is-no-copy]: is not taken for a copy because of a damaged file', async () => {
    const { directory, store } = await oneLog([100])
    await store.persist({ peers: { ['other' as never]: ['address'] } })
    await store.close()
    const marker = join(directory, 'logs', 'CORESTORE')
    const copied = async () => {
      const again = await open(directory)
      await again.close()
      return again.hardState.copied
    }
    const inTheInode = (path: string) => flipAt(path, (bytes) => bytes.indexOf('inode=') + 6)
    for (const damage of [...Object.values(DAMAGES), inTheInode]) {
      await damage(marker)
      expect(await copied()).toBeUndefined()
    }
    await cp(marker, `${marker}.copy`)
    await rename(`${marker}.copy`, marker)
    expect(await copied()).toBe('whole')
  })

  it('is not touched while another process has the store open', async () => {
    const { directory, store } = await oneLog([100])
    const current = await fileOf(directory, 'CURRENT')
    await rename(current, `${current}.away`)
    await expect(open(directory)).rejects.toMatchObject({ code: 'DIRECTORY_IN_USE' })
    await store.close()
  })
})

describe('damage while the store is open', () => {
  /** Damages block 20 of 40, which rocksdb has in a file of that kind. */
  async function rotten(kind: string) {
    const options = { writeBufferBytes: 256 * 1024 }
    const {
      directory,
      store: first,
      proofs,
      log,
    } = await oneLog(Array(40).fill(kind === 'sst' ? 3000 : 5000))
    await first.close()
    const store = await open(directory, options)
    await store.length(log)
    const block = Buffer.from(proofs.get(log)?.[20]?.subarray(-16) ?? [])
    await flipAt(await fileOf(directory, kind), (bytes) => bytes.indexOf(block))
    return { directory, store, proofs, log }
  }

  /** Writes until rocksdb has rewritten its older tables. Only a purge moves blobs. */
  async function churn(store: LogStore): Promise<void> {
    const log = await store.createLog()
    for (let i = 0; i < 80; i += 1) await store.append(log, randomBytes(120_000))
    await store.purge().catch(() => {}) // The next write reports a failure.
    await store.append(log, randomBytes(120_000))
  }

  it.each(['sst', 'blob'])('in a %s costs one block, until the log is repaired', async (kind) => {
    const { store, proofs, log } = await rotten(kind)
    const heard = vi.fn()
    store.onDamage(heard)
    const blockNumber = expect.toSatisfy((at: number) => at > 16 && at <= 20) // A table's checksum covers several blocks.
    await expect(store.read(log, 0, 40)).rejects.toMatchObject({ code: 'COPY_DAMAGED', log, blockNumber })
    await expect(store.prove(log, 0, 40)).rejects.toMatchObject({ code: 'COPY_DAMAGED', log, blockNumber })
    expect(heard.mock.calls).toEqual([
      [log, blockNumber],
      [log, blockNumber],
    ])
    expect(await store.read(log, 0, 40, 20_000)).not.toEqual([])
    expect(await store.read(log, 25, 40)).toHaveLength(15)
    expect(await repair(store, proofs)).toEqual([log])
    await store.close()
  })

  it('takes the proof of the block before it, and what is left can be proved', async () => {
    const { store, log } = await rotten('blob')
    await expect(store.read(log, 0, 40)).rejects.toMatchObject({ blockNumber: 20 })
    await expect(store.prove(log, 0, 20)).rejects.toMatchObject({ code: 'COPY_DAMAGED', blockNumber: 19 })
    expect(await store.prove(log, 0, 19)).toHaveLength(19)
    await store.close()
  })

  it.each(['sst', 'blob'])(
    '[salvage-keeps-length]: in a %s that stops a compaction costs no more than that',
    { tags: 'night' },
    async (kind) => {
      const { directory, store, proofs, log } = await rotten(kind)
      const heard = vi.fn()
      store.onDamage(heard)
      const own = await newLog(store, proofs)
      let isChurning = true
      const beside = async () => {
        while (isChurning) {
          await append(store, proofs, own, 100)
          await Promise.all([store.sync(), store.size(own), store.drop(await store.createLog())])
          expect(await store.read(log, 25, 40)).toHaveLength(15)
        }
      }
      await Promise.all([beside(), churn(store).finally(() => (isChurning = false))])
      expect(heard.mock.calls).toEqual([[log, expect.toSatisfy((at: number) => at > 16 && at <= 20)]])
      expect((await readdir(directory)).filter((file) => file.startsWith('logs.'))).toEqual([])
      const killed = await open(await afterKill(directory))
      for (const each of [store, killed]) {
        expect(each.repairs).toEqual([])
        expect(await each.read(log, 25, 40)).toHaveLength(15)
        expect(await repair(each, proofs)).toEqual([log])
        await each.close()
      }
    },
  )

  it('in a table that is lost as a whole is repaired, too', { tags: 'night' }, async () => {
    const { directory, store, proofs, log } = await rotten('sst')
    await DAMAGES.zeroed(await fileOf(directory, 'sst'))
    expect(await repair(store, proofs)).toEqual([log])
    await churn(store)
    expect(await repair(store, proofs)).toEqual([])
    await store.close()
  })

  it('stops the store if its corestore cannot be replaced, and loses nothing more', async () => {
    const { directory, store, proofs, log } = await rotten('blob')
    const { moveAll } = HypercoreLogs.prototype
    vi.spyOn(HypercoreLogs.prototype, 'moveAll').mockImplementation(function (
      this: HypercoreLogs,
      logs,
      to,
      swap,
    ) {
      return moveAll.call(this, logs, to, () => swap().then(() => Promise.reject(new Error('interrupted'))))
    })
    await expect(churn(store)).rejects.toMatchObject({ code: 'STORE_FAILED' })
    await store.close()
    const again = await open(directory)
    const heard = vi.fn()
    again.onDamage(heard)
    expect(await again.read(log, 25, 40)).toHaveLength(15)
    expect(heard.mock.calls).toEqual([[log, 20]])
    expect(await repair(again, proofs)).toEqual([log])
    await again.close()
  })
})
