// The store in memory, for the simulator and for tests. It has the same contract as the hypercore store, but no disk,
// and nothing happens by itself: its user decides when each operation ends.

import { createHash } from 'node:crypto'
import { logKey, storeId } from '../../mesh/ids.ts'
import type { HardStatePatch, LogKey, StoreHardState } from '../mesh-types.ts'
import {
  BlockTooLargeError,
  DamagedCopyError,
  DirectoryInUseError,
  InvalidProofError,
  NotHeldError,
  NotWritableError,
  StoreClosedError,
  StoreError,
  StoreFailedError,
} from './errors.ts'
import { importSteps } from './import-steps.ts'
import type { MemoryBlock, MemoryDisk, MemoryWrite } from './memory-disk.ts'
import { chain, encodeMemoryProof, verifyMemoryProof } from './memory-proof.ts'
import { type ImportedLog, type LogStore, MAX_BLOCK_BYTES, type VerifiedBlock } from './port.ts'
import { SharedRun } from './shared-run.ts'
import { Turns } from './turns.ts'

export type MemoryOperation = 'open' | 'append' | 'ingest' | 'read' | 'drop' | 'sync' | 'persist' | 'close'

export interface MemoryStoreOptions {
  readonly disk: MemoryDisk
  /** 128 random bits in hex, from the simulation's seed. */
  readonly random: () => string
  /**
   * Receives each operation, and calls `done` when the disk has finished it. The simulator chooses order and time.
   * Default: in a microtask. Operations on one log arrive one after the other.
   */
  readonly schedule?: (operation: MemoryOperation, done: () => void) => void
}

/** Throws DirectoryInUseError while another store has the disk open. */
export async function openMemoryStore(options: MemoryStoreOptions): Promise<LogStore> {
  const store = new MemoryStore(options)
  await store.opened()
  return store
}

class MemoryStore implements LogStore {
  readonly hardState: StoreHardState
  readonly #disk: MemoryDisk
  readonly #random: () => string
  readonly #schedule: (operation: MemoryOperation, done: () => void) => void
  readonly #turns = new Turns<LogKey>()
  readonly #writable = new Set<LogKey>()
  /** Writes that the disk has received and not finished. */
  readonly inFlight = new Set<MemoryWrite>()
  readonly #syncing = new SharedRun(() => this.#guard(() => this.#syncDisk()))
  readonly #persisting = new SharedRun(() => this.#guard(() => this.#persistPending()))
  #pending: HardStatePatch[] = []
  #persistingNow: readonly HardStatePatch[] = []
  #damaged: (log: LogKey, blockNumber: number) => void = () => {}
  #failure: StoreFailedError | undefined
  #closing: Promise<void> | undefined
  #crashed = false

  constructor({ disk, random, schedule = (_, done) => queueMicrotask(done) }: MemoryStoreOptions) {
    if (!disk.own(this)) throw new DirectoryInUseError('The disk')
    disk.writeAgain()
    this.#disk = disk
    this.#random = random
    this.#schedule = schedule
    this.hardState = disk.loadHardState(() => ({
      storeId: storeId(random()),
      boots: [],
      logs: {},
      peers: {},
    }))
  }

  opened(): Promise<void> {
    return this.#step('open', () => {})
  }

  /** Ends the process: none of its operations settles or writes any more. */
  crash(keepInFlight: boolean): void {
    this.#crashed = true
    if (!keepInFlight) return
    for (const write of this.inFlight) this.#disk.write(write)
    this.#disk.persist(this.#persistingNow)
  }

  async createLog(): Promise<LogKey> {
    this.#assertOpen()
    const log = logKey(createHash('sha256').update(this.#random()).digest('hex'))
    this.#writable.add(log)
    return log
  }

  append(log: LogKey, block: Uint8Array): Promise<{ length: number; proof: Uint8Array }> {
    return this.#inTurn(log, async () => {
      if (block.byteLength > MAX_BLOCK_BYTES) throw new BlockTooLargeError(block.byteLength, MAX_BLOCK_BYTES)
      if (!this.#writable.has(log)) throw new NotWritableError(log)
      const held = this.#held(log)
      const blockNumber = held.length
      const before = held.at(-1)?.hash ?? ''
      const copy = new Uint8Array(block)
      const appended = { block: copy, hash: chain(before, copy) }
      await this.#write('append', { kind: 'append', log, blocks: [appended] })
      return { length: blockNumber + 1, proof: encodeMemoryProof(log, blockNumber, before, appended) }
    })
  }

  async importLog(length: number, batches: AsyncIterable<readonly Uint8Array[]>): Promise<ImportedLog> {
    const key = await this.createLog()
    this.#writable.delete(key)
    const blocks: MemoryBlock[] = []
    let hash = ''
    for await (const step of importSteps(length, batches)) {
      for (const block of step) {
        hash = chain(hash, block)
        blocks.push({ block: new Uint8Array(block), hash })
      }
    }
    await this.#inTurn(key, () => this.#write('append', { kind: 'append', log: key, blocks }))
    await this.sync()
    return { key, hash }
  }

  ingest(log: LogKey, proofs: readonly Uint8Array[]): Promise<number> {
    return this.#inTurn(log, async () => this.#ingest(log, verifyAll(log, proofs)))
  }

  repair(log: LogKey, proofs: readonly Uint8Array[]): Promise<number> {
    return this.#inTurn(log, async () => {
      const decoded = verifyAll(log, proofs)
      await this.#step('ingest', () => {
        for (const { blockNumber } of decoded) this.#disk.rewrite(log, blockNumber)
      })
      return this.#ingest(log, decoded)
    })
  }

  async #ingest(log: LogKey, decoded: ReturnType<typeof verifyAll>): Promise<number> {
    const held = this.#held(log).length
    const run = decoded.filter((proof) => proof.blockNumber >= held)
    if (run.length === 0 || run.some((proof, i) => proof.blockNumber !== held + i))
      return this.#step('read', () => held)
    let hash = this.#held(log).at(-1)?.hash ?? ''
    for (const proof of run) {
      if (proof.before !== hash) throw new InvalidProofError('it does not follow the block before')
      hash = proof.after
    }
    const blocks = run.map(({ block, after }) => ({ block, hash: after }))
    await this.#write('ingest', { kind: 'append', log, blocks })
    return held + run.length
  }

  length(log: LogKey): Promise<number> {
    return this.#reading(log, () => this.#held(log).length)
  }

  size(log: LogKey): Promise<number> {
    return this.#reading(log, () => this.#held(log).reduce((sum, { block }) => sum + block.length, 0))
  }

  hash(log: LogKey, length: number): Promise<string> {
    return this.#reading(log, () => {
      const held = this.#held(log)
      if (!Number.isSafeInteger(length) || length < 0 || length > held.length) {
        throw new NotHeldError(log, length, held.length)
      }
      return held[length - 1]?.hash ?? ''
    })
  }

  read(
    log: LogKey,
    from: number,
    to: number,
    maxBytes = Number.POSITIVE_INFINITY,
  ): Promise<readonly Uint8Array[]> {
    return this.#reading(log, () => {
      const blocks = range(this.#held(log), from, to).map(({ block }) => new Uint8Array(block))
      return this.#sound(log, from, reaching(maxBytes, blocks))
    })
  }

  prove(
    log: LogKey,
    from: number,
    to: number,
    maxBytes = Number.POSITIVE_INFINITY,
  ): Promise<readonly Uint8Array[]> {
    return this.#reading(log, () => {
      const held = this.#held(log)
      const proofs = range(held, from, to).map((each, i) =>
        encodeMemoryProof(log, from + i, held[from + i - 1]?.hash ?? '', each),
      )
      const sound = this.#sound(log, from, within(maxBytes, proofs))
      // On a real disk, the signature of a block is stored with the next one.
      const isUnproved = from + sound.length === to && this.#disk.firstRotten(log, to, to + 1) !== undefined
      if (sound.length > 0 && isUnproved) throw new DamagedCopyError(log, to - 1)
      return sound
    })
  }

  async verify(log: LogKey, proofs: readonly Uint8Array[]): Promise<readonly VerifiedBlock[]> {
    this.#assertOpen()
    return proofs.map((proof) => verifyMemoryProof(log, proof))
  }

  async sync(): Promise<void> {
    this.#assertOpen()
    await this.#syncing.request()
  }

  purge(): Promise<void> {
    return this.sync()
  }

  async persist(patch: HardStatePatch): Promise<void> {
    this.#assertOpen()
    this.#pending.push(patch)
    await this.#persisting.request()
  }

  async moveToFile(log: LogKey): Promise<'done'> {
    await this.#inTurn(log, async () => this.#writable.delete(log))
    return 'done'
  }

  drop(log: LogKey): Promise<void> {
    return this.#inTurn(log, async () => {
      this.#writable.delete(log)
      if (this.#disk.writtenLogs.has(log)) await this.#write('drop', { kind: 'drop', log })
      else await this.#step('read', () => {})
    })
  }

  onDamage(listener: (log: LogKey, blockNumber: number) => void): void {
    this.#damaged = listener
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await this.#turns.idle()
    await this.#persisting.request().catch(() => {})
    await this.#syncing.request().catch(() => {})
    await this.#step('close', () => this.#disk.disown(this))
  }

  #held(log: LogKey): readonly MemoryBlock[] {
    return this.#disk.writtenLogs.get(log) ?? []
  }

  #write(operation: MemoryOperation, write: MemoryWrite): Promise<void> {
    this.inFlight.add(write)
    return this.#step(operation, () => {
      this.inFlight.delete(write)
      this.#disk.write(write)
    })
  }

  #syncDisk(): Promise<void> {
    const covered = this.#disk.unsynced()
    return this.#step('sync', () => this.#disk.sync(covered))
  }

  async #persistPending(): Promise<void> {
    const patches = this.#pending
    this.#pending = []
    if (patches.length === 0) return
    await this.#syncing.request()
    this.#persistingNow = patches
    await this.#step('persist', () => {
      this.#persistingNow = []
      this.#disk.persist(patches)
    })
  }

  /**
   * Changes the disk when the simulator says so, but never after the process has crashed. The change happens at once,
   * not in a later microtask, because a crash may come in between.
   */
  #step<Result>(operation: MemoryOperation, effect: () => Result): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    if (this.#crashed) return promise
    this.#schedule(operation, () => {
      if (this.#crashed) return
      try {
        resolve(effect())
      } catch (error) {
        reject(error)
      }
    })
    return promise
  }

  #reading<Result>(log: LogKey, result: () => Result): Promise<Result> {
    return this.#inTurn(log, () => this.#step('read', result))
  }

  /** Throws for a rotten block, as the checksums of a real disk would. So no store ever returns one. */
  #sound(log: LogKey, from: number, read: readonly Uint8Array[]): readonly Uint8Array[] {
    const rotten = this.#disk.firstRotten(log, from, from + read.length)
    if (rotten !== undefined) throw new DamagedCopyError(log, rotten)
    return read
  }

  #inTurn<Result>(log: LogKey, work: () => Promise<Result>): Promise<Result> {
    try {
      this.#assertOpen()
    } catch (error) {
      return Promise.reject(error)
    }
    return this.#turns.take(log, () => this.#guard(work))
  }

  #guard<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    return work().catch((error: unknown) => {
      if (error instanceof DamagedCopyError) this.#damaged(error.log, error.blockNumber)
      if (error instanceof StoreError) throw error
      this.#failure ??= new StoreFailedError('The disk failed', error)
      throw this.#failure
    })
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new StoreClosedError()
    if (this.#failure !== undefined) throw this.#failure
  }
}

function verifyAll(log: LogKey, proofs: readonly Uint8Array[]) {
  if (!Array.isArray(proofs)) throw new InvalidProofError('there is no list of proofs')
  return proofs.map((proof) => verifyMemoryProof(log, proof))
}

function range(held: readonly MemoryBlock[], from: number, to: number): readonly MemoryBlock[] {
  return Number.isSafeInteger(from) && from >= 0 && to > from ? held.slice(from, to) : []
}

function reaching(maxBytes: number, all: readonly Uint8Array[]): readonly Uint8Array[] {
  let bytes = 0
  const last = all.findIndex((one) => {
    bytes += one.byteLength
    return bytes >= maxBytes
  })
  return last === -1 ? all : all.slice(0, last + 1)
}

function within<Bytes extends Uint8Array>(maxBytes: number, all: readonly Bytes[]): readonly Bytes[] {
  let bytes = 0
  const end = all.findIndex((one, i) => {
    bytes += one.byteLength
    return i > 0 && bytes > maxBytes
  })
  return end === -1 ? all : all.slice(0, end)
}
