// All that can grow in a test mesh. Sizes of peers are those of the largest.

import { getHeapStatistics } from 'node:v8'
import type { MemoryObjects } from '../../checkpoint/archive/object-store.ts'
import type { RegistryTable } from '../../mesh/registry/state.ts'
import { encodeRegistry } from '../../mesh/registry/state.ts'
import { registryCodec } from '../../node/net/transport/codec.ts'
import { collectGarbage } from '../../node/ports/heap.ts'
import type { HarnessedMesh } from '../../testnet/in-process/create.ts'
import { rowsOf, type SimPeer } from '../../testnet/in-process/mesh.ts'
import type { Row } from './level.ts'

const kibOf = (pieces: Iterable<Uint8Array>): number =>
  Iterator.from(pieces).reduce((sum, { length }) => sum + length, 0) / 1024

/** Without the lists of reports and of deleted senders. Each has a limit, which takes longer than a month to reach. */
function registryKiB({ driver }: SimPeer): number {
  const { reports, endedSenders, ...rest } = encodeRegistry(driver.registry as RegistryTable) as Record<
    string,
    unknown
  >
  return kibOf([registryCodec.encode(rest)])
}

export async function sizesOf(mesh: HarnessedMesh, archive: MemoryObjects): Promise<Row> {
  const peers = mesh.peers.map((n) => mesh.simulated(n))
  const most = (sizeOf: (peer: SimPeer) => number): number => Math.max(...peers.map(sizeOf))
  collectGarbage()
  const heapMiB = getHeapStatistics().used_heap_size / 2 ** 20
  const rows = await Promise.all(peers.map((peer) => rowsOf(peer).count('', '\uffff')))
  return {
    heapMiB,
    timers: mesh.timers,
    storedKiB: most(({ disk }) =>
      kibOf(disk.writtenLogs.values().flatMap((log) => log.map(({ block }) => block))),
    ),
    hardStateKiB: most(({ disk }) => JSON.stringify(disk.durableHardState).length / 1024),
    retainedObjects: most(({ retained }) => retained.objects.size),
    registryKiB: most(registryKiB),
    journals: most(({ driver }) => driver.registry!.journals.size),
    logs: most(({ disk }) => disk.writtenLogs.size),
    rows: Math.max(...rows),
    archiveKiB: kibOf(archive.objects.values()),
    // Manifests go in batches of 256, which takes longer than the retention here.
    archiveObjects: [...archive.objects.keys()].filter((name) => !name.includes('/manifests/')).length,
  }
}
