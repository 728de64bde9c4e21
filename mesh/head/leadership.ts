// This peer's part in leading the registry. It becomes head by an election or by an operator's rescue, and stays head
// until a newer log is chosen.

import { foundMesh } from '../founding.ts'
import { generationOf } from '../generation.ts'
import { type BootId, type LogKey, type PeerId, peerOfBoot } from '../ids.ts'
import type { Ballot, ChosenLog, Pointer } from '../log-types.ts'
import type { LogMessage, RegistryMessage } from '../messages.ts'
import type { MeshParts } from '../parts.ts'
import type { RegistryState } from '../registry/types.ts'
import { Candidate, type CandidateDelegate } from './candidate.ts'
import { Election } from './election.ts'
import { Head } from './head.ts'
import { Reconciler } from './reconciler.ts'
import type { WaitingRecovery } from './recovery.ts'
import { Rescue, type RescueDelegate } from './rescue.ts'

export interface LeadershipDelegate {
  /** A peer that leaves does not become head. */
  isLeaving(): boolean
  /** Another history claims to have replaced this term [head-outranks-rescue]. */
  isContested(): boolean
  /** This peer has just started, and listens for a head before it follows such a claim. */
  isListening(): boolean
  /** This peer, as head, has applied committed commands. */
  applied(): void
  /** A rescue began another generation, so this boot has ended. */
  fence(): void
}

export class Leadership {
  readonly #parts: MeshParts
  readonly #delegate: LeadershipDelegate
  readonly #candidate: Candidate
  readonly #rescue: Rescue
  readonly #election: Election
  readonly #head: Head
  readonly #reconciler: Reconciler
  /** The log whose head was reported last. */
  #reported: LogKey | undefined

  constructor(parts: MeshParts, delegate: LeadershipDelegate) {
    const { env, membership, pointers, follower, logs, plan } = parts
    this.#parts = parts
    this.#delegate = delegate
    const candidateDelegate: CandidateDelegate & RescueDelegate = {
      chooseReplicas: (table, avoid) => {
        const replicas = plan.registryReplicas(table, pointers.current?.replicas ?? [], avoid)
        // If the registry has one copy and no member can store it, the candidate stores it itself.
        return replicas.length > 0 ? replicas : [{ peer: env.self, store: env.store }]
      },
      isWellLinked: (state) => plan.isWellLinked(state, pointers.current?.replicas ?? []),
      isGone: (peer) => membership.verdict(peer).link === 'down',
      hearsHead: () => this.hearsHead,
      holds: (log, term, then) => logs.hold(log, 'registry', term, then),
      chosen: (log, length) => this.#chosen(log, length),
      fence: () => delegate.fence(),
    }
    this.#candidate = new Candidate(env, pointers, follower, candidateDelegate)
    this.#rescue = new Rescue(env, parts, candidateDelegate)
    this.#head = new Head(env, follower, {
      canDecide: (command) => this.#reconciler.canDecide(command),
      decide: (commands) => (follower.state ? this.#reconciler.decide(follower.state, commands) : commands),
      applied: () => delegate.applied(),
      sealed: () => this.#reconciler.reset(),
    })
    const roles = { ...parts, head: this.#head, candidate: this.#candidate }
    this.#reconciler = new Reconciler(roles)
    this.#election = new Election(roles)
  }

  /** This peer is the head: its log is the newest, and a majority of the replicas has stored that. */
  get isHead(): boolean {
    return this.#head.established
  }
  /** This peer writes the newest registry log, as the head or soon to be. */
  get isWriting(): boolean {
    return this.#head.writing
  }
  /** The head had its majority a moment ago, and its process has not ended since. */
  get hearsHead(): boolean {
    const { follower, membership } = this.#parts
    const { writer, hearsHead } = follower
    if (!writer || !hearsHead) return hearsHead
    // Its last heartbeats may arrive after it has exited.
    const { boot, cause } = membership.verdict(peerOfBoot(writer))
    return boot !== writer || cause !== 'exited'
  }
  /** When this peer has to send a heartbeat, or begins to miss those of the head. */
  get heartbeatDueAt(): number {
    const { env, follower } = this.#parts
    return Math.min(this.#head.heartbeatDueAt, follower.heardAt + env.settings.headTimeoutMs / 2)
  }
  /** The registry's lagging replicas. Only the head knows them. */
  get behind(): Head['behind'] {
    return this.#head.behind
  }
  /** Why shards of lost boots are not back yet. Only the head knows. */
  recoveries(): ReadonlyMap<BootId, WaitingRecovery> {
    return this.#reconciler.waiting()
  }
  /** Why the loss of a boot's data cannot be accepted; see loss.ts. */
  lossRefusal(state: RegistryState, boot: BootId): string | null | undefined {
    return this.#reconciler.lossRefusal(state, boot)
  }

  /** Makes this peer the head of a new mesh. */
  found(succeeds?: string): void {
    const { env, logs } = this.#parts
    foundMesh(env, logs, succeeds, (log, length) => this.#chosen(log, length))
  }
  /** This head begins a new term, for example because its own copy of its log is damaged. */
  renew(): void {
    this.#candidate.campaign('consent')
  }
  rescue(request: Parameters<Rescue['begin']>[0]): void {
    this.#rescue.begin(request)
  }
  keepJournals(reader: Parameters<Reconciler['keepJournals']>[0]): void {
    this.#reconciler.keepJournals(reader)
  }

  /** This store has promised the ballot, or its candidate has sent `campaigning`. */
  rivalled(log: LogKey, ballot: Ballot): void {
    if (log === this.#parts.pointers.current?.key) this.#candidate.rivalled(ballot)
  }

  handle(from: PeerId, boot: BootId, message: LogMessage | RegistryMessage): void {
    const { env, pointers } = this.#parts
    switch (message.kind) {
      case 'ack':
      case 'confirmed':
      case 'logSealed':
      case 'unknown':
      case 'fetched':
        this.#head.handle(message)
        this.#rescue.handle(from, message)
        return this.#candidate.handle(from, message)
      case 'sealed':
      case 'held':
        this.#reconciler.handle(from, message)
        return this.#candidate.handle(from, message)
      case 'nack':
      case 'accepted':
      case 'busy':
        return this.#candidate.handle(from, message)
      case 'pointer':
        // A relayed message may be late, and its sender's disk may be lost by now.
        if (env.connected.get(from) === boot) this.#head.pointerStored(from, message.pointer.key)
        // Another candidate may have completed the take-over that this peer proposed.
        return pointers.adopt(message.pointer, () =>
          this.#lead(message.pointer.key, this.#candidate.written(message.pointer.key)),
        )
      case 'cmd':
        if (this.#head.writing) return this.#head.submit(from, boot, message.issued)
        return pointers.sendTo(from)
      case 'campaigning':
        return message.ballot.boot === boot ? this.rivalled(message.log, message.ballot) : undefined
      case 'offer':
        return this.#offered(message.log)
      case 'survey':
        return this.#rescue.survey(from, message)
      case 'surveyed':
        return this.#rescue.surveyed(from, message)
    }
  }

  /** The head asks this peer to replace it. */
  #offered(log: LogKey): void {
    const { pointers, follower, plan } = this.#parts
    const pointer = pointers.current
    if (log !== pointer?.key || !follower.state || this.#delegate.isLeaving()) return
    if (plan.isTermPossible(follower.state, pointer.replicas)) this.#candidate.campaign('consent')
  }

  #chosen(log: ChosenLog, length: number | undefined): void {
    const { env, membership, pointers } = this.#parts
    const addresses: Record<PeerId, readonly string[]> = {}
    for (const peer of [env.self, ...log.replicas.map((replica) => replica.peer)])
      addresses[peer] = membership.get(peer)?.description.addresses ?? pointers.current?.addresses[peer] ?? []
    const pointer = { ...log, addresses }
    pointers.adopt(pointer, () => {
      for (const peer of env.connected.keys()) env.send(peer, { kind: 'pointer', pointer })
      this.#lead(pointer.key, length)
    })
  }

  /** Begins to work as head, once, if this boot wrote the `length` blocks with which the newest log begins. */
  #lead(log: LogKey, length: number | undefined): void {
    const { env, pointers } = this.#parts
    const pointer = pointers.current
    if (length === undefined || pointer?.key !== log || pointer.writer !== env.boot) return
    if (this.#head.writing) return
    this.#head.begin(pointer, length)
    this.#reconciler.reset()
  }

  /** A newer registry log was chosen. Ends all work of the previous term. */
  moved(pointer: Pointer, before: Pointer | undefined): void {
    const { env, pointers, follower } = this.#parts
    this.#rescue.reset()
    this.reset()
    follower.moveTo(pointer)
    this.#election.reset()
    if (!before || generationOf(before.term) === generationOf(pointer.term)) return
    // A boot ends with its generation, except the one that carried out the rescue and writes the new registry.
    if (pointer.writer !== env.boot) this.#delegate.fence()
    for (const peer of env.connected.keys()) pointers.sendTo(peer)
  }

  /** This boot has ended. */
  reset(): void {
    this.#candidate.reset()
    this.#head.resign()
    this.#reconciler.reset()
  }

  /** The registry or the view has changed, so the head looks for work. */
  touch(): void {
    this.#reconciler.touch()
  }

  reconnected(peer: PeerId): void {
    this.#head.reconnected(peer)
    this.#candidate.reconnected(peer)
    this.#rescue.reconnected(peer)
    this.#parts.issuer.reconnected(peer)
    this.#reconciler.reconnected()
    this.#reconciler.touch()
  }

  /** `stalled`: this peer's event loop was blocked, so missing heartbeats say nothing about the head. */
  tick(stalled: boolean): void {
    this.#candidate.tick()
    this.#rescue.tick()
    this.#head.tick()
    if (stalled) this.#election.reset()
    const isContested = this.#delegate.isContested()
    if (isContested && this.isHead) this.renew()
    // An election among peers that return would fork a mesh that was rightly rescued.
    if (isContested && this.#delegate.isListening()) return
    if (!this.#delegate.isLeaving()) this.#election.tick()
  }

  /** Does the head's work after each step. */
  work(): void {
    this.#reconciler.tick()
    this.#head.flush()
    const { env, pointers, follower } = this.#parts
    const pointer = pointers.current
    if (!pointer || !follower.head || this.#reported === pointer.key) return
    this.#reported = pointer.key
    env.event({ kind: 'head', peer: follower.head, term: pointer.term })
  }
}
