// What the callers of an actor hear while its state waits for room in its host's memory (../../storage/read/heavy-states.ts).

import type { ActorKey } from '../../../../mesh/ids.ts'
import { MeshError } from '../../../api/errors.ts'
import { refusal } from '../../messages/frames.ts'
import { FULL_MEMORY } from '../../storage/read/heavy-states.ts'
import type { PendingCalls } from '../calls/pending-calls.ts'
import { isSend } from '../shared/callers.ts'

const WHY = `its state waits to be loaded, because ${FULL_MEMORY}`

/** Gives the reason to all queued calls, and refuses them if the host `isStuck`. Sends and the mesh's own work wait on. */
export function tellOfFullMemory(pending: PendingCalls, actor: ActorKey, isStuck: boolean): void {
  pending.report(WHY)
  for (const call of [...pending.waiting]) {
    const { id, system } = call.frame
    if (call.source !== 'caller' || !pending.mayRun(call) || !isStuck || system || isSend(id)) continue
    const message = `${actor} cannot be called now: ${WHY}. Call again after a pause. If it keeps happening, use fewer large actors at one time, or add hosts or memory`
    pending.refuse(id, refusal(new MeshError('OVERLOADED', message)))
  }
}
