// Reads actors out of a backup, without a mesh.
//
// A backup has the journals as they were written, so the records of one actor are scattered over the whole file. To replay
// all actors of gigabytes, they are first sorted into partitions by a hash of their names, as a database does for a hash
// join. The partitions wait in a temporary file, encrypted if the backup is, and only one at a time is in memory.

import { randomBytes } from 'node:crypto'
import { type FileHandle, open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import type { ObjectStore } from '../../../../checkpoint/archive/object-store.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import { headerOf } from '../../../../checkpoint/records/journal-inventory.ts'
import { blockOf, isTombstone, readHeader } from '../../../../checkpoint/records/records.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import { type ReplayedActor, replaying } from '../../../../checkpoint/records/replay.ts'
import { inSlices } from '../../../../checkpoint/records/slices.ts'
import { type ActorKey, type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import type { RegistryState, ShardEntry } from '../../../../mesh/registry/types.ts'
import type { ArchiveAddress } from '../../../api/archive.ts'
import { brokenChain, newestFirst } from '../../../kernel/storage/read/restore.ts'
import { type ActorEntry, entryIn } from '../../../kernel/type/actor-entry.ts'
import { ArchiveReader, readSource } from '../archive/archive-reader.ts'
import { lengthOf } from '../archive/moment.ts'

/** In memory, a partition takes several times this size if its records are small, because of their decoded headers. */
const PARTITION_BYTES = 16 * 1024 * 1024
/** Enough for 256 GiB. The limit is needed because a forged backup without a key can claim any size. */
const MOST_PARTITIONS = 16 * 1024
/** What each partition collects before it is written. In all, that is 4 MiB of memory for each GiB of the backup. */
const CHUNK_BYTES = 64 * 1024
/** The label for encrypting chunks. No part of an archive has it, so a chunk cannot pass for such a part. */
const CHUNK_LABEL = 'partition'

export interface PlacedBlock {
  readonly log: LogKey
  readonly blockNumber: number
  readonly block: Uint8Array
}

export interface Replayer {
  readonly makeRef: MakeRef
  readonly pause: () => Promise<void>
}

export type PastActor = ReplayedActor & { readonly entry: ActorEntry }

/** The newest moment of a backup. Rejects like ArchiveReader. */
export async function momentIn(objects: ObjectStore, key: Cipher | undefined) {
  const reader = await ArchiveReader.open(objects, key, {})
  return { reader, moment: await reader.moment() }
}

/**
 * The actor's newest state in `blocks`, which must be in the order of the backup. Undefined if the actor has no state there, or
 * was deleted. Rejects if the state cannot be read.
 */
export async function newestIn(...actor: Parameters<typeof lastIn>): Promise<PastActor | undefined> {
  const last = await lastIn(...actor)
  return isTombstone(last) ? undefined : last
}

/** Like {@link newestIn}, but also returns a tombstone, which still knows the calls that its actor has executed. */
export async function lastIn(
  blocks: readonly PlacedBlock[],
  actor: ActorKey,
  shard: ShardEntry,
  { makeRef, pause }: Replayer,
): Promise<PastActor | undefined> {
  const byLog = Map.groupBy(blocks, ({ log }) => log)
  const segments = newestFirst(shard.segments.filter(({ journal }) => byLog.has(journal))).map(
    ({ journal, epoch, length }) => ({
      epoch,
      own: byLog.get(journal)!.flatMap(({ blockNumber, block }) => (blockNumber < length ? [block] : [])),
    }),
  )
  for (const [n, { epoch, own }] of segments.entries()) {
    const last = own
      .flatMap((block) => headerOf(block).get(actor) ?? [])
      .findLast((each) => each.epoch >= epoch && each.part === each.parts - 1)
    if (last === undefined) continue
    const entry = entryIn(shard, actor, last.incarnation)
    const oldestFirst = segments
      .slice(n)
      .reverse()
      .flatMap((each) => each.own)
    const restored = await inSlices(replaying(last, oldestFirst, makeRef), pause)
    if (restored !== undefined) return { ...restored, entry }
    if (!shard.losses) throw brokenChain(actor, last.sequence) // [broken-chain-needs-loss]
  }
  return undefined
}

export interface ActorsWanted extends Replayer {
  readonly isWanted: (type: string) => boolean
  readonly onHead?: (registry: RegistryState, at: number) => void
  /** Awaited after each piece of work, so that the caller can throttle the reading. */
  readonly spend: (records: number, bytes: number) => unknown
  /** The directory for the temporary file of the partitions. */
  readonly directory: string
  readonly partitionBytes?: number
}

/** Each actor once, in no particular order, with its state or the reason why that cannot be read. */
export async function* actorsIn(
  backup: ArchiveAddress,
  wanted: ActorsWanted,
): AsyncGenerator<readonly [ActorKey, ReplayedActor | Error]> {
  const { isWanted, onHead = () => {}, spend, directory } = wanted
  const { registry, partitions } = await readSource(backup, 'checked', async (objects, key) => {
    const { reader, moment } = await momentIn(objects, key)
    onHead(moment.registry, moment.at)
    const journals = [...moment.registry.journals.values()]
    const size = journals.reduce((sum, { key }) => sum + reader.log(key).entry.plainBytes, 0)
    const partitions = await Partitions.open(
      directory,
      Math.min(MOST_PARTITIONS, Math.ceil(size / (wanted.partitionBytes ?? PARTITION_BYTES))),
      key,
    )
    try {
      for (const journal of journals) {
        let blockNumber = 0
        for await (const blocks of reader.log(journal.key).scan(0, lengthOf(journal)))
          for (const block of blocks) {
            const records = readHeader(block).filter(({ actor }) => isWanted(typeOfActor(actor)))
            for (const [n, its] of Map.groupBy(records, ({ actor }) => crc32(actor) % partitions.count))
              await partitions.add(n, { log: journal.key, blockNumber, block: blockOf(block, its) })
            blockNumber++
            await spend(records.length, block.length)
          }
      }
    } catch (error) {
      await partitions.close()
      throw error
    }
    return { registry: moment.registry, partitions }
  })
  try {
    for (let partition = 0; partition < partitions.count; partition++) {
      const byActor = new Map<ActorKey, PlacedBlock[]>()
      for await (const placed of partitions.take(partition)) {
        const actors = headerOf(placed.block)
        for (const actor of actors.keys()) if (!byActor.get(actor)?.push(placed)) byActor.set(actor, [placed])
        await spend(actors.size, placed.block.length)
      }
      for (const [actor, blocks] of byActor) {
        const shard = registry.shards.of(actor)
        const found = shard && (await newestIn(blocks, actor, shard, wanted).catch((error: Error) => error))
        if (found !== undefined) yield [actor, found]
      }
    }
  } finally {
    await partitions.close()
  }
}

interface Partition {
  readonly written: (readonly [position: number, length: number])[]
  waiting: PlacedBlock[]
  bytes: number
}

/** Lists of blocks that keep their order, in one file. */
class Partitions {
  readonly #file: FileHandle
  readonly #key: Cipher | undefined
  readonly #all: readonly Partition[]
  #size = 0

  /** The file is unlinked at once, so that nothing is left of it however the process ends. */
  static async open(directory: string, count: number, key: Cipher | undefined): Promise<Partitions> {
    const path = join(directory, `partitions-${randomBytes(4).toString('hex')}`)
    const file = await open(path, 'wx+', 0o600)
    await rm(path)
    return new Partitions(file, count, key)
  }

  private constructor(file: FileHandle, count: number, key: Cipher | undefined) {
    this.#key = key
    this.#file = file
    this.#all = Array.from({ length: count }, () => ({ written: [], waiting: [], bytes: 0 }))
  }

  get count(): number {
    return this.#all.length
  }

  async add(n: number, placed: PlacedBlock): Promise<void> {
    const partition = this.#all[n]!
    partition.waiting.push(placed)
    partition.bytes += placed.block.length
    if (partition.bytes < CHUNK_BYTES) return
    const plain = encode(partition.waiting)
    const chunk = this.#key?.encrypt(CHUNK_LABEL, plain) ?? plain
    await this.#file.writeFile(chunk)
    partition.written.push([this.#size, chunk.length])
    this.#size += chunk.length
    partition.waiting = []
    partition.bytes = 0
  }

  async *take(n: number): AsyncGenerator<PlacedBlock> {
    const { written, waiting } = this.#all[n]!
    for (const [position, length] of written) {
      const { buffer, bytesRead } = await this.#file.read(Buffer.alloc(length), 0, length, position)
      const chunk = buffer.subarray(0, bytesRead)
      yield* decode(this.#key?.decrypt(CHUNK_LABEL, chunk) ?? chunk) as PlacedBlock[]
    }
    yield* waiting.splice(0)
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}
