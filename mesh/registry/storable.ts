// What the registry may store. Its values come back in later commands, in messages and in files. One that a reader
// refuses there would stop the mesh for good, because the log keeps it through every restart.
//
// Q1 A command is appended only if a peer would accept it from the wire, with all that the head has filled in. That holds
//    for the head's own commands, too. Its issuer checks first, because a peer drops such a message without an answer.
// Q2 A command fits into a block, and a block into the store.

import type { Codec } from '../env.ts'
import type { ActorKey } from '../ids.ts'
import type { CommandResult, IssuedCommand } from './types.ts'

/** For the commands of one block together. The store takes 14 MiB. */
export const MAX_COMMAND_BYTES = 12 * 1024 * 1024

/** The size of a command in its block, or the answer that it gets instead of a place there. */
export function sizeOrRefusal(codec: Codec, issued: IssuedCommand): number | CommandResult {
  const refusal = (why: string): CommandResult => ({
    ok: false,
    why: 'not-storable',
    detail: `the registry cannot store that: ${why}`,
  })
  const why = codec.whyUnreadable(issued) // Q1
  if (why !== undefined) return refusal(why)
  const size = codec.encode(issued).byteLength
  return size <= MAX_COMMAND_BYTES ? size : refusal(`it has ${size} bytes, and may have ${MAX_COMMAND_BYTES}`) // Q2
}

/** As many of these homes as surely fit into a command, which is tens of thousands. The rest wait for the next (Q2). */
export function fittingHomes<Home extends string>(
  homes: ReadonlyMap<ActorKey, Home>,
): ReadonlyMap<ActorKey, Home> {
  let left = 0.9 * MAX_COMMAND_BYTES
  return new Map(
    homes.entries().filter(([shard, home]) => {
      left -= 3 * shard.length + home.length + 40 // UTF-8, and the other fields
      return left >= 0
    }),
  )
}
