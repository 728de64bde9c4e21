// Whether a real disk still answers.

import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { openFile, writeAll } from '../../../checkpoint/store/files.ts'
import { DiskWatch } from '../../driver/disk-watch.ts'
import { realClock } from '../../ports/real-world.ts'

/** Watches the disk of a directory. */
export const watchDisk = (path: string, timeoutMs: number): DiskWatch =>
  new DiskWatch({ clock: realClock, path, timeoutMs, probe: () => timeSync(path) })

/** Writes one page into a file of the directory and syncs it. Resolves with the milliseconds of the sync. */
export async function timeSync(directory: string): Promise<number> {
  const path = join(directory, 'probe')
  const file = await openFile(path, 'w', 0o600)
  try {
    await writeAll(file, Buffer.alloc(4096, 'x'), 0)
    const before = performance.now()
    await file.datasync()
    return performance.now() - before
  } finally {
    await file.close()
    await rm(path, { force: true })
  }
}
