// Small file operations that must be durable. A file is durable once both the file and its directory are synced.

import { constants, fdatasync, fsync } from 'node:fs'
import { type FileHandle, open, readFile, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import { codeOf } from './errors.ts'
import { untilRoom } from './room.ts'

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

export async function syncDirectory(directory: string): Promise<void> {
  const handle = await openFile(directory, constants.O_RDONLY)
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}

export async function syncFile(path: string): Promise<void> {
  const handle = await openFile(path, constants.O_RDONLY)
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
}

/** Replaces the file at `path` by a new one, durably or not at all. Returns the new file, still open. */
export async function replaceFile(path: string, bytes: Uint8Array): Promise<FileHandle> {
  const next = `${path}.next`
  const handle = await untilRoom(() => openFile(next, 'w+', 0o600))
  try {
    await untilRoom(() => writeAll(handle, bytes, 0))
    await handle.sync()
    await untilRoom(() => rename(next, path))
    await syncDirectory(dirname(path))
    return handle
  } catch (error) {
    await handle.close()
    throw error
  }
}
