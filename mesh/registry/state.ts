// The registry's table as apply.ts edits it, and its form inside a snapshot. Only `apply` and `decodeRegistry` make one;
// all other code reads it as a RegistryState.

import type { KnownType } from '../capabilities.ts'
import type { BootId, LogKey, PeerId } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import { defaultMeshSettings } from '../settings.ts'
import { FIRST_VERSION, knownVersion } from '../versions.ts'
import { JournalTable, type PackedJournals, packJournals, unpackJournals } from './journal-table.ts'
import type { OldWork } from './old-work.ts'
import { type PackedLists, packLists, unpackLists } from './segment-lists.ts'
import { ShardTable } from './shard-table.ts'
import type {
  BootEntry,
  ClockStep,
  Command,
  CommandResult,
  Erasure,
  MeshAccess,
  PeerEntry,
  RegistryState,
  Report,
  ShardEntry,
} from './types.ts'

export interface Issued {
  lowWaterMark: number
  results: Map<number, CommandResult>
}

/** Where the release that has written a log decided otherwise. The `Codec` provides them, from checkpoint/old-formats/. */
export interface OldRules extends NonNullable<RegistryState['oldRules']> {
  /** The IDs of the keys with which the records are encrypted. */
  readonly keyIds: readonly string[]
  apply(
    table: RegistryTable,
    command: Command,
    applyPresent: (command: Command) => CommandResult,
  ): CommandResult
  /** The snapshot for the next log, which follows the present rules. */
  present(snapshot: EncodedRegistry): EncodedRegistry
}

export interface RegistryTable extends RegistryState {
  oldRules?: OldRules | undefined
  version: number
  nextVersion: number
  meshId: LogKey
  stamp: number
  clockSteps: readonly ClockStep[]
  succeeds?: string | undefined
  restoredFrom?: LogKey
  oldWork?: OldWork
  isPaused?: true
  isSuperseded?: true
  erasure: Erasure
  access: MeshAccess
  copies: number
  replicas: readonly Replica[]
  peers: Map<PeerId, PeerEntry>
  boots: Map<BootId, BootEntry>
  journals: JournalTable
  shards: ShardTable
  droppedEpoch: number
  endedSenders: { digests: Set<string>; dropped: number }
  reports: Report[]
  nextOrdinal: number
  nextReport: number
  lostOrdinals: number[]
  cutJournals: Map<LogKey, number>
  issued: Map<BootId, Issued>
}

export const NO_ACCESS: MeshAccess = { version: 0, members: [], invites: [], expelled: [], secrets: [] }

/** The erasure state of a mesh whose files were created at `at`. */
export const noErasure = (at: number): Erasure => ({
  at,
  ordinal: 0,
  inspected: 0,
  rewriteBelow: 0,
  condemned: [],
  round: 0,
  left: 0,
  term: 0,
  purged: [],
})

export function emptyRegistry(meshId: LogKey, shards = defaultMeshSettings.shards): RegistryTable {
  return {
    version: FIRST_VERSION,
    nextVersion: FIRST_VERSION,
    meshId,
    stamp: 0,
    clockSteps: [],
    erasure: noErasure(0),
    access: NO_ACCESS,
    copies: 1,
    replicas: [],
    peers: new Map(),
    boots: new Map(),
    journals: new JournalTable(),
    shards: new ShardTable(shards),
    droppedEpoch: 0,
    endedSenders: { digests: new Set(), dropped: 0 },
    reports: [],
    nextOrdinal: 1,
    nextReport: 1,
    lostOrdinals: [],
    cutJournals: new Map(),
    issued: new Map(),
  }
}

/** A plain value that any codec can encode; the same table always gives the same value. */
export function encodeRegistry(table: RegistryTable): unknown {
  const [journals, shards] = [[...table.journals.values()], [...table.shards.values()]]
  return {
    ...(table.nextVersion > FIRST_VERSION && { version: table.version, nextVersion: table.nextVersion }),
    meshId: table.meshId,
    ...(table.stamp > 0 && { stamp: table.stamp }),
    ...(table.clockSteps.length > 0 && { clockSteps: table.clockSteps }),
    ...(table.succeeds && { succeeds: table.succeeds }),
    ...(table.restoredFrom && { restoredFrom: table.restoredFrom }),
    ...(table.oldWork && { oldWork: table.oldWork }),
    ...(table.isPaused && { isPaused: true }),
    ...(table.isSuperseded && { isSuperseded: true }),
    ...(table.oldKeys && { oldKeys: table.oldKeys }),
    ...(table.access !== NO_ACCESS && { access: table.access }),
    erasure: table.erasure,
    copies: table.copies,
    replicas: table.replicas,
    peers: [...table.peers.values()],
    boots: [...table.boots.values()],
    journals: packJournals(journals),
    types: [...table.shards.types],
    shards: shards.map(({ segments: _, ...shard }) => shard),
    segments: packLists(
      shards.map(({ segments }) => segments),
      journals,
    ),
    shardsPerType: table.shards.perType,
    droppedEpoch: table.droppedEpoch,
    endedSenders: { ...table.endedSenders, digests: [...table.endedSenders.digests] },
    reports: table.reports,
    nextOrdinal: table.nextOrdinal,
    nextReport: table.nextReport,
    lostOrdinals: table.lostOrdinals,
    cutJournals: [...table.cutJournals],
    issued: [...table.issued].map(([boot, issued]) => ({
      boot,
      lowWaterMark: issued.lowWaterMark,
      results: [...issued.results],
    })),
  }
}

/** A table that can be edited without changing the first. Journals and shards skip the packing: their entries are immutable. */
export function copyRegistry({ journals, shards, ...rest }: RegistryTable): RegistryTable {
  return {
    ...decodeRegistry(encodeRegistry({ ...emptyRegistry(rest.meshId), ...rest })),
    ...(rest.oldRules && { oldRules: rest.oldRules }),
    journals: new JournalTable(journals.values()),
    shards: new ShardTable(shards.perType, shards.values(), shards.types),
  }
}

export type EncodedRegistry = {
  version?: number
  nextVersion?: number
  meshId: LogKey
  stamp?: number
  clockSteps?: ClockStep[]
  succeeds?: string
  restoredFrom?: LogKey
  oldWork?: OldWork
  isPaused?: true
  isSuperseded?: true
  oldKeys?: RegistryState['oldKeys']
  erasure: Erasure
  access?: MeshAccess
  copies: number
  replicas: Replica[]
  peers: PeerEntry[]
  boots: BootEntry[]
  journals: PackedJournals
  types: [string, KnownType][]
  shards: Omit<ShardEntry, 'segments'>[]
  segments: PackedLists
  shardsPerType: number
  droppedEpoch: number
  endedSenders: { digests: string[]; dropped: number }
  reports: Report[]
  nextOrdinal: number
  nextReport: number
  lostOrdinals: number[]
  cutJournals: [LogKey, number][]
  issued: { boot: BootId; lowWaterMark: number; results: [number, CommandResult][] }[]
}

/**
 * The inverse of {@link encodeRegistry}. The value comes from a log that this mesh wrote, not from another peer's message.
 * `former`, the table that it replaces, only saves work.
 */
export function decodeRegistry(value: unknown, former?: RegistryTable): RegistryTable {
  const encoded = value as EncodedRegistry
  const nextVersion = knownVersion(encoded.nextVersion ?? FIRST_VERSION) // First, because the rest may have a newer layout.
  const journals = unpackJournals(encoded.journals)
  const known = encoded.shards.map(({ key }) => former?.shards.get(key)?.segments)
  const shards = unpackLists(encoded.segments, journals, known).map((segments, n) => ({
    ...encoded.shards[n]!,
    segments,
  }))
  return {
    version: encoded.version ?? FIRST_VERSION,
    nextVersion,
    meshId: encoded.meshId,
    stamp: encoded.stamp ?? 0,
    clockSteps: encoded.clockSteps ?? [],
    ...(encoded.succeeds && { succeeds: encoded.succeeds }),
    ...(encoded.restoredFrom && { restoredFrom: encoded.restoredFrom }),
    ...(encoded.oldWork && { oldWork: encoded.oldWork }),
    ...(encoded.isPaused && { isPaused: true }),
    ...(encoded.isSuperseded && { isSuperseded: true }),
    ...(encoded.oldKeys && { oldKeys: encoded.oldKeys }),
    erasure: encoded.erasure,
    access: encoded.access ?? NO_ACCESS,
    copies: encoded.copies,
    replicas: encoded.replicas,
    peers: new Map(encoded.peers.map((entry) => [entry.peer, entry])),
    boots: new Map(encoded.boots.map((entry) => [entry.boot, entry])),
    journals: new JournalTable(journals),
    shards: new ShardTable(encoded.shardsPerType, shards, encoded.types).succeed(former?.shards),
    droppedEpoch: encoded.droppedEpoch,
    endedSenders: { ...encoded.endedSenders, digests: new Set(encoded.endedSenders.digests) },
    reports: [...encoded.reports],
    nextOrdinal: encoded.nextOrdinal,
    nextReport: encoded.nextReport,
    lostOrdinals: [...encoded.lostOrdinals],
    cutJournals: new Map(encoded.cutJournals),
    issued: new Map(
      encoded.issued.map(({ boot, lowWaterMark, results }) => [
        boot,
        { lowWaterMark, results: new Map(results) },
      ]),
    ),
  }
}
