// Whether a test mesh has done all that it can after a fault.

import { live } from '../../node/driver/presence.ts'
import { actorStatus } from '../../node/ops/observe/node-status.ts'
import { placedIn } from '../../node/ops/observe/placed-actor.ts'
import { copiesOf } from '../view.ts'
import type { PeerNode } from './peer-node.ts'

type RunningPeer = Pick<PeerNode, 'peer' | 'runtime' | 'admin'>

/** Whether each peer of this partition sees exactly the partition as its mesh, and nothing is left to move or replicate. */
export function isRecovered(side: readonly RunningPeer[]): boolean {
  const drivers = side.map(({ peer }) => peer.driver)
  const head = drivers.find(({ isHead }) => isHead)
  if (head === undefined || head.recoveries().size > 0) return false
  const boots = String(drivers.map(({ boot }) => boot).sort())
  const areAll = (some: readonly { readonly boot: string }[]): boolean =>
    String(some.map(({ boot }) => boot).sort()) === boots
  const agrees = drivers.every(
    (driver) =>
      driver.head() === head.self &&
      areAll(live(driver)) &&
      areAll([...(driver.registry?.boots.values() ?? [])].filter(({ status }) => status === 'live')),
  )
  // A test mesh asks this every 20 ms of a start or a recovery, so the costly checks come last.
  return agrees && drivers.every(({ registrySafe }) => registrySafe) && side.every(hasPlacedAll)
}

/** Actors that wait are left out: they have no owner that fits them, or do not start, and time does not change that. */
function hasPlacedAll(node: RunningPeer): boolean {
  const members = node.admin.members.list()
  const able = members.filter(({ keep, liveness }) => keep && liveness === 'alive').length
  const { driver } = node.peer
  return [...(driver.registry?.shards.values() ?? [])].every((shard) => {
    const actor = actorStatus(placedIn(shard, shard.key), driver, node.runtime)
    if (actor.status === 'running') return copiesOf(actor, members) >= Math.min(actor.replicasWanted, able)
    return actor.status !== 'moving'
  })
}
