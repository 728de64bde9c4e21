// Reads and writes of a file in which a bad sector costs only its own page.

import type { FileHandle } from 'node:fs/promises'
import { codeOf } from './errors.ts'
import { openFile, writeAll } from './files.ts'
import { untilRoom } from './room.ts'

const PAGE_BYTES = 4096
/** Large enough for the disk's full speed, and no burden on memory. */
const CHUNK_BYTES = 1024 * PAGE_BYTES

/** Fewer bytes if the file ends, or has a bad sector. */
export async function readAt(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length)
  let done = 0
  try {
    for (let read = -1; done < length && read !== 0; done += read)
      read = (await file.read(bytes, done, length - done, position + done)).bytesRead
  } catch (error) {
    if (codeOf(error) !== 'EIO') throw error
  }
  return bytes.subarray(0, done)
}

/** To write a part of a page, the operating system must read the rest, which fails on a bad sector. */
export async function writePages(file: FileHandle, bytes: Buffer, position: number): Promise<void> {
  const { blksize, size } = await file.stat()
  const end = position + bytes.byteLength
  const start = position - (position % blksize)
  const before = await readOrZeros(file, start, position)
  const after = await readOrZeros(file, end, Math.min(size, Math.ceil(end / blksize) * blksize))
  await writeAll(file, Buffer.concat([before, bytes, after]), start)
}

/** Page by page, so that a bad one hides no other. */
async function readOrZeros(file: FileHandle, from: number, to: number): Promise<Buffer> {
  const bytes = Buffer.alloc(Math.max(0, to - from))
  for (let at = from; at < to; at += PAGE_BYTES - (at % PAGE_BYTES))
    bytes.set(await readAt(file, at, Math.min(to - at, PAGE_BYTES - (at % PAGE_BYTES))), at - from)
  return bytes
}

/** The whole file, with zeros for its bad pages. The file is closed when the last chunk was taken. */
export async function* chunksOf(path: string): AsyncGenerator<Buffer> {
  const file = await untilRoom(() => openFile(path, 'r'))
  try {
    const { size } = await file.stat()
    for (let from = 0; from < size; from += CHUNK_BYTES) {
      const to = Math.min(size, from + CHUNK_BYTES)
      const chunk = await readAt(file, from, to - from)
      yield chunk.byteLength === to - from ? chunk : await readOrZeros(file, from, to)
    }
  } finally {
    await file.close()
  }
}
