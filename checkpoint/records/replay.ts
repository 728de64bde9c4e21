// Rebuilds an actor from blocks: the last complete snapshot and the deltas after it. The result equals the live actor's
// state after the last of these records, value for value, because a live actor applies its own decoded patches too.

import { must } from '../../mesh/invariant.ts'
import { plainParts } from '../old-formats/0.4-encryption.ts'
import { CallTable } from './call-table.ts'
import { Chain } from './chain.ts'
import { decodeUser, NO_PATCH } from './codec.ts'
import { type ActorEpoch, headerOf } from './journal-inventory.ts'
import { kept } from './kept.ts'
import { KeyTable, slicesOf } from './key-table.ts'
import { decodeLarge, type LargeSnapshot } from './large-snapshot.ts'
import { decodePatch, decodingValue } from './large-value.ts'
import { isOmitted, OmittedBody } from './omitted.ts'
import { type Patch, patched } from './patches.ts'
import { PIECE_BYTES } from './pieces.ts'
import {
  type BlockEntry,
  type DeltaBody,
  decodeDelta,
  decodeSnapshot,
  encodeDelta,
  type RecordKind,
  type Restated,
  type Tags,
} from './records.ts'
import type { MakeRef } from './reference.ts'
import { type Bytes, FORMATS, formatOf, joined, ropeOf } from './rope.ts'
import { atOnce, type Sliced } from './slices.ts'
import { TaskQueue } from './task-queue.ts'
import type { Weight } from './weight.ts'

/** A state, with what a class needs to know to use the state. */
export interface StoredState {
  readonly state: object
  /** Version of the class that the state belongs to. */
  readonly version: number
  /**
   * JSON pointers to the fields whose initial values the state got. A prefix marks a field that the last class did not declare.
   */
  readonly fields: readonly string[]
}

/** All that a release can change when it converts a state. */
export interface StateAndInit extends StoredState {
  /** The encoded arguments of the actor's constructor, if there are any. */
  readonly init?: Uint8Array | undefined
}

export interface ReplayedActor extends StateAndInit, Pick<Tags, 'absence' | 'endedAt' | 'changedAt'> {
  readonly calls: CallTable
  readonly taskQueue: TaskQueue
  /** Undefined if the actor has no idempotency keys or sessions. */
  readonly keys?: KeyTable | undefined
  /** Answers of calls that changed nothing, if a record has them. */
  readonly unrecorded?: CallTable | undefined
  /** Sequence of the last record. */
  readonly sequence: number
  readonly kind: RecordKind
  /** Set if the state was weighed when it was loaded. */
  weight?: Weight
  /** The {@link Tags.wakeAt} of the last record. */
  readonly wakeAt?: number | undefined
  /** The last record is known to hold a call's change, so the actor had started [proven-start-skips-check]. */
  readonly endsWithCall: boolean
  /** The last change of the state has the tag {@link Tags.isRewrite}. */
  readonly endsWithRewrite: boolean
  /** Approximate size of the encoded state. */
  readonly bytes: number
  /** The weight of the records that were read, which decides when the next snapshot is due. */
  readonly chain: Chain
}

/**
 * A replayed actor as it is once its prepared change commits. Writes nothing, but changes `actor`, which must not be used again.
 */
export function asCommitted<Actor extends Pick<ReplayedActor, 'state' | 'taskQueue' | 'absence'>>(
  actor: Actor,
  makeRef: MakeRef,
): Actor {
  const { patches, tasks } = must(actor.taskQueue.prepared, 'the prepared change')
  const patch = patches && decodePatch(patches, makeRef)
  for (const task of tasks) actor.taskQueue.apply(task)
  const end = tasks.find(([kind]) => kind === 'deleted')
  return {
    ...actor,
    state: patch === undefined ? actor.state : (patched(actor.state, patch) as object),
    absence: end && (end[1] ? 'stopping' : 'deleting'),
  }
}

/** Applying a delta, however small, takes about as long as this many bytes of a large patch. */
const DELTA_WORK = 1024

interface AssembledRecord {
  readonly entry: BlockEntry
  readonly body: Bytes
}

/**
 * The actor after its last record in the epoch of `life`, or the last record up to the sequence `upTo`. Undefined if `blocks`
 * have no such record, or lack its snapshot or a base. `blocks` has the fragments oldest first, each with its blocks in order.
 */
export const replay = (
  life: ActorEpoch,
  blocks: readonly Uint8Array[],
  makeRef?: MakeRef,
  upTo?: number,
): ReplayedActor | undefined => atOnce(replaying(life, blocks, makeRef, upTo))

/** {@link replay} in slices of work. */
export function* replaying(
  life: ActorEpoch,
  blocks: readonly Uint8Array[],
  makeRef?: MakeRef,
  upTo = Number.POSITIVE_INFINITY,
): Sliced<ReplayedActor | undefined> {
  const [first, ...records] = chainIn(yield* wholeRecords(life, blocks), life.epoch, upTo)
  if (first === undefined || first.entry.kind === 'delta') return undefined
  if (isOmitted(first.entry)) throw new OmittedBody(first.entry) // [omitted-body-is-no-state]
  const { body } = first
  const isLarge = formatOf(body) === FORMATS.snapshot
  const snapshot = isLarge ? yield* decodeLarge(body, makeRef) : decodeSmall(joined(body), makeRef)
  let { state, unrecorded, fields = [] } = snapshot
  let bytes = body.length
  let work = 0
  const calls = CallTable.from(snapshot.calls)
  const taskQueue = TaskQueue.from(snapshot.taskQueue)
  const chain = new Chain(bytes, taskQueue.largeTrailBytes)
  bytes -= taskQueue.largeTrailBytes
  for (const { length } of blocks) chain.addBlock(length)
  let keys: KeyTable | undefined
  for (const lines of slicesOf(snapshot.keys ?? [], 8 * PIECE_BYTES)) {
    if (keys !== undefined) yield undefined
    keys ??= new KeyTable()
    keys.load(lines)
  }
  const { entry: last } = records.at(-1) ?? first
  let { kind } = last
  let endsWithCall = isWrittenForCall(first.entry)
  let endsWithRewrite = first.entry.tags?.isRewrite === true
  for (const record of records)
    for (const [sequence, delta, size] of unfolded(record.entry, record.body)) {
      chain.add(1, size)
      bytes += delta.patches.length
      work += delta.patches.length + DELTA_WORK
      if (work > PIECE_BYTES) {
        yield undefined
        work = 0
      }
      const patch = (yield* decodingValue(delta.patches, makeRef)) as Patch | undefined
      if (patch !== undefined) {
        chain.willPatch(state, patch, delta.patches.length)
        state = patched(state, patch) as object
        endsWithRewrite = false
      }
      fields = delta.fields ?? fields
      for (const call of delta.calls) calls.settle(call, sequence)
      if (delta.key !== undefined) {
        keys ??= new KeyTable()
        keys.settle(delta.key, sequence, snapshot.version)
      }
      for (const change of delta.taskQueue) taskQueue.apply(change) // The live actor took the same steps [task-queue-replays].
      unrecorded = delta.unrecorded ?? unrecorded
      kind = delta.isHandOver ? 'handOver' : 'delta'
      endsWithCall = delta.calls.length > 0
    }
  chain.trailBytes = taskQueue.largeTrailBytes
  return {
    state,
    calls,
    taskQueue,
    keys,
    unrecorded: unrecorded && CallTable.from(unrecorded),
    version: snapshot.version,
    fields,
    sequence: last.sequence,
    kind,
    init: snapshot.init && kept(snapshot.init),
    wakeAt: last.tags?.wakeAt,
    absence: last.tags?.absence,
    endedAt: last.tags?.endedAt,
    changedAt: last.tags?.changedAt,
    endsWithCall,
    endsWithRewrite,
    bytes,
    chain,
  }
}

/**
 * The deltas after the sequence `after` up to `upTo`, to be restated, and the tags of the last delta. `blocks` has their fragments,
 * as for {@link replay}. Throws if a delta is missing.
 */
export function* restating(
  life: ActorEpoch,
  blocks: readonly Uint8Array[],
  { after, upTo }: { readonly after: number; readonly upTo: number },
): Sliced<{
  readonly deltas: readonly Restated[]
  readonly tags: Tags | undefined
  readonly hasQuotes: boolean
}> {
  const records = chainIn(yield* wholeRecords(life, blocks), life.epoch, upTo).filter(
    ({ entry }) => entry.sequence > after,
  )
  const last = records.at(-1)?.entry
  if (records[0]?.entry.tags?.base?.[2] !== after || last?.sequence !== upTo)
    throw new Error(`the records of ${life.actor} from ${after} to ${upTo} are not where they were written`)
  const deltas: Restated[] = []
  for (const [n, record] of records.entries()) {
    if ((n + 1) % HEADERS_PER_SLICE === 0) yield undefined
    const { restated, ...own } = decodeDelta(record.body)
    for (const each of restated ?? []) deltas.push(each)
    // Leave out empty deltas. Otherwise each compaction would add one more to those that are restated.
    if (!isEmpty(own)) deltas.push([record.entry.sequence, restated ? encodeDelta(own) : record.body])
  }
  return { deltas, tags: last.tags, hasQuotes: records.some(({ entry }) => entry.tags?.hasQuotes) }
}

const isEmpty = ({ patches, calls, taskQueue, key, unrecorded, fields }: DeltaBody): boolean =>
  calls.length + taskQueue.length === 0 &&
  !(key ?? unrecorded ?? fields) &&
  patches.length === NO_PATCH.length &&
  Buffer.compare(joined(patches), NO_PATCH) === 0

/** The deltas that a record restates, and then the record's own delta. */
function* unfolded(
  { sequence }: BlockEntry,
  text: Bytes,
): Iterable<readonly [sequence: number, delta: DeltaBody, bytes: number]> {
  const own = decodeDelta(text)
  let bytes = text.length
  for (const [earlier, body] of own.restated ?? []) {
    bytes -= body.length
    yield [earlier, decodeDelta(body), body.length]
  }
  yield [sequence, own, bytes]
}

/** Goes back from the last wanted record to its snapshot, or as far as `records` reach. Returns that chain, oldest first. */
function chainIn(
  records: readonly AssembledRecord[],
  lastEpoch: number,
  upTo: number,
): readonly AssembledRecord[] {
  const chain: AssembledRecord[] = []
  for (const record of records.toReversed()) {
    const { actor, epoch, sequence, kind } = record.entry
    const next = chain.at(-1)?.entry
    const base = next?.tags?.base
    if (epoch !== (base?.[1] ?? next?.epoch ?? lastEpoch)) continue
    if (base ? sequence !== base[2] : sequence > upTo) continue
    if (next && !base && sequence !== next.sequence - 1)
      throw new Error(`records of ${actor} jump from ${sequence} to ${next.sequence}: a block is missing`)
    chain.push(record)
    if (kind !== 'delta') break
  }
  return chain.reverse()
}

/** Whether a snapshot was written instead of the delta of a call: its last folded change has its own sequence, and a caller. */
function isWrittenForCall({ sequence, note }: BlockEntry): boolean {
  const change = typeof note === 'string' ? undefined : note?.at(-1)
  return change?.[0] === sequence && change[2] !== null
}

function decodeSmall(body: Uint8Array, makeRef: MakeRef | undefined): LargeSnapshot {
  const snapshot = decodeSnapshot(body)
  return { ...snapshot, state: decodeUser(snapshot.state, makeRef) as object }
}

/** Decoding the headers of this many blocks takes a millisecond, or some tens if they are crowded. */
const HEADERS_PER_SLICE = 256

function* wholeRecords(life: ActorEpoch, blocks: readonly Uint8Array[]): Sliced<readonly AssembledRecord[]> {
  const whole: AssembledRecord[] = []
  let parts: Uint8Array[] = []
  let previous: BlockEntry | undefined
  for (const [n, block] of blocks.entries()) {
    if ((n + 1) % HEADERS_PER_SLICE === 0) yield undefined
    for (const entry of headerOf(block).get(life.actor) ?? []) {
      if (entry.incarnation !== life.incarnation) continue
      if (entry.part === 0 || entry.sequence !== previous?.sequence || entry.epoch !== previous.epoch)
        parts = []
      previous = entry
      parts.push(block.subarray(entry.offset, entry.offset + entry.length))
      // The blocks may begin in the middle of a record that is older than the snapshot, and stays incomplete.
      if (entry.part !== entry.parts - 1 || parts.length !== entry.parts) continue
      const plain = plainParts(entry, parts)
      whole.push({ entry, body: (plain.length === 1 && plain[0]) || ropeOf(plain) })
    }
  }
  return whole
}
