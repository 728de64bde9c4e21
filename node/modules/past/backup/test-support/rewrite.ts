// Makes backups that no mesh would write, and looks into those that it does.

import type { RegistryTable } from '../../../../../mesh/registry/state.ts'
import type { ArchiveAddress } from '../../../../api/archive.ts'
import { readSource } from '../../archive/archive-reader.ts'
import { writeMoment } from '../../archive/moment-file.ts'
import { momentIn } from '../backed-up-actors.ts'

/** Copies a plain backup with a changed registry. */
export const rewriteBackup = (from: string, to: string, change: (table: RegistryTable) => void) =>
  readSource(from, 'read', async (objects) => {
    const { reader, moment } = await momentIn(objects, undefined)
    change(moment.registry)
    await writeMoment(to, moment, ({ key }) => reader.log(key).scan(), undefined)
  })

/** All blocks of a backup, as they are before compression. */
export const contentOf = (backup: string | ArchiveAddress): Promise<Buffer> =>
  readSource(backup, 'read', async (objects, key) => {
    const { reader } = await momentIn(objects, key)
    const all: Uint8Array[] = []
    for (const log of reader.catalog.logs.keys())
      for await (const blocks of reader.log(log).scan()) all.push(...blocks)
    return Buffer.concat(all)
  })
