// `restoreActors` resolves although a name had no actor. A test of one actor wants to hear of that.

import { MeshError } from '../../../../api/errors.ts'
import type { RestoreActorsOptions, RestoredActors } from '../../../../api/restoring.ts'

/** A node, or the `backups` of a runtime. */
interface Restorer {
  restoreActors(type: string, options: RestoreActorsOptions): Promise<RestoredActors>
}

/** Rejects with the code of the actor's failure, and with BAD_INPUT if there was no such actor then. */
export async function restoreOne(
  restorer: Restorer,
  type: string,
  name: string,
  from: Pick<RestoreActorsOptions, 'record' | 'source'>,
): Promise<void> {
  const { changed, broughtBack, unchanged } = await restorer.restoreActors(type, { name, ...from })
  if (changed.count + broughtBack.count + unchanged.count === 0)
    throw new MeshError('BAD_INPUT', `there was no actor ${type}/${name}`)
}
