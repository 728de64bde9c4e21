// The parts that a live actor needs.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { Executor } from '../execute/executor.ts'
import type { JournalSide } from '../storage/write/journal-writer.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { PendingCall, PendingCalls } from './pending-calls.ts'
import type { HostServices } from './services.ts'

/** The parts that answering needs, which works without an object. */
export type ActorParts = Pick<LiveActorInit, 'entry' | 'info' | 'log' | 'journal' | 'services' | 'delegate'>

export interface LiveActorInit {
  readonly entry: ActorEntry
  readonly info: TypeInfo
  readonly executor: Executor
  readonly restored: boolean
  readonly log: ActorLog
  readonly journal: Pick<JournalSide, 'congested' | 'confirm'>
  /** The activation's calls, which outlive this object. */
  readonly pending: PendingCalls
  readonly delegate: {
    /** An admin call has its turn, and is back in the mailbox. */
    administer(call: PendingCall): void
    /** The newest record ends the actor. */
    deleted(): void
    /** The log may have got a prepared entry, or lost it. */
    preparedChanged(): void
    /** Resolves when the participants have applied the decision in that record. */
    delivered(record: number): Promise<void>
  }
  /** Replaces the object, in the same executor, by a new one from the log. If that fails, it is lost. */
  readonly renew: () => Promise<void>
  /** Reports that the object cannot be used any more. A new live actor replaces this one. */
  readonly lost: (cause: string) => void
  readonly services: HostServices
}
