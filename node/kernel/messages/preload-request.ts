// Tells a host which actors it will probably get in a moment (host/successors.ts).

import { count, flag, list, object, text } from '../../../checkpoint/shapes.ts'
import type { ActorKey, LogKey } from '../../../mesh/ids.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { singleActor } from '../../driver/registry-shapes.ts'

export const MOST_PRELOADED_PER_SHARD = 8

export interface ComingShard {
  readonly shard: ActorKey
  /** The open journal of the shard's owner, and how many of its blocks are acknowledged. */
  readonly journal: LogKey
  readonly length: number
  readonly actors: readonly ActorKey[]
}

/** Answered when the host is ready for the shards. */
export const PRELOAD = requestType(
  'preload',
  list(
    object<ComingShard>({
      shard: text(),
      journal: text(),
      length: count,
      actors: list(singleActor, MOST_PRELOADED_PER_SHARD),
    }),
  ),
  flag,
)
