// Repair: a replica gets missing blocks from another holder. The head asks for that in a recovery, and hears when it is
// done. A replica with a damaged copy asks for it by itself (damage.ts).
//
// - [repair-below-seal] A repair may still add blocks below the seal; nothing else is written to a sealed log.
//   Otherwise nothing can be repaired.
// - [keep-last-damaged-copy] A copy with an unreadable block is dropped only after another holder has shown the last
//   block that is wanted. Until then it may be the only one. Its former length (`owed`) is on disk before it is dropped.

import type { Env } from '../env.ts'
import type { LogKey, PeerId } from '../ids.ts'
import type { LogMessage } from '../messages.ts'
import { formerLength, type KeptLog, type KeptLogs, soundLength, whenDrained } from './kept-logs.ts'

export class Repairs {
  readonly #env: Env
  readonly #logs: KeptLogs
  readonly #dropping = new Set<KeptLog>()

  constructor(env: Env, logs: KeptLogs) {
    this.#env = env
    this.#logs = logs
  }

  fill(from: PeerId, message: LogMessage & { kind: 'fill' }): void {
    const env = this.#env
    const log = this.#logs.get(message.log)
    if (message.store !== env.store || log?.hardState.retired === true)
      return env.send(from, { kind: 'unknown', log: message.log, store: message.store })
    if (!log) return
    if (soundLength(log) >= message.upTo) return this.#report(log, from)
    const repair = this.#aim(log, message.upTo, message.source)
    repair.waiting.add(from)
    if (env.now - repair.asked >= env.settings.resendMs) this.#ask(log)
  }

  /**
   * Fetches what a copy lacks. A head that asks for a repair comes first: it knows better where the log ends. `goesOn` is
   * called whenever the copy has grown, and can end the repair early.
   */
  mend(key: LogKey, upTo: number, holders: readonly PeerId[], goesOn = () => true): void {
    const { now, settings } = this.#env
    const log = this.#logs.get(key)
    if (!log || (log.repair && now - log.repair.asked < 2 * settings.resendMs)) return
    // The last source may be dead, behind, or damaged too.
    const last = log.repair ? holders.indexOf(log.repair.source) : -1
    const source = holders[(last + 1) % holders.length]
    if (source === undefined) return
    this.#aim(log, upTo, source).goesOn = goesOn
    this.#ask(log)
  }

  /** Takes the blocks of any holder: each repeat names another source, and may come before a slow answer. */
  fetched(message: LogMessage & { kind: 'fetched' }): void {
    const log = this.#logs.get(message.log)
    const repair = log?.repair
    if (!log || !repair || message.id !== 0 || message.proofs.length === 0) return
    if (log.unreadable !== undefined) {
      if (message.from + message.proofs.length >= repair.upTo) this.#drop(log) // [keep-last-damaged-copy]
      return
    }
    if (message.from === log.length) repair.asked = this.#env.now // a slow disk is no reason to ask again
    this.#env.ingest(message.log, message.proofs, (length) => {
      const before = log.length
      if (length !== null) log.length = Math.max(log.length, length)
      if (log.repair !== repair || length === null) return
      const yields = length > before && repair.goesOn?.() === false && repair.waiting.size === 0
      // Ask again only after progress. Otherwise each duplicate reply would start its own chain of requests.
      if (soundLength(log) < repair.upTo && !yields) return length > before ? this.#ask(log) : undefined
      log.repair = undefined
      for (const to of repair.waiting) this.#report(log, to)
    })
  }

  #aim(log: KeptLog, upTo: number, source: PeerId): NonNullable<KeptLog['repair']> {
    log.repair ??= { upTo, source, asked: Number.NEGATIVE_INFINITY, waiting: new Set() }
    return Object.assign(log.repair, { upTo, source })
  }

  #ask(log: KeptLog): void {
    const { repair } = log
    if (!repair) return
    const { source, upTo } = repair
    const from = log.unreadable === undefined ? log.length : upTo - 1 // [keep-last-damaged-copy]
    repair.asked = this.#env.now
    this.#env.send(source, { kind: 'fetch', log: log.hardState.key, from, upTo, id: 0 })
  }

  /** Only synced blocks count. */
  #report(log: KeptLog, to: PeerId): void {
    const env = this.#env
    const synced = soundLength(log)
    env.sync(() => {
      const length = Math.min(synced, soundLength(log))
      env.send(to, { kind: 'held', log: log.hardState.key, store: env.store, length })
    })
  }

  /** [keep-last-damaged-copy]. The copy takes no blocks while it has an unreadable one, so its writes come to an end. */
  #drop(log: KeptLog): void {
    if (this.#dropping.has(log)) return
    this.#dropping.add(log)
    const env = this.#env
    const { key } = log.hardState
    whenDrained(log, () => {
      if (log.hardState.retired === true) return void this.#dropping.delete(log)
      log.hardState = { ...log.hardState, owed: formerLength(log) }
      env.persist({ logs: { [key]: log.hardState } }, () =>
        env.drop(key, () => {
          this.#dropping.delete(log)
          log.length = 0
          log.synced = 0
          log.unreadable = undefined
          this.#ask(log)
        }),
      )
    })
  }
}
