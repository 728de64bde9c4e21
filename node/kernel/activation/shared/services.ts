// Everything that the actors of one boot share.

import type { OnChange } from '../../../../checkpoint/records/actor-log.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import type { SectionType } from '../../../../checkpoint/records/sections.ts'
import type { Slicing } from '../../../../checkpoint/records/slices.ts'
import type { ActorKey, CallerId } from '../../../../mesh/ids.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Parcels } from '../../../driver/parcels.ts'
import type { RuntimeLimits } from '../../../limits/runtime-limits.ts'
import type { Clock } from '../../../ports/ports.ts'
import type { RuntimeEvents } from '../../../ports/runtime-events.ts'
import type { TrailRoom } from '../../call/trail-room.ts'
import type { Waits } from '../../call/waits.ts'
import type { Context } from '../../execute/context.ts'
import type { OpenExecutor, ReserveWorker } from '../../execute/executor.ts'
import type { Shapes } from '../../execute/shapes.ts'
import type { HeavyStates } from '../../storage/read/heavy-states.ts'
import type { JournalReader } from '../../storage/read/journal-reader.ts'
import type { RestoredFrom } from '../../storage/read/restore.ts'
import type { JournalWriter } from '../../storage/write/journal-writer.ts'
import type { TaskQueueServices } from '../../task-queue/services.ts'
import type { Coordinator } from '../../transaction/coordinator.ts'
import type { RangeValidator } from '../../transaction/ranges.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import type { TypeInfo } from '../../type/type-info.ts'
import type { PoisonChecks } from '../poison/poison-checks.ts'
import type { Backlog } from './backlog.ts'
import type { DeletionStamps } from './deletion-stamps.ts'
import type { Drain } from './drain.ts'
import type { Elsewhere } from './elsewhere.ts'
import type { ChangeGuard } from './guards.ts'
import type { Observers } from './observers.ts'
import type { ShardReports } from './shard-reports.ts'
import type { ActorTurns } from './turns.ts'

export interface HostServices {
  readonly mesh: MeshHandle
  readonly journals: JournalWriter
  readonly reader: JournalReader
  readonly parcels: Parcels
  readonly limits: RuntimeLimits
  readonly slicing: Slicing
  /** Makes references in states and arguments usable. */
  readonly makeRef: MakeRef
  readonly clock: Clock
  /** Reports an error that no caller gets. */
  readonly warn: (about: Pick<ActorEntry, 'key'>, text: string, error?: unknown) => void
  /** Reports an uncaught error of the actor's code. */
  readonly strayed: (entry: ActorEntry, error: unknown) => void
  readonly context: (entry: ActorEntry, restored: boolean) => Context
  readonly openExecutor: OpenExecutor
  /** Undefined in a test mesh, which has no workers. */
  readonly reserveWorker: ReserveWorker | undefined
  /** Lets a test mesh see each change. */
  readonly onChange: OnChange | undefined
  /** Whether the caller has ended, so that its calls are refused for ever [ended-caller-is-final]. */
  readonly isGone: (caller: CallerId) => boolean
  /** Whether the caller is a process that this peer does not see running, although the registry still lists it as live. */
  readonly isMissing: (caller: CallerId) => boolean
  /** Whether a module has suspended the relaxed durability of the type. */
  readonly mustSync: (type: string) => boolean
  readonly taskQueue: TaskQueueServices
  readonly guardsOf: (info: TypeInfo) => readonly ChangeGuard[]
  readonly ranges: RangeValidator | undefined
  /** The record sections of all modules. */
  readonly sections: readonly SectionType[]
  readonly coordinator: Coordinator
  readonly shapes: Shapes
  readonly turns: ActorTurns
  /** The drains of the shards that are being handed over, by `tenureKey`. */
  readonly drains: Map<string, Drain>
  readonly backlog: Backlog
  readonly heavy: HeavyStates
  readonly trailRoom: TrailRoom
  /** The methods whose calls have had a checkpoint at this host (calls/rounds.ts). */
  readonly methodsWithRounds: Set<string>
  readonly reports: ShardReports
  readonly deletionStamps: DeletionStamps
  readonly poisonChecks: PoisonChecks
  readonly elsewhere: Elsewhere
  readonly observers: Observers
  /** Makes the `Waits` for one run of a method or hook of `actor`. */
  readonly waits: (actor: ActorKey) => Waits
  readonly events: RuntimeEvents
  readonly reportRecovered: (entry: ActorEntry, from: Pick<RestoredFrom, 'sequence' | 'segment'>) => void
}
