// The events that the actor runtime reports to its node.

import type { ActorKey, LogKey } from '../../mesh/ids.ts'

export interface RuntimeEvents {
  /** An actor was recovered here, with the state from record `sequence` in `journal`. */
  readonly recovered?: (event: {
    readonly actor: ActorKey
    readonly epoch: number
    readonly sequence: number
    readonly journal: LogKey
  }) => void
  /** An actor was loaded here. */
  readonly started?: (event: {
    readonly incarnation: number
    readonly actor: ActorKey
    readonly epoch: number
    readonly restored: boolean
  }) => void
  /** The actor was passivated. */
  readonly passivated?: (event: { readonly actor: ActorKey; readonly epoch: number }) => void
  /** The actor has moved away, or was deleted. */
  readonly stopped?: (event: {
    readonly actor: ActorKey
    readonly epoch: number
    readonly reason: StopReason
  }) => void
  /** The actor's code has thrown an uncaught error. */
  readonly strayed?: (event: {
    readonly actor: ActorKey
    readonly epoch: number
    readonly error: unknown
  }) => void
  readonly sendFailed?: (event: SendFailed) => void
  readonly alarmFailed?: (event: AlarmFailed) => void
  readonly workflowFailed?: (event: Pick<AlarmFailed, 'actor' | 'id' | 'method' | 'error'>) => void
}

/** A one-way call that had no effect, or may not have had one. */
export interface SendFailed {
  /** The actor that sent it; undefined if the app did. */
  readonly from: ActorKey | undefined
  readonly type: string
  readonly name: string
  readonly method: string
  /** Counts from 1. */
  readonly attempt: number
  readonly willRetry: boolean
  readonly error: unknown
}

/** The method of an alarm threw. */
export interface AlarmFailed {
  readonly actor: ActorKey
  readonly id: string
  readonly method: string
  /** Counts from 1. */
  readonly attempt: number
  readonly willRetry: boolean
  readonly error: unknown
}

/** `moved`: to another peer. `stopped`: also if it was deleted. */
export type StopReason = 'moved' | 'stopped'

/** The part of a pino logger that is used. */
export interface RuntimeLogger {
  info(fields: object, text: string): void
  warn(fields: object, text: string): void
}

export const silent: RuntimeLogger = { info: () => {}, warn: () => {} }

/** Ends the warning about failed work, after "and". `anchor`: the `once` from which a retry goes on, if there is one. */
export function whatFollows({ willRetry }: { readonly willRetry: boolean }, anchor?: string): string {
  const next = willRetry ? 'will be retried' : 'becomes a dead letter (see "mesh dead-letters")'
  return anchor === undefined ? next : `${next}. ${goesOnFrom(anchor)}`
}

/** For a warning or a dead letter [retry-goes-on-after-once]. */
export const goesOnFrom = (anchor: string): string =>
  `A retry goes on from ${anchor}, and gets the same answers up to there`

export function reportSend(
  logger: RuntimeLogger,
  events: RuntimeEvents,
  event: SendFailed,
  follows = whatFollows(event),
): void {
  logger.warn(
    { ...event, err: event.error },
    `a send of ${event.method} to ${event.type}/${event.name} failed, and ${follows}`,
  )
  events.sendFailed?.(event)
}
