// The common parts of all choices of replicas: which stores can be one, in which order, and spread over zones and computers.
//
// - [no-zone-has-majority] No zone keeps the majority of a log's replicas if the present peers allow another set. That
//   outranks each preference, also that for the current replicas. Otherwise the copies that were made while a zone was
//   away would stay where they are, and the loss of one zone would stop the log.
// - [no-computer-has-majority] The same holds for the peers that share a computer. Zones come first.

import { compareIds, type PeerId, type StoreId } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import { majority } from '../quorum.ts'
import { rendezvousScore } from './hash.ts'

export interface ReplicaCandidate {
  readonly peer: PeerId
  readonly store: StoreId
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  /** See `PeerDescription.computer`. */
  readonly computer?: string | undefined
  readonly canKeep: boolean
  /** Its role never lets it be head. */
  readonly onlyKeeps?: boolean
  /** Present, or expected back. A replica that is not live is replaced as soon as another peer can take its place. */
  readonly live: boolean
  /**
   * The peer counts as live only because it may be restarting. It keeps its logs, but gets no new ones, and cannot
   * replace another replica. So a set that was just chosen needs no change.
   */
  readonly away?: boolean
  /** Its link to the writer of the log passes through a relay. That is slower, and ends with the relay. */
  readonly relayed?: boolean
  /** The peer is about to stop, so it does not count as live. But it still answers. */
  readonly stopping?: boolean
  /** The peer stops being a replica, with or without a replacement. */
  readonly leaving: boolean
  /** Number of journals that it keeps. */
  readonly load: number
}

/** Copies are spread over the values of this label. A peer without it may be anywhere. */
export const ZONE = 'zone'

export const hasLabels = (
  labels: Readonly<Record<string, string>>,
  wanted: Readonly<Record<string, string>> | undefined,
): boolean =>
  Object.entries(wanted ?? {}).every(
    ([label, value]) => Object.hasOwn(labels, label) && labels[label] === value,
  )

/** Whether the candidate can become a replica of any log. */
export const canKeepNow = (candidate: ReplicaCandidate): boolean =>
  candidate.canKeep && candidate.live && candidate.away !== true && !candidate.leaving

export const asReplica = ({ peer, store }: Replica): Replica => ({ peer, store })

export const isAmong = ({ store }: Replica, replicas: readonly Replica[]): boolean =>
  replicas.some((replica) => replica.store === store)

export const areSameReplicas = (some: readonly Replica[], others: readonly Replica[]): boolean =>
  some.length === others.length && some.every((replica) => isAmong(replica, others))

/**
 * Fills a set up to `count` with peers that cannot take a copy now, so that its quorum stays the same. Those that still
 * answer come first, then the peers of `ofRegistry`. These keep their places even if they no longer offer to be replicas.
 */
export function withAbsent(
  chosen: readonly Replica[],
  candidates: readonly ReplicaCandidate[],
  ofRegistry: readonly Replica[],
  count: number,
): readonly Replica[] {
  const has = (replicas: readonly Replica[], { peer }: Replica) => replicas.some((each) => each.peer === peer)
  const rank = (each: ReplicaCandidate): number =>
    (each.live || each.stopping ? 0 : 2) + (has(ofRegistry, each) ? 0 : 1)
  const others = candidates
    .filter((each) => !each.leaving && !has(chosen, each) && (each.canKeep || has(ofRegistry, each)))
    .sort((a, b) => rank(a) - rank(b) || compareIds(a.store, b.store))
  return [...chosen, ...others.slice(0, Math.max(0, count - chosen.length))].map(asReplica)
}

/** Orders candidates for a key: those with direct links first, then the highest score, ties by store. */
export function byScore<T extends Pick<ReplicaCandidate, 'store' | 'load' | 'relayed'>>(
  key: string,
  candidates: readonly T[],
): T[] {
  // One journal more halves the chance. So the load evens out, and among equals the hash decides.
  const scored = candidates.map((candidate) => ({
    candidate,
    hops: candidate.relayed ? 2 : 1,
    score: rendezvousScore(key, candidate.store, 1 / (1 + Math.max(0, candidate.load))),
  }))
  scored.sort(
    (a, b) => a.hops - b.hops || b.score - a.score || compareIds(a.candidate.store, b.candidate.store),
  )
  return scored.map(({ candidate }) => candidate)
}

export type Placed = Pick<ReplicaCandidate, 'peer' | 'labels' | 'computer'>

/** Names the failure domain of a peer, if that is known. */
export type DomainOf = (peer: Placed) => string | undefined

export const zoneOf: DomainOf = ({ labels }) => labels[ZONE]
export const computerOf: DomainOf = ({ computer }) => computer

/** With fewer domains, one of them has the majority of any three replicas. */
export const hasThree = (domainOf: DomainOf, peers: readonly Placed[]): boolean =>
  new Set(peers.flatMap((peer) => domainOf(peer) ?? [])).size >= 3

const countIn = (domainOf: DomainOf, domain: string | undefined, peers: readonly Placed[]): number =>
  domain === undefined ? 0 : peers.filter((peer) => domainOf(peer) === domain).length

/** The domain that has the majority of `replicas`, as `known` describes them. A single replica cannot be spread, so it has none. */
export function majorityDomain(
  domainOf: DomainOf,
  replicas: readonly Pick<Replica, 'peer'>[],
  known: readonly Placed[],
): string | undefined {
  const peers = replicas.flatMap(({ peer }) => known.find((each) => each.peer === peer) ?? [])
  const least = Math.max(2, majority(replicas.length))
  return peers.map(domainOf).find((domain) => countIn(domainOf, domain, peers) >= least)
}

/** 0 for a set that is spread. A zone with the majority weighs more than a computer. */
export const crowding = (replicas: readonly Pick<Replica, 'peer'>[], known: readonly Placed[]): number =>
  (majorityDomain(zoneOf, replicas, known) === undefined ? 0 : 2) +
  (majorityDomain(computerOf, replicas, known) === undefined ? 0 : 1)

/**
 * Whether a log may have `count` replicas among `able`, although fewer would do [no-zone-has-majority]. With three peers in
 * one zone and one in each of two others, three replicas survive the loss of any zone, and five do not.
 */
export const canSpread = (able: readonly Placed[], count: number, known: readonly Placed[]): boolean =>
  [zoneOf, computerOf].every(
    (domainOf) =>
      !hasThree(domainOf, known) || majorityDomain(domainOf, takeSpread([], able, count), able) === undefined,
  )

/**
 * Adds candidates to `chosen` until there are `count`, each from the zone that has the fewest so far, then from such a
 * computer, and otherwise in the order of `preferred`. An unknown zone comes between unused and used ones. Never a second
 * store of one peer [one-replica-per-peer].
 */
export function takeSpread<T extends Placed>(
  chosen: readonly T[],
  preferred: readonly T[],
  count: number,
): T[] {
  const result = [...chosen]
  const inZone = (each: T): number =>
    zoneOf(each) === undefined ? 0.5 : countIn(zoneOf, zoneOf(each), result)
  const onComputer = (each: T): number => countIn(computerOf, each.computer, result)
  const compare = (a: T, b: T): number => inZone(a) - inZone(b) || onComputer(a) - onComputer(b)
  let left = preferred.filter(({ peer }) => !chosen.some((taken) => taken.peer === peer))
  while (result.length < count && left.length > 0) {
    const next = left.reduce((best, candidate) => (compare(candidate, best) < 0 ? candidate : best))
    result.push(next)
    left = left.filter((candidate) => candidate.peer !== next.peer)
  }
  return result
}

/** Like {@link takeSpread}, but uses up `first` before it takes any of `others`, unless that is more crowded. */
export function takePreferring<T extends Placed>(
  chosen: readonly T[],
  first: readonly T[],
  others: readonly T[],
  count: number,
): T[] {
  const preferred = takeSpread(takeSpread(chosen, first, count), others, count)
  const crowded = crowding(preferred, preferred)
  if (crowded === 0) return preferred
  const spread = takeSpread(chosen, [...first, ...others], count)
  return crowding(spread, spread) < crowded ? spread : preferred
}
