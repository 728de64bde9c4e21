// A *block file* has one log with its signed blocks (ADR 0004): a log that has ended, or one with large blocks. Only a repair
// writes a block twice.
//
//     entry 0, entry 1, … entry n − 1 | block 0, signature 0, block 1, signature 1, …
//
// The table of entries comes before its blocks, so the file can grow in place. entry-tables.ts says what follows a full table.
// An entry says where its block is, and has the root of the Merkle tree that the block has completed. Seven blocks have
// the roots of blocks 3, 5 and 6, as in a Fenwick tree. So a proof needs no hashing, and nothing is kept in memory.
//
// The file is named `key.tables` while it grows, and `key.tables.blocks.bytes` when it is finished. So a start reads only the
// unfinished ones, however much is stored.
//
// - [name-follows-sync] A name that counts blocks is given only after they are synced, because no start checks them.
// - [table-named-before-use] A new table is durably in the name before it gets an entry. Otherwise a power failure loses
//   synced blocks.
// - [file-reads-are-checked] Each entry and each block has a checksum, which also covers its log and its place.
//   Damage costs only the blocks that it has hit.
// - [unfinished-file-is-checked] A crash can leave an entry without its block. So beyond the length that the store has
//   recorded, a block counts only after it was read.
// - [unpromised-is-written-again] A file with bytes beyond that length, or with an unfinished repair, is replaced by a copy
//   before a block of it counts (opening.ts says why). Overwriting them would rely on the state in which a failed write has
//   left the file's extents.

import { existsSync, fstatSync, statSync, writevSync } from 'node:fs'
import { type FileHandle, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { LogKey } from '../mesh-types.ts'
import { assertNotFreed, freeScratch } from '../owned-bytes.ts'
import { ENTRY_BYTES, EntryTables } from './entry-tables.ts'
import { codeOf, DamagedCopyError } from './errors.ts'
import {
  openFile,
  renameWhenFree,
  replaceFile,
  replacementOf,
  syncDirectory,
  syncFile,
  writeAll,
} from './files.ts'
import {
  blockOf,
  byteLengthOf,
  decodeProof,
  encodeProof,
  headAfter,
  headBefore,
  type LogSigner,
  type Proof,
  proofBytes,
  rootPositions,
  SIGNATURE_BYTES,
  type Signer,
  seamBytes,
  signNext,
  type TreeHead,
  treeOf,
  writerOfProof,
} from './hypercore-proof.ts'
import { chunksOf, readAt, writePages } from './pages.ts'
import { untilRoom } from './room.ts'
import { Turns } from './turns.ts'

/** Where the fields of an entry begin. Integers are big endian. */
const AT = {
  start: 0,
  bytes: 6,
  rootSize: 10,
  rootHash: 16,
  publicKey: 48,
  blockCheck: 80,
  check: 84,
} as const
/** One read takes at most this many blocks, and ends after the block with which they reach this size. */
const WINDOW_BLOCKS = 512
const WINDOW_BYTES = 4 * 1024 * 1024
/** Handing a write to a thread takes longer than writing this much to the operating system's cache. */
const INLINE_WRITE_BYTES = 32 * 1024

/** A draft is still being imported, or copied from another place in this store, and is deleted after a crash. */
type FileStage = 'draft' | 'growing' | 'finished'

interface BlockFileEntry {
  readonly blockNumber: number
  /** Of the block with its seam before it and its signature behind it. */
  readonly start: number
  readonly end: number
  readonly blockBytes: number
  readonly root: { readonly size: number; readonly hash: Buffer }
  readonly publicKey: Buffer
  readonly blockCheck: number
}

type Signed = BlockFileEntry & Pick<Proof, 'stored' | 'signature'>

/** Bytes that follow each other in the file. */
interface Extent {
  readonly position: number
  readonly pieces: Buffer[]
}

/** Only reads and {@link sync} may overlap other calls. Calls that meet damage throw {@link DamagedCopyError}. */
export class BlockFile {
  readonly log: LogKey
  readonly #directory: string
  #tables: EntryTables
  #stage: FileStage
  #length = 0
  /** The end of the last signature in the file. */
  #bytes: number
  /** Only while the file grows. */
  #head: TreeHead | undefined
  #writer: LogSigner | undefined
  /** Open from the first new block until {@link close}. */
  #appending: FileHandle | undefined
  #hasUnsynced = false
  /** Stays rejected after a failed sync, because the operating system reports lost bytes only once. */
  #lastSync: Promise<void> = Promise.resolve()
  /** The descriptor of the reads that are running, and their number. */
  #readers: { readonly file: Promise<FileHandle>; count: number } | undefined

  private constructor(directory: string, log: LogKey, tables: EntryTables, stage: FileStage) {
    this.#directory = directory
    this.log = log
    this.#tables = tables
    this.#stage = stage
    this.#bytes = tables.tableOf(0).shift
  }

  /** Touches no file. Undefined for any other name. */
  static named(directory: string, name: string): BlockFile | undefined {
    const [, log, tables, draft, length, bytes] =
      /^([0-9a-f]{64})\.([1-9]\d*(?:\+[1-9]\d*)*)(?:\.(draft)|\.([1-9]\d*)\.([1-9]\d*))?$/.exec(name) ?? []
    if (tables === undefined) return undefined
    const stage = draft ? 'draft' : length ? 'finished' : 'growing'
    const file = new BlockFile(directory, log as LogKey, EntryTables.named(tables), stage)
    if (stage !== 'finished') return file
    file.#length = Number(length)
    file.#bytes = Number(bytes)
    return file.#length <= file.#tables.capacity ? file : undefined
  }

  /** `room`: the number of blocks that the log is expected to get. */
  static async draft(directory: string, log: LogKey, room: number): Promise<BlockFile> {
    const file = new BlockFile(directory, log, new EntryTables(room), 'draft')
    await writeFile(file.path, '', { mode: 0o600 })
    return file
  }

  get path(): string {
    const end = { draft: '.draft', growing: '', finished: `.${this.#length}.${this.#bytes}` }[this.#stage]
    return join(this.#directory, `${this.log}.${this.#tables.name}${end}`)
  }
  get stage(): FileStage {
    return this.#stage
  }
  get length(): number {
    return this.#length
  }
  get fileBytes(): number {
    return this.#bytes
  }
  /** The size of the blocks with their seams, as hypercore counts it. */
  get byteLength(): number {
    if (this.#length === 0) return 0
    return this.#bytes - this.#tables.tableOf(this.#length - 1).shift - SIGNATURE_BYTES
  }

  /** True if a start may take the file's name for its content. */
  get isAsNamed(): boolean {
    return this.#stage === 'finished' && statSync(this.path).size === this.#bytes && !this.#hasOpenRepair
  }

  get #hasOpenRepair(): boolean {
    return existsSync(replacementOf(this.path))
  }

  /** Finds the length of a file that is unfinished, or was cut. `promised` blocks were synced. */
  async recover(promised: number): Promise<void> {
    if (this.#hasOpenRepair) await this.#writeAgain()
    await this.#rename('growing')
    this.#length = 0
    this.#bytes = this.#tables.tableOf(0).shift
    await this.#recoverFrom(Math.max(0, promised - 1), promised)
    if (statSync(this.path).size > this.#bytes) await this.#writeAgain()
    await this.#recoverFrom(this.#length)
  }

  /** [unpromised-is-written-again] */
  async #writeAgain(): Promise<void> {
    await (await replaceFile(this.path, chunksOf(this.path))).close()
  }

  /** [unfinished-file-is-checked] */
  async #recoverFrom(from: number, to = Number.POSITIVE_INFINITY): Promise<void> {
    try {
      await this.#reading(async (file) => {
        const last = Math.min(to, this.#tables.capacity)
        for await (const { blockNumber, end } of this.#signed(file, from, last, () => true)) {
          this.#length = blockNumber + 1
          this.#bytes = end
        }
      })
    } catch (error) {
      if (!(error instanceof DamagedCopyError)) throw error
    }
  }

  /** From now on, the next start takes this file for the store's copy of the log. */
  async commit(): Promise<void> {
    await this.close()
    await syncFile(this.path)
    await this.#rename('growing')
    await syncDirectory(this.#directory)
  }

  /** Spares the next start the reading of a file that has all its blocks. It does no harm if a crash undoes that. */
  async finish(): Promise<void> {
    if (this.#stage !== 'growing' || this.#length === 0) return
    await this.close() // [name-follows-sync]
    this.#head = undefined
    this.#writer = undefined
    // A file that is gone or was cut must not get its size back, or the next start would miss the loss.
    const size = await this.#reading(async (file) => (await file.stat()).size)
    if (size < this.#bytes) throw new DamagedCopyError(this.log, this.#length - 1)
    await untilRoom(() => truncate(this.path, this.#bytes))
    await this.#rename('finished')
  }

  async remove(): Promise<void> {
    this.#hasUnsynced = false
    await this.close()
    await rm(this.path, { force: true })
    await syncDirectory(this.#directory)
  }

  /** Resolves when the blocks of all finished calls of {@link ingest} and {@link append} survive a power failure. */
  sync(): Promise<void> {
    this.#lastSync = this.#lastSync.then(() => {
      if (!this.#hasUnsynced) return
      this.#hasUnsynced = false
      return this.#appending!.datasync()
    })
    return this.#lastSync
  }

  /** Syncs, and gives up the descriptor until the next block comes. */
  async close(): Promise<void> {
    const file = this.#appending
    if (file === undefined) return
    try {
      await (this.#hasUnsynced ? besideCalls(() => this.sync()) : this.#lastSync)
    } finally {
      this.#appending = undefined
      await file.close()
    }
  }

  /** Takes a run of proofs that begins at the current length. Takes nothing if one is wrong. Does not sync. */
  async ingest(run: readonly Proof[]): Promise<void> {
    const before = this.#head ?? (await this.#readHead())
    this.#writer ??= writerOfProof(Buffer.from(this.log, 'hex'), run[0]!)
    await this.#add(run, headAfter(before, this.#writer, run))
  }

  /** Signs and writes the next block, and returns its proof. Does not sync. */
  async append(block: Uint8Array, signer: Signer): Promise<Buffer> {
    const { head, proof } = signNext(this.#head ?? (await this.#readHead()), signer, block)
    await this.#add([decodeProof(proof)], head)
    return proof
  }

  /** Can be repeated after an error. `head`: the log with the blocks of `run`. */
  async #add(run: readonly Proof[], head: TreeHead): Promise<void> {
    this.#appending ??= await this.#open('r+')
    const file = this.#appending
    // Writing behind the end of a file that was cut would leave a hole, and hide the loss from the next start.
    const { size, nlink } = fstatSync(file.fd)
    // Some network file systems count no links.
    if (nlink === 0 && !existsSync(this.path)) throw new DamagedCopyError(this.log, 0)
    if (this.#length > 0 && size < this.#bytes) throw new DamagedCopyError(this.log, this.#length - 1)
    if (this.#stage === 'finished') await this.#rename('growing')
    for (const { blockNumber, roots } of run) {
      if (blockNumber < this.#tables.capacity) continue
      await this.#rename(this.#stage, this.#tables.extended(byteLengthOf(roots)))
      await syncDirectory(this.#directory) // [table-named-before-use]
    }
    const { extents, end } = this.#laidOut(run, head)
    for (const extent of extents) await writeExtent(file, extent)
    this.#hasUnsynced = true
    this.#head = head
    this.#length = head.length
    this.#bytes = end
  }

  /**
   * Signs the next blocks of a draft, and writes them. Nothing is synced before {@link commit}. Each block needs a signature,
   * because a copy may end with any of them, and the next block begins with it. For small blocks, that sets the speed.
   */
  async import(blocks: readonly Uint8Array[], signer: Signer): Promise<void> {
    if (this.#stage !== 'draft' || this.#length + blocks.length > this.#tables.tableOf(0).end)
      throw new Error('a block file cannot take these blocks')
    const { publicKey } = signer
    const tree = treeOf(this.#head?.roots ?? [], this.#length)
    const entries = Buffer.allocUnsafe(blocks.length * ENTRY_BYTES)
    // Laid out as in the file, each block follows its seam, and is hashed where it is.
    const seam = seamBytes(this.#length)
    const data = Buffer.allocUnsafe(
      blocks.reduce((sum, block) => sum + block.byteLength + SIGNATURE_BYTES, seam),
    )
    let signature = this.#head?.signature ?? null
    signature?.copy(data)
    let at = seam
    for (const [n, block] of blocks.entries()) {
      const blockNumber = tree.length
      data.set(block, at)
      const stored = data.subarray(at - seamBytes(blockNumber), at + block.byteLength)
      tree.append(stored)
      signature = signer.sign(tree)
      data.set(signature, at + block.byteLength)
      const signed = { publicKey, blockNumber, stored, signature }
      this.#encode(entries.subarray(n * ENTRY_BYTES), signed, this.#bytes + at - seam, tree.roots.at(-1)!)
      at += block.byteLength + SIGNATURE_BYTES
    }
    // The file stays open until its sync. Otherwise Linux may evict it, and forget that a write has failed.
    this.#appending ??= await this.#open('r+')
    const file = this.#appending
    await untilRoom(async () => {
      await writeAll(file, data.subarray(seam), this.#bytes)
      await writeAll(file, entries, this.#length * ENTRY_BYTES)
    })
    this.#hasUnsynced = true
    freeScratch(data)
    this.#head = { length: tree.length, roots: tree.roots, signature }
    this.#length = tree.length
    this.#bytes += at - seam
  }

  /** Writes a run of blocks that the file has anew, also if it is gone. Changes nothing else that can be read. */
  async overwrite(run: readonly Proof[]): Promise<void> {
    await this.close() // The descriptor may be that of a deleted file.
    await writeFile(this.path, '', { flag: 'a', mode: 0o600 })
    await syncDirectory(this.#directory)
    const [first] = run
    if (first === undefined) return
    const head = headAfter(headBefore(first), writerOfProof(Buffer.from(this.log, 'hex'), first), run)
    const { extents } = this.#laidOut(run, head)
    const table = this.#tables.tableOf(first.blockNumber)
    const soundBytes =
      first.blockNumber === table.first ? table.position : extents[0]!.position + SIGNATURE_BYTES
    await this.#writing(async (file) => {
      // A file that was cut is repaired from its beginning, because a hole would hide the loss.
      if ((await file.stat()).size < soundBytes) throw new DamagedCopyError(this.log, 0)
      // [unpromised-is-written-again]: the mark needs no sync, since a reboot empties the page cache too.
      const mark = replacementOf(this.path)
      await writeFile(mark, '', { mode: 0o600 })
      for (const { pieces, position } of extents) await writePages(file, Buffer.concat(pieces), position)
      await besideCalls(() => file.datasync())
      await rm(mark)
    })
  }

  /** The blocks and then the entries of a verified run, for each table that it touches, and the end of its last block. */
  #laidOut(run: readonly Proof[], head: TreeHead): { extents: readonly Extent[]; end: number } {
    const extents: Extent[] = []
    let end = 0
    for (let from = 0; from < run.length;) {
      const first = run[from]!
      const table = this.#tables.tableOf(first.blockNumber)
      const proofs = run.slice(from, from + table.end - first.blockNumber)
      const position = table.shift + byteLengthOf(first.roots)
      const entries = Buffer.allocUnsafe(proofs.length * ENTRY_BYTES)
      const pieces: Buffer[] = []
      end = position + seamBytes(first.blockNumber)
      for (const [n, proof] of proofs.entries()) {
        const block = blockOf(proof.blockNumber, proof.stored)
        this.#encode(entries.subarray(n * ENTRY_BYTES), proof, end, (run[from + n + 1] ?? head).roots.at(-1)!)
        pieces.push(n === 0 ? proof.stored : block, proof.signature) // Each signature is the seam of the next block.
        end += block.byteLength + SIGNATURE_BYTES
      }
      extents.push({ position, pieces })
      extents.push({ position: this.#tables.entryPosition(first.blockNumber), pieces: [entries] })
      from += proofs.length
    }
    return { extents, end }
  }

  async hash(length: number): Promise<string> {
    if (length === 0) return ''
    const roots = await this.#reading((file) => this.#rootsAt(file, length))
    return treeOf(roots, length).hash().toString('hex')
  }

  read(from: number, to: number, maxBytes: number): Promise<Buffer[]> {
    let bytes = 0
    const isLast = ({ blockBytes }: BlockFileEntry): boolean => {
      bytes += blockBytes
      return bytes >= maxBytes
    }
    return this.#reading(async (file) => {
      const blocks: Buffer[] = []
      const wanted = this.#signed(file, from, Math.min(to, this.#length), (entry) => !isLast(entry) || 'last')
      // Copied, also because a cache that keeps one block must not keep all that was read with it.
      for await (const { blockNumber, stored } of wanted)
        blocks.push(Buffer.from(blockOf(blockNumber, stored)))
      return blocks
    })
  }

  async prove(from: number, to: number, maxBytes: number): Promise<Buffer[]> {
    if (from >= this.#length) return []
    let bytes = 0
    const fits = ({ blockNumber, blockBytes }: BlockFileEntry): boolean => {
      bytes += proofBytes(blockNumber, blockBytes)
      return blockNumber === from || bytes <= maxBytes
    }
    return this.#reading(async (file) => {
      const proofs: Buffer[] = []
      const roots = await this.#rootsAt(file, from)
      for await (const signed of this.#signed(file, from, Math.min(to, this.#length), fits)) {
        const { publicKey, blockNumber, signature, stored, root } = signed
        proofs.push(encodeProof({ publicKey, blockNumber, signature, roots, stored }))
        const positions = rootPositions(blockNumber + 1)
        roots.length = positions.length - 1
        roots.push({ index: positions.at(-1)!, ...root })
      }
      return proofs
    })
  }

  #readHead(): Promise<TreeHead> {
    const length = this.#length
    return this.#reading(async (file) => {
      let signature: Buffer | null = null
      for await (const last of this.#signed(file, Math.max(0, length - 1), length, () => true))
        signature = Buffer.from(last.signature)
      return { length, roots: await this.#rootsAt(file, length), signature }
    })
  }

  /** The roots of the tree of that many blocks. */
  #rootsAt(file: FileHandle, length: number): Promise<Proof['roots'][number][]> {
    let leaves = 0
    const roots = rootPositions(length).map(async (index) => {
      leaves = index - leaves + 1 // A node lies in the middle of its leaves, which have the even positions.
      const last = leaves - 1
      const entry = this.#decode(await readAt(file, this.#tables.entryPosition(last), ENTRY_BYTES), last)
      if (entry === undefined) throw new DamagedCopyError(this.log, last)
      return { index, ...entry.root }
    })
    return Promise.all(roots)
  }

  /**
   * The blocks, as long as they are wanted. Those before a damaged one come before the error. The bytes of each are
   * valid only until the next one is asked for.
   */
  async *#signed(
    file: FileHandle,
    from: number,
    to: number,
    isWanted: (entry: BlockFileEntry) => boolean | 'last',
  ): AsyncGenerator<Signed> {
    for (let next = from, end = to; next < end;) {
      const count = Math.min(end - next, WINDOW_BLOCKS, this.#tables.tableOf(next).end - next)
      const table = await readAt(file, this.#tables.entryPosition(next), count * ENTRY_BYTES)
      const window: BlockFileEntry[] = []
      for (let bytes = 0; next < end && bytes < WINDOW_BYTES; next++) {
        const entry = this.#decode(table.subarray(window.length * ENTRY_BYTES), next)
        if (entry === undefined && window.length === 0) throw new DamagedCopyError(this.log, next)
        if (entry === undefined) break
        const wanted = isWanted(entry)
        if (wanted !== true) end = next
        if (wanted !== false) window.push(entry)
        bytes += entry.blockBytes
      }
      if (window.length === 0) return
      const { start } = window[0]!
      const data = await readAt(file, start, window.at(-1)!.end - start)
      for (const entry of window) {
        const bytes = data.subarray(entry.start - start, entry.end - start)
        // [file-reads-are-checked]
        if (crc32(bytes) !== entry.blockCheck) throw new DamagedCopyError(this.log, entry.blockNumber)
        yield {
          ...entry,
          stored: bytes.subarray(0, -SIGNATURE_BYTES),
          signature: bytes.subarray(-SIGNATURE_BYTES),
        }
      }
      freeScratch(data)
    }
  }

  #encode(into: Buffer, proof: Omit<Proof, 'roots'>, start: number, root: BlockFileEntry['root']): void {
    const { blockNumber, stored, signature, publicKey } = proof
    into.writeUIntBE(start, AT.start, 6)
    into.writeUInt32BE(stored.byteLength - seamBytes(blockNumber), AT.bytes)
    into.writeUIntBE(root.size, AT.rootSize, 6)
    into.set(root.hash, AT.rootHash)
    into.set(publicKey, AT.publicKey) // In each entry, so that no single bad byte takes all proofs.
    into.writeUInt32BE(crc32(signature, crc32(stored)), AT.blockCheck)
    into.writeUInt32BE(this.#checkOf(into, blockNumber), AT.check)
  }

  /** Undefined if it is cut off, or its checksum is wrong. */
  #decode(bytes: Buffer, blockNumber: number): BlockFileEntry | undefined {
    if (bytes.byteLength < ENTRY_BYTES) return undefined
    if (bytes.readUInt32BE(AT.check) !== this.#checkOf(bytes, blockNumber)) return undefined
    const [start, blockBytes] = [bytes.readUIntBE(AT.start, 6), bytes.readUInt32BE(AT.bytes)]
    return {
      blockNumber,
      start: start - seamBytes(blockNumber),
      end: start + blockBytes + SIGNATURE_BYTES,
      blockBytes,
      root: { size: bytes.readUIntBE(AT.rootSize, 6), hash: bytes.subarray(AT.rootHash, AT.publicKey) },
      publicKey: bytes.subarray(AT.publicKey, AT.blockCheck),
      blockCheck: bytes.readUInt32BE(AT.blockCheck),
    }
  }

  #checkOf(entry: Buffer, blockNumber: number): number {
    return crc32(entry.subarray(0, AT.check), (Number.parseInt(this.log.slice(0, 8), 16) ^ blockNumber) >>> 0)
  }

  async #rename(stage: FileStage, tables = this.#tables): Promise<void> {
    const before = this.path
    this.#tables = tables
    this.#stage = stage
    await untilRoom(() => renameWhenFree(before, this.path))
  }

  /** The file is open only meanwhile, because there may be more block files than file descriptors. */
  async #reading<Result>(work: (file: FileHandle) => Promise<Result>): Promise<Result> {
    this.#readers ??= { file: this.#open('r'), count: 0 }
    const readers = this.#readers
    readers.count++
    try {
      return await work(await readers.file)
    } finally {
      if (--readers.count === 0) {
        this.#readers = undefined
        // Nothing was written, so the caller need not wait for another round of the event loop.
        readers.file.then((file) => file.close()).catch(() => {})
      }
    }
  }

  async #writing<Result>(work: (file: FileHandle) => Promise<Result>): Promise<Result> {
    const file = await this.#open('r+')
    return work(file).finally(() => file.close())
  }

  async #open(mode: 'r' | 'r+'): Promise<FileHandle> {
    try {
      return await untilRoom(() => openFile(this.path, mode))
    } catch (error) {
      throw ['ENOENT', 'EIO'].includes(codeOf(error)) ? new DamagedCopyError(this.log, 0, error) : error
    }
  }
}

async function writeExtent(file: FileHandle, { pieces, position }: Extent): Promise<void> {
  const bytes = pieces.reduce((sum, { byteLength }) => sum + byteLength, 0)
  const written =
    bytes < INLINE_WRITE_BYTES
      ? writevSync(file.fd, pieces, position)
      : (await file.writev(pieces, position)).bytesWritten
  for (const piece of pieces) assertNotFreed(piece) // After the write, to notice a free during the write too.
  if (written < bytes) await writeAll(file, Buffer.concat(pieces).subarray(written), position + written)
}

const syncLanes = new Turns<number>()
let syncs = 0

/** Takes at most two of the four threads that Node.js has for files, so that the sync of a call finds a free one. */
const besideCalls = (sync: () => Promise<void>): Promise<void> => syncLanes.take(syncs++ % 2, sync)
