// An actor that deletes itself. The wish is a part of its call's record, so it shares the fate of the call's sends, and
// any later home finds it. The rest is an ordinary deletion.
//
//  X1 The registry hears of it only when that record is acknowledged. Otherwise a crash could leave a deleted cart
//     without the order that it has sent.
//  X2 No call writes after that record. Its change would be acknowledged, and then vanish.
//  X3 Answers wait until the registry has the deletion, so the caller's next call reaches a new actor.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { groupAt } from '../../../mesh/registry/shards.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports.ts'
import { sleep } from '../../timing.ts'

const AGAIN_MS = 250

interface Home {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly members: { detach(entry: ActorEntry, details: object): Promise<void> }
  readonly watches: { of(actor: ActorKey): { readonly catchingUp: Promise<void> | undefined } | undefined }
}

/** Resolves when the registry has the deletion. Rejects if the actor leaves this boot first. */
export async function orderDeletion(entry: ActorEntry, log: ActorLog, home: Home): Promise<void> {
  const { mesh, members, clock, watches } = home
  const { key: actor, incarnation } = entry
  const isEnding = (): boolean => groupAt(mesh.registry, entry)?.status.kind === 'stopping'
  for (const record = log.sequence; ; await sleep(clock, AGAIN_MS)) {
    await log.whenDurable(record) // X1
    await watches.of(actor)?.catchingUp // The last change may say who has won.
    if (isEnding()) return // Somebody else came first, and may want to keep the name.
    try {
      await members.detach(entry, {})
      await mesh.command({ kind: 'delete', actor, incarnation })
    } catch {
      continue // There is no head at present.
    }
    // It may have returned to its shard in between, where the command does not find it.
    if (isEnding()) return
  }
}
