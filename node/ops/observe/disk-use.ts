// What a data directory takes, by kind, and what its file system has left.

import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { LogStore } from '../../../checkpoint/store/port.ts'
import type { LogKey } from '../../../mesh/ids.ts'
import type { Replica } from '../../../mesh/log-types.ts'
import type { DiskMetrics } from '../../api/metrics.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import type { Clock } from '../../ports/ports.ts'
import { within } from '../../ports/timing.ts'

/** Must be shorter than the two seconds after which a request for metrics times out. */
const DISK_MS = 1000

/** It counts as free space, because the peer gives it up when it needs that. */
export const BALLAST_FILE = 'ballast'

/** Journals and logs of the registry that this peer keeps. */
export interface LogsOnDisk {
  readonly journals: readonly LogKey[]
  readonly registry: readonly LogKey[]
}

export function keptLogs({ self, registry, pointer }: MeshDriver): LogsOnDisk {
  const isHere = ({ replicas }: { readonly replicas: readonly Replica[] }): boolean =>
    replicas.some(({ peer }) => peer === self)
  const journals = [...(registry?.journals.values() ?? [])].filter(isHere).map(({ key }) => key)
  return { journals, registry: pointer ? [pointer.key] : [] }
}

export async function diskUse(
  directory: string,
  store: LogStore,
  kept: LogsOnDisk,
  retained: number,
  free: number,
): Promise<DiskMetrics> {
  const sizeOf = async (logs: readonly LogKey[]): Promise<number> =>
    (await Promise.all(logs.map((log) => store.size(log)))).reduce((sum, size) => sum + size, 0)
  const [all, journals, registry] = await Promise.all([
    bytesIn(directory),
    sizeOf(kept.journals),
    sizeOf(kept.registry),
  ])
  const other = Math.max(0, all - journals - registry - retained)
  return { used: { journals, registry, retained, other }, free }
}

/** Bounds the wait for a busy disk: a late reading is replaced by the previous one, or by zeros. */
export function inTime(clock: Clock, read: () => Promise<DiskMetrics>): () => Promise<DiskMetrics> {
  let last: DiskMetrics = { used: { journals: 0, registry: 0, retained: 0, other: 0 }, free: 0 }
  let reading: Promise<DiskMetrics> | undefined
  return () => {
    reading ??= read()
      .then((metrics) => {
        last = metrics
        return metrics
      })
      .finally(() => {
        reading = undefined
      })
    return within(clock, reading, DISK_MS, last)
  }
}

/** Blocks that the files take on the disk. The store deletes files at any time. */
async function bytesIn(directory: string): Promise<number> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true })
  const files = entries.filter((entry) => entry.isFile() && entry.name !== BALLAST_FILE)
  const sizes = files.map(({ parentPath, name }) =>
    stat(join(parentPath, name)).then(
      ({ blocks }) => blocks * 512,
      () => 0,
    ),
  )
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0)
}
