// Which release of actor-mesh each peer runs, and what keeps the mesh version from rising.

import { machineOf, type PeerId } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { peersNotKnowing, unmarkedPeers } from '../../../mesh/registry/finalization.ts'
import type { PeerEntry, RegistryState } from '../../../mesh/registry/types.ts'
import { featuresAbove, NEWEST_VERSION } from '../../../mesh/versions.ts'
import type { UpgradeObstacle, UpgradeStatus } from '../../api/upgrade.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { bootsOn, live } from '../../driver/presence.ts'
import { ownRelease } from '../../entries.ts'
import type { LibP2pNetwork } from '../../net/transport/index.ts'

export interface UpgradeParts {
  readonly driver: MeshHandle
  readonly network: Pick<LibP2pNetwork, 'connected'>
}

/** Undefined until this peer knows the registry. */
export function upgradeStatus(parts: UpgradeParts): UpgradeStatus | undefined {
  const { driver, network } = parts
  const { registry } = driver
  if (registry === undefined) return undefined
  const nameOf = knownNames(driver)
  const refOf = (peer: PeerId) => ({ peerId: peer, name: nameOf(peer) })
  const own = { peer: machineOf(driver.self), release: ownRelease() }
  const releases = [own, ...network.connected()]
    .map(({ peer, release }) => ({ peer: refOf(peer), release }))
    .sort((a, b) => a.peer.name.localeCompare(b.peer.name))
  const waitsFor = obstaclesOf(parts, registry)
    .map(({ peer, why }) => ({ peer: refOf(peer), why }))
    .sort((a, b) => a.peer.name.localeCompare(b.peer.name))
  const phase = phaseOf(registry, waitsFor)
  return {
    meshVersion: registry.version,
    newestVersion: NEWEST_VERSION,
    phase,
    releases,
    waitsFor,
    heldBack: featuresAbove(registry.version),
    text: TEXTS[phase](inWords(waitsFor)),
  }
}

function phaseOf(
  { version, nextVersion }: RegistryState,
  waitsFor: readonly unknown[],
): UpgradeStatus['phase'] {
  if (version < nextVersion) return 'finalizing'
  if (version === NEWEST_VERSION) return 'current'
  return waitsFor.length > 0 ? 'waiting' : 'ready'
}

function obstaclesOf(
  { driver, network }: UpgradeParts,
  registry: RegistryState,
): readonly { readonly peer: PeerId; readonly why: UpgradeObstacle['why'] }[] {
  if (registry.version === NEWEST_VERSION) return []
  const running = new Set(bootsOn(live(driver)))
  const linked = new Map(network.connected().map(({ peer, newestVersion }) => [peer, newestVersion]))
  const isFinalizing = registry.version < registry.nextVersion
  const pending = new Set(isFinalizing ? unmarkedPeers(registry) : peersNotKnowing(registry, NEWEST_VERSION))
  const isOlder = (peer: PeerId): boolean => (linked.get(peer) ?? NEWEST_VERSION) < NEWEST_VERSION
  const whyOf = (entry: PeerEntry): UpgradeObstacle['why'] | undefined => {
    if (isFinalizing && !pending.has(entry)) return undefined
    // The link comes first: a peer that has just gone back still has the entry of its newer release.
    if (isOlder(entry.peer)) return 'older'
    // An absent peer could not be marked, which would leave the mesh between two versions.
    if (!running.has(entry.boot)) return 'absent'
    return pending.has(entry) ? 'unconfirmed' : undefined
  }
  return [...registry.peers.values()].flatMap((entry) => {
    const why = whyOf(entry)
    return why === undefined ? [] : { peer: entry.peer, why }
  })
}

const REMEDIES: Readonly<Record<UpgradeObstacle['why'], string>> = {
  older: 'on an older release: install this one',
  absent: 'not running: start with this release, or run "mesh members remove"',
  unconfirmed:
    'not confirmed yet: if that lasts, check that it runs this release, and that the head is alive',
}

/** Such as `a, b (on an older release: install this one)`. */
function inWords(obstacles: readonly UpgradeObstacle[]): string {
  const groups = Map.groupBy(obstacles, ({ why }) => why)
  return [...groups]
    .map(([why, alike]) => `${alike.map(({ peer }) => peer.name).join(', ')} (${REMEDIES[why]})`)
    .join(', and for ')
}

const TEXTS: Readonly<Record<UpgradeStatus['phase'], (obstacles: string) => string>> = {
  current: () => 'there is nothing to finalize',
  waiting: (obstacles) => `finalizing waits for ${obstacles}`,
  ready: () =>
    `every peer knows version ${NEWEST_VERSION}. Once you no longer want to go back, run "mesh upgrade finalize"`,
  finalizing: (obstacles) => `finalizing has begun, and waits for ${obstacles}`,
}
