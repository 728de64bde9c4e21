// Keeps the shards of a type that changes its placement key at their owners until all of them are drained, on every host.
//
// - [paused-shards-leave-together] No shard of a paused type gets a next owner. So if one left early, a running call of another
//   could not reach it any more, and would have to be interrupted. A drained shard still serves such calls [needed-calls-pass].

import { type BootId, typeOfActor } from '../../../mesh/ids.ts'
import { shardsOfType } from '../../../mesh/registry/migrations.ts'
import { isPausedForKey } from '../../../mesh/registry/rekeying.ts'
import type { ShardEntry, ShardEpoch } from '../../../mesh/registry/types.ts'
import { type MeshHandle, registryOf } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports/ports.ts'
import { Batches } from '../../scheduling/command-batches.ts'

/** How long a shard of a paused type waits for running calls. All callers of the type wait meanwhile [key-pause-is-bounded]. */
export const KEY_PATIENCE_MS = 5000

const isDrained = ({ owner, status }: ShardEntry): boolean =>
  owner === null || (status.kind === 'moving' && status.isDrained === true)

export class KeyBarrier {
  readonly #mesh: MeshHandle
  readonly #reports: Batches<null, ShardEpoch>
  /** The shards whose report is under way. */
  readonly #reporting = new Set<ShardEntry['key']>()

  constructor({ mesh, clock, boot }: Readonly<{ mesh: MeshHandle; clock: Clock; boot: BootId }>) {
    this.#mesh = mesh
    this.#reports = new Batches(
      clock,
      async (_, shards) => void (await mesh.command({ kind: 'drained', boot, shards })),
    )
  }

  /** Tells the other hosts that the shard is drained, if they wait for that. Returns whether it may leave. Ask again if not. */
  arrive({ key, epoch }: ShardEntry): boolean {
    const registry = registryOf(this.#mesh)
    const shard = registry.shards.get(key)
    if (shard?.epoch !== epoch || !isPausedForKey(registry, key)) return true
    if (isDrained(shard)) return shardsOfType(registry, typeOfActor(key)).every(isDrained)
    if (this.#reporting.has(key)) return false
    this.#reporting.add(key)
    const ended = (): void => void this.#reporting.delete(key)
    this.#reports.add(null, { shard: key, epoch }).then(ended, ended)
    return false
  }

  stop(): void {
    this.#reports.stop()
  }
}
