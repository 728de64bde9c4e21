// The lock that makes a process the holder of a data directory. The store has a lock too, but only while it is open: a peer
// touches other files before and after that, and opens its store a second time after a restore or an edit.

import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { lockDirectory, meaningOf } from '../../../checkpoint/store/directory.ts'
import { DirectoryInUseError, reasonOf } from '../../../checkpoint/store/errors.ts'
import { untilRoom } from '../../../checkpoint/store/room.ts'
import { DataDirectoryError } from '../../api/errors.ts'
import { refuseOtherFormat } from '../../driver/other-format.ts'

export class HolderLock {
  readonly #path: string
  #lock: Awaited<ReturnType<typeof lockDirectory>> | undefined

  constructor(dataDir: string) {
    this.#path = dataDir
  }

  /** Creates the directory if necessary. False if another process has the lock. Rejects with DataDirectoryError. */
  async take(): Promise<boolean> {
    const path = this.#path
    await refuseOtherFormat(path)
    try {
      await mkdir(path, { recursive: true, mode: 0o700 })
      const names = await readdir(path)
      // It will hold the secret, and is often inside a project. One that is not empty may hold the user's files, too.
      if (names.length === 0) await writeFile(join(path, '.gitignore'), '*\n')
      this.#lock ??= await untilRoom(() => lockDirectory({ path }))
      return true
    } catch (cause) {
      if (meaningOf(cause, path) instanceof DirectoryInUseError) return false
      throw new DataDirectoryError(
        'DATA_DIR_UNREADABLE',
        `cannot use the data directory ${path}: ${reasonOf(cause)}. Run as the user who owns it, or choose another with --data-dir.`,
        { cause },
      )
    }
  }

  async unlock(): Promise<void> {
    const lock = this.#lock
    this.#lock = undefined
    await lock?.close()
  }
}
