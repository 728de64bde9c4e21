// The records of 0.1, 0.2 and 0.3: finds those that count for each actor, and replays them.
//
// Blocks had today's layout, with other tags in their headers. An actor's first record in each journal was a snapshot, so its
// newest source has all that it needs. Only the places of those records stay in memory, and not their bytes.

import type { ActorKey } from '../../../mesh/ids.ts'
import { CallTable, type CallTableData, callTableData, type FirstSend } from '../../records/call-table.ts'
import { decode, decodeUser } from '../../records/codec.ts'
import { KeyTable, keysIn } from '../../records/key-table.ts'
import { type Patch, patched } from '../../records/patches.ts'
import { Builder } from '../../records/pieces.ts'
import { type Absence, absence } from '../../records/records.ts'
import { type MakeRef, Reference } from '../../records/reference.ts'
import type { Sliced } from '../../records/slices.ts'
import { anything, bytes, count, flag, list, nullable, number, optional, text, tuple } from '../../shapes.ts'
import { oldKeys, opened } from '../0.4-encryption.ts'
import { framesOf05 } from '../0.5-records.ts'
import { patchedBy01, presentValue } from './0.1-values.ts'
import type { OldBackupFile, OldBlock, OldCipher } from './0.3-backup-file.ts'
import type { OldRegistry, OldRelease, OldSource } from './0.3-registry.ts'
import { OldTasks } from './0.3-tasks.ts'

/** `carried`: older records, repeated for a promised history. `tombstone`: only in 0.2, and without a body. */
const KINDS = ['snapshot', 'delta', 'release', 'carried', 'tombstone'] as const

interface OldRecord {
  readonly kind: (typeof KINDS)[number]
  readonly sequence: number
  readonly parts: (readonly [position: number, length: number])[]
}

/** The tags of an actor's last record. 0.2 had only `wakeAt`, and 0.1 had none. */
export interface OldTags {
  readonly wakeAt?: number | undefined
  readonly absence?: Absence | undefined
  readonly endedAt?: number | undefined
  readonly isHalted?: boolean | undefined
}

/** An actor's last snapshot and the deltas after it. */
export interface OldChain {
  readonly actor: ActorKey
  readonly incarnation: number
  readonly epoch: number
  readonly source: OldSource
  readonly records: OldRecord[]
  tags: OldTags
}

const maybe = <Value>(read: (value: unknown) => Value) => optional(nullable(read))
type HeaderLine = [
  actor: ActorKey,
  incarnation: number,
  epoch: number,
  sequence: number,
  kind: number,
  part: number,
  parts: number,
  length: number,
  ...noteAndTags: unknown[],
]
const headerLines = list(tuple<HeaderLine>(text(), count, count, count, count, count, count, count))

function tagsIn([_note, wakeAt, _tally, _hasWorkflows, why, endedAt, isHalted]: readonly unknown[]): OldTags {
  return {
    wakeAt: maybe(count)(wakeAt) ?? undefined,
    absence: maybe(absence)(why) ?? undefined,
    endedAt: maybe(count)(endedAt) ?? undefined,
    isHalted: maybe(flag)(isHalted) ?? undefined,
  }
}

const isOlder = (a: OldSource, b: OldSource): boolean => (a.epoch - b.epoch || a.order - b.order) < 0

export class OldChains {
  readonly byActor = new Map<ActorKey, OldChain>()
  /** The highest epoch of any record, also of one that does not count. */
  lastEpoch = 0
  hasPromisedHistory = false
  readonly #registry: OldRegistry
  /** The records whose last part is still to come, by journal and actor. */
  readonly #begun = new Map<string, OldRecord>()

  constructor(registry: OldRegistry) {
    this.#registry = registry
  }

  /** Takes the blocks of each journal in order. Throws for a block that contradicts itself. */
  add({ journal, blockNumber, block, position }: OldBlock): void {
    const view = Buffer.from(block.buffer, block.byteOffset, block.length)
    const format = view.readUInt8(0)
    if (format < 1 || format > 4) throw new Error(`a block has the format ${format}`)
    let offset = 5 + view.readUInt32BE(1)
    // From format 3 on, the block's time comes first.
    const lines = headerLines(list(anything)(decode(view.subarray(5, offset))).slice(format < 3 ? 0 : 1))
    for (const [actor, incarnation, epoch, sequence, kindNumber, part, parts, length, ...rest] of lines) {
      const place = [position + offset, length] as const
      offset += length
      const kind = KINDS[kindNumber]
      if (kind === undefined) throw new Error(`a record has the kind ${kindNumber}`)
      this.lastEpoch = Math.max(this.lastEpoch, epoch)
      this.hasPromisedHistory ||= kind === 'carried'
      const group = kind === 'carried' ? undefined : this.#registry.groupOf(actor)
      const source = group && this.#registry.sourceOf(group, journal, blockNumber, epoch)
      if (source === undefined) continue
      const first: OldRecord = { kind, sequence, parts: [place] }
      const record = parts === 1 ? first : this.#assembled(`${journal} ${actor}`, first, part, parts)
      if (record) this.#take({ actor, incarnation, epoch, source, records: [record], tags: tagsIn(rest) })
    }
    if (offset !== block.length) throw new Error('the records of a block do not fill it')
  }

  /** A record counts only with all its parts, so a journal that is cut in the middle of one ends before it. */
  #assembled(name: string, piece: OldRecord, part: number, parts: number): OldRecord | undefined {
    if (part === 0) this.#begun.set(name, piece)
    const record = this.#begun.get(name)
    if (record?.sequence !== piece.sequence) return undefined
    if (record !== piece) record.parts.push(...piece.parts)
    if (part < parts - 1) return undefined
    this.#begun.delete(name)
    return record.parts.length === parts ? record : undefined
  }

  #take(next: OldChain): void {
    const chain = this.byActor.get(next.actor)
    if (chain !== undefined && isOlder(next.source, chain.source)) return
    const continues =
      next.records[0]?.kind === 'delta' &&
      chain?.source.journal === next.source.journal &&
      chain.incarnation === next.incarnation &&
      chain.epoch === next.epoch
    if (!continues) return void this.byActor.set(next.actor, next)
    chain.records.push(...next.records)
    chain.tags = next.tags
  }
}

/** All that the records say of an actor, apart from its state. */
export interface OldTables {
  readonly calls: CallTable
  readonly unrecorded: CallTableData | undefined
  readonly keys: KeyTable
  readonly tasks: OldTasks
  readonly version: number
  /** JSON pointers in 0.3, and top-level names in 0.2. */
  readonly fields: readonly string[]
  readonly init: Uint8Array | undefined
  readonly sequence: number
}

export interface OldReading {
  readonly file: OldBackupFile
  readonly release: OldRelease
  /** Set if the actor's records are encrypted. */
  readonly key: OldCipher | undefined
}

type Besides = [
  calls: CallTableData,
  tasks?: unknown,
  unrecorded?: CallTableData | null,
  version?: number | null,
  fields?: readonly string[] | null,
  keys?: unknown,
  init?: Uint8Array | null,
]
const besides = tuple<Besides>(
  callTableData,
  anything,
  maybe(callTableData),
  maybe(count),
  maybe(list(text())),
  anything,
  maybe(bytes),
)
type Delta = [
  patches: Uint8Array,
  calls: [
    CallTableData[number][0],
    n: number,
    path: string,
    own: number,
    all: number,
    Uint8Array,
    FirstSend?,
  ][],
  tasks?: unknown[],
  key?: [name: string, n: number, floor: number, digest: string, until: number, Uint8Array | null, boolean],
]
const delta = tuple<Delta>(
  bytes,
  list(tuple(text(), number, text(), number, number, bytes)),
  optional(list(anything)),
  optional(tuple(text(), number, number, text(), number, nullable(bytes), flag)),
)

/** The first byte of a snapshot in frames. */
const LARGE = 1
/** The first byte of an encrypted part. A record that was encrypted as a whole begins with 1. */
const ENCRYPTED_PART = 2

const makeRef: MakeRef = (referent) => new Reference(referent)

/** Throws if a record is missing, or cannot be read. */
export function* replayingOld(
  chain: OldChain,
  reading: OldReading,
): Sliced<OldTables & { readonly state: object }> {
  const [first, ...deltas] = chain.records
  if (first === undefined || first.kind === 'delta') throw new Error('its snapshot is missing')
  const present = reading.release === '0.1' ? presentValue : (value: Uint8Array) => value
  const body = bodyOf(chain, first, reading)
  const snapshot = body[0] === LARGE ? yield* largeSnapshot(body, present) : smallSnapshot(body, present)
  const [callData, taskData, unrecorded, storedVersion, fields, , init] = snapshot.besides
  const version = storedVersion ?? 0
  const calls = CallTable.from(callData)
  const keys = new KeyTable()
  const tasks = new OldTasks(reading.release, taskData)
  for (const lines of snapshot.keys) keys.load(keysIn(lines, version))
  let { state } = snapshot
  let { sequence } = first
  let readBytes = body.length
  for (const record of deltas) {
    if (record.sequence !== ++sequence) throw new Error(`its record ${sequence} is missing`)
    const text = bodyOf(chain, record, reading)
    readBytes += text.length
    const [patches, lines, changes = [], key] = delta(decode(present(text)))
    const patch = decodeUser(present(patches), makeRef)
    if (reading.release === '0.1') state = patchedBy01(state, patch, readBytes)
    else if (patch !== undefined) state = patched(state, patch as Patch) as object
    for (const [caller, n, path, own, all, result, retryOf] of lines)
      calls.settle({ caller, n, path, lowWaterMarks: { own, all }, result, retryOf }, sequence)
    for (const change of changes) tasks.apply(change)
    if (key !== undefined) {
      const [name, n, floor, digest, until, own, isError] = key
      const result = bytes(own ?? lines[0]?.[5]) // Null stands for the result of the delta's call.
      keys.settle({ name, n, floor, digest, until, result, isError }, sequence, version)
    }
    yield undefined
  }
  const optionals = { unrecorded: unrecorded ?? undefined, fields: fields ?? [], init: init ?? undefined }
  return { state, calls, keys, tasks, version, sequence, ...optionals }
}

function bodyOf(
  { actor, incarnation, epoch }: OldChain,
  record: OldRecord,
  { file, key }: OldReading,
): Buffer {
  const parts = record.parts.map((place) => file.read(...place))
  const joined = (all: readonly Uint8Array[]): Buffer => Buffer.concat(all)
  if (key === undefined) return joined(parts)
  const place = [actor, incarnation, epoch, record.sequence, record.kind]
  if (parts[0]?.[0] !== ENCRYPTED_PART) return joined([decrypted(key, ['record', ...place], joined(parts))])
  return joined(parts.map((part, n) => decrypted(key, ['part', ...place, n, parts.length], part)))
}

/** They encrypted as 0.4 did. During a change of the key, a text may have either key. */
export function decrypted(key: OldCipher, place: readonly unknown[], text: Uint8Array): Uint8Array {
  const plain = opened([key], place, text) ?? opened(oldKeys(), place, text)
  if (plain === undefined) throw new Error('a text was changed after it was encrypted')
  return plain
}

interface OldSnapshot {
  readonly state: object
  readonly besides: Besides
  /** The key table, in slices. */
  readonly keys: readonly unknown[]
}
type Present = (value: Uint8Array) => Uint8Array

function smallSnapshot(body: Uint8Array, present: Present): OldSnapshot {
  const [state, ...rest] = list(anything)(decode(present(body)))
  const read = besides(rest)
  return { state: decodeUser(present(bytes(state)), makeRef) as object, besides: read, keys: [read[5] ?? []] }
}

/** Its frames were those of 0.5. The first has all but the state, whose pieces follow. In 0.3, the key table comes last. */
function* largeSnapshot(body: Buffer, present: Present): Sliced<OldSnapshot> {
  const frames = framesOf05({
    length: body.length,
    read: (from, length) => body.subarray(from, from + length),
    decode,
  })
  const read = besides(decode(present(bytes(frames.next().value))))
  const builder = new Builder(makeRef, body.length)
  const keys = [read[5] ?? []]
  for (const frame of frames) {
    if (builder.isComplete) keys.push(decode(frame) as object)
    else builder.add(builder.isInArray ? new Uint8Array(frame) : present(frame))
    yield undefined
  }
  return { state: builder.value as object, besides: read, keys }
}
