// Finds actors whose class no peer of the mesh has. Usually the class was renamed, and its actors seem to be gone.

import { type PeerId, typeOfActor } from '../../mesh/ids.ts'
import { livingIn } from '../../mesh/registry/shard-table.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import { commandLine } from '../api/command-line.ts'
import { isReserved } from '../kernel/type/reserved.ts'

/** A text about them, or undefined if there are none. `own`: the types of this peer. Peers that are away count as well. */
export function typesWithoutClass(
  { shards, peers }: Pick<RegistryState, 'shards' | 'peers'>,
  self: PeerId,
  own: readonly string[],
): string | undefined {
  const counts = new Map<string, number>()
  for (const [type, ofType] of Map.groupBy(shards.values(), ({ key }) => typeOfActor(key)))
    if (livingIn(ofType) > 0) counts.set(type, livingIn(ofType))
  const others = [...peers.values()].filter(({ peer }) => peer !== self).flatMap(({ types }) => types)
  const known = new Set([...own, ...others])
  const lost = [...counts].filter(([type]) => !known.has(type) && !isReserved(type))
  const [first] = lost
  if (first === undefined) return undefined
  const said = lost.map(([type, count]) => `${type} (${count})`).join(', ')
  const fresh = own.filter((type) => !counts.has(type) && !isReserved(type))
  const renamed =
    fresh.length === 0
      ? 'start a peer that has the class'
      : `if ${fresh.join(' or ')} is that class under a new name, give it the old one: createNode({ actors: { ${first[0]}: ${fresh[0]} } })`
  return `no peer has the class of some actors any more: ${said}. Their states are kept until a peer has it; ${renamed}. "${commandLine('mesh actors delete --all', [first[0]])}" or node.admin.actors.deleteAll discards them`
}
