// The parts that a live actor needs.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { Executor } from '../../execute/executor.ts'
import type { JournalSide } from '../../storage/write/journal-writer.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import type { TypeInfo } from '../../type/type-info.ts'
import type { HostServices } from '../shared/services.ts'
import type { PendingCall } from './call.ts'
import type { PendingCalls } from './pending-calls.ts'

/** The parts that need neither an object nor a log. */
export type HostedActor = Pick<LiveActorInit, 'entry' | 'info' | 'services'>

/** The parts that need a log, but no object. */
export type ActorParts = Pick<LiveActorInit, 'entry' | 'info' | 'log' | 'journal' | 'services' | 'delegate'>

export interface LiveActorInit {
  readonly entry: ActorEntry
  readonly info: TypeInfo
  readonly executor: Executor
  readonly restored: boolean
  readonly log: ActorLog
  readonly journal: Pick<JournalSide, 'congested' | 'confirm' | 'confirmLately'>
  /** The activation's calls, which outlive this object. */
  readonly pending: PendingCalls
  readonly delegate: {
    /** An admin call has reached the front of the mailbox, and is queued again for the activation to carry out. */
    administer(call: PendingCall): void
    /** Stops the object, so that another actor gets its worker. The queued calls wait for the next object. */
    requeue(): void
    /** The newest record deletes the actor. */
    deleted(): void
    /** The log may have gained or lost a prepared transaction. */
    preparedChanged(): void
    /** Resolves when all participants have applied the commit that `record` decides. */
    delivered(record: number): Promise<void>
  }
  /** Replaces the object by a new one from the log, in the same executor. If that fails, the object counts as `lost`. */
  readonly renew: () => Promise<void>
  /** Reports that the object cannot be used any more. A new live actor replaces this one. */
  readonly lost: (cause: string) => void
  readonly services: HostServices
}
