// The journals that this boot writes. Each is opened in the registry before its first record, one per class in use. It
// is rolled when a replica is lost or most of it is history, and closed when everything in it is acknowledged
// (docs/internals/protocol.md).
//
// - [no-append-before-open] Nothing is appended to a journal before its `open` is committed and applied here. Otherwise a
//   recovery misses its records.
// - [seal-fences-boot] If a replica of one of them answers `logSealed`, or the registry ends this boot, the whole boot
//   is fenced. Otherwise it still answers for actors that have another owner.
// - [no-append-after-close] Nothing is appended after `close` named a length: the host heard of the roll before, and
//   continues in the next journal. Otherwise an acknowledged block lies beyond the journal's end.
// - [close-at-acked-length] A rolled journal is closed in time, at its acknowledged length. The rest of it is void, and
//   those records go into the next journal.
// - [unknown-only-rolls] If a replica does not know the journal any more, the journal is rolled, but the boot never ends
//   because of that: this peer still has the data. Only `logSealed` and the registry tell whether others consider this
//   boot over.
// - [unused-journal-closes] A journal whose class neither a type nor a shard of this boot has any more is closed, without a
//   successor. A recovery seals every open journal, so the former replicas of a type would otherwise still decide its failover.

import type { Env } from './env.ts'
import type { LogKey, PeerId } from './ids.ts'
import { invariant } from './invariant.ts'
import type { JournalClass, LogCopy, ReplicaBacklog } from './log-types.ts'
import { added, isMostlyHistory, journalBytesFor, NOTHING, type Size } from './logs/journal-size.ts'
import { LogWriter } from './logs/writer.ts'
import type { LogMessage } from './messages.ts'
import type { MeshParts } from './parts.ts'
import { classKey, sameClass } from './registry/class.ts'
import type { MeshSettings } from './settings.ts'

interface WrittenJournal {
  readonly writer: LogWriter
  readonly class: JournalClass
  /** Append tokens by block number, answered in order. */
  readonly waiting: { blockNumber: number; token: number }[]
  readonly lost: Set<string>
  /** The settings, with the size that fits the mesh's data when it was opened. */
  readonly limits: MeshSettings
  /** An upper bound on the size of the live records. `known`: measured, not just the sum of earlier journals. */
  alive: { readonly size: Size; readonly known: boolean }
  state: 'current' | 'draining' | 'closing'
  /** When it was rolled. */
  drainingSince: number
}

interface OpeningJournal {
  readonly class: JournalClass
  readonly tokens: number[]
  /** The key of its log, once the log exists. */
  key?: LogKey
}

export class Journals {
  readonly #env: Env
  readonly #parts: MeshParts
  readonly #fenced: () => void
  readonly #written = new Map<LogKey, WrittenJournal>()
  readonly #opening = new Map<string, OpeningJournal>()
  readonly #retryAt = new Map<string, number>()
  /** The classes that were in use when a journal was opened for them. */
  readonly #used = new Set<string>()

  /** `fenced`: a replica has sealed a journal of this boot. */
  constructor(parts: MeshParts, fenced: () => void) {
    this.#env = parts.env
    this.#parts = parts
    this.#fenced = fenced
  }

  get keys(): readonly LogKey[] {
    return [...this.#written.keys()]
  }

  /** The lagging replicas of these journals. */
  get behind(): readonly LogCopy[] {
    return [...this.#written.values()].flatMap(({ writer }) => writer.behind)
  }

  get backlogs(): readonly ReplicaBacklog[] {
    return [...this.#written.values()].flatMap(({ writer }) => writer.backlogs)
  }

  get roundDueAt(): number {
    return Math.min(...this.#written.values().map(({ writer }) => writer.roundDueAt))
  }

  /** Answers `token` with the current journal of the class, and opens one if there is none. */
  want(journalClass: JournalClass, token: number): void {
    const current = this.#current(journalClass)
    if (current)
      return this.#env.emit({ type: 'journalOpened', token, key: current.writer.key, class: current.class })
    const opening = this.#opening.get(classKey(journalClass))
    if (opening) opening.tokens.push(token)
    else this.#open(journalClass, [token])
  }

  append(key: LogKey, block: Uint8Array, token: number, largeBytes = 0): void {
    const journal = this.#written.get(key)
    // [no-append-after-close] The journal is gone, or its final length is fixed.
    if (!journal || journal.state === 'closing') return
    const slot = { blockNumber: -1, token }
    journal.waiting.push(slot)
    journal.writer.append(block, (blockNumber) => {
      slot.blockNumber = blockNumber
    })
    // Count a large record as live. Otherwise the next small block would roll a journal that has nothing else.
    const { size, known } = journal.alive
    if (largeBytes > size.bytes) journal.alive = { size: { ...size, bytes: largeBytes }, known }
    if (largeBytes > 0) return // [large-record-gets-room]
    const mostlyHistory = isMostlyHistory(sizeOf(journal), journal.alive.size, journal.limits)
    if (mostlyHistory && journal.state === 'current') this.roll(key)
  }

  confirm(key: LogKey, token: number): void {
    this.#written.get(key)?.writer.confirm(() => this.#env.emit({ type: 'confirmed', token }))
  }

  /** Continues in a new journal. The old one is closed once everything in it is acknowledged. */
  roll(key: LogKey): void {
    const journal = this.#written.get(key)
    if (journal?.state !== 'current') return
    const name = classKey(journal.class)
    if (this.#opening.has(name) || this.#env.now < (this.#retryAt.get(name) ?? 0)) return
    this.#open(journal.class, [])
  }

  /** False if the message is not about a journal of this boot. */
  handle(message: LogMessage): boolean {
    const journal = this.#written.get(message.log)
    journal?.writer.handle(message)
    return journal !== undefined
  }

  tick(): void {
    for (const [key, journal] of this.#written) {
      journal.writer.tick()
      if (journal.state === 'current' && this.#isFormer(journal.class)) this.#drain(journal) // [unused-journal-closes]
      // [close-at-acked-length]: if the majority is lost, the unacknowledged records are not waited for, but written
      // again into the next journal.
      if (journal.state === 'draining' && this.#mayClose(journal)) this.#close(key, journal)
      else if (journal.state === 'current' && journal.lost.size > 0) this.roll(key)
      if (journal.state === 'current' && !journal.alive.known) this.#measure(key, journal)
    }
  }

  #isFormer(journalClass: JournalClass): boolean {
    return this.#used.has(classKey(journalClass)) && !this.#isInUse(journalClass)
  }

  #isInUse(journalClass: JournalClass): boolean {
    const shards = this.#parts.follower.state?.shards
    if (shards === undefined) return false
    return (
      shards.types.values().some(({ options }) => sameClass(options.class, journalClass)) ||
      shards
        .values()
        .some(({ owner, options }) => owner === this.#env.boot && sameClass(options.class, journalClass))
    )
  }

  #drain(journal: WrittenJournal): void {
    journal.state = 'draining'
    journal.drainingSince = this.#env.now
    this.#env.emit({ type: 'rolled', from: journal.writer.key })
  }

  /** A moving shard is unavailable until its older journals are closed, so a move shortens their drain time. */
  #mayClose({ writer, drainingSince }: WrittenJournal): boolean {
    const { settings, boot } = this.#env
    if (writer.drained && !writer.isTransferring) return true
    // Blocks that are on a slow link would be written and sent again [time-outs-add-lag].
    const waitedMs = writer.waitedMs(drainingSince)
    if (waitedMs >= settings.stepTimeoutMs) return true
    if (waitedMs < settings.tickMs && !writer.drained) return false
    const shards = this.#parts.follower.state!.shards.unusual()
    return shards.some(({ owner, status }) => owner === boot && status.kind === 'moving')
  }

  reconnected(peer: PeerId): void {
    for (const { writer } of this.#written.values()) writer.reconnected(peer)
  }

  /** Closes every drained journal for good, because the peer is leaving and has no shards any more. */
  closeAll(): void {
    for (const [key, journal] of this.#written)
      if (journal.state !== 'closing' && journal.writer.drained) this.#close(key, journal)
  }

  /** The boot has ended: every writer stops at once, and no token is answered. */
  reset(): void {
    for (const { writer } of this.#written.values()) writer.stop()
    this.#written.clear()
    // Such an `open` may still be committed, but its log stays empty [no-append-before-open].
    for (const { key } of this.#opening.values()) if (key) this.#parts.logs.forgo(key)
    this.#opening.clear()
  }

  #current(journalClass: JournalClass): WrittenJournal | undefined {
    const name = classKey(journalClass)
    for (const journal of this.#written.values())
      if (journal.state === 'current' && classKey(journal.class) === name) return journal
    return undefined
  }

  #open(journalClass: JournalClass, tokens: number[]): void {
    const { env, logs, issuer } = this.#parts
    const { boot } = env
    const name = classKey(journalClass)
    const opening: OpeningJournal = { class: journalClass, tokens }
    this.#opening.set(name, opening)
    if (this.#isInUse(journalClass)) this.#used.add(name)
    env.createLog((key) => {
      if (env.boot !== boot) return env.drop(key)
      opening.key = key
      // The ordinal is assigned by `open`, and nothing is appended before that [no-append-before-open].
      logs.hold(key, 'journal', -1)
      issuer.issue({ kind: 'open', journal: key, boot, class: journalClass, replicas: [] }, (result) => {
        const isOver = () => env.boot !== boot || this.#opening.get(name) !== opening
        if (isOver()) return
        if (result.ok)
          return logs.hold(key, 'journal', -1, () => {
            if (isOver()) return
            this.#opening.delete(name)
            this.#opened(key, opening)
          })
        this.#opening.delete(name)
        this.#retryAt.set(name, env.now + env.settings.resendMs * 4)
        logs.forgo(key)
        for (const token of opening.tokens) env.emit({ type: 'journalFailed', token, why: result.detail })
      })
    })
  }

  #opened(key: LogKey, opening: OpeningJournal): void {
    const env = this.#env
    // [no-append-before-open]: the issuer answers only when this peer's registry has the journal, unless it is already
    // retired.
    const entry = this.#parts.follower.state?.journals.get(key)
    if (entry?.status.kind !== 'open') return
    this.#parts.logs.hold(key, 'journal', entry.ordinal)
    invariant(!this.#written.has(key), 'a journal gets one writer')
    const old = this.#current(opening.class)
    const lost = new Set<string>()
    const writer: LogWriter = new LogWriter(
      env,
      {
        key,
        class: 'journal',
        ordinal: entry.ordinal,
        replicas: entry.replicas,
        length: 0,
      },
      {
        committed: (length) => this.#committed(key, length),
        sealed: () => this.#fenced(),
        // Never fences, even if every replica is lost [unknown-only-rolls].
        replicaLost: ({ store }) => void lost.add(store),
      },
    )
    this.#written.set(key, {
      writer,
      class: entry.class,
      waiting: [],
      lost,
      limits: {
        ...env.settings,
        journalMaxBytes: journalBytesFor(this.#parts.follower.state!.journals.coldBytes, env.settings),
      },
      alive: old ? { size: heldBefore(old), known: false } : { size: NOTHING, known: true },
      state: 'current',
      drainingSince: 0,
    })
    if (old) this.#drain(old)
    for (const token of opening.tokens) env.emit({ type: 'journalOpened', token, key, class: entry.class })
  }

  /** Once all earlier journals are retired or cold, this one's size bounds what the next compaction copies. */
  #measure(key: LogKey, journal: WrittenJournal): void {
    const { state } = this.#parts.follower
    const own = state?.journals.get(key)
    if (!state || !own) return
    const name = classKey(own.class)
    for (const { boot, ordinal, class: of } of state.journals.recent())
      if (boot === own.boot && ordinal < own.ordinal && classKey(of) === name) return
    journal.alive = { size: sizeOf(journal), known: true }
  }

  #committed(key: LogKey, length: number): void {
    const waiting = this.#written.get(key)?.waiting
    if (!waiting) return
    while (waiting.length > 0) {
      const { blockNumber, token } = waiting[0]!
      if (blockNumber < 0 || blockNumber >= length) return
      waiting.shift()
      this.#env.emit({ type: 'appended', token, blockNumber })
    }
  }

  /** Once the length is named, nothing more of this journal is acknowledged [no-append-after-close]. */
  #close(key: LogKey, journal: WrittenJournal): void {
    invariant(journal.state !== 'closing', 'a journal is closed once')
    journal.state = 'closing'
    journal.writer.stop()
    for (const { token } of journal.waiting.splice(0)) this.#env.emit({ type: 'abandoned', token })
    const { boot } = this.#env
    this.#parts.issuer.issue({ kind: 'close', journal: key, length: journal.writer.committed }, () => {
      if (this.#env.boot === boot) this.#written.delete(key)
    })
  }
}

const sizeOf = ({ writer }: WrittenJournal): Size => ({ blocks: writer.length, bytes: writer.bytes })

/** All live records are in this journal or in earlier ones that are still needed. */
const heldBefore = (journal: WrittenJournal): Size =>
  journal.alive.known ? sizeOf(journal) : added(sizeOf(journal), journal.alive.size)
