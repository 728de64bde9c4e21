// The format of a store is the digit in the magic of its hard state. This file loads nothing native, so each command can ask.

import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { FORMAT, OtherFormat } from '../format.ts'
import { entryAt, HEADER_BYTES } from './entries.ts'

export const HARD_STATE_MAGIC = Buffer.from(`AMF${FORMAT}`)

export const hardStateFilesIn = (store: string): readonly string[] =>
  ['hard-state', 'hard-state.copy'].map((name) => join(store, name))

/** Undefined if the store is of this format, missing, or too damaged to tell. It only reads [other-format-stays-untouched]. */
export async function otherFormatOf(store: string): Promise<OtherFormat | undefined> {
  for (const path of hardStateFilesIn(store)) {
    const header = await headerOf(path).catch(() => Buffer.alloc(HEADER_BYTES))
    const magic = header.subarray(0, 4)
    // The header's checksum tells another digit from a damaged one.
    if (!/^AMF\d$/.test(magic.toString()) || entryAt(header, magic, 0) === 'bad') continue
    const format = Number(magic.toString().at(-1))
    return format === FORMAT ? undefined : new OtherFormat('directory', format)
  }
  return undefined
}

async function headerOf(path: string): Promise<Buffer> {
  const file = await open(path, 'r')
  const reading = file.read(Buffer.alloc(HEADER_BYTES), 0, HEADER_BYTES, 0)
  return (await reading.finally(() => file.close())).buffer
}
