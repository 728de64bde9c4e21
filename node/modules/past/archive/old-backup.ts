// Opens a backup of 0.3 or earlier, by writing it anew into a temporary file. So a restore, a check and a verification read it
// like any other. The copy is encrypted if the backup is.

import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BackupFile } from '../../../../checkpoint/archive/backup-file.ts'
import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import type { ObjectStore } from '../../../../checkpoint/archive/object-store.ts'
import {
  type ConvertedBackup,
  convertOldBackup,
} from '../../../../checkpoint/old-formats/backups/0.3-backup.ts'
import { UnreadableOldBackup } from '../../../../checkpoint/old-formats/backups/0.3-backup-file.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { nextTime } from '../../../kernel/task-queue/rhythm.ts'
import { writeMoment } from './moment-file.ts'

export interface OpenedSource {
  readonly objects: ObjectStore
  /** What the source has of removed features. */
  readonly warnings: readonly string[]
}

/** Undefined if `file` is no such backup. Rejects with UnreadableOldBackup, or with the error of the file system. */
export async function openOldBackup(
  file: string,
  key: Cipher | undefined,
): Promise<OpenedSource | undefined> {
  const handle = await open(file, 'r')
  try {
    const converted = await convertOldBackup(handle, key, nextTime)
    if (converted === undefined) return undefined
    return { objects: await copyOf(converted, file, key).catch(explained), warnings: converted.warnings }
  } finally {
    await handle.close()
  }
}

async function copyOf(
  converted: ConvertedBackup,
  address: string,
  key: Cipher | undefined,
): Promise<BackupFile> {
  const { at, registry } = converted
  const folder = await mkdtemp(join(tmpdir(), 'actor-mesh-'))
  try {
    const copy = join(folder, 'backup')
    await writeMoment(copy, { stamp: at, at, registry, lacks: [] }, (each) => converted.blocksOf(each), key)
    return await BackupFile.open(copy, address)
  } finally {
    // The open file stays readable. Windows may keep its name until it is closed, and so refuse to remove the folder.
    await rm(folder, { recursive: true, force: true }).catch(() => {})
  }
}

function explained(error: unknown): never {
  if (error instanceof UnreadableOldBackup) throw error
  throw new UnreadableOldBackup(
    `it has an older format, and converting it in ${tmpdir()} has failed: ${reasonOf(error)}`,
    'Set TMPDIR to a directory with room for a copy of the backup',
  )
}
