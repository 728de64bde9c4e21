// The head's background work. All of it follows from the committed registry and the view, so a new head finds
// everything that it needs. It recovers lost boots, gives owners to shards without one, moves shards to better ones,
// keeps journals and the registry on enough replicas, retires unneeded journals, forgets peers that stay away, and
// passes the head to a stable peer with a lower ID.

import {
  type ActorKey,
  type BootId,
  compareIds,
  isAttached,
  type LogKey,
  type PeerId,
  peerOfBoot,
} from '../ids.ts'
import type { Force, LogMessage } from '../messages.ts'
import type { MeshParts } from '../parts.ts'
import { isExpelled } from '../registry/access.ts'
import { isNeeded } from '../registry/apply.ts'
import { dueErasure, isCompacted, starterOf } from '../registry/erasure.ts'
import { isMisplaced, needsOwner } from '../registry/owners.ts'
import {
  journalsLeftBy,
  journalsToEnd,
  needsRecovery,
  type RecoveryScope,
  shardsRecoveredBy,
} from '../registry/recover.ts'
import { freshShard } from '../registry/shards.ts'
import { fittingOwners } from '../registry/storable.ts'
import type { BootEntry, Command, RegistryState } from '../registry/types.ts'
import { Absentees } from './absentees.ts'
import { Balancer, hasToFollow } from './balancer.ts'
import type { Candidate } from './candidate.ts'
import { CutOffHosts } from './cut-off.ts'
import { mayLead } from './election.ts'
import type { Head } from './head.ts'
import { KeyChanges } from './key-changes.ts'
import { lossRefusal } from './loss.ts'
import type { OwnerPlan } from './owner-plan.ts'
import { Recovery, type WaitingRecovery } from './recovery.ts'
import { RollOut } from './roll-out.ts'

export interface ReconcilerParts extends MeshParts {
  readonly head: Head
  readonly candidate: Candidate
}

/** A registry log is compacted when at least half of it is history. */
const REGISTRY_GROWTH = 2

const CUT_OFF = 'its peer has no working link to most of its replicas'
const STARTED_AGAIN = 'its peer started again'
const DEAD = 'its peer is dead'
const LEFT = 'its peer left'
const EXPELLED = 'its peer was expelled'
const LOSS_ACCEPTED = 'the loss of its missing replicas was accepted'

export class Reconciler {
  readonly #parts: ReconcilerParts
  readonly #recoveries = new Map<BootId, Recovery>()
  /** Since when this peer waits for each boot. The wait continues if the same head begins a new term. */
  readonly #waitingSince = new Map<BootId, number>()
  /** Names of the running commands, so that no two do the same thing. */
  readonly #busy = new Set<string>()
  readonly #balancer: Balancer
  readonly #cutOff: CutOffHosts
  readonly #absentees: Absentees
  readonly #rollOut: RollOut
  readonly #keyChanges: KeyChanges
  readonly #askedToRoll = new Map<LogKey, number>()
  /**
   * Journals that a replica has sealed. If a recovery is called off, such a journal is rolled. Otherwise an idle host
   * would be fenced by its next call, however much later.
   */
  readonly #sealed = new Set<LogKey>()
  /** When each peer was last offered leadership, and how often in vain, for exponential back-off. */
  readonly #offers = new Map<PeerId, { at: number; count: number }>()
  /** For each reader, until when it needs journals that are otherwise unneeded. */
  readonly #readers = new Map<string, number>()
  /** Since when this peer has worked as head without a break. A compaction begins a new term, but is no break. */
  #workingSince = 0
  /** The last registry that had no journal to retire. */
  #allNeededIn: RegistryState | undefined
  #dirty = true
  #checkedAt = Number.NEGATIVE_INFINITY

  constructor(parts: ReconcilerParts) {
    this.#parts = parts
    this.#rollOut = new RollOut(parts)
    this.#balancer = new Balancer({ ...parts, rollOut: this.#rollOut })
    this.#cutOff = new CutOffHosts(parts)
    this.#absentees = new Absentees(parts)
    this.#keyChanges = new KeyChanges(parts)
  }

  /** The registry or the view has changed, so everything is checked. */
  touch(): void {
    this.#dirty = true
  }

  reset(): void {
    const writer = this.#parts.follower.writer
    if (writer) this.#offers.delete(peerOfBoot(writer))
    this.#recoveries.clear()
    this.#cutOff.reset()
    this.#busy.clear()
    this.#askedToRoll.clear()
    this.#dirty = true
  }

  /** A reader's lease on all journals. It expires, because leaving peers wait until their journals are retired. */
  keepJournals({ by, ms }: { readonly by: string; readonly ms: number }): void {
    this.#readers.set(by, this.#parts.env.now + ms)
    this.touch()
  }

  /** Why the shards of lost boots are not back yet. */
  waiting(): ReadonlyMap<BootId, WaitingRecovery> {
    return new Map(
      [...this.#recoveries].map(([boot, { waitingFor, lacksReplicas }]) => [
        boot,
        { waitingFor, lacksReplicas },
      ]),
    )
  }

  handle(from: PeerId, message: LogMessage): void {
    if (message.kind === 'sealed' && this.#parts.follower.state?.journals.has(message.log))
      this.#sealed.add(message.log)
    for (const recovery of this.#recoveries.values()) recovery.handle(from, message)
    this.#settleRecoveries()
  }

  reconnected(): void {
    for (const recovery of this.#recoveries.values()) recovery.reconnected()
  }

  /** Chooses replicas and owners for the commands that are about to be appended in one block [choose-at-append]. */
  decide(state: RegistryState, commands: readonly Command[]): readonly Command[] {
    const owners = this.#parts.plan.owners(state)
    return commands.map((command) => this.#decide(state, command, owners))
  }

  /** False while the head does not know enough to decide. The issuer of the command asks again. */
  canDecide(command: Command): boolean {
    const { state } = this.#parts.follower
    // A boot that its machine's fact does not list yet would be recovered at once [holder-judges-processes].
    if (command.kind === 'admit' && isAttached(command.entry.peer))
      return this.#parts.membership.verdict(command.entry.peer).boot === command.entry.boot
    return command.kind !== 'acceptLoss' || !state || this.lossRefusal(state, command.boot) !== undefined
  }

  /** See loss.ts. Peers that are not the head know of no recoveries, and judge by what they see. */
  lossRefusal(state: RegistryState, boot: BootId): string | null | undefined {
    const { env, membership } = this.#parts
    return lossRefusal(state, boot, { env, membership, recovery: this.#recoveries.get(boot) })
  }

  #decide(state: RegistryState, command: Command, owners: OwnerPlan): Command {
    const { plan } = this.#parts
    switch (command.kind) {
      case 'compacted':
        return { ...command, term: this.#parts.follower.term }
      case 'erasable':
      case 'erase':
      case 'redeem':
        return { ...command, at: Math.floor(this.#parts.env.wall) }
      case 'open':
        return {
          ...command,
          replicas: plan.replicasToOpen(state, command.boot, command.class),
        }
      case 'shard': {
        const shard = freshShard(state, command.actor)
        return shard === undefined || state.shards.has(shard.key)
          ? command
          : { ...command, owner: owners.placeFresh(shard, command.near) ?? null }
      }
      case 'handedOver': {
        const moving = command.shards.flatMap(({ shard, epoch, version }) => {
          const entry = state.shards.get(shard)
          const isMoving = entry?.owner === command.boot && entry.epoch === epoch
          return isMoving && entry.status.kind === 'moving'
            ? { ...entry, version: version ?? entry.version ?? 0 }
            : []
        })
        const chosen = owners.place(moving)
        return {
          ...command,
          shards: command.shards.map((each) => ({ ...each, owner: chosen.get(each.shard) ?? null })),
        }
      }
      case 'recover': {
        const shards = shardsRecoveredBy(state, command)
        return {
          ...command,
          owners: Object.fromEntries(fittingOwners(owners.place(shards))) as Record<ActorKey, BootId>,
        }
      }
      case 'assign': {
        // The owners chosen when it was issued may be full by now, because of earlier commands in the batch.
        const waiting = command.shards.flatMap(({ shard, epoch }) => {
          const entry = state.shards.get(shard)
          return entry?.owner === null && entry.epoch === epoch ? entry : []
        })
        const chosen = fittingOwners(owners.place(waiting))
        return {
          ...command,
          shards: waiting.flatMap(({ key: shard, epoch }) => {
            const owner = chosen.get(shard)
            return owner ? { shard, epoch, owner } : []
          }),
        }
      }
      case 'acceptLoss': {
        // If the situation has changed since the command was accepted, the loss may not be necessary.
        const refusal = this.lossRefusal(state, command.boot)
        return {
          ...command,
          refusal: refusal === undefined ? 'its replicas were just heard of again' : refusal,
        }
      }
      default:
        return command
    }
  }

  tick(): void {
    const { env, head, follower } = this.#parts
    if (!head.established || !follower.state) return
    // A head that is cut off from its majority could commit nothing that it begins, and would seal its own copies of
    // others' journals.
    if (env.now - follower.progressAt >= env.settings.headTimeoutMs) return
    for (const recovery of this.#recoveries.values()) recovery.tick()
    this.#settleRecoveries()
    // Some work becomes due only because time passes, so check from time to time.
    const state = follower.state
    if (this.#dirty || env.now - this.#checkedAt >= env.settings.heartbeatMs) this.#check(state)
  }

  #check(state: RegistryState): void {
    const { env, head } = this.#parts
    if (env.now - this.#checkedAt >= env.settings.headTimeoutMs) this.#workingSince = head.startedAt
    this.#dirty = false
    this.#checkedAt = env.now
    this.#rollOut.observe(state)
    this.#recoverLostBoots(state)
    for (const command of this.#keyChanges.due(state)) this.#issue(`rekey ${command.type}`, command)
    this.#assignUnassigned(state)
    this.#moveMisplaced(state)
    this.#leaveWrongClocks(state)
    this.#rebalance(state)
    this.#rollJournals(state)
    this.#retireJournals(state)
    this.#replicateColdSegments(state)
    this.#erase(state)
    for (const command of this.#absentees.due(state)) this.#issue(`forget ${command.peer}`, command)
    const next = this.#successor(state)
    // If this head is leaving, its successor will choose the replicas. A new term before that would only take time.
    if (next === undefined || !this.#isLeaving(state)) this.#renewRegistry(state)
    if (next !== undefined) this.#offerHead(state, next)
  }

  #issue(name: string, command: Command, settled: () => void = () => {}): void {
    if (this.#busy.has(name)) return
    this.#busy.add(name)
    this.#parts.issuer.issue(command, () => {
      this.#busy.delete(name)
      settled()
      this.touch()
    })
  }

  #recoverLostBoots(state: RegistryState): void {
    const { env, follower } = this.#parts
    for (const entry of state.boots.values()) {
      const { boot, lossAccepted = false } = entry
      const lost = needsRecovery(entry) ? this.#lost(state, entry) : undefined
      if (!lost) {
        this.#waitingSince.delete(boot)
        if (needsRecovery(entry)) this.#recoveries.delete(boot)
        continue
      }
      const running = this.#recoveries.get(boot)
      const { cause, force } = lost
      const journals = journalsToEnd(state, entry)
      if (running?.isOf(journals, lossAccepted)) running.force(force)
      else {
        env.event({ kind: 'recovering', boot, cause })
        const { term } = follower
        const waitingSince = this.#waitingSince.get(boot) ?? env.now
        this.#waitingSince.set(boot, waitingSince)
        const init = { boot, term, journals, force, lossAccepted, waitingSince }
        this.#recoveries.set(boot, new Recovery(env, init))
      }
    }
    for (const boot of [...this.#recoveries.keys(), ...this.#waitingSince.keys()])
      if (!state.boots.has(boot)) {
        this.#recoveries.delete(boot)
        this.#waitingSince.delete(boot)
      }
    this.#settleRecoveries()
    this.#settlePartly(state)
  }

  /** May be wrong without harm: the seals fence a boot that still runs, so its shards never run twice. */
  #lost(
    state: RegistryState,
    { boot, status, lossAccepted }: BootEntry,
  ): { cause: string; force: Force } | undefined {
    const { env, membership } = this.#parts
    if (lossAccepted) return { cause: LOSS_ACCEPTED, force: 'newer-boot' }
    if (status === 'superseded') return { cause: this.#cause(boot), force: 'newer-boot' }
    if (boot === env.boot) return undefined
    const verdict = membership.verdict(peerOfBoot(boot))
    if (verdict.cause === 'unknown') {
      const waited = env.now - this.#workingSince >= env.settings.absentPeerGraceMs
      return waited
        ? { cause: 'the head has not heard from its peer since it took over', force: 'none' }
        : undefined
    }
    // A boot that the registry does not list is a newer one. If it is listed, the membership is merely behind.
    if (verdict.boot && !state.boots.has(verdict.boot)) return { cause: STARTED_AGAIN, force: 'newer-boot' }
    if (verdict.cause === 'silent') return undefined
    if (verdict.cause === 'left') return { cause: LEFT, force: 'consent' }
    if (verdict.cause === 'exited' && (verdict.boot ?? boot) === boot)
      return { cause: DEAD, force: 'refused' }
    if (verdict.peer === 'down') return { cause: DEAD, force: 'none' }
    if (this.#cutOff.has(state, boot)) return { cause: CUT_OFF, force: 'cut-off' }
    return undefined
  }

  #settleRecoveries(): void {
    for (const [boot, { result }] of this.#recoveries) if (result) this.#recover({ boot, journals: result })
  }

  /** Recovers the classes that do not depend on a stuck journal [class-recovers-alone]. */
  #settlePartly(state: RegistryState): void {
    for (const [boot, { partialResult }] of this.#recoveries) {
      if (!partialResult) continue
      const journals = { ...partialResult }
      const scope = { boot, journals, isPartial: true } as const
      for (const { key } of journalsLeftBy(state, scope)) delete journals[key]
      if (shardsRecoveredBy(state, scope).length > 0) this.#recover(scope)
    }
  }

  #recover(scope: RecoveryScope): void {
    const { boot } = scope
    if (this.#mayExplainItself(boot)) return
    const why = this.#cause(boot)
    const command: Command = {
      kind: 'recover',
      ...scope,
      cause: why,
      at: this.#parts.env.wall,
      owners: {},
      ...((why === CUT_OFF || why === EXPELLED) && { hostLives: true }),
      ...(this.#isNoCrash(boot, why) && { noCrash: true }),
    }
    this.#issue(`recover ${boot}`, command, () => this.#recoveries.delete(boot))
  }

  /**
   * The peer restarted while there was no head. Wait for its admission, which says whether the stop was planned
   * [only-crashes-count].
   */
  #mayExplainItself(boot: BootId): boolean {
    const { env, follower, head } = this.#parts
    const isEarly = env.now - head.startedAt < env.settings.headTimeoutMs
    return (
      isEarly && follower.state?.boots.get(boot)?.status === 'live' && this.#cause(boot) === STARTED_AGAIN
    )
  }

  /**
   * When a whole mesh shuts down, its last peers have no quorum to record their planned stop. So a peer that has not
   * been seen since does not count as crashed.
   */
  #isNoCrash(boot: BootId, cause: string): boolean {
    const { follower, membership } = this.#parts
    const isUnheard =
      follower.state?.boots.get(boot)?.status === 'live' &&
      membership.verdict(peerOfBoot(boot)).cause === 'unknown'
    return isUnheard || cause === LEFT || cause === EXPELLED
  }

  #cause(boot: BootId): string {
    const { follower, membership } = this.#parts
    const entry = follower.state?.boots.get(boot)
    if (entry?.lossAccepted) return LOSS_ACCEPTED
    if (follower.state && isExpelled(follower.state, peerOfBoot(boot))) return EXPELLED
    // After a partial recovery, a boot is superseded without a successor.
    const isNewest = follower.state?.peers.get(peerOfBoot(boot))?.boot === boot
    if (entry?.status === 'superseded' && !isNewest) return STARTED_AGAIN
    const verdict = membership.verdict(peerOfBoot(boot))
    if (verdict.peer === 'down') return verdict.cause === 'left' ? LEFT : DEAD
    return verdict.boot === boot ? CUT_OFF : STARTED_AGAIN
  }

  #assignUnassigned(state: RegistryState): void {
    const unassigned = state.shards.unusual().filter(needsOwner)
    if (unassigned.length === 0) return
    const owners = fittingOwners(this.#parts.plan.owners(state).place(unassigned))
    const shards = unassigned.flatMap(({ key: shard, epoch }) => {
      const owner = owners.get(shard)
      return owner ? [{ shard, epoch, owner }] : []
    })
    if (shards.length > 0) this.#issue('assign', { kind: 'assign', shards })
  }

  /** Moves all misplaced shards at once, because they cannot work where they are. */
  #moveMisplaced(state: RegistryState): void {
    const { membership } = this.#parts
    const cutOff = [...state.boots.keys()].filter(
      (boot) => membership.verdict(peerOfBoot(boot)).peer === 'degraded',
    )
    const areAnyCutOff = cutOff.some((boot) => state.shards.at(boot).load > 0)
    const misplaced = (areAnyCutOff ? [...state.shards.values()] : state.shards.unusual()).filter(
      (shard) =>
        shard.status.kind === 'running' &&
        shard.owner !== null &&
        (isMisplaced(state, shard) || cutOff.includes(shard.owner)),
    )
    if (misplaced.length === 0) return
    const owners = this.#parts.plan.owners(state)
    for (const shard of misplaced) {
      const to = owners.betterFor(shard)
      if (to) this.#issue(`move ${shard.key}`, { kind: 'move', shard: shard.key, epoch: shard.epoch, to })
    }
  }

  /** Moves shards off hosts with a wrong clock, if another host can run them [owner-preference-order]. */
  #leaveWrongClocks(state: RegistryState): void {
    const { membership, plan } = this.#parts
    for (const { boot } of state.peers.values()) {
      if (!membership.hasWrongClock(boot) || state.shards.at(boot).load === 0) continue
      const owners = plan.owners(state)
      for (const shard of state.shards.values()) {
        if (shard.owner !== boot || shard.status.kind !== 'running') continue
        const to = owners.betterFor(shard, ({ hasWrongClock }) => !hasWrongClock)
        if (to) this.#issue(`move ${shard.key}`, { kind: 'move', shard: shard.key, epoch: shard.epoch, to })
      }
    }
  }

  #rebalance(state: RegistryState): void {
    if (this.#recoveries.size > 0 || this.#busy.has('assign')) return // [recover-before-balancing]: lost shards come first, and change the balance
    for (const move of this.#balancer.moves(state)) {
      const { owner, options } = state.shards.get(move.shard)!
      const { shard, epoch, to } = move
      if (hasToFollow(options) || !owner || !to) this.#issue(`move ${shard}`, move)
      // Only the host knows when no caller would wait [moves-are-suggestions].
      else this.#parts.env.send(peerOfBoot(owner), { kind: 'suggest', shard, epoch, to })
    }
  }

  #rollJournals(state: RegistryState): void {
    const { env, plan, head } = this.#parts
    const needsRoll = plan.rolling(state, head.replicas)
    for (const journal of state.journals.recent()) {
      const asked = this.#askedToRoll.get(journal.key) ?? Number.NEGATIVE_INFINITY
      if (journal.status.kind !== 'open' || state.boots.get(journal.boot)?.status !== 'live') continue
      const isSpoilt = this.#sealed.has(journal.key) && !this.#recoveries.has(journal.boot)
      if (env.now - asked < env.settings.headTimeoutMs || !(isSpoilt || needsRoll(journal))) continue
      this.#askedToRoll.set(journal.key, env.now)
      env.send(peerOfBoot(journal.boot), { kind: 'roll', journal: journal.key })
    }
    for (const known of [this.#askedToRoll, this.#sealed])
      for (const key of known.keys()) if (!state.journals.has(key)) known.delete(key)
  }

  #retireJournals(state: RegistryState): void {
    for (const [by, until] of this.#readers) if (until <= this.#parts.env.now) this.#readers.delete(by)
    if (this.#readers.size > 0) return
    if (state === this.#allNeededIn) return
    const journals = [...state.journals.values()]
      .filter((each) => !isNeeded(state, each))
      .map(({ key }) => key)
    if (journals.length > 0) this.#issue('retire', { kind: 'retire', journals })
    else this.#allNeededIn = state
  }

  /** A new head first waits to hear from the replicas. */
  #replicateColdSegments(state: RegistryState): void {
    const { env, head, plan, membership } = this.#parts
    const isEarly = env.now - this.#workingSince < env.settings.replicaLostAfterMs
    if (isEarly && [...state.peers.keys()].some((peer) => membership.verdict(peer).cause === 'unknown'))
      return
    // The size is unknown here. Size 0 makes the next owner of these shards compact the segment.
    for (const journal of plan.stranded(state))
      this.#issue(`markCold ${journal}`, { kind: 'markCold', journal, bytes: 0 })
    for (const [journal, replicas] of plan.rekeeping(state, head.replicas, this.#rollOut.restarting(state)))
      this.#issue(`rekeep ${journal}`, { kind: 'rekeep', journal, replicas })
  }

  #erase(state: RegistryState): void {
    const { wall, settings } = this.#parts.env
    const { left, term } = state.erasure
    const due = dueErasure(state, wall, settings.eraseEveryMs)
    const isRunning = left === undefined || this.#parts.follower.term < term
    if (isCompacted(state)) this.#issue('erase', { kind: 'compacted', term: 0 })
    else if (due && !isRunning && starterOf(state) === undefined) this.#issue('erase', due)
  }

  #hasGrown(): boolean {
    const { env, follower } = this.#parts
    const { registryMaxBlocks, registryMaxBytes } = env.settings
    const most = Math.max(registryMaxBytes, REGISTRY_GROWTH * follower.snapshotBytes)
    return follower.applied > registryMaxBlocks || follower.bytes > most
  }

  #renewRegistry(state: RegistryState): void {
    const { env, head, candidate, plan } = this.#parts
    // A new term stops the commands for a moment, so the waiting ones are committed first: their issuers repeat them to
    // the new head within a heartbeat. A head that is never idle still begins a new term in the end.
    const age = env.now - head.startedAt
    if (age < (head.idle ? env.settings.heartbeatMs : env.settings.headTimeoutMs)) return
    const needsReplicas = plan.registryNeedsChange(state, head.replicas)
    // A new term restarts each recovery, and one with loss first waits for absent replicas. Compaction must not starve it.
    const isRecovering = this.#recoveries.size > 0 && age < 2 * env.settings.absentPeerGraceMs
    const isErasing = this.#parts.follower.term < state.erasure.term
    const isDue = ((this.#hasGrown() || isErasing) && !isRecovering) || needsReplicas
    if (isDue && plan.isTermPossible(state, head.replicas)) candidate.campaign('consent')
  }

  #isLeaving(state: RegistryState): boolean {
    return state.peers.get(this.#parts.env.self)?.leaving === true
  }

  /** The peer that should replace this one as head. */
  #successor(state: RegistryState): PeerId | undefined {
    const { env, head, membership } = this.#parts
    const leaving = this.#isLeaving(state)
    // Hold down: this peer may be head because the one with the lowest ID has just failed.
    if (!leaving && env.now - head.startedAt < env.settings.membership.holdDownMs) return undefined
    const able = [...state.peers.values()]
      .filter(
        (entry) =>
          entry.peer !== env.self && !entry.leaving && mayLead(entry.peer, entry) && env.isHost(entry.peer),
      )
      .flatMap(({ peer: id, boot }) => {
        const verdict = membership.verdict(id)
        return verdict.boot === boot && verdict.peer === 'good' && verdict.link !== 'down'
          ? { id, ...verdict }
          : []
      })
      .sort((one, other) => compareIds(one.id, other.id))
    const [lowest] = able
    if (leaving) return (able.find(({ link }) => link === 'good') ?? lowest)?.id
    // Wait for the lowest peer even if another is ready, so that the head does not change twice.
    const isReady = lowest?.isStable && lowest.link === 'good'
    return isReady && compareIds(lowest.id, env.self) < 0 ? lowest.id : undefined
  }

  #offerHead(state: RegistryState, next: PeerId): void {
    const { env, follower } = this.#parts
    if (!follower.log) return
    const { at, count } = this.#offers.get(next) ?? { at: Number.NEGATIVE_INFINITY, count: 0 }
    const patience = this.#isLeaving(state)
      ? env.settings.headTimeoutMs
      : env.settings.membership.holdDownMs * 2 ** Math.min(count, 8)
    if (env.now - at < patience) return
    this.#offers.set(next, { at: env.now, count: count + 1 })
    env.send(next, { kind: 'offer', log: follower.log })
  }
}
