// The control routes of a holder, with the parts that only they need. A peer without `control` loads none of it.

import { spaceOf } from '../../checkpoint/store/room.ts'
import { exportOf } from '../modules/queries/feed/export.ts'
import { runningRows } from '../modules/release-check/rows.ts'
import { FileCopies } from '../ops/control/file-routes.ts'
import { controlRoutes } from '../ops/control/routes.ts'
import { copiesIn } from '../peer/directory/ownership.ts'
import { reserveFor } from '../peer/directory/reserve.ts'
import type { Node } from '../peer/node.ts'

/** `actorsFile` is where the peer's classes come from, if that is known. `reserveBytes`: the option `diskReserveBytes`. */
export function controlRoutesOf(
  peer: Node,
  actorsFile: string | undefined,
  reserveBytes: number | undefined,
): ReturnType<typeof controlRoutes> {
  const { dataDir, runtime } = peer
  const roomBytes = async (): Promise<number> => {
    const { freeBytes, diskBytes } = await spaceOf(dataDir)
    if (diskBytes === 0) return Number.POSITIVE_INFINITY // The file system tells no size.
    return freeBytes - (reserveBytes ?? reserveFor(diskBytes))
  }
  return controlRoutes(
    peer,
    actorsFile,
    (...backup) => runningRows(runtime.parts, dataDir, ...backup),
    (type, since) => exportOf(runtime.past.backups, type, since),
    (write, options) => runtime.past.backups.send(write, options),
    new FileCopies(copiesIn(dataDir), roomBytes),
  )
}
