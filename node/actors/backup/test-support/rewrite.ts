// Makes backups that no mesh would write, and looks into those that it does.

import type { Keyring } from '../../../../checkpoint/records/keyring.ts'
import type { RegistryTable } from '../../../../mesh/registry/state.ts'
import { readSource } from '../../archive/archive-reader.ts'
import { momentIn } from '../backed-up-actors.ts'
import { writeMoment } from '../backup.ts'

/** Copies a plain backup with a changed registry. `keys` are those of the copy. */
export const rewriteBackup = (
  from: string,
  to: string,
  change: (table: RegistryTable) => void,
  keys?: Keyring,
) =>
  readSource(from, 'read', async (objects) => {
    const { reader, moment } = await momentIn(objects, undefined)
    change(moment.registry)
    await writeMoment(to, moment, ({ key }) => reader.log(key).scan(), keys)
  })

/** All blocks of a backup, as they are before compression. */
export const contentOf = (file: string, keys?: Keyring): Promise<Buffer> =>
  readSource(file, 'read', async (objects) => {
    const { reader } = await momentIn(objects, keys)
    const all: Uint8Array[] = []
    for (const key of reader.catalog.logs.keys())
      for await (const blocks of reader.log(key).scan()) all.push(...blocks)
    return Buffer.concat(all)
  })
