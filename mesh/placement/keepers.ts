// Chooses the stores that keep a journal. Pure and deterministic: every peer gets the same answer for the same
// candidates. registry-keepers.ts does this for the registry, hosts.ts for the homes of shards.
//
// P1 A set that was just chosen needs no change (no flapping): chooseKeepers and keepersNeedChange share `eligible`.
// P2 No two keepers are of one peer: its death would count twice.
// P5 Keepers with a direct link to the host come before those with a relayed one, unless that costs a zone.

import type { PeerId } from '../ids.ts'
import type { JournalClass, Keeper } from '../log-types.ts'
import { majority, tolerance } from '../quorum.ts'
import {
  asKeeper,
  byScore,
  canKeepNow,
  hasLabels,
  type KeeperCandidate,
  takeSpread,
  ZONE,
} from './candidates.ts'

export type { KeeperCandidate } from './candidates.ts'
export type { HostCandidate, HostedShard } from './fit.ts'
export { Places } from './hosts.ts'

export interface KeeperQuestion {
  readonly candidates: readonly KeeperCandidate[]
  readonly spec: JournalClass
  /** The journal's writer. */
  readonly host: Keeper | undefined
  readonly head: PeerId | undefined
}

const isSame = (candidate: KeeperCandidate, keeper: Keeper): boolean =>
  candidate.peer === keeper.peer && candidate.store === keeper.store

/** Whether the journal's class allows it. */
export const mayKeep = (
  candidate: Pick<KeeperCandidate, 'peer' | 'name' | 'labels' | 'canKeep'>,
  spec: Pick<JournalClass, 'labels' | 'peers'>,
): boolean =>
  candidate.canKeep &&
  hasLabels(candidate.labels, spec.labels) &&
  (spec.peers === undefined || spec.peers.includes(candidate.peer) || spec.peers.includes(candidate.name))

/** Whether it can become a keeper of this journal now. */
const isEligible = (candidate: KeeperCandidate, spec: JournalClass): boolean =>
  canKeepNow(candidate) && mayKeep(candidate, spec)

const peersIn = (candidates: readonly KeeperCandidate[]): number =>
  new Set(candidates.map(({ peer }) => peer)).size

/** With this many keepers, a journal survives the loss of any two. */
const OUTLIVES_TWO = 5

/**
 * The number of keepers that the class asks for. The head's own journal gets more if possible, so that it survives the
 * loss of two peers instead of one. If the head dies, nobody recovers its shards for a moment, and another peer that
 * dies at the same time must not take the majority of their journal.
 */
function wantedKeepers({ spec, host, head }: KeeperQuestion, able: number): number {
  const wanted = Math.max(1, Math.floor(spec.keepers) || 1)
  const isHeads = head !== undefined && host?.peer === head
  return isHeads && wanted >= 3 && able >= OUTLIVES_TWO ? Math.max(wanted, OUTLIVES_TWO) : wanted
}

/**
 * Up to `wantedKeepers` stores: the host's own first, where it may keep (a record that need not travel is acknowledged
 * sooner, and the host counts through its keeper like any other: guarantees R5), then others by rendezvous hashing.
 *
 * The head only when nobody else is left: with keepers {host, head, x}, host and head dying together would take the
 * majority of the journal at the very moment when a new head must recover it.
 *
 * With fewer candidates than wanted, all of them. The plan then adds absent ones, up to the mesh's number of copies.
 */
export function chooseKeepers(question: KeeperQuestion & { readonly seed: string }): Keeper[] {
  const { candidates, spec, host, head, seed } = question
  const able = candidates.filter((candidate) => isEligible(candidate, spec))
  const wanted = wantedKeepers(question, peersIn(able))
  const own = able
    .filter((candidate) => candidate.peer === host?.peer && candidate.store === host.store)
    .slice(0, 1)
  const others = byScore(
    seed,
    able.filter((candidate) => candidate.peer !== host?.peer),
  )
  const chosen = takeSpread(own, others.filter(beforeHead(able, head)), wanted)
  return takeSpread(chosen, others, wanted).map(asKeeper)
}

/**
 * Which of two keepers goes on if the other is lost: the one that keeps the registry alone, so that a second peer makes
 * a mesh no less available than one. In a larger mesh, writes rather wait than have a single copy.
 */
export function goesOnAlone(keepers: readonly Keeper[], ofRegistry: readonly Keeper[]): Keeper | undefined {
  if (keepers.length !== 2 || ofRegistry.length !== 1) return undefined
  return keepers.find(({ store }) => store === ofRegistry[0]!.store)
}

/** Tells who is a better keeper than the head: everybody else, except by P5. */
function beforeHead(able: readonly KeeperCandidate[], head: PeerId | undefined) {
  const direct = able.filter(({ relayed }) => !relayed)
  const isHeadDirect = direct.some(({ peer }) => peer === head)
  const addsZone = (zone: string | undefined): boolean =>
    zone !== undefined && !direct.some(({ labels }) => labels[ZONE] === zone)
  return ({ peer, relayed, labels }: KeeperCandidate): boolean =>
    peer !== head && (!relayed || !isHeadDirect || addsZone(labels[ZONE]))
}

/** Those with direct links are no majority. */
const needRelay = (keepers: readonly Keeper[], candidates: readonly KeeperCandidate[]): boolean =>
  keepers.filter((keeper) => candidates.some((each) => each.relayed && isSame(each, keeper))).length >
  keepers.length - majority(keepers.length)

/** Those that stay, and others in the place of those that leave or are lost. A lost one stays until it has a successor. */
export function archiveKeepers(
  candidates: readonly KeeperCandidate[],
  spec: JournalClass,
  keepers: readonly Keeper[],
  seed: string,
): readonly Keeper[] {
  const staying = keepers.flatMap(
    (keeper) => candidates.find((each) => isSame(each, keeper) && !each.leaving) ?? [],
  )
  const fit = staying.filter((each) => each.live && mayKeep(each, spec))
  const spares = candidates.filter((each) => isEligible(each, spec) && !staying.includes(each))
  const chosen = takeSpread(fit, byScore(seed, spares), spec.keepers)
  if (chosen.length === 0) return keepers
  const others = staying.filter((each) => !fit.includes(each))
  return [...chosen, ...others.slice(0, Math.max(0, spec.keepers - chosen.length))].map(asKeeper)
}

/**
 * Why a journal should continue in a new one with other keepers, or false. A keeper that is only away is replaced by
 * another one, but never just dropped, because it may return with its copy. The exceptions: a smaller set of present
 * keepers, but none below the mesh's number of copies, can survive more losses than the rest of a large one, or
 * `alone` is left ({@link goesOnAlone}).
 */
export function keepersNeedChange(
  question: KeeperQuestion & { readonly keepers: readonly Keeper[]; readonly alone?: Keeper | undefined },
): false | string {
  const { candidates, spec, host, head, keepers, alone } = question
  const able = candidates.filter((candidate) => isEligible(candidate, spec))
  if (able.length === 0) return false
  const peers = new Set(keepers.map((keeper) => keeper.peer))
  // Whether the candidate can take a place. Another store of a keeper's own peer can do so only if the old store is gone.
  const hostsForeignStore = (candidate: KeeperCandidate): boolean =>
    candidate.peer === host?.peer && candidate.store !== host.store
  const spares = able.filter((candidate) => !peers.has(candidate.peer) && !hostsForeignStore(candidate))

  for (const keeper of keepers) {
    const candidate = candidates.find((each) => isSame(each, keeper))
    if (candidate === undefined) return `the store of keeper ${keeper.peer} is gone`
    if (candidate.leaving) return `keeper ${keeper.peer} is leaving`
    if (!candidate.live && spares.length > 0) return `keeper ${keeper.peer} is lost`
    if (!mayKeep(candidate, spec) && spares.length > 0)
      return `keeper ${keeper.peer} may not keep it any more`
  }
  const wanted = wantedKeepers(question, peersIn(able))
  if (keepers.length < wanted && spares.length > 0) {
    return `${keepers.length} of ${wanted} keepers, and there are more peers now`
  }
  if (headEndangers(keepers, host, head) && spares.some(beforeHead(able, head))) {
    return `host and head ${head} together hold a majority of the keepers`
  }
  const present = keepers.filter((keeper) =>
    candidates.some((candidate) => candidate.live && isSame(candidate, keeper)),
  )
  const isLeftAlone = present.length === 1 && present[0] === alone
  if (
    isLeftAlone ||
    tolerance(Math.min(wanted, peersIn(able))) > Math.max(0, tolerance(keepers.length, present.length))
  )
    return `${present.length} of ${keepers.length} keepers are left`
  if (needRelay(keepers, candidates) && !needRelay(chooseKeepers({ ...question, seed: '' }), candidates))
    return 'every write waits for a relay, and there are keepers with direct links' // P5
  return false
}

/** If host and head die together, they take the majority. Another keeper in the head's place would prevent that. */
function headEndangers(
  keepers: readonly Keeper[],
  host: Keeper | undefined,
  head: PeerId | undefined,
): boolean {
  if (head === undefined || head === host?.peer || !keepers.some((keeper) => keeper.peer === head))
    return false
  const others = keepers.filter((keeper) => keeper.peer !== head && keeper.peer !== host?.peer).length
  return others < majority(keepers.length) && others + 1 >= majority(keepers.length)
}
