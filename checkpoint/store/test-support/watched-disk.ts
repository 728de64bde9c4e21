// Records how much of each file was synced, and cuts files down to that, as a power failure does.

import { statSync } from 'node:fs'
import { cp, readdir, rm, stat, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { BlockFile } from '../block-file.ts'
import { RealWalDisk } from '../wal-sync.ts'
import { temporaryDirectory } from './temporary-directory.ts'

export class WatchedDisk extends RealWalDisk {
  /** Synced bytes by path. */
  readonly safe = new Map<string, number>()
  onSynced: (path: string, bytes: number) => void = () => {}
  failing = false

  override async sync(path: string): Promise<boolean> {
    if (this.failing) throw new Error('EIO: i/o error, fdatasync')
    const size = await sizeOf(path)
    const found = await super.sync(path)
    this.safe.set(path, size)
    this.onSynced(path, size)
    return found
  }
}

/** Reports the syncs of all block files in this process, under their {@link lastingPath}. */
export function watchBlockFiles(onSynced: WatchedDisk['onSynced']): void {
  for (const method of ['sync', 'commit'] as const) {
    const original = BlockFile.prototype[method]
    BlockFile.prototype[method] = async function (this: BlockFile) {
      const bytes = statSync(this.path, { throwIfNoEntry: false })?.size ?? 0
      const syncedBytes = method === 'sync' ? Math.min(bytes, this.fileBytes) : bytes
      await original.call(this)
      onSynced(lastingPath(this.path), syncedBytes)
    }
  }
}

/** Without the part of a block file's name that changes. */
export const lastingPath = (path: string): string => path.replace(/([0-9a-f]{64})\.[^/\\]*$/, '$1')

/** The WALs of a store, oldest first. */
export async function walsOf(directory: string): Promise<string[]> {
  const db = join(directory, 'logs', 'db')
  const names = (await readdir(db)).filter((name) => /^\d+\.log$/.test(name))
  return names
    .sort((one, two) => Number.parseInt(one, 10) - Number.parseInt(two, 10))
    .map((name) => join(db, name))
}

export const sizeOf = async (path: string): Promise<number> =>
  (await stat(path).catch(() => undefined))?.size ?? 0

/** The write-ahead file, the WALs and the block files of a store. A power failure can leave more of one than of another. */
export const growingFiles = async (directory: string): Promise<readonly (readonly string[])[]> => [
  [join(directory, 'write-ahead')],
  await walsOf(directory),
  ...(await readdir(join(directory, 'segments'))).map((name) => [join(directory, 'segments', name)]),
]

/** Simulates a power failure: of the unsynced bytes only the oldest part `survives`, from 0 for none to 1 for all. */
export async function losePower(
  directory: string,
  safe: (path: string) => number,
  survives: number,
): Promise<void> {
  for (const files of await growingFiles(directory)) {
    const sizes = await Promise.all(files.map(sizeOf))
    // A file that became shorter was begun anew, and has no synced bytes since.
    const unsafe = files.map((path, i) => {
      const size = sizes[i] ?? 0
      return safe(path) > size ? size : size - safe(path)
    })
    let left = Math.floor(survives * unsafe.reduce((sum, bytes) => sum + bytes, 0))
    for (const [i, path] of files.entries()) {
      const kept = Math.min(left, unsafe[i] ?? 0)
      left -= kept
      await truncate(path, (sizes[i] ?? 0) - (unsafe[i] ?? 0) + kept)
    }
  }
}

/** Copies a store as a kill at this moment would leave it. */
export async function afterKill(directory: string): Promise<string> {
  const copy = join(await temporaryDirectory(), 'copy')
  // CORESTORE would show that the store is a copy, and Windows copies no locked file.
  const filter = (path: string): boolean => !/\b(CORESTORE|LOCK|lock)$/.test(path)
  // rocksdb works in the background, so this copies until nothing has changed meanwhile.
  for (let before = ''; ;) {
    const files = await readdir(join(directory, 'logs', 'db'))
    if (before === files.join()) break
    await rm(copy, { recursive: true, force: true })
    await cp(directory, copy, { recursive: true, filter }).catch(() => {})
    before = files.join()
  }
  return copy
}
