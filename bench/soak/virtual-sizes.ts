// All that can grow in a test mesh. Sizes of peers are those of the largest.

import { getHeapSpaceStatistics } from 'node:v8'
import type { MemoryObjects } from '../../checkpoint/archive/object-store.ts'
import { readHeader } from '../../checkpoint/records/records.ts'
import type { RegistryTable } from '../../mesh/registry/state.ts'
import { encodeRegistry } from '../../mesh/registry/state.ts'
import { collectGarbage } from '../../node/ports/heap.ts'
import type { HarnessedMesh } from '../../testnet/in-process/create.ts'
import { rowsOf, type SimPeer } from '../../testnet/in-process/mesh.ts'
import type { Row } from './level.ts'

const kibOf = (pieces: Iterable<Uint8Array>): number =>
  Iterator.from(pieces).reduce((sum, { length }) => sum + length, 0) / 1024

/** As JSON in which each number has one digit, because epochs and other counters get longer with time. */
function registryKiB({ driver }: SimPeer): number {
  const table = encodeRegistry(driver.registry as RegistryTable)
  return JSON.stringify(table, (_, value) => (typeof value === 'number' ? 0 : value)).length / 1024
}

const spaceKiB = (name: string): number =>
  getHeapSpaceStatistics().find(({ space_name }) => space_name === name)!.space_used_size / 1024

/** The newest snapshot of each actor, with its tables and tombstones. A leak shows here, where no compaction hides it. */
function snapshotsKiB({ disk, driver }: SimPeer): number {
  const snapshots = [...driver.registry!.journals.keys()]
    .flatMap((key) => disk.writtenLogs.get(key) ?? [])
    .flatMap(({ block }) => readHeader(block))
    .filter(({ kind }) => kind !== 'delta')
    .sort((a, b) => a.at - b.at)
  const newest = new Map(snapshots.map(({ actor, length }) => [actor, length]))
  return newest.values().reduce((sum, length) => sum + length, 0) / 1024
}

export async function sizesOf(mesh: HarnessedMesh, archive: MemoryObjects): Promise<Row> {
  const peers = mesh.peers.map((n) => mesh.simulated(n))
  const most = (sizeOf: (peer: SimPeer) => number): number => Math.max(...peers.map(sizeOf))
  collectGarbage()
  // Without the spaces for compiled code, which grow for as long as V8 finds further functions to optimize.
  const heapKiB = spaceKiB('old_space')
  const largeObjectsKiB = spaceKiB('large_object_space')
  const rows = await Promise.all(peers.map((peer) => rowsOf(peer).count('', '\uffff')))
  return {
    heapKiB,
    largeObjectsKiB,
    timers: mesh.timers,
    storedKiB: most(({ disk }) =>
      kibOf(disk.writtenLogs.values().flatMap((log) => log.map(({ block }) => block))),
    ),
    snapshotsKiB: most(snapshotsKiB),
    hardStateKiB: most(({ disk }) => JSON.stringify(disk.durableHardState).length / 1024),
    retainedObjects: most(({ retained }) => retained.objects.size),
    registryKiB: most(registryKiB),
    journals: most(({ driver }) => driver.registry!.journals.size),
    logs: most(({ disk }) => disk.writtenLogs.size),
    rows: Math.max(...rows),
    archiveKiB: kibOf(archive.objects.values()),
    archiveObjects: archive.objects.size,
  }
}
