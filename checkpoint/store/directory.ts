// The directory of a store: its files, whether it can be used, and what an error at the opening means.
//
//     facts         the facts journal; written last, so a directory without it has never promised anything
//     logs/         the corestore, with the lock that keeps a second process out
//     write-ahead   the newest blocks, until the corestore has them (write-ahead-file.ts)
//     place.json    the store's place, by which a copy is recognised (place.ts)

import { chmod, mkdir, readdir, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  codeOf,
  DirectoryInUseError,
  DirectoryUnreadableError,
  NotAStoreError,
  reasonOf,
  StoreDamagedError,
  StoreError,
  StoreFailedError,
} from './errors.ts'
import { syncDirectory, syncFile } from './files.ts'

export interface StoreDirectory {
  readonly path: string
  readonly facts: string
  readonly logs: string
  readonly ahead: string
  /** False while a new store is being made. */
  readonly complete: boolean
}

/** Creates the directory if necessary, and ignores other files in it. Throws if the store is damaged. */
export async function prepareDirectory(path: string): Promise<StoreDirectory> {
  const directory = {
    path,
    facts: join(path, 'facts'),
    logs: join(path, 'logs'),
    ahead: join(path, 'write-ahead'),
  }
  try {
    await mkdir(path, { recursive: true, mode: 0o700 })
    const names = await readdir(path)
    const complete = names.includes('facts')
    if (complete && !names.includes('logs'))
      throw new StoreDamagedError(`The logs of the store in ${path} are gone`)
    await chmod(path, 0o700)
    await mkdir(directory.logs, { recursive: true, mode: 0o700 })
    if (await exists(join(directory.logs, 'db', 'RECOVERING'))) throw lostLogs(path)
    return { ...directory, complete }
  } catch (error) {
    throw meaningOf(error, path)
  }
}

/** Corestore then records again on which disk and in which file it is. */
export async function forgetPlace({ logs }: StoreDirectory): Promise<void> {
  await rm(join(logs, 'CORESTORE'), { force: true })
}

/**
 * Makes a newly opened corestore survive a power failure. Corestore itself syncs neither the file that tells a store
 * from its copy, nor the names of directories.
 */
export async function syncNewDirectory({ path, logs }: StoreDirectory): Promise<void> {
  await syncFile(join(logs, 'CORESTORE'))
  for (const directory of [join(logs, 'db'), logs, path, dirname(path)]) await syncDirectory(directory)
}

/** Translates an error at the opening into a StoreError. StoreErrors stay as they are. */
export function meaningOf(error: unknown, path: string): StoreError {
  if (error instanceof StoreError) return error
  const reason = reasonOf(error)
  switch (codeOf(error)) {
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return new DirectoryUnreadableError(path, error)
    case 'EEXIST':
    case 'ENOTDIR':
      return new NotAStoreError(path, 'it is not a directory', error)
    case 'ENOSPC':
    case 'EDQUOT':
    case 'EIO':
      return new StoreFailedError(`Could not open the store in ${path}`, error)
  }
  if (/could not be locked|lock hold by current process|Resource temporarily unavailable/i.test(reason)) {
    return new DirectoryInUseError(path, error)
  }
  if (/permission denied|read-only file system/i.test(reason))
    return new DirectoryUnreadableError(path, error)
  if (/no space left/i.test(reason)) return new StoreFailedError(`Could not open the store in ${path}`, error)
  return new StoreDamagedError(`Could not open the store in ${path} (${reason})`, error)
}

/** hypercore-storage repairs some damage by deleting rocksdb's log files, which loses acknowledged blocks. */
function lostLogs(path: string): StoreDamagedError {
  return new StoreDamagedError(`The store in ${path} lost its last writes to a damaged file`)
}

export async function exists(path: string): Promise<boolean> {
  try {
    await stat(path)
    return true
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return false
    throw error
  }
}
