// The lines about the releases of actor-mesh, for `mesh status` and `mesh upgrade`.

import type { UpgradeStatus } from '../../node/api/upgrade.ts'

type Fact = readonly [name: string, value: string]

export function upgradeFacts({
  meshVersion,
  phase,
  releases,
  heldBack,
  text,
}: UpgradeStatus): readonly Fact[] {
  const groups = [...Map.groupBy(releases, ({ release }) => release)]
  const where = groups.map(
    ([release, peers]) => `${release} on ${peers.map(({ peer }) => peer.name).join(', ')}`,
  )
  const lines: Fact[] = [
    ['actor-mesh', groups.length === 1 ? groups[0]![0] : where.join('; ')],
    ['version', `${meshVersion}${phase === 'current' ? '' : `; ${text}`}`],
  ]
  return heldBack.length > 0 ? [...lines, ['held back', heldBack.join('; ')]] : lines
}
