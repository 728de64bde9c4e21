// The public types of the consumers that an app declares (docs/guide/consumers.md).

import type { ActorContext } from './actor.ts'
import type { RetryOptions } from './actor-options.ts'
import type { Change } from './indexes.ts'
import type { Services } from './services.ts'
import type { PeerRef } from './status.ts'

/** The state of an actor after a change, or `undefined` after its deletion. */
export type ConsumedChange<State = unknown> = Omit<Change<State>, 'cursor'>

/** For one call of `handle` or `reset`. */
export interface ConsumerContext extends Pick<ActorContext, 'actor'> {
  /** Reading it throws BAD_STATE_CHANGE if the app has none. */
  readonly services: Services
  /** Aborted when the mesh no longer waits for this call: after `timeoutMs`, or when this peer closes or was replaced. */
  readonly signal: AbortSignal
  /**
   * A safe integer that is higher than in every earlier call of this consumer, on any host. A call that the mesh has given up
   * may still be running. It does no harm if the outside system refuses writes with a lower token than one that it has seen.
   */
  readonly fencingToken: number
}

/** Follows the change feed of a type, at one host of the mesh at a time. */
export interface Consumer<Type extends string = string, State = unknown> {
  /** The name of a type in `actors`. */
  readonly actor: Type
  /**
   * Gets one or more changes, each name once. When it has returned, they count as done. Any of them may come again, but never
   * after a newer state of its actor. If it throws, it gets them again in smaller batches.
   */
  handle(changes: readonly ConsumedChange<State>[], context: ConsumerContext): unknown
  /** Discards all that `handle` has made. It runs before the first change, and whenever the consumer must begin anew. */
  reset(context: ConsumerContext): unknown
  /** A whole number. With another one than before, the consumer begins anew. Default 0. */
  readonly version?: number
  /** The most changes in one call, from 1 to 10,000. A batch also ends at about 4 MiB of states. Default 500. */
  readonly batchSize?: number
  /** After this many milliseconds, a call counts as having thrown. Default 30,000. */
  readonly timeoutMs?: number
  /** For a change on which `handle` throws when it gets no other. The defaults are those of sends, with pauses of at most 64 s. */
  readonly retry?: RetryOptions
}

export interface ConsumerStatus {
  readonly name: string
  readonly type: string
  /** The host that runs it, or is about to. Null if all that declare it are away. */
  readonly peer: PeerRef | null
  /**
   * - `waiting`: it does not run at present.
   * - `copying`: it has not had all states yet.
   * - `following`: it gets the changes as they come.
   * - `failing`: its last call has thrown, or some changes wait for another attempt.
   */
  readonly phase: 'waiting' | 'copying' | 'following' | 'failing'
  /** For how many milliseconds it has been behind the feed. 0 if it has handled all; null if its host does not answer. */
  readonly lagMs: number | null
  /** About how much of the logs it has read, from 0 to 1. */
  readonly progress: number
  /** Why it is waiting or failing; otherwise empty. */
  readonly why: string
}
