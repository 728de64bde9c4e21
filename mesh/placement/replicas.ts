// Chooses the stores that keep a journal. Pure and deterministic: every peer gets the same answer for the same
// candidates. registry-replicas.ts does this for the registry, hosts.ts for the owners of shards.
//
// - [replica-choice-is-stable] A set that was just chosen needs no change (no flapping): chooseReplicas and
//   replicasNeedChange share `eligible`. Otherwise journals are rolled without end.
// - [one-replica-per-peer] No two replicas are of one peer: its death would count twice.
// - [prefer-direct-replicas] Replicas with a direct link to the host come before those with a relayed one, unless that
//   costs a zone. Otherwise every write waits for a relay.

import type { PeerId } from '../ids.ts'
import type { JournalClass, Replica } from '../log-types.ts'
import { majority, tolerance } from '../quorum.ts'
import {
  asReplica,
  byScore,
  canKeepNow,
  canSpread,
  crowding,
  hasLabels,
  majorityDomain,
  type ReplicaCandidate,
  takePreferring,
  ZONE,
  zoneOf,
} from './candidates.ts'

export type { ReplicaCandidate } from './candidates.ts'
export type { HostCandidate, HostedShard } from './fit.ts'
export { Places } from './hosts.ts'

export interface ReplicaRequest {
  readonly candidates: readonly ReplicaCandidate[]
  readonly spec: JournalClass
  /** The machine of the journal's writer. */
  readonly host: Replica | undefined
  readonly head: PeerId | undefined
}

const isSame = (candidate: ReplicaCandidate, replica: Replica): boolean =>
  candidate.peer === replica.peer && candidate.store === replica.store

/** Whether the journal's class allows the candidate as a replica. */
export const mayKeep = (
  candidate: Pick<ReplicaCandidate, 'peer' | 'name' | 'labels' | 'canKeep'>,
  spec: Pick<JournalClass, 'labels' | 'peers'>,
): boolean =>
  candidate.canKeep &&
  hasLabels(candidate.labels, spec.labels) &&
  (spec.peers === undefined || spec.peers.includes(candidate.peer) || spec.peers.includes(candidate.name))

/** Whether the candidate can become a replica of this journal now. */
const isEligible = (candidate: ReplicaCandidate, spec: JournalClass): boolean =>
  canKeepNow(candidate) && mayKeep(candidate, spec)

/** The peers that the class allows as replicas, present or not. */
const knownFor = (candidates: readonly ReplicaCandidate[], spec: JournalClass): readonly ReplicaCandidate[] =>
  candidates.filter((candidate) => !candidate.leaving && mayKeep(candidate, spec))

const peersIn = (candidates: readonly ReplicaCandidate[]): number =>
  new Set(candidates.map(({ peer }) => peer)).size

/** With this many replicas, a journal survives the loss of any two. */
const OUTLIVES_TWO = 5

/**
 * The number of replicas that the class asks for. The head's own journal gets more if possible, so that it survives the
 * loss of two peers instead of one. If the head dies, recovery waits for an election, and another peer that dies at the
 * same time must not take the majority of the journal.
 */
function wantedReplicas(
  { candidates, spec, host, head }: ReplicaRequest,
  able: readonly ReplicaCandidate[],
): number {
  const wanted = Math.max(1, Math.floor(spec.replicas) || 1)
  const isHeads = head !== undefined && host?.peer === head
  const wantsMore = isHeads && wanted >= 3 && peersIn(able) >= OUTLIVES_TWO
  return wantsMore && canSpread(able, OUTLIVES_TWO, knownFor(candidates, spec))
    ? Math.max(wanted, OUTLIVES_TWO)
    : wanted
}

/**
 * Up to `wantedReplicas` stores: the host's own first, if eligible (a record that need not travel is acknowledged sooner,
 * and the host counts through its replica like any other: [commit-by-majority]), then others by rendezvous hashing.
 *
 * The head comes last: with replicas {host, head, x}, host and head dying together would take the majority of the journal
 * at the very moment when a new head must recover it.
 *
 * With fewer candidates than wanted, all of them. The plan then adds absent ones, up to the mesh's number of copies.
 */
export function chooseReplicas(request: ReplicaRequest & { readonly seed: string }): Replica[] {
  const { candidates, spec, host, head, seed } = request
  const able = candidates.filter((candidate) => isEligible(candidate, spec))
  const wanted = wantedReplicas(request, able)
  const own = able
    .filter((candidate) => candidate.peer === host?.peer && candidate.store === host.store)
    .slice(0, 1)
  const others = byScore(
    seed,
    able.filter((candidate) => candidate.peer !== host?.peer),
  )
  return takePreferring(own, others.filter(beforeHead(able, head)), others, wanted).map(asReplica)
}

/**
 * Which of two replicas goes on if the other is lost: the one that keeps the registry alone, so that a second peer makes
 * a mesh no less available than one. In a larger mesh, writes rather wait than have a single copy.
 */
export function goesOnAlone(
  replicas: readonly Replica[],
  ofRegistry: readonly Replica[],
): Replica | undefined {
  if (replicas.length !== 2 || ofRegistry.length !== 1) return undefined
  return replicas.find(({ store }) => store === ofRegistry[0]!.store)
}

/** Tests whether a candidate ranks before the head. All others do, except by [prefer-direct-replicas]. */
function beforeHead(able: readonly ReplicaCandidate[], head: PeerId | undefined) {
  const direct = able.filter(({ relayed }) => !relayed)
  const isHeadDirect = direct.some(({ peer }) => peer === head)
  const addsZone = (zone: string | undefined): boolean =>
    zone !== undefined && !direct.some(({ labels }) => labels[ZONE] === zone)
  return ({ peer, relayed, labels }: ReplicaCandidate): boolean =>
    peer !== head && (!relayed || !isHeadDirect || addsZone(labels[ZONE]))
}

/** The directly linked replicas are no majority. */
const needRelay = (replicas: readonly Replica[], candidates: readonly ReplicaCandidate[]): boolean =>
  replicas.filter((replica) => candidates.some((each) => each.relayed && isSame(each, replica))).length >
  replicas.length - majority(replicas.length)

/**
 * A cold segment's next replica set: replaces leaving and lost replicas, and those by which a zone has the majority. A lost
 * one stays until it has a replacement.
 */
export function coldSegmentReplicas(
  candidates: readonly ReplicaCandidate[],
  spec: JournalClass,
  replicas: readonly Replica[],
  seed: string,
): readonly Replica[] {
  const staying = replicas.flatMap(
    (replica) => candidates.find((each) => isSame(each, replica) && !each.leaving) ?? [],
  )
  const fit = staying.filter((each) => each.live && mayKeep(each, spec))
  const spares = candidates.filter((each) => isEligible(each, spec) && !staying.includes(each))
  // The journal of a head has more replicas than its class asks for.
  const keepsExtra =
    fit.length > spec.replicas && canSpread([...fit, ...spares], fit.length, knownFor(candidates, spec))
  const chosen = takePreferring([], fit, byScore(seed, spares), keepsExtra ? fit.length : spec.replicas)
  if (chosen.length === 0) return replicas
  const others = staying.filter((each) => !fit.includes(each))
  return [...chosen, ...others.slice(0, Math.max(0, spec.replicas - chosen.length))].map(asReplica)
}

/**
 * Why a journal should continue in a new one with other replicas, or false. A replica that is only away is replaced by
 * another one, but never just dropped, because it may return with its copy. The exceptions: a smaller set of present
 * replicas, but none below the mesh's number of copies, can survive more losses than the rest of a large one, or
 * `alone` is left ({@link goesOnAlone}).
 */
export function replicasNeedChange(
  request: ReplicaRequest & { readonly replicas: readonly Replica[]; readonly alone?: Replica | undefined },
): false | string {
  const { candidates, spec, host, head, replicas, alone } = request
  const able = candidates.filter((candidate) => isEligible(candidate, spec))
  if (able.length === 0) return false
  const peers = new Set(replicas.map((replica) => replica.peer))
  // Whether the candidate can take a place. Another store of a replica's own peer can do so only if the old store is gone.
  const hostsForeignStore = (candidate: ReplicaCandidate): boolean =>
    candidate.peer === host?.peer && candidate.store !== host.store
  const spares = able.filter((candidate) => !peers.has(candidate.peer) && !hostsForeignStore(candidate))

  for (const replica of replicas) {
    const candidate = candidates.find((each) => isSame(each, replica))
    if (candidate === undefined) return `the store of replica ${replica.peer} is gone`
    if (candidate.leaving) return `replica ${replica.peer} is leaving`
    if (!candidate.live && spares.length > 0) return `replica ${replica.peer} is lost`
    if (!mayKeep(candidate, spec) && spares.length > 0)
      return `replica ${replica.peer} may not keep it any more`
  }
  const wanted = wantedReplicas(request, able)
  if (replicas.length < wanted && spares.length > 0) {
    return `${replicas.length} of ${wanted} replicas, and there are more peers now`
  }
  const present = replicas.filter((replica) =>
    candidates.some((candidate) => candidate.live && isSame(candidate, replica)),
  )
  const isLeftAlone = present.length === 1 && present[0] === alone
  if (
    isLeftAlone ||
    tolerance(Math.min(wanted, peersIn(able))) > Math.max(0, tolerance(replicas.length, present.length))
  )
    return `${present.length} of ${replicas.length} replicas are left`

  const crowded = crowding(replicas, candidates)
  const isEndangered = headEndangers(replicas, host, head) && spares.some(beforeHead(able, head))
  const isSlow = needRelay(replicas, candidates)
  if (crowded === 0 && !isEndangered && !isSlow) return false
  // These flaws are reasons only if a new choice lacks them [replica-choice-is-stable]. No seed makes a difference to that.
  const next = chooseReplicas({ ...request, seed: '' })
  const gain = crowded - crowding(next, candidates)
  if (gain < 0) return false // [no-zone-has-majority], [no-computer-has-majority]
  if (gain > 0 && next.length >= Math.min(replicas.length, wanted)) {
    const zone = majorityDomain(zoneOf, replicas, candidates)
    return `${zone === undefined ? 'one computer' : `zone ${zone}`} has the majority of the replicas`
  }
  if (isEndangered && !headEndangers(next, host, head))
    return `host and head ${head} together hold a majority of the replicas`
  if (isSlow && !needRelay(next, candidates))
    return 'every write waits for a relay, and there are replicas with direct links' // [prefer-direct-replicas]
  return false
}

/** If host and head die together, they take the majority. Another replica in the head's place would prevent that. */
function headEndangers(
  replicas: readonly Replica[],
  host: Replica | undefined,
  head: PeerId | undefined,
): boolean {
  if (head === undefined || head === host?.peer || !replicas.some((replica) => replica.peer === head))
    return false
  const others = replicas.filter((replica) => replica.peer !== head && replica.peer !== host?.peer).length
  return others < majority(replicas.length) && others + 1 >= majority(replicas.length)
}
