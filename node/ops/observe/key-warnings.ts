// Warnings about placement keys: one that is not in force yet, and one that is too busy for one host.

import { capabilityAt } from '../../../mesh/capabilities.ts'
import { liveHostsOf } from '../../../mesh/registry/migrations.ts'
import { hasOlderHost, KEYS_SINCE, wantedSeparator } from '../../../mesh/registry/rekeying.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import type { HotKey } from '../../kernel/host/hot-keys.ts'
import type { Warning } from './lasting-warnings.ts'

/** A key can be as long as a name. */
const MOST_CHARACTERS = 100

/** Every peer has these. */
export function pendingKeys(registry: RegistryState | undefined): readonly Warning[] {
  return [...(registry?.shards.types ?? [])].flatMap(([type, { keySeparator }]): Warning | [] => {
    const hosts = liveHostsOf(registry!, type)
    if (hosts.every((host) => capabilityAt(host, type)?.keySeparator === keySeparator)) return []
    return {
      key: `key ${type}`,
      code: 'KEY_PENDING',
      text: `the new placementKey of ${type} is not in force yet, so its actors work where they are. ${whyPending(registry!, type)}`,
      over: `the actors of ${type} are placed as their class says`,
    }
  })
}

function whyPending(registry: RegistryState, type: string): string {
  if (registry.version < KEYS_SINCE) return 'Start or remove the peers for which "mesh upgrade" waits'
  if (wantedSeparator(registry, type) === null) {
    const inForce = registry.shards.types.get(type)?.keySeparator
    const former = liveHostsOf(registry, type).find(
      (host) => capabilityAt(host, type)?.keySeparator === inForce,
    )
    return `Give all hosts the same class${former ? `: ${former.name} still has the former one` : ''}`
  }
  if (hasOlderHost(registry, type)) return 'Give all hosts the newest version of the class'
  if (registry.shards.types.get(type)?.downgradeTo !== undefined) return 'Its downgrade has to end first'
  return 'Their states are being copied, which needs all replicas. Then their calls pause for a moment'
}

export function ofHotKey(hot: HotKey | undefined): readonly Warning[] {
  if (hot === undefined) return []
  const key = JSON.stringify(hot.key.slice(0, MOST_CHARACTERS))
  return [
    {
      key: 'hot key',
      code: 'HOT_KEY',
      text: `the placement key ${key} has ${Math.round(100 * hot.share)}% of this peer's calls, about ${Math.round(hot.rate)} a second. Its actors all live here, so more peers cannot help. If it outgrows this peer, choose a finer placementKey, or take it from the busiest class`,
      over: "no placement key has most of this peer's calls",
    },
  ]
}
