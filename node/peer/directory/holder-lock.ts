// The lock that makes a process the holder of a data directory. The store has a lock too, but only while it is open: a peer
// touches other files before and after that, and opens its store a second time after a restore or an edit.
//
// The system does not say who has a lock, so the holder writes its process ID into `holder.info`. That file is only for naming the
// holder, and is written synchronously: in libuv's pool, the app's work could delay it. A full disk may leave it empty.

import { rmSync, utimesSync, writeFileSync } from 'node:fs'
import { mkdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { releaseOf } from '../../../checkpoint/format.ts'
import { lockDirectory, meaningOf } from '../../../checkpoint/store/directory.ts'
import { DirectoryInUseError, reasonOf, remedyFor } from '../../../checkpoint/store/errors.ts'
import { oldFormatOf } from '../../../checkpoint/store/format.ts'
import { isDiskFull, lacksDescriptor, untilRoom } from '../../../checkpoint/store/room.ts'
import { MeshError } from '../../api/errors.ts'
import { howToUpgrade, refuseOtherFormat } from '../../driver/other-format.ts'
import { makePrivate, obstacleAt, otherOwnerOf, refuseOtherOwner } from './ownership.ts'

const holderFile = (dataDir: string): string => join(dataDir, 'holder.info')

function ifPossible(write: () => void): void {
  try {
    write()
  } catch {
    // The directory works without `holder.info`.
  }
}

export interface NamedHolder {
  readonly pid: number | undefined
  /** Changes with each {@link HolderLock.showLife}. */
  readonly touchedAt: number
}

/** The process that has taken the lock last, unless it has given the lock up. It may have crashed since. */
export async function lastHolderOf(dataDir: string): Promise<NamedHolder | undefined> {
  const file = holderFile(dataDir)
  return Promise.all([readFile(file, 'utf8'), stat(file)]).then(
    ([text, { mtimeMs }]) => ({ pid: Number(text) || undefined, touchedAt: mtimeMs }),
    () => undefined,
  )
}

/** Whether a process has the lock of the directory at `path`. Takes the lock for a moment if none has. */
export async function isLocked(path: string): Promise<boolean> {
  try {
    await (await untilRoom(() => lockDirectory({ path }), lacksDescriptor)).close()
    return false
  } catch (error) {
    return meaningOf(error, path) instanceof DirectoryInUseError
  }
}

export const heldByOldRelease = (dataDir: string, format: number): MeshError =>
  new MeshError(
    'DATA_DIR_IN_USE',
    `a process of ${releaseOf(format)} still uses ${dataDir}. Nothing was changed. That release cannot run beside this one: ${howToUpgrade(format)}`,
  )

export class HolderLock {
  /** Why the last `take` has failed, if the directory is another user's, or a release before 0.6 holds it. */
  refusal: MeshError | undefined
  readonly #path: string
  #lock: Awaited<ReturnType<typeof lockDirectory>> | undefined

  constructor(dataDir: string) {
    this.#path = dataDir
  }

  /** Creates the directory if necessary. False if another process has the lock, or with a `refusal`. Rejects with a DATA_DIR_ code. */
  async take(): Promise<boolean> {
    const path = this.#path
    this.refusal = (await otherOwnerOf(path))?.refusal // [only-owner-writes]
    if (this.refusal !== undefined) return false
    await refuseOtherFormat(path)
    try {
      await mkdir(path, { recursive: true, mode: 0o700 })
      this.#lock ??= await untilRoom(() => lockDirectory({ path }), isDiskFull)
      ifPossible(() => writeFileSync(holderFile(path), `${process.pid}\n`, { mode: 0o600 }))
      await makePrivate(path)
    } catch (cause) {
      if (meaningOf(cause, path) instanceof DirectoryInUseError) {
        // A holder of this release, which may be upgrading the directory just now, would have written `holder.info`.
        const format = (await lastHolderOf(path)) ? undefined : await oldFormatOf(join(path, 'store'))
        if (format !== undefined) this.refusal = heldByOldRelease(path, format)
        return false
      }
      const why =
        (await obstacleAt(path)) ??
        `${reasonOf(cause)}. ${remedyFor(cause, 'Let this user write there, by chown or in Kubernetes by fsGroup, or choose another with --data-dir')}`
      throw new MeshError('DATA_DIR_UNREADABLE', `cannot use the data directory ${path}: ${why}.`, { cause })
    }
    await refuseOtherOwner(path, true)
    return true
  }

  /** Until the holder has its socket, only this tells the other processes a slow start from a frozen one. */
  showLife(): void {
    const now = new Date()
    ifPossible(() => utimesSync(holderFile(this.#path), now, now))
  }

  async unlock(): Promise<void> {
    const lock = this.#lock
    this.#lock = undefined
    if (lock) ifPossible(() => rmSync(holderFile(this.#path)))
    await lock?.close()
  }
}
