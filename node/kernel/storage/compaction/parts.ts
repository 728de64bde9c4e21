// What compaction needs of its host. A name has one writer [one-activation], so compaction finds out what to copy, and
// either asks the activation to do it, or locks a name that has none.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { ChainFragment } from '../../../../checkpoint/records/fragments.ts'
import type { Slicing } from '../../../../checkpoint/records/slices.ts'
import type { ActorKey, BootId, LogKey } from '../../../../mesh/ids.ts'
import type { Segment, ShardEntry } from '../../../../mesh/registry/types.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { RuntimeLimits } from '../../../limits/runtime-limits.ts'
import type { Clock } from '../../../ports/ports.ts'
import type { JournalReader } from '../read/journal-reader.ts'
import type { PassiveActor } from '../read/passive.ts'
import type { NewestRecords } from '../read/restore.ts'
import type { JournalWriter } from '../write/journal-writer.ts'

/** An activation, as compaction sees it. */
interface RecordWriter {
  readonly log: { readonly now: ActorLog | undefined }
  readonly pending: { readonly size: number; readonly usedAt: number }
  vacate(goes: (fragment: ChainFragment) => boolean): Promise<unknown>
}

/** What a host knows of a name. Valid only until the next `await`. */
export interface StoredName<Writer = RecordWriter> {
  readonly key: ActorKey
  readonly shard: ShardEntry
  readonly activation: Writer | undefined
  /** The name's newest record. Undefined if it has none. */
  readonly last:
    | Pick<PassiveActor, 'incarnation' | 'sequence' | 'absence' | 'endedAt' | 'isHalted'>
    | undefined
  /** The journal of the newest acknowledged record, if that is known. */
  readonly journal: LogKey | undefined
  /** Defined if a lookup has found the name in a segment. */
  readonly newest?: NewestRecords | undefined
  /** The last fragment of the name's chain. For a loaded actor, that is {@link ActorLog.written}. */
  readonly written?: ChainFragment | undefined
}

/** The new last record of a sleeping actor. */
export type RewrittenActor = PassiveActor & { readonly wakeAt: number }

/** Implemented and explained in host/residents.ts. */
interface StoredNames {
  readonly awake: ReadonlyMap<ActorKey, RecordWriter>
  running(): readonly ShardEntry[]
  shardOf(key: ActorKey): ShardEntry | undefined
  namesIn(shard: ShardEntry): readonly ActorKey[]
  isInMemory(segment: Segment, shard: ShardEntry): boolean
  with<Result>(key: ActorKey, work: (name: StoredName) => Result | Promise<Result>): Promise<Result>
  activationOf(name: StoredName): RecordWriter
  rewrite(name: StoredName, write: () => Promise<RewrittenActor | undefined>): Promise<boolean>
}

export interface CompactionParts {
  readonly boot: BootId
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly reader: JournalReader
  readonly journals: JournalWriter
  readonly limits: RuntimeLimits
  readonly slicing: Slicing
  readonly residents: StoredNames
}
