// Everything that the actors of one boot share.

import type { ActorLog, ActorLogOptions, OnChange, Slicing } from '../../../checkpoint/records/actor-log.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { RowMoves } from '../../../checkpoint/records/task-queue.ts'
import type { ActorKey, CallerId } from '../../../mesh/ids.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { RuntimeLimits } from '../../limits/runtime-limits.ts'
import type { IndexInfo } from '../../modules/queries/indexes.ts'
import type { HostedWatches } from '../../modules/watches/hosted-watches.ts'
import type { RecentCommits } from '../../modules/watches/recent-commits.ts'
import type { Clock } from '../../ports/ports.ts'
import type { RuntimeEvents } from '../../ports/runtime-events.ts'
import type { Waits } from '../call/waits.ts'
import type { Context } from '../execute/context.ts'
import type { OpenExecutor } from '../execute/executor.ts'
import type { Shapes } from '../execute/shapes.ts'
import type { Attempt } from '../messages/transaction-frames.ts'
import type { JournalReader } from '../storage/read/journal-reader.ts'
import type { RestoredFrom } from '../storage/read/restore.ts'
import type { JournalWriter } from '../storage/write/journal-writer.ts'
import type { TaskQueueServices } from '../task-queue/services.ts'
import type { Coordinator } from '../transaction/coordinator.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import type { Backlog } from './backlog.ts'
import type { Drain } from './drain.ts'
import type { Elsewhere } from './elsewhere.ts'
import type { Observers } from './observers.ts'
import type { PoisonChecks } from './poison-checks.ts'
import type { ShardReports } from './shard-reports.ts'
import type { ActorTurns } from './turns.ts'

/** The sortable keys that a change adds to a unique index. */
export interface AddedKeys {
  /** The function fails for the state before the change, or that state is unfit. */
  readonly isRepair: boolean
  readonly index: IndexInfo
  readonly keys: readonly string[]
}

export interface Claimant {
  readonly isWanted: () => boolean
  /** No caller could try again, so it waits until the index is ready. */
  readonly isPatient: boolean
  /** Called if only the shard's next owner can make the claim. The move must not wait for it. */
  readonly awaitMove?: () => void
  /** In a transaction or a restore: the names whose keys it changes, too. Their present keys are no obstacle. */
  readonly partners?: readonly string[] | undefined
  /** How long it waits for a rival, in milliseconds. Default: as long as it is wanted. */
  readonly rivalMs?: number
}

/** Call it when the change is in that log, or never will be. The claim lasts until all of the log so far is durable. */
export type EndClaim = (log: ActorLog | undefined) => void

/** What changes need of the indexes of their type (../query/). */
export interface Indexing {
  /** Resolves when no other actor has the keys, or can get them before the claim ends. */
  claim(actor: ActorKey, added: readonly AddedKeys[], claimant: Claimant): Promise<EndClaim>
  /** The moves between two states of the actor, or undefined if there are none. An undefined state: it does not exist. */
  moves(actor: ActorKey, before: object | undefined, after: object | undefined): RowMoves | undefined
  readonly ranges: MoveLogs
}

/** A change that an attempt has prepared. */
export interface PreparedBy {
  readonly attempt: Attempt
  /** Resolves with false if the outcome will not be known here. */
  readonly isAborted: Promise<boolean>
}

/** Tells the transactions that have read a range of the changes at this host (../../modules/queries/range-reads.ts). */
export interface MoveLogs {
  /** See {@link ActorLogOptions.observe}. `isConversion`: the change brings the state into the shape of another class. */
  observe(actor: ActorKey, log: ActorLog, isConversion?: boolean): (() => void) | undefined
  /** For moves that `observe` does not find: those of a prepared entry, and of a state that is replaced as a whole. */
  add(actor: ActorKey, moves: RowMoves, prepared?: PreparedBy): void
}

export interface HostServices {
  readonly mesh: MeshHandle
  readonly journals: JournalWriter
  readonly reader: JournalReader
  readonly limits: RuntimeLimits
  readonly slicing: Slicing
  /** Makes references in states and arguments usable. */
  readonly makeRef: MakeRef
  readonly clock: Clock
  /** Reports an error that no caller gets. */
  readonly warn: (about: Pick<ActorEntry, 'key'>, text: string, error: unknown) => void
  /** Reports an uncaught error of the actor's code. */
  readonly strayed: (entry: ActorEntry, error: unknown) => void
  readonly context: (entry: ActorEntry, restored: boolean) => Context
  readonly openExecutor: OpenExecutor
  /** For a test mesh. */
  readonly onChange: OnChange | undefined
  /** The committed registry refuses this caller's calls for ever. */
  readonly isGone: (caller: CallerId) => boolean
  readonly taskQueue: TaskQueueServices
  readonly indexing: Indexing
  readonly coordinator: Coordinator
  readonly shapes: Shapes
  readonly turns: ActorTurns
  /** By `tenureKey`, while a shard is being handed over. */
  readonly drains: Map<string, Drain>
  readonly backlog: Backlog
  readonly reports: ShardReports
  readonly poisonChecks: PoisonChecks
  readonly elsewhere: Elsewhere
  readonly observers: Observers
  readonly watches: HostedWatches
  readonly commits: RecentCommits
  /** For one run of a method or hook of that actor. */
  readonly waits: (actor: ActorKey) => Waits
  readonly events: RuntimeEvents
  readonly reportRecovered: (entry: ActorEntry, from: Pick<RestoredFrom, 'sequence' | 'segment'>) => void
}
