// The content of a journal's blocks. One block is one batch of records of many actors:
//
//     version (1 byte) · header length (4 bytes, big endian) · header (CBOR) · bodies, one after the other
//
// The header has the stamp of the block, and for each record its actor, numbers, length and kind. So an
// inventory or a history can be built without decoding a body. A body that is larger than a part is split into several
// entries, in one block or in consecutive ones. A record counts only if all its parts are there, so a journal that is
// cut in the middle of a record ends before it.

import type { ActorKey, CallerId, Tally } from '../mesh-types.ts'
import {
  bytes,
  count,
  flag,
  list,
  nullable,
  number,
  oneOf,
  optional,
  type Reader,
  text,
  tryRead,
  tuple,
  where,
} from '../shapes.ts'
import { reasonOf } from '../store/errors.ts'
import {
  type CallTableData,
  callTableData,
  type FirstSend,
  firstSend,
  type NumberRange,
  numberRange,
  type SettledCall,
} from './call-table.ts'
import { decode, encode } from './codec.ts'
import { type KeyTableData, keyTableData, type SettledKey } from './key-table.ts'
import { type TaskQueueChange, type TaskQueueData, taskQueueChange, taskQueueData } from './task-queue.ts'

const VERSION = 4
const PREFIX_BYTES = 5
/** Small enough for other records to pass between the parts of a large snapshot, large enough that there are few parts. */
export const PART_BYTES = 1024 * 1024

/** A `handOver` is a snapshot after which the actor writes nothing more in this epoch. */
export type RecordKind = 'snapshot' | 'delta' | 'handOver'

/** The `wakeAt` of an actor that stays passivated until it is called. */
export const NEVER = Number.MAX_SAFE_INTEGER

/** A time of the wall clock as a header can hold it. */
export const wakeTimeOf = (dueAt: number): number => Math.min(NEVER, Math.max(0, Math.ceil(dueAt)))

/**
 * Why a name with records has no actor. `provisional`: no call has succeeded yet. `deleting`: it delivers its last sends.
 * `deleted`: the record is a tombstone, which has only the answers for repeats. `stopping` and `stopped`: the same, but the
 * name stays taken. `discarding` and `discarded`: like `deleting` and `deleted`, but it was only provisional.
 */
export type Absence = (typeof ABSENCES)[number]
export const ABSENCES = [
  'provisional',
  'discarding',
  'discarded',
  'deleting',
  'deleted',
  'stopping',
  'stopped',
] as const
export const absence = oneOf<Absence>(...ABSENCES)

type Tagged = Pick<Tags, 'absence' | 'endedAt'> | undefined
/** A tombstone that does not keep the name. */
export const isFreed = (of: Tagged): boolean => of?.absence === 'deleted' || of?.absence === 'discarded'
export const isTombstone = (of: Tagged): boolean => isFreed(of) || of?.absence === 'stopped'
export const isEnding = (of: Tagged): boolean =>
  of?.absence === 'discarding' || of?.absence === 'deleting' || of?.absence === 'stopping'
/** The name is that of a stopped actor. It stays so while a new one is provisional, because that creation may fail. */
export const isKept = (of: Tagged): boolean =>
  of?.absence === 'provisional' || of?.absence === 'discarding'
    ? of.endedAt !== undefined
    : of?.absence === 'stopping' || of?.absence === 'stopped'
/** Whether lists show the name: it has an actor, or a stopped one. */
export const isTaken = (of: Tagged): boolean => of !== undefined && (of.absence === undefined || isKept(of))

/** A block of the journal with that ordinal. */
export type Place = readonly [ordinal: number, block: number]
/** Before all records. */
export const BEGINNING: Place = [0, 0]

/** A record in the journal with that ordinal. Unlike a journal's key, the ordinal outlasts the restore of a backup. */
export type Base = readonly [ordinal: number, epoch: number, sequence: number]
export const base = tuple<Base>(count, count, count)

/** Whether a link of a chain begins here (links.ts). */
export const beginsLink = ({ kind, part, tags }: Pick<BlockEntry, 'kind' | 'part' | 'tags'>): boolean =>
  part === 0 && (kind !== 'delta' || tags?.base !== undefined)

/** What an inventory needs to know of a record. It is in the header, so that replicas need not decode the body. */
export interface Tags {
  /** The actor has nothing to do before this time of the wall clock, unless it is called. */
  readonly wakeAt?: number | undefined
  /** The actor is passivated, and work waits in a section of its task queue, perhaps without a due time (sections.ts). */
  readonly hasWaitingWork?: boolean | undefined
  /** The actor has just been created or deleted. */
  readonly tally?: Tally | undefined
  readonly absence?: Absence | undefined
  /** Of a tombstone: when the actor ended, in wall-clock milliseconds. A provisional actor has that of a kept name. */
  readonly endedAt?: number | undefined
  /** Its restarts are used up. */
  readonly isHalted?: boolean | undefined
  /** The actor's state, or that it has none, is the same as there [copies-are-no-changes]. */
  readonly changedAt?: Place | undefined
  /** Of a delta that does not follow the record before it in its journal: the record on which it builds. */
  readonly base?: Base | undefined
}

export interface RecordHead {
  readonly actor: ActorKey
  readonly incarnation: number
  readonly epoch: number
  /** +1 with every record of an actor, through all journals and epochs. */
  readonly sequence: number
  readonly kind: RecordKind
}

/** An incarnation of an actor, through all its owners. */
export type ActorIdentity = Pick<RecordHead, 'actor' | 'incarnation'>

/** Everything about an actor: its state, the calls that the state contains, and its pending work. */
export interface SnapshotBody {
  readonly state: Uint8Array
  readonly calls: CallTableData
  /** Undefined if it was never used. */
  readonly taskQueue: TaskQueueData | undefined
  /** Answers of calls that changed nothing; only in the record of a passivated actor. */
  readonly unrecorded: CallTableData | undefined
  /** Version of the class that the state, and the deltas to it, belong to. 0 if the class has none. */
  readonly version: number
  /** The top-level fields whose initial values the state has been given. If it lacks one of them, a method has deleted it. */
  readonly fields?: readonly string[] | undefined
  /** Idempotency keys and sessions, if it has any. */
  readonly keys?: KeyTableData | undefined
  /** The encoded arguments of its constructor, if it has any. */
  readonly init?: Uint8Array | undefined
}

/** A call with its change, or a change of the task queue without a call. */
export interface DeltaBody {
  readonly patches: Uint8Array
  readonly calls: readonly SettledCall[]
  readonly taskQueue: readonly TaskQueueChange[]
  /** If the call has a key or a session. */
  readonly key?: SettledKey | undefined
  /** The deltas between its base and itself, oldest first. None of them restates others. */
  readonly restated?: readonly Restated[] | undefined
  /** Replaces {@link SnapshotBody.unrecorded}. */
  readonly unrecorded?: CallTableData | undefined
  /** It stands for a record of the kind `handOver`. */
  readonly isHandOver?: boolean | undefined
  /** Replaces {@link SnapshotBody.fields}. */
  readonly fields?: readonly string[] | undefined
}

/** An earlier delta: its number, and its body. */
export type Restated = readonly [sequence: number, text: Uint8Array]

/** The note of a record that was written for the log or for the next owner, and is not of that kind itself. */
export const upkeepNote = (kind: RecordKind): string => `#${kind} `

/** A change that has no record of its own, because a snapshot contains it. The caller is null if there was no call. */
export type FoldedChange = readonly [sequence: number, method: string, caller: CallerId | null]

/** For histories: the method that made a delta, or the changes that a snapshot contains. */
export type Note = string | readonly FoldedChange[]

/** A record ready to be put into a block. */
export interface EncodedRecord {
  readonly head: RecordHead
  readonly body: Uint8Array
  /** Replaces the body if the record was made in parts. */
  readonly parts?: readonly Uint8Array[]
  readonly note?: Note | undefined
  readonly tags?: Tags | undefined
}

/** One entry of a block: a record, or part `part` of `parts` of one. */
export interface BlockEntry extends RecordHead {
  readonly part: number
  readonly parts: number
  /** Position of its bytes in the block. */
  readonly offset: number
  readonly length: number
  /** Only on the first part. */
  readonly note: Note | undefined
  readonly tags: Tags | undefined
  /** The stamp of its block (mesh/registry/stamps.ts); 0: unknown. */
  readonly at: number
}

type HeaderLine = [
  ActorKey,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  (Note | null)?,
  (number | null)?,
  (Tally | null)?,
  (boolean | null)?,
  (Absence | null)?,
  (number | null)?,
  (boolean | null)?,
  (Place | null)?,
  (Base | null)?,
]
const KINDS: readonly RecordKind[] = ['snapshot', 'delta', 'handOver']

// Most actors do not have the last fields, which are left out then.

export function encodeSnapshot({
  state,
  calls,
  taskQueue,
  unrecorded,
  version,
  fields,
  keys,
  init,
}: SnapshotBody): Uint8Array {
  const rest = [
    taskQueue ?? null,
    unrecorded ?? null,
    version === 0 ? null : version,
    fields?.length ? fields : null,
    keys ?? null,
    init ?? null,
  ]
  while (rest.at(-1) === null) rest.pop()
  return encode([state, calls, ...rest], state.length)
}

/** What a snapshot has besides its state. */
export type Besides = [
  CallTableData,
  (TaskQueueData | null)?,
  (CallTableData | null)?,
  (number | null)?,
  (readonly string[] | null)?,
  (KeyTableData | null)?,
  (Uint8Array | null)?,
]
export const BESIDES = [
  callTableData,
  optional(nullable(taskQueueData)),
  optional(nullable(callTableData)),
  optional(nullable(number)),
  optional(nullable(list(text()))),
  optional(nullable(keyTableData)),
  optional(nullable(bytes)),
]
const snapshotFields = tuple<[Uint8Array, ...Besides]>(bytes, ...BESIDES)

/** Throws on other bytes. */
export function decodeSnapshot(bytes: Uint8Array): SnapshotBody {
  const [state, ...besides] = snapshotFields(decode(bytes))
  return snapshotOf(state, besides)
}

export function snapshotOf<State>(
  state: State,
  [calls, taskQueue, unrecorded, version, fields, keys, init]: Besides,
) {
  return {
    state,
    calls,
    taskQueue: taskQueue ?? undefined,
    unrecorded: unrecorded ?? undefined,
    version: version ?? 0,
    fields: fields ?? undefined,
    keys: keys ?? undefined,
    init: init ?? undefined,
  }
}

export function encodeDelta(delta: DeltaBody): Uint8Array {
  const { patches, calls, taskQueue, key, restated, unrecorded, isHandOver, fields } = delta
  const lines = calls.map(
    ({ caller, n, path, lowWaterMarks: { own, all, confirmed }, result, retryOf }): CallLine => {
      if (confirmed) return [caller, n, path, own, all, result, retryOf ?? null, confirmed]
      return retryOf ? [caller, n, path, own, all, result, retryOf] : [caller, n, path, own, all, result]
    },
  )
  const keyLine = key && keyLineOf(key, calls[0])
  const about = patches.length + (calls[0]?.result.length ?? 0)
  if (restated?.length || unrecorded || isHandOver || fields) {
    const rest = [keyLine ?? null, restated ?? [], unrecorded ?? null, isHandOver === true, fields ?? null]
    return encode([patches, lines, taskQueue, ...rest], about)
  }
  if (keyLine !== undefined) return encode([patches, lines, taskQueue, keyLine], about)
  return encode(taskQueue.length === 0 ? [patches, lines] : [patches, lines, taskQueue], about)
}

type CallLine = [
  SettledCall['caller'],
  number,
  string,
  number,
  number,
  Uint8Array,
  (FirstSend | null)?,
  NumberRange?,
]
/** A null result stands for the result of the delta's call. */
type KeyLine = [string, number, number, string, number, Uint8Array | null, boolean]

function keyLineOf(key: SettledKey, call: SettledCall | undefined): KeyLine {
  const { name, n, floor, digest, until, result, isError } = key
  return [name, n, floor, digest, until, result === call?.result ? null : result, isError]
}

const deltaFields = tuple<
  [
    Uint8Array,
    CallLine[],
    (readonly TaskQueueChange[])?,
    (KeyLine | null)?,
    (readonly Restated[])?,
    (CallTableData | null)?,
    boolean?,
    (readonly string[] | null)?,
  ]
>(
  bytes,
  list(
    tuple(
      text(),
      number,
      text(),
      number,
      number,
      bytes,
      optional(nullable(firstSend)),
      optional(numberRange),
    ),
  ),
  optional(list(taskQueueChange)),
  optional(nullable(tuple(text(), number, number, text(), number, nullable(bytes), flag))),
  optional(list(tuple(count, bytes))),
  optional(nullable(callTableData)),
  optional(flag),
  optional(nullable(list(text()))),
)

/** Throws on other bytes. */
export function decodeDelta(body: Uint8Array): DeltaBody {
  const [patches, lines, taskQueue = [], keyLine, restated, unrecorded, isHandOver, fields] = deltaFields(
    decode(body),
  )
  const calls = lines.map(([caller, n, path, own, all, result, retryOf, confirmed]) => ({
    caller,
    n,
    path,
    lowWaterMarks: { own, all, ...(confirmed && { confirmed }) },
    result,
    ...(retryOf && { retryOf }),
  }))
  const rest = restated && {
    restated,
    unrecorded: unrecorded ?? undefined,
    isHandOver,
    fields: fields ?? undefined,
  }
  if (!keyLine) return { patches, calls, taskQueue, ...rest }
  const [name, n, floor, digest, until, own, isError] = keyLine
  const key = { name, n, floor, digest, until, result: bytes(own ?? calls[0]?.result), isError }
  return { patches, calls, taskQueue, key, ...rest }
}

/** One part of a record, as a block contains it. */
export interface RecordPart extends RecordHead {
  readonly part: number
  readonly parts: number
  readonly bytes: Uint8Array
  readonly note?: Note | undefined
  readonly tags?: Tags | undefined
}

export function cut(
  { head, body, parts, note, tags }: EncodedRecord,
  partBytes = PART_BYTES,
): readonly RecordPart[] {
  const all = parts ?? slices(body, partBytes)
  // Field by field: it is made for every call, and spreading takes several times as long.
  const { actor, incarnation, epoch, sequence, kind } = head
  return all.map((bytes, part) => ({
    actor,
    incarnation,
    epoch,
    sequence,
    kind,
    part,
    parts: all.length,
    bytes,
    note: part === 0 ? note : undefined,
    tags,
  }))
}

const slices = (body: Uint8Array, bytes: number): readonly Uint8Array[] =>
  body.length <= bytes
    ? [body]
    : Array.from({ length: Math.ceil(body.length / bytes) }, (_, n) =>
        body.subarray(n * bytes, (n + 1) * bytes),
      )

function lineOf(record: RecordPart): HeaderLine {
  const { actor, incarnation, epoch, sequence, kind, part, parts, bytes, note, tags } = record
  const line: HeaderLine = [
    actor,
    incarnation,
    epoch,
    sequence,
    KINDS.indexOf(kind),
    part,
    parts,
    bytes.length,
  ]
  if (tags !== undefined) {
    const { wakeAt = null, tally = null, hasWaitingWork = null, absence = null, endedAt = null } = tags
    line.push(
      note ?? null,
      wakeAt,
      tally,
      hasWaitingWork,
      absence,
      endedAt,
      tags.isHalted ?? null,
      tags.changedAt ?? null,
      tags.base ?? null,
    )
    while (line.at(-1) === null) line.pop()
  } else if (note !== undefined) line.push(note)
  return line
}

export function encodeBlock(parts: readonly RecordPart[], at = 0): Uint8Array {
  const header = encode([at, ...parts.map(lineOf)])
  const total = parts.reduce((sum, part) => sum + part.bytes.length, PREFIX_BYTES + header.length)
  const block = new Uint8Array(total)
  block[0] = VERSION
  new DataView(block.buffer).setUint32(1, header.length)
  block.set(header, PREFIX_BYTES)
  let offset = PREFIX_BYTES + header.length
  for (const part of parts) {
    block.set(part.bytes, offset)
    offset += part.bytes.length
  }
  return block
}

/** A block of this version that contradicts itself, or one of another version. */
export class UnreadableBlock extends Error {
  override name = 'UnreadableBlock'
}

/** A block with only these records of another. */
export function blockOf(block: Uint8Array, own: readonly BlockEntry[]): Uint8Array {
  const parts = own.map(
    ({ offset, length, at: _at, ...head }): RecordPart => ({
      ...head,
      bytes: block.subarray(offset, offset + length),
    }),
  )
  return encodeBlock(parts, own[0]!.at)
}

const folded = list(tuple(number, text(), nullable(text())))
const note: Reader<unknown> = (value) => (typeof value === 'string' ? value : folded(value))
const kind = where((value) => typeof value === 'number' && value in KINDS, 'a kind of record')
const headerLines = list(
  tuple<HeaderLine>(
    text(),
    number,
    number,
    number,
    kind,
    count,
    count,
    count,
    optional(nullable(note)),
    optional(nullable(count)),
    optional(nullable(tuple(count, count, count))),
    optional(nullable(flag)),
    optional(nullable(absence)),
    optional(nullable(count)),
    optional(nullable(flag)),
    optional(nullable(tuple(count, count))),
    optional(base),
  ),
)
const timed = tuple<[number, ...unknown[]]>(number)

function decodeHeader(header: Uint8Array): readonly [at: number, readonly HeaderLine[]] {
  try {
    const items = timed(decode(header))
    return [items[0], headerLines(items.slice(1))]
  } catch (cause) {
    throw new UnreadableBlock(`a block whose header cannot be read: ${reasonOf(cause)}`, { cause })
  }
}

/** The bytes of the header of a block, unchecked. None if the block is of another format. */
export function headerIn(block: Uint8Array): Uint8Array {
  if (block.length < PREFIX_BYTES || block[0] !== VERSION) return block.subarray(0, 0)
  const length = new DataView(block.buffer, block.byteOffset, block.byteLength).getUint32(1)
  return block.subarray(PREFIX_BYTES, PREFIX_BYTES + length)
}

/** Undefined if its header cannot be read. */
export function stampOf(block: Uint8Array): number | undefined {
  return tryRead(() => timed(decode(headerIn(block)))[0], block)
}

/** Returns the records of a block without decoding their bodies. Throws {@link UnreadableBlock}. */
export function readHeader(block: Uint8Array): readonly BlockEntry[] {
  const version = block[0] ?? 0
  if (version !== VERSION)
    throw new UnreadableBlock(
      `a block of format ${version}, from another release: this one reads format ${VERSION}`,
    )
  if (block.length < PREFIX_BYTES) throw new UnreadableBlock('a block shorter than its prefix')
  const headerLength = new DataView(block.buffer, block.byteOffset, block.byteLength).getUint32(1)
  let offset = PREFIX_BYTES + headerLength
  if (offset > block.length) throw new UnreadableBlock('a block shorter than its header')
  const [at, lines] = decodeHeader(block.subarray(PREFIX_BYTES, offset))
  const entries = lines.map((line): BlockEntry => {
    const [
      actor,
      incarnation,
      epoch,
      sequence,
      kind,
      part,
      parts,
      length,
      note,
      wakeAt,
      tally,
      hasWaitingWork,
      absence,
      endedAt,
      isHalted,
      changedAt,
      base,
    ] = line
    const entry = {
      actor,
      incarnation,
      epoch,
      sequence,
      kind: KINDS[kind]!,
      part,
      parts,
      offset,
      length,
      note: note ?? undefined,
      tags:
        wakeAt === undefined
          ? undefined
          : {
              wakeAt: wakeAt ?? undefined,
              tally: tally ?? undefined,
              hasWaitingWork: hasWaitingWork ?? undefined,
              absence: absence ?? undefined,
              endedAt: endedAt ?? undefined,
              ...(isHalted && { isHalted }),
              ...(changedAt && { changedAt }),
              ...(base && { base }),
            },
      at,
    }
    offset += length
    return entry
  })
  if (offset !== block.length) throw new UnreadableBlock('a block whose records do not fill it')
  return entries
}
