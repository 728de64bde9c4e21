// Explains to people why a shard has no owner: each demand [owner-meets-constraints] that no peer fulfils, with the
// peers that come closest. Every peer can do this from its own copy of the registry and its own view.

import { versionAt } from '../capabilities.ts'
import type { PeerId } from '../ids.ts'
import { amountOf, fromThousandths, thousandths } from '../resources.ts'
import { hasLabels } from './candidates.ts'
import { type HostCandidate, type HostedShard, hasRoom, isOpen } from './fit.ts'

/** Peers named in one sentence: enough to see where to look, few enough to read. */
const MAX_NAMED = 3

const list = (items: readonly string[]): string => {
  const more = items.length - MAX_NAMED
  return [...items.slice(0, MAX_NAMED), ...(more > 0 ? [`${more} more alike`] : [])].join(', ')
}

/** Empty if some peer can run it, so that it will get an owner soon. */
export function whyNoOwner(
  shard: HostedShard,
  candidates: readonly HostCandidate[],
  nameOf: (peer: PeerId) => string,
): string {
  const { type, version = 0 } = shard
  const running = candidates.filter((candidate) => isOpen(candidate) && candidate.types.includes(type))
  if (running.length === 0) return `no connected peer can run ${type}`
  const able = running.filter((candidate) => versionAt(candidate, type) >= version)
  if (able.length === 0) {
    const newest = Math.max(...running.map((candidate) => versionAt(candidate, type)))
    return `its state has version ${version} of ${type}, but the connected peers have version ${newest}. Start a peer with the newer class, or see docs/operating/upgrades.md for the way back`
  }
  const labelled = able.filter(({ labels }) => hasLabels(labels, shard.labels))
  const pinned = shard.placement?.owner === 'head'
  const allowed = labelled.filter(({ head }) => head || !pinned)
  if (allowed.some((candidate) => hasRoom(shard, candidate.resources, candidate.occupancy))) return ''
  const reasons = [
    // If no peer has the labels, the shortages of all peers with the class are listed.
    ...shortages(shard, allowed.length > 0 ? allowed : able, nameOf),
    ...(labelled.length === 0 ? missingLabels(shard, able) : []),
    ...(labelled.length > 0 && allowed.length === 0
      ? ['it may run only on the head, and the head cannot run it']
      : []),
  ]
  return reasons.join('; ')
}

function missingLabels({ labels }: HostedShard, able: readonly HostCandidate[]): string[] {
  const asked = Object.entries(labels)
  const text = (pairs: typeof asked): string => pairs.map(([label, value]) => `${label}=${value}`).join(', ')
  const unknown = asked.filter(
    (pair) => !able.some((each) => hasLabels(each.labels, Object.fromEntries([pair]))),
  )
  return unknown.length > 0
    ? [`needs a peer with ${text(unknown)}, and there is none`]
    : [`needs a peer with ${text(asked)}, and none has all of them`]
}

function shortages(
  { placement }: HostedShard,
  able: readonly HostCandidate[],
  nameOf: (peer: PeerId) => string,
): string[] {
  const reasons: string[] = []
  for (const [resource, needed] of Object.entries(placement?.resources ?? {})) {
    const used: string[] = []
    const none: string[] = []
    for (const { peer, resources, occupancy } of able) {
      const offered = amountOf(resources, resource)
      const left = Math.max(0, thousandths(offered) - occupancy.used(resource))
      if (offered === 0) none.push(`${nameOf(peer)} offers none`)
      else if (left < thousandths(needed))
        used.push(`${nameOf(peer)} has ${fromThousandths(left)} of ${offered} left`)
    }
    const short = [...used, ...none]
    if (short.length > 0) reasons.push(`needs ${resource}=${needed}: ${list(short)}`)
  }
  return reasons
}
