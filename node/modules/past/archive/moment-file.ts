// A backup file is an archive with one moment.

import { packBackup } from '../../../../checkpoint/archive/backup-file.ts'
import { type ArchivedLog, Catalog } from '../../../../checkpoint/archive/catalog.ts'
import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import type { ObjectStore } from '../../../../checkpoint/archive/object-store.ts'
import { PartStore } from '../../../../checkpoint/archive/parts.ts'
import { emptyLog, LogUpload } from '../../../../checkpoint/archive/stored-log.ts'
import { type ByteSink, writeWhole } from '../../../../checkpoint/archive/whole-file.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import { snapshotBlocks } from '../../../../mesh/registry/blocks.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import type { Moment } from './moment.ts'
import type { BlockStream } from './terms.ts'

type MomentContent = [
  moment: Moment,
  blocksIn: (journal: JournalEntry) => BlockStream,
  key: Cipher | undefined,
]

/** Writes `moment` as a backup file. Resolves with the size of the file in bytes. */
export const writeMoment = (file: string, ...content: MomentContent): Promise<number> =>
  writeWhole(file, (write) => packMoment(write, ...content))

/** The same for any taker of its bytes. */
export function packMoment(
  write: ByteSink,
  ...[{ stamp, registry: table, lacks }, blocksIn, key]: MomentContent
): Promise<number> {
  const fill = async (objects: ObjectStore): Promise<void> => {
    const store = new PartStore(objects, '', key)
    const logs: ArchivedLog[] = []
    for (const journal of table.journals.values()) {
      const upload = new LogUpload(store, emptyLog(journal.key), true)
      for await (const blocks of blocksIn(journal)) await upload.add(blocks)
      logs.push({ ...(await upload.finish()), class: 'journal', ordinal: journal.ordinal })
    }
    // The file stores the registry as a log with nothing but a snapshot.
    const { meshId, clockSteps } = table
    const upload = new LogUpload(store, emptyLog(meshId), false)
    await upload.add(snapshotBlocks(table, { encode, decode }))
    const blocks = upload.length
    logs.push({ ...(await upload.flush()), class: 'registry', ordinal: 1, begunAt: table.stamp })
    const spans = [{ from: stamp, to: { stamp, ordinal: 1, blocks } }]
    const position = { mark: meshId, depth: 0, generation: 0, blocks }
    const catalog = new Catalog(store)
    catalog.meshVersion = table.version
    await catalog.commit({ meshId, clockSteps, spans, position, lacks: lacks.map(({ type }) => type) }, logs)
  }
  return packBackup(write, fill, table.version)
}
