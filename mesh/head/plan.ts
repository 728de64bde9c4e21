// Derives the candidates for replicas.ts and hosts.ts from the registry and the health verdicts. Only the head plans,
// and a plan counts only once it is committed.

import type { Env } from '../env.ts'
import {
  type ActorKey,
  type BootId,
  type LogKey,
  machineOf,
  type PeerId,
  peerOfBoot,
  type StoreId,
} from '../ids.ts'
import type { JournalClass, Replica } from '../log-types.ts'
import type { MembershipRole } from '../membership/membership.ts'
import type { PeerVerdict } from '../membership/verdict.ts'
import { namesOf } from '../peer-names.ts'
import {
  areSameReplicas,
  asReplica,
  canKeepNow,
  crowding,
  isAmong,
  withAbsent,
} from '../placement/candidates.ts'
import { chooseRegistryReplicas } from '../placement/registry-replicas.ts'
import {
  chooseReplicas,
  coldSegmentReplicas,
  goesOnAlone,
  type HostCandidate,
  mayKeep,
  type ReplicaCandidate,
  replicasNeedChange,
} from '../placement/replicas.ts'
import { whyNoOwner } from '../placement/why.ts'
import { majority, tolerance } from '../quorum.ts'
import { isGone, roleIn } from '../registry/access.ts'
import { sameClass } from '../registry/class.ts'
import { isBeforeErasure } from '../registry/erasure.ts'
import type { Follower } from '../registry/follower.ts'
import { journalsOf } from '../registry/recover.ts'
import { isBeforeRekeying } from '../registry/rekeying.ts'
import { addCount } from '../registry/segment-lists.ts'
import type { JournalEntry, PeerEntry, RegistryState, ShardEntry } from '../registry/types.ts'
import { hostedShardOf, OwnerPlan } from './owner-plan.ts'

/** Another process of the machine hosts, and will take its data directory over. */
const hasSuccessor = (state: RegistryState, machine: PeerId): boolean =>
  state.peers
    .values()
    .some(
      ({ peer, boot, canHost, leaving }) =>
        machineOf(peer) === machine && canHost && !leaving && !isGone(state, boot),
    )

/** A stopping peer stays a replica, unless the mesh has no quorum to protect (docs/adr/0047) and its whole machine stops. */
const givesUpCopies = (state: RegistryState, { peer, leaving, removed }: PeerEntry): boolean =>
  removed === true ||
  roleIn(state, peer) === 'call' ||
  (leaving && state.copies === 1 && !hasSuccessor(state, peer))

/** The machine on which `boot` runs. An attached process has no store and no links of its own, so its journals use these. */
function machineOfWriter({ peers }: RegistryState, boot: BootId): Replica | undefined {
  const writer = peers.get(peerOfBoot(boot))
  return writer?.boot === boot ? asReplica(peers.get(machineOf(writer.peer)) ?? writer) : undefined
}

/** All replicas are present but one, which is restarting, and they can do without it [cold-copies-await-restart]. */
function canAwaitRestart(
  replicas: readonly Replica[],
  candidates: readonly ReplicaCandidate[],
  restarting: readonly PeerId[],
): boolean {
  const staying = candidates.filter((each) => isAmong(each, replicas) && !each.leaving)
  const needed = Math.max(replicas.length - 1, majority(replicas.length))
  return staying.some(({ peer }) => restarting.includes(peer)) && staying.filter(canKeepNow).length >= needed
}

export class Plan {
  readonly #env: Env
  readonly #membership: MembershipRole
  readonly #follower: Follower

  constructor(env: Env, membership: MembershipRole, follower: Follower) {
    this.#env = env
    this.#membership = membership
    this.#follower = follower
  }

  /** A peer that has been away for less than `patienceMs` still counts as present, because it may be restarting. */
  #replicaCandidates(state: RegistryState, patienceMs: number): ReplicaCandidate[] {
    const kept = new Map<string, number>()
    for (const { replicas } of state.journals.recent())
      for (const { store } of replicas) addCount(kept, store, 1)
    for (const { first, all } of state.journals.coldGroups())
      for (const { store } of first.replicas) addCount(kept, store, all.size)
    return [...state.peers.values()].map((entry) => ({
      peer: entry.peer,
      store: entry.store,
      name: entry.name,
      labels: entry.labels,
      computer: this.#membership.get(entry.peer)?.description.computer,
      canKeep: entry.canKeep,
      onlyKeeps: roleIn(state, entry.peer) === 'keep',
      leaving: givesUpCopies(state, entry),
      ...this.#presence(entry, patienceMs),
      load: kept.get(entry.store) ?? 0,
    }))
  }

  /** `away`: the peer still counts as live, but gets no new replicas. */
  #presence(
    { peer, store, leaving }: PeerEntry,
    patienceMs: number,
  ): Pick<ReplicaCandidate, 'live' | 'away' | 'stopping'> {
    const verdict = this.#membership.verdict(peer)
    const isUp = verdict.peer !== 'down'
    // A bad link will do, because a slow copy is better than none. A link to another boot says nothing about this disk.
    const isConnected = isUp && (peer === this.#env.self || this.#env.connected.get(peer) === verdict.boot)
    const awayMs = isUp ? 0 : this.#env.now - verdict.since
    const mayReturn = verdict.cause !== 'left' && awayMs < patienceMs
    const live = (isConnected || mayReturn) && this.#hasStore(peer, store)
    const away = live && !isConnected
    return leaving ? { live: false, stopping: live && !away } : { live, away }
  }

  /**
   * Whether the peer still runs on that store. A torn copy does not count: it answers only after a head has admitted it,
   * so a term that waited for it would deadlock.
   */
  #hasStore(peer: PeerId, store: StoreId): boolean {
    if (peer === this.#env.self) return store === this.#env.store && this.#env.copied !== 'torn'
    const description = this.#membership.get(peer)?.description
    return description?.store === store && description.torn !== true
  }

  journalReplicas(
    state: RegistryState,
    boot: BootId,
    wanted: JournalClass,
    seed: string,
  ): readonly Replica[] {
    const host = machineOfWriter(state, boot)
    if (!host) return []
    const all = this.#replicaCandidates(state, 0)
    const choose = (candidates: readonly ReplicaCandidate[]): readonly Replica[] =>
      chooseReplicas({ candidates, spec: wanted, host, head: this.#env.self, seed })
    const reached = choose(this.#reachedBy(host.peer, all))
    // A minority may be out of the host's reach. Writes do not wait for them, and they get their copies once they have a link.
    const others = choose(all).filter(({ peer }) => !reached.some((replica) => replica.peer === peer))
    const spare = Math.max(0, Math.min(wanted.replicas - reached.length, reached.length - 1))
    const present = [...reached, ...others.slice(0, spare)]
    const allowed = all.filter((each) => mayKeep({ ...each, canKeep: true }, wanted))
    const replicas = withAbsent(present, allowed, state.replicas, Math.min(wanted.replicas, state.copies))
    return all.some((each) => (each.live || each.stopping) && isAmong(each, replicas)) ? replicas : []
  }

  /**
   * The replicas of a journal that `boot` opens. A stopping peer gives up its copies, unless it is the only one that may keep this
   * journal. Otherwise a write that has already reached that peer would wait, and with it the stop, until both time out.
   */
  replicasToOpen(state: RegistryState, boot: BootId, wanted: JournalClass): readonly Replica[] {
    const replicas = this.journalReplicas(state, boot, wanted, boot)
    if (replicas.length > 0 || state.copies > 1) return replicas
    const [only, ...others] = this.#replicaCandidates(state, 0).filter((each) => mayKeep(each, wanted))
    return only?.stopping && others.length === 0 ? [asReplica(only)] : []
  }

  /**
   * Leaves out replicas without a working link to the host, and marks those with a relayed one.
   * The host reaches itself, even if the head does not reach it.
   * If only one replica is left, all stay: it is better that writes wait than that they are on one disk only.
   */
  #reachedBy(
    host: PeerId,
    all: readonly ReplicaCandidate[],
    isLinked = (peer: PeerId): boolean => !this.#membership.reach().areApart(host, peer),
  ): readonly ReplicaCandidate[] {
    const reach = this.#membership.reach()
    const candidates = all.map((each) =>
      reach.relayBetween(host, each.peer) ? { ...each, relayed: true } : each,
    )
    if (!reach.isAnybodyApart) return candidates
    const isLive = ({ peer, live, store, stopping }: ReplicaCandidate): boolean =>
      peer === host ? !stopping && this.#hasStore(peer, store) : live && isLinked(peer)
    const reached = candidates.map((candidate) => ({ ...candidate, live: isLive(candidate) }))
    return reached.filter(({ live, canKeep }) => live && canKeep).length > 1 ? reached : candidates
  }

  /** Candidates for the registry. Unlike a journal, it uses a link that is reported as slow if the verdict allows that. */
  #usable(candidates: readonly ReplicaCandidate[]): readonly ReplicaCandidate[] {
    const { self } = this.#env
    const reach = this.#membership.reach()
    return this.#reachedBy(
      self,
      candidates,
      (peer) => !reach.areApart(self, peer) || this.#link(peer) === 'good',
    )
  }

  #link(peer: PeerId): PeerVerdict['link'] {
    return this.#membership.verdict(peer).link
  }

  /** For each journal: why it should continue in a new one, or false. */
  rolling(state: RegistryState, ofRegistry: readonly Replica[]): (journal: JournalEntry) => false | string {
    let candidates: ReplicaCandidate[] | undefined
    return (journal) => {
      candidates ??= this.#replicaCandidates(state, this.#env.settings.replicaLostAfterMs)
      return this.#needsRoll(state, journal, candidates, goesOnAlone(journal.replicas, ofRegistry))
    }
  }

  /** Each cold segment that needs other replicas, with its new replica set. */
  *rekeeping(
    state: RegistryState,
    ofRegistry: readonly Replica[],
    restarting: readonly PeerId[],
  ): Iterable<readonly [LogKey, readonly Replica[]]> {
    const groups = state.journals.coldGroups()
    if (groups.length === 0) return
    const candidates = this.#replicaCandidates(state, this.#env.settings.replicaLostAfterMs)
    const nextOf = ({
      key,
      class: spec,
      replicas,
      coldSegment,
    }: JournalEntry): readonly Replica[] | undefined => {
      if (coldSegment === undefined) return undefined
      const isSettled = areSameReplicas(replicas, coldSegment.wanted)
      if (isSettled && canAwaitRestart(replicas, candidates, restarting)) return undefined
      // A second replica that has not caught up stays in the set only while it is live.
      const alone = goesOnAlone(coldSegment.wanted, ofRegistry)
      const isOnlyCopy =
        alone !== undefined && coldSegment.whole.length === 1 && coldSegment.whole[0] === alone.store
      const chosen = coldSegmentReplicas(candidates, spec, isOnlyCopy ? [alone] : coldSegment.wanted, key)
      // A removed replica waits until all new ones are complete [copy-before-replica-swap], so skip absent ones.
      const isAwaited = candidates.some((each) => each.leaving && isAmong(each, replicas))
      const able = candidates.filter(({ live, store }) => live || coldSegment.whole.includes(store))
      const prompt = chosen.filter((each) => isAmong(each, able))
      const isEnough = prompt.length >= majority(Math.min(spec.replicas, state.copies))
      const next = isAwaited && isEnough ? prompt : chosen
      return areSameReplicas(next, coldSegment.wanted) ? undefined : next
    }
    for (const { all } of groups)
      for (const journal of all.values()) {
        const next = nextOf(journal)
        if (next === undefined) break // Its key decides which spare a journal gets, but not whether it needs one.
        yield [journal.key, next]
      }
  }

  /**
   * Ended journals that need other replicas, but that no host compacts, because their shards are unassigned. Marking them
   * cold gets them replicated again.
   */
  stranded(state: RegistryState): readonly LogKey[] {
    const unassigned = state.shards.unusual().filter(({ owner }) => owner === null)
    if (unassigned.length === 0) return []
    const candidates = this.#replicaCandidates(state, this.#env.settings.replicaLostAfterMs)
    return state.journals
      .recent()
      .flatMap(({ key, status, replicas, class: spec }) =>
        status.kind !== 'open' &&
        !areSameReplicas(coldSegmentReplicas(candidates, spec, replicas, key), replicas) &&
        unassigned.some(({ segments }) => segments.some(({ journal }) => journal === key))
          ? key
          : [],
      )
  }

  /** Whether this stopping peer must wait until another peer has replaced it as a replica. */
  awaitsSuccessor(state: RegistryState): boolean {
    const all = this.#replicaCandidates(state, 0)
    const own = all.find(({ peer }) => peer === this.#env.self)!
    const staying = all.filter(canKeepNow)
    return [{ replicas: state.replicas, class: {} }, ...state.journals.representatives()].some((log) => {
      if (!isAmong(own, log.replicas)) return false
      const able = staying.filter((each) => mayKeep(each, log.class))
      if (own.leaving) return able.length > 0
      const needed = majority(log.replicas.length)
      return staying.filter((each) => isAmong(each, log.replicas)).length < needed && able.length >= needed
    })
  }

  #needsRoll(
    state: RegistryState,
    journal: JournalEntry,
    all: readonly ReplicaCandidate[],
    alone: Replica | undefined,
  ): false | string {
    const host = machineOfWriter(state, journal.boot)
    if (!host) return false
    const candidates = this.#reachedBy(host.peer, all)
    const reason = replicasNeedChange({
      replicas: journal.replicas,
      alone,
      spec: journal.class,
      candidates,
      host,
      head: this.#env.self,
    })
    const hasToGo =
      (isBeforeErasure(state, journal) && 'an erasure has begun') ||
      (isBeforeRekeying(state, journal) && 'a placement key changes')
    if (reason === false && !hasToGo) return false
    // A set that survives fewer losses than the current one is no improvement, so wait until there is a replacement. A
    // replica that is leaving does not count as a copy any more, and waits for this.
    const next = this.journalReplicas(state, journal.boot, journal.class, journal.boot)
    const losses = (replicas: readonly Replica[]): number =>
      tolerance(
        replicas.length,
        candidates.filter((each) => each.live && !each.leaving && isAmong(each, replicas)).length,
      )
    // A journal gives up the extra replicas of a head rather than leave its majority in one zone [no-zone-has-majority].
    const spreads = crowding(next, all) < crowding(journal.replicas, all)
    const worse =
      losses(next) <
      Math.min(losses(journal.replicas), spreads ? tolerance(journal.class.replicas) : Infinity)
    const same = areSameReplicas(next, journal.replicas)
    if (hasToGo && next.length > 0 && !worse) return hasToGo
    return next.length === 0 || worse || same ? false : reason
  }

  /** The replicas of the next term. It prefers peers with good links whose stores are not in `avoid`. */
  registryReplicas(
    state: RegistryState,
    current: readonly Replica[],
    avoid: ReadonlySet<string> = new Set(),
  ): readonly Replica[] {
    const candidates = this.#usable(this.#replicaCandidates(state, 0)).map((candidate) =>
      avoid.has(candidate.store) || this.#link(candidate.peer) !== 'good'
        ? { ...candidate, live: false }
        : candidate,
    )
    return chooseRegistryReplicas({ ...this.#sizes(state), candidates, current, head: this.#env.self })
  }

  #sizes({ copies, journals }: RegistryState): { copies: number; most: number } {
    const asked = journals
      .representatives()
      .reduce((most, journal) => Math.max(most, journal.class.replicas), 3)
    return { copies, most: Math.max(asked, this.#env.settings.maxCopies) }
  }

  /** A replica that is away counts as present for a while, because it may return before a new copy is made. */
  registryNeedsChange(state: RegistryState, current: readonly Replica[]): boolean {
    const all = this.#replicaCandidates(state, this.#env.settings.replicaLostAfterMs)
    if (!this.#needsChange(state, this.#usable(all), current)) return false
    // A term with the same replicas would change nothing.
    return !areSameReplicas(this.registryReplicas(state, current), current)
  }

  /**
   * No other replicas would let the registry survive more losses. A peer without a link may have just ended, or may not
   * have met this one yet. The answer holds in both cases.
   */
  isRegistrySafe(state: RegistryState, current: readonly Replica[]): boolean {
    const linked = this.#replicaCandidates(state, 0)
    const admitted = linked.map((each) => ({ ...each, live: this.#mayBeRunning(state, each.peer) }))
    return [linked, admitted].every(
      (candidates) => !this.#needsChange(state, this.#usable(candidates), current),
    )
  }

  #mayBeRunning(state: RegistryState, peer: PeerId): boolean {
    const { boot, leaving } = state.peers.get(peer)!
    const verdict = this.#membership.verdict(peer)
    const isGone = verdict.peer === 'down' && verdict.boot === boot
    return state.boots.get(boot)?.status === 'live' && !isGone && !leaving
  }

  #needsChange(
    state: RegistryState,
    candidates: readonly ReplicaCandidate[],
    current: readonly Replica[],
  ): boolean {
    const next = chooseRegistryReplicas({ ...this.#sizes(state), candidates, current })
    return next.length > 0 && !areSameReplicas(next, current)
  }

  /**
   * Whether this peer has good links to a majority of the next term's replicas, or to all if their number grows.
   * Nothing commits until they have the snapshot, so a working head does not risk a term without that.
   */
  isTermPossible(state: RegistryState, current: readonly Replica[]): boolean {
    const next = this.registryReplicas(state, current)
    const needed = next.length > current.length ? next.length : majority(next.length)
    return next.filter(({ peer }) => this.#link(peer) === 'good').length >= needed
  }

  /** Whether this peer has working links to a majority of the next term's replicas [no-seal-over-bad-links]. */
  isWellLinked(state: RegistryState, current: readonly Replica[]): boolean {
    const next = this.registryReplicas(state, current)
    const linked = next.filter(({ peer }) => this.#link(peer) !== 'down')
    return next.length <= 1 || linked.length >= majority(next.length)
  }

  /**
   * The possible owners of shards, with the resources that are left. A batch of commands is decided before any of it is
   * applied, so each planned owner counts for the next command.
   */
  owners(state: RegistryState): OwnerPlan {
    const journals = new Map<BootId, readonly JournalEntry[]>()
    const journalsAt = (owner: BootId): readonly JournalEntry[] =>
      journals.get(owner) ?? journals.set(owner, journalsOf(state, owner)).get(owner)!
    return new OwnerPlan(
      state,
      () => this.#hostCandidates(state),
      (shard) => this.#holders(state, shard, shard.owner === null ? [] : journalsAt(shard.owner)),
    )
  }

  /** Why the shard has no owner, in words; empty if it has one, or is about to get one. */
  whyNoOwner(key: ActorKey): string {
    const { state } = this.#follower
    const shard = state?.shards.of(key)
    if (!state || shard?.owner !== null || shard.status.kind !== 'running') return ''
    return whyNoOwner(hostedShardOf(shard), this.#hostCandidates(state), namesOf(state.peers.values()))
  }

  /** Another peer that can run the shard and passes that test; undefined if there is none. */
  ownerWith(key: ActorKey, isAble: (host: HostCandidate) => boolean): PeerId | undefined {
    const { state } = this.#follower
    const shard = state?.shards.of(key)
    if (!state || !shard) return undefined
    const able = this.#hostCandidates(state).filter(isAble)
    if (able.length === 0) return undefined
    return new OwnerPlan(
      state,
      () => able,
      () => [],
    ).betterFor(shard)
  }

  #hostCandidates(state: RegistryState): HostCandidate[] {
    return [...state.peers.values()].map((entry) => ({
      boot: entry.boot,
      peer: entry.peer,
      labels: entry.labels,
      types: entry.types,
      ...(entry.capabilities && { capabilities: entry.capabilities }),
      ...(entry.resources ? { resources: entry.resources } : {}),
      canHost: entry.canHost,
      leaving: entry.leaving,
      live: this.#mayOwn(entry) && state.boots.get(entry.boot)?.status === 'live',
      hasWrongClock: this.#membership.hasWrongClock(entry.boot),
      shaky: this.#link(entry.peer) === 'degraded',
      head: entry.peer === this.#follower.head,
      occupancy: state.shards.at(entry.boot),
    }))
  }

  /** An owner needs a fast link to the head, which opens its journals. */
  #mayOwn(entry: PeerEntry): boolean {
    const { peer, link, boot } = this.#membership.verdict(entry.peer)
    if (boot !== entry.boot || peer !== 'good' || link === 'down') return false
    return !this.#membership.reach().areApart(this.#follower.head ?? this.#env.self, entry.peer)
  }

  /** Peers that keep the newest journal with the shard's state, and can load it without a transfer. */
  #holders(state: RegistryState, shard: ShardEntry, ofOwner: readonly JournalEntry[]): readonly PeerId[] {
    const own = ofOwner.findLast(({ class: of }) => sameClass(of, shard.options.class))
    const newest = shard.segments[0]
    const journal = own ?? (newest ? state.journals.get(newest.journal) : undefined)
    return journal ? journal.replicas.map(({ peer }) => peer) : []
  }
}
