// The disk of the store in memory. It survives the store that uses it, as a disk survives a process, and loses what a
// real disk would lose. A write is in one of three states: in flight, with the operating system (`written`), or on the
// platters (`durable`). A kill of the process loses the first. A power failure also loses the newest writes of the
// second. A failed sync leaves its writes in the second state, where later syncs do not see them [start-writes-again].

import type { HardStatePatch, LogHardState, LogKey, StoreHardState } from '../mesh-types.ts'
import { HardStateTable } from './hard-state.ts'

/** One block of a log, with the hash (hex) of the log including this block. */
export interface MemoryBlock {
  readonly block: Uint8Array
  readonly hash: string
}

export type MemoryWrite =
  | { readonly kind: 'append'; readonly log: LogKey; readonly blocks: readonly MemoryBlock[] }
  | { readonly kind: 'drop'; readonly log: LogKey }

/** The store that has a disk open. */
interface DiskOwner {
  readonly inFlight: ReadonlySet<MemoryWrite>
  crash(keepInFlight: boolean): void
}

type Logs = Map<LogKey, MemoryBlock[]>

export interface DiskCrash {
  /** The power failed: unsynced writes are lost. */
  readonly loseUnsynced: boolean
  /** With `loseUnsynced`: number of the oldest unsynced writes that survive. Default 0. */
  readonly keepUnsynced?: number
  /** With `loseUnsynced`: logs whose writes all survive. Default: none. */
  readonly keepWhole?: (log: LogKey) => boolean
  /** Writes in flight reach the operating system before it ends. Default: they are lost. */
  readonly keepInFlight?: boolean
}

/** The content of a disk at one moment. */
export interface DiskImage {
  readonly written: ReadonlyMap<LogKey, readonly MemoryBlock[]>
  readonly durable: ReadonlyMap<LogKey, readonly MemoryBlock[]>
  readonly unsynced: readonly MemoryWrite[]
  readonly hardState: StoreHardState | undefined
}

export class MemoryDisk {
  #written: Logs = new Map()
  #durable: Logs = new Map()
  #unsynced: MemoryWrite[] = []
  #hardState: HardStateTable | undefined
  /** Blocks whose bits have flipped. */
  readonly #rotten = new Set<MemoryBlock>()
  /** Logs with writes that a failed sync has dropped. Behind that gap, no block would survive a power failure. */
  readonly #withGap = new Set<LogKey>()
  /** The store that has the disk open. */
  #owner: DiskOwner | undefined
  #fault: 'none' | 'sync' | 'write' = 'none'
  #hasFailed = false

  /** Ends the process that has the disk open, if there is one. Its promises never settle. */
  crash({ loseUnsynced, keepUnsynced = 0, keepWhole = () => false, keepInFlight = false }: DiskCrash): void {
    this.#fault = 'none'
    this.#hasFailed = false
    this.#owner?.crash(keepInFlight)
    this.#owner = undefined
    if (!loseUnsynced) return
    for (const [i, write] of this.#unsynced.entries())
      if (i < keepUnsynced || keepWhole(write.log)) this.#makeDurable(write)
    this.#written = copyOf(this.#durable)
    this.#unsynced = []
    this.#withGap.clear()
  }

  /** Empties the disk, which will be another store. Call it only after the process has ended. */
  wipe(): void {
    this.crash({ loseUnsynced: false })
    this.#written = new Map()
    this.#durable = new Map()
    this.#unsynced = []
    this.#hardState = undefined
    this.#rotten.clear()
    this.#withGap.clear()
  }

  /** The current content of the disk, as a backup would have it. */
  image(): DiskImage {
    return {
      written: copyOf(this.#written),
      durable: copyOf(this.#durable),
      unsynced: [...this.#unsynced],
      hardState: this.#hardState?.snapshot(),
    }
  }

  /** Replaces the content by an older one. Call it only after the process has ended. */
  restore(image: DiskImage): void {
    this.wipe()
    this.#written = copyOf(image.written)
    this.#durable = copyOf(image.durable)
    this.#unsynced = [...image.unsynced]
    this.#hardState = image.hardState && new HardStateTable(image.hardState)
  }

  /** Flips bits of a block. That goes unnoticed until the block is read. */
  rot(log: LogKey, blockNumber: number): void {
    const block = this.#written.get(log)?.[blockNumber]
    if (block) this.#rotten.add(block)
  }

  /**
   * Loses the blocks of a log from `length` on, synced or not. The next opening notices that, as the real store does.
   * Call it only after the process has ended.
   */
  shorten(log: LogKey, length: number): void {
    const [hardState, had] = [this.#hardState?.log(log), this.#written.get(log)?.length ?? 0]
    if (!hardState || had <= length) return
    // The opening syncs what it finds.
    this.writeAgain()
    this.sync(this.unsynced())
    for (const logs of [this.#written, this.#durable]) logs.get(log)?.splice(length)
    this.#hardState?.apply({ logs: { [log]: { ...hardState, owed: Math.max(had, hardState.owed ?? 0) } } })
  }

  /** The first block from `from` up to `to` that cannot be read, if there is one. */
  firstRotten(log: LogKey, from = 0, to = Number.POSITIVE_INFINITY): number | undefined {
    if (this.#rotten.size === 0) return undefined
    const blocks = this.#written.get(log)?.slice(from, to) ?? []
    const index = blocks.findIndex((block) => this.#rotten.has(block))
    return index === -1 ? undefined : from + index
  }

  /** Whether the copy has less than it had, within its first `length` blocks. For checkers. */
  isDamaged(log: LogKey, length = Number.POSITIVE_INFINITY): boolean {
    const owed = Math.min(length, this.#hardState?.log(log)?.owed ?? 0)
    return (this.#written.get(log)?.length ?? 0) < owed || this.firstRotten(log, 0, length) !== undefined
  }

  /** Makes every write, or every sync, fail until the next call, or until the process ends. */
  fail(fault: 'none' | 'sync' | 'write'): void {
    this.#fault = fault
  }

  /** A sync of the running process has failed. For checkers. */
  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** The length that a power failure now would leave. For checkers. */
  durableLength(log: LogKey): number {
    return this.#durable.get(log)?.length ?? 0
  }

  get writtenLogs(): ReadonlyMap<LogKey, readonly MemoryBlock[]> {
    return this.#written
  }

  get durableHardState(): StoreHardState | undefined {
    return this.#hardState?.snapshot()
  }
  /** One field, without copying the whole hard state. */
  get durablePointer(): StoreHardState['pointer'] {
    return this.#hardState?.pointer
  }
  get durableMeshVersion(): number | undefined {
    return this.#hardState?.meshVersion
  }
  get durableJournalLowWaterMark(): StoreHardState['journalLowWaterMark'] {
    return this.#hardState?.journalLowWaterMark
  }
  get storeId(): StoreHardState['storeId'] | undefined {
    return this.#hardState?.storeId
  }
  durableLog(log: LogKey): LogHardState | undefined {
    return this.#hardState?.log(log)
  }

  /** Blocks that the open store is appending to that log, and that are not written yet. */
  blocksInFlight(log: LogKey): readonly MemoryBlock[] {
    const writes = [...(this.#owner?.inFlight ?? [])]
    return writes.flatMap((write) => (write.kind === 'append' && write.log === log ? write.blocks : []))
  }

  // The rest is for memory-store.ts.

  /** False if another store has the disk open. */
  own(owner: DiskOwner): boolean {
    if (this.#owner !== undefined) return false
    this.#owner = owner
    return true
  }

  disown(owner: DiskOwner): void {
    if (this.#owner === owner) this.#owner = undefined
  }

  loadHardState(made: () => StoreHardState): StoreHardState {
    this.#hardState ??= new HardStateTable(made())
    return this.#hardState.snapshot()
  }

  write(write: MemoryWrite): void {
    if (this.#fault === 'write') throw new Error('no space left on device')
    apply(this.#written, write)
    this.#unsynced.push(write)
  }

  /** Ends the rot of a block, if the log has it. */
  rewrite(log: LogKey, blockNumber: number): void {
    if (this.#fault === 'write') throw new Error('no space left on device')
    const block = this.#written.get(log)?.[blockNumber]
    if (block) this.#rotten.delete(block)
  }

  /** Number of writes that a sync covers if it begins now. */
  unsynced(): number {
    return this.#unsynced.length
  }

  sync(covered: number): void {
    if (this.#fault === 'sync') {
      for (const { log } of this.#unsynced.slice(0, covered)) this.#withGap.add(log)
      this.#failSync()
    }
    for (const write of this.#unsynced.splice(0, covered)) this.#makeDurable(write)
  }

  /** [start-writes-again]: the next sync covers the writes that a failed one has dropped. */
  writeAgain(): void {
    this.#withGap.clear()
  }

  /** If the sync fails, the next start still reads the patches, although nobody was told that they are stored. */
  persist(patches: readonly HardStatePatch[]): void {
    for (const patch of patches) this.#hardState?.apply(plainCopy(patch))
    if (this.#fault === 'sync') this.#failSync()
  }

  #failSync(): never {
    this.#hasFailed = true
    throw new Error('input/output error')
  }

  #makeDurable(write: MemoryWrite): void {
    if (!this.#withGap.has(write.log)) apply(this.#durable, write)
  }
}

/**
 * A copy for the disk, which must share nothing with the process. Hard state consists of objects, arrays and simple
 * values, for which structuredClone takes twenty times as long.
 */
function plainCopy<Value>(value: Value): Value {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(plainCopy) as Value
  const copy: Record<string, unknown> = {}
  for (const [key, each] of Object.entries(value)) copy[key] = plainCopy(each)
  return copy as Value
}

const copyOf = (logs: DiskImage['written']): Logs =>
  new Map([...logs].map(([log, blocks]) => [log, [...blocks]]))

function apply(logs: Logs, write: MemoryWrite): void {
  if (write.kind === 'drop') {
    logs.delete(write.log)
    return
  }
  const blocks = logs.get(write.log) ?? []
  logs.set(write.log, blocks)
  blocks.push(...write.blocks)
}
