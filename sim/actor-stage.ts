// Shared helpers for tests of actors in simulated meshes.

import { afterEach } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { Notice } from '../mesh/registry/types.ts'
import { CodedError } from '../node/api/errors.ts'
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
    return error instanceof CodedError ? error.code : String(error)
  }
}

/** What the registry of the head, or of the given peer, shows about a ledger. */
export const noticeOf = (at: ActorMesh, name: string, peer?: PeerId): Notice | undefined =>
  at.entry(name, peer)?.notices?.find(({ actor }) => actor === at.key(name))

/** Sets the wall clocks of the running peers forward by more than a tombstone lasts. */
export async function expireTombstones(at: ActorMesh): Promise<void> {
  for (const { clock } of at.live) clock.jump(26 * 3600_000)
  await at.mesh.clock.run(20_000) // A new setting counts only after a while.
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

class Dedicated extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...Ledger.options, resources: {} }
}

/** Ledgers with each layout of shards. */
export const LEDGER_KINDS = [
  ['in a hashed shard', [Ledger, WideLedger]],
  ['in a dedicated shard', [Dedicated, WideLedger]],
] as const
