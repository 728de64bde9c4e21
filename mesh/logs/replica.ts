// A replica: one store's copies of logs, and its answers about them (docs/internals/protocol.md). promises.ts has its
// promises, repairs.ts gets missing blocks, and kept-logs.ts knows which logs there are.
//
// - [no-ack-after-seal] No record of a sealed log is acknowledged: the flag is tested after the write, and a seal
//   drains writes first. Otherwise a replaced host still answers calls.
// - [sync-before-reply] Blocks, promises, seals and acceptances are synced before they are answered. Otherwise a
//   restart erases them, and a log gets two successors.
// - [unknown-is-no-vote] A message for another store, or about a log that this store has dropped, is answered
//   `unknown`. `unknown` is never a vote. Part of [lost-data-never-votes].
// - [refuse-old-generation] A registry log from an earlier generation than this store's is neither acknowledged,
//   confirmed nor voted on. Its writer and its candidates get the pointer instead.
// - [admitted-before-voting] A process answers requests about journals only once the registry has admitted it. The
//   admission finds out whether an older state of the disk was put back, which must not vote. Registry logs cannot wait
//   for that. Part of [lost-data-never-votes].
// - [dropped-log-stays-dropped] A log that may have been dropped and forgotten is not begun again: see kept-logs.ts.
//   Part of [lost-data-never-votes].
// - [copied-store-needs-all] A store whose directory was copied may be older than its promises. Until the registry has
//   admitted it, its answers about registry logs count only together with those of all other replicas (quorum.ts), so
//   that every replica with newer state is heard. If the copy may have been made while its peer ran, the store does not
//   answer at all. Part of [lost-data-never-votes].
// - [lost-data-never-votes] A replica is a store. A peer that lost its disk is a new replica, and never votes for the old
//   one. A damaged copy reports its former length.

import type { Env } from '../env.ts'
import type { LogKey, PeerId, StoreId } from '../ids.ts'
import { invariant } from '../invariant.ts'
import { areLarge } from '../large-messages.ts'
import type { LogMessage } from '../messages.ts'
import type { PointerStore } from '../pointer.ts'
import { drain, formerLength, type KeptLog, type KeptLogs, soundLength } from './kept-logs.ts'
import { Promises, type PromisesDelegate } from './promises.ts'
import type { Repairs } from './repairs.ts'

/** Limit on messages buffered until admission, without their blocks: some hundred KB. Senders resend the rest. */
const MAX_EARLY = 1024

export class LogReplica {
  readonly #env: Env
  readonly #pointers: PointerStore
  readonly #logs: KeptLogs
  readonly #promises: Promises
  readonly #repairs: Repairs
  /** Messages that arrived before this process was admitted [admitted-before-voting]. */
  #early: (() => void)[] | undefined = []

  constructor(
    env: Env,
    pointers: PointerStore,
    logs: KeptLogs,
    repairs: Repairs,
    delegate: PromisesDelegate,
  ) {
    this.#env = env
    this.#pointers = pointers
    this.#logs = logs
    this.#promises = new Promises(env, pointers, logs, delegate)
    this.#repairs = repairs
  }

  /** The registry has admitted this process, and so this disk. */
  admitted(): void {
    const early = this.#early
    this.#early = undefined
    for (const handle of early ?? []) handle()
  }

  /** An upper bound for the length that `store` has ever acknowledged. Infinity if this store cannot tell [lost-data-never-votes]. */
  mostAcknowledged(key: LogKey, store: StoreId): number {
    const log = this.#logs.get(key)
    const mayVote = store === this.#env.store && this.#early === undefined && !this.#env.copied
    return mayVote && log && !log.sealing && log.hardState.retired !== true
      ? formerLength(log)
      : Number.POSITIVE_INFINITY
  }

  handle(from: PeerId, message: LogMessage): void {
    if (this.#early && this.#isTooEarly(message)) {
      const kept = message.kind === 'append' ? { ...message, proofs: [] } : message
      // By then this peer may have read that the sender was expelled.
      if (this.#early.length < MAX_EARLY)
        this.#early.push(() => this.#env.isHost(from) && this.handle(from, kept))
      return
    }
    switch (message.kind) {
      case 'append':
        return this.#append(from, message)
      case 'seal':
        return this.#promises.seal(from, message)
      case 'accept':
        return this.#promises.accept(from, message)
      case 'fill':
        return this.#repairs.fill(from, message)
      case 'confirm':
        return this.#confirm(from, message)
      case 'peek':
        return this.#peek(from, message)
      case 'fetch':
        return this.#fetch(from, message)
      case 'fetched':
        return this.#repairs.fetched(message)
    }
  }

  /** [admitted-before-voting], [copied-store-needs-all]. */
  #isTooEarly(message: LogMessage): boolean {
    const isTorn = this.#env.copied === 'torn'
    switch (message.kind) {
      case 'append':
        return isTorn || message.class !== 'registry'
      case 'seal':
        return isTorn || !message.registry
      case 'accept':
        return isTorn
      case 'fill':
      case 'confirm':
        return isTorn || this.#logs.get(message.log)?.hardState.class !== 'registry'
      default:
        return false
    }
  }

  #append(from: PeerId, message: LogMessage & { kind: 'append' }): void {
    const env = this.#env
    const answerUnknown = () => env.send(from, { kind: 'unknown', log: message.log, store: message.store })
    if (message.store !== env.store) return answerUnknown()
    const pointer = this.#pointers.current
    if (this.#logs.isForgotten(message.log, message.class, message.ordinal, pointer))
      return message.class === 'registry' ? this.#pointers.sendTo(from) : answerUnknown()
    const log = this.#logs.open(message.log, message.class, message.ordinal)
    if (log.hardState.retired === true) return answerUnknown()
    if (this.#logs.isOutdated(log, pointer)) return this.#pointers.sendTo(from) // [refuse-old-generation]
    log.heardAt = env.now
    if (log.sealing) return this.#answerSealed(from, log)
    const write = () => {
      if (log.sealing) return this.#answerSealed(from, log)
      if (from === env.self) {
        log.length = Math.max(log.length, message.length)
        return this.#written(from, log)
      }
      if (log.unreadable !== undefined) return this.#written(from, log)
      const hasGap = message.from > Math.max(log.length, log.expected)
      const refused = hasGap ? (message.pass ?? 0) : undefined // [resend-missed-blocks]
      if (message.proofs.length === 0) return this.#written(from, log, refused)
      const end = message.from + message.proofs.length
      if (!hasGap) log.expected = Math.max(log.expected, end)
      log.writesInFlight++
      env.ingest(message.log, message.proofs, (length) => {
        log.writesInFlight--
        if (length !== null) log.length = Math.max(log.length, length)
        else
          env.event({
            kind: 'warning',
            code: 'BAD_PROOF',
            text: `${from} sent blocks of log ${message.log} that do not verify`,
          })
        if (!hasGap && log.length < end) log.expected = 0
        this.#written(from, log, refused)
        drain(log)
      })
    }
    const store = () => this.#logs.whenStored(log, write)
    if (!message.pointer) return store()
    this.#pointers.adopt(message.pointer, () => {
      this.#pointers.sendTo(from)
      store()
    })
  }

  /** Acknowledges the written blocks once they are synced [sync-before-reply]. */
  #written(from: PeerId, log: KeptLog, refused?: number): void {
    if (log.sealing) return this.#answerSealed(from, log)
    if (log.synced >= log.length) return this.#acknowledge(from, log, log.length, refused)
    const length = log.length
    log.writesInFlight++
    this.#env.sync(() => {
      log.writesInFlight--
      log.synced = Math.max(log.synced, length)
      if (log.sealing) this.#answerSealed(from, log)
      else this.#acknowledge(from, log, length, refused)
      drain(log)
    })
  }

  /** Acknowledges only the readable prefix: a block is of little use without those before it. */
  #acknowledge(to: PeerId, log: KeptLog, synced: number, refused?: number): void {
    const length = Math.min(synced, soundLength(log))
    invariant(!log.sealing && log.hardState.seal === undefined, 'no acknowledgement after a seal')
    invariant(length <= log.synced, 'only synced blocks are acknowledged')
    const { store, hearsay } = this.#env
    this.#env.send(to, {
      kind: 'ack',
      log: log.hardState.key,
      store,
      length,
      ...(refused !== undefined && { refused }),
      ...hearsay,
    })
  }

  #answerSealed(to: PeerId, log: KeptLog): void {
    this.#env.send(to, { kind: 'logSealed', log: log.hardState.key, store: this.#env.store })
  }

  #confirm(from: PeerId, message: LogMessage & { kind: 'confirm' }): void {
    const env = this.#env
    const { store } = env
    const log = this.#logs.get(message.log)
    if (message.store !== store || log?.hardState.retired === true)
      return env.send(from, { kind: 'unknown', log: message.log, store: message.store })
    // The log is not known yet: the writer's first `append` is still on its way, and the writer will ask again.
    if (!log) return
    if (this.#logs.isOutdated(log, this.#pointers.current)) return this.#pointers.sendTo(from) // [refuse-old-generation]
    log.heardAt = env.now
    if (log.sealing) return this.#answerSealed(from, log)
    env.send(from, { kind: 'confirmed', log: message.log, store, round: message.round, ...env.hearsay })
  }

  /** [quorum-read-meets-commit]. A peer that gets no answer asks the head. */
  #peek(from: PeerId, message: LogMessage & { kind: 'peek' }): void {
    const env = this.#env
    const log = this.#logs.get(message.log)
    if (message.log !== this.#pointers.current?.key) return this.#pointers.sendTo(from) // [refuse-old-generation]
    if (log === undefined || log.sealing || log.hardState.retired === true || env.copied === 'torn') return
    env.send(from, {
      ...message,
      kind: 'peeked',
      store: env.store,
      length: formerLength(log),
      ...env.hearsay,
    })
  }

  /** An answer without proofs says that the copy is damaged. */
  #fetch(from: PeerId, message: LogMessage & { kind: 'fetch' }): void {
    const log = this.#logs.get(message.log)
    if (!log || log.hardState.retired === true || formerLength(log) <= message.from) return
    const name = `${message.log} ${message.from} ${message.id}`
    if (this.#env.large.isUnderWay(from, name)) return
    this.#env.prove(message.log, message.from, Math.min(message.upTo, log.length), (proofs) => {
      if (areLarge(proofs)) this.#env.large.sent(from, name)
      this.#env.send(from, { kind: 'fetched', log: message.log, from: message.from, id: message.id, proofs })
    })
  }
}
