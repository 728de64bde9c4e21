// Checks the continuous backup of a long run.

import type { ArchiveVerified } from '../../node/api/archive.ts'
import type { MeshNode } from '../../node/index.ts'
import { check } from './stage.ts'

/** Throws unless all of the archive can be restored, without a gap, and up to `since` at least. */
export function checkArchive({ problems }: ArchiveVerified, node: MeshNode, since: number): void {
  const { newest = 0, gaps, problem, lacks } = node.admin.status().archive ?? {}
  check('problems of the archive', [problems, problem ?? [], lacks ?? []].flat(), [])
  check('gaps of the archive', gaps, [])
  check('milliseconds that the archive lacks', Math.max(0, since - newest), 0)
}
