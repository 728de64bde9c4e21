// The lock that makes a process the holder of a data directory. The store has a lock too, but only while it is open: a peer
// touches other files before and after that, and opens its store a second time after a restore or an edit.

import { mkdir } from 'node:fs/promises'
import { lockDirectory, meaningOf } from '../../../checkpoint/store/directory.ts'
import { DirectoryInUseError, reasonOf } from '../../../checkpoint/store/errors.ts'
import { isDiskFull, untilRoom } from '../../../checkpoint/store/room.ts'
import { MeshError } from '../../api/errors.ts'
import { refuseOtherFormat } from '../../driver/other-format.ts'
import { makePrivate, otherOwnerOf, refuseOtherOwner } from './ownership.ts'

export class HolderLock {
  /** Why the last `take` has not tried the lock, if the directory is another user's. */
  refusal: MeshError | undefined
  readonly #path: string
  #lock: Awaited<ReturnType<typeof lockDirectory>> | undefined

  constructor(dataDir: string) {
    this.#path = dataDir
  }

  /** Creates the directory if necessary. False if another process has the lock, or with a `refusal`. Rejects with a DATA_DIR_ code. */
  async take(): Promise<boolean> {
    const path = this.#path
    this.refusal = await otherOwnerOf(path) // [only-owner-writes]
    if (this.refusal !== undefined) return false
    await refuseOtherFormat(path)
    try {
      await mkdir(path, { recursive: true, mode: 0o700 })
      this.#lock ??= await untilRoom(() => lockDirectory({ path }), isDiskFull)
      await makePrivate(path)
    } catch (cause) {
      if (meaningOf(cause, path) instanceof DirectoryInUseError) return false
      throw new MeshError(
        'DATA_DIR_UNREADABLE',
        `cannot use the data directory ${path}: ${reasonOf(cause)}. Let this user write there, by chown or in Kubernetes by fsGroup, or choose another with --data-dir.`,
        { cause },
      )
    }
    await refuseOtherOwner(path, true)
    return true
  }

  async unlock(): Promise<void> {
    const lock = this.#lock
    this.#lock = undefined
    await lock?.close()
  }
}
