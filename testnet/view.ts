// The views of a testnet's peers, as values for conditions, and as text for the dump of a condition that was not met.

import { actorKey, machineOf, type PeerId } from '../mesh/ids.ts'
import { actorsIn } from '../mesh/registry/reports.ts'
import { shardNumberOf } from '../mesh/registry/shard-table.ts'
import type { GroupStatus } from '../node/api/status.ts'
import type { PeerSnapshot } from './ipc.ts'

/** One peer: its process, and what it knows when it answers. */
export interface PeerView {
  readonly number: number
  /** `running`, `frozen`, or why it stopped. */
  readonly process: string
  readonly peerId: string | undefined
  /** Undefined when it is not running or did not answer. */
  readonly seen: PeerSnapshot | undefined
}

/** What live progress shows of a peer. */
export interface PeerGlimpse {
  readonly name: string
  /** As in {@link PeerView}. */
  readonly process: string
  readonly actors: number
  readonly head: boolean
}
export const glimpse = ({ number, process, seen }: PeerView): PeerGlimpse => ({
  name: `peer-${number}`,
  process,
  actors: seen?.status.actorsHere ?? 0,
  head: seen?.status.isHead ?? false,
})

/** A peer that answered. */
export type AnsweringPeer = PeerView & { readonly seen: PeerSnapshot }
export const answering = (views: readonly PeerView[]): readonly AnsweringPeer[] =>
  views.filter((view): view is AnsweringPeer => view.seen !== undefined)

/** IDs of the peers that a snapshot considers alive. */
export const aliveIn = (seen: PeerSnapshot): readonly string[] =>
  seen.members.filter((member) => member.liveness === 'alive').map((member) => member.peerId)

/**
 * Every running peer answers, is admitted, sees exactly the running peers, and all name one head. A peer that the others
 * have replaced is not admitted, even if it has not heard of that yet.
 */
export function isSettled(views: readonly PeerView[]): boolean {
  const up = views.filter((view) => view.process === 'running')
  const heads = new Set(up.map((view) => view.seen?.status.head?.peerId))
  const ids = up.map((view) => view.peerId).sort()
  const losses = answering(up).flatMap(({ seen }) => seen.reports.filter(({ kind }) => kind !== 'rescue'))
  const replaced = new Set<string>(losses.map(({ boot }) => boot))
  return (
    up.length > 0 &&
    heads.size === 1 &&
    ids.includes([...heads][0]) &&
    answering(up).length === up.length &&
    answering(up).every(
      ({ seen }) =>
        seen.status.admitted &&
        !replaced.has(seen.status.boot) &&
        String([...aliveIn(seen)].sort()) === String(ids),
    )
  )
}

/** What one peer knows of members and actors. */
export type SeenMesh = Pick<PeerSnapshot, 'members' | 'groups'>

/** Where the actor lives, or would live. */
export function groupOf({ groups }: SeenMesh, type: string, name: string): GroupStatus | undefined {
  const alike = groups.filter((group) => group.type === type)
  return (
    alike.find((group) => group.name === name) ??
    alike.find(
      ({ shard, placementKey }) =>
        shard && shard.number === shardNumberOf(actorKey(type, name), shard.of, placementKey?.before),
    )
  )
}

/** The ID of the member on which the group runs, in whichever of its processes. */
export const machineOfHost = (group: GroupStatus | undefined): string | undefined =>
  group?.peer ? machineOf(group.peer.peerId as PeerId) : undefined

/** The number of the peer that a majority of the answering peers names, unless its process has ended. */
function majorityFor(
  views: readonly PeerView[],
  voteOf: (seen: PeerSnapshot) => string | undefined,
): number | undefined {
  const votes = answering(views).map(({ seen }) => voteOf(seen))
  return views
    .filter(({ process, peerId }) => peerId !== undefined && (process === 'running' || process === 'frozen'))
    .find(({ peerId }) => votes.filter((vote) => vote === peerId).length * 2 > votes.length)?.number
}

/** Undefined between two terms. That needs no fault: a head also hands over to a lower ID that has joined. */
export const headIn = (views: readonly PeerView[]): number | undefined =>
  majorityFor(views, ({ status }) => status.head?.peerId)

/** Undefined while the actor moves. */
export const hostIn = (views: readonly PeerView[], type: string, name: string): number | undefined =>
  majorityFor(views, (seen) => machineOfHost(groupOf(seen, type, name)))

/**
 * The shards that lack something, as one peer sees it: they should run but have no live host, or have fewer live copies
 * than they ask for and could have, or so few that no other copy may be lost.
 */
export function notWhole({ members, groups }: SeenMesh): readonly GroupStatus[] {
  const there = members.filter(({ liveness }) => liveness === 'alive')
  const alive = new Set(there.map(({ peerId }) => peerId))
  const able = there.filter(({ keep }) => keep).length
  const isKept = (group: GroupStatus): boolean => {
    const { replicas, replicasWanted } = group
    const present = copiesOf(group, members)
    const spare = present === replicas.length || present - 1 > replicas.length / 2
    return present >= Math.min(replicasWanted, able) && spare
  }
  return groups.filter(
    (group) =>
      group.count > 0 &&
      group.status !== 'stopped' &&
      !(
        (group.status === 'running' || group.unfit) &&
        alive.has(machineOfHost(group) ?? '') &&
        isKept(group)
      ),
  )
}
/** No copy of an actor or the registry is missing, behind or damaged, so the mesh can recover from the loss of another peer. */
export const isWhole = ({ status, ...seen }: Pick<PeerSnapshot, keyof SeenMesh | 'status'>): boolean =>
  status.registrySafe && status.unsoundCopies.length === 0 && notWhole(seen).length === 0

/** The running peers see each other, agree on a head, and have no copy to make. */
export const isWholeNow = (views: readonly PeerView[]): boolean =>
  isSettled(views) && answering(views).every(({ seen }) => isWhole(seen))

/** The lowest peer is the head already: otherwise it may be about to take over. */
export const isLedByLowest = (views: readonly PeerView[]): boolean =>
  isSettled(views) &&
  answering(views).every(({ seen }) => seen.status.head?.peerId === [...aliveIn(seen)].sort()[0])

/** No change of head is due, and no copy is missing. */
export const isAtRest = (views: readonly PeerView[]): boolean => isLedByLowest(views) && isWholeNow(views)

/** The number of the shard's live replicas. */
export const copiesOf = ({ replicas }: Pick<GroupStatus, 'replicas'>, members: SeenMesh['members']): number =>
  replicas.filter(({ peerId }) => members.some((each) => each.peerId === peerId && each.liveness === 'alive'))
    .length

/** A majority of the shard's replicas remains without these peers, so it can be recovered while they are away. */
export const recoversWithout = (group: GroupStatus, lost: readonly (string | undefined)[]): boolean =>
  group.replicas.filter(({ peerId }) => !lost.includes(peerId)).length * 2 > group.replicas.length

/**
 * If the head and any other peer are lost at the same moment, every actor comes back. That depends on who the
 * head is, so no change of head may be under way or due.
 */
export const survivesHeadAndOther = (views: readonly PeerView[]): boolean =>
  isAtRest(views) &&
  answering(views).every(({ seen }) => {
    const alive = aliveIn(seen)
    const head = seen.status.head?.peerId
    return (
      alive.length >= 5 &&
      seen.status.registryReplicas >= 5 &&
      alive.every((other) =>
        seen.groups.every((group) => group.count === 0 || recoversWithout(group, [head, other])),
      )
    )
  })

const end = (id: string | undefined): string => (id === undefined ? 'unknown' : id.slice(-6))

/** Some lines per peer: its process, its status, its members, where its registry has the actors. */
export function dumpView(view: PeerView): string {
  const title = `peer ${view.number} (${end(view.peerId)}): ${view.process}`
  if (view.seen === undefined) return view.process === 'running' ? `${title}, does not answer` : title
  const { status, members, groups, reports } = view.seen
  const owners = new Map<string, number>()
  for (const group of groups) {
    const owner = `${group.status}@${group.peer === null ? 'nobody' : end(group.peer.peerId)}`
    owners.set(owner, (owners.get(owner) ?? 0) + group.count)
  }
  return [
    title,
    `  head ${end(status.head?.peerId)} term ${status.term} admitted ${status.admitted} registry replicas ${status.registryReplicas} boot ${status.boot.slice(-8)}`,
    `  members ${members.map((member) => `${end(member.peerId)}:${member.liveness}${member.head ? '*' : ''}`).join(' ')}`,
    `  actors ${[...owners].map(([owner, n]) => `${owner}×${n}`).join(' ') || 'none'}`,
    ...reports.map(
      (report) =>
        `  report ${report.id}: boot ${end(report.boot.split('/')[0])}, ${report.cause}, ${actorsIn(report.shards) + report.more} actors`,
    ),
    ...status.warnings.map((warning) => `  warning: ${warning}`),
  ].join('\n')
}
