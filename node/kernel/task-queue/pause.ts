// The pause of a restored mesh. Somebody restores last night's backup for staging. Its alarms are overdue, and would mail
// the customers a second time. So the registry of a restored mesh says `isPaused`, until the command `resume`.
//
// - [paused-mesh-begins-nothing] No alarm, workflow or job of the app begins, and no actor gets an object
//   only for one of them. No dead letter is retried unasked.
// - [pause-holds-stored-work] No send to the app's actors is delivered, and no half-done call is finished, if an object has found
//   it in its log. The original may have done that work since the backup. The sends of new calls go, but never overtake held ones.
// - [pause-splits-no-transaction] A prepared transaction is resolved, which runs no method.
// - [pause-forgets-nothing] An actor whose work has waited is due at once, also by the record with which it falls asleep.
//   So the resume only has to wake those that are overdue, whichever peer has them by then.

import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { checkHost } from '../../driver/rights.ts'
import { isReserved } from '../type/reserved.ts'
import { JOBS } from './failed-work.ts'

/** The mesh's own actors go on with their housekeeping, but the jobs are work of the app. */
export const isPausedFor = (registry: RegistryState | undefined, actor: ActorKey): boolean =>
  registry?.isPaused === true && (actor === JOBS || !isReserved(typeOfActor(actor)))

/** Ends the pause, and resolves when the registry has committed that. Rejects with ROLE_TOO_LOW or MESH_UNAVAILABLE. */
export async function resumeMesh(mesh: MeshHandle): Promise<void> {
  checkHost(mesh, 'resuming the mesh')
  const result = await mesh.command({ kind: 'resume' })
  if (!result.ok) throw new MeshError('MESH_UNAVAILABLE', `the mesh was not resumed: ${result.detail}`)
}
