// A disk without a free byte is only a slow disk. Its peer gives up its ballast in a moment, or a person makes room.
//
// - [write-awaits-room] A write that the file system has refused for lack of space is repeated, with the same bytes at the
//   same place. A sync never is: the system reports lost bytes only once [store-fails-for-good].

import { setTimeout as sleep } from 'node:timers/promises'
import { isError } from '../realms.ts'

const AGAIN_MS = 200
/** rocksdb has one code for all errors of the system, so its message decides. */
const NO_ROOM = /no space left|quota exceeded|not enough space on the disk/i

export function isNoRoom(error: unknown): boolean {
  if (!isError(error) || ('syscall' in error && String(error.syscall).endsWith('sync'))) return false
  return error.cause === undefined ? NO_ROOM.test(error.message) : isNoRoom(error.cause)
}

/** It keeps no process alive that has given up on its store. */
export const pauseForRoom = (): Promise<void> => sleep(AGAIN_MS, undefined, { ref: false })

/** [write-awaits-room]. `write` must be repeatable. */
export async function untilRoom<Result>(write: () => Result | Promise<Result>): Promise<Result> {
  for (;;) {
    try {
      return await write()
    } catch (error) {
      if (!isNoRoom(error)) throw error
    }
    await pauseForRoom()
  }
}
