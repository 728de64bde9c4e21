// `admin.upgrade.finalize`: begins the rise of the mesh version (mesh/registry/finalization.ts), and waits for its end.

import { NEWEST_VERSION } from '../../mesh/versions.ts'
import { MeshError } from '../api/errors.ts'
import type { FinalizeOutcome, UpgradeStatus } from '../api/upgrade.ts'
import type { MeshDriver } from '../driver/driver.ts'
import { checkAdmin, commit } from '../net/trust/commands.ts'
import { until } from '../ports/real-world.ts'
import { type UpgradeParts, upgradeStatus } from './observe/upgrade-status.ts'

/** After its start or a change of the head, a peer tells the registry of its release well within this time. */
const CONFIRMATION_MS = 3000
/** Each peer has to sync one small file. */
const MARKING_MS = 30_000

export async function finalizeUpgrade(
  parts: UpgradeParts & { readonly driver: MeshDriver },
): Promise<FinalizeOutcome> {
  const { driver } = parts
  await driver.catchUp()
  const status = (): UpgradeStatus => upgradeStatus(parts)!
  if (status().phase === 'current') return { meshVersion: NEWEST_VERSION, isRaised: false }
  await checkAdmin(driver, 'finalizing an upgrade')
  const mayClear = (): boolean => status().waitsFor.some(({ why }) => why !== 'older')
  // After an upgrade with a stop, the rise to an earlier version may still be under way.
  const hasBegun = (): boolean => driver.registry!.nextVersion === NEWEST_VERSION
  await until(() => hasBegun() || !mayClear(), CONFIRMATION_MS)
  if (status().phase === 'ready') await commit(driver, { kind: 'noop', finalize: NEWEST_VERSION })
  // The registry ignores the command if a peer has restarted meanwhile [noop-always-succeeds].
  if (!hasBegun()) throw notBegun(status())
  await until(() => status().phase === 'current' || driver.isStopped, MARKING_MS)
  if (status().phase === 'current') return { meshVersion: NEWEST_VERSION, isRaised: true }
  throw new MeshError('MESH_UNAVAILABLE', `${status().text}. It then ends by itself`, { executed: 'unknown' })
}

function notBegun({ phase, waitsFor, text }: UpgradeStatus): MeshError {
  const code = waitsFor.some(({ why }) => why === 'older') ? 'INCOMPATIBLE_VERSION' : 'MESH_UNAVAILABLE'
  const why = phase === 'ready' ? 'a peer has just restarted. Try again' : text
  return new MeshError(code, `nothing was changed, because ${why}`, { executed: 'no' })
}
