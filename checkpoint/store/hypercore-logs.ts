// One corestore. All calls to it and to its hypercores are in this file. Callers make sure that of the calls for one log,
// only reads overlap.
//
// - [writer-key-never-stored] corestore stores the secret of any key pair that it gets, so it never gets ours: a log is
//   opened by key and manifest, and blocks are signed here.
// - [append-with-signature] Blocks are only added at the end of their log, in one write together with the signature of
//   the last one. So the tree is never longer than the blocks, which hypercore's applyProof would allow.
// - [no-hypercore-replication] No core here replicates: it downloads and uploads nothing, and never runs the code that
//   prints conflicts.
// - [log-has-no-holes] A log has every block below its length. A block that damage has taken still counts: only its
//   readers notice.
// - [salvage-keeps-length] A log keeps its length when it is copied from a damaged corestore. Unreadable blocks are
//   left out, because the others may be the only copy.

import { generateKeyPairSync } from 'node:crypto'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import Corestore from 'corestore'
import Hypercore, { type KeyPair } from 'hypercore'
import Bitfield from 'hypercore/lib/bitfield.js'
import { MerkleTree, type TreeNode } from 'hypercore/lib/merkle-tree.js'
import Verifier from 'hypercore/lib/verifier.js'
import type { LogKey } from '../mesh-types.ts'
import { assertNotFreed } from '../owned-bytes.ts'
import { isDamage, unlessDamage } from './directory.ts'
import { codeOf, DamagedCopyError, InvalidProofError } from './errors.ts'
import {
  blockOf,
  encodeProof,
  headAfter,
  headBefore,
  manifestOf,
  type Proof,
  type Signer,
  seamOf,
  signerOf,
  signNext,
  type TreeHead,
  treeOf,
  verifyProofs,
} from './hypercore-proof.ts'
import { markerIn } from './place.ts'
import { RepairGate } from './repair-gate.ts'
import { needsReopening } from './rocks-table.ts'
import { isNoRoom, pauseForRoom, untilRoom } from './room.ts'
import { SharedRun } from './shared-run.ts'

/** Blocks read at a time: enough to hide the waits for rocksdb's threads. */
const READ_WINDOW = 256
/** Before any block was read, only the mean size of the log's blocks is known. */
const FIRST_WINDOW = 32
/** Approximate limit of the memory for one window, estimated from the blocks read so far. */
const READ_WINDOW_BYTES = 4 * 1024 * 1024
/** Bytes given to hypercore at a time. It hashes them in one go, which blocks the event loop. */
const SETTLED_BYTES = 1024 * 1024

type Options = Readonly<Record<string, unknown>>

/** Logs with blocks that could not be read, each with the first of them; 0 if it was a part of the tree. */
export type Unreadable = ReadonlyMap<LogKey, number>

/** What an open log needs of its corestore. */
interface CorestoreParts {
  readonly gate: RepairGate
  readonly opened: Set<OpenLog>
}

export class HypercoreLogs {
  /** Every corestore operation goes through this gate. */
  readonly gate = new RepairGate()
  readonly #shared: CorestoreParts = { gate: this.gate, opened: new Set() }
  readonly #directory: string
  readonly #options: Options
  #store: Corestore
  #marker: number

  private constructor(store: Corestore, marker: number, directory: string, options: Options) {
    this.#marker = marker
    this.#store = store
    this.#directory = directory
    this.#options = options
  }

  /** Throws corestore's own errors, which the caller translates. */
  static async open(directory: string, options: Options): Promise<HypercoreLogs> {
    const marker = await markerBeforeOpen(directory, options)
    return new HypercoreLogs(await openCorestore(directory, options), marker, directory, options)
  }

  /** False if the directory is a copy, according to corestore's own record of its place. Opens no database. */
  static async isInPlace(directory: string): Promise<boolean> {
    try {
      await checkDeviceFile(directory)
      return true
    } catch (error) {
      if (codeOf(error) !== 'DEVICE_FILE') throw error
      return false
    }
  }

  async isEmpty(): Promise<boolean> {
    for await (const _ of this.#store.storage.createDiscoveryKeyStream()) return false
    return true
  }

  /** All key pairs in the store. There must be none [writer-key-never-stored]. */
  async storedKeyPairs(): Promise<unknown[]> {
    const pairs: unknown[] = []
    for await (const discoveryKey of this.#store.storage.createDiscoveryKeyStream()) {
      pairs.push((await this.#store.storage.getAuth(discoveryKey))?.keyPair ?? null)
    }
    return pairs
  }

  async currentWal(): Promise<number> {
    return (await this.#store.storage.rocks.currentWalFile()).number
  }

  /** The size of the open logs, which are all that are in use. */
  get openBytes(): number {
    return this.#shared.opened.values().reduce((sum, log) => sum + log.byteLength, 0)
  }

  /** The checksum of the file with which the corestore was opened [damage-is-no-copy]. */
  get marker(): number {
    return this.#marker
  }

  get walDirectory(): string {
    return this.#store.storage.rocks.path
  }

  /** Makes the log, to which this object can append from now on. */
  create({ key, keyPair }: NewLog): Promise<OpenLog> {
    return this.gate.pass(
      async () => new OpenLog(await this.#core(key, keyPair.publicKey), this.#shared, keyPair),
    )
  }

  /** Undefined if the log does not exist. */
  find(key: Buffer): Promise<OpenLog | undefined> {
    return this.gate.pass(async () => {
      const core = await this.#coreIfThere(key)
      return core && new OpenLog(core, this.#shared)
    })
  }

  /** Makes the log that this proof belongs to. Throws {@link InvalidProofError}. */
  async adopt(key: Buffer, proof: Proof): Promise<OpenLog> {
    // This check comes first, or a peer could fill the disk with logs that do not exist.
    verifyProofs(key, [proof])
    return this.gate.pass(
      async () => new OpenLog(await this.#core(key, Buffer.from(proof.publicKey)), this.#shared),
    )
  }

  /** Removes the log with all its data. */
  remove(log: OpenLog): Promise<void> {
    return this.gate.pass(() => this.#remove(log))
  }

  /** Returns the space of removed logs to the file system. */
  async compact(options: Options = {}): Promise<void> {
    await this.gate.pass(() => this.#store.storage.db.flush())
    if (await this.gate.pass(() => needsReopening(this.walDirectory))) await this.gate.reopenNow()
    // The gate would repeat it, and fill the disk again and again.
    const hasFitted = await this.gate.pass(() =>
      this.#store.storage.compact(options).then(
        () => true,
        (error: unknown) => (isNoRoom(error) ? false : Promise.reject(error)),
      ),
    )
    if (hasFitted) return
    await this.gate.reopenNow()
    throw new Error('the disk has no room for a compaction')
  }

  /** As after a crash of the process, which loses no finished write. Only for {@link gate}. */
  async reopen(): Promise<void> {
    await closeCorestore(this.#store)
    await pauseForRoom()
    this.#store = await untilRoom(() => openCorestore(this.#directory, this.#options))
    for (const log of this.#shared.opened) {
      const core = await this.#coreIfThere(log.core.key)
      if (core !== undefined && core.length < log.settledLength)
        throw new Error(`log ${nameOf(core)} has lost blocks while the disk was full`)
      log.core = core ?? (await this.#core(log.core.key, writerOf(log.core))) // It was half removed.
    }
  }

  /** Copies those of the logs that the damaged corestore can open [salvage-keeps-length]. */
  async copyFrom(damaged: HypercoreLogs, logs: Iterable<LogKey>): Promise<Unreadable> {
    const cores = []
    for (const log of logs)
      cores.push(await damaged.#coreIfThere(Buffer.from(log, 'hex')).catch(unlessDamage))
    return this.#copy(cores.filter((core) => core !== undefined))
  }

  /**
   * Copies the open logs and the named ones into a new corestore in `scratch`, and continues with that one when `swap`
   * has put it in the place of this one. Only for the repair of {@link gate}. Throws if a log cannot be opened.
   */
  async moveAll(logs: Iterable<LogKey>, scratch: string, swap: () => Promise<void>): Promise<Unreadable> {
    const cores = new Map(Array.from(this.#shared.opened, ({ core }) => [nameOf(core), core]))
    for (const log of logs) if (!cores.has(log)) cores.set(log, await this.#core(Buffer.from(log, 'hex')))
    const next = await HypercoreLogs.open(scratch, { ...this.#options, createIfMissing: true })
    const unreadable = await next.#copy(cores.values()).finally(() => next.close())
    await closeCorestore(this.#store)
    await swap()
    this.#marker = await markerBeforeOpen(this.#directory, this.#options)
    this.#store = await openCorestore(this.#directory, this.#options)
    for (const log of this.#shared.opened) log.core = await this.#core(log.core.key)
    return unreadable
  }

  async close(): Promise<void> {
    await this.gate.close()
    await closeCorestore(this.#store)
  }

  async #copy(sources: Iterable<Hypercore>): Promise<Unreadable> {
    const unreadable = new Map<LogKey, number>()
    for (const source of sources) {
      const target = await this.#core(source.key, writerOf(source))
      const blockNumber = await copyCore(source, target)
      if (blockNumber !== undefined) unreadable.set(nameOf(source), blockNumber)
      await forget(target)
    }
    return unreadable
  }

  async #remove(log: OpenLog): Promise<void> {
    const { storage } = log.core.core.state
    // deleteCore reads these two, and if both are damaged, it leaves a rejection unhandled, which ends the process.
    const reader = storage.read()
    const notes = Promise.all([reader.getAuth(), reader.getSessions()])
    reader.tryFlush()
    await notes
    const writer = storage.write()
    writer.deleteHead()
    writer.deleteBlockRange(0, -1)
    writer.deleteTreeNodeRange(0, -1)
    writer.deleteBitfieldPageRange(0, -1)
    // Delete the core's entry first. A crash in between then leaves orphaned bytes, never a log without its blocks.
    await this.#store.storage.deleteCore(storage.core)
    await writer.flush()
    this.#shared.opened.delete(log)
    await forget(log.core)
  }

  async #coreIfThere(key: Buffer): Promise<Hypercore | undefined> {
    // hasCore comes first, because corestore would keep a failed open in its cache for seconds.
    return (await this.#store.storage.hasCore(Hypercore.discoveryKey(key))) ? this.#core(key) : undefined
  }

  /** With the key of its writer, the core is made if necessary. */
  async #core(key: Buffer, publicKey?: Buffer): Promise<Hypercore> {
    const manifest = publicKey && manifestOf(publicKey)
    const core = this.#store.get({
      key,
      active: false,
      ...(manifest ? { manifest } : { createIfMissing: false }),
    }) // [writer-key-never-stored], [no-hypercore-replication]
    await core.ready()
    const hasRoots = core.length === 0 || core.core.state.roots.length > 0
    if (core.manifest === null || !hasRoots || core.contiguousLength !== core.length) {
      await core.close()
      const error = new Error(`log ${key.toString('hex')} lost blocks that it had`)
      throw Object.assign(error, { code: 'EIO' }) // as rocksdb reports damage
    }
    return core
  }
}

async function markerBeforeOpen(directory: string, { readOnly }: Options): Promise<number> {
  if (!readOnly) await HypercoreLogs.isInPlace(directory) // It writes the file of a new corestore.
  return markerIn(directory)
}

/** The device file is corestore's record of its place. Writes it if there is none, and throws DEVICE_FILE in a copy. */
async function checkDeviceFile(directory: string): Promise<void> {
  const { deviceFile } = Hypercore.defaultStorage(directory, {})
  try {
    await deviceFile?.ready()
  } finally {
    await deviceFile?.close().catch(() => {})
  }
}

async function openCorestore(directory: string, options: Options): Promise<Corestore> {
  if (!options['readOnly']) await checkDeviceFile(directory)
  // Without `allowBackup`, corestore opens its device file with node:fs, and rocksdb closes the descriptor in native code.
  // At the end of a worker thread, Node.js would close that number again, and with it a file of the app. The device
  // file's lock is not needed, because `lockDirectory` and rocksdb have their own.
  const storage = Hypercore.defaultStorage(directory, { ...options, allowBackup: true })
  const store = new Corestore(storage, { suspend: false })
  try {
    await store.ready()
    await removeOldReports(storage.rocks.path)
  } catch (error) {
    await storage.close().catch(() => {})
    throw error
  }
  return store
}

async function closeCorestore(store: Corestore): Promise<void> {
  await store.close().catch((error) => isNoRoom(error) || unlessDamage(error)) // It gives up at a core that could not be opened.
  await store.storage.close()
}

/** Otherwise corestore would return the old core, with its length, when the log is opened again. */
async function forget(core: Hypercore): Promise<void> {
  await core.close()
  await core.core.close()
}

const nameOf = (core: Hypercore): LogKey => core.key.toString('hex') as LogKey
const writerOf = (core: Hypercore): Buffer => core.manifest!.signers[0]!.publicKey

/** Copies the readable blocks and tree nodes [salvage-keeps-length]. Returns the first unreadable block. */
async function copyCore(source: Hypercore, target: Hypercore): Promise<number | undefined> {
  const { length, byteLength, roots, signature, storage } = source.core.state
  const tree = treeOf(roots, length)
  // A corestore that has lost older data can give a new log the key range, and so the end, of another one.
  if (signature === null || !Verifier.fromManifest(manifestOf(writerOf(source))).verify(tree, signature))
    return
  let unreadable: number | undefined
  const window = windowFor(byteLength / length, READ_WINDOW)
  for (let start = 0; start < length; start += window) {
    const count = Math.min(window, length - start)
    const reader = storage.read()
    const blocks = Promise.allSettled(Array.from({ length: count }, (_, i) => reader.getBlock(start + i)))
    const nodes = Promise.allSettled(
      Array.from({ length: 2 * count }, (_, i) => reader.getTreeNode(2 * start + i)),
    )
    reader.tryFlush()
    const writer = target.core.state.storage.write()
    for (const [i, read] of (await blocks).entries()) {
      const block = read.status === 'fulfilled' ? read.value : unlessDamage(read.reason)
      if (block) writer.putBlock(start + i, block)
      else unreadable ??= start + i
    }
    for (const read of await nodes) {
      if (read.status === 'rejected') unreadable = unlessDamage(read.reason) ?? 0
      else if (read.value !== null) writer.putTreeNode(read.value)
    }
    await writer.flush()
  }
  const writer = target.core.state.storage.write()
  for (const root of roots) writer.putTreeNode(root)
  for (let page = 0; page * Bitfield.BITS_PER_PAGE < length; page++)
    writer.putBitfieldPage(page, storedPage(page, length)) // [log-has-no-holes]
  writer.setHints({ contiguousLength: length })
  writer.setHead({ fork: 0, length, rootHash: tree.hash(), signature })
  await writer.flush()
  return unreadable
}

/**
 * A copy of `block` if that is a small part of a buffer, such as the pool of Node.js. A block waits a second for hypercore, which
 * is long enough to bring its whole buffer into V8's old generation. There, such buffers would double the major garbage collections.
 */
function unshared(block: Buffer): Buffer {
  if (2 * block.byteLength >= block.buffer.byteLength) return block
  const copy = Buffer.allocUnsafeSlow(block.byteLength)
  copy.set(block)
  return copy
}

export const isLogKey = (log: unknown): log is LogKey => typeof log === 'string' && /^[0-9a-f]{64}$/.test(log)

export interface NewLog {
  readonly key: Buffer
  readonly keyPair: KeyPair
}

/**
 * An open log. Callers see blocks without their seams (hypercore-proof.ts). New blocks are in this object at once, and
 * in hypercore after {@link settle}, for which every operation waits that reads them.
 */
export class OpenLog {
  /** Changes when the corestore is replaced. */
  core: Hypercore
  /** Only for a log that this store has created. */
  readonly signer: Signer | undefined
  readonly #shared: CorestoreParts
  readonly #publicKey: Buffer
  readonly #verifier: Verifier
  readonly #settling = new SharedRun(() => this.#settle())
  #head: TreeHead
  /** Blocks that hypercore does not have yet, in its format. */
  readonly #waiting: Buffer[] = []

  constructor(core: Hypercore, shared: CorestoreParts, keyPair?: KeyPair) {
    this.core = core
    this.#shared = shared
    shared.opened.add(this)
    this.#publicKey = writerOf(core)
    this.signer = keyPair && signerOf(keyPair)
    this.#verifier = Verifier.fromManifest(manifestOf(this.#publicKey))
    const { length, roots, signature } = core.core.state
    this.#head = { length, roots, signature }
  }

  get length(): number {
    return this.#head.length
  }

  /** Number of blocks that hypercore has. */
  get settledLength(): number {
    return this.length - this.#waiting.length
  }

  /** Size of the blocks that hypercore has. */
  get byteLength(): number {
    return this.core.core.state.byteLength
  }

  get writable(): boolean {
    return this.signer !== undefined
  }

  /** True if hypercore has all blocks. */
  get isSettled(): boolean {
    return this.#waiting.length === 0
  }

  /** Signs the next block and returns its proof. */
  append(block: Uint8Array): Buffer {
    if (this.signer === undefined) throw new Error('append to a log of another writer')
    const { head, proof, stored } = signNext(this.#head, this.signer, block)
    this.#head = head
    this.#waiting.push(unshared(stored))
    return proof
  }

  /**
   * Takes a run of proofs that begins at the current length. Throws {@link InvalidProofError} and takes nothing if one
   * is wrong.
   */
  ingest(run: readonly Proof[]): void {
    this.#head = headAfter(this.#head, { publicKey: this.#publicKey, verifier: this.#verifier }, run)
    for (const { stored } of run) this.#waiting.push(unshared(stored))
  }

  /** Writes a run of blocks that hypercore has anew, with their part of the tree. Throws {@link InvalidProofError}. */
  async overwrite(run: readonly Proof[]): Promise<void> {
    const before = headBefore(run[0]!)
    headAfter(before, { publicKey: this.#publicKey, verifier: this.#verifier }, run)
    const tree = treeOf(before.roots, before.length)
    for (const { stored } of run) tree.append(stored)
    await this.#shared.gate.pass(() => {
      const writer = this.core.core.state.storage.write()
      for (const { blockNumber, stored } of run) writer.putBlock(blockNumber, stored)
      for (const node of tree.nodes) writer.putTreeNode(node)
      return writer.flush()
    })
  }

  /** Resolves when hypercore has all blocks that were here before the call. */
  async settle(): Promise<void> {
    if (!this.isSettled) await this.#settling.request()
  }

  async #settle(): Promise<void> {
    for (let left = this.#waiting.length; left > 0;) {
      let count = 0
      for (let bytes = 0; count < left && bytes < SETTLED_BYTES; count++)
        bytes += this.#waiting[count]!.byteLength
      const run = this.#waiting.slice(0, count)
      for (const stored of run) assertNotFreed(stored) // A waiting block can be a view of its proof.
      const next = this.#waiting[count]
      const signature = next === undefined ? this.#head.signature : seamOf(this.length, next)
      if (signature === null) throw new Error('a log with blocks has no signature')
      const end = this.settledLength + count
      await this.#shared.gate.pass(async () => {
        // hypercore writes the blocks, and then their metadata. If only the latter failed, the blocks are there.
        if (this.core.length < end) await this.core.append(run, { signature: Buffer.from(signature) })
      })
      this.#waiting.splice(0, count)
      left -= count
    }
  }

  async hash(length: number): Promise<string> {
    return length === 0
      ? ''
      : treeOf(await this.#rootsAt(length), length)
          .hash()
          .toString('hex')
  }

  async read(from: number, to: number, maxBytes: number): Promise<Buffer[]> {
    const blocks: Buffer[] = []
    let bytes = 0
    for await (const [blockNumber, stored] of this.#stored(from, Math.min(to, this.length), maxBytes)) {
      const block = blockOf(blockNumber, stored)
      bytes += block.byteLength
      blocks.push(block)
      if (bytes >= maxBytes) break
    }
    return blocks
  }

  async prove(from: number, to: number, maxBytes: number): Promise<Buffer[]> {
    const end = Math.min(to, this.length)
    if (from >= end) return []
    const tree = treeOf(await this.#rootsAt(from), from)
    const publicKey = this.#publicKey
    const proofs: Buffer[] = []
    let bytes = 0
    let waiting: { blockNumber: number; roots: Proof['roots']; stored: Buffer } | undefined
    // The seam of the next block proves each block; the signature of the log proves the last one.
    for await (const [blockNumber, stored] of this.#stored(
      from,
      Math.min(end + 1, this.length),
      maxBytes,
      end - 1,
    )) {
      if (waiting !== undefined && !add(seamOf(blockNumber, stored))) return proofs
      if (proofs.length > 0 && bytes + stored.byteLength > maxBytes) return proofs
      waiting = { blockNumber, roots: [...tree.roots], stored }
      tree.append(stored)
    }
    if (end === this.length && this.#head.signature !== null) add(this.#head.signature)
    return proofs

    function add(signature: Buffer): boolean {
      if (waiting === undefined) return false
      const proof = encodeProof({ publicKey, signature, ...waiting })
      bytes += proof.byteLength
      if (proofs.length > 0 && bytes > maxBytes) return false
      proofs.push(proof)
      return true
    }
  }

  async close(): Promise<void> {
    await this.#shared.gate.pass(() => {
      this.#shared.opened.delete(this)
      return this.core.close()
    })
  }

  /** The roots of the tree of that many blocks. */
  async #rootsAt(length: number): Promise<readonly TreeNode[]> {
    if (length === this.length) return this.#head.roots
    return this.#shared.gate.pass(() =>
      MerkleTree.getRoots(this.core.core.state, length).catch((error: unknown) => {
        throw this.#unreadable(0, error)
      }),
    )
  }

  #unreadable(blockNumber: number, cause?: unknown): unknown {
    if (cause !== undefined && !isDamage(cause)) return cause
    return new DamagedCopyError(nameOf(this.core), blockNumber, cause)
  }

  /**
   * A block after `last` is read only for its seam. If it is damaged, `last` is reported, which has lost its proof.
   * Otherwise the replica would offer a length that no peer can ever fetch. It reads ahead only as far as `wantedBytes`.
   */
  async *#stored(
    from: number,
    to: number,
    wantedBytes: number,
    last = to - 1,
  ): AsyncGenerator<[number, Buffer]> {
    let leftBytes = wantedBytes
    let window = windowFor(this.byteLength / Math.max(1, this.settledLength), FIRST_WINDOW, leftBytes)
    for (let start = from; start < to;) {
      const end = Math.min(to, start + window)
      const reads = await this.#shared.gate.pass(() => {
        const reader = this.core.core.state.storage.read()
        const blocks = Array.from({ length: end - start }, (_, i) => reader.getBlock(start + i))
        reader.tryFlush()
        return Promise.allSettled(blocks)
      })
      let bytes = 0
      for (const [i, read] of reads.entries()) {
        if (read.status === 'rejected') throw this.#unreadable(Math.min(start + i, last), read.reason)
        const stored = read.value
        if (stored === null) throw this.#unreadable(Math.min(start + i, last))
        bytes += blockOf(start + i, stored).byteLength
        yield [start + i, stored]
      }
      leftBytes -= bytes
      window = windowFor(bytes / (end - start), Math.min(READ_WINDOW, 4 * window), leftBytes)
      start = end
    }
  }
}

const windowFor = (blockBytes: number, most: number, wantedBytes = READ_WINDOW_BYTES): number =>
  Math.max(1, Math.min(most, Math.round(Math.min(wantedBytes, READ_WINDOW_BYTES) / Math.max(1, blockBytes))))

/** The bitfield page of a log with that length. */
function storedPage(index: number, length: number): Buffer {
  const { BITS_PER_PAGE, BYTES_PER_PAGE } = Bitfield
  const stored = Math.min(Math.max(length - index * BITS_PER_PAGE, 0), BITS_PER_PAGE)
  const whole = Math.floor(stored / 8)
  const page = Buffer.alloc(BYTES_PER_PAGE).fill(0xff, 0, whole)
  if (whole < BYTES_PER_PAGE) page[whole] = 2 ** (stored % 8) - 1
  return page
}

/** rocksdb begins a new info log at every open, and would keep a thousand old ones. */
async function removeOldReports(directory: string): Promise<void> {
  for (const name of await readdir(directory))
    if (name.startsWith('LOG.old.')) await rm(join(directory, name), { force: true })
}

/** A log that no store has yet. */
export function newLog(): NewLog {
  const keyPair = newKeyPair()
  return { key: Hypercore.key(manifestOf(keyPair.publicKey)), keyPair }
}

function newKeyPair(): KeyPair {
  const { d, x } = generateKeyPairSync('ed25519').privateKey.export({ format: 'jwk' })
  const publicKey = Buffer.from(x ?? '', 'base64url')
  return { publicKey, secretKey: Buffer.concat([Buffer.from(d ?? '', 'base64url'), publicKey]) }
}
