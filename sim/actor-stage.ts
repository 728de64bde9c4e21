// Shared helpers for tests of actors in simulated meshes.

import { afterEach } from 'vitest'
import { MeshError } from '../node/api/errors.ts'
import { ActorMesh } from './actor-mesh.ts'
import { Ledger, WideLedger } from './ledger.ts'

const made: ActorMesh[] = []
/** Makes a mesh that ends with its test. The test fails if anything else went wrong in the mesh. */
export async function meshOf(...init: Parameters<typeof ActorMesh.of>): Promise<ActorMesh> {
  const at = await ActorMesh.of(...init)
  made.push(at)
  return at
}
afterEach(() => {
  for (const at of made.splice(0)) at.end()
})

/** The result as JSON, or the code of the error. */
export const code = async (promise: Promise<unknown>): Promise<string> => {
  try {
    return JSON.stringify(await promise)
  } catch (error) {
    return error instanceof MeshError ? error.code : String(error)
  }
}

/** Reports whether a promise has settled so far. */
export function watch(promise: Promise<unknown>): { settled: boolean } {
  const seen = { settled: false }
  promise.then(
    () => {
      seen.settled = true
    },
    () => {
      seen.settled = true
    },
  )
  return seen
}

class Unsharded extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...Ledger.options, spread: 'peer' }
}

/**
 * The two kinds of ledgers, for tests of calls that wait for a state. Those of a member wait while its name is looked up,
 * the others in the mailbox.
 */
export const LEDGER_KINDS = [
  ['in a shard', [Ledger, WideLedger]],
  ['with an entry of its own', [Unsharded, WideLedger]],
] as const
