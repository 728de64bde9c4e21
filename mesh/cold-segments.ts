// Replication of cold segments. An ended journal has no writer to catch its replicas up, and one with passivated actors
// may stay for years. So each replica completes its own copy, and tells the registry. If a replica is lost, the head
// names another one, which fetches the raw blocks. No actor is loaded for that.

import { type LogKey, peerOfBoot } from './ids.ts'
import { soundLength } from './logs/kept-logs.ts'
import type { Repairs } from './logs/repairs.ts'
import type { Parts } from './parts.ts'
import type { JournalEntry } from './registry/types.ts'

export class ColdSegments {
  readonly #parts: Parts
  readonly #repairs: Repairs
  /** Copies that are being synced and reported. */
  readonly #reporting = new Set<LogKey>()
  /** Cold segments are fetched one at a time, so that the links stay free for calls. */
  #fetching: { readonly key: LogKey; readonly length: number; readonly since: number } | undefined

  constructor(parts: Parts, repairs: Repairs) {
    this.#parts = parts
    this.#repairs = repairs
  }

  /** The boot has ended, and its commands with it. */
  reset(): void {
    this.#reporting.clear()
  }

  tick(): void {
    const { env, follower, logs } = this.#parts
    const { state } = follower
    // Only the admission shows that this disk is no older copy [admitted-before-voting].
    if (state?.boots.get(env.boot)?.status !== 'live') return
    const short: JournalEntry[] = []
    for (const journal of state.journals.values()) {
      const { key, coldSegment, order } = journal
      if (
        !coldSegment?.wanted.some(({ store }) => store === env.store) ||
        coldSegment.whole.includes(env.store)
      )
        continue
      const log = logs.get(key)
      if (log?.stored !== true) logs.hold(key, 'journal', order)
      else if (soundLength(log) < endOf(journal)) short.push(journal)
      else this.#report(key)
    }
    if (short.length > 0) this.#fetch(short)
  }

  /** A fetch without progress yields to the next segment, because all its sources may be away. */
  #fetch(short: readonly JournalEntry[]): void {
    const { env, logs } = this.#parts
    const last = this.#fetching
    const at = short.findIndex(({ key }) => key === last?.key)
    const isTimeUp = last === undefined || at < 0 || env.now - last.since >= env.settings.stepTimeoutMs
    const goesOn = at >= 0 && (!isTimeUp || logs.get(last!.key)!.length > last!.length)
    const journal = short[goesOn ? at : (at + 1) % short.length]!
    const { key, replicas, boot } = journal
    if (isTimeUp) this.#fetching = { key, length: logs.get(key)!.length, since: env.now }
    const holders = [...new Set([...replicas.map(({ peer }) => peer), peerOfBoot(boot)])].filter(
      (peer) => peer !== env.self,
    )
    const here = holders.filter((peer) => env.reaches(peer))
    this.#repairs.mend(key, endOf(journal), here.length > 0 ? here : holders)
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

const endOf = ({ status }: JournalEntry): number =>
  status.kind === 'open' ? Number.POSITIVE_INFINITY : status.length
