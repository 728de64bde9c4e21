// Floor: a write with fdatasync. Waiting blocks are written together.

import { open as openFile } from 'node:fs/promises'
import { join } from 'node:path'
import { drive, type Plan, payload } from '../harness/drive.ts'
import type { Measured } from '../harness/statistics.ts'
import { Group } from './group.ts'

/** The file is allocated first and then overwritten. An append would also write to the file system's own log. */
const FILE_BYTES = 64 * 1024 * 1024

let syncs: Group | undefined

export async function open(directory: string): Promise<void> {
  const file = await openFile(join(directory, 'bare'), 'w')
  for (let at = 0; at < FILE_BYTES; at += 1024 * 1024)
    await file.write(Buffer.alloc(1024 * 1024), 0, 1024 * 1024, at)
  await file.sync()
  let position = 0
  syncs = new Group(async (blocks) => {
    const bytes = Buffer.concat(blocks)
    if (position + bytes.length > FILE_BYTES) position = 0
    await file.write(bytes, 0, bytes.length, position)
    position += bytes.length
    await file.datasync()
  })
}

export function sync(plan: Plan): Promise<Measured> {
  const block = payload(plan.bytes)
  return drive(() => syncs!.add(block), plan)
}
