// A disk without a free byte is only a slow disk. Its peer gives up its ballast in a moment, or a person makes room.
//
// - [write-awaits-room] A write that the file system has refused for lack of space is repeated, with the same bytes at the
//   same place. A sync never is: the system reports lost bytes only once [store-fails-for-good].
// - [open-awaits-descriptor] The same holds for a file that cannot be opened for lack of descriptors. Otherwise a burst of
//   connections would stop all peers at once.

import { statfs } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { isError } from '../realms.ts'

const AGAIN_MS = 200
/** rocksdb has one code for all errors of the system, so its message decides. */
const NO_SPACE = /no space left|quota exceeded|not enough space on the disk/i
const NO_DESCRIPTOR = /too many open files|file table overflow/i

function isRefused(error: unknown, reason: RegExp): boolean {
  if (!isError(error) || ('syscall' in error && String(error.syscall).endsWith('sync'))) return false
  return error.cause === undefined ? reason.test(error.message) : isRefused(error.cause, reason)
}

export const isDiskFull = (error: unknown): boolean => isRefused(error, NO_SPACE)
export const lacksDescriptor = (error: unknown): boolean => isRefused(error, NO_DESCRIPTOR)
/** There is no room on the disk, or in the table of open files. */
export const isNoRoom = (error: unknown): boolean => isDiskFull(error) || lacksDescriptor(error)

/** Of the file system that has `path`. Its blocks are counted in `frsize`: `bsize` is only the best size of a write. */
export async function spaceOf(path: string): Promise<{ freeBytes: number; diskBytes: number }> {
  const { bavail, blocks, frsize } = await statfs(path)
  return { freeBytes: bavail * frsize, diskBytes: blocks * frsize }
}

let lackedDescriptorAt = Number.NEGATIVE_INFINITY

/** Whether some `untilRoom` of this thread waits for a descriptor. A probe could not tell: it may get the only free one. */
export const awaitsDescriptor = (): boolean => performance.now() - lackedDescriptorAt < 10 * AGAIN_MS

/** It keeps no process alive that has given up on its store. */
export const pauseForRoom = (): Promise<void> => sleep(AGAIN_MS, undefined, { ref: false })

/** [write-awaits-room], [open-awaits-descriptor]. `write` must be repeatable. */
export async function untilRoom<Result>(
  write: () => Result | Promise<Result>,
  isPassing = isNoRoom,
): Promise<Result> {
  for (;;) {
    try {
      return await write()
    } catch (error) {
      if (!isPassing(error)) throw error
      if (lacksDescriptor(error)) lackedDescriptorAt = performance.now()
    }
    await pauseForRoom()
  }
}
