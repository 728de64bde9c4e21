// Keeps the records of small actors that were written or read here a while ago, as a database keeps rows beside its pages.
//
// A block has the records of some thirty actors. Reading one of them from the store takes a trip to RocksDB's threads, and 20 kB
// for each record of 1 kB. Here a sleeping actor takes a tenth of the memory that it takes awake, and needs no trip.
//
// A read of many states needs no replay either, because an entry can also have the state that its records give.
//
// Each actor has one buffer. Every major garbage collection visits all buffers, and holds up calls meanwhile.
//
// Records never change, so nothing has to be invalidated.
//
// - [cache-has-same-chain] Cached records are used only for the chain that ends with the same record in the same block.

import { isDeepStrictEqual } from 'node:util'
import { encode } from '../../../../checkpoint/records/codec.ts'
import type { ChainFragment } from '../../../../checkpoint/records/fragments.ts'
import { headerOf } from '../../../../checkpoint/records/journal-inventory.ts'
import { blockOf, encodeBlock, type RecordPart } from '../../../../checkpoint/records/records.ts'
import type { ReplayedActor, StateAndInit } from '../../../../checkpoint/records/replay.ts'
import type { ActorKey, LogKey } from '../../../../mesh/ids.ts'
import { invariant, must } from '../../../../mesh/invariant.ts'
import { lastBlockOf } from '../inventory/cold-segment-inventory.ts'
import { Lru } from './lru.ts'

/** An actor with more bytes of records is not cached, because it is worth a read of its own. */
export const MOST_CACHED_BYTES = 16 * 1024
/** An actor with a longer chain is probably awake anyway. It returns to the cache with its next snapshot. */
const MOST_RECORDS = 12
/** The bytes that the objects around the cached data take. */
const OVERHEAD_BYTES = 450

export interface EncodedState extends Omit<StateAndInit, 'state'> {
  readonly state: Uint8Array
  /** The task queue has nothing that a read could see, or would have to wait for. */
  readonly hasNoTasks: boolean
}

interface RecordPlace {
  readonly journal: LogKey
  readonly block: number
  readonly incarnation: number
  readonly epoch: number
  readonly sequence: number
}

type StateTraits = Omit<EncodedState, 'state'>

interface CachedRecord extends RecordPlace {
  /** Each piece follows its length: the state if there are `traits`, and then blocks with only this actor's records. */
  readonly pieces: ArrayBuffer
  readonly traits: StateTraits | undefined
}

const LENGTH_BYTES = 4

const bytesOf = (blocks: readonly Uint8Array[]): number => blocks.reduce((sum, { length }) => sum + length, 0)

const weightOf = ({ pieces }: CachedRecord): number => OVERHEAD_BYTES + pieces.byteLength

function pack(pieces: readonly Uint8Array[]): ArrayBuffer {
  const all = Buffer.allocUnsafeSlow(bytesOf(pieces) + LENGTH_BYTES * pieces.length)
  let at = 0
  for (const piece of pieces) {
    all.set(piece, all.writeUInt32LE(piece.length, at))
    at += LENGTH_BYTES + piece.length
  }
  return all.buffer
}

function unpack({ pieces }: CachedRecord): readonly Uint8Array[] {
  const lengths = new DataView(pieces)
  const found: Uint8Array[] = []
  for (let at = 0; at < pieces.byteLength; at += LENGTH_BYTES + lengths.getUint32(at, true))
    found.push(new Uint8Array(pieces, at + LENGTH_BYTES, lengths.getUint32(at, true)))
  return found
}

/** Oldest first. */
const blocksOf = (cached: CachedRecord): readonly Uint8Array[] => unpack(cached).slice(cached.traits ? 1 : 0)

export class RecordCache {
  readonly #maxBytes: number
  readonly #actors = new Map<ActorKey, CachedRecord>()
  readonly #lru = new Lru<ActorKey>()
  /** Those of the latest state. Most actors have the same, and so share this object. */
  #traits: StateTraits | undefined

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** Whether another actor, or its state, would push out none. */
  get hasRoom(): boolean {
    return this.#lru.weight + 2 * (MOST_CACHED_BYTES + OVERHEAD_BYTES) <= this.#maxBytes
  }

  /** The blocks of the chain that ends with `last`. They are new views, because a decoded header lives as long as its block. */
  get(actor: ActorKey, last: ChainFragment): readonly Uint8Array[] | undefined {
    const cached = this.#use(actor, last)
    return cached && blocksOf(cached)
  }

  stateOf(actor: ActorKey, last: ChainFragment): EncodedState | undefined {
    const cached = this.#use(actor, last)
    if (cached?.traits === undefined) return undefined
    const { pieces, traits } = cached
    const { version, fields, init, hasNoTasks } = traits
    const state = new Uint8Array(pieces, LENGTH_BYTES, new DataView(pieces).getUint32(0, true))
    return { state, version, fields, init, hasNoTasks }
  }

  /** Also caches the state at the end of the chain, if the chain's records are cached. */
  keepState(
    actor: ActorKey,
    last: ChainFragment,
    from: StateAndInit & Partial<Pick<ReplayedActor, 'taskQueue'>>,
  ): void {
    const cached = this.#use(actor, last)
    if (cached === undefined || cached.traits !== undefined) return
    const { state, version, fields, init, taskQueue } = from
    const hasNoTasks = taskQueue?.onlyWaits === true && taskQueue.alarmCount === 0
    const traits = { version, fields, init, hasNoTasks }
    if (!isDeepStrictEqual(traits, this.#traits)) this.#traits = traits
    this.#set(actor, cached, [encode(state), ...blocksOf(cached)], this.#traits)
  }

  /** Caches the actor's records out of `read`, the blocks from which its chain has just been replayed. */
  read(
    actor: ActorKey,
    { journal, blocks, incarnation, epoch, sequence }: ChainFragment & Pick<CachedRecord, 'incarnation'>,
    read: readonly Uint8Array[],
  ): void {
    if (read.length > MOST_RECORDS) return
    const own = read.map((block) => ({ block, entries: headerOf(block).get(actor) ?? [] }))
    if (
      own.flatMap(({ entries }) => entries).reduce((sum, { length }) => sum + length, 0) > MOST_CACHED_BYTES
    )
      return
    const small = own.flatMap(({ block, entries }) => (entries.length > 0 ? blockOf(block, entries) : []))
    this.#set(actor, { journal, block: lastBlockOf({ blocks }), incarnation, epoch, sequence }, small)
  }

  /** Must be called for each acknowledged block of this peer's journals, in their order. */
  written(journal: LogKey, block: number, parts: readonly RecordPart[]): void {
    for (const part of parts) {
      const { actor, incarnation, epoch, sequence, bytes } = part
      const before = blocksBefore(part, journal, this.#actors.get(actor))
      const fits =
        before && before.length < MOST_RECORDS && bytesOf(before) + bytes.length <= MOST_CACHED_BYTES
      const blocks = fits && part.parts === 1 ? [...before, encodeBlock([part])] : undefined
      if (blocks) this.#set(actor, { journal, block, incarnation, epoch, sequence }, blocks)
      else this.#delete(actor)
    }
  }

  /** The actor's entry, only if it ends with the same record as the fragment [cache-has-same-chain]. */
  #use(actor: ActorKey, { journal, blocks, sequence }: ChainFragment): CachedRecord | undefined {
    const cached = this.#actors.get(actor)
    if (cached?.journal !== journal || cached.block !== blocks.at(-1) || cached.sequence !== sequence)
      return undefined
    this.#lru.use(actor, weightOf(cached), 0)
    return cached
  }

  #set(actor: ActorKey, place: RecordPlace, pieces: readonly Uint8Array[], traits?: StateTraits): void {
    const { journal, block, incarnation, epoch, sequence } = place
    const cached = { journal, block, incarnation, epoch, sequence, pieces: pack(pieces), traits }
    this.#actors.set(actor, cached)
    this.#lru.use(actor, weightOf(cached), 0)
    while (this.#lru.weight > this.#maxBytes) this.#delete(must(this.#lru.oldest, 'a cached actor').item)
    invariant(this.#lru.size === this.#actors.size, 'each cached actor has a weight')
  }

  #delete(actor: ActorKey): void {
    if (this.#actors.delete(actor)) this.#lru.delete(actor)
  }
}

/** The cached blocks that a record continues. Undefined if some are missing, or the record only copies an uncached actor. */
function blocksBefore(
  { kind, incarnation, epoch, sequence, tags }: RecordPart,
  journal: LogKey,
  cached: CachedRecord | undefined,
): readonly Uint8Array[] | undefined {
  // Compaction copies all sleeping actors of a journal. Caching those copies would push out the actors that are read.
  const isCopy = tags?.changedAt !== undefined && tags.absence !== 'provisional'
  if (kind !== 'delta') return cached === undefined && isCopy ? undefined : []
  if (cached?.incarnation !== incarnation) return undefined
  if (tags?.base)
    return cached.epoch === tags.base[1] && cached.sequence === tags.base[2] ? blocksOf(cached) : undefined
  const follows = cached.journal === journal && cached.epoch === epoch && cached.sequence === sequence - 1
  return follows ? blocksOf(cached) : undefined
}
