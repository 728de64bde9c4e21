// Asks whether an actor exists. Only the owner of its shard knows, so any peer that does not own the shard in `epoch` refuses.

import { absence, type Tags } from '../../../checkpoint/records/records.ts'
import { count, flag, nullable, object, optional } from '../../../checkpoint/shapes.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { singleActor } from '../../driver/registry-shapes.ts'

export interface ShardMemberRequest {
  readonly actor: ActorKey
  readonly epoch: number
}

export interface ShardMember extends Pick<Tags, 'absence' | 'endedAt' | 'isHalted'> {
  readonly incarnation: number
}

/** What the name's newest record said at some moment after the request was made. Null if the name had no record. */
export const MEMBER = requestType(
  'member',
  object<ShardMemberRequest>({ actor: singleActor, epoch: count }),
  nullable(
    object<ShardMember>({
      incarnation: count,
      absence: optional(absence),
      endedAt: optional(count),
      isHalted: optional(flag),
    }),
  ),
)
