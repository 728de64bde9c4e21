// Taking over the registry. Only its head can write a registry log, so a new head needs a new log. The replicas of the
// current log choose that one successor with single-decree Paxos (docs/internals/protocol.md).
//
// A, B and C are the replicas of term 4. A was the head, and is dead. B has 20 blocks of its log, and C has 21. B campaigns:
//
//     sealing     B asks A and C to seal the log under its ballot. C does, and says "21 blocks". Now B's own vote makes a
//                 majority, so it seals too. Even if A is alive, it can commit nothing more.
//     reading     B fetches the last block from C, because A and C may have committed it. It replays the log into a table.
//     writing     B writes that table at the start of a new log, and waits until most replicas of term 5 have it.
//     accepting   B asks the replicas of term 4 to accept that log as the successor. Once B and C have, it is chosen.
//
// Sealing is the "prepare" of Paxos. Suppose that B dies just after C has accepted, and that A returns and campaigns with a
// higher ballot. C's answer names B's log. A cannot tell whether that was chosen, so it *adopts* it: it writes nothing, and
// proposes the same log.
//
//     idle → sealing → reading → writing → accepting → idle        (a nack or a time-out leads back to idle)
//                  └────────── adopting ──────┘
//
// - [one-successor-per-ballot] One successor per ballot: a ballot that reached `accepting` is never used with another
//   successor. Otherwise two halves of the replicas accept two logs under one ballot. Part of [one-successor].
// - [adopt-highest-accepted] If a majority's answers contain an accepted successor, the candidate adopts the one with
//   the highest ballot. Otherwise it replaces a log that may be chosen already.
// - [new-boot-new-ballot] A candidate is one boot: a new boot starts with a new ballot, above everything it has seen.
//   Otherwise a restarted peer uses an old ballot again, for something else.
// - [seal-own-copy-last] The candidate seals its own copy last, when that vote decides. So a peer that is partitioned
//   without knowing it seals nothing, and is still a usable replica when it returns.
// - [no-seal-over-bad-links] A peer with bad links to most replicas seals nothing: it would stop the head, and hold up
//   the candidates that can succeed. It tries only when no other candidate has succeeded for a while.
// - [slow-step-continues] A slow step goes on while the peers that it waits for are reachable and cannot be replaced. A
//   new attempt would only give their disks the same work again. Meanwhile the candidate broadcasts `campaigning`
//   [highest-ballot-goes-first].
// - [longest-copy-needs-proof] The candidate continues the longest copy only if no longer one can have been committed. A
//   damaged copy cannot prove that, so the candidate then waits for more answers, or for the repair of that copy. Part of
//   [lost-data-never-votes].
// - [one-successor] A registry log has one successor. The first three rules are those of a Paxos proposer, and ensure
//   that.

import type { Env } from '../env.ts'
import type { LogKey, PeerId, StoreId } from '../ids.ts'
import { lineageAfter } from '../lineage.ts'
import type { Ballot, ChosenLog, Pointer, Replica, Successor } from '../log-types.ts'
import { compareBallots } from '../logs/ballot.ts'
import { LogReading } from '../logs/log-reading.ts'
import type { Force, LogMessage, SealedMessage } from '../messages.ts'
import { areSameReplicas } from '../placement/candidates.ts'
import type { PointerStore } from '../pointer.ts'
import { coversAcknowledged, decides, majority } from '../quorum.ts'
import { isExpelled } from '../registry/access.ts'
import type { Follower } from '../registry/follower.ts'
import type { RegistryTable } from '../registry/state.ts'
import type { RegistryState } from '../registry/types.ts'
import { SLOWEST_STEP } from '../settings.ts'
import { NextLog } from './next-log.ts'
import { Rivals } from './rivals.ts'

type Accepted = LogMessage & { kind: 'accepted' }

interface Sealing {
  readonly kind: 'sealing'
  readonly ballot: Ballot
  readonly answers: Map<StoreId, SealedMessage>
  readonly force: Force
}

type State =
  | { readonly kind: 'idle' }
  | Sealing
  | {
      readonly kind: 'reading'
      readonly ballot: Ballot
      readonly reading: LogReading
      readonly holder: PeerId
    }
  | {
      readonly kind: 'writing'
      readonly ballot: Ballot
      readonly next: NextLog
      readonly replicas: readonly Replica[]
      readonly table: RegistryTable
    }
  | {
      readonly kind: 'accepting'
      readonly ballot: Ballot
      readonly successor: Successor
      readonly answers: Map<StoreId, Accepted>
    }

export interface CandidateDelegate {
  /** Chooses replicas for the next term without those in `avoid` if possible. */
  chooseReplicas(table: RegistryTable, avoid: ReadonlySet<StoreId>): readonly Replica[]
  /** This peer has working links to a majority of the next term's replicas. */
  isWellLinked(state: RegistryState): boolean
  /** The link to the peer is down. Only waiting depends on this, never safety. */
  isGone(peer: PeerId): boolean
  /** Records on disk that this store holds the log, as a replica or not, and then calls `then`. */
  holds(log: LogKey, term: number, then: () => void): void
  /** `length` is the length of the chosen log if this peer wrote it. */
  chosen(log: ChosenLog, length: number | undefined): void
}

/** Under heavy overload, a step gets up to eight times its time-out. */
const MAX_DOUBLINGS = 3
/** After so many time-outs of the head, the peers with good links have had their turn [no-seal-over-bad-links]. */
const OVERDUE_TIMEOUTS = 3

export class Candidate {
  readonly #env: Env
  readonly #pointers: PointerStore
  readonly #follower: Follower
  readonly #delegate: CandidateDelegate
  #state: State = { kind: 'idle' }
  #startedAt = 0
  #askedAt = 0
  #highest = 0
  #waitUntil = 0
  #announcedAt = 0
  #cutOffAt = Number.NEGATIVE_INFINITY
  readonly #rivals: Rivals
  /** Replicas that have answered this attempt without a vote. */
  readonly #refusing = new Set<StoreId>()
  /** Failed attempts in a row: the time-outs were too short for this machine, or there were too many rivals. */
  #failures = 0
  /** Logs to which this peer wrote snapshots. It may find its own successor accepted under a later ballot. */
  readonly #written = new Map<LogKey, number>()
  readonly #slow = new Set<StoreId>()

  constructor(env: Env, pointers: PointerStore, follower: Follower, delegate: CandidateDelegate) {
    this.#env = env
    this.#pointers = pointers
    this.#follower = follower
    this.#delegate = delegate
    this.#rivals = new Rivals(env)
  }

  get active(): boolean {
    return this.#state.kind !== 'idle'
  }

  /** The length of the snapshot that this peer wrote to that log, if it did. */
  written(log: LogKey): number | undefined {
    return this.#written.get(log)
  }

  /** Starts a take-over of the current term, unless one is running or the back-off has not ended. */
  campaign(force: Force): void {
    const pointer = this.#pointers.current
    if (this.#pointers.isMoving) return
    if (!pointer || this.active || this.#env.now < this.#waitUntil || this.#isRivalled()) return
    // A seal stops the head for good, so this peer seals nothing unless it can reach a majority.
    const reached = pointer.replicas.filter(({ peer }) => this.#env.reaches(peer)).length
    if (reached < majority(pointer.replicas.length)) {
      this.#cutOffAt = this.#env.now
      return
    }
    // After a partition, the head's silence means nothing until it has had time for a heartbeat.
    if (force === 'none' && this.#env.now - this.#cutOffAt < this.#env.settings.heartbeatMs) return
    const { state, progressAt } = this.#follower
    const isOverdue = this.#env.now - progressAt >= OVERDUE_TIMEOUTS * this.#env.settings.headTimeoutMs
    if (state && !isOverdue && !this.#delegate.isWellLinked(state)) return // [no-seal-over-bad-links]
    const ballot = { n: ++this.#highest, boot: this.#env.boot }
    this.#refusing.clear()
    this.#announcedAt = this.#env.now
    this.#become({ kind: 'sealing', ballot, answers: new Map(), force })
    this.#ask()
  }

  /** A candidate is campaigning with this ballot. */
  rivalled(ballot: Ballot): void {
    this.#highest = Math.max(this.#highest, ballot.n)
    this.#rivals.heard(ballot)
  }

  #isRivalled(): boolean {
    const { ahead } = this.#rivals
    return ahead !== undefined && this.#isThere(ahead)
  }

  #isThere(peer: PeerId): boolean {
    return this.#env.reaches(peer) && !this.#delegate.isGone(peer)
  }

  /** A step that was too slow for its time-out would be too slow again, so the time doubles. */
  get #stepTimeout(): number {
    return this.#env.settings.stepTimeoutMs * 2 ** Math.min(this.#failures, MAX_DOUBLINGS)
  }

  /** Ends the running attempt, because the term has moved on or the boot has ended. */
  reset(): void {
    this.#leave()
    this.#slow.clear()
    this.#waitUntil = 0
    this.#failures = 0
    this.#rivals.reset()
  }

  handle(from: PeerId, message: LogMessage): void {
    const state = this.#state
    if (state.kind === 'writing' && message.log === state.next.key) return state.next.handle(message)
    if (message.log !== this.#pointers.current?.key) return
    switch (message.kind) {
      case 'sealed':
        return this.#sealed(from, message)
      case 'nack':
        return this.#nack(message)
      case 'accepted':
        return this.#accepted(message)
      case 'busy':
      case 'unknown':
        this.#refusing.add(message.store)
        // A replica that was away when the term began votes once it has the pointer [no-vote-on-forgotten-log].
        if (message.kind === 'unknown' && this.active) this.#pointers.sendTo(from)
        return
      case 'fetched':
        if (state.kind === 'reading') state.reading.handle(from, message)
        return
    }
  }

  tick(): void {
    const { now, settings } = this.#env
    const state = this.#state
    if (state.kind === 'idle') return
    if (now - this.#startedAt >= this.#stepTimeout && !this.#isWorthWaiting(state)) {
      if (state.kind === 'writing') for (const store of state.next.missing()) this.#slow.add(store)
      return this.#backOff()
    }
    if (now - this.#announcedAt >= settings.resendMs && this.#hasMajority()) this.#announce(state.ballot)
    if (state.kind === 'writing') {
      state.next.tick()
      return
    }
    if (now - this.#askedAt >= settings.resendMs) this.#ask()
  }

  /** [slow-step-continues] */
  #isWorthWaiting(state: State): boolean {
    const { now, settings } = this.#env
    if (now - this.#startedAt >= SLOWEST_STEP * settings.stepTimeoutMs || !this.#hasMajority()) return false
    if (state.kind === 'reading') return this.#isThere(state.holder)
    if (state.kind !== 'writing' || !state.next.hasStragglers) return true
    const others = this.#delegate.chooseReplicas(
      state.table,
      new Set([...this.#slow, ...state.next.missing()]),
    )
    return areSameReplicas(others, state.replicas)
  }

  /** A majority of the replicas is reachable and has not refused this attempt. */
  #hasMajority(): boolean {
    const replicas = this.#pointers.current?.replicas ?? []
    const willing = replicas.filter(({ peer, store }) => this.#isThere(peer) && !this.#refusing.has(store))
    return willing.length >= majority(replicas.length)
  }

  #announce(ballot: Ballot): void {
    const env = this.#env
    const log = this.#pointers.current?.key
    this.#announcedAt = env.now
    this.#rivals.heard(ballot)
    if (log) for (const peer of env.connected.keys()) env.send(peer, { kind: 'campaigning', log, ballot })
  }

  reconnected(peer: PeerId): void {
    if (this.#state.kind === 'writing') this.#state.next.reconnected(peer)
    else if (this.active) this.#ask()
  }

  #become(state: State): void {
    this.#state = state
    this.#startedAt = this.#env.now
    this.#askedAt = this.#env.now
  }

  /** Sends, again if necessary, the messages whose answers the current state needs. */
  #ask(): void {
    const pointer = this.#pointers.current
    if (!pointer) return
    this.#askedAt = this.#env.now
    const state = this.#state
    const log = pointer.key
    if (state.kind === 'sealing') {
      for (const replica of pointer.replicas) this.#askToSeal(replica, state, pointer)
    } else if (state.kind === 'reading') {
      state.reading.ask()
    } else if (state.kind === 'accepting') {
      for (const { peer, store } of pointer.replicas)
        if (!state.answers.has(store))
          this.#env.send(peer, {
            kind: 'accept',
            log,
            store,
            ballot: state.ballot,
            successor: state.successor,
          })
    }
  }

  #askToSeal({ peer, store }: Replica, { answers, ballot, force }: Sealing, pointer: Pointer): void {
    const { key: log, term: ordinal } = pointer
    const isDeciding = decides([...answers.values(), {}], pointer.replicas.length)
    const isFinal = answers.has(store) && answers.get(store)?.owed === undefined // [longest-copy-needs-proof]
    if (isFinal || (peer === this.#env.self && !isDeciding)) return // [seal-own-copy-last]
    this.#env.send(peer, { kind: 'seal', log, store, ordinal, ballot, registry: true, force })
  }

  #sealed(from: PeerId, message: SealedMessage): void {
    const state = this.#state
    const pointer = this.#pointers.current
    if (state.kind !== 'sealing' || !pointer || compareBallots(message.ballot, state.ballot) !== 0) return
    if (!this.#isReplica(pointer, from, message.store)) return
    this.#refusing.delete(message.store)
    state.answers.set(message.store, message)
    const answers = [...state.answers.values()]
    const own = pointer.replicas.find(({ peer }) => peer === this.#env.self)
    if (own && !state.answers.has(own.store)) this.#askToSeal(own, state, pointer)
    if (!decides(answers, pointer.replicas.length)) return
    const accepted = answers
      .flatMap((answer) => (answer.accepted ? [answer.accepted] : []))
      .sort((a, b) => compareBallots(b.ballot, a.ballot))[0]
    if (accepted) return this.#propose(state.ballot, accepted.successor)
    if (!coversAcknowledged(answers, pointer.replicas.length)) return // [longest-copy-needs-proof]
    const best = answers.reduce((longest, answer) => (answer.length > longest.length ? answer : longest))
    const holder = pointer.replicas.find((replica) => replica.store === best.store)?.peer ?? from
    const { ballot } = state
    const reading = new LogReading(this.#env, {
      log: pointer.key,
      length: best.length,
      known: this.#follower.blocks,
      holder,
      id: ballot.n,
      progressed: () => {
        this.#startedAt = this.#env.now
      },
      done: (blocks) => this.#write(ballot, best, pointer, this.#follower.replay(pointer.key, blocks)),
      failed: () => this.#backOff(),
    })
    this.#become({ kind: 'reading', ballot, reading, holder })
  }

  /**
   * Writes the table as the first record of a new log, and waits until most replicas of the next term have it
   * [snapshot-before-proposal].
   */
  #write(ballot: Ballot, best: SealedMessage, pointer: Pointer, table: RegistryTable | undefined): void {
    const replicas = table ? this.#delegate.chooseReplicas(table, this.#slow) : []
    if (!table || replicas.length === 0) return this.#backOff()
    // Peers that know of the expulsion would refuse the term [no-expelled-history].
    if (isExpelled(table, this.#env.self)) return this.#backOff()
    const next = new NextLog(this.#env, {
      table,
      term: pointer.term + 1,
      replicas,
      parent: { key: pointer.key, length: best.length, hash: best.hash },
      lineage: lineageAfter(this.#env.door, pointer, best.length),
      holds: (log, term, then) => this.#delegate.holds(log, term, then),
      ready: (successor, length) => {
        this.#written.set(successor.key, length)
        this.#propose(ballot, successor)
      },
      failed: (slow) => {
        for (const store of slow) this.#slow.add(store)
        this.#backOff()
      },
    })
    this.#become({ kind: 'writing', ballot, next, replicas, table })
  }

  #propose(ballot: Ballot, successor: Successor): void {
    this.#become({ kind: 'accepting', ballot, successor, answers: new Map() })
    this.#ask()
  }

  #accepted(message: Accepted): void {
    const state = this.#state
    const pointer = this.#pointers.current
    if (state.kind !== 'accepting' || !pointer || compareBallots(message.ballot, state.ballot) !== 0) return
    if (!pointer.replicas.some((replica) => replica.store === message.store)) return
    state.answers.set(message.store, message)
    if (!decides([...state.answers.values()], pointer.replicas.length)) return
    const { successor } = state
    this.reset()
    const { meshId, rescues } = pointer
    this.#delegate.chosen({ ...successor, meshId, rescues }, this.#written.get(successor.key))
  }

  #nack(message: LogMessage & { kind: 'nack' }): void {
    this.rivalled(message.promised)
    const state = this.#state
    const current = state.kind === 'sealing' || state.kind === 'accepting'
    if (current && compareBallots(message.ballot, state.ballot) === 0) this.#backOff()
  }

  /** Pauses for a random while, so that two candidates do not overtake each other for ever. */
  #backOff(): void {
    const { settings, random, now } = this.#env
    this.#leave()
    this.#failures++
    this.#waitUntil = now + settings.resendMs * (0.5 + 2 * random.number())
  }

  #leave(): void {
    if (this.#state.kind === 'writing') this.#state.next.stop()
    else if (this.#state.kind === 'reading') this.#state.reading.stop()
    this.#state = { kind: 'idle' }
  }

  #isReplica(pointer: Pointer, peer: PeerId, store: StoreId): boolean {
    return pointer.replicas.some((replica) => replica.store === store && replica.peer === peer)
  }
}
