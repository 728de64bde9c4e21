// A backup in the simulator: its moment, and its blocks straight from the disks.

import type { LogKey } from '../mesh/ids.ts'
import { BackupFilter, lengthOf, type Moment } from '../node/modules/past/index.ts'
import type { Runtime } from '../node/runtime.ts'
import type { ActorMesh } from './actor-mesh.ts'

export interface SimBackup extends Moment {
  readonly journals: ReadonlyMap<LogKey, readonly Uint8Array[]>
}

export const takeBackup = (
  { disks }: Pick<ActorMesh['mesh'], 'disks'>,
  { past: { backups } }: Runtime,
): Promise<SimBackup> =>
  backups.withMoment(async (moment) => {
    const filter = new BackupFilter(moment.registry, moment.at)
    const stored = [...moment.registry.journals.values()].map((journal) => {
      const copies = [...disks.values()].map((disk) => disk.writtenLogs.get(journal.key) ?? [])
      const whole = copies.find(({ length }) => length >= lengthOf(journal))!
      const blocks = whole.slice(0, lengthOf(journal)).map(({ block }) => block)
      for (const [blockNumber, block] of blocks.entries())
        filter.survey({ log: journal.key, blockNumber, block })
      return [journal.key, blocks] as const
    })
    filter.endSurvey()
    return {
      ...moment,
      journals: new Map(stored.map(([key, blocks]) => [key, blocks.map((block) => filter.filter(block))])),
    }
  })
