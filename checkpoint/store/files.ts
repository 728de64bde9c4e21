// Small file operations that must be durable. A file is durable once both the file and its directory are synced.

import { fdatasync, fsync } from 'node:fs'
import { type FileHandle, open, readFile, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { assertNotFreed } from '../owned-bytes.ts'
import { codeOf } from './errors.ts'
import { untilRoom } from './room.ts'

/** A virus scanner or an indexer lets go of a file within this time. */
const IN_USE_MS = 3000
const IN_USE_PAUSE_MS = 20

/** Opens a file that can be synced. Yarn's Plug'n'Play replaces the handles of Node.js by its own, which cannot. */
export async function openFile(...how: Parameters<typeof open>): Promise<FileHandle> {
  const handle = await open(...how)
  if (process.versions['pnp'] === undefined) return handle
  return Object.assign(handle, {
    sync: () => promisify(fsync)(handle.fd),
    datasync: () => promisify(fdatasync)(handle.fd),
  })
}

/** Undefined if the file does not exist, or lies on a bad sector. */
export async function readIfThere(path: string): Promise<Buffer | undefined> {
  try {
    return await readFile(path)
  } catch (error) {
    if (['ENOENT', 'EIO'].includes(codeOf(error))) return undefined
    throw error
  }
}

/** Windows syncs only through a handle that may write. */
export const openToSync = (path: string): Promise<FileHandle> =>
  untilRoom(() => openFile(path, process.platform === 'win32' ? 'r+' : 'r'))

/** Windows has no documented way to do it. Like rocksdb and SQLite, we leave names to the journal of NTFS there. */
export async function syncDirectory(directory: string): Promise<void> {
  if (process.platform !== 'win32') await syncFile(directory)
}

export async function syncFile(path: string): Promise<void> {
  const handle = await openToSync(path)
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}

export async function writeAll(handle: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  let done = 0
  while (done < bytes.byteLength) {
    const { bytesWritten } = await handle.write(bytes, done, bytes.byteLength - done, position + done)
    if (bytesWritten === 0) throw new Error('the file system took no bytes')
    done += bytesWritten
  }
  assertNotFreed(bytes) // A free before or during the write ends the loop early.
}

/** Windows replaces no open file, and renames no directory that has one. So this waits for readers to finish. */
export async function renameWhenFree(from: string, to: string): Promise<void> {
  for (const since = performance.now(); ; await sleep(IN_USE_PAUSE_MS)) {
    try {
      return await rename(from, to)
    } catch (error) {
      if (process.platform !== 'win32' || !['EPERM', 'EACCES', 'EBUSY'].includes(codeOf(error))) throw error
      if (performance.now() - since < IN_USE_MS) continue
      const advice =
        'If another program has it open, such as a virus scanner or OneDrive, exclude the folder there'
      throw Object.assign(error as Error, { message: `${(error as Error).message}. ${advice}` })
    }
  }
}

/** Where the next content of a file is until it is whole. */
export const replacementOf = (path: string): string => `${path}.next`

/**
 * Replaces the file at `path` by a new one, durably or not at all. Returns the new file, still open. The old one must
 * be closed, for the sake of Windows.
 */
export async function replaceFile(
  path: string,
  content: Uint8Array | AsyncIterable<Uint8Array>,
): Promise<FileHandle> {
  const next = replacementOf(path)
  const handle = await untilRoom(() => openFile(next, 'w+', 0o600))
  try {
    let position = 0
    for await (const chunk of Symbol.asyncIterator in content ? content : [content]) {
      await untilRoom(() => writeAll(handle, chunk, position))
      position += chunk.byteLength
    }
    await handle.sync()
    await untilRoom(() => renameWhenFree(next, path))
    await syncDirectory(dirname(path))
    return handle
  } catch (error) {
    await handle.close()
    throw error
  }
}
