// The writer of one log: appends blocks, collects the replicas' acknowledgements, and asks the replicas to confirm that
// it may still write.
//
// A writes a log with the replicas A, B and C, which all have 5 blocks. A replica always answers with its length:
//
//                                                                          A   B   C   committed
//     A appends two blocks, and sends each without waiting for an answer   5   5   5   5
//     A's own store acknowledges both                                      7   5   5   5
//     B acknowledges the first                                             7   6   5   6
//     C has missed the first, so it refuses the second, and says "5"       7   6   5   6
//     B acknowledges the second                                            7   7   5   7
//     A sends C both again, from A's store                                 7   7   7   7
//
// So a slow replica delays nobody. A commit also shows that A has not been replaced, because a recovery first seals the log
// at so many replicas that no majority is left. A read appends nothing, so it needs another proof: `confirm` asks the
// replicas in a numbered *round*, and waits for a majority. Reads that arrive during round 3 all share round 4, because the
// answers to round 3 may have been given before they arrived.
//
// - [commit-by-majority] Committed = acknowledged by a majority of the replicas. The writer's own store counts only if
//   it is a replica.
// - [confirm-in-fresh-round] A confirmation counts only answers to its own round, which started after the request.
//   Otherwise a host that was replaced meanwhile answers a read from an old state.
// - [confirm-widens] A round of a journal first goes only to the majority that decided the round before. If it is
//   still open at the next tick, it goes to all. Otherwise one silent replica would delay every read. The registry's
//   rounds always go to all, because they are also the head's heartbeats.
// - [seal-ends-writer] `logSealed` from any replica ends the writer: it acknowledges nothing more. Otherwise a replica
//   that sealed the log may count as one that has all of it.
// - [ack-needs-pointer] While there is a pointer to spread, a replica's acknowledgement counts only once the replica has
//   shown that the pointer is on its disk. Without that, it may be a late answer to an `append` that the candidate sent
//   before there was a pointer.
// - [resend-missed-blocks] A replica that missed a block refuses the next `append`, and then gets the block again. After a silence
//   or a new link, it gets an `append` without blocks, which it can refuse, too.
// - [resend-only-after-refusal] Nothing else makes the writer send a block twice. A replica that is only slow would fall further
//   behind with each copy. The refusals of one gap all name the same *pass*, so only the first of them counts.
// - [fixed-replica-set] The replicas of a log never change while it can grow: new replicas get a new log. Only a cold
//   segment gets other replicas [copy-before-replica-swap].

import type { Env } from '../env.ts'
import type { LogKey, StoreId } from '../ids.ts'
import { invariant } from '../invariant.ts'
import { bytesIn, LARGE_BYTES, LONGEST_PAUSE } from '../large-messages.ts'
import type { LogClass, LogCopy, Pointer, Replica, ReplicaBacklog } from '../log-types.ts'
import type { LogMessage } from '../messages.ts'
import { decides, majorityLength } from '../quorum.ts'
import { type Receiver, Uplink } from './uplink.ts'

/** A replica that lacks a block after this time is behind. A busy one needs a second or two. */
const BEHIND_AFTER_MS = 5000

export interface WriterDelegate {
  /** A majority has everything below `length`. */
  committed(length: number): void
  /** A replica has sealed the log, which ends this writer. */
  sealed(): void
  /** A replica does not know the log any more, and will never acknowledge again. */
  replicaLost?(replica: Replica): void
}

interface ReplicaProgress extends Receiver {
  readonly replica: Replica
  /** Acknowledged length; -1 before the first answer. */
  acknowledged: number
  /** Length sent so far; blocks beyond it are fetched from the store when it catches up. */
  sent: number
  /** Counts the new links and the refusals after which `sent` went back [resend-only-after-refusal]. */
  pass: number
  /** When `sent` last went back, and how long a replica that has made no progress since then waits for the next time. */
  rewound?: { readonly at: number; readonly pauseMs: number } | undefined
  /** Time of the last message that needs an answer. */
  askedAt: number
  proving: boolean
  /** The store could not read the replica's next block, and is not asked again before this time. */
  unreadableUntil: number
  confirmedRound: number
  lost: boolean
  /** Its last answer came from a copied store [copied-store-needs-all]. */
  copied?: true
  /** True when there is no pointer to spread, or the replica has stored it [ack-needs-pointer]. */
  informed: boolean
}

export class LogWriter {
  readonly key: LogKey
  readonly class: LogClass
  readonly ordinal: number
  readonly #env: Env
  readonly #delegate: WriterDelegate
  readonly #pointer: Pointer | undefined
  readonly #progress: ReplicaProgress[]
  readonly #uplink: Uplink
  /** Only for {@link backlogs}. */
  readonly #largeBlocks: { readonly blockNumber: number; readonly bytes: number }[] = []
  #length: number
  #appending = 0
  #bytes = 0
  #committed = 0
  #done = false
  /** The log's length when the replicas were last compared with it. */
  #compared = { at: Number.NEGATIVE_INFINITY, length: 0 }
  #behind: readonly ReplicaProgress[] = []
  #round = 0
  /** When the open round goes to all replicas that have not answered it. */
  #roundDueAt = 0
  /** The replicas whose answers decided the last round. */
  #quorum: readonly ReplicaProgress[] | undefined
  #roundWaiting: (() => void)[] = []
  #nextRoundWaiting: (() => void)[] = []

  constructor(
    env: Env,
    init: {
      key: LogKey
      class: LogClass
      ordinal: number
      replicas: readonly Replica[]
      length: number
      pointer?: Pointer
    },
    delegate: WriterDelegate,
  ) {
    this.#env = env
    this.key = init.key
    this.class = init.class
    this.ordinal = init.ordinal
    this.#length = init.length
    this.#pointer = init.pointer
    this.#delegate = delegate
    this.#progress = init.replicas.map((replica) => ({
      replica,
      acknowledged: -1,
      sent: init.length,
      pass: 0,
      large: [],
      askedAt: 0,
      proving: false,
      unreadableUntil: Number.NEGATIVE_INFINITY,
      confirmedRound: 0,
      lost: false,
      informed: init.pointer === undefined || replica.store === env.store,
    }))
    this.#uplink = new Uplink(env, this.#progress)
    for (const progress of this.#progress) this.#ask(progress)
  }

  /** Blocks appended here, acknowledged or not. */
  get length(): number {
    return this.#length
  }
  get appending(): number {
    return this.#appending
  }
  get bytes(): number {
    return this.#bytes
  }
  get committed(): number {
    return this.#committed
  }
  get done(): boolean {
    return this.#done
  }
  get replicas(): readonly Replica[] {
    return this.#progress.map((progress) => progress.replica)
  }

  /** The replicas that have lagged for some seconds. */
  get behind(): readonly LogCopy[] {
    return this.#done ? [] : this.#behind.map(({ replica }) => ({ log: this.key, peer: replica.peer }))
  }

  /** For people who wonder what a transfer waits for. */
  get backlogs(): readonly ReplicaBacklog[] {
    return this.#progress.map(({ replica: { peer }, acknowledged }) => {
      const missing = this.#largeBlocks.filter(({ blockNumber }) => blockNumber >= acknowledged)
      const largeBytes = missing.reduce((sum, { bytes }) => sum + bytes, 0)
      return { log: this.key, peer, acknowledged, largeBytes }
    })
  }

  /** When a tick has to repeat or widen the open confirmation round. */
  get roundDueAt(): number {
    return this.#done || this.#roundWaiting.length === 0 ? Number.POSITIVE_INFINITY : this.#roundDueAt
  }

  /** Appends one block. `then` receives its number once it is written here, before it is acknowledged. */
  append(block: Uint8Array, then: (blockNumber: number) => void): void {
    this.#appending++
    const bytes = block.byteLength
    this.#bytes += bytes
    this.#env.append(this.key, block, ({ length, proof }) => {
      this.#appending--
      if (this.#done) return
      invariant(length === this.#length + 1, 'a log has one writer, whose blocks are written in order')
      if (bytes >= LARGE_BYTES) this.#largeBlocks.push({ blockNumber: length - 1, bytes })
      this.#length = length
      then(length - 1)
      for (const progress of this.#progress) {
        const own = progress.replica.store === this.#env.store
        const isNext = progress.sent === length - 1 && this.#env.reaches(progress.replica.peer)
        if (own || (isNext && this.#uplink.takes(progress, proof.byteLength)))
          this.#send(progress, length - 1, own ? [] : [proof])
      }
    })
  }

  /** Runs `then` when a majority has answered a round that started after this call. */
  confirm(then: () => void): void {
    if (this.#roundWaiting.length > 0) {
      this.#nextRoundWaiting.push(then)
      return
    }
    this.#roundWaiting.push(then)
    this.#startRound()
  }

  /** Replicas that acknowledged everything below `length`. */
  holders(length: number): readonly Replica[] {
    return this.#progress.filter((each) => each.acknowledged >= length).map(({ replica }) => replica)
  }

  /** True when everything appended is acknowledged. */
  get drained(): boolean {
    return this.#appending === 0 && this.#committed >= this.#length
  }

  /** A replica is getting large blocks, or is about to. */
  get isTransferring(): boolean {
    return this.#progress.some(({ large, proving }) => proving || large.length > 0)
  }

  /** For how long the replicas have been waited for since `since`, without the time in which large blocks were moving. */
  waitedMs(since: number): number {
    const { now, transferLags } = this.#env
    const lags = this.missing().map(({ peer }) => transferLags.lagMs(peer))
    return now - Math.max(since, this.#uplink.advancedAt) - Math.max(0, ...lags)
  }

  stop(): void {
    this.#done = true
  }

  handle(message: LogMessage): void {
    if (this.#done || !('store' in message)) return
    const progress = this.#progressOf(message.store)
    if (!progress) return
    if (message.kind === 'ack' || message.kind === 'confirmed') {
      if (message.copied) progress.copied = true
      else delete progress.copied
    }
    if (message.kind === 'ack') this.#acknowledged(progress, message.length, message.refused)
    else if (message.kind === 'confirmed') this.#confirmed(progress, message.round)
    else if (message.kind === 'logSealed') {
      this.#done = true
      this.#delegate.sealed()
    } else if (message.kind === 'unknown' && !progress.lost) {
      progress.lost = true
      this.#delegate.replicaLost?.(progress.replica)
    }
  }

  /**
   * A new connection to that peer. Messages on the old one may be lost, and the replica may have started with a
   * damaged copy. So it is asked again how much it has.
   */
  reconnected(peer: string): void {
    for (const progress of this.#progress)
      if (progress.replica.peer === peer && progress.replica.store !== this.#env.store) {
        progress.acknowledged = -1
        progress.pass++
        progress.rewound = undefined // [new-link-resets-backoff]
        progress.large = []
        this.#ask(progress)
        if (this.#roundWaiting.length > 0 && !this.#done) this.#sendRound()
      }
  }

  /** The peer has shown that its pointer, with that log, is on its disk [ack-needs-pointer]. */
  pointerStored(peer: string, log: LogKey): void {
    if (this.#done || log !== this.key) return
    for (const progress of this.#progress)
      if (progress.replica.peer === peer && !progress.informed) {
        progress.informed = true
        this.#count()
      }
  }

  tick(): void {
    if (this.#done) return
    const { now, settings, transferLags } = this.#env
    const lacks = ({ lost, acknowledged }: ReplicaProgress) =>
      lost || Math.max(0, acknowledged) < this.#compared.length
    // One that will pass the next comparison counts at once, because a rolling restart waits for it.
    this.#behind = this.#behind.filter(lacks)
    if (now - this.#compared.at >= BEHIND_AFTER_MS) {
      this.#behind = this.#progress.filter(lacks)
      this.#compared = { at: now, length: this.#length }
    }
    for (const progress of this.#progress) {
      const behind = progress.acknowledged < this.#length || !progress.informed
      if (!behind || this.#catchUp(progress)) continue
      if (transferLags.waitedMs(progress.replica.peer, progress.askedAt) >= settings.resendMs)
        this.#ask(progress)
    }
    if (now >= this.roundDueAt) this.#sendRound()
  }

  /** Replicas that have not acknowledged everything appended. */
  missing(): readonly Replica[] {
    return this.#progress
      .filter((progress) => progress.acknowledged < this.#length)
      .map((progress) => progress.replica)
  }

  /** Asks the replica for its length, and whether it has got all that was sent [resend-missed-blocks]. */
  #ask(progress: ReplicaProgress): void {
    if (this.#isReachable(progress)) this.#send(progress, progress.sent, [])
  }

  /** Sends the replica the next blocks from the store, if it is ready for them. True while they are being read. */
  #catchUp(progress: ReplicaProgress): boolean {
    if (progress.proving) return true
    const isOwn = progress.replica.store === this.#env.store
    const isReady = progress.acknowledged >= progress.sent || this.#uplink.takesMore(progress)
    if (isOwn || progress.sent >= this.#length || !isReady || !this.#isReachable(progress)) return false
    if (this.#env.now < progress.unreadableUntil || this.#uplink.holdsBack(progress)) return false
    progress.proving = true
    const from = progress.sent
    this.#env.prove(this.key, from, this.#length, (proofs) => {
      progress.proving = false
      if (this.#done) return
      if (proofs.length === 0) progress.unreadableUntil = this.#env.now + this.#env.settings.resendMs
      else if (progress.sent === from) this.#send(progress, from, proofs)
      this.#catchUp(progress)
    })
    return true
  }

  #isReachable({ lost, replica }: ReplicaProgress): boolean {
    return !this.#done && !lost && this.#env.reaches(replica.peer)
  }

  #send(progress: ReplicaProgress, from: number, proofs: readonly Uint8Array[]): void {
    progress.askedAt = this.#env.now
    progress.sent = Math.max(progress.sent, from + proofs.length)
    if (progress.sent === this.#length) progress.waitingSince = undefined
    this.#uplink.sent(progress, progress.sent, bytesIn(proofs))
    const pointer = this.#pointer && !progress.informed ? { pointer: this.#pointer } : {}
    this.#env.send(progress.replica.peer, {
      kind: 'append',
      log: this.key,
      store: progress.replica.store,
      class: this.class,
      ordinal: this.ordinal,
      from,
      proofs,
      length: this.#length,
      commit: this.#committed,
      ...pointer,
      ...(progress.pass > 0 && { pass: progress.pass }),
    })
  }

  #acknowledged(progress: ReplicaProgress, length: number, refused?: number): void {
    if (length > progress.acknowledged && refused === undefined) progress.rewound = undefined
    // A replica cannot have more than was appended, and a late answer with a smaller length changes nothing.
    progress.acknowledged = Math.max(progress.acknowledged, Math.min(length, this.#length))
    progress.sent = Math.max(progress.sent, progress.acknowledged)
    this.#uplink.acknowledged(progress)
    if (refused === progress.pass) this.#rewind(progress)
    this.#catchUp(progress)
    this.#count()
  }

  /** A replica that cannot store the blocks refuses each pass, so there are pauses [large-resends-back-off]. */
  #rewind(progress: ReplicaProgress): void {
    const { now, settings } = this.#env
    const { rewound, large } = progress
    if (rewound !== undefined && now - rewound.at < rewound.pauseMs) return
    const doubledMs = Math.min(LONGEST_PAUSE * settings.resendMs, 2 * (rewound?.pauseMs ?? settings.resendMs))
    progress.rewound = { at: now, pauseMs: large.length > 0 ? doubledMs : settings.resendMs }
    progress.pass++
    progress.sent = progress.acknowledged
    progress.large = []
  }

  #count(): void {
    const counted = this.#progress.map(({ acknowledged, informed }) => (informed ? acknowledged : -1))
    const sure = counted.map((length, i) => (this.#progress[i]?.copied ? -1 : length))
    const committed = Math.max(majorityLength(sure), Math.min(...counted))
    if (committed > this.#committed) {
      invariant(!this.#done, 'no commit after the end of a writer')
      invariant(committed <= this.#length, 'only written blocks are committed')
      invariant(2 * this.holders(committed).length > this.#progress.length, 'a commit has a majority')
      this.#committed = committed
      this.#delegate.committed(committed)
    }
  }

  #startRound(): void {
    this.#round++
    const quorum = this.class === 'registry' ? undefined : this.#quorum
    if (!quorum?.every(({ lost, replica }) => !lost && this.#env.reaches(replica.peer)))
      return this.#sendRound()
    this.#sendRound(quorum, 0) // [confirm-widens]
  }

  #sendRound(
    to: readonly ReplicaProgress[] = this.#progress,
    patienceMs = this.#env.settings.resendMs,
  ): void {
    this.#roundDueAt = this.#env.now + patienceMs
    for (const { replica, confirmedRound, lost } of to)
      if (confirmedRound < this.#round && !lost)
        this.#env.send(replica.peer, {
          kind: 'confirm',
          log: this.key,
          store: replica.store,
          round: this.#round,
        })
  }

  #confirmed(progress: ReplicaProgress, round: number): void {
    progress.confirmedRound = Math.max(progress.confirmedRound, round)
    if (this.#roundWaiting.length === 0) return
    const answers = this.#progress.filter((each) => each.confirmedRound >= this.#round)
    if (!decides(answers, this.#progress.length)) return
    this.#quorum = answers
    const waiting = this.#roundWaiting
    this.#roundWaiting = this.#nextRoundWaiting
    this.#nextRoundWaiting = []
    if (this.#roundWaiting.length > 0) this.#startRound()
    for (const then of waiting) then()
  }

  #progressOf(store: StoreId): ReplicaProgress | undefined {
    return this.#progress.find((progress) => progress.replica.store === store)
  }
}
