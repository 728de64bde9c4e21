// Reads one actor's history from a journal, newest record first. It reads backwards, block by block, from a length that
// the caller guarantees. In a cold segment it reads only the blocks that the index names.
//
// An answer never contains anything at or beyond the requested length [read-only-committed].

import type { ActorKey, CallerId, LogKey } from '../../../../checkpoint/mesh-types.ts'
import {
  type Base,
  type BlockEntry,
  beginsLink,
  decodeDelta,
  type FoldedChange,
  type RecordHead,
  type RecordKind,
  readHeader,
} from '../../../../checkpoint/records/records.ts'
import type { LogStore } from '../../../../checkpoint/store/port.ts'

/** Asks for the records of one incarnation, through all its owners. */
export interface HistoryRequest {
  readonly actor: ActorKey
  readonly incarnation: number
  /** Committed length of the journal, in blocks. */
  readonly length: number
  /** Only records with lower numbers. */
  readonly before: number
  /** At most this many, the newest of them. */
  readonly limit: number
}

/** Names one record. */
export type RecordId = Omit<RecordHead, 'kind'>

/** One record. */
export interface HistoryLine {
  readonly sequence: number
  readonly epoch: number
  readonly kind: RecordKind
  /** Wall-clock milliseconds; 0: unknown. */
  readonly at: number
  /** Size of its body. */
  readonly bytes: number
  /** The method that made it; empty if there was no call. */
  readonly method: string
  /** Null if there was no call, or if the caller cannot be read here. */
  readonly caller: CallerId | null
  /** The changes that a snapshot contains, including its own. */
  readonly folded: readonly FoldedChange[]
  readonly base?: Base | undefined
}

/** Blocks read at a time: a page of a busy journal, without many unnecessary ones. */
const READ_BLOCKS = 32

interface Parts {
  seen: number
  bytes: number
}

/** Undefined if the store has fewer than `length` blocks. */
export async function historyOf(
  store: LogStore,
  journal: LogKey,
  request: HistoryRequest,
  only?: readonly number[],
): Promise<readonly HistoryLine[] | undefined> {
  const { actor, incarnation, length, before, limit } = request
  if ((await store.length(journal)) < length) return undefined
  const lines: HistoryLine[] = []
  const parts = new Map<string, Parts>()
  for await (const [, block] of newestFirst(store, journal, length, only)) {
    if (block === undefined) return undefined
    for (const entry of readHeader(block).toReversed()) {
      if (entry.actor !== actor || entry.incarnation !== incarnation) continue
      if (entry.sequence >= before || lines.length >= limit) continue
      const key = `${entry.epoch} ${entry.sequence}`
      const { seen, bytes } = parts.get(key) ?? { seen: 0, bytes: 0 }
      const now = { seen: seen + 1, bytes: bytes + entry.length }
      // A record does not count if its last parts are beyond the length.
      if (entry.part !== entry.parts - now.seen) continue
      parts.set(key, now)
      if (entry.part === 0) lines.push(lineOf(entry, now.bytes, block))
    }
    if (lines.length >= limit) break
  }
  return lines
}

/** All blocks below `length` with their indexes, or `only` those. A block is missing if the log was deleted meanwhile. */
async function* newestFirst(
  store: LogStore,
  journal: LogKey,
  length: number,
  only: readonly number[] | undefined,
): AsyncGenerator<readonly [number, Uint8Array | undefined]> {
  for (const at of only?.toReversed() ?? []) yield [at, (await store.read(journal, at, at + 1))[0]]
  let page: Uint8Array[] = []
  for (let at = length - 1; only === undefined && at >= 0; at--) {
    if (page.length === 0) page = await pageBefore(store, journal, at + 1)
    yield [at, page.pop()]
  }
}

/** The last few blocks below `to` [read-only-committed]; none if the log was deleted meanwhile. */
async function pageBefore(store: LogStore, journal: LogKey, to: number): Promise<Uint8Array[]> {
  const from = Math.max(0, to - READ_BLOCKS)
  const blocks: Uint8Array[] = []
  while (from + blocks.length < to) {
    const some = await store.read(journal, from + blocks.length, to)
    if (some.length === 0) return []
    blocks.push(...some)
  }
  return blocks
}

function lineOf(entry: BlockEntry, bytes: number, block: Uint8Array): HistoryLine {
  const { sequence, epoch, kind, at, note, tags } = entry
  const common = { sequence, epoch, kind, at, bytes, ...(tags?.base && { base: tags.base }) }
  if (typeof note === 'string' || kind === 'delta')
    return { ...common, method: String(note ?? ''), caller: callerOf(entry, block), folded: [] }
  const folded = note ?? []
  const own = folded.find(([each]) => each === sequence)
  return { ...common, method: own?.[1] ?? '', caller: own?.[2] ?? null, folded }
}

/** The caller of a delta is in its body. If the record has several parts, they are not put together just for that. */
function callerOf(entry: BlockEntry, block: Uint8Array): CallerId | null {
  if (entry.parts > 1) return null
  try {
    const { calls } = decodeDelta(block.subarray(entry.offset, entry.offset + entry.length))
    return calls[0]?.caller ?? null
  } catch {
    return null
  }
}

/**
 * The blocks, in order, that this journal has of the state as of one record: all since the beginning of its link.
 * Empty if the journal does not have the record, or lacks an earlier one; undefined like {@link historyOf}.
 */
export async function blocksUpTo(
  store: LogStore,
  journal: LogKey,
  { actor, incarnation, epoch, sequence, length }: RecordId & { readonly length: number },
  only?: readonly number[],
): Promise<readonly number[] | undefined> {
  if ((await store.length(journal)) < length) return undefined
  const wanted: number[] = []
  let found = false
  const isOwn = (entry: BlockEntry): boolean =>
    entry.actor === actor &&
    entry.incarnation === incarnation &&
    entry.epoch === epoch &&
    entry.sequence <= sequence
  for await (const [at, block] of newestFirst(store, journal, length, only)) {
    if (block === undefined) return undefined
    const own = readHeader(block).filter(isOwn)
    found ||= own.some((entry) => entry.sequence === sequence && entry.part === entry.parts - 1)
    if (!found || own.length === 0) continue
    wanted.push(at)
    if (own.some(beginsLink)) return wanted.reverse()
  }
  return []
}
