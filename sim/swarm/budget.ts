// Decides which disks may be lost. Without a majority of a log's keepers, guarantees G1 promises nothing. The
// registries alone do not show all keepers: they are chosen before others know of it, and a lost disk can still be
// chosen until the head has noticed the loss.

import { decode } from '../../checkpoint/records/codec.ts'
import type { LogKey, PeerId } from '../../mesh/ids.ts'
import type { Keeper, Pointer } from '../../mesh/log-types.ts'
import type { RegistryBlock } from '../../mesh/registry/blocks.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'

interface KeptSet {
  readonly key: LogKey
  readonly keepers: readonly Keeper[]
}

/** With this many peers to choose from, every new log survives the loss of one disk. */
const OUTLIVES_ONE = 3

/**
 * Sets of keepers that are on some disk, or on their way there, and may still be committed: journals opened in
 * blocks from `committed` on, and accepted successors.
 */
export function decidedSets({ peers }: SimMesh, { key: log }: Pointer, committed: number): KeptSet[] {
  const sets: KeptSet[] = []
  for (const { disk } of peers.values()) {
    const successor = disk.durableLog(log)?.accepted?.successor
    if (successor) sets.push(successor)
    const written = disk.writtenLogs.get(log)?.slice(committed) ?? []
    for (const { block } of [...written, ...disk.blocksInFlight(log)]) {
      const content = decode(block) as RegistryBlock
      if (content.kind !== 'commands') continue
      for (const { command } of content.commands)
        if (command.kind === 'open') sets.push({ key: command.journal, keepers: command.keepers })
    }
  }
  return sets
}

/**
 * Whether every log that begins before the head has noticed the loss of this peer's disk would survive that loss. Peers
 * that are leaving keep nothing new, so they do not count. But the head can choose one until its leave is committed.
 */
export function outlivesLossOf(id: PeerId, head: SimPeer, leaving: ReadonlySet<PeerId>): boolean {
  const entries = head.driver.registry?.peers
  const able = head.driver.members().filter(({ peer, liveness, connected }) => {
    const isHere = peer === head.id || (connected && (liveness === 'alive' || liveness === 'suspect'))
    return isHere && entries?.get(peer)?.leaving === false
  })
  const staying = able.filter(({ peer }) => !leaving.has(peer))
  return staying.length >= OUTLIVES_ONE || able.every(({ peer }) => peer !== id)
}

/** Whether a peer still believes in a lost disk, and could choose it as a keeper. */
export function believesInLostDisk({ peers, disks }: SimMesh): boolean {
  return [...peers.values()].some(({ id: self, driver }) =>
    driver
      .members()
      .some(
        ({ peer, connected, description: { store } }) =>
          peer !== self && connected && disks.get(peer)?.storeId !== store,
      ),
  )
}
