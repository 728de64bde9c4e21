// Finds the blocks of a journal that an actor's state needs. For each actor, incarnation and epoch, these are the
// blocks since the last complete snapshot. Most of a journal is history, so the index begins at its end, and reads
// back only as far as somebody needs. It reads each block's header once.
//
//  R10 A question names the journal's committed length. An answer never contains anything at or beyond it.

import type { ActorKey, LogKey } from '../mesh-types.ts'
import type { LogStore } from '../store/port.ts'
import { type ActorIdentity, type BlockEntry, readEntries, readHeader } from './records.ts'

/** One life of an actor at one home. */
export interface ActorLife {
  readonly actor: ActorKey
  readonly incarnation: number
  readonly epoch: number
}

/** Gets each block that was read back for a state. Returns the copy of it that restores will use. */
export type KeepBlock = (journal: LogKey, index: number, block: Uint8Array) => Uint8Array

/** Bytes read at a time while scanning, to limit memory. */
const SCAN_BYTES = 8 * 1024 * 1024
/** Each step back reads as many blocks as all before it, within these limits. */
const BACK_LEAST = 16
const BACK_MOST = 512

interface Chain {
  /** Blocks since the first part of the last complete snapshot, in the order in which they were read. */
  blocks: number[]
  /** The earliest part that was read of the last complete snapshot; undefined if none was. 0: `blocks` lacks nothing. */
  firstPart: number | undefined
  /** A snapshot whose last part is not in the journal, or not yet. */
  open: { readonly blocks: number[]; firstPart: number } | undefined
}

/** Stands for all epochs; real ones are at least 0. */
const EVERY = -1

const lifeKey = (life: ActorLife): string => `${life.epoch} ${life.incarnation} ${life.actor}`

type Header = ReadonlyMap<ActorKey, readonly BlockEntry[]>
const headers = new WeakMap<Uint8Array, Header>()

/** The records of a block by actor. Decoded once, because many actors of a lost host are restored from the same blocks. */
export function headerOf(block: Uint8Array): Header {
  const known = headers.get(block)
  if (known !== undefined) return known
  // Map.groupBy would leave room for 16 more in each list.
  const header = new Map<ActorKey, BlockEntry[]>()
  for (const entry of readHeader(block))
    if (header.get(entry.actor)?.push(entry) === undefined) header.set(entry.actor, [entry])
  headers.set(block, header)
  return header
}

export class JournalIndex {
  readonly #journal: LogKey
  readonly #store: LogStore
  readonly #ofEverything: boolean
  readonly #keep: KeepBlock | undefined
  #chains = new Map<string, Chain>()
  /** The blocks from `#from` up to `#to` are read. */
  #from = 0
  #to = 0
  /** The last block with an unreadable header, which may have records of any actor. */
  #unreadable: { readonly block: number; readonly error: unknown } | undefined
  /** Questions that have to read take turns. */
  #reading: Promise<unknown> = Promise.resolve()

  /** `ofEverything`: indexes all records, for {@link findAll}; otherwise only those that states need, for {@link find}. */
  constructor(journal: LogKey, store: LogStore, ofEverything = false, keep?: KeepBlock) {
    this.#journal = journal
    this.#store = store
    this.#ofEverything = ofEverything
    this.#keep = keep
  }

  /** The blocks with any record of an actor, its own or carried, ascending; undefined like {@link find}. */
  findAll(name: ActorIdentity, length: number): Promise<readonly number[] | undefined> {
    return this.find({ ...name, epoch: EVERY }, length)
  }

  /**
   * The blocks that the actor's state needs, ascending; empty if the journal has no complete record of it. Undefined if
   * this store does not have `length` blocks, which answers nothing. Throws if the answer may depend on an unreadable
   * block.
   */
  async find(life: ActorLife, length: number): Promise<readonly number[] | undefined> {
    const key = lifeKey(life)
    if (this.#knows(key, length)) return this.#answer(key, length)
    const answer = this.#reading.then(() => this.#readFor(key, length))
    this.#reading = answer.catch(() => {})
    return answer
  }

  #knows(key: string, length: number): boolean {
    if (this.#ofEverything) return this.#to >= length
    return this.#to === length && (this.#from === 0 || this.#chains.get(key)?.firstPart === 0)
  }

  #answer(key: string, length: number): readonly number[] {
    const chain = this.#chains.get(key)
    const blocks = chain?.firstPart === 0 ? [...new Set(chain.blocks)].sort((a, b) => a - b) : []
    const { block, error } = this.#unreadable ?? { block: -1 }
    if (block >= 0 && block >= (blocks[0] ?? 0)) throw error
    return blocks.filter((each) => each < length) // R10
  }

  async #readFor(key: string, length: number): Promise<readonly number[] | undefined> {
    if (this.#to !== length && (await this.#store.length(this.#journal)) < length) return undefined
    // The index forgets everything before the last snapshot, so after reading further it cannot answer for a shorter journal.
    if (!this.#ofEverything && (this.#to > length || this.#to === 0)) {
      this.#chains = new Map()
      this.#unreadable = undefined
      this.#from = length
      this.#to = length
    }
    while (!this.#knows(key, length))
      if (!(await (this.#to < length ? this.#readOn(length) : this.#readBack()))) return undefined
    return this.#answer(key, length)
  }

  /** False if the store lacks the blocks. */
  async #readOn(length: number): Promise<boolean> {
    const blocks = await this.#store.read(this.#journal, this.#to, length, SCAN_BYTES) // R10
    for (const block of blocks) {
      const index = this.#to++
      try {
        if (this.#ofEverything) this.#addAll(block, index)
        else for (const entry of readHeader(block)) addLater(this.#chainOf(entry), entry, index)
      } catch (error) {
        this.#unreadable = { block: index, error }
      }
    }
    return blocks.length > 0
  }

  /** False if the store lacks the blocks. */
  async #readBack(): Promise<boolean> {
    const step = Math.min(this.#from, BACK_MOST, Math.max(BACK_LEAST, this.#to - this.#from))
    const from = this.#from - step
    const read: Header[] = []
    while (read.length < step) {
      const blocks = await this.#store.read(this.#journal, from + read.length, this.#from, SCAN_BYTES)
      if (blocks.length === 0) return false
      for (const block of blocks) read.push(this.#headerOf(block, from + read.length))
    }
    for (const header of read.reverse()) {
      const index = --this.#from
      for (const entries of header.values())
        for (const entry of entries.toReversed()) addEarlier(this.#chainOf(entry), entry, index)
    }
    return true
  }

  #headerOf(block: Uint8Array, index: number): Header {
    try {
      return headerOf(this.#keep?.(this.#journal, index, block) ?? block)
    } catch (error) {
      if (index > (this.#unreadable?.block ?? -1)) this.#unreadable = { block: index, error }
      return new Map()
    }
  }

  #addAll(block: Uint8Array, index: number): void {
    for (const entry of readEntries(block)) {
      const chain = this.#chainOf({ ...entry, epoch: EVERY })
      push(chain.blocks, index)
      chain.firstPart = 0
    }
  }

  #chainOf(life: ActorLife): Chain {
    const key = lifeKey(life)
    let chain = this.#chains.get(key)
    if (chain === undefined) {
      chain = { blocks: [], firstPart: undefined, open: undefined }
      this.#chains.set(key, chain)
    }
    return chain
  }
}

/** The entry comes after all that were read. */
function addLater(chain: Chain, { kind, part, parts }: BlockEntry, block: number): void {
  if (kind === 'delta') return push(chain.blocks, block)
  if (part === 0 || chain.open === undefined) chain.open = { blocks: [], firstPart: part }
  push(chain.open.blocks, block)
  if (part === parts - 1) Object.assign(chain, chain.open, { open: undefined })
}

/** The entry comes before all that were read. */
function addEarlier(chain: Chain, { kind, part, parts }: BlockEntry, block: number): void {
  if (chain.firstPart === 0) return
  if (kind === 'delta') return push(chain.blocks, block)
  const isOpen = chain.firstPart === undefined && part < parts - 1
  if (isOpen) chain.open ??= { blocks: [], firstPart: part }
  const snapshot = isOpen ? chain.open! : chain
  push(snapshot.blocks, block)
  snapshot.firstPart = part
}

function push(blocks: number[], block: number): void {
  if (blocks.at(-1) !== block) blocks.push(block)
}

/** The indexes of a store's journals, made on first use and removed with their journal. */
export class JournalIndexes {
  readonly #store: LogStore
  readonly #keep: KeepBlock | undefined
  readonly #indexes = new Map<LogKey, JournalIndex>()
  readonly #ofEverything = new Map<LogKey, JournalIndex>()

  constructor(store: LogStore, keep?: KeepBlock) {
    this.#store = store
    this.#keep = keep
  }

  of(journal: LogKey): JournalIndex {
    return this.#in(this.#indexes, journal, false)
  }

  /** A larger index, which only the copying of histories needs. */
  ofEverything(journal: LogKey): JournalIndex {
    return this.#in(this.#ofEverything, journal, true)
  }

  keepOnly(wanted: (journal: LogKey) => boolean): void {
    for (const indexes of [this.#indexes, this.#ofEverything])
      for (const journal of indexes.keys()) if (!wanted(journal)) indexes.delete(journal)
  }

  #in(indexes: Map<LogKey, JournalIndex>, journal: LogKey, ofEverything: boolean): JournalIndex {
    let index = indexes.get(journal)
    if (index === undefined) {
      index = new JournalIndex(journal, this.#store, ofEverything, this.#keep)
      indexes.set(journal, index)
    }
    return index
  }
}
