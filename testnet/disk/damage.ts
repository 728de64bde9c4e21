// What a bad disk, or a careless person, does to a file.

import {
  closeSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { codeOf } from '../../checkpoint/store/errors.ts'

export const DAMAGES = ['flip', 'cut', 'zero', 'delete'] as const
export type DamageKind = (typeof DAMAGES)[number]

const PAGE_BYTES = 4096

/**
 * Flips one bit, cuts the file off, zeroes a page, or deletes the file. `where` is a part of its length, from 0 to 1.
 * The file stays the same one, so a process that has it open sees the damage.
 */
export function damageFile(path: string, damage: DamageKind, where = 0.5): void {
  if (damage === 'delete') return rmSync(path)
  const { size } = statSync(path)
  const at = Math.floor(size * where)
  if (damage === 'cut') return truncateSync(path, at)
  const bytes = Buffer.alloc(Math.min(damage === 'flip' ? 1 : PAGE_BYTES, size - at))
  const fd = openSync(path, 'r+')
  try {
    if (damage === 'flip' && readSync(fd, bytes, 0, bytes.length, at) === 1) bytes[0]! ^= 1
    writeSync(fd, bytes, 0, bytes.length, at)
  } finally {
    closeSync(fd)
  }
}

/** Damages one file in the store of a data directory, which `which` chooses, from 0 to 1. Returns what it did, in words. */
export function damageStore(dataDir: string, damage: DamageKind, which: number, where: number): string {
  const store = join(dataDir, 'store')
  try {
    const files = readdirSync(store, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
      .map((path) => ({ path, size: statSync(path).size }))
      .filter(({ path, size }) => size > 0 && !path.includes('logs.damaged'))
      .sort((a, b) => a.size - b.size)
    // Large files are hit more often, because they have the blocks.
    const { path, size } = files[Math.floor(Math.sqrt(which) * files.length)]!
    damageFile(path, damage, where)
    return `${damage} ${path} at byte ${Math.floor(size * where)} of ${size}`
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error
    return 'nothing, because the running peer has just removed a file'
  }
}
