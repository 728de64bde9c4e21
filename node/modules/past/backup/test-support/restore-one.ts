// `restoreActors` resolves although a name had no actor. A test of one actor wants to hear of that.

import { MeshError } from '../../../../api/errors.ts'
import type { MeshNode } from '../../../../api/node.ts'
import type { RestoreActorsOptions, RestoredActors } from '../../../../api/restoring.ts'

/** A node, or the `backups` of a runtime. */
type Restorer =
  | Pick<MeshNode, 'admin'>
  | { restoreActors(type: string, options: RestoreActorsOptions): Promise<RestoredActors> }

/** Rejects with the code of the actor's failure, and with BAD_INPUT if there was no such actor then. */
export async function restoreOne(
  restorer: Restorer,
  type: string,
  name: string,
  from: Pick<RestoreActorsOptions, 'record' | 'source' | 'force'>,
): Promise<void> {
  const options = { name, ...from }
  const { changed, broughtBack, unchanged } = await ('admin' in restorer
    ? restorer.admin.actors.restore(type, options)
    : restorer.restoreActors(type, options))
  if (changed.count + broughtBack.count + unchanged.count === 0)
    throw new MeshError('BAD_INPUT', `there was no actor ${type}/${name}`)
}
