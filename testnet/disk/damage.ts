// What a bad disk, or a careless person, does to a file.

import { closeSync, openSync, readSync, rmSync, statSync, truncateSync, writeSync } from 'node:fs'

export const DAMAGES = ['flip', 'cut', 'zero', 'delete'] as const
export type Damage = (typeof DAMAGES)[number]

const PAGE_BYTES = 4096

/**
 * Flips one bit, cuts the file off, zeroes a page, or deletes the file. `where` is a part of its length, from 0 to 1.
 * The file stays the same one, so a process that has it open sees the damage.
 */
export function damageFile(path: string, damage: Damage, where = 0.5): void {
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
