// Logs in files of their own: what they cost, and what is left of them after a crash or damage.

import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { cp, open as openFile, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { LogKey } from '../mesh-types.ts'
import { BlockFile } from './block-file.ts'
import { BlockFiles } from './block-files.ts'
import { HypercoreLogs } from './hypercore-logs.ts'
import { openHypercoreStore } from './hypercore-store.ts'
import type { LogStore } from './port.ts'
import { temporaryDirectory } from './test-support/temporary-directory.ts'
import { afterKill, sizeOf } from './test-support/watched-disk.ts'
import { WriteAhead } from './write-ahead.ts'

const MB = 1_000_000

afterEach(() => void vi.restoreAllMocks())

async function open(directory: string): Promise<LogStore> {
  const store = await openHypercoreStore({ directory, random: () => randomBytes(16).toString('hex') })
  onTestFinished(() => store.close())
  return store
}

const hold = (store: LogStore, key: LogKey) =>
  store.persist({ logs: { [key]: { key, class: 'journal', ordinal: 1 } } })

async function written(store: LogStore, blocks: number, bytes: number) {
  const log = await store.createLog()
  await hold(store, log)
  const proofs: Buffer[] = []
  while (proofs.length < blocks) proofs.push(Buffer.from((await store.append(log, randomBytes(bytes))).proof))
  await store.sync()
  return { log, proofs }
}

async function moveToFile(store: LogStore, log: LogKey): Promise<void> {
  const end = await store.length(log)
  while ((await store.moveToFile(log, end)) === 'more');
}

async function oneLog(blocks = 40, bytes = 1000) {
  const directory = await temporaryDirectory()
  const store = await open(directory)
  return { directory, store, ...(await written(store, blocks, bytes)) }
}

const filesOf = async (directory: string) =>
  (await readdir(directory, { recursive: true, withFileTypes: true })).flatMap((entry) =>
    entry.isFile() ? join(entry.parentPath, entry.name) : [],
  )
const blockFilesOf = (directory: string) => filesOf(join(directory, 'segments'))
const bytesIn = async (directory: string) =>
  (await Promise.all((await filesOf(directory)).map(sizeOf))).reduce((sum, size) => sum + size, 0)

const writtenBytes = () => Number(/wchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))![1])

async function flip(path: string, at: (bytes: Buffer) => number): Promise<void> {
  const bytes = await readFile(path)
  bytes[at(bytes)]! ^= 1
  await writeFile(path, bytes)
}

async function expectWhole(store: LogStore, log: LogKey, proofs: readonly Buffer[]): Promise<void> {
  expect(Buffer.concat(await store.prove(log, 0, proofs.length + 1)).equals(Buffer.concat(proofs))).toBe(true)
}

/** The sizes of the block files, or of `paths`, at their syncs. */
async function syncedSizes(directory: string, how: 'sync' | 'datasync', paths?: string[]): Promise<number[]> {
  const probe = await openFile(join(directory, 'lengths'))
  const original = probe[how]
  const sizes: number[] = []
  vi.spyOn(Object.getPrototypeOf(probe), how).mockImplementation(async function (this: typeof probe) {
    const { ino, size } = await this.stat()
    for (const path of paths ?? (await blockFilesOf(directory)))
      if ((await stat(path).catch(() => undefined))?.ino === ino) sizes.push(size)
    await original.call(this)
  } as never)
  await probe.close()
  return sizes
}

it('a log in a file gives the same answers, also between the steps and after a restart', async () => {
  const { directory, store, log } = await oneLog(700, 30)
  const hex = (list: readonly Uint8Array[]) => list.map((bytes) => Buffer.from(bytes).toString('hex'))
  const answers = (of: LogStore) =>
    Promise.all(
      [0, 1, 7, 8, 255, 256, 699, 700].map(async (at) => [
        await of.size(log),
        await of.hash(log, at),
        hex(await of.read(log, at, 800)),
        hex(await of.read(log, at, 800, 90)),
        hex(await of.prove(log, at, at + 9)),
        hex(await of.prove(log, at, 800, 1500)),
      ]),
    )
  const before = await answers(store)
  while ((await store.moveToFile(log, 700)) === 'more') expect(await answers(store)).toEqual(before)
  expect(await answers(store)).toEqual(before)
  await store.close()
  const recover = vi.spyOn(BlockFile.prototype, 'recover')
  const find = vi.spyOn(HypercoreLogs.prototype, 'find')
  expect(await answers(await open(directory))).toEqual(before)
  expect([...recover.mock.calls, ...find.mock.calls], 'the start has read nothing of it').toEqual([])
})

it.runIf(process.platform === 'linux')(
  '[rewriting-follows-garbage]: storing, dropping and purging cost nothing for the other logs in files',
  async () => {
    // This log stays in the corestore, and has a block in many of its blob files.
    const { directory, store, log: slow } = await oneLog(1)
    const logs = []
    let before = writtenBytes()
    for (let n = 0; n < 6; n++) {
      logs.push(await written(store, 50, 100_000))
      await store.append(slow, randomBytes(100_000))
      for (let more = 0; more < 50; more++) await store.append(logs[n]!.log, randomBytes(100_000))
      await moveToFile(store, logs[n]!.log)
    }
    expect(writtenBytes() - before).toBeLessThan(3.4 * 60 * MB)
    await vi.waitFor(async () => expect(await bytesIn(directory)).toBeLessThan(80 * MB), 10_000)
    const gone = [logs[2]!, await written(store, 3, 100)]
    await moveToFile(store, gone[1]!.log)
    before = writtenBytes()
    for (const { log } of gone) await store.drop(log)
    expect(await bytesIn(join(directory, 'segments'))).toBeLessThan(51 * MB)
    await store.purge()
    expect(writtenBytes() - before).toBeLessThan(6 * MB)
    for (const path of await filesOf(directory)) {
      const bytes = await readFile(path).catch(() => Buffer.alloc(0))
      for (const { proofs } of gone) expect(bytes.includes(proofs[1]!.subarray(-32)), path).toBe(false)
    }
  },
)

describe('[reads-overlap]', () => {
  /** Holds up the next call of that method until `release`. */
  function holdUp(method: 'read' | 'ingest') {
    const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const original = BlockFile.prototype[method]
    vi.spyOn(BlockFile.prototype, method).mockImplementationOnce(function (
      this: BlockFile,
      ...args: unknown[]
    ) {
      reached.resolve()
      return released.promise.then(() => Reflect.apply(original, this, args))
    })
    return { reached: reached.promise, release: released.resolve }
  }

  it('a read passes a slow read, but a drop does not, nor a read after the drop', async () => {
    const { store, log } = await oneLog()
    await moveToFile(store, log)
    const { release } = holdUp('read')
    const slow = store.read(log, 0, 3)
    expect(await store.read(log, 5, 7)).toHaveLength(2)
    const remove = vi.spyOn(BlockFiles.prototype, 'remove')
    const [dropped, late] = [store.drop(log), store.read(log, 0, 3)]
    await written(store, 3, 10)
    expect(remove).not.toHaveBeenCalled()
    release()
    expect([(await slow).length, await dropped, await late]).toEqual([3, undefined, []])
  })

  it('a read passes the last step of a move, and a block that comes during that step is kept', async () => {
    const { directory, store, log, proofs } = await oneLog()
    const { reached, release } = holdUp('ingest')
    const moves = [moveToFile(store, log), moveToFile(store, log)]
    await reached
    expect(await store.read(log, 5, 7)).toHaveLength(2)
    const appended = store.append(log, randomBytes(10))
    release()
    await Promise.all(moves)
    await expectWhole(store, log, [...proofs, Buffer.from((await appended).proof)])
    expect(await blockFilesOf(directory)).toHaveLength(1)
  })

  it('a drop during the last step of a move leaves no file', async () => {
    const { directory, store, log } = await oneLog()
    const { reached, release } = holdUp('ingest')
    const moved = moveToFile(store, log)
    await reached
    await Promise.all([store.drop(log), release(), moved])
    expect([await store.length(log), await blockFilesOf(directory)]).toEqual([0, []])
  })

  it('the first reads after a start open their log once', async () => {
    const { directory, store, log } = await oneLog()
    await store.close()
    const next = await open(directory)
    const find = vi.spyOn(HypercoreLogs.prototype, 'find')
    await Promise.all([next.read(log, 0, 1), next.read(log, 5, 6)])
    expect(find).toHaveBeenCalledOnce()
  })
})

describe('a move to a file that is interrupted', () => {
  it('[file-before-removal], [finished-file-is-only-copy]: leaves one whole copy, wherever that was', async () => {
    const stop = () => {
      throw new Error('interrupted')
    }
    for (const interrupt of [
      () => vi.spyOn(BlockFile.prototype, 'commit').mockImplementationOnce(stop),
      () => vi.spyOn(WriteAhead.prototype, 'drop').mockImplementationOnce(stop),
      () => vi.spyOn(HypercoreLogs.prototype, 'remove').mockImplementationOnce(stop),
      () => vi.spyOn(BlockFile.prototype, 'finish').mockImplementationOnce(stop),
    ]) {
      const { directory, store, log, proofs } = await oneLog()
      interrupt()
      await expect(moveToFile(store, log)).rejects.toThrow('interrupted')
      const killed = await afterKill(directory)
      const next = await open(killed)
      expect(next.repairs).toEqual([])
      await expectWhole(next, log, proofs)
      await next.close()
      const logs = await HypercoreLogs.open(join(killed, 'logs'), {})
      const cores = await logs.storedKeyPairs().finally(() => logs.close())
      expect(cores.length + (await blockFilesOf(killed)).length).toBe(1)
    }
  })

  it.each([
    ['deleted', (path: string) => rm(path)],
    ['cut', (path: string) => truncate(path, 1000)],
  ])('by a draft that is %s begins anew, and blames no sound copy', async (_, damage) => {
    const { directory, store, log, proofs } = await oneLog(30, 100_000)
    const heard = vi.fn()
    store.onDamage(heard)
    expect(await store.moveToFile(log, 30)).toBe('more')
    await damage((await blockFilesOf(directory))[0]!)
    await moveToFile(store, log)
    await expectWhole(store, log, proofs)
    expect(heard).not.toHaveBeenCalled()
  })

  it('by a full disk or a drop leaves no draft', async () => {
    const { directory, store, log, proofs } = await oneLog(30, 100_000)
    expect(await store.moveToFile(log, 30)).toBe('more')
    vi.spyOn(BlockFiles.prototype, 'hasRoomFor').mockResolvedValueOnce(false)
    expect(await store.moveToFile(log, 30)).toBe('no room')
    expect(await blockFilesOf(directory)).toEqual([])
    await expectWhole(store, log, proofs)
    expect(await store.moveToFile(log, 30)).toBe('more')
    await store.drop(log)
    expect(await blockFilesOf(directory)).toEqual([])
  })
})

describe('a copy of a log that has ended', () => {
  async function copy() {
    const { log, proofs } = await oneLog()
    const directory = await temporaryDirectory()
    const store = await open(directory)
    await hold(store, log)
    return { directory, store, log, proofs }
  }

  it('[copy-synced-when-written]: goes straight into its file, and resumes after a kill', async () => {
    const { directory, store, log, proofs } = await copy()
    const synced = await syncedSizes(directory, 'datasync')
    await store.ingest(log, proofs.slice(0, 25), 40)
    expect(synced).toEqual([await bytesIn(join(directory, 'segments'))])
    expect(await sizeOf(join(directory, 'write-ahead'))).toBe(0)
    const killed = await afterKill(directory)
    const syncedAtStart = await syncedSizes(killed, 'sync')
    const next = await open(killed)
    expect(syncedAtStart).toEqual(synced)
    expect(await next.ingest(log, proofs.slice(25))).toBe(40)
    await expectWhole(next, log, proofs)
  })

  it('[unfinished-file-is-checked]: ends before a block that a power failure has torn', async () => {
    const { directory, store, log, proofs } = await copy()
    await store.ingest(log, proofs.slice(0, 10), 40)
    await store.sync()
    await store.ingest(log, proofs.slice(10, 30), 40)
    const torn = await afterKill(directory)
    await flip((await blockFilesOf(torn))[0]!, (bytes) => bytes.indexOf(proofs[20]!.subarray(-32)))
    const next = await open(torn)
    expect([next.repairs, await next.length(log)]).toEqual([[], 20])
    await next.ingest(log, proofs)
    await expectWhole(next, log, proofs)
  })

  it('does not become whole if its file was cut meanwhile', async () => {
    const { directory, store, log, proofs } = await copy()
    const heard = vi.fn()
    store.onDamage(heard)
    await store.ingest(log, proofs.slice(0, 25), 40)
    await truncate((await blockFilesOf(directory))[0]!, 10_000)
    expect(await store.ingest(log, proofs, 40)).toBe(25)
    expect(heard).toHaveBeenCalledWith(log, 24)
  })

  it('takes no forged block, and makes no file for another log', async () => {
    const { directory, store, log, proofs } = await copy()
    const refused = { code: 'INVALID_PROOF' }
    const foreign = (await oneLog(2)).proofs
    await expect(store.ingest(log, foreign, 40)).rejects.toMatchObject(refused)
    expect(await blockFilesOf(directory)).toEqual([])
    const forged = Buffer.concat([proofs[0]!, Buffer.of(0)])
    await expect(store.ingest(log, [forged, proofs[1]!], 40)).rejects.toMatchObject(refused)
    await expect(store.ingest(log, foreign, 40)).rejects.toMatchObject(refused)
    expect(await store.length(log)).toBe(0)
  })

  it('can grow beyond that end', async () => {
    const { directory, store, log, proofs } = await copy()
    await store.ingest(log, proofs.slice(0, 10), 10)
    await store.ingest(log, proofs, 10)
    await expectWhole(await open(await afterKill(directory)), log, proofs)
    expect(await blockFilesOf(directory)).toHaveLength(1)
  })
})

describe('[large-blocks-written-once]: a log with large blocks', () => {
  const LARGE = 128 * 1024

  /** A writer and a replica of one log. */
  async function pair() {
    const writer = await oneLog(0)
    const { log, proofs } = writer
    const directory = await temporaryDirectory()
    const replica = { directory, store: await open(directory) }
    await hold(replica.store, log)
    async function add(count: number, bytes: number): Promise<void> {
      const from = proofs.length
      for (let n = 0; n < count; n++)
        proofs.push(Buffer.from((await writer.store.append(log, randomBytes(bytes))).proof))
      expect(await replica.store.ingest(log, proofs.slice(from))).toBe(proofs.length)
    }
    return { writer, replica, both: [writer, replica], log, proofs, add }
  }

  it.runIf(process.platform === 'linux').each([0, 20])(
    'after %i small ones is written once until it is cold, and a drop frees its space',
    async (small) => {
      const { both, log, proofs, add } = await pair()
      if (small > 0) await add(small, 100)
      const before = writtenBytes()
      for (let n = 0; n < 10; n++) {
        await add(1, MB)
        await add(3, 100)
      }
      for (const { store } of both) await moveToFile(store, log)
      expect(writtenBytes() - before).toBeLessThan(2 * 10.2 * MB)
      for (const { store, directory } of both) {
        await expect(store.append(log, randomBytes(LARGE))).rejects.toMatchObject({ code: 'NOT_WRITABLE' })
        await expectWhole(store, log, proofs)
        await store.drop(log)
        expect(await bytesIn(directory)).toBeLessThan(MB)
      }
    },
  )

  it('leaves the corestore a few steps at a time, if it is long already', async () => {
    const { both, log, proofs, add } = await pair()
    await add(600, 10)
    for (const end of ['.draft', '.draft', '.1024']) {
      await add(1, LARGE)
      for (const { directory } of both)
        expect(await blockFilesOf(directory)).toEqual([expect.stringContaining(end)])
    }
    await add(1, 10)
    for (const { directory } of both) await expectWhole(await open(await afterKill(directory)), log, proofs)
  })

  it('stays in the corestore if the disk has no room for a move', async () => {
    const { both, log, proofs, add } = await pair()
    await add(3, 10)
    vi.spyOn(BlockFiles.prototype, 'hasRoomFor').mockResolvedValue(false)
    await add(2, LARGE)
    for (const { store, directory } of both) {
      expect(await blockFilesOf(directory)).toEqual([])
      await expectWhole(store, log, proofs)
    }
  })

  it('outgrows its tables, and can still be read, recovered and repaired', { tags: 'night' }, async () => {
    const { both, replica, log, proofs, add } = await pair()
    await add(1, LARGE)
    for (const count of [1000, 23, 3000, 100]) await add(count, 10)
    const size = proofs.length * (10 + 68) - 68 - 10 + LARGE
    for (const { store, directory } of both) {
      const killed = await open(await afterKill(directory))
      await moveToFile(store, log)
      await store.close()
      for (const each of [killed, await open(await afterKill(directory))]) {
        await expectWhole(each, log, proofs)
        expect(await each.size(log)).toBe(size)
      }
    }
    const store = await open(replica.directory)
    const [path] = await blockFilesOf(replica.directory)
    const sound = await readFile(path!)
    await rm(path!)
    for (let at = 0; at < proofs.length; at += 1024) await store.repair(log, proofs.slice(at, at + 1100))
    expect((await readFile(path!)).equals(sound)).toBe(true)
  })

  it('[table-named-before-use]: syncs the name of a new table', async () => {
    const { directory, store, log } = await oneLog(1, LARGE)
    for (let n = 1; n < 1024; n++) await store.append(log, randomBytes(1))
    const synced = await syncedSizes(directory, 'sync', [join(directory, 'segments')])
    await store.append(log, randomBytes(1))
    expect(synced).toHaveLength(1)
  })

  it('is synced with the store, and not for each block', async () => {
    const { both, add } = await pair()
    await add(1, LARGE)
    for (const { store, directory } of both) {
      await store.sync()
      const synced = await syncedSizes(directory, 'datasync')
      for (let n = 0; n < 5; n++) await add(1, 100)
      expect(synced).toEqual([])
      await Promise.all([store.sync(), store.persist({})])
      expect(synced).toEqual([await bytesIn(join(directory, 'segments'))])
      vi.restoreAllMocks()
    }
  })

  it('[name-follows-sync]: is synced before it is finished', async () => {
    const { directory, store, log } = await oneLog(1, LARGE)
    await store.append(log, randomBytes(100))
    const synced = await syncedSizes(directory, 'datasync')
    await moveToFile(store, log)
    expect(synced).toEqual([await bytesIn(join(directory, 'segments'))])
  })

  it('[store-fails-for-good]: stops the store if its sync fails', async () => {
    const { store, log } = await oneLog(1, LARGE)
    vi.spyOn(BlockFile.prototype, 'sync').mockRejectedValueOnce(new Error('EIO: i/o error, fdatasync'))
    await store.append(log, randomBytes(100))
    await expect(store.sync()).rejects.toMatchObject({ code: 'STORE_FAILED' })
    await expect(store.append(log, randomBytes(100))).rejects.toMatchObject({ code: 'STORE_FAILED' })
  })

  it.each([
    ['deleted', (path: string) => rm(path)],
    ['cut', (path: string) => truncate(path, 100_000)],
  ])('that is %s stops its writer, and waits for a repair at a replica', async (_, damage) => {
    const { writer, replica, both, log, proofs, add } = await pair()
    await add(2, LARGE)
    proofs.push(Buffer.from((await writer.store.append(log, randomBytes(10))).proof))
    for (const { directory } of both) await damage((await blockFilesOf(directory))[0]!)
    await expect(writer.store.append(log, randomBytes(10))).rejects.toMatchObject({ code: 'STORE_FAILED' })
    const heard = vi.fn()
    replica.store.onDamage(heard)
    expect(await replica.store.ingest(log, proofs)).toBe(2)
    expect(heard).toHaveBeenCalledOnce()
    expect(await replica.store.repair(log, proofs)).toBe(3)
    await expectWhole(replica.store, log, proofs)
  })
})

describe('a damaged block file', () => {
  async function inFile() {
    const made = await oneLog()
    await moveToFile(made.store, made.log)
    return { ...made, path: (await blockFilesOf(made.directory))[0]! }
  }

  it.each(['block', 'entry'])('[file-reads-are-checked]: a bad %s costs one block', async (part) => {
    const { store, log, proofs, path } = await inFile()
    await flip(path, (bytes) => (part === 'block' ? bytes.indexOf(proofs[20]!.subarray(-32)) : 20 * 88 + 30))
    const heard = vi.fn()
    store.onDamage(heard)
    await expect(store.read(log, 0, 40)).rejects.toMatchObject({ code: 'COPY_DAMAGED', blockNumber: 20 })
    await expect(store.prove(log, 0, 40)).rejects.toMatchObject({ code: 'COPY_DAMAGED', blockNumber: 20 })
    expect(heard).toHaveBeenCalledWith(log, 20)
    expect(await store.prove(log, 0, 20)).toHaveLength(20)
    expect(await store.read(log, 21, 40)).toHaveLength(19)
    expect(await store.repair(log, proofs.slice(20, 21))).toBe(40)
    await expectWhole(store, log, proofs)
  })

  it.each([
    ['cut', (path: string) => truncate(path, 25_000)],
    ['zeroed', async (path: string) => writeFile(path, (await readFile(path)).fill(0))],
    ['deleted', (path: string) => rm(path)],
  ])('that is %s while in use has its old bytes after a repair', async (_, damage) => {
    const { store, log, proofs, path } = await inFile()
    const sound = await readFile(path)
    await damage(path)
    for (let at = 0; at < 40; at += 7) await store.repair(log, proofs.slice(at, at + 7))
    expect((await readFile(path)).equals(sound)).toBe(true)
  })

  it.each([
    ['cut', (path: string) => truncate(path, 25_000), 20],
    ['emptied', (path: string) => truncate(path, 0), 0],
    ['deleted', (path: string) => rm(path), 0],
  ])('that is %s fails its reads, and owes its blocks after a start', async (_, damage, left) => {
    const { directory, store, log, proofs, path } = await inFile()
    await damage(path)
    await expect(store.read(log, 0, 40)).rejects.toMatchObject({ code: 'COPY_DAMAGED', blockNumber: left })
    await store.close()
    const next = await open(directory)
    expect(next.repairs).toEqual([expect.stringContaining(join(directory, 'segments'))])
    expect([await next.length(log), next.hardState.logs[log]?.owed]).toEqual([left, 40])
    await next.ingest(log, proofs, 40)
    await expectWhole(next, log, proofs)
  })

  it('that is cut gets no hole from a repair', async () => {
    const { store, log, proofs, path } = await inFile()
    await truncate(path, 25_000)
    await expect(store.repair(log, proofs.slice(30))).rejects.toMatchObject({
      code: 'COPY_DAMAGED',
      blockNumber: 0,
    })
    expect(await sizeOf(path)).toBe(25_000)
  })

  it('with the bytes of another log returns none of them', async () => {
    const { store, log, path } = await inFile()
    await cp((await inFile()).path, path)
    await expect(store.read(log, 5, 6)).rejects.toMatchObject({ code: 'COPY_DAMAGED' })
  })

  it('is not what a lost corestore leaves', async () => {
    const { directory, store, log, proofs } = await inFile()
    await store.close()
    await rm(join(directory, 'logs'), { recursive: true })
    await expectWhole(await open(directory), log, proofs)
  })
})
