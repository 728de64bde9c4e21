// A log in an archive. Its blocks are uploaded as they come, in chunks. When it has ended, it gets an inventory:
//
//     logs/<key>/0-…          a chunk: frames of about 128 KiB, each a part with whole blocks
//     logs/<key>/57-…         the next chunk, from block 57 on
//     logs/<key>/pages-…      the table of all frames, and pages that list the blocks of each actor, in the order of the names
//     logs/<key>/inventory-…  the first name of each page
//
// So the records of one actor cost the inventory, a page, the table and their own frames, however large the log is.
// The format is the same in a bucket, in a backup file, and for the retained logs in a data directory.
//
// A chunk in `logs/shared-<n>/` has the newest frames of several open journals, so that they cost one request together.
//
// - [ended-log-shares-nothing] A log with an inventory has only objects of its own. A cold segment may stay for years, and
//   would otherwise keep the erased and expired data of other journals.

import type { ActorKey, LogKey } from '../mesh-types.ts'
import { assertNotFreed } from '../owned-bytes.ts'
import { headerIn, readHeader, stampOf, UnreadableBlock } from '../records/records.ts'
import {
  anything,
  bytes,
  count,
  list,
  object,
  optional,
  type ShapeFields,
  text,
  tuple,
  where,
} from '../shapes.ts'
import { MemoryAllowance, TOO_LARGE } from './allowance.ts'
import { MOST_LISTED } from './object-store.ts'
import { type ArchivePart, type PartStore, part } from './parts.ts'

/** Large enough to compress well, and small enough to be fetched for one record. */
const FRAME_BYTES = 128 * 1024
/** Bounds the memory of an upload, and what has to be repeated if it fails. */
export const CHUNK_BYTES = 4 * 1024 * 1024
const PAGE_BYTES = 32 * 1024
/** With blocks of a few bytes, a step of a scan ends before it has {@link CHUNK_BYTES}. */
const SCAN_BLOCKS = 32 * 1024

/** `end`: the length of the log with this frame. `stamp`: that of its last block, or 0 if the log is no journal. */
export type StoredFrame = readonly [part: ArchivePart, end: number, stamp: number]
const frame = tuple<StoredFrame>(part, count, count)

/** The archiver moves its clock up to these. Without a key a forger chooses them, and must not use up all stamps. */
export const storedStamp = where<number>(
  (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) < 2 ** 47,
  'a stamp',
)

/** It becomes a part of paths. */
const storedKey = where<LogKey>(
  (key) => typeof key === 'string' && /^[a-z0-9-]{1,64}$/.test(key),
  'the key of a log',
)

/** All that is needed to read a stored log. */
export interface LogEntry {
  readonly key: LogKey
  /** In blocks. */
  readonly length: number
  /** What its objects take. */
  readonly bytes: number
  /** What its blocks take when they are not compressed. */
  readonly plainBytes: number
  /** That of its last block. */
  readonly stamp: number
  /** Empty once it has an inventory. */
  readonly frames: readonly StoredFrame[]
  readonly inventory?: ArchivePart | undefined
  /** The shared folders that have any of `frames`. Their size is not in `bytes`. */
  readonly shared?: readonly LogKey[] | undefined
}
export const LOG_ENTRY: ShapeFields<LogEntry> = {
  key: storedKey,
  length: count,
  bytes: count,
  plainBytes: count,
  stamp: storedStamp,
  frames: list(frame),
  inventory: optional(part),
  shared: optional(list(storedKey)),
}

export const emptyLog = (key: LogKey): LogEntry => ({
  key,
  length: 0,
  bytes: 0,
  plainBytes: 0,
  stamp: 0,
  frames: [],
})
/** All objects that a log does not share are below this path. */
export const pathOf = (key: LogKey): string => `logs/${key}/`

/** The key of a shared folder. A catalog lists it as a log without blocks, so it expires like one. */
export const sharedKey = (n: number): LogKey => `shared-${n}` as LogKey
const isShared = (frame: StoredFrame | undefined): boolean =>
  frame?.[0][0].startsWith('logs/shared-') === true

/** The keys of the logs that have any object, or of the first {@link MOST_LISTED}. */
export async function logsIn(store: PartStore): Promise<ReadonlySet<LogKey>> {
  const keys = new Set<LogKey>()
  for await (const names of store.names('logs/')) {
    for (const name of names) keys.add(name.split('/')[1] as LogKey)
    if (keys.size > MOST_LISTED) break
  }
  return keys
}

interface Inventory {
  readonly frames: ArchivePart
  readonly pages: readonly (readonly [first: string, page: ArchivePart])[]
  /** A block whose header cannot be read, and which may have records of anybody. */
  readonly unreadable?: number | undefined
}
const inventory = object<Inventory>({
  frames: part,
  pages: list(tuple(text(), part)),
  unreadable: optional(count),
})

/** An actor, and the blocks with any of its records, ascending. */
export type NameBlocks = readonly [actor: ActorKey, blocks: readonly number[]]
const page = list(tuple<NameBlocks>(text(), list(count)))
const frameContent = list(bytes)

/** The names from `from` on, up to but without `to`, in the order of JavaScript's strings. */
export interface NameSpan {
  readonly from: string
  readonly to: string
}

/** Where the records of each actor are, in the blocks that were added. */
class Names {
  readonly blocks = new Map<ActorKey, number[]>()
  unreadable: number | undefined
  length = 0

  /** Returns the stamp of the block, if that can be read. */
  add(block: Uint8Array): number | undefined {
    const at = this.length++
    try {
      const entries = readHeader(block)
      for (const { actor } of entries) {
        const known = this.blocks.get(actor)
        if (known === undefined) this.blocks.set(actor, [at])
        else if (known.at(-1) !== at) known.push(at)
      }
      return entries[0]?.at ?? stampOf(block)
    } catch (error) {
      if (!(error instanceof UnreadableBlock)) throw error
      this.unreadable = at
      return undefined
    }
  }
}

type ReadBlocks = (from: number, to: number) => AsyncIterable<readonly Uint8Array[]>

/** Writes a log, or continues one. It must not be used after a method has rejected, nor by two calls at once. */
export class LogUpload {
  readonly #store: PartStore
  readonly #isJournal: boolean
  #entry: LogEntry
  /** Of the blocks that this upload has added. */
  readonly #names = new Names()
  readonly #begunAt: number
  #stamp: number
  #blocks: Uint8Array[] = []
  #frameBytes = 0
  #frames: (readonly [wrapped: Uint8Array, end: number, stamp: number])[] = []
  #chunkBytes = 0

  /** Only a journal has names and stamps. */
  constructor(store: PartStore, entry: LogEntry, isJournal: boolean) {
    this.#store = store
    this.#entry = entry
    this.#isJournal = isJournal
    this.#stamp = entry.stamp
    this.#begunAt = this.#names.length = entry.length
  }

  /** The number of blocks, with those that are not flushed yet. */
  get length(): number {
    return this.#names.length
  }

  /** Writes a chunk whenever one is full. */
  async add(blocks: readonly Uint8Array[]): Promise<void> {
    for (const block of blocks) {
      assertNotFreed(block)
      if (this.#frameBytes + block.length > FRAME_BYTES) this.#endFrame()
      if (this.#chunkBytes >= CHUNK_BYTES) await this.flush()
      if (this.#isJournal) this.#stamp = Math.max(this.#stamp, this.#names.add(block) ?? 0)
      else this.#names.length++
      this.#blocks.push(block)
      this.#frameBytes += block.length
    }
  }

  #endFrame(): void {
    if (this.#blocks.length === 0) return
    const wrapped = this.#store.wrap(this.#blocks, this.#frameBytes + 16 * (this.#blocks.length + 1))
    this.#frames.push([wrapped, this.length, this.#stamp])
    this.#chunkBytes += this.#frameBytes
    this.#blocks = []
    this.#frameBytes = 0
  }

  /** Writes all that was added. */
  async flush(): Promise<LogEntry> {
    this.#endFrame()
    if (this.#frames.length === 0) return this.#entry
    const { key, length } = this.#entry
    return this.#stored(
      await this.#store.write(
        `${pathOf(key)}${length}`,
        this.#frames.map(([each]) => each),
      ),
    )
  }

  /** Writes all that was added to `uploads` as one chunk in the shared `folder`. Resolves with their entries, and its size. */
  static async flushTogether(store: PartStore, folder: LogKey, uploads: readonly LogUpload[]) {
    for (const upload of uploads) upload.#endFrame()
    const wrapped = uploads.flatMap((upload) => upload.#frames.map(([each]) => each))
    const parts = [...(await store.write(`${pathOf(folder)}0`, wrapped))]
    const bytes = sizeOf(parts)
    return {
      bytes,
      entries: uploads.map((each) => each.#stored(parts.splice(0, each.#frames.length), folder)),
    }
  }

  /** Moves `#frames` into the entry, now that they are stored as `parts`. */
  #stored(parts: readonly ArchivePart[], folder?: LogKey): LogEntry {
    const { key, bytes, plainBytes, frames, shared } = this.#entry
    const folders = folder ? [...new Set(shared).add(folder)] : shared
    this.#entry = {
      key,
      length: this.length,
      bytes: bytes + (folder ? 0 : sizeOf(parts)),
      plainBytes: plainBytes + this.#chunkBytes,
      stamp: this.#stamp,
      frames: [...frames, ...this.#frames.map(([, end, stamp], n): StoredFrame => [parts[n]!, end, stamp])],
      ...(folders && { shared: folders }),
    }
    this.#frames = []
    this.#chunkBytes = 0
    return this.#entry
  }

  /**
   * Writes the rest, and the inventory. That needs the blocks which the log had before this upload, and those in shared
   * chunks. `earlier` can supply the first of them more cheaply than the archive.
   */
  async finish(earlier?: ReadBlocks): Promise<LogEntry> {
    await this.flush()
    const entry = await this.#unshared(earlier)
    const names = this.#isJournal && this.#begunAt > 0 ? await this.#allNames(earlier) : this.#names
    const pages = pagesOf(names.blocks)
    const path = pathOf(entry.key)
    const parts = await this.#store.writeValues(`${path}pages`, [entry.frames, ...pages])
    const content: Inventory = {
      frames: parts[0]!,
      pages: pages.map((each, n) => [each[0]![0], parts[n + 1]!]),
      unreadable: names.unreadable,
    }
    const root = await this.#store.writeValues(`${path}inventory`, [content])
    return { ...entry, bytes: entry.bytes + sizeOf([...parts, ...root]), frames: [], inventory: root[0]! }
  }

  /** Copies each run of shared frames into the log's own chunks [ended-log-shares-nothing]. */
  async #unshared(earlier: ReadBlocks | undefined): Promise<LogEntry> {
    const { shared: _, frames: all, ...entry } = this.#entry
    const frames: StoredFrame[] = []
    for (const [n, frame] of all.entries()) {
      if (!isShared(frame)) frames.push(frame)
      if (!isShared(frame) || isShared(all[n + 1])) continue
      const [, length = 0, stamp = 0] = frames.at(-1) ?? []
      const upload = new LogUpload(this.#store, { ...emptyLog(entry.key), length, stamp }, this.#isJournal)
      for await (const blocks of this.#blocksOf(earlier, length, frame[1])) await upload.add(blocks)
      const copy = await upload.flush()
      frames.push(...copy.frames)
      entry.bytes += copy.bytes
    }
    return { ...entry, frames }
  }

  async *#blocksOf(earlier: ReadBlocks | undefined, from: number, to: number) {
    let next = from
    for await (const blocks of earlier?.(from, to) ?? []) {
      yield blocks.slice(0, to - next)
      next = Math.min(to, next + blocks.length)
    }
    yield* new StoredLog(this.#store, this.#entry).scan(next, to)
  }

  async #allNames(earlier: ReadBlocks | undefined): Promise<Names> {
    const names = new Names()
    for await (const blocks of this.#blocksOf(earlier, 0, this.#begunAt))
      for (const block of blocks) names.add(block)
    for (const [actor, blocks] of this.#names.blocks)
      names.blocks.set(actor, names.blocks.get(actor)?.concat(blocks) ?? blocks)
    names.unreadable ??= this.#names.unreadable
    return names
  }
}

const sizeOf = (parts: readonly ArchivePart[]): number => parts.reduce((sum, [, , length]) => sum + length, 0)

function pagesOf(names: ReadonlyMap<ActorKey, readonly number[]>): readonly (readonly NameBlocks[])[] {
  const pages: NameBlocks[][] = []
  let size = PAGE_BYTES
  for (const actor of [...names.keys()].sort()) {
    if (size >= PAGE_BYTES) [pages[pages.length], size] = [[], 0]
    const blocks = names.get(actor)!
    pages.at(-1)!.push([actor, blocks])
    size += actor.length + 3 * blocks.length
  }
  return pages
}

/** Reads a stored log. It keeps the inventory and the table of frames, but no blocks. All methods reject with BadObject. */
export class StoredLog {
  readonly entry: LogEntry
  readonly #store: PartStore
  readonly #claimed: Set<string>
  #inventory: Promise<Inventory> | undefined
  #frames: Promise<readonly StoredFrame[]> | undefined
  #scanned: Promise<Names> | undefined

  /** The logs of one catalog have the same `claimed`, which collects their shared parts. */
  constructor(store: PartStore, entry: LogEntry, claimed = new Set<string>()) {
    this.#store = store
    this.#claimed = claimed
    this.entry = entry
  }

  /** Those blocks, which must be ascending. */
  async read(blockNumbers: readonly number[]): Promise<readonly Uint8Array[]> {
    const frames = await this.frames()
    const wanted = Map.groupBy(blockNumbers, (at) => this.#frameWith(frames, at))
    const found: Uint8Array[] = []
    for await (const { place, begin, blocks } of this.#contents(frames, [...wanted.keys()]))
      for (const at of wanted.get(place)!) found.push(blocks[at - begin]!)
    return found
  }

  /** The blocks from `from` up to `to`, a few megabytes at a time. The next ones are fetched meanwhile. */
  async *scan(from = 0, to = this.entry.length): AsyncGenerator<readonly Uint8Array[]> {
    if (from >= to) return
    const frames = await this.frames()
    const [first, last] = [this.#frameWith(frames, from), this.#frameWith(frames, to - 1)]
    const places = Array.from({ length: last + 1 - first }, (_, n) => first + n)
    let step: Uint8Array[] = []
    let stepBytes = 0
    for await (const { place, begin, blocks } of this.#contents(frames, places)) {
      for (const block of blocks.slice(Math.max(0, from - begin), to - begin)) {
        step.push(block)
        stepBytes += block.length
      }
      if (place < last && stepBytes < CHUNK_BYTES && step.length < SCAN_BLOCKS) continue
      yield step
      step = []
      stepBytes = 0
    }
  }

  /** The number of blocks of a journal up to that stamp. */
  async lengthAt(stamp: number): Promise<number> {
    if (stamp >= this.entry.stamp) return this.entry.length
    const frames = await this.frames()
    const place = firstWhere(frames, ([, , last]) => last > stamp)
    for await (const { begin, blocks } of this.#contents(frames, place < frames.length ? [place] : [])) {
      const later = blocks.findIndex((block) => (stampOf(block) ?? 0) > stamp)
      if (later >= 0) return begin + later
    }
    throw this.#store.bad(pathOf(this.entry.key), 'lacks the stamps that its manifest claims')
  }

  /** The blocks of the frames at those places of the table, each with the number of its first block. */
  async *#contents(frames: readonly StoredFrame[], places: readonly number[]) {
    let n = 0
    for await (const blocks of this.#store.values(
      places.map((place) => frames[place]![0]),
      frameContent,
    )) {
      const place = places[n++]!
      const [[object], end] = frames[place]!
      const begin = frames[place - 1]?.[1] ?? 0
      if (blocks.length !== end - begin) throw this.#store.bad(object, 'does not fit its table of frames')
      // Each reader of a journal decodes the headers [bound-before-unpacking].
      const allowance = new MemoryAllowance()
      if (blocks.some((block) => block.length > FRAME_BYTES && !allowance.spend(headerIn(block))))
        throw this.#store.bad(object, TOO_LARGE)
      yield { place, begin, blocks }
    }
  }

  /** The actors of a journal in that span, in order, some at a time. Without an inventory, it reads the whole log once. */
  async *names({ from, to }: NameSpan): AsyncGenerator<readonly NameBlocks[]> {
    const inSpan = (rows: Iterable<NameBlocks>) => [...rows].filter(([actor]) => actor >= from && actor < to)
    if (this.entry.inventory === undefined) {
      this.#scanned ??= this.#scanNames()
      const names = this.#readable(await this.#scanned)
      return yield inSpan(names.blocks).sort(([a], [b]) => (a < b ? -1 : 1))
    }
    const { pages } = this.#readable(await this.#readInventory())
    const first = Math.max(0, firstWhere(pages, ([name]) => name > from) - 1)
    for (const [, each] of pages.slice(
      first,
      firstWhere(pages, ([name]) => name >= to),
    ))
      yield inSpan(await this.#store.read(each, page))
  }

  /** Reads the parts that a scan leaves out. */
  async checkInventory(): Promise<void> {
    for (const [, each] of (await this.#readInventory()).pages) await this.#store.read(each, anything)
  }

  /** All parts of the log. */
  async parts(): Promise<readonly ArchivePart[]> {
    const frames = (await this.frames()).map(([each]) => each)
    if (this.entry.inventory === undefined) return frames
    const content = await this.#readInventory()
    return [...frames, content.frames, ...content.pages.map(([, each]) => each), this.entry.inventory]
  }

  frames(): Promise<readonly StoredFrame[]> {
    this.#frames ??= this.#readFrames()
    return this.#frames
  }

  /** Refuses a table that leaves out blocks, or leads to a part twice: a few bytes could then stand for a log without end. */
  async #readFrames(): Promise<readonly StoredFrame[]> {
    const { key, length, inventory, frames: listed } = this.entry
    const frames = inventory
      ? await this.#store.read((await this.#readInventory()).frames, list(frame))
      : listed
    const follows = ([[object, offset], end]: StoredFrame, n: number): boolean => {
      const [[former, formerOffset = 0] = [], begin = 0] = frames[n - 1] ?? []
      if (end <= begin) return false
      if (!isShared(frames[n]))
        return object === former ? offset > formerOffset : object.startsWith(`${pathOf(key)}${begin}-`)
      const isClaimed = this.#claimed.has(`${object} ${offset}`)
      this.#claimed.add(`${object} ${offset}`)
      return !isClaimed && inventory === undefined
    }
    if ((frames.at(-1)?.[1] ?? 0) === length && frames.every(follows)) return frames
    throw this.#store.bad(pathOf(key), 'has a table of frames that is forged')
  }

  #readInventory(): Promise<Inventory> {
    this.#inventory ??= this.#store.read(this.entry.inventory!, inventory)
    return this.#inventory
  }

  async #scanNames(): Promise<Names> {
    const names = new Names()
    for await (const blocks of this.scan()) for (const block of blocks) names.add(block)
    return names
  }

  #readable<Found extends Pick<Inventory, 'unreadable'>>(found: Found): Found {
    if (found.unreadable === undefined) return found
    throw this.#store.bad(pathOf(this.entry.key), `has a block that cannot be read (${found.unreadable})`)
  }

  #frameWith(frames: readonly StoredFrame[], block: number): number {
    if (block >= this.entry.length) throw this.#store.bad(pathOf(this.entry.key), `lacks block ${block}`)
    return firstWhere(frames, ([, end]) => end > block)
  }
}

/** A binary search. The length of the list if no item passes. */
function firstWhere<Item>(items: readonly Item[], passes: (item: Item) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (passes(items[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}
