// A replica's promises about a log: it seals the log for a ballot, and accepts a successor of a registry log. These are
// the two halves of Paxos at an acceptor (docs/internals/protocol.md).
//
// - [seal-reply-is-stable] A seal's answer never changes: length and hash are stored with it. Blocks that a repair has
//   added to a journal since are reported beside it, once they are on disk. So the last remaining copy can report all of
//   them.
// - [live-writer-blocks-seal] If a peer considers a writer dead or late without a proof, replicas that the writer still
//   answers refuse the seal. It is not enough that they hear the writer, because a peer that receives nothing can still
//   send.
// - [seal-counts-owed-blocks] A seal counts every block that the copy ever had. If the copy is damaged, the answer says
//   how many it has and how many it had (`owed`), so that the lost ones are not taken for unacknowledged (quorum.ts).
//   Part of [lost-data-never-votes].
// - [no-vote-on-forgotten-log] A replica does not vote on a log that it may have forgotten, together with an acceptance.
//   It forgets only registry logs that are older than its pointer. If it does not know the log of the pointer itself,
//   it was away when that term began, and votes with an empty copy. Part of [one-successor] and
//   [lost-data-never-votes].

import type { Env } from '../env.ts'
import type { LogKey, PeerId } from '../ids.ts'
import { invariant } from '../invariant.ts'
import type { Ballot, LogHardState, Successor } from '../log-types.ts'
import type { LogMessage, SealedMessage } from '../messages.ts'
import type { PointerStore } from '../pointer.ts'
import { compareBallots } from './ballot.ts'
import { formerLength, type KeptLog, type KeptLogs, soundLength, whenDrained } from './kept-logs.ts'

export interface PromisesDelegate {
  /** This store has given its promise to a ballot. */
  promised(log: LogKey, ballot: Ballot): void
  /**
   * The writer of that log answers this peer in time, or is a head that needs slow links (verdict.ts). Also asks the writer
   * again, because its last answer may be old.
   */
  reachesWriter(log: LogKey): boolean
}

type HeldLog = Partial<Pick<SealedMessage, 'length' | 'hash' | 'owed' | 'filled'>>

export class Promises {
  readonly #env: Env
  readonly #pointers: PointerStore
  readonly #logs: KeptLogs
  readonly #delegate: PromisesDelegate

  constructor(env: Env, pointers: PointerStore, logs: KeptLogs, delegate: PromisesDelegate) {
    this.#delegate = delegate
    this.#env = env
    this.#pointers = pointers
    this.#logs = logs
  }

  seal(from: PeerId, message: LogMessage & { kind: 'seal' }): void {
    const env = this.#env
    if (message.store !== env.store)
      return env.send(from, { kind: 'unknown', log: message.log, store: message.store })
    const pointer = this.#pointers.current
    const logClass = message.registry ? 'registry' : 'journal'
    const known = this.#logs.get(message.log)
    if (message.registry && !known && pointer?.key !== message.log)
      return this.#refuse(from, message, message.ordinal)
    if (this.#logs.isForgotten(message.log, logClass, message.ordinal, pointer))
      return env.send(from, { kind: 'unknown', log: message.log, store: message.store })
    if (
      known &&
      message.registry &&
      pointer &&
      pointer.key !== message.log &&
      (this.#isBefore(message.log, known, pointer.term) || this.#logs.isOutdated(known, pointer))
    )
      return env.send(from, { kind: 'pointer', pointer })
    if (known?.hardState.retired === true)
      return env.send(from, { kind: 'unknown', log: message.log, store: message.store })
    // [live-writer-blocks-seal]. A journal may be silent for a long time, but the registry's writer sends something all
    // the time.
    const isSilent = known && message.registry && env.now - known.heardAt >= env.settings.stickinessMs
    if (message.force === 'none' && !known?.sealing && !isSilent && this.#delegate.reachesWriter(message.log))
      return env.send(from, { kind: 'busy', log: message.log, store: env.store, ballot: message.ballot })
    const log = this.#logs.open(message.log, logClass, message.ordinal)
    const promised = log.hardState.promised
    if (message.registry && promised && compareBallots(message.ballot, promised) < 0)
      return this.#nack(from, message, promised)
    this.#promise(log, message.ballot, undefined, ({ seal, accepted }) => {
      if (!seal) return
      const answer = (held: HeldLog) =>
        env.send(from, {
          kind: 'sealed',
          log: message.log,
          store: env.store,
          ballot: message.ballot,
          ...seal,
          ...held,
          ...(accepted ? { accepted } : {}),
          ...env.hearsay,
        })
      this.#withHeld(log, seal.length, answer)
    })
  }

  /**
   * How the copy differs from its seal: a repair has added blocks [seal-reply-is-stable], or some are lost
   * [seal-counts-owed-blocks].
   */
  #withHeld(log: KeptLog, sealed: number, then: (held: HeldLog) => void): void {
    const { key, class: logClass, owed } = log.hardState
    const before = this.#heldLength(log)
    const isFilled = logClass !== 'registry' && before > sealed
    if (before >= sealed && !isFilled && owed === undefined) return then({})
    // Blocks that came after the seal count only once they are on disk.
    this.#env.sync(() => {
      if (log.hardState.retired === true) return
      const length = Math.min(before, this.#heldLength(log))
      if (length < sealed) return then({ length, hash: '', owed: sealed })
      if (!isFilled || length === sealed || log.unreadable !== undefined) return then({})
      this.#env.hash(key, length, (hash) => then({ filled: { length, hash } }))
    })
  }

  /** A sole registry replica ignores damage: it has the blocks in memory, and only a new term can rewrite them. */
  #heldLength(log: KeptLog): number {
    const pointer = this.#pointers.current
    return pointer?.key === log.hardState.key && pointer.replicas.length === 1 ? log.length : soundLength(log)
  }

  accept(from: PeerId, message: LogMessage & { kind: 'accept' }): void {
    const env = this.#env
    if (message.store !== env.store)
      return env.send(from, { kind: 'unknown', log: message.log, store: message.store })
    const pointer = this.#pointers.current
    const log =
      pointer?.key === message.log
        ? this.#logs.open(pointer.key, 'registry', pointer.term)
        : this.#logs.get(message.log)
    if (!log) return this.#refuse(from, message, message.successor.term - 1)
    if (log.hardState.retired === true || this.#logs.isOutdated(log, pointer))
      return this.#pointers.sendTo(from)
    const promised = log.hardState.promised
    if (promised && compareBallots(message.ballot, promised) < 0) return this.#nack(from, message, promised)
    this.#promise(log, message.ballot, message.successor, () =>
      env.send(from, {
        kind: 'accepted',
        log: message.log,
        store: env.store,
        ballot: message.ballot,
        ...env.hearsay,
      }),
    )
  }

  /** Refuses a ballot, because the promise belongs to a higher one. */
  #nack(to: PeerId, { log, ballot }: LogMessage & { kind: 'seal' | 'accept' }, promised: Ballot): void {
    this.#env.send(to, { kind: 'nack', log, store: this.#env.store, ballot, promised })
  }

  /** Refuses to vote on an unknown registry log of that term [no-vote-on-forgotten-log]. */
  #refuse(from: PeerId, { log, store }: LogMessage & { kind: 'seal' | 'accept' }, term: number): void {
    const pointer = this.#pointers.current
    if (pointer && term <= pointer.term) return this.#env.send(from, { kind: 'pointer', pointer })
    this.#env.send(from, { kind: 'unknown', log, store })
  }

  /**
   * Sets the flag and drains running writes, then writes and syncs seal, promise and acceptance [sync-before-reply],
   * [no-ack-after-seal]. If a ballot lost against another one meanwhile, it gets no answer, and its candidate asks
   * again.
   */
  #promise(
    log: KeptLog,
    ballot: Ballot,
    successor: Successor | undefined,
    /** Receives the hard state that is on disk, never a later one that is still being written [sync-before-reply]. */
    then: (stored: LogHardState) => void,
  ): void {
    const env = this.#env
    log.sealing = true
    whenDrained(log, () =>
      this.#withSealLength(log, (seal) => {
        const before = log.hardState
        if (before.retired === true) return
        if (before.promised && compareBallots(ballot, before.promised) < 0) return
        if (isBeingWritten(log, ballot, successor)) return
        const hardState: LogHardState = {
          ...before,
          seal: before.seal ?? seal,
          promised: ballot,
          ...(successor ? { accepted: { ballot, successor } } : {}),
        }
        invariant(log.sealing && log.writesInFlight === 0, 'a seal follows the last write')
        log.hardState = hardState
        log.promising = hardState
        log.stored = true
        env.persist({ logs: { [before.key]: hardState } }, () => {
          if (log.promising === hardState) log.promising = undefined
          // Another term was chosen meanwhile, so the log is retired and this hard state is gone.
          if (log.hardState.retired === true) return
          this.#delegate.promised(before.key, ballot)
          then(hardState)
        })
      }),
    )
  }

  #withSealLength(log: KeptLog, then: (seal: NonNullable<LogHardState['seal']>) => void): void {
    if (log.hardState.seal) return then(log.hardState.seal)
    const length = formerLength(log) // [seal-counts-owed-blocks]
    if (length === 0 || soundLength(log) < length) return then({ length, hash: '' })
    this.#env.hash(log.hardState.key, length, (hash) => then(log.hardState.seal ?? { length, hash }))
  }

  #isBefore(key: LogKey, log: KeptLog, term: number): boolean {
    const pointer = this.#pointers.current
    return pointer?.parent?.key === key || (log.hardState.ordinal >= 0 && log.hardState.ordinal < term)
  }
}

/** The request duplicates one that is being persisted. Another write would only delay a slow disk. */
function isBeingWritten({ promising }: KeptLog, ballot: Ballot, successor: Successor | undefined): boolean {
  const written = successor ? promising?.accepted?.ballot : promising?.promised
  return written !== undefined && compareBallots(written, ballot) === 0
}
