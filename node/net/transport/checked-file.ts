// Small JSON files with a checksum, so that a flipped bit is noticed, and never read as another value.

import { rm } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import { type ShapeReader, tryRead } from '../../../checkpoint/shapes.ts'
import { codeOf, reasonOf, remedyFor } from '../../../checkpoint/store/errors.ts'
import { TransportError } from './errors.ts'
import { readPrivateFile, writePrivateFile } from './private-file.ts'

export const DAMAGED = 'damaged'

const checksumOf = (value: object): number => crc32(JSON.stringify(value))

export const writeCheckedFile = (path: string, value: object): Promise<void> =>
  writePrivateFile(path, Buffer.from(`${JSON.stringify({ ...value, checksum: checksumOf(value) })}\n`))

/** Undefined if there is no such file. Throws FILE_UNREADABLE if the file may be sound, but the system refuses it. */
export async function readCheckedFile<Value>(
  path: string,
  shape: ShapeReader<Value>,
  warn?: (text: string) => void,
): Promise<Value | typeof DAMAGED | undefined> {
  const bytes = await readSmallFile(path, warn)
  if (bytes === undefined) return undefined
  try {
    const { checksum, ...value } = JSON.parse(bytes.toString())
    return (checksum === checksumOf(value) && tryRead(shape, value)) || DAMAGED
  } catch {
    return DAMAGED // The error is left out, because it may quote a secret.
  }
}

/** For a file that can be rebuilt: a damaged one is reported, removed, and counts as missing. */
export async function readOrDiscard<Value>(
  path: string,
  shape: ShapeReader<Value>,
  warn: (text: string) => void,
): Promise<Value | undefined> {
  const value = await readCheckedFile(path, shape, warn)
  if (value !== DAMAGED) return value
  warn(`${path} was damaged, and is made anew. Check the disk`)
  await rm(path)
  return undefined
}

/** Like {@link readCheckedFile}, for the bytes. A bad sector gives none, which every reader takes for damage. */
export async function readSmallFile(
  path: string,
  warn?: (text: string) => void,
): Promise<Uint8Array | undefined> {
  try {
    return await readPrivateFile(path, warn)
  } catch (cause) {
    if (codeOf(cause) === 'EIO') return Buffer.alloc(0)
    throw new TransportError(
      'FILE_UNREADABLE',
      `cannot read ${path}: ${reasonOf(cause)}. ${remedyFor(cause, 'Make it a file that belongs to this user')}`,
      { cause },
    )
  }
}
