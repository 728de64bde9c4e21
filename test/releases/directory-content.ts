// Shows that an attempt has left a directory as it was.

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect } from 'vitest'

/** A hash of each file, by its path within `folder`. */
export function filesIn(folder: string): Record<string, string> {
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
  const hashOf = (path: string): string => createHash('sha256').update(readFileSync(path)).digest('hex')
  return Object.fromEntries(paths.map((path) => [relative(folder, path), hashOf(path)]))
}

/** The times also show a file that was written again with the same bytes. */
export async function leavesAlone(folder: string, attempts: () => Promise<unknown>): Promise<void> {
  const look = () =>
    Object.entries(filesIn(folder)).map(([path, hash]) => [path, hash, statSync(join(folder, path)).mtimeMs])
  const before = look()
  await attempts()
  expect(look()).toEqual(before)
}
