// Repair: a replica gets missing blocks from another holder. The head asks for that in a recovery, and hears when it is
// done. A replica with a damaged copy asks for it by itself (damage.ts).
//
// - [repair-below-seal] A repair may still add blocks below the seal; nothing else is written to a sealed log.
//   Otherwise nothing can be repaired.
// - [repair-in-place] A repair never deletes a block. One copy may have lost block 2 and another block 6, and each is then
//   the only source of what the other lacks. So a copy is written anew where it is, from its first unreadable block to
//   its end, because only that one is remembered. Each run of blocks comes from the copy itself if it can prove them, and
//   otherwise from another holder.

import type { Env } from '../env.ts'
import type { LogKey, PeerId } from '../ids.ts'
import type { LogMessage } from '../messages.ts'
import { type KeptLog, type KeptLogs, soundLength } from './kept-logs.ts'

type Repair = NonNullable<KeptLog['repair']>

export class Repairs {
  readonly #env: Env
  readonly #logs: KeptLogs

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
    if (this.#waitedMs(repair) >= env.settings.resendMs) this.#ask(log)
  }

  /**
   * Fetches what a copy lacks. A head that asks for a repair comes first: it knows better where the log ends. `goesOn` is
   * called after each progress, and can end the repair early.
   */
  mend(key: LogKey, upTo: number, holders: readonly PeerId[], goesOn = () => true): void {
    const { settings } = this.#env
    const log = this.#logs.get(key)
    if (!log || (log.repair && this.#waitedMs(log.repair) < 2 * settings.resendMs)) return
    // The last source may be dead, behind, or damaged too.
    const last = log.repair ? holders.indexOf(log.repair.source) : -1
    const source = holders[(last + 1) % holders.length]
    if (source === undefined) return
    this.#aim(log, upTo, source).goesOn = goesOn
    this.#ask(log)
  }

  /** The lag of the link over which that log's blocks are expected. */
  lagMs(key: LogKey): number {
    return this.#env.transferLags.lagMs(this.#logs.get(key)?.repair?.askedOf)
  }

  /** Another source would send the blocks that are on their way [time-outs-add-lag]. */
  #waitedMs({ asked, askedOf }: Repair): number {
    return this.#env.transferLags.waitedMs(askedOf, asked)
  }

  /** Takes the blocks of any holder: each repeat names another source, and may come before a slow answer. */
  fetched(message: LogMessage & { kind: 'fetched' }): void {
    const log = this.#logs.get(message.log)
    const repair = log?.repair
    if (!log || !repair || message.id !== 0 || message.proofs.length === 0) return
    this.#store(log, repair, message.from, message.proofs)
  }

  #store(log: KeptLog, repair: Repair, from: number, proofs: readonly Uint8Array[]): void {
    const overwrites = log.unreadable !== undefined
    // A slow disk is no reason to ask again.
    if (from === soundLength(log)) repair.asked = this.#env.now
    else if (overwrites) return
    const stored = (length: number | null): void => {
      if (length === null) return
      const before = soundLength(log)
      log.length = Math.max(log.length, length)
      if (overwrites) markRewritten(log, from, Math.min(length, from + proofs.length))
      if (log.repair !== repair) return
      const hasProgressed = soundLength(log) > before
      const yields = hasProgressed && repair.goesOn?.() === false && repair.waiting.size === 0
      // Ask again only after progress. Otherwise each duplicate reply would start its own chain of requests.
      if (soundLength(log) < repair.upTo && !yields) return hasProgressed ? this.#ask(log) : undefined
      log.repair = undefined
      for (const to of repair.waiting) this.#report(log, to)
    }
    this.#env.ingest(log.hardState.key, proofs, stored, overwrites)
  }

  #aim(log: KeptLog, upTo: number, source: PeerId): Repair {
    log.repair ??= { upTo, source, asked: Number.NEGATIVE_INFINITY, waiting: new Set() }
    return Object.assign(log.repair, { upTo, source })
  }

  #ask(log: KeptLog): void {
    const env = this.#env
    const { repair } = log
    if (!repair) return
    const { key } = log.hardState
    const from = soundLength(log)
    const fetch = () => env.send(repair.source, { kind: 'fetch', log: key, from, upTo: repair.upTo, id: 0 })
    repair.asked = env.now
    repair.askedOf = repair.source
    if (log.unreadable === undefined) return fetch()
    // [repair-in-place]
    env.prove(key, from, repair.upTo, (own) => {
      if (log.repair !== repair || from !== soundLength(log)) return
      if (own.length > 0) this.#store(log, repair, from, own)
      else fetch()
    })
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
}

/** The blocks `from` ≤ i < `to` are sound again. That is no progress if damage was found before them meanwhile. */
function markRewritten(log: KeptLog, from: number, to: number): void {
  if (log.unreadable === undefined || log.unreadable < from || log.unreadable >= to) return
  log.unreadable = to < log.length ? to : undefined
}
