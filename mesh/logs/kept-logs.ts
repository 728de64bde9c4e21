// The logs of this store, each from the first message about it until nothing of it is left: the hard state on disk, and the
// operations that are running. replica.ts, promises.ts and repairs.ts decide who may do what to a log.
//
// - [forget-only-below-mark] A retired log's hard state is deleted only when its ordinal alone proves that it was retired.
//   For a registry log, the pointer is ahead of it. For a journal, the low-water mark is above its ordinal, and the
//   low-water mark is on disk first. Every journal below the low-water mark that the registry still has and this store
//   keeps has hard state on disk, so all others below it are retired. Part of [lost-data-never-votes].

import type { Env } from '../env.ts'
import { generationOf } from '../generation.ts'
import type { LogKey, PeerId } from '../ids.ts'
import { invariant } from '../invariant.ts'
import type { LogClass, LogHardState, Pointer, StoreHardState } from '../log-types.ts'

export interface KeptLog {
  hardState: LogHardState
  /** True once `hardState` is on disk, so no log is kept without its class. */
  stored: boolean
  storing: (() => void)[]
  /** Contiguous blocks written here. */
  length: number
  /** The length that the running writes will reach. */
  expected: number
  /** The first of them that the store could not read. Forgotten at a start, and found again by the next read. */
  unreadable: number | undefined
  /** Contiguous blocks known to be synced. */
  synced: number
  /** The seal flag in memory. It is set before the seal is on disk, and never cleared. */
  sealing: boolean
  /** The newest promise or acceptance, until it is on disk. */
  promising: LogHardState | undefined
  writesInFlight: number
  drained: (() => void)[]
  heardAt: number
  /** The committed length of a journal that has ended, once this peer has seen it in the registry. */
  end: number | undefined
  /** A running repair: the length to reach, its source, and the peers that wait for the answer. */
  repair:
    | {
        upTo: number
        source: PeerId
        asked: number
        askedOf?: PeerId
        waiting: Set<PeerId>
        goesOn?: () => boolean
      }
    | undefined
}

export class KeptLogs {
  readonly #env: Env
  readonly #logs = new Map<LogKey, KeptLog>()
  #journalLowWaterMark: number

  constructor(env: Env, stored: StoreHardState, lengths: ReadonlyMap<LogKey, number>) {
    this.#env = env
    this.#journalLowWaterMark = stored.journalLowWaterMark ?? 0
    for (const hardState of Object.values(stored.logs)) {
      const length = lengths.get(hardState.key) ?? 0
      this.#logs.set(hardState.key, {
        ...fresh(hardState),
        stored: true,
        length,
        sealing: hardState.seal !== undefined,
      })
    }
  }

  get(key: LogKey): KeptLog | undefined {
    return this.#logs.get(key)
  }

  /** Returns the log, and begins to keep track of it if it is new. */
  open(key: LogKey, logClass: LogClass, ordinal: number): KeptLog {
    const known = this.#logs.get(key)
    if (known) return known
    const log = fresh({ key, class: logClass, ordinal })
    this.#logs.set(key, log)
    return log
  }

  /** All logs in this store, to be compared with the registry. */
  held(): readonly KeptLog[] {
    return [...this.#logs.values()].filter(({ hardState }) => hardState.retired !== true)
  }

  /** Like `held`, plus the retired logs whose blocks are not deleted yet. */
  onDisk(): readonly LogHardState[] {
    return [...this.#logs.values()].flatMap(({ hardState }) => (hardState.dropped === true ? [] : hardState))
  }

  /**
   * This store has no hard state for the log, but may have had it, dropped it, and forgotten it
   * [forget-only-below-mark].
   */
  isForgotten(key: LogKey, logClass: LogClass, ordinal: number, pointer: Pointer | undefined): boolean {
    if (this.#logs.has(key)) return false
    return logClass === 'registry'
      ? pointer !== undefined && ordinal < pointer.term
      : ordinal < this.#journalLowWaterMark
  }

  /** A registry log from before a rescue that this store follows [refuse-old-generation]. */
  isOutdated({ hardState }: KeptLog, pointer: Pointer | undefined): boolean {
    const { class: logClass, ordinal } = hardState
    if (logClass !== 'registry' || ordinal < 0 || !pointer) return false
    return generationOf(ordinal) < generationOf(pointer.term)
  }

  /**
   * Persists the log's hard state, so that its blocks can be deleted later. A crash would orphan blocks written before
   * `then`. Ordinal -1: the ordinal is not known yet, or has not changed.
   */
  hold(key: LogKey, logClass: LogClass, ordinal: number, then: () => void = () => {}): void {
    const log = this.open(key, logClass, ordinal)
    if (ordinal >= 0 && log.hardState.ordinal !== ordinal && log.hardState.retired !== true) {
      log.hardState = { ...log.hardState, ordinal }
      log.stored = false
    }
    this.whenStored(log, then)
  }

  /** Runs `then` once the log's class and ordinal are on disk. `tidy` would delete blocks that were acknowledged before. */
  whenStored(log: KeptLog, then: () => void): void {
    if (log.stored) return then()
    log.storing.push(then)
    if (log.storing.length === 1) this.#store(log)
  }

  #store(log: KeptLog): void {
    const { hardState } = log
    this.#env.persist({ logs: { [hardState.key]: hardState } }, () => {
      if (log.hardState.ordinal !== hardState.ordinal) return this.#store(log)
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

  /** Notes the committed length of a journal that has ended. */
  noteEnd(key: LogKey, length: number): void {
    const log = this.#logs.get(key)
    if (log) log.end = length
  }

  /** Finishes work that a stop has interrupted: deletes blocks of retired logs, and logs to which nothing was ever appended. */
  tidy(): void {
    for (const { hardState } of this.#logs.values()) {
      if (hardState.retired === true && hardState.dropped !== true) this.#dropBlocks(hardState)
      else if (hardState.ordinal < 0 && !hardState.promised) this.forgo(hardState.key)
    }
  }

  /** Forgets a log that was made here and never used. */
  forgo(key: LogKey): void {
    const log = this.#logs.get(key)
    // A seal requested meanwhile is a promise [sync-before-reply], and a log with an ordinal is known to the registry
    // [forget-only-below-mark]. Both are retired like all others.
    if (!log || log.sealing || log.hardState.ordinal >= 0) return
    this.#logs.delete(key)
    // Drop the blocks first, or a crash would orphan them.
    this.#env.drop(key, () => {
      if (!this.#logs.has(key)) this.#env.persist({ logs: { [key]: null } }, () => {})
    })
  }

  /**
   * Retires a log: deletes its blocks, but remembers its name for a while, so that requests are answered `unknown`
   * [forget-only-below-mark], [unknown-is-no-vote].
   */
  retire(key: LogKey): void {
    const log = this.#logs.get(key)
    if (!log || log.hardState.retired === true) return
    log.sealing = true
    const { key: logKey, class: logClass, ordinal } = log.hardState
    log.hardState = { key: logKey, class: logClass, ordinal, retired: true, ...(log.end && { end: log.end }) }
    log.repair = undefined
    this.#env.persist({ logs: { [key]: log.hardState } }, () => this.#dropBlocks(log.hardState))
  }

  /**
   * Forgets the names of logs that are gone from this disk, several at once. `lowWaterMark` is the ordinal of the next
   * journal in a committed registry. `kept` returns the journals of the registry that this store keeps
   * [forget-only-below-mark]. After a start, the registry here may be older than the store's own disk.
   */
  forgetRetired(
    lowWaterMark: number,
    kept: () => readonly Pick<LogHardState, 'key' | 'class' | 'ordinal'>[],
  ): void {
    const before = this.#journalLowWaterMark
    const after = Math.max(before, lowWaterMark)
    const gone = [...this.#logs.values()].filter(
      ({ hardState: { class: logClass, ordinal, dropped } }) =>
        dropped === true && (logClass === 'registry' || (ordinal >= 0 && ordinal < after)),
    )
    if (gone.length < this.#env.settings.retiredNames) return
    const logs: Record<LogKey, LogHardState | null> = {}
    for (const { key, class: logClass, ordinal } of kept()) {
      if (ordinal < before) continue
      this.hold(key, logClass, ordinal)
      // If the log is just being stored for the first time, its ordinal could reach the disk after the low-water mark.
      const log = this.open(key, logClass, ordinal)
      if (!log.stored) logs[key] = log.hardState
    }
    for (const { hardState } of gone) {
      this.#logs.delete(hardState.key)
      logs[hardState.key] = null
    }
    this.#journalLowWaterMark = after
    this.#env.persist({ journalLowWaterMark: after, logs }, () => {})
  }

  #dropBlocks(hardState: LogHardState): void {
    invariant(hardState.retired === true, 'a log is retired before its blocks are deleted')
    this.#env.dropRetired(hardState, () => {
      const dropped = { ...hardState, dropped: true }
      const log = this.#logs.get(hardState.key)
      if (log) log.hardState = dropped
      this.#env.persist({ logs: { [hardState.key]: dropped } }, () => {})
    })
  }
}

/** The length of the prefix that has no known unreadable block. */
export const soundLength = ({ length, unreadable }: KeptLog): number => Math.min(length, unreadable ?? length)

/** The most blocks that the copy ever had. If that is more than its sound length, it is damaged. */
export const formerLength = ({ length, hardState }: KeptLog): number =>
  Math.max(length, hardState.owed ?? 0, hardState.seal?.length ?? 0)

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

function fresh(hardState: LogHardState): KeptLog {
  return {
    hardState,
    stored: false,
    storing: [],
    length: 0,
    unreadable: undefined,
    synced: 0,
    sealing: false,
    promising: undefined,
    expected: 0,
    writesInFlight: 0,
    drained: [],
    end: undefined,
    heardAt: Number.NEGATIVE_INFINITY,
    repair: undefined,
  }
}
