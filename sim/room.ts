// Finds a state that no committed registry may have: a boot whose actors use more than its peer offers
// [registry-checks-placement]. This code is meant to be obvious, so it adds up everything each time.

import type { BootId } from '../mesh/ids.ts'
import type { PeerEntry, RegistryState, ShardEntry } from '../mesh/registry/types.ts'

export function overcommitted({ shards, peers }: RegistryState): string[] {
  const peerAt = new Map<BootId | null, PeerEntry>(Array.from(peers.values(), (peer) => [peer.boot, peer]))
  const wrong: string[] = []
  for (const [owner, there] of neighbours(shards.values())) {
    const sums: Record<string, number> = {}
    for (const { options } of there)
      for (const [name, amount] of Object.entries(options.placement?.resources ?? {}))
        sums[name] = (sums[name] ?? 0) + amount
    const peer = peerAt.get(owner)
    // The registry no longer has the resources that a replaced boot offered.
    if (peer)
      for (const [name, sum] of Object.entries(sums))
        if (sum > (peer.resources?.[name] ?? 0) + 1e-9)
          wrong.push(
            `[registry-checks-placement] ${owner} offers ${name}=${peer.resources?.[name] ?? 0} and its actors use ${sum}`,
          )
  }
  return wrong
}

/** Shards that are not vacant, by owner, for owners with at least one shard that needs resources. */
function neighbours(shards: Iterable<ShardEntry>): Map<BootId, ShardEntry[]> {
  const owners = new Map<BootId, ShardEntry[]>()
  for (const shard of shards) {
    const { owner, vacancy } = shard
    if (owner === null || vacancy !== undefined) continue // [vacant-shard-holds-nothing]
    const there = owners.get(owner)
    if (there) there.push(shard)
    else owners.set(owner, [shard])
  }
  for (const [owner, there] of owners)
    if (!there.some(({ options: { placement } }) => placement?.resources)) owners.delete(owner)
  return owners
}
