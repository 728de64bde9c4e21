// The messages with which hosts find actors that wait for each other [no-false-deadlock], [confirm-cycle-twice],
// [one-deadlock-victim].

import type { CallId } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey, BootId } from '../../../mesh/ids.ts'

/** An unanswered call, as its caller knows it. */
export interface Awaited {
  readonly actor: ActorKey
  /** The boot to which it was sent. */
  readonly at: BootId
  readonly id: CallId
  /** Token of the latest attempt. */
  readonly token: string
}

/** An unanswered call, and the run that waits for it. */
export interface Edge extends Awaited {
  readonly from: ActorKey
  readonly by: string
}

/** The run for which a call waits at its host: its own run, or one that has to end first. */
export interface AwaitedRun extends Edge {
  readonly run: string
  /** The call has not begun… */
  readonly isQueued: boolean
  /** …because its actor is not ready yet. */
  readonly isStart: boolean
  /** The call belongs to a transaction, which can free its locks and try again. */
  readonly isTransaction: boolean
}

export interface ProbeFrame {
  readonly kind: 'probe'
  readonly token: string
  readonly todo: readonly Edge[]
  readonly seen: readonly AwaitedRun[]
  /** Where the second walk begins. The second walk also carries what the first one found [confirm-cycle-twice]. */
  readonly start: readonly Edge[]
  readonly found: string
}

/** Refuses a call that waits for that run [one-deadlock-victim]. */
export interface RefuseFrame {
  readonly kind: 'refuse'
  readonly token: string
  readonly actor: ActorKey
  readonly id: CallId
  readonly run: string
  /** The actors that wait for each other. */
  readonly cycle: readonly ActorKey[]
  /** All calls belong to one attempt at a transaction, so the next attempt would get stuck in the same way. */
  readonly isOwn?: true | undefined
}

/** The limit of a probe, which must fit into a frame. In a larger crowd, waiting calls simply run out of time. */
export const MAX_LINKS = 1000
