// Questions to the home of a shard, which alone knows all its members. It refuses them unless it has the shard in that
// epoch.

import { bytes, count, flag, nullable, object, oneOf, text } from '../../../checkpoint/shapes.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { question } from '../../driver/mesh-handle.ts'
import { actor, actorOptions, shardMember } from '../../registry-shapes.ts'
import type { Made } from './encryption.ts'

export interface Name {
  readonly actor: ActorKey
  readonly shardEpoch: number
}

export interface Claim extends Name, Made {
  /** A repeat with the same one gets the first answer. */
  readonly token: string
  /** Its first state comes with a call, for which it waits with an entry of its own. */
  readonly isCopy: boolean
}

export type Claimed = 'created' | 'name-taken' | 'wrong-key'

/** Null: there was no such actor at some moment after the question was asked. */
export const MEMBER = question(
  'member',
  object<Name>({ actor, shardEpoch: count }),
  nullable(shardMember),
  'call',
)

/** Creates the actor if the name is free. */
export const CLAIM = question(
  'claim',
  object<Claim>({
    actor,
    shardEpoch: count,
    options: actorOptions,
    init: bytes,
    token: text(),
    isCopy: flag,
  }),
  oneOf<Claimed>('created', 'name-taken', 'wrong-key'),
)
