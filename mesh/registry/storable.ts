// What the registry may store. Its values come back in later commands, in messages and in files. One that a reader
// refuses there would stop the mesh for good, because the log keeps it through every restart.
//
// - [append-only-valid-commands] A command is appended only if a peer would accept it from the wire, with all that the
//   head has filled in. That holds for the head's own commands, too. Its issuer checks first, because a peer drops such
//   a message without an answer.
// - [command-fits-block] A command fits into a block, and a block into the store. Otherwise the store refuses the
//   block, which stops one head after the other.

import type { Codec } from '../env.ts'
import type { ActorKey } from '../ids.ts'
import type { CommandResult, IssuedCommand } from './types.ts'

/** For the commands of one block together. The store takes 14 MiB. */
export const MAX_COMMAND_BYTES = 12 * 1024 * 1024

/** The encoded size of a command, or its refusal. */
export function sizeOrRefusal(codec: Codec, issued: IssuedCommand): number | CommandResult {
  const refusal = (why: string): CommandResult => ({
    ok: false,
    why: 'not-storable',
    detail: `the registry cannot store that: ${why}`,
  })
  const why = codec.whyUnreadable(issued) // [append-only-valid-commands]
  if (why !== undefined) return refusal(why)
  const size = codec.encode(issued).byteLength
  return size <= MAX_COMMAND_BYTES ? size : refusal(`it has ${size} bytes, and may have ${MAX_COMMAND_BYTES}`) // [command-fits-block]
}

/**
 * As many of these owners as surely fit into a command, which is tens of thousands. The rest wait for the next
 * [command-fits-block].
 */
export function fittingOwners<Owner extends string>(
  owners: ReadonlyMap<ActorKey, Owner>,
): ReadonlyMap<ActorKey, Owner> {
  let left = 0.9 * MAX_COMMAND_BYTES
  return new Map(
    owners.entries().filter(([shard, owner]) => {
      left -= 3 * shard.length + owner.length + 40 // UTF-8, and the other fields
      return left >= 0
    }),
  )
}
