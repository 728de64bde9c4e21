// Writes a file whole or not at all. It gets its name only when it is complete and synced. If several are written to the same
// name at the same time, the last complete one stays.

import { randomBytes } from 'node:crypto'
import { realpath, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { openFile, renameWhenFree, syncDirectory } from '../store/files.ts'

/** Takes the next bytes of a file. The caller waits for each write before the next. */
export type ByteSink = (bytes: Uint8Array) => Promise<void>

/** The file is private, and belongs to this process's user. Resolves like `fill`. */
export async function writeWhole<Result>(
  name: string,
  fill: (write: ByteSink) => Promise<Result>,
): Promise<Result> {
  const file = await replaceable(name)
  const draft = `${file}.${randomBytes(4).toString('hex')}.part`
  try {
    const result = await writeDraft(draft, fill)
    await renameWhenFree(draft, file)
    await syncDirectory(dirname(file))
    return result
  } catch (error) {
    await rm(draft, { force: true }).catch(() => {}) // The first error says why.
    throw error
  }
}

async function writeDraft<Result>(
  draft: string,
  fill: (write: ByteSink) => Promise<Result>,
): Promise<Result> {
  await using handle = await openFile(draft, 'wx', 0o600)
  const result = await fill((bytes) => handle.writeFile(bytes))
  await handle.sync()
  return result
}

/** Follows symbolic links to the file, so that they stay. Throws for a device or a directory, which the file would replace. */
async function replaceable(name: string): Promise<string> {
  const there = await stat(name).catch(() => undefined)
  if (there === undefined) return name
  if (!there.isFile()) throw new Error('it is not a file. Give the name of a new one')
  return realpath(name)
}
