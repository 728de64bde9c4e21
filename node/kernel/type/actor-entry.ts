// One incarnation of an actor, with the placement that its shard had when it was looked up.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'

export interface ActorEntry
  extends Pick<ShardEntry, 'epoch' | 'options' | 'segments' | 'recoveries' | 'restarts' | 'crashes'> {
  readonly key: ActorKey
  /** Rises whenever an actor is created again under the same name. */
  readonly incarnation: number
}

/** The incarnation of a name that has no actor. A stand-in, which answers reads for such a name, has it too. */
export const NO_INCARNATION = 0

export const isStandIn = ({ incarnation }: Pick<ActorEntry, 'incarnation'>): boolean =>
  incarnation === NO_INCARNATION

export const entryIn = (
  { epoch, options, segments, recoveries = 0, restarts, crashes = 0 }: ShardEntry,
  key: ActorKey,
  incarnation: number,
): ActorEntry => ({ key, incarnation, epoch, options, segments, recoveries, restarts, crashes })
