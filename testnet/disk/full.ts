// Simulates a full disk without any privilege. The operating system refuses writes beyond a certain file size
// (RLIMIT_FSIZE). So writes fail in every file of the store, as on a full disk, and a write across the limit is done in
// part. But the error is EFBIG instead of ENOSPC, so the peer does not wait for room, and stops as after any failed write.

import { execFileSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { MeshError } from '../../node/api/errors.ts'

/** Needs Linux with util-linux's prlimit. */
export const canFillDisk = (): boolean =>
  process.platform === 'linux' && ['/usr/bin/prlimit', '/bin/prlimit'].some((path) => existsSync(path))

/**
 * From now on, no file of the process grows by more than this many bytes beyond the size that the newest blocks of its
 * store need.
 */
export function fillDisk(pid: number, dataDir: string, spareBytes: number): void {
  if (!canFillDisk())
    throw new MeshError(
      'UNSUPPORTED_PLATFORM',
      'filling a disk needs Linux with prlimit. Install util-linux, or use slowDisk instead',
    )
  const bytes = statSync(join(dataDir, 'store', 'write-ahead')).size + spareBytes
  execFileSync('prlimit', ['--pid', String(pid), `--fsize=${bytes}:unlimited`])
}

/** Call it in the process itself. Otherwise the signal that comes with the error ends the process. */
export function surviveFullDisk(): void {
  process.on('SIGXFSZ', () => {})
  for (const log of [process.stdout, process.stderr]) log.on('error', () => {}) // It loses lines, and the process goes on.
}
