// The inventory of a recent journal, in memory: where the records of each name are. Most of a journal is history, so the
// inventory begins at its end, and reads back only as far as a request needs. It reads each block's header once. Journals
// that stay get an inventory on disk instead (cold-segment-inventory.ts).
//
// A request names the journal's committed length. An answer never contains anything at or beyond it [read-only-committed].

import { invariant } from '../../mesh/invariant.ts'
import type { ActorKey, LogKey, RecordedLife, ShardTally } from '../mesh-types.ts'
import { assertNotFreed, free } from '../owned-bytes.ts'
import type { LogStore } from '../store/port.ts'
import { JournalMarks, type Mark } from './marks.ts'
import { type BlockEntry, NEVER, readHeader, type Tags, UnreadableBlock } from './records.ts'
import type { Throttle } from './slices.ts'

/** One incarnation of an actor in one epoch of its shard. */
export interface ActorEpoch {
  readonly actor: ActorKey
  readonly incarnation: number
  readonly epoch: number
}

/** Is given each block that the inventory reads while it looks for one actor, so that the restore need not read it again. */
export type KeepBlock = (journal: LogKey, blockNumber: number, block: Uint8Array) => void

/** Bytes read at a time while scanning, to limit memory. */
const SCAN_BYTES = 512 * 1024
/** Each step back reads as many blocks as all earlier steps together, within these limits. */
const BACK_LEAST = 16
const BACK_MOST = 128
/** A step through large blocks reads about this many bytes, so that it does not go far beyond the start of a large state. */
const STEP_BYTES = 4 * 1024 * 1024
/** Reading a block from the store costs as much as inventorying this many records. */
const BLOCK_RECORDS = 4

/** A journal's inventory entry for one incarnation and epoch of an actor, built from block headers alone. */
export interface InventoryTrace
  extends Omit<Tags, 'tally' | 'changedAt' | 'hasQuotes' | 'isRewrite' | 'omittedBytes'> {
  readonly incarnation: number
  readonly epoch: number
  /** The sequence of the last record. */
  readonly sequence: number
  /** The blocks of the actor's last fragment, ascending: from a snapshot on, or from the delta that names `base`. */
  readonly blocks: readonly number[]
}

/**
 * What a journal has of a name. `incarnation`: null if there is no record, or the records are of several incarnations.
 * `onlySnapshot`: the sequence of the only record, if that is a snapshot. `hasQuotes`: some record has that tag.
 */
export type NameInJournal = readonly [
  incarnation: number | null,
  onlySnapshot: number | null,
  hasQuotes?: true,
]

type BlockHeader = ReadonlyMap<ActorKey, readonly BlockEntry[]>
const headers = new WeakMap<Uint8Array, BlockHeader>()

/** The records of a block by actor. Decoded once, because many actors of a lost host are restored from the same blocks. */
export function headerOf(block: Uint8Array): BlockHeader {
  const known = headers.get(block)
  if (known !== undefined) return known
  // Map.groupBy would over-allocate each list by 16 slots.
  const header = new Map<ActorKey, BlockEntry[]>()
  for (const entry of readHeader(block))
    if (header.get(entry.actor)?.push(entry) === undefined) header.set(entry.actor, [entry])
  headers.set(block, header)
  return header
}

/** The distinct actors and epochs with a snapshot, a base or a tally in these blocks. */
export function livesIn(blocks: readonly Uint8Array[]): readonly RecordedLife[] {
  const lives = new Map<string, RecordedLife>()
  for (const block of blocks)
    try {
      for (const { actor, epoch, kind, tags } of readHeader(block)) {
        const name = `${epoch} ${actor}`
        const isHashed = tags?.tally !== undefined || lives.get(name)?.isHashed === true
        if (isHashed || tags?.base || kind !== 'delta') lives.set(name, { actor, epoch, isHashed })
      }
    } catch (error) {
      // Skip an unreadable block. The actors that may depend on it fail when they are restored, and the other actors need not
      // fail.
      if (!(error instanceof UnreadableBlock)) throw error
    }
  return [...lives.values()]
}

export class JournalInventory {
  readonly #journal: LogKey
  readonly #store: LogStore
  readonly #throttle: Throttle
  readonly #keep: KeepBlock | undefined
  readonly #witness: ((stamp: number) => void) | undefined
  readonly #marks = new JournalMarks()
  readonly #mayBeDue = new Set<ActorKey>()
  #sorted: readonly ActorKey[] = []
  /** The blocks from `#from` up to, but not including, `#to` have been read. */
  #from = 0
  #to = 0
  #lastBlockBytes = 0
  /** The last block with an unreadable header, which may have records of any actor. */
  #unreadable: { readonly block: number; readonly error: unknown } | undefined
  #reading: Promise<boolean> | undefined

  /** `witness` gets the stamp of each block that is read. */
  constructor(
    journal: LogKey,
    store: LogStore,
    throttle: Throttle,
    keep?: KeepBlock,
    witness?: (stamp: number) => void,
  ) {
    this.#witness = witness
    this.#journal = journal
    this.#store = store
    this.#throttle = throttle
    this.#keep = keep
  }

  /**
   * Reads until the newest trace of `actor` below the block `length` is known; without `actor`, reads all blocks below `length`.
   * False if this store does not have that many blocks. Throws if an answer may depend on an unreadable block.
   */
  async read(length: number, actor?: ActorKey): Promise<boolean> {
    if (this.#to < length && (await this.#store.length(this.#journal)) < length) return false
    while (!this.knows(length, actor)) {
      this.#reading ??= this.#readMore(length, actor !== undefined).finally(() => {
        this.#reading = undefined
      })
      if (!(await this.#reading)) return false
    }
    return true
  }

  /** Whether {@link read} would have nothing to do. Throws if an answer may depend on an unreadable block. */
  knows(length: number, actor?: ActorKey): boolean {
    if (this.#to < length) return false
    if (this.#from === 0 && this.#unreadable === undefined) return true
    const [newest] = actor === undefined ? [] : this.traces(actor, length)
    // A shard can return to a journal, so a chain from an earlier epoch may have another fragment here.
    const mayHaveMore = newest === undefined || (newest.base !== undefined && newest.base[1] < newest.epoch)
    if (mayHaveMore && this.#from > 0) return false
    const { block, error } = this.#unreadable ?? { block: -1 }
    if (block >= (newest?.blocks[0] ?? 0)) throw error
    return true
  }

  /** The actor's traces in the blocks read so far, newest first. A record counts only with its last part. */
  traces(actor: ActorKey, length: number): readonly InventoryTrace[] {
    const traces: InventoryTrace[] = []
    let last: Mark | undefined
    let blocks: number[] | undefined
    for (const mark of this.#marks.of(actor, length)) {
      if (last === undefined || !isSameLife(last, mark)) {
        if (!mark.endsRecord) continue
        last = mark
        blocks = []
      }
      if (blocks === undefined) continue
      if (blocks.at(-1) !== mark.block) blocks.push(mark.block)
      if (!mark.beginsFragment) continue
      const { incarnation, epoch, sequence, wakeAt, hasWaitingWork, isHalted, absence, endedAt } = last
      traces.push({
        incarnation,
        epoch,
        sequence,
        blocks: blocks.reverse(),
        wakeAt,
        ...(mark.base && { base: mark.base }),
        ...(hasWaitingWork && { hasWaitingWork }),
        ...(isHalted && { isHalted }),
        ...(absence && { absence, endedAt }),
      })
      blocks = undefined
    }
    return traces
  }

  /** The blocks with any record of the name, ascending. */
  blocks(actor: ActorKey, length: number): readonly number[] {
    return [...new Set(this.#marks.of(actor, length).map(({ block }) => block))].reverse()
  }

  contents(actor: ActorKey, length: number): NameInJournal {
    const marks = this.#marks.of(actor, length)
    const first = marks.at(-1)
    if (first === undefined || marks.some(({ incarnation }) => incarnation !== first.incarnation))
      return [null, null]
    const isOneRecord = marks.every(({ sequence }) => sequence === first.sequence)
    const onlySnapshot =
      isOneRecord && first.beginsFragment && first.base === undefined ? first.sequence : null
    const hasQuotes = marks.some((mark) => mark.hasQuotes)
    return hasQuotes ? [first.incarnation, onlySnapshot, hasQuotes] : [first.incarnation, onlySnapshot]
  }

  tallies(actor: ActorKey, length: number): readonly ShardTally[] {
    return this.#marks.of(actor, length).flatMap(({ tally }) => (tally ? [tally] : []))
  }

  /** Includes each name with a trace that has a due time or waiting work. Most names have neither, and need no look. */
  mayBeDue(): Iterable<ActorKey> {
    return this.#mayBeDue
  }

  /** The number of names that were read. */
  get size(): number {
    return this.#marks.actors.size
  }

  /** All names that were read, in no order. */
  actors(): IteratorObject<ActorKey> {
    return this.#marks.actors.keys()
  }

  /** All names that were read, sorted. That takes time if there are many new names. */
  get names(): readonly ActorKey[] {
    if (this.#sorted.length < this.size)
      this.#sorted = [...this.#sorted, ...this.actors().drop(this.#sorted.length)].sort()
    return this.#sorted
  }

  /** False if the store lacks the blocks. */
  async #readMore(length: number, isForState: boolean): Promise<boolean> {
    if (this.#to === 0) [this.#from, this.#to] = [length, length]
    const isOnwards = this.#to < length
    const most = Math.min(BACK_MOST, Math.ceil(STEP_BYTES / this.#lastBlockBytes))
    const step = Math.min(most, Math.max(BACK_LEAST, this.#to - this.#from))
    const [from, to] = isOnwards
      ? [this.#to, Math.min(length, this.#to + most)]
      : [Math.max(0, this.#from - step), this.#from]
    const headers = await this.#headersIn(from, to, isForState)
    if (headers === undefined) return false
    invariant(isOnwards ? this.#to === from : this.#from === to, 'an inventory has one read at a time')
    // Each block is added in one step, because requests are answered in between.
    for (const entries of isOnwards ? headers : headers.reverse()) {
      await this.#throttle(entries.length / 2)
      const block = isOnwards ? this.#to++ : --this.#from
      for (const entry of isOnwards ? entries : entries.toReversed())
        this.#marks.add(entry, block, isOnwards ? 'newest' : 'oldest')
      for (const [n, { actor, tags }] of entries.entries())
        if ((tags?.wakeAt !== NEVER || tags.hasWaitingWork) && !isContinued(actor, entries[n + 1]))
          this.#mayBeDue.add(actor)
    }
    return true
  }

  /** The entries of each block from `from` up to `to`, oldest block first. Undefined if the store lacks a block. */
  async #headersIn(
    from: number,
    to: number,
    isForState: boolean,
  ): Promise<(readonly BlockEntry[])[] | undefined> {
    const headers: (readonly BlockEntry[])[] = []
    while (from + headers.length < to) {
      const blocks = await this.#store.read(this.#journal, from + headers.length, to, SCAN_BYTES)
      if (blocks.length === 0) return undefined
      for (const bytes of blocks) {
        const block = from + headers.length
        this.#lastBlockBytes = bytes.length
        if (isForState) this.#keep?.(this.#journal, block, bytes)
        const entries = this.#entriesOf(bytes, block)
        this.#witness?.(entries[0]?.at ?? 0)
        headers.push(entries.filter((entry, n) => !isSuperseded(entry, entries[n + 1])))
        await this.#throttle(BLOCK_RECORDS + entries.length / 2, bytes.length)
        if (!isForState) free(bytes) // Otherwise `#keep` has taken the block over.
      }
    }
    return headers
  }

  #entriesOf(bytes: Uint8Array, block: number): readonly BlockEntry[] {
    assertNotFreed(bytes) // Outside the `try`, which would report a damaged block.
    try {
      return readHeader(bytes)
    } catch (error) {
      if (block > (this.#unreadable?.block ?? -1)) this.#unreadable = { block, error }
      return []
    }
  }
}

const isSameLife = (a: Mark, b: Mark): boolean => a.epoch === b.epoch && a.incarnation === b.incarnation

/** Whether `next` is a whole delta of `actor`. Then no trace ends with the actor's entry before `next` in the same block. */
const isContinued = (actor: ActorKey, next: BlockEntry | undefined): boolean =>
  next?.actor === actor && next.kind === 'delta' && next.parts === 1

/** The inventory needs only the last of consecutive deltas in a block. */
const isSuperseded = (entry: BlockEntry, next: BlockEntry | undefined): boolean =>
  entry.kind === 'delta' && !entry.tags?.tally && !entry.tags?.base && isContinued(entry.actor, next)
