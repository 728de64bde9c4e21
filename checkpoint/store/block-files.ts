// The logs of a store that are files of their own (block-file.ts), and how a log becomes one: it is copied into a
// draft, step by step, while it stays readable where it is. Calls for one log must not overlap.
//
// - [copy-synced-when-written] A copy of a log that has ended is synced as it is written. So the store's sync, for which
//   calls wait, has nothing of a copy to write.
// - [file-before-removal] A log leaves the corestore only after its file is durable.
// - [finished-file-is-only-copy] A file is named as finished only after the corestore has durably lost the log. So a
//   start looks for remains of the unfinished ones only.

import { readdir } from 'node:fs/promises'
import type { LogKey } from '../mesh-types.ts'
import { BlockFile } from './block-file.ts'
import { DamagedCopyError } from './errors.ts'
import { syncDirectory } from './files.ts'
import { decodeProof, type Signer } from './hypercore-proof.ts'
import { MOVE_STEP_BYTES } from './port.ts'
import { spaceOf, untilRoom } from './room.ts'

/** A draft leaves this much of the disk to the writes that calls wait for. */
const SPARE_BYTES = 16 * 1024 * 1024
/** So many tiny blocks take as long to copy as `MOVE_STEP_BYTES` of large ones, which is what the background budget counts. */
const STEP_BLOCKS = 64

type CopySource = Pick<BlockFile, 'length' | 'byteLength' | 'prove'>

export class BlockFiles {
  readonly #directory: string
  readonly #files = new Map<LogKey, BlockFile>()
  readonly #drafts = new Map<LogKey, BlockFile>()
  /** Files of logs in use, with blocks that have come since the last sync began. */
  readonly #unsynced = new Set<BlockFile>()

  private constructor(directory: string) {
    this.#directory = directory
  }

  /** `promised`: how many blocks of each log were synced. */
  static async open(directory: string, promised: ReadonlyMap<LogKey, number>): Promise<BlockFiles> {
    const blockFiles = new BlockFiles(directory)
    for (const file of await filesIn(directory)) {
      if (file.stage === 'draft') await file.remove()
      else blockFiles.#files.set(file.log, file)
    }
    for (const file of blockFiles.all) if (!file.isAsNamed) await file.recover(promised.get(file.log) ?? 0)
    await syncDirectory(directory) // A killed process may have deleted a file without that.
    return blockFiles
  }

  get all(): readonly BlockFile[] {
    return [...this.#files.values()]
  }

  get(log: LogKey): BlockFile | undefined {
    return this.#files.get(log)
  }

  /** For a log that this store does not have. `room`: the number of blocks that it is expected to get. */
  async create(log: LogKey, room: number): Promise<BlockFile> {
    return this.#commit(await BlockFile.draft(this.#directory, log, room))
  }

  /** The next {@link sync} covers the blocks that `file` has got. */
  written(file: BlockFile): void {
    this.#unsynced.add(file)
  }

  /** Undefined if there is nothing to sync, as with small calls. */
  sync(): Promise<unknown> | undefined {
    if (this.#unsynced.size === 0) return undefined
    const files = [...this.#unsynced]
    this.#unsynced.clear()
    return Promise.all(files.map((file) => file.sync()))
  }

  /** False if the disk has no room for the rest of the draft. */
  async hasRoomFor(log: LogKey, source: CopySource): Promise<boolean> {
    const { freeBytes } = await spaceOf(this.#directory)
    return freeBytes >= source.byteLength - (this.#drafts.get(log)?.byteLength ?? 0) + SPARE_BYTES
  }

  /** Copies the next blocks. True once the draft has them all. */
  async copyStep(log: LogKey, source: CopySource, room: number): Promise<boolean> {
    if (!this.#drafts.has(log))
      this.#drafts.set(log, await BlockFile.draft(this.#directory, log, Math.max(room, source.length)))
    const draft = this.#drafts.get(log)!
    let proofs: readonly Buffer[] | undefined
    try {
      proofs = await source.prove(draft.length, draft.length + STEP_BLOCKS, MOVE_STEP_BYTES)
      if (proofs.length > 0) await draft.ingest(proofs.map(decodeProof))
      await draft.close() // [copy-synced-when-written]
    } catch (error) {
      await this.discardDraft(log)
      // Only the draft is lost, so the next step begins anew. A report of damage would have the sound source repaired.
      if (proofs !== undefined && error instanceof DamagedCopyError) return false
      throw error
    }
    return draft.length === source.length
  }

  draftLength(log: LogKey): number | undefined {
    return this.#drafts.get(log)?.length
  }

  /** Makes the draft the store's copy of the log, durably. */
  commitDraft(log: LogKey): Promise<BlockFile> {
    const draft = this.#drafts.get(log)!
    this.#drafts.delete(log)
    return this.#commit(draft)
  }

  /** Adds blocks to the draft of a new log, which will have `capacity` blocks. */
  async importStep(
    log: LogKey,
    capacity: number,
    signer: Signer,
    blocks: readonly Uint8Array[],
  ): Promise<void> {
    if (!this.#drafts.has(log))
      this.#drafts.set(log, await untilRoom(() => BlockFile.draft(this.#directory, log, capacity)))
    await this.#drafts.get(log)!.import(blocks, signer)
  }

  /** Makes the full draft of a new log a finished file, durably. */
  async finishImport(log: LogKey): Promise<BlockFile> {
    const file = await this.#commit(this.#drafts.get(log)!)
    this.#drafts.delete(log)
    await file.finish()
    return file
  }

  async discardDraft(log: LogKey): Promise<void> {
    await this.#drafts.get(log)?.remove()
    this.#drafts.delete(log)
  }

  /** Durable when it resolves. */
  async remove(log: LogKey): Promise<void> {
    await this.discardDraft(log)
    await this.#files.get(log)?.remove()
    this.#files.delete(log)
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.all, ...this.#drafts.values()].map((file) => file.close()))
  }

  async #commit(draft: BlockFile): Promise<BlockFile> {
    await draft.commit() // [file-before-removal]
    this.#files.set(draft.log, draft)
    return draft
  }
}

/** Ignores other files. */
export async function filesIn(directory: string): Promise<BlockFile[]> {
  return (await readdir(directory)).flatMap((name) => BlockFile.named(directory, name) ?? [])
}
