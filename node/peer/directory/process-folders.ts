// The folders of attached processes, in `processes/` of the data directory. A process holds the lock of its folder while it runs.
// So a new holder knows which processes have survived, and the folders of the others can go.
//
// A host keeps its own journals there, to read them and to send them again. That is no copy: nobody opens the folder a second time.

import { randomBytes } from 'node:crypto'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { lockDirectory } from '../../../checkpoint/store/directory.ts'
import { lacksDescriptor, untilRoom } from '../../../checkpoint/store/room.ts'
import { isLocked } from './holder-lock.ts'

const FOLDER = 'processes'

export interface ProcessFolder {
  /** The end of the process's peer ID. */
  readonly nonce: string
  readonly path: string
  /** Never rejects. */
  remove(): Promise<void>
}

export const newNonce = (): string => randomBytes(6).toString('hex')

/** Call it only while attached. A holder that starts would take a folder without a lock for a dead one. */
export async function makeProcessFolder(dataDir: string, nonce: string): Promise<ProcessFolder> {
  const path = join(dataDir, FOLDER, nonce)
  await mkdir(path, { recursive: true, mode: 0o700 })
  const lock = await lockDirectory({ path })
  return {
    nonce,
    path,
    remove: () =>
      lock
        .close()
        .then(() => removeFolder(path), Boolean)
        .then(() => {}),
  }
}

const removeFolder = (path: string): Promise<void> =>
  rm(path, { recursive: true, force: true }).catch(() => {})

/**
 * Resolves with the nonces of the processes that still run, and removes the folders of the others, except those that `isSpared`.
 * Never rejects: a folder that stays is tried again at the next sweep.
 */
export async function sweepProcessFolders(
  dataDir: string,
  isSpared: (nonce: string) => boolean = () => false,
): Promise<readonly string[]> {
  const running: string[] = []
  // Without the wait, a lack of descriptors would make all survivors look ended.
  const nonces = await untilRoom(() => readdir(join(dataDir, FOLDER)), lacksDescriptor).catch(() => [])
  for (const nonce of nonces) {
    const path = join(dataDir, FOLDER, nonce)
    if (isSpared(nonce)) continue
    if (await isLocked(path)) running.push(nonce)
    else await removeFolder(path)
  }
  return running
}
