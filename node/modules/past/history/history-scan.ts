// Reads one actor's records from one journal, the newest first. It reads only the blocks that the journal's inventory names.

import type { ActorKey, CallerId } from '../../../../checkpoint/mesh-types.ts'
import { headerOf } from '../../../../checkpoint/records/journal-inventory.ts'
import { isOmitted } from '../../../../checkpoint/records/omitted.ts'
import {
  type Base,
  type BlockEntry,
  beginsFragment,
  decodeDelta,
  decodeSnapshot,
  type FoldedChange,
  type RecordHead,
  type RecordKind,
} from '../../../../checkpoint/records/records.ts'
import type { ReadableJournal } from './journal-copies.ts'
import { type OutgoingWrite, outgoingWritesIn } from './outgoing-writes.ts'

/** Asks for the records of one incarnation, through all its owners. */
export interface HistoryRequest {
  readonly actor: ActorKey
  readonly incarnation: number
  /** Only records with lower numbers. */
  readonly before: number
  /** At most this many records, the newest ones. */
  readonly limit: number
}

/** Names one record. */
export type RecordId = Omit<RecordHead, 'kind'>

/** One record. */
export interface HistoryLine {
  readonly sequence: number
  readonly epoch: number
  readonly kind: RecordKind
  /** The number of the block in which it begins. */
  readonly blockNumber: number
  /** Wall-clock milliseconds; 0: unknown. */
  readonly at: number
  /** Size of its body. */
  readonly bytes: number
  /** The copy has only its header. */
  readonly isOmitted: boolean
  /** The method that made the record. Empty if there was no call. */
  readonly method: string
  /** Null if there was no call, or if the caller cannot be read here. */
  readonly caller: CallerId | null
  /** Those that a delta adds, or that a snapshot has not finished. Undefined if the body cannot be read here. */
  readonly writes: readonly OutgoingWrite[] | undefined
  /** The changes that a snapshot contains, including its own. */
  readonly folded: readonly FoldedChange[]
  readonly base?: Base | undefined
}

/** What one journal has of the state as of a record. */
export interface RecordFragment {
  /** The blocks in their order, from a snapshot on, or from the delta that names `base`. */
  readonly blocks: readonly Uint8Array[]
  /** The snapshot or delta with which the fragment begins. */
  readonly first: BlockEntry
}

/** Each read has twice as many blocks as the one before, up to this number. */
const READ_BLOCKS = 32

export async function historyOf(
  copy: ReadableJournal,
  request: HistoryRequest,
): Promise<readonly HistoryLine[]> {
  const lines: HistoryLine[] = []
  const parts = new Map<string, { readonly seen: number; readonly bytes: number }>()
  for await (const [block, entries, blockNumber] of newestFirst(copy, request))
    for (const entry of entries.toReversed()) {
      const key = `${entry.epoch} ${entry.sequence}`
      const { seen, bytes } = parts.get(key) ?? { seen: 0, bytes: 0 }
      const now = { seen: seen + 1, bytes: bytes + (entry.tags?.omittedBytes ?? entry.length) }
      // Skip a record whose last parts are beyond the copy's length, because it is not committed.
      if (entry.part !== entry.parts - now.seen) continue
      parts.set(key, now)
      if (entry.part === 0 && lines.push(lineOf(entry, now.bytes, block, blockNumber)) >= request.limit)
        return lines
    }
  return lines
}

/** Undefined if the journal does not have the record, or lacks an earlier one of its fragment. */
export async function fragmentUpTo(
  copy: ReadableJournal,
  record: RecordId,
): Promise<RecordFragment | undefined> {
  const { epoch, sequence } = record
  const blocks: Uint8Array[] = []
  for await (const [block, entries] of newestFirst(copy, { ...record, before: sequence + 1 })) {
    const own = entries.filter((entry) => entry.epoch === epoch)
    const endsRecord = own.some((entry) => entry.sequence === sequence && entry.part === entry.parts - 1)
    if (blocks.length === 0 ? !endsRecord : own.length === 0) continue
    blocks.push(block)
    const first = own.findLast(beginsFragment)
    if (first !== undefined) return { blocks: blocks.reverse(), first }
  }
  return undefined
}

/** The blocks that have records of the actor below `before`, each with the entries of those records. */
async function* newestFirst(
  copy: ReadableJournal,
  { actor, incarnation, before }: Omit<HistoryRequest, 'limit'>,
): AsyncGenerator<readonly [Uint8Array, readonly BlockEntry[], blockNumber: number]> {
  const ownIn = (block: Uint8Array) =>
    (headerOf(block).get(actor) ?? []).filter((entry) => entry.incarnation === incarnation)
  let places: readonly number[] = []
  for await (const [row] of copy.names({ from: actor, to: `${actor}\0` })) places = row?.[1] ?? places
  let end = places.length
  // The numbers rise through a journal, so a binary search skips the later records of a busy actor.
  for (let low = 0, probe = end - 1; end - low > 2; probe = (low + end) >> 1) {
    const [first] = ownIn((await copy.read([places[probe]!]))[0]!)
    if (first === undefined) break
    if (first.sequence < before) low = probe
    else end = probe
  }
  for (let some = 2; end > 0; end -= some, some = Math.min(2 * some, READ_BLOCKS)) {
    const blockNumbers = places.slice(Math.max(0, end - some), end)
    for (const [n, block] of [...(await copy.read(blockNumbers)).entries()].reverse())
      yield [block, ownIn(block).filter(({ sequence }) => sequence < before), blockNumbers[n]!]
  }
}

function lineOf(entry: BlockEntry, bytes: number, block: Uint8Array, blockNumber: number): HistoryLine {
  const { sequence, epoch, kind, at, note, tags } = entry
  const common = {
    sequence,
    epoch,
    kind,
    blockNumber,
    at,
    bytes,
    isOmitted: isOmitted(entry),
    ...detailsOf(entry, block),
    ...(tags?.base && { base: tags.base }),
  }
  if (typeof note === 'string' || kind === 'delta')
    return { ...common, method: String(note ?? ''), folded: [] }
  const folded = note ?? []
  const own = folded.find(([each]) => each === sequence)
  return { ...common, method: own?.[1] ?? '', caller: own?.[2] ?? null, folded }
}

/** What only the body of a record has. Nothing for a record of several parts, which are not joined just for a listing. */
function detailsOf(entry: BlockEntry, block: Uint8Array): Pick<HistoryLine, 'caller' | 'writes'> {
  const unknown = { caller: null, writes: undefined }
  if (entry.parts > 1) return unknown
  const body = block.subarray(entry.offset, entry.offset + entry.length)
  try {
    if (entry.kind !== 'delta')
      return { caller: null, writes: outgoingWritesIn(decodeSnapshot(body).taskQueue?.[1] ?? []) }
    const { calls, taskQueue } = decodeDelta(body)
    return { caller: calls[0]?.caller ?? null, writes: outgoingWritesIn(taskQueue) }
  } catch {
    return unknown
  }
}
