// The logs of this store, each from the first message about it until nothing of it is left: the facts on disk, and the
// operations that are running. keeper.ts, promises.ts and repairs.ts decide who may do what to a log.
//
// K9 (guarantees R7) the name of a retired log is forgotten only when its number alone says for ever that it was
//    retired. For a registry log, the pointer is ahead of it. For a journal, the floor is above its order, and the
//    floor is on disk first. Every journal below the floor that the registry still has and this store keeps has facts
//    on disk, so all others below it are retired.

import type { Env } from '../env.ts'
import { generationOf } from '../generation.ts'
import type { LogKey, PeerId } from '../ids.ts'
import { invariant } from '../invariant.ts'
import type { LogClass, LogFacts, Pointer, StoreFacts } from '../log-types.ts'

export interface KeptLog {
  facts: LogFacts
  /** True once `facts` are on disk, so no log is kept without its class. */
  stored: boolean
  storing: (() => void)[]
  /** Contiguous blocks written here. */
  length: number
  /** The first of them that the store could not read. Forgotten at a start, and found again by the next read. */
  unreadable: number | undefined
  /** Contiguous blocks known to be synced. */
  synced: number
  /** The seal flag in memory. It is set before the seal is on disk, and never cleared. */
  sealing: boolean
  /** The newest promise or acceptance, until it is on disk. */
  promising: LogFacts | undefined
  writesInFlight: number
  drained: (() => void)[]
  heardAt: number
  /** A running repair: the length to reach, its source, and the peers that wait for the answer. */
  repair: { upTo: number; source: PeerId; asked: number; waiting: Set<PeerId> } | undefined
}

export class KeptLogs {
  readonly #env: Env
  readonly #logs = new Map<LogKey, KeptLog>()
  #journalFloor: number

  constructor(env: Env, stored: StoreFacts, lengths: ReadonlyMap<LogKey, number>) {
    this.#env = env
    this.#journalFloor = stored.journalFloor ?? 0
    for (const facts of Object.values(stored.logs)) {
      const length = lengths.get(facts.key) ?? 0
      this.#logs.set(facts.key, { ...fresh(facts), stored: true, length, sealing: facts.seal !== undefined })
    }
  }

  get(key: LogKey): KeptLog | undefined {
    return this.#logs.get(key)
  }

  /** Returns the log, and begins to keep track of it if it is new. */
  open(key: LogKey, logClass: LogClass, order: number): KeptLog {
    const known = this.#logs.get(key)
    if (known) return known
    const log = fresh({ key, class: logClass, order })
    this.#logs.set(key, log)
    return log
  }

  /** All logs in this store, to be compared with the registry. */
  held(): readonly KeptLog[] {
    return [...this.#logs.values()].filter(({ facts }) => facts.retired !== true)
  }

  /** The same with the retired logs whose blocks are not deleted yet. */
  onDisk(): readonly LogFacts[] {
    return [...this.#logs.values()].flatMap(({ facts }) => (facts.dropped === true ? [] : facts))
  }

  /** This store has no facts about the log, but may have had it, dropped it, and forgotten it (K9). */
  isForgotten(key: LogKey, logClass: LogClass, order: number, pointer: Pointer | undefined): boolean {
    if (this.#logs.has(key)) return false
    return logClass === 'registry'
      ? pointer !== undefined && order < pointer.term
      : order < this.#journalFloor
  }

  /** A registry log from before a rescue that this store follows (keeper K7). */
  isOutdated({ facts }: KeptLog, pointer: Pointer | undefined): boolean {
    const { class: logClass, order } = facts
    if (logClass !== 'registry' || order < 0 || !pointer) return false
    return generationOf(order) < generationOf(pointer.term)
  }

  /**
   * Stores that this store has the log, so that it will be deleted one day. After a crash, nobody would know of blocks
   * that were written before `then`. Order -1: the order is not known yet, or has not changed.
   */
  hold(key: LogKey, logClass: LogClass, order: number, then: () => void = () => {}): void {
    const log = this.open(key, logClass, order)
    if (order >= 0 && log.facts.order !== order && log.facts.retired !== true) {
      log.facts = { ...log.facts, order }
      log.stored = false
    }
    this.whenStored(log, then)
  }

  /** Runs `then` once the log's class and order are on disk. `tidy` would delete blocks that were acknowledged before. */
  whenStored(log: KeptLog, then: () => void): void {
    if (log.stored) return then()
    log.storing.push(then)
    if (log.storing.length === 1) this.#store(log)
  }

  #store(log: KeptLog): void {
    const { facts } = log
    this.#env.persist({ logs: { [facts.key]: facts } }, () => {
      if (log.facts.order !== facts.order) return this.#store(log)
      log.stored = true
      const waiting = log.storing
      log.storing = []
      for (const next of waiting) next()
    })
  }

  /** For the founder's log 0, which is written before it has a writer. */
  wrote(key: LogKey, length: number): void {
    const log = this.#logs.get(key)
    if (log) log.length = Math.max(log.length, length)
  }

  /** Finishes work that a stop has interrupted: deletes blocks of retired logs, and logs to which nothing was ever appended. */
  tidy(): void {
    for (const { facts } of this.#logs.values()) {
      if (facts.retired === true && facts.dropped !== true) this.#dropBlocks(facts)
      else if (facts.order < 0 && !facts.promised) this.forgo(facts.key)
    }
  }

  /** Forgets a log that was made here and never used. */
  forgo(key: LogKey): void {
    const log = this.#logs.get(key)
    // A seal that somebody requested meanwhile is a promise (promises K2), and a log with an order is known to the
    // registry (K9). Both are retired like all others.
    if (!log || log.sealing || log.facts.order >= 0) return
    this.#logs.delete(key)
    // The blocks go first: after a crash, nobody would know of blocks without facts.
    this.#env.drop(key, () => {
      if (!this.#logs.has(key)) this.#env.persist({ logs: { [key]: null } }, () => {})
    })
  }

  /**
   * Retires a log: deletes its blocks, but remembers its name for a while, so that questions are answered `unknown`
   * (K9, keeper K3).
   */
  retire(key: LogKey): void {
    const log = this.#logs.get(key)
    if (!log || log.facts.retired === true) return
    log.sealing = true
    const { key: logKey, class: logClass, order } = log.facts
    log.facts = { key: logKey, class: logClass, order, retired: true }
    log.repair = undefined
    this.#env.persist({ logs: { [key]: log.facts } }, () => this.#dropBlocks(log.facts))
  }

  /**
   * Forgets the names of logs that are gone from this disk, several at once. `floor` is the order of the next journal
   * in a committed registry. `kept` returns the journals of the registry that this store keeps (K9). After a start, the
   * registry here may be older than the store's own disk.
   */
  forgetRetired(floor: number, kept: () => readonly Pick<LogFacts, 'key' | 'class' | 'order'>[]): void {
    const before = this.#journalFloor
    const after = Math.max(before, floor)
    const gone = [...this.#logs.values()].filter(
      ({ facts: { class: logClass, order, dropped } }) =>
        dropped === true && (logClass === 'registry' || (order >= 0 && order < after)),
    )
    if (gone.length < this.#env.settings.retiredNames) return
    const logs: Record<LogKey, LogFacts | null> = {}
    for (const { key, class: logClass, order } of kept()) {
      if (order < before) continue
      this.hold(key, logClass, order)
      // If the log is just being stored for the first time, its order could reach the disk after the floor.
      const log = this.open(key, logClass, order)
      if (!log.stored) logs[key] = log.facts
    }
    for (const { facts } of gone) {
      this.#logs.delete(facts.key)
      logs[facts.key] = null
    }
    this.#journalFloor = after
    this.#env.persist({ journalFloor: after, logs }, () => {})
  }

  #dropBlocks(facts: LogFacts): void {
    invariant(facts.retired === true, 'a log is retired before its blocks are deleted')
    this.#env.drop(facts.key, () => {
      const dropped = { ...facts, dropped: true }
      const log = this.#logs.get(facts.key)
      if (log) log.facts = dropped
      this.#env.persist({ logs: { [facts.key]: dropped } }, () => {})
    })
  }
}

/** The blocks from the beginning that the copy has, and that can be read as far as anybody knows. */
export const soundLength = ({ length, unreadable }: KeptLog): number => Math.min(length, unreadable ?? length)

/** The most blocks that the copy ever had. If that is more than its sound length, it is damaged. */
export const formerLength = ({ length, facts }: KeptLog): number =>
  Math.max(length, facts.owed ?? 0, facts.seal?.length ?? 0)

/** Runs `then` once no write to the log is running. */
export function whenDrained(log: KeptLog, then: () => void): void {
  if (log.writesInFlight === 0) then()
  else log.drained.push(then)
}

/** Ends a write. After the last one, runs everything that waits for it. */
export function drain(log: KeptLog): void {
  invariant(log.writesInFlight >= 0, 'a write ends once')
  if (log.writesInFlight > 0 || log.drained.length === 0) return
  const waiting = log.drained
  log.drained = []
  for (const next of waiting) next()
}

function fresh(facts: LogFacts): KeptLog {
  return {
    facts,
    stored: false,
    storing: [],
    length: 0,
    unreadable: undefined,
    synced: 0,
    sealing: false,
    promising: undefined,
    writesInFlight: 0,
    drained: [],
    heardAt: Number.NEGATIVE_INFINITY,
    repair: undefined,
  }
}
