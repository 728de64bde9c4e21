// The directory of a store: its files, whether it can be used, and what an error at the opening means.
//
//     hard-state(.copy)   the hard state, twice (hard-state-journal.ts)
//     logs/               the corestore
//     segments/           a block file for each log that has ended and stays (block-file.ts)
//     write-ahead         the newest blocks, until the corestore has them (write-ahead-file.ts)
//     lengths             how many blocks each log must have (lengths-file.ts)
//     place.info          the store's place, by which a copy is recognised (place.ts)
//     presence            a token, by which an open store notices that its directory is gone (presence.ts)
//     lock                keeps a second process out
//     logs.*              a damaged corestore, or its unfinished copy (salvage.ts)

import { open } from 'node:fs'
import { chmod, mkdir, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import FDLock from 'fd-lock'
import { isError } from '../realms.ts'
import {
  codeOf,
  DirectoryInUseError,
  DirectoryUnreadableError,
  NotAStoreError,
  reasonOf,
  SHORTAGE,
  StoreDamagedError,
  StoreError,
  StoreFailedError,
} from './errors.ts'
import { syncDirectory, syncFile } from './files.ts'
import { hardStateFilesIn } from './format.ts'

export interface StoreDirectory {
  readonly path: string
  readonly hardState: readonly string[]
  readonly logs: string
  readonly blockFiles: string
  readonly ahead: string
  readonly lengths: string
  readonly scratch: string
  readonly salvage: string
}

/** Creates the directory if necessary, and ignores other files in it. */
export async function prepareDirectory(path: string): Promise<StoreDirectory> {
  const directory = {
    path,
    hardState: hardStateFilesIn(path),
    logs: join(path, 'logs'),
    blockFiles: join(path, 'segments'),
    ahead: join(path, 'write-ahead'),
    lengths: join(path, 'lengths'),
    scratch: join(path, 'logs.next'),
    salvage: join(path, 'logs.salvage'),
  }
  for (const each of [directory.logs, directory.blockFiles])
    await mkdir(each, { recursive: true, mode: 0o700 })
  await chmod(path, 0o700)
  return directory
}

/** rocksdb has a lock of its own, but holds it only while it is open, and a damaged one does not open. */
export async function lockDirectory({ path }: Pick<StoreDirectory, 'path'>): Promise<FDLock> {
  // Windows locks no file that is open only for appending.
  const lock = new FDLock(await promisify(open)(join(path, 'lock'), 'a+', 0o600))
  await lock.ready()
  return lock
}

/** Corestore then records again on which disk and in which file it is. */
export async function forgetPlace({ logs }: StoreDirectory): Promise<void> {
  await rm(join(logs, 'CORESTORE'), { force: true })
}

/**
 * Makes a newly opened corestore survive a power failure. Corestore itself syncs neither the file that tells a store
 * from its copy, nor the names of directories.
 */
export async function syncCorestore({ path, logs }: StoreDirectory): Promise<void> {
  await syncFile(join(logs, 'CORESTORE'))
  for (const directory of [join(logs, 'db'), logs, path, dirname(path)]) await syncDirectory(directory)
}

const LOCKED = /could not be locked|lock hold by current process|Resource temporarily unavailable/i
const FORBIDDEN = /permission denied|operation not permitted|read-only file system|access (is )?denied/i
const FULL = /no space left|quota exceeded|file too large/i
/** How rocksdb begins the message about a system call that was to change something. */
const WRITING =
  /While (append|pwrite|f(data)?sync|sync|fallocate|ftruncate|renam|mkdir|clos|open a file for app)/i
/** The same on Windows, where the rest of the message is in the user's language. */
const WRITING_ON_WINDOWS =
  /Failed to (create|write|Write|Flush|rename|delete|remove|truncate|Set end|pre-allocate)|(WriteFile|FlushFileBuffers) failed/
/** Such as a virus scanner, on Windows. */
const OPEN_ELSEWHERE = /used by another process|sharing violation/i

/** Translates an error at the opening into a StoreError. StoreErrors stay as they are. */
export function meaningOf(error: unknown, path: string): StoreError {
  if (error instanceof StoreError) return error
  const reason = reasonOf(error)
  if (['EEXIST', 'ENOTDIR'].includes(codeOf(error)))
    return new NotAStoreError(path, 'it is not a directory', error)
  if (LOCKED.test(reason)) return new DirectoryInUseError(path, error)
  if (FORBIDDEN.test(reason)) return new DirectoryUnreadableError(path, error)
  if (isDamage(error)) return new StoreDamagedError(`Could not open the store in ${path} (${reason})`, error)
  return new StoreFailedError(`Could not open the store in ${path}`, error)
}

/**
 * True if the corestore blames what is in its files, and not a lock, a permission, a lack of resources or a failed
 * write. rocksdb has one code for nearly all of these, so the message decides.
 */
export function isDamage(error: unknown): boolean {
  if (!isError(error) || error instanceof StoreError || 'syscall' in error) return false
  if (error.cause !== undefined) return isDamage(error.cause)
  return (
    codeOf(error) !== '' &&
    ![LOCKED, FORBIDDEN, FULL, SHORTAGE, WRITING, WRITING_ON_WINDOWS, OPEN_ELSEWHERE].some((text) =>
      text.test(error.message),
    )
  )
}

/** A `catch` handler that treats damaged data as missing. */
export function unlessDamage(error: unknown): undefined {
  if (!isDamage(error)) throw error
  return undefined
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
