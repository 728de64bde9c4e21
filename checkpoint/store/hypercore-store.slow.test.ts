// The acceptance suite on a real disk, and tests of things that only a real disk has: secret keys, locks, damage,
// copies, power failures.

import { randomBytes } from 'node:crypto'
import {
  chmod,
  cp,
  mkdir,
  readdir,
  readFile,
  readlink,
  rename,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises'
import { join, relative } from 'node:path'
import { describe, expect, it, type MockInstance, vi } from 'vitest'
import type { LogKey } from '../mesh-types.ts'
import { HypercoreLogs, newLog } from './hypercore-logs.ts'
import { type HypercoreStoreOptions, openHypercoreStore } from './hypercore-store.ts'
import type { LogStore } from './port.ts'
import { describeLogStore } from './test-support/conformance.ts'
import { RemoteDisk } from './test-support/remote-store.ts'
import { temporaryDirectory } from './test-support/temporary-directory.ts'
import { afterKill, losePower, sizeOf, WatchedDisk, walsOf } from './test-support/watched-disk.ts'

const random = () => randomBytes(16).toString('hex')
/** The user `nobody`, on Debian and most others. */
const NOBODY = 65_534
const bytes = (text: string) => Buffer.from(text)
const open = (directory: string, options: Partial<HypercoreStoreOptions> = {}) =>
  openHypercoreStore({ directory, random, ...options })

describeLogStore('hypercore store', {
  runs: 15,
  disk: async () => {
    const directory = join(await temporaryDirectory(), 'store')
    return {
      open: () => open(directory),
      imports: async () => (await readdir(join(directory, 'segments'))).length,
    }
  },
  // Each run takes seconds, because every crash ends a process and starts another.
  crashRuns: Number(process.env.STORE_RUNS ?? 2),
  crashableDisk: async () => new RemoteDisk(join(await temporaryDirectory(), 'store')),
})

it('a scan in steps fetches each large block once, and a proof only one more block', async () => {
  const logs = await HypercoreLogs.open(join(await temporaryDirectory(), 'logs'), {})
  const log = await logs.create(newLog())
  for (let n = 0; n < 12; n++) log.append(Buffer.alloc(100_000))
  await log.settle()
  const { storage } = log.core.core.state
  const read = storage.read.bind(storage)
  const fetches: MockInstance[] = []
  vi.spyOn(storage, 'read').mockImplementation(() => {
    const reader = read()
    fetches.push(vi.spyOn(reader, 'getBlock'))
    return reader
  })
  const fetched = () => fetches.splice(0).flatMap(({ mock }) => mock.calls).length
  for (let at = 0; at < 12;) at += (await log.read(at, 12, 190_000)).length
  expect(fetched()).toBe(12)
  expect(await log.prove(0, 12, 190_000)).toHaveLength(1)
  expect(fetched()).toBe(2)
  await logs.close()
})

async function filled(
  directory: string,
  blocks: number,
  options: Partial<HypercoreStoreOptions> = {},
): Promise<{ store: LogStore; log: LogKey }> {
  const store = await open(directory, options)
  const log = await store.createLog()
  for (let i = 0; i < blocks; i += 1) await store.append(log, bytes(`block ${i}`))
  return { store, log }
}

describe('hypercore store: keys and hypercore itself', () => {
  it('never stores a secret key', async () => {
    const directory = await temporaryDirectory()
    const { store } = await filled(directory, 3)
    await store.close()
    const logs = await HypercoreLogs.open(join(directory, 'logs'), {})
    const secrets = await logs.storedKeyPairs()
    await logs.close()
    expect(secrets).toEqual([null])
  })

  it('[log-has-no-holes]: a copy of a log has every block below its length, and takes more', async () => {
    const directory = await temporaryDirectory()
    const { key, keyPair } = newLog()
    const source = await HypercoreLogs.open(await temporaryDirectory(), {})
    const length = 32_768 + 11 // more than a page of hypercore's bitfield
    const blocks = Array.from({ length }, () => bytes('x'))
    await (await source.create({ key, keyPair })).core.append(blocks, { keyPair })
    const target = await HypercoreLogs.open(directory, {})
    await target.copyFrom(source, [key.toString('hex') as LogKey])
    await Promise.all([source.close(), target.close()])
    const logs = await HypercoreLogs.open(directory, {})
    const { core } = (await logs.find(key))!
    await core.append(bytes('y'), { keyPair })
    for (let i = 0; i <= length; i += 1) if (!(await core.has(i))) expect.fail(`block ${i} is missing`)
    expect([await core.has(length + 1), core.contiguousLength]).toEqual([false, length + 1])
    await logs.close()
  })

  it('does not append again after a repair, if hypercore failed when it had written the blocks', async () => {
    const logs = await HypercoreLogs.open(await temporaryDirectory(), {})
    logs.gate.repair = async () => {}
    const log = await logs.create(newLog())
    const append = log.core.append.bind(log.core)
    vi.spyOn(log.core, 'append').mockImplementationOnce(async (blocks, by) => {
      await append(blocks, by)
      throw Object.assign(new Error('Corruption: block checksum mismatch'), { code: 'EIO' })
    })
    for (const text of ['first', 'second']) {
      log.append(bytes(text))
      await log.settle()
    }
    expect((await log.read(0, 3, 100)).map(String)).toEqual(['first', 'second'])
    await logs.close()
  })

  it('prints nothing, not even when it refuses a block', async () => {
    const printed = vi.spyOn(console, 'log')
    const written = vi.spyOn(process.stdout, 'write')
    const directory = await temporaryDirectory()
    const { store, log } = await filled(directory, 3)
    const replica = await open(await temporaryDirectory())
    await replica.ingest(log, await store.prove(log, 0, 2))
    const [proof] = await store.prove(log, 2, 3)
    const tampered = Buffer.from(proof ?? bytes(''))
    tampered[tampered.byteLength - 1] = 0
    await expect(replica.ingest(log, [tampered])).rejects.toMatchObject({ code: 'INVALID_PROOF' })
    await Promise.all([store.close(), replica.close()])
    expect(printed).not.toHaveBeenCalled()
    expect(written).not.toHaveBeenCalled()
    vi.restoreAllMocks()
  })

  it('keeps logs beyond the number that stay open', async () => {
    const directory = await temporaryDirectory()
    const writer = await open(join(await temporaryDirectory(), 'writer'))
    const replica = await open(directory, { maxOpenLogs: 3 })
    const logs: LogKey[] = []
    for (let i = 0; i < 10; i += 1) {
      const log = await writer.createLog()
      await replica.ingest(log, [(await writer.append(log, bytes(`${i}`))).proof])
      logs.push(log)
    }
    await Promise.all(
      logs.map(async (log) => replica.ingest(log, [(await writer.append(log, bytes('x'))).proof])),
    )
    expect(await Promise.all(logs.map((log) => replica.length(log)))).toEqual(logs.map(() => 2))
    await Promise.all([writer.close(), replica.close()])
  })

  it('returns the disk space of dropped logs', async () => {
    const directory = await temporaryDirectory()
    const store = await open(directory, { writeBufferBytes: 1024 * 1024 })
    const keep = await store.createLog()
    await store.append(keep, bytes('keep'))
    const log = await store.createLog()
    for (let i = 0; i < 128; i += 1) await store.append(log, randomBytes(100_000))
    // A listing misses data that moves from one file to another at that moment.
    await vi.waitFor(async () => expect(await diskUsage(directory)).toBeGreaterThan(12 * 1024 * 1024), {
      timeout: 10_000,
    })
    await store.drop(log)
    expect(Buffer.from((await store.read(keep, 0, 1))[0] ?? []).toString()).toBe('keep')
    await store.close()
    expect(await diskUsage(directory)).toBeLessThan(3 * 1024 * 1024)
  })
})

describe('hypercore store: successive processes', () => {
  it('removes logs that earlier processes dropped, and their reports', async () => {
    const directory = await temporaryDirectory()
    for (let round = 0; round < 6; round += 1) {
      const store = await open(directory, { writeBufferBytes: 1024 * 1024 })
      const log = await store.createLog()
      for (let i = 0; i < 42; i += 1) await store.append(log, randomBytes(100_000))
      await store.drop(log)
      await store.close()
    }
    expect(await diskUsage(directory)).toBeLessThan(8 * 1024 * 1024)
    const reports = (await readdir(join(directory, 'logs', 'db'))).filter((name) => name.startsWith('LOG'))
    expect(reports.length).toBeLessThanOrEqual(2)
  })
})

async function deletedFilesHeldOpen(directory: string): Promise<string[]> {
  const targets = (await readdir('/proc/self/fd')).map((fd) =>
    readlink(`/proc/self/fd/${fd}`).catch(() => ''),
  )
  return (await Promise.all(targets)).filter(
    (name) => name.startsWith(directory) && name.endsWith('(deleted)'),
  )
}

async function diskUsage(directory: string): Promise<number> {
  let total = 0
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    // The store deletes old files in the background, so a file may disappear after the listing.
    const found = await stat(join(entry.parentPath, entry.name)).catch(() => undefined)
    total += found?.size ?? 0
  }
  return total
}

describe('hypercore store: the directory', () => {
  it('only its owner can read it', async () => {
    const directory = join(await temporaryDirectory(), 'a', 'b')
    await (await open(directory)).close()
    expect((await stat(directory)).mode & 0o777).toBe(0o700)
    expect((await stat(join(directory, 'hard-state'))).mode & 0o777).toBe(0o600)
  })

  it('refuses a directory that is no store', async () => {
    const file = join(await temporaryDirectory(), 'notes.txt')
    await writeFile(file, 'mine')
    await expect(open(file)).rejects.toMatchObject({ code: 'NOT_A_STORE' })
    expect(await readFile(file, 'utf8')).toBe('mine')
  })

  it('ignores other files in it', async () => {
    const directory = await temporaryDirectory()
    const strays = async () => {
      for (const at of ['.', 'logs', 'logs/db']) {
        await mkdir(join(directory, at, 'lost+found'), { recursive: true })
        for (const name of ['.DS_Store', 'hard-state.next', 'notes.txt~', '.CORESTORE.swp', 'core.1234'])
          await writeFile(join(directory, at, name), 'stray')
      }
    }
    await strays()
    const { store, log } = await filled(directory, 2)
    await strays()
    await store.append(log, bytes('x'))
    await store.close()
    await strays()
    const again = await open(directory)
    expect(await again.length(log)).toBe(3)
    await again.close()
    expect(await readFile(join(directory, '.DS_Store'), 'utf8')).toBe('stray')
  })

  it('explains why it cannot be used', async () => {
    const directory = await temporaryDirectory()
    await chmod(directory, 0o500)
    // Root may read everything, so another user asks.
    const root = process.geteuid?.() === 0
    if (root) process.seteuid?.(NOBODY)
    const opening = open(join(directory, 'store')).finally(() => root && process.seteuid?.(0))
    await expect(opening).rejects.toMatchObject({ code: 'DIRECTORY_UNREADABLE' })
  })

  describe('copied', () => {
    const others = { peers: { ['other' as never]: ['address'] } }
    /**
     * Makes a store with two blocks and a copy of it, made while the store was closed or open. `others`: the mesh has
     * other peers.
     */
    async function copied({ alone = false, running = false } = {}) {
      const directory = join(await temporaryDirectory(), 'store')
      const copy = join(await temporaryDirectory(), 'copy')
      const { store, log } = await filled(directory, 2)
      await store.persist({ boots: ['p/1' as never], ...(alone ? {} : others) })
      await store.sync()
      if (!running) await store.close()
      await cp(directory, copy, { recursive: true, preserveTimestamps: true })
      if (running) await store.close()
      return { directory, copy, log }
    }
    const opened = async (directory: string, options: { moved?: boolean } = {}) => {
      const store = await open(directory, options)
      await store.close()
      return store.hardState.copied
    }

    it('[no-copy-beside-original]: is refused while its original is there: two disks would keep one promise each', async () => {
      const { directory, copy } = await copied()
      await expect(open(copy)).rejects.toMatchObject({
        code: 'STORE_COPIED',
        message: expect.stringContaining(directory),
      })
      expect(await opened(directory)).toBeUndefined()
      await expect(open(copy)).rejects.toMatchObject({ code: 'STORE_COPIED' })
      expect(await opened(copy, { moved: true })).toBeUndefined()
    })

    it('[copied-store-is-marked]: continues if it was alone, and counts as a copy in a larger mesh until that has admitted it', async () => {
      for (const [how, is] of [
        [{ alone: true }, undefined],
        [{ alone: true, running: true }, undefined],
        [{}, 'whole'],
        [{ running: true }, 'torn'],
      ] as const) {
        const { directory, copy, log } = await copied(how)
        await rename(directory, `${directory}-away`)
        expect(await opened(copy)).toBe(is)
        expect(await opened(copy)).toBe(is) // Nor the second time.
        const store = await open(copy)
        expect(await store.length(log)).toBe(2)
        await store.persist({ copied: null })
        await store.close()
        expect(await opened(copy)).toBeUndefined()
      }
    })

    it('[stopped-means-complete]: copies of copies, and of stores that ran again since, are recognised', async () => {
      const { directory, copy } = await copied()
      await rename(directory, `${directory}-away`)
      const store = await open(copy)
      const again = `${copy}-again`
      await cp(copy, again, { recursive: true })
      await store.close()
      await rename(copy, `${copy}-away`)
      expect(await opened(again)).toBe('torn')
      const last = `${again}-again`
      await cp(again, last, { recursive: true })
      await rename(again, `${again}-away`)
      expect(await opened(last)).toBe('torn')
      expect(await opened(last, { moved: true })).toBeUndefined()
    })
  })

  it('may be renamed', async () => {
    const parent = await temporaryDirectory()
    const { store, log } = await filled(join(parent, 'old'), 2)
    await store.close()
    await rename(join(parent, 'old'), join(parent, 'new'))
    const again = await open(join(parent, 'new'))
    expect(await again.length(log)).toBe(2)
    await again.close()
  })

  it('starts again only if the first start was not finished', async () => {
    const directory = await temporaryDirectory()
    const lose = (...names: string[]) => Promise.all(names.map((name) => rm(join(directory, name))))
    await (await open(directory)).close()
    await lose('hard-state', 'hard-state.copy')
    const store = await open(directory)
    await store.append(await store.createLog(), bytes('x'))
    await store.close()
    await lose('hard-state', 'hard-state.copy')
    await expect(open(directory)).rejects.toMatchObject({ code: 'STORE_DAMAGED' })
    await lose('lengths')
    await expect(open(directory)).rejects.toMatchObject({ code: 'STORE_DAMAGED' })
  })
})

/** Present WALs with bytes that no sync has covered. */
async function unsafe(directory: string, { safe }: WatchedDisk): Promise<string[]> {
  const wals = await walsOf(directory)
  const sizes = await Promise.all(wals.map(sizeOf))
  return wals.filter((wal, i) => (sizes[i] ?? 0) > (safe.get(wal) ?? 0))
}

/** Opens a copy of a store as a power failure at this moment would leave it. That is never damage. */
async function afterPowerFailure(directory: string, { safe }: WatchedDisk): Promise<LogStore> {
  const copy = await afterKill(directory)
  await losePower(copy, (path) => safe.get(join(directory, relative(copy, path))) ?? 0, 0)
  const store = await open(copy)
  expect(store.repairs).toEqual([])
  return store
}

describe('hypercore store: syncing', () => {
  it('survives a power failure up to the last sync, through rotations of the WAL [sync-every-wal]', async () => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    const store = await open(directory, { walDisk, writeBufferBytes: 64 * 1024, maxAheadBytes: 20_000 })
    const log = await store.createLog()
    for (let round = 0; round < 12; round += 1) {
      for (let i = 0; i < 7; i += 1) await store.append(log, randomBytes(3000 + 97 * i))
      await store.sync()
      const held = await store.length(log)
      for (let i = 0; i < round; i += 1) await store.append(log, randomBytes(3000))
      const after = await afterPowerFailure(directory, walDisk)
      expect(await after.length(log)).toBeGreaterThanOrEqual(held)
      expect(await after.hash(log, held)).toBe(await store.hash(log, held))
      await after.close()
    }
    expect(walDisk.safe.size).toBeGreaterThan(2) // The WAL has rotated.
    await store.close()
  })

  it('wal-rotation-before-sync: leaves no WAL behind unsynced when it rotates under load [sync-every-wal]', async () => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    const store = await open(directory, { walDisk, writeBufferBytes: 1024 * 1024, maxAheadBytes: 1000 })
    const log = await store.createLog()
    for (let round = 0; round < 30; round += 1) {
      for (let i = 0; i < 5; i += 1) await store.append(log, randomBytes(100_000))
      await store.sync()
      expect(await unsafe(directory, walDisk)).toEqual([])
    }
    if (process.platform === 'linux') expect(await deletedFilesHeldOpen(directory)).toEqual([])
    await store.close()
  })

  it('loses unsynced blocks in the same test, which shows that the test works', async () => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    const store = await open(directory, { walDisk })
    const log = await store.createLog()
    await store.append(log, bytes('synced'))
    await store.sync()
    await store.append(log, bytes('not synced'))
    const after = await afterPowerFailure(directory, walDisk)
    expect(await after.length(log)).toBe(1)
    await Promise.all([after.close(), store.close()])
  })

  it.each([20_000, 100_000])('syncs by itself after half a megabyte in blocks of %i bytes', async (size) => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    const store = await open(directory, { walDisk })
    const log = await store.createLog()
    const synced = new Promise<number>((resolve) => {
      walDisk.onSynced = (_path, bytes) => resolve(bytes)
    })
    for (let sum = 0; sum < 512 * 1024 + size; sum += size) await store.append(log, randomBytes(size))
    expect(await synced).toBeGreaterThan(512 * 1024)
    await store.close()
  })

  it('syncs the blocks before the hard state that counts them [blocks-before-hard-state]', async () => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    const store = await open(directory, { walDisk })
    const log = await store.createLog()
    const append = store.append(log, bytes('counted'))
    await append
    await store.persist({ boots: [] })
    const after = await afterPowerFailure(directory, walDisk)
    expect(await after.length(log)).toBe(1)
    await Promise.all([after.close(), store.close()])
  })

  it('concurrent callers share syncs', async () => {
    const walDisk = new WatchedDisk()
    const spy = vi.spyOn(walDisk, 'sync')
    const store = await open(await temporaryDirectory(), { walDisk })
    const log = await store.createLog()
    await Promise.all(
      Array.from({ length: 50 }, async () => {
        await store.append(log, bytes('x'))
        await Promise.all([store.sync(), store.sync(), store.persist({})])
      }),
    )
    expect(spy.mock.calls.length).toBeLessThan(120)
    await store.close()
  })

  it('fails for good after a failed sync [store-fails-for-good]', async () => {
    const walDisk = new WatchedDisk()
    const store = await open(await temporaryDirectory(), { walDisk })
    const log = await store.createLog()
    await store.append(log, bytes('x'))
    walDisk.failing = true
    await expect(store.sync()).rejects.toMatchObject({ code: 'STORE_FAILED' })
    walDisk.failing = false
    await expect(store.sync()).rejects.toMatchObject({ code: 'STORE_FAILED' })
    await expect(store.persist({})).rejects.toMatchObject({ code: 'STORE_FAILED' })
    await expect(store.append(log, bytes('x'))).rejects.toMatchObject({ code: 'STORE_FAILED' })
    await store.close()
  })
})

describe('hypercore store: the write-ahead file', () => {
  /** The length of a log in hypercore, in a store that nobody has open. */
  async function inHypercore(directory: string, log: LogKey): Promise<number> {
    const logs = await HypercoreLogs.open(join(directory, 'logs'), {})
    const length = (await logs.find(Buffer.from(log, 'hex')))?.length ?? 0
    await logs.close()
    return length
  }

  it('[ack-from-write-ahead]: has all answered blocks, and hypercore gets them after a pause, a read or a stop', async () => {
    const directory = await temporaryDirectory()
    const { store, log } = await filled(directory, 3)
    const killed = await afterKill(directory)
    const after = await open(killed)
    expect(await after.length(log)).toBe(3)
    expect(await after.hash(log, 3)).toBe(await store.hash(log, 3))
    await after.close()
    expect(await inHypercore(await afterKill(directory), log)).toBe(3) // `hash` reads the log.
    await store.append(log, bytes('x'))
    await vi.waitFor(async () => expect(await inHypercore(await afterKill(directory), log)).toBe(4), 10_000)
    await store.append(log, bytes('y'))
    await store.close()
    expect(await inHypercore(directory, log)).toBe(5)
  })

  it('[truncate-after-sync]: the writes of a killed process are synced with the others', async () => {
    const directory = await temporaryDirectory()
    const { store, log } = await filled(directory, 0)
    const killed = await afterKill(directory)
    for (const text of ['a', 'b', 'c']) await store.append(log, bytes(text))
    await cp(join(directory, 'write-ahead'), join(killed, 'write-ahead'))
    const walDisk = new WatchedDisk()
    const next = await open(killed, { walDisk })
    await next.sync()
    const after = await afterPowerFailure(killed, walDisk)
    expect(await after.length(log)).toBe(3)
    await Promise.all([store.close(), next.close(), after.close()])
  })

  it('[log-drop-before-delete]: knows that a log was dropped if hypercore has dropped it, even after a power failure', async () => {
    const source = await filled(await temporaryDirectory(), 4)
    const { log } = source
    const directory = await temporaryDirectory()
    const ingest = async (store: LogStore, from: number, to: number) =>
      store.ingest(log, await source.store.prove(log, from, to))
    const first = await open(directory)
    await ingest(first, 0, 2)
    await first.close()
    const walDisk = new WatchedDisk()
    const store = await open(directory, { walDisk })
    await ingest(store, 2, 4)
    await store.sync()
    await store.drop(log)
    await ingest(store, 0, 1)
    await store.hash(log, 1)
    const copy = await afterKill(directory)
    await truncate(join(copy, 'write-ahead'), walDisk.safe.get(join(directory, 'write-ahead')))
    const lengthAfter = async () => {
      const after = await open(copy)
      return after.length(log).finally(() => after.close())
    }
    await expect(lengthAfter()).resolves.toBe(0)
    await Promise.all([store.close(), source.store.close()])
  })

  it('[log-drop-before-delete]: does not bring a dropped log back', async () => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    const store = await open(directory, { walDisk })
    const log = await store.createLog()
    const { proof } = await store.append(log, bytes('x'))
    await store.drop(log)
    for (const after of [
      await open(await afterKill(directory)),
      await afterPowerFailure(directory, walDisk),
    ]) {
      expect(await after.length(log)).toBe(0)
      expect(await after.ingest(log, [proof])).toBe(1)
      await after.close()
    }
    await store.ingest(log, [proof])
    const again = await open(await afterKill(directory))
    expect(await again.length(log)).toBe(1)
    await Promise.all([store.close(), again.close()])
  })

  it('[log-drop-before-delete]: keeps a drop in mind if it begins anew while the log is being removed', async () => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    // So small that a few dropped logs fill the file.
    const store = await open(directory, { walDisk, maxAheadBytes: 50 })
    const log = await store.createLog()
    await store.append(log, bytes('x'))
    await store.drop(log)
    await store.sync()
    const after = await afterPowerFailure(directory, walDisk)
    expect(await after.length(log)).toBe(0)
    await Promise.all([store.close(), after.close()])
  })

  it('[log-drop-before-delete]: says that a log is dropped until a sync has covered its removal', async () => {
    const directory = await temporaryDirectory()
    const removing = Promise.withResolvers<void>()
    const synced = Promise.withResolvers<void>()
    const { remove } = HypercoreLogs.prototype
    const slow = vi.spyOn(HypercoreLogs.prototype, 'remove').mockImplementation(async function (
      this: HypercoreLogs,
      log,
    ) {
      removing.resolve()
      await synced.promise
      await remove.call(this, log)
    })
    let dropped: Promise<void> | undefined
    const walDisk = new (class extends WatchedDisk {
      override async sync(path: string): Promise<boolean> {
        const found = await super.sync(path)
        if (dropped !== undefined && path.endsWith('.log')) {
          synced.resolve()
          await dropped
        }
        return found
      }
    })()
    // So small that the file begins anew at each sync while it lists a dropped log.
    const store = await open(directory, { walDisk, maxAheadBytes: 50 })
    const log = await store.createLog()
    await store.append(log, bytes('x'))
    await store.sync()
    const dropping = store.drop(log)
    await removing.promise
    dropped = dropping
    await store.sync()
    slow.mockRestore()
    const after = await afterPowerFailure(directory, walDisk)
    expect(await after.length(log)).toBe(0)
    await Promise.all([store.close(), after.close()])
  })

  // The smaller block goes into hypercore, and the larger one into a block file.
  it.each([100_000, 300_000])(
    '[log-drop-before-delete]: keeps large blocks of a log that came back after it was dropped, %i bytes',
    async (bytes) => {
      const { store: source, log } = await filled(await temporaryDirectory(), 0)
      const { proof } = await source.append(log, randomBytes(bytes))
      const directory = await temporaryDirectory()
      const store = await open(directory)
      await store.ingest(log, [proof])
      await store.drop(log)
      await store.ingest(log, [proof])
      const after = await open(await afterKill(directory))
      expect(await after.length(log)).toBe(1)
      await Promise.all([source, store, after].map((each) => each.close()))
    },
  )

  it('[store-fails-for-good]: does not begin anew after a sync of hypercore failed, even if the next one succeeds', async () => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    const store = await open(directory, { walDisk, maxAheadBytes: 10_000 })
    const log = await store.createLog()
    const syncs = vi.spyOn(walDisk, 'sync')
    walDisk.failing = true
    await store.append(log, randomBytes(6000)) // More than half of the file, so hypercore is synced in the background.
    await expect.poll(() => syncs).toHaveBeenCalled()
    await Promise.allSettled(syncs.mock.results.map(({ value }) => value))
    walDisk.failing = false
    await store.append(log, randomBytes(6000))
    await expect(store.sync()).rejects.toMatchObject({ code: 'STORE_FAILED' })
    await store.close()
    const after = await open(await afterKill(directory))
    expect(await after.length(log)).toBe(2)
    await after.close()
  })

  it('adds nothing to a log that lacks earlier blocks', async () => {
    const source = await filled(await temporaryDirectory(), 5)
    const { log } = source
    const directory = await temporaryDirectory()
    const states: string[] = []
    for (const [from, to] of [
      [0, 0],
      [0, 2],
      [2, 4],
      [4, 5],
    ] as const) {
      const store = await open(directory)
      await store.ingest(log, await source.store.prove(log, from, to))
      states.push(await afterKill(directory))
      await store.close()
    }
    await source.store.close()
    const [none = '', two = '', , five = ''] = states
    for (const state of [none, two]) {
      await (await open(state)).close()
      await cp(join(five, 'write-ahead'), join(state, 'write-ahead'))
    }
    for (const [state, length] of [
      [none, 0],
      [two, 2],
    ] as const) {
      const store = await open(state)
      expect(await store.length(log)).toBe(length)
      await store.close()
    }
  })

  it('[ack-from-write-ahead]: large blocks go directly to hypercore, and are synced with the others', async () => {
    const directory = await temporaryDirectory()
    const walDisk = new WatchedDisk()
    const { store, log } = await filled(directory, 0, { walDisk })
    const blocks = [bytes('small'), randomBytes(100_000), bytes('small'), randomBytes(100_000)]
    for (const block of blocks) await store.append(log, block)
    expect((await stat(join(directory, 'write-ahead'))).size).toBeLessThan(2000)
    const killed = await open(await afterKill(directory))
    expect(await killed.length(log)).toBe(4)
    const lost = await afterPowerFailure(directory, walDisk)
    expect(await lost.length(log)).toBe(0)
    await store.sync()
    const after = await afterPowerFailure(directory, walDisk)
    expect(await after.hash(log, 4)).toBe(await store.hash(log, 4))
    await Promise.all([store, killed, lost, after].map((each) => each.close()))
  })

  it('begins anew when it is full, without an effect for callers', async () => {
    const directory = await temporaryDirectory()
    const store = await open(directory, { maxAheadBytes: 20_000 })
    const logs = await Promise.all([1, 2, 3].map(() => store.createLog()))
    const lengths = await Promise.all(
      Array.from({ length: 90 }, (_, i) => store.append(logs[i % 3]!, randomBytes(1000))),
    )
    expect(lengths.map(({ length }) => length)).toEqual(lengths.map((_, i) => 1 + Math.floor(i / 3)))
    expect((await stat(join(directory, 'write-ahead'))).size).toBeLessThan(25_000)
    const after = await open(await afterKill(directory))
    for (const log of logs) expect(await after.hash(log, 30)).toBe(await store.hash(log, 30))
    await Promise.all([store.close(), after.close()])
  })
})
