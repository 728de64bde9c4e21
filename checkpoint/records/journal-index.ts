// The index of a recent journal, in memory: where the records of each name are. Most of a journal is history, so the
// index begins at its end, and reads back only as far as a request needs. It reads each block's header once. Journals
// that stay get an index on disk instead (cold-segment-index.ts).
//
// A request names the journal's committed length. An answer never contains anything at or beyond it [read-only-committed].

import type { ActorKey, LogKey, RecordedLife, Tally } from '../mesh-types.ts'
import type { LogStore } from '../store/port.ts'
import {
  type AnyEntry,
  type BlockEntry,
  readEntries,
  readHeader,
  type Tags,
  UnreadableBlock,
} from './records.ts'

/** One incarnation of an actor in one epoch of its shard. */
export interface ActorLife {
  readonly actor: ActorKey
  readonly incarnation: number
  readonly epoch: number
}

/** Gets each block that was read back for a state. */
export type KeepBlock = (journal: LogKey, index: number, block: Uint8Array) => void

/** Bytes read at a time while scanning, to limit memory. */
const SCAN_BYTES = 2 * 1024 * 1024
/** Each step back reads as many blocks as all before it, within these limits. */
const BACK_LEAST = 16
const BACK_MOST = 512
/** Decoding this many header entries takes some milliseconds. */
const ENTRIES_PER_SLICE = 4096

/** A journal's index entry for one incarnation and epoch of an actor, built from block headers alone. */
export interface Trace extends Omit<Tags, 'tally'> {
  readonly incarnation: number
  readonly epoch: number
  /** The sequence of the last record. */
  readonly sequence: number
  /** The blocks from its last complete snapshot on, ascending. */
  readonly blocks: readonly number[]
}

/** A record in a block, or a part of one. */
interface Mark
  extends Pick<AnyEntry, 'incarnation' | 'epoch' | 'sequence' | 'kind' | 'part' | 'parts' | 'tags'> {
  readonly block: number
}

type Header = ReadonlyMap<ActorKey, readonly BlockEntry[]>
const headers = new WeakMap<Uint8Array, Header>()

/** The records of a block by actor. Decoded once, because many actors of a lost host are restored from the same blocks. */
export function headerOf(block: Uint8Array): Header {
  const known = headers.get(block)
  if (known !== undefined) return known
  // Map.groupBy would over-allocate each list by 16 slots.
  const header = new Map<ActorKey, BlockEntry[]>()
  for (const entry of readHeader(block))
    if (header.get(entry.actor)?.push(entry) === undefined) header.set(entry.actor, [entry])
  headers.set(block, header)
  return header
}

/** The distinct actors and epochs with a snapshot or a tally in these blocks. */
export function livesIn(blocks: readonly Uint8Array[]): readonly RecordedLife[] {
  const lives = new Map<string, RecordedLife>()
  for (const block of blocks)
    try {
      for (const { actor, epoch, kind, tags } of readEntries(block)) {
        const name = `${epoch} ${actor}`
        const isHashed = tags?.tally !== undefined || lives.get(name)?.isHashed === true
        if (isHashed || (kind !== 'delta' && kind !== 'carried')) lives.set(name, { actor, epoch, isHashed })
      }
    } catch (error) {
      // The actors that may depend on such a block fail when they are read back. The others need not.
      if (!(error instanceof UnreadableBlock)) throw error
    }
  return [...lives.values()]
}

export class JournalIndex {
  readonly #journal: LogKey
  readonly #store: LogStore
  readonly #pause: () => Promise<void>
  readonly #keep: KeepBlock | undefined
  /** Newest first. */
  readonly #marks = new Map<ActorKey, Mark[]>()
  #sorted: readonly ActorKey[] = []
  /** The blocks from `#from` up to `#to` are read. */
  #from = 0
  #to = 0
  /** The last block with an unreadable header, which may have records of any actor. */
  #unreadable: { readonly block: number; readonly error: unknown } | undefined
  #reading: Promise<boolean> | undefined

  /** `pause` lets other work run between the headers of crowded blocks. */
  constructor(journal: LogKey, store: LogStore, pause: () => Promise<void>, keep?: KeepBlock) {
    this.#journal = journal
    this.#store = store
    this.#pause = pause
    this.#keep = keep
  }

  /**
   * Reads until the newest trace of the actor below `length` is known; without an actor, everything below it. False if
   * this store does not have that many blocks. Throws if an answer may depend on an unreadable block.
   */
  async read(length: number, actor?: ActorKey): Promise<boolean> {
    if (this.#to < length && (await this.#store.length(this.#journal)) < length) return false
    for (;;) {
      const [newest] = actor === undefined || this.#to < length ? [] : this.traces(actor, length)
      if (newest !== undefined || (this.#to >= length && this.#from === 0)) {
        const { block, error } = this.#unreadable ?? { block: -1 }
        if (block >= (newest?.blocks[0] ?? 0)) throw error
        return true
      }
      this.#reading ??= this.#readMore(length, actor !== undefined).finally(() => {
        this.#reading = undefined
      })
      if (!(await this.#reading)) return false
    }
  }

  /** The actor's traces in the blocks read so far, newest first. A record counts only with its last part. */
  traces(actor: ActorKey, length: number): readonly Trace[] {
    const traces: Trace[] = []
    let last: Mark | undefined
    let blocks: number[] | undefined
    for (const mark of this.#marks.get(actor) ?? []) {
      if (mark.block >= length || mark.kind === 'carried') continue // [read-only-committed]
      if (last === undefined || !isSameLife(last, mark)) {
        if (mark.part < mark.parts - 1) continue
        last = mark
        blocks = []
      }
      if (blocks === undefined) continue
      if (blocks.at(-1) !== mark.block) blocks.push(mark.block)
      if (mark.kind === 'delta' || mark.part > 0) continue
      const { incarnation, epoch, sequence, tags } = last
      traces.push({
        incarnation,
        epoch,
        sequence,
        blocks: blocks.reverse(),
        wakeAt: tags?.wakeAt,
        ...(tags?.hasWorkflows && { hasWorkflows: true }),
        ...(tags?.isHalted && { isHalted: true }),
        ...(tags?.absence && { absence: tags.absence, endedAt: tags.endedAt }),
      })
      blocks = undefined
    }
    return traces
  }

  /** The blocks with any record of the name, its own or carried, ascending. */
  blocks(actor: ActorKey, length: number): readonly number[] {
    const all = new Set(this.#marks.get(actor)?.map(({ block }) => block))
    return [...all].filter((block) => block < length).reverse() // [read-only-committed]
  }

  tallies(actor: ActorKey, length: number): readonly Tally[] {
    return this.#marks
      .get(actor)!
      .flatMap(({ block, tags }) => (tags?.tally && block < length ? [tags.tally] : []))
  }

  /** All names that were read, in order. */
  get names(): readonly ActorKey[] {
    if (this.#sorted.length < this.#marks.size)
      this.#sorted = [...this.#sorted, ...this.#marks.keys().drop(this.#sorted.length)].sort()
    return this.#sorted
  }

  /** False if the store lacks the blocks. */
  async #readMore(length: number, isForState: boolean): Promise<boolean> {
    if (this.#to === 0) [this.#from, this.#to] = [length, length]
    const isOnwards = this.#to < length
    const step = Math.min(BACK_MOST, Math.max(BACK_LEAST, this.#to - this.#from))
    const [from, to] = isOnwards
      ? [this.#to, Math.min(length, this.#to + BACK_MOST)]
      : [Math.max(0, this.#from - step), this.#from]
    const read = await this.#marksIn(from, to, isForState)
    if (read === undefined) return false
    for (const [actor, marks] of read) {
      const known = this.#marks.get(actor) ?? []
      this.#marks.set(actor, isOnwards ? marks.reverse().concat(known) : known.concat(marks.reverse()))
    }
    if (isOnwards) this.#to = to
    else this.#from = from
    return true
  }

  /** Oldest first. */
  async #marksIn(from: number, to: number, isForState: boolean): Promise<Map<ActorKey, Mark[]> | undefined> {
    const read = new Map<ActorKey, Mark[]>()
    let work = 0
    for (let block = from; block < to; ) {
      const blocks = await this.#store.read(this.#journal, block, to, SCAN_BYTES)
      if (blocks.length === 0) return undefined
      for (const bytes of blocks) {
        if (isForState) this.#keep?.(this.#journal, block, bytes)
        for (const { actor, incarnation, epoch, sequence, kind, part, parts, tags } of this.#entriesOf(
          bytes,
          block,
        )) {
          const mark = { block, incarnation, epoch, sequence, kind, part, parts, tags }
          const marks = read.get(actor)
          const before = marks?.at(-1)
          // The index needs only the last of consecutive deltas in a block.
          if (
            before?.block === block &&
            before.kind === 'delta' &&
            kind === 'delta' &&
            parts === 1 &&
            !before.tags?.tally
          )
            marks!.pop()
          if (marks?.push(mark) === undefined) read.set(actor, [mark])
          work++
        }
        block++
        if (work < ENTRIES_PER_SLICE) continue
        work = 0
        await this.#pause()
      }
    }
    return read
  }

  #entriesOf(bytes: Uint8Array, block: number): readonly AnyEntry[] {
    try {
      return readEntries(bytes)
    } catch (error) {
      if (block > (this.#unreadable?.block ?? -1)) this.#unreadable = { block, error }
      return []
    }
  }
}

const isSameLife = (a: Mark, b: Mark): boolean => a.epoch === b.epoch && a.incarnation === b.incarnation
