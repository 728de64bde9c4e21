// The control routes of a holder, with the parts that only they need. A peer without `control` loads none of it.

import { exportOf } from '../modules/queries/feed/export.ts'
import { runningRows } from '../modules/release-check/rows.ts'
import { controlRoutes } from '../ops/control/routes.ts'
import type { Node } from '../peer/node.ts'

/** `actorsFile` is where the peer's classes come from, if that is known. */
export const controlRoutesOf = (
  peer: Node,
  actorsFile: string | undefined,
): ReturnType<typeof controlRoutes> =>
  controlRoutes(
    peer,
    actorsFile,
    (...backup) => runningRows(peer.runtime.parts, ...backup),
    (type, since) => exportOf(peer.runtime.past.backups, type, since),
  )
