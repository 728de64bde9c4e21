// Turns a store with the journals of a backup into that of the only peer of a new mesh.

import type { BackupHead } from '../../../checkpoint/records/backup-file.ts'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import type { LogStore } from '../../../checkpoint/store/port.ts'
import { firstOf } from '../../../mesh/generation.ts'
import { bootId, type LogKey, type PeerId } from '../../../mesh/ids.ts'
import { NO_ANCESTORS } from '../../../mesh/lineage.ts'
import type { LogHardState, Pointer } from '../../../mesh/log-types.ts'
import { snapshotBlocks } from '../../../mesh/registry/blocks.ts'
import { restoreRegistry } from '../../../mesh/registry/restored.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import { decodeRegistry } from '../../../mesh/registry/state.ts'
import type { RestoreOutcome } from '../../api/node.ts'

/** For each journal of a backup, the log with its blocks here. The old key has not signed the filtered blocks. */
export type NewLogs = ReadonlyMap<LogKey, LogKey>

export async function foundRestoredMesh(
  store: LogStore,
  self: PeerId,
  head: BackupHead,
  made: NewLogs,
  randomId: string,
): Promise<RestoreOutcome> {
  const ends = new Map<LogKey, { readonly key: LogKey; readonly length: number; readonly hash: string }>()
  for (const [log, length] of head.logs) {
    const key = made.get(log)!
    ends.set(log, { key, length, hash: await store.hash(key, length) })
  }
  const table = decodeRegistry(head.registry)
  const key = await store.createLog()
  const replica = { peer: self, store: store.hardState.storeId }
  restoreRegistry(table, { meshId: key, replica, logs: ends })
  const term = firstOf(table.lostOrders.length)
  const hardState = (log: LogKey, logClass: LogHardState['class'], order: number): LogHardState => ({
    key: log,
    class: logClass,
    order,
  })
  const logs = [...table.journals.values()].map((each) => hardState(each.key, 'journal', each.order))
  for (const block of snapshotBlocks(table, { encode, decode })) await store.append(key, block)
  const pointer: Pointer = {
    term,
    writer: bootId(self, randomId),
    key,
    replicas: [replica],
    parent: null,
    lineage: NO_ANCESTORS,
    meshId: key,
    rescues: table.lostOrders.map(() => key),
    addresses: {},
  }
  const all = [hardState(key, 'registry', term), ...logs]
  await store.persist({ pointer, logs: Object.fromEntries(all.map((each) => [each.key, each])) })
  return { kind: 'mesh', peerId: self, meshId: key, at: head.at, actors: livingIn(table.shards.values()) }
}
