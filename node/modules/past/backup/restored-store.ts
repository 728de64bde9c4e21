// Turns an empty store into that of the only peer of a new mesh, which continues from a moment of another.

import { inParallel } from '../../../../checkpoint/archive/in-parallel.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import type { ImportedLog, LogStore } from '../../../../checkpoint/store/port.ts'
import { firstOf } from '../../../../mesh/generation.ts'
import { bootId, type LogKey, type PeerId } from '../../../../mesh/ids.ts'
import { NO_ANCESTORS } from '../../../../mesh/lineage.ts'
import type { LogHardState, Pointer } from '../../../../mesh/log-types.ts'
import { snapshotBlocks } from '../../../../mesh/registry/blocks.ts'
import { riseAtOnce } from '../../../../mesh/registry/finalization.ts'
import { restoreRegistry } from '../../../../mesh/registry/restored.ts'
import { livingIn } from '../../../../mesh/registry/shard-table.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import { OLDEST_VERSION } from '../../../../mesh/versions.ts'
import type { RestoreOutcome } from '../../../api/admin.ts'
import { isCounted } from '../../../kernel/type/reserved.ts'
import { lengthOf, type Moment } from '../archive/moment.ts'
import type { BlockStream } from '../archive/terms.ts'
import { countActors } from './backup-filter.ts'

/** Enough to keep the downloads, the threads that decompress, and the disk busy. Each import holds some megabytes. */
const IMPORTS_AT_ONCE = 4

export interface RestoredStoreInit {
  readonly self: PeerId
  /** The founding changes `moment.registry` in place, so the moment cannot be used again. */
  readonly moment: Moment
  blocksOf(journal: JournalEntry): BlockStream
  /** The timeline that the new mesh may follow: `RegistryState.succeeds`. */
  readonly succeeds?: string | undefined
  /** Whether the former mesh has stopped in order, so that `moment` has all its changes. */
  readonly isComplete?: boolean | undefined
  readonly randomId: string
  /** Called when the store has all journals, but is in no mesh yet. If it rejects, the journals are dropped again. */
  readonly beforeFounding?: (() => Promise<void>) | undefined
}

export async function foundRestoredMesh(
  store: LogStore,
  { self, moment, blocksOf, succeeds, isComplete, randomId, beforeFounding }: RestoredStoreInit,
): Promise<RestoreOutcome> {
  const { at, registry: table, lacks } = moment
  // Counts the actors in the blocks that pass. Not for a cold segment, whose actors its owners have counted already.
  async function* counted(journal: JournalEntry): BlockStream {
    let blockNumber = 0
    for await (const blocks of blocksOf(journal)) {
      if (!journal.coldSegment)
        for (const block of blocks)
          countActors(table, { log: journal.key, blockNumber: blockNumber++, block })
      yield blocks
    }
  }
  // The logs get new keys: a journal that is cut or filtered is not the one that its writer has signed.
  const imported = new Map<LogKey, ImportedLog & { readonly length: number }>()
  try {
    await inParallel([...table.journals.values()], IMPORTS_AT_ONCE, async (journal) => {
      const length = lengthOf(journal)
      imported.set(journal.key, { ...(await store.importLog(length, counted(journal))), length })
    })
    await beforeFounding?.()
  } catch (error) {
    await Promise.allSettled(imported.values().map(({ key }) => store.drop(key)))
    throw error
  }
  const key = await store.createLog()
  const replica = { peer: self, store: store.hardState.storeId }
  riseAtOnce(table, Math.max(moment.markedVersion ?? 0, OLDEST_VERSION))
  restoreRegistry(table, { meshId: key, replica, logs: imported, succeeds, isComplete })
  const term = firstOf(table.lostOrdinals.length)
  const hardState = (log: LogKey, logClass: LogHardState['class'], ordinal: number): LogHardState => ({
    key: log,
    class: logClass,
    ordinal,
  })
  const logs = [...table.journals.values()].map((each) => hardState(each.key, 'journal', each.ordinal))
  for (const block of snapshotBlocks(table, { encode, decode })) await store.append(key, block)
  await store.sync() // Otherwise a power cut could leave the pointer to a registry that no disk has.
  const pointer: Pointer = {
    term,
    writer: bootId(self, randomId),
    key,
    replicas: [replica],
    parent: null,
    lineage: NO_ANCESTORS,
    meshId: key,
    rescues: table.lostOrdinals.map(() => key),
    addresses: {},
  }
  const all = [hardState(key, 'registry', term), ...logs]
  await store.persist({
    meshVersion: table.version,
    pointer,
    logs: Object.fromEntries(all.map((each) => [each.key, each])),
  })
  return {
    peerId: self,
    meshId: key,
    at,
    actors: livingIn(table.shards.values().filter(isCounted)),
    ...(lacks.length > 0 && { lacks }),
  }
}
