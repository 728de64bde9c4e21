// The writer of one log: appends blocks, collects the keepers' acknowledgements, and asks the keepers to confirm that
// it may still write.
//
// W1 (guarantees R5) committed = acknowledged by a majority of the keepers. The writer's own store counts only if it is
//    a keeper.
// W2 a confirmation counts only answers to its own round, which started after the question.
// W3 `logSealed` from any keeper ends the writer: it acknowledges nothing more.
// W4 while there is a pointer to spread, a keeper's acknowledgement counts only once the keeper has shown that the
//    pointer is on its disk. Without that, it may be a late answer to an `append` that the candidate sent before there was
//    a pointer.
// W6 a keeper that missed a block gets it again, however busy the log is. Such a keeper answers later blocks without
//    taking them. A keeper that is only slow is silent meanwhile, and gets nothing twice while the log is busy.

import type { Env } from '../env.ts'
import type { LogKey, StoreId } from '../ids.ts'
import { invariant } from '../invariant.ts'
import { areLarge } from '../large-messages.ts'
import type { Keeper, LogClass, LogCopy, Pointer } from '../log-types.ts'
import type { LogMessage } from '../messages.ts'
import { decides, majorityLength } from '../quorum.ts'

/** A keeper that lacks a block after this time is behind. A busy one needs a second or two. */
const BEHIND_AFTER_MS = 5000

export interface WriterOwner {
  /** A majority has everything below `length`. */
  committed(length: number): void
  /** A keeper has sealed the log, which ends this writer. */
  sealed(): void
  /** A keeper does not know the log any more, and will never acknowledge again. */
  keeperLost?(keeper: Keeper): void
}

interface Replica {
  readonly keeper: Keeper
  /** Acknowledged length; -1 before the first answer. */
  acknowledged: number
  /** Length sent so far; blocks beyond it are fetched from the store when it catches up. */
  sent: number
  /** The log's length when the link was renewed, until the next answer. Missing blocks below it are not on their way. */
  relinkedAt: number
  /** Time of the last message that needs an answer. */
  askedAt: number
  /** Its answers in this time had no new block, although more were sent. An answer with a new block ends the stall (W6). */
  stall?: { readonly from: number; readonly to: number } | undefined
  proving: boolean
  confirmedRound: number
  lost: boolean
  /** Its last answer came from a copied store (keeper K10). */
  copied?: true
  /** True when there is no pointer to spread, or the keeper has stored it (W4). */
  informed: boolean
}

export class LogWriter {
  readonly key: LogKey
  readonly class: LogClass
  readonly order: number
  readonly #env: Env
  readonly #owner: WriterOwner
  readonly #pointer: Pointer | undefined
  readonly #replicas: Replica[]
  #length: number
  #appending = 0
  #bytes = 0
  #committed = 0
  #done = false
  /** The log's length when the keepers were last compared with it. */
  #compared = { at: Number.NEGATIVE_INFINITY, length: 0 }
  #behind: readonly LogCopy[] = []
  #round = 0
  #roundStartedAt = 0
  #roundWaiting: (() => void)[] = []
  #nextRoundWaiting: (() => void)[] = []

  constructor(
    env: Env,
    init: {
      key: LogKey
      class: LogClass
      order: number
      keepers: readonly Keeper[]
      length: number
      pointer?: Pointer
    },
    owner: WriterOwner,
  ) {
    this.#env = env
    this.key = init.key
    this.class = init.class
    this.order = init.order
    this.#length = init.length
    this.#pointer = init.pointer
    this.#owner = owner
    this.#replicas = init.keepers.map((keeper) => ({
      keeper,
      acknowledged: -1,
      sent: init.length,
      relinkedAt: 0,
      askedAt: 0,
      proving: false,
      confirmedRound: 0,
      lost: false,
      informed: init.pointer === undefined || keeper.store === env.store,
    }))
    for (const replica of this.#replicas) this.#ask(replica)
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
  get keepers(): readonly Keeper[] {
    return this.#replicas.map((replica) => replica.keeper)
  }

  /** The copies that have lacked a block for some seconds. */
  get behind(): readonly LogCopy[] {
    return this.#done ? [] : this.#behind
  }

  /** Appends one block. `then` receives its index once it is written here, before it is acknowledged. */
  append(block: Uint8Array, then: (index: number) => void): void {
    this.#appending++
    this.#bytes += block.byteLength
    this.#env.append(this.key, block, ({ length, proof }) => {
      this.#appending--
      if (this.#done) return
      invariant(length === this.#length + 1, 'a log has one writer, whose blocks are written in order')
      this.#length = length
      then(length - 1)
      for (const replica of this.#replicas) {
        const own = replica.keeper.store === this.#env.store
        if (own || (replica.sent === length - 1 && this.#env.reaches(replica.keeper.peer)))
          this.#send(replica, length - 1, own ? [] : [proof])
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

  /** Keepers that acknowledged everything below `length`. */
  holders(length: number): readonly Keeper[] {
    return this.#replicas.filter((each) => each.acknowledged >= length).map(({ keeper }) => keeper)
  }

  /** True when everything appended is acknowledged. */
  get drained(): boolean {
    return this.#appending === 0 && this.#committed >= this.#length
  }

  stop(): void {
    this.#done = true
  }

  handle(message: LogMessage): void {
    if (this.#done || !('store' in message)) return
    const replica = this.#replica(message.store)
    if (!replica) return
    if (message.kind === 'ack' || message.kind === 'confirmed') {
      if (message.copied) replica.copied = true
      else delete replica.copied
    }
    if (message.kind === 'ack') this.#acknowledged(replica, message.length)
    else if (message.kind === 'confirmed') this.#confirmed(replica, message.round)
    else if (message.kind === 'logSealed') {
      this.#done = true
      this.#owner.sealed()
    } else if (message.kind === 'unknown' && !replica.lost) {
      replica.lost = true
      this.#owner.keeperLost?.(replica.keeper)
    }
  }

  /**
   * A new connection to that peer. Messages on the old one may be lost, and the keeper may have started with a
   * damaged copy. So it is asked again how much it has.
   */
  reconnected(peer: string): void {
    for (const replica of this.#replicas)
      if (replica.keeper.peer === peer && replica.keeper.store !== this.#env.store) {
        replica.acknowledged = -1
        replica.sent = replica.relinkedAt = this.#length
        this.#ask(replica)
        if (this.#roundWaiting.length > 0 && !this.#done) this.#sendRound()
      }
  }

  /** The peer has shown that its pointer, with that log, is on its disk (W4). */
  pointerStored(peer: string, log: LogKey): void {
    if (this.#done || log !== this.key) return
    for (const replica of this.#replicas)
      if (replica.keeper.peer === peer && !replica.informed) {
        replica.informed = true
        this.#count()
      }
  }

  tick(): void {
    if (this.#done) return
    const { now, settings } = this.#env
    if (now - this.#compared.at >= BEHIND_AFTER_MS) {
      const lacks = ({ lost, acknowledged }: Replica) =>
        lost || Math.max(0, acknowledged) < this.#compared.length
      this.#behind = this.#replicas.filter(lacks).map(({ keeper }) => ({ log: this.key, peer: keeper.peer }))
      this.#compared = { at: now, length: this.#length }
    }
    for (const replica of this.#replicas) {
      const behind = replica.acknowledged < this.#length || !replica.informed
      const stalledMs = replica.stall ? replica.stall.to - replica.stall.from : 0 // W6
      if (!behind || replica.lost || Math.max(now - replica.askedAt, stalledMs) < settings.resendMs) continue
      if (this.#env.large.isUnderWay(replica.keeper.peer, this.key)) continue
      replica.sent = Math.max(0, replica.acknowledged)
      replica.stall = undefined
      this.#ask(replica)
    }
    if (this.#roundWaiting.length > 0 && now - this.#roundStartedAt >= settings.resendMs) this.#sendRound()
  }

  /** Keepers that have not acknowledged everything appended. */
  missing(): readonly Keeper[] {
    return this.#replicas
      .filter((replica) => replica.acknowledged < this.#length)
      .map((replica) => replica.keeper)
  }

  /** Sends the keeper its missing blocks, or asks for its length if none is known to be missing. */
  #ask(replica: Replica): void {
    if (this.#done || replica.lost || !this.#env.reaches(replica.keeper.peer)) return
    const own = replica.keeper.store === this.#env.store
    if (own || replica.acknowledged < 0 || replica.sent >= this.#length)
      return this.#send(replica, this.#length, [])
    if (replica.proving) return
    replica.proving = true
    replica.askedAt = this.#env.now
    const from = replica.sent
    this.#env.prove(this.key, from, this.#length, (proofs) => {
      replica.proving = false
      if (this.#done || replica.sent !== from || proofs.length === 0) return
      if (areLarge(proofs)) this.#env.large.sent(replica.keeper.peer, this.key)
      this.#send(replica, from, proofs)
    })
  }

  #send(replica: Replica, from: number, proofs: readonly Uint8Array[]): void {
    replica.askedAt = this.#env.now
    replica.sent = Math.max(replica.sent, from + proofs.length)
    const pointer = this.#pointer && !replica.informed ? { pointer: this.#pointer } : {}
    this.#env.send(replica.keeper.peer, {
      kind: 'append',
      log: this.key,
      store: replica.keeper.store,
      class: this.class,
      order: this.order,
      from,
      proofs,
      length: this.#length,
      commit: this.#committed,
      ...pointer,
    })
  }

  #acknowledged(replica: Replica, length: number): void {
    const { now } = this.#env
    const isStalled = length <= replica.acknowledged && replica.acknowledged < replica.sent
    replica.stall = isStalled ? { from: replica.stall?.from ?? now, to: now } : undefined

    // A keeper cannot have more than was appended, and a late answer with a smaller length changes nothing.
    replica.acknowledged = Math.max(replica.acknowledged, Math.min(length, this.#length))
    if (replica.acknowledged < replica.relinkedAt) replica.sent = replica.acknowledged
    replica.relinkedAt = 0
    if (replica.acknowledged >= replica.sent) this.#env.large.arrived(replica.keeper.peer, this.key)
    if (replica.acknowledged >= replica.sent && replica.sent < this.#length) {
      replica.sent = replica.acknowledged
      this.#ask(replica)
    }
    this.#count()
  }

  #count(): void {
    const counted = this.#replicas.map(({ acknowledged, informed }) => (informed ? acknowledged : -1))
    const sure = counted.map((length, i) => (this.#replicas[i]?.copied ? -1 : length))
    const committed = Math.max(majorityLength(sure), Math.min(...counted))
    if (committed > this.#committed) {
      invariant(!this.#done, 'no commit after the end of a writer')
      invariant(committed <= this.#length, 'only written blocks are committed')
      invariant(2 * this.holders(committed).length > this.#replicas.length, 'a commit has a majority')
      this.#committed = committed
      this.#owner.committed(committed)
    }
  }

  #startRound(): void {
    this.#round++
    this.#sendRound()
  }

  #sendRound(): void {
    this.#roundStartedAt = this.#env.now
    for (const { keeper, confirmedRound, lost } of this.#replicas)
      if (confirmedRound < this.#round && !lost)
        this.#env.send(keeper.peer, {
          kind: 'confirm',
          log: this.key,
          store: keeper.store,
          round: this.#round,
        })
  }

  #confirmed(replica: Replica, round: number): void {
    replica.confirmedRound = Math.max(replica.confirmedRound, round)
    if (this.#roundWaiting.length === 0) return
    const answers = this.#replicas.filter((each) => each.confirmedRound >= this.#round)
    if (!decides(answers, this.#replicas.length)) return
    const waiting = this.#roundWaiting
    this.#roundWaiting = this.#nextRoundWaiting
    this.#nextRoundWaiting = []
    if (this.#roundWaiting.length > 0) this.#startRound()
    for (const then of waiting) then()
  }

  #replica(store: StoreId): Replica | undefined {
    return this.#replicas.find((replica) => replica.keeper.store === store)
  }
}
