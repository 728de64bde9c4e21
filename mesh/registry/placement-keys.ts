// A *placement key* is the part of a name before a separator, such as the tenant in `acme:ada`. A type with a separator hashes
// only that part, so all its actors with one key are in one shard. The type is left out of the hash, so the key has the same
// shard number in every such type. The shards with one number are a *group*, which the head keeps on one host.
//
//     Team/acme          ─▶  Team shard 7    ┐
//     Member/acme:ada    ─▶  Member shard 7  ├ group 7
//     Member/acme:bob    ─▶  Member shard 7  ┘
//
// The key is a part of the name, and the registry has the separator, so a caller without the class, a backup and a command all
// find an actor's shard. A function of the name or the state could not be stored, and two releases would disagree on an owner.
// Each type keeps its own shards, because versions, replicas and migrations go by type: one shard for all types of a key could
// go only to a host that has every class, in a version that reads all states.
//
// - [group-moves-together] A move of one shard takes along the shards of its group at the same owner, if they can live at the
//   target. A shard without an owner follows its group (head/owner-plan.ts), and the balancer reunites a group that was split.
//   No promise depends on that: each shard has its own epoch and hand-over, and calls between the parts merely take a hop.

import { type ActorKey, isHashed, nameOfActor, numberOfShard, shardKey, typeOfActor } from '../ids.ts'
import type { Shards } from './types.ts'

/** A name without the separator is a key by itself. */
export function placementKeyOf(actor: ActorKey, separator: string): string {
  const name = nameOfActor(actor)
  const end = name.indexOf(separator)
  return end < 0 ? name : name.slice(0, end)
}

/** The number of the shard's group. Undefined if its type has no placement key. */
export const groupOf = ({ types }: Shards, shard: ActorKey): number | undefined =>
  isHashed(shard) && types.get(typeOfActor(shard))?.keySeparator !== undefined
    ? numberOfShard(shard)
    : undefined

/** The other shards of the shard's group, whether they are in use or not. */
export function companionsOf(shards: Shards, shard: ActorKey): readonly ActorKey[] {
  const group = groupOf(shards, shard)
  if (group === undefined) return []
  return [...shards.types].flatMap(([type, { keySeparator }]) =>
    keySeparator === undefined || type === typeOfActor(shard) ? [] : shardKey(type, group),
  )
}
