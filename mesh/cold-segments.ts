// Replication of cold segments. An ended journal has no writer to catch its replicas up, and one with passivated actors
// may stay for years. So each replica completes its own copy, and tells the registry. If a replica is lost, the head
// names another one, which fetches the raw blocks. No actor is loaded for that. The length of a copy is all the progress
// there is, so after a restart the fetch goes on from there.
//
// One fetch takes turns with two disks and a link, and leaves each idle most of the time. So several segments are fetched
// at once, from all their holders.
//
// - [copy-window-fits-the-link] Like TCP's congestion window, their number grows while answers are prompt, and is halved
//   by a late one. Otherwise answers would queue up on a slow link, until each is requested and sent again.

import { type LogKey, type PeerId, peerOfBoot, type StoreId } from './ids.ts'
import { soundLength } from './logs/kept-logs.ts'
import type { Repairs } from './logs/repairs.ts'
import { hasFullDisk } from './membership/facts.ts'
import type { MeshParts } from './parts.ts'
import type { JournalEntry } from './registry/types.ts'

/** Each has one answer of `catchUpBytes` on its way. That fills a gigabit link with round trips of 60 ms. */
const MOST_AT_ONCE = 8

export class ColdSegments {
  readonly #parts: MeshParts
  readonly #repairs: Repairs
  /** Copies that are being synced and reported. */
  readonly #reporting = new Set<LogKey>()
  /** The running fetches, each with the time of its last progress. */
  readonly #fetching = new Map<LogKey, number>()
  /** When fetches were given up. They wait behind all others, because their sources may be away. */
  readonly #stalled = new Map<LogKey, number>()
  /** [copy-window-fits-the-link] */
  #window = 1
  /** An answer is not missed before this time: twice what the last one took. */
  #patienceMs = 0
  /** Set while all copies are whole. There can be thousands, so not every tick looks for damage among them. */
  #rest: { readonly revision: object; readonly until: number } | undefined

  constructor(parts: MeshParts, repairs: Repairs) {
    this.#parts = parts
    this.#repairs = repairs
  }

  /** The boot has ended, and its commands with it. */
  reset(): void {
    this.#reporting.clear()
  }

  /** True if this class keeps that copy whole, also after damage. */
  tends(log: LogKey): boolean {
    const journal = this.#parts.follower.state?.journals.get(log)
    return journal !== undefined && isColdAt(journal, this.#parts.env.store)
  }

  tick(): void {
    const { env, follower, logs } = this.#parts
    const { state } = follower
    // Only the admission shows that this disk is no older copy [admitted-before-voting].
    if (state?.boots.get(env.boot)?.status !== 'live') return
    const { revision } = state.journals
    if (revision === this.#rest?.revision && env.now < this.#rest.until) return
    this.#rest = { revision, until: env.now + env.settings.resendMs }
    const short = new Map<LogKey, JournalEntry>()
    for (const journal of state.journals.values()) {
      if (!isColdAt(journal, env.store)) continue
      const { key, coldSegment, ordinal } = journal
      const log = logs.get(key)
      if (log?.stored !== true) logs.hold(key, 'journal', ordinal)
      else if (soundLength(log) < endOf(journal)) short.set(key, journal)
      else if (!coldSegment!.whole.includes(env.store)) this.#report(key)
      else continue
      this.#rest = undefined
    }
    this.#endFetches(short)
    // Copies would use up the reserve, which deletions need.
    if (short.size > 0 && !this.#isDiskFull) this.#fetch(short)
    else [this.#window, this.#patienceMs] = [1, 0]
  }

  get #isDiskFull(): boolean {
    const own = this.#parts.membership.get(this.#parts.env.self)
    return own !== undefined && hasFullDisk(own)
  }

  #endFetches(short: ReadonlyMap<LogKey, JournalEntry>): void {
    const { now, settings } = this.#parts.env
    for (const fetches of [this.#fetching, this.#stalled])
      for (const key of fetches.keys()) if (!short.has(key)) fetches.delete(key)
    for (const [key, since] of this.#fetching) {
      if (now - since < settings.stepTimeoutMs + this.#patienceMs + this.#repairs.lagMs(key)) continue
      this.#fetching.delete(key)
      this.#stalled.set(key, now)
      this.#window = Math.ceil(this.#window / 2)
    }
  }

  #fetch(short: ReadonlyMap<LogKey, JournalEntry>): void {
    const { now } = this.#parts.env
    const free = this.#window - this.#fetching.size
    if (free > 0) {
      const stalledAt = (key: LogKey): number => this.#stalled.get(key) ?? -1
      const waiting = [...short.keys()].filter((key) => !this.#fetching.has(key))
      waiting.sort((one, other) => stalledAt(one) - stalledAt(other))
      for (const key of waiting.slice(0, free)) this.#fetching.set(key, now)
    }
    for (const [key, since] of this.#fetching) {
      if (since < now && now - since < this.#patienceMs) continue
      const journal = short.get(key)!
      this.#repairs.mend(key, endOf(journal), this.#holdersOf(journal), () => this.#progressed(key))
    }
  }

  /** Returns whether that fetch goes on [copy-window-fits-the-link]. */
  #progressed(key: LogKey): boolean {
    const { now, settings } = this.#parts.env
    const tookMs = now - (this.#fetching.get(key) ?? Number.NEGATIVE_INFINITY)
    const isPrompt = tookMs < settings.resendMs
    this.#window = isPrompt ? Math.min(MOST_AT_ONCE, this.#window + 1) : Math.ceil(this.#window / 2)
    this.#patienceMs = 2 * Math.min(tookMs, settings.stepTimeoutMs)
    this.#stalled.delete(key)
    this.#fetching.delete(key)
    if (this.#fetching.size >= this.#window || this.#isDiskFull) return false
    this.#fetching.set(key, now)
    return true
  }

  /** Those with a whole copy come first, beginning with another one for each segment. */
  #holdersOf({ replicas, coldSegment, boot, ordinal }: JournalEntry): readonly PeerId[] {
    const { env, follower } = this.#parts
    const isHere = (peer: PeerId): boolean => peer !== env.self && env.reaches(peer)
    const whole = replicas.flatMap(({ peer, store }) =>
      isHere(peer) && coldSegment!.whole.includes(store) && follower.state!.peers.get(peer)?.store === store
        ? peer
        : [],
    )
    const all = new Set([
      ...whole.slice(ordinal % whole.length),
      ...whole,
      ...replicas.map(({ peer }) => peer),
      peerOfBoot(boot),
    ])
    all.delete(env.self)
    const here = [...all].filter(isHere)
    return here.length > 0 ? here : [...all] // unlinked ones may answer through a relay
  }

  #report(journal: LogKey): void {
    const { env, issuer } = this.#parts
    const { store } = env
    if (this.#reporting.has(journal)) return
    this.#reporting.add(journal)
    // This report lets the former replicas be dropped, so sync first [copy-before-replica-swap].
    env.sync(() => issuer.issue({ kind: 'stored', journal, store }, () => this.#reporting.delete(journal)))
  }
}

const isColdAt = ({ coldSegment }: JournalEntry, store: StoreId): boolean =>
  coldSegment?.wanted.some((replica) => replica.store === store) === true

const endOf = ({ status }: JournalEntry): number =>
  status.kind === 'open' ? Number.POSITIVE_INFINITY : status.length
