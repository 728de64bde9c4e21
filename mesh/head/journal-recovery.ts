// Recovers one journal of a lost boot: seals it at its replicas, and repairs it until a majority has all of it. Only the
// writer knew which blocks were acknowledged, so the head has to find an end that is sure to include them.
//
// A wrote a journal with the replicas A, B and C, and is lost. It had written 12 blocks. B has 11 of them, and C has 9.
//
//     the head sends           the answer      what follows
//     `seal` to A, B and C     C: 9 blocks     nothing yet, because A and B may have acknowledged more
//                              B: 11 blocks    every majority includes B or C, so the *goal* is 11
//     `fill` to C, from B      C holds 11      a majority has all 11, so `end` is defined, and recovery.ts commits it
//
// Only A had the twelfth block, so it was never acknowledged, and after the seals it never will be. Its callers repeat their
// calls at the next owner. The tenth and the eleventh may or may not have been acknowledged, and keeping them is right in both
// cases. They are copied first, because the next owner builds on them, and they must then outlast the loss of B.
//
// If B is lost before that copy, the goal is given up, and the recovery waits for A or B (`#forgetLostTail`). It ends the
// journal at 9 only if an operator accepts the loss.
//
// - [end-covers-acked] The journal's end is committed only once a majority has everything up to it, and it includes
//   everything that was acknowledged. Half of the replicas will do if the others are missing: no record was acknowledged
//   without one of them, and none will be. Part of [seal-or-hand-over].
// - [only-sealed-replies-count] Only `sealed` answers of the listed stores count; `unknown` never does. Otherwise an
//   empty disk ends the journal at length 0. Part of [lost-data-never-votes].
// - [loss-needs-consent] [end-covers-acked] is given up only if an operator accepted the loss, and only after the
//   reachable replicas had time to answer. The committed end says so. If a replica brings more before the commit, that
//   still counts.
// - [damaged-copy-proves-nothing] A damaged copy cannot prove that its lost blocks were never acknowledged. The recovery
//   waits until another replica has them, or enough sound replicas lack them. Part of [lost-data-never-votes].

import type { Env } from '../env.ts'
import type { LogKey, PeerId, StoreId } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import type { Force, LogMessage, SealedMessage } from '../messages.ts'
import { coversAcknowledged, majority, meetsEveryMajority, owing } from '../quorum.ts'
import type { JournalEnd, JournalEntry } from '../registry/types.ts'

interface RecoveryGoal extends JournalEnd {
  /** The replica with that length. */
  readonly source: PeerId | undefined
  readonly since: number
}

export class JournalRecovery {
  readonly key: LogKey
  readonly #env: Env
  readonly #ordinal: number
  readonly #replicas: readonly Replica[]
  /** The end of the journal, if it was closed or sealed before. */
  readonly #known: number | undefined
  readonly #lossAccepted: boolean
  readonly #began: number
  readonly #answers = new Map<StoreId, SealedMessage>()
  readonly #heardAt = new Map<StoreId, number>()
  readonly #holders = new Set<StoreId>()
  /** The length to repair to, known once enough replicas have sealed. It changes only if no reachable replica has all of it. */
  #goal: RecoveryGoal | undefined
  /** Counts requests, so that each asks another holder: the last one may be dead, or out of reach of the receiver. */
  #asked = 0
  /** When the replicas that have answered were last asked. */
  #sealedAt: number

  /** When this peer began to wait for the replicas, perhaps as the head of an earlier term. */
  readonly #waitingSince: number

  constructor(
    env: Env,
    { key, ordinal, replicas, status }: JournalEntry,
    lossAccepted: boolean,
    waitingSince = env.now,
  ) {
    this.#waitingSince = waitingSince
    this.#env = env
    this.key = key
    this.#ordinal = ordinal
    this.#replicas = replicas
    this.#known = status.kind === 'open' ? undefined : status.length
    this.#lossAccepted = lossAccepted
    this.#began = env.now
    this.#sealedAt = env.now
  }

  /** The end of the journal, once it can be committed. */
  get end(): JournalEnd | undefined {
    if (!this.#goal || !this.#isRepaired(this.#goal)) return undefined
    const { length, hash, loss } = this.#goal
    return { length, hash, ...(loss ? { loss } : {}) }
  }

  /** What the recovery waits for, in words; empty if nothing is missing. */
  get waitingFor(): string {
    const need = this.#enough()
    const silent = this.#replicas.filter(({ store }) => !this.#answers.has(store)).map(({ peer }) => peer)
    const damaged = owing([...this.#answers.values()]).map(({ store }) => this.#peerOf(store))
    if (!this.#goal && damaged.length > 0)
      return `its journal is damaged at ${damaged.join(', ')}, and no replica that has answered has the lost records${silent.length > 0 ? `; missing: ${silent.join(', ')}` : ''}`
    if (!this.#goal)
      return `${Math.max(need, this.#answers.size + 1)} of ${this.#replicas.length} replicas of its journal must answer; missing: ${silent.join(', ')}`
    if (this.#isRepaired(this.#goal)) return ''
    return `its journal is being repaired; ${this.#holders.size} of ${need} replicas are complete`
  }

  get isSealed(): boolean {
    return this.#goal !== undefined
  }

  /** Some missing replicas must return, or an operator must accept the loss. */
  get lacksReplicas(): boolean {
    return this.#goal === undefined && this.#env.now - this.#waitingSince >= this.#env.settings.stepTimeoutMs
  }

  /** Only absent replicas can help. A replica within reach that has not sealed may know that the writer is alive. */
  get isStuck(): boolean {
    const hasAnswered = (replica: Replica): boolean =>
      this.#answers.has(replica.store) || !this.#isHere(replica)
    return this.lacksReplicas && this.#replicas.every(hasAnswered)
  }

  /** Sends (again) what the replicas have not answered. */
  ask(term: number, force: Force): void {
    if (this.end) return
    this.#asked++
    this.#forgetLostTail()
    const source = this.#source()
    const asksAll = this.#mayHaveChanged()
    if (asksAll) this.#sealedAt = this.#env.now
    for (const { peer, store } of this.#replicas) {
      if (asksAll || !this.#answers.has(store))
        this.#env.send(peer, {
          kind: 'seal',
          log: this.key,
          store,
          ordinal: this.#ordinal,
          ballot: { n: term, boot: this.#env.boot },
          registry: false,
          force,
        })
      if (this.#goal && source && !this.#holders.has(store) && this.#answers.has(store))
        this.#env.send(peer, {
          kind: 'fill',
          log: this.key,
          store,
          upTo: this.#goal.length,
          hash: this.#goal.hash,
          source,
        })
    }
  }

  /** Seal replies can go stale: a damaged replica may be repaired, or a repair's source found damaged. */
  #mayHaveChanged(): boolean {
    if (this.#env.now - this.#sealedAt < this.#env.settings.stepTimeoutMs) return false
    return this.#goal !== undefined || owing([...this.#answers.values()]).length > 0
  }

  /** Returns whether the answer was one that counts [only-sealed-replies-count]. */
  sealed(from: PeerId, message: SealedMessage): boolean {
    if (!this.#isReplica(from, message.store)) return false
    const { filled } = message
    // A seal's answer never changes, so repaired blocks come beside it [seal-reply-is-stable].
    const answer = filled && filled.length > message.length ? { ...message, ...filled } : message
    this.#answers.set(message.store, answer)
    this.#heardAt.set(message.store, this.#env.now)
    if (this.#goal?.loss && answer.length > this.#goal.length) this.#forgetGoal() // [loss-needs-consent]
    if (this.#goal && answer.length < this.#goal.length && this.#holders.has(message.store))
      this.#forgetGoal()
    this.#setGoal()
    if (this.#goal && answer.length >= this.#goal.length) this.#holders.add(message.store)
    return this.#goal !== undefined
  }

  held(from: PeerId, message: LogMessage & { kind: 'held' }): void {
    if (!this.#isReplica(from, message.store)) return
    this.#heardAt.set(message.store, this.#env.now)
    if (this.#goal && message.length >= this.#goal.length) this.#holders.add(message.store)
  }

  tick(): void {
    this.#setGoal()
  }

  #setGoal(): void {
    if (this.#goal) return
    const answers = [...this.#answers.values()]
    const best = answers.reduce<SealedMessage | undefined>(
      (longest, answer) => (longest && longest.length >= answer.length ? longest : answer),
      undefined,
    )
    const goal = this.#known === undefined ? this.#endOfOpen(answers, best) : this.#endOfKnown(best)
    if (!goal) return
    this.#goal = { ...goal, source: best && this.#peerOf(best.store), since: this.#env.now }
    for (const answer of answers) if (answer.length >= goal.length) this.#holders.add(answer.store)
  }

  /** [end-covers-acked], [damaged-copy-proves-nothing]. */
  #endOfOpen(answers: readonly SealedMessage[], best: SealedMessage | undefined): JournalEnd | undefined {
    if (best && answers.length >= this.#enough() && coversAcknowledged(answers, this.#replicas.length))
      return { length: best.length, hash: best.hash }
    return this.#endWithLoss(best)
  }

  #endOfKnown(best: SealedMessage | undefined): JournalEnd | undefined {
    if (best && this.#known !== undefined && best.length >= this.#known)
      return { length: this.#known, hash: '' }
    return this.#endWithLoss(best)
  }

  /** [loss-needs-consent]. */
  #endWithLoss(best: SealedMessage | undefined): JournalEnd | undefined {
    const { now, settings } = this.#env
    if (!this.#lossAccepted || now - this.#began < settings.absentPeerGraceMs) return undefined
    const loss = { answered: this.#answers.size, replicas: this.#replicas.length }
    return { length: best?.length ?? 0, hash: best?.hash ?? '', loss }
  }

  /**
   * If no reachable replica has the goal's length, repair is impossible. A majority lacks the tail, so it was never
   * acknowledged. The goal is then chosen again from the replicas that are reachable, or return [end-covers-acked],
   * [available-with-a-majority].
   */
  #forgetLostTail(): void {
    const canRepair = this.#replicas.some(
      (replica) => this.#isHere(replica) && this.#holders.has(replica.store),
    )
    if (!this.#goal || canRepair || this.#lossAccepted) return
    for (const replica of this.#replicas) if (!this.#isHere(replica)) this.#answers.delete(replica.store)
    this.#forgetGoal()
    this.#setGoal()
  }

  #forgetGoal(): void {
    this.#holders.clear()
    this.#goal = undefined
  }

  #isRepaired({ length, since }: RecoveryGoal): boolean {
    // If the journal had ended before, one complete copy is enough.
    const need = this.#known === undefined ? this.#enough() : 1
    if (this.#holders.size >= need) return true
    const waited = this.#env.now - since >= this.#env.settings.stepTimeoutMs
    return this.#lossAccepted && waited && (this.#holders.size > 0 || length === 0) // [loss-needs-consent]
  }

  /** [end-covers-acked]. A majority is better, because records that were not acknowledged yet then have more copies. */
  #enough(): number {
    const { length } = this.#replicas
    const here = this.#replicas.filter((replica) => this.#isHere(replica))
    const isLate = this.#env.now - this.#began >= this.#env.settings.stepTimeoutMs
    return here.length < majority(length) || isLate ? meetsEveryMajority(length) : majority(length)
  }

  #source(): PeerId | undefined {
    const able = this.#replicas.filter((replica) => this.#holders.has(replica.store) && this.#isHere(replica))
    return able[this.#asked % Math.max(1, able.length)]?.peer ?? this.#goal?.source
  }

  /** The replica is connected, or has just answered through a relay. */
  #isHere({ peer, store }: Replica): boolean {
    const { now, settings } = this.#env
    const heardAt = this.#heardAt.get(store) ?? Number.NEGATIVE_INFINITY
    return this.#env.reaches(peer) || now - heardAt < settings.stepTimeoutMs
  }

  #peerOf(store: StoreId): PeerId | undefined {
    return this.#replicas.find((replica) => replica.store === store)?.peer
  }

  #isReplica(peer: PeerId, store: StoreId): boolean {
    return this.#replicas.some((replica) => replica.store === store && replica.peer === peer)
  }
}
