// Keeps the logs that the mesh has retired for a day, so that the past can be read although the present is compacted.
// Nothing in the protocol depends on them. They are stored like the logs of an archive (checkpoint/archive/stored-log.ts):
//
//     logs/<key>/…            the blocks, compressed, and the inventory of names
//     logs/<key>/descriptor   what is needed to read them. It is written last, and removed first
//
// - [retain-before-drop] The store drops a retired log only when it is retained, or will never be. The core repeats the drop
//   after a crash, so the work begins again. And whoever looks first into the store and then here misses no log.
// - [retain-only-committed] A journal is retained up to its committed end at most. Blocks beyond it have changes that never
//   took effect, under numbers that other records have got since. A peer knows that end only in memory until it retires the
//   journal. So if all replicas crash just as a journal is retired, none retains it, and an archive that is behind gets a gap.
// - [archive-needs-bodies] The bodies of rewrites are left out (checkpoint/records/omitted.ts), unless the mesh has an archive.
//   Its archiver reads a retained journal whenever it is behind, and would get a gap for each.
// - [retention-never-harms] No failure here reaches the peer: a log that cannot be retained is dropped all the same.

import type { ByteRange, ObjectStore } from '../../checkpoint/archive/object-store.ts'
import { hashOf, isOwnName, PartStore } from '../../checkpoint/archive/parts.ts'
import {
  emptyLog,
  LOG_ENTRY,
  type LogEntry,
  LogUpload,
  pathOf,
  StoredLog,
} from '../../checkpoint/archive/stored-log.ts'
import { free } from '../../checkpoint/owned-bytes.ts'
import { decode, encode } from '../../checkpoint/records/codec.ts'
import { withoutRewrites } from '../../checkpoint/records/omitted.ts'
import { count, object, oneOf, text, tryRead } from '../../checkpoint/shapes.ts'
import { DamagedCopyError, reasonOf } from '../../checkpoint/store/errors.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import type { LogKey } from '../../mesh/ids.ts'
import type { LogClass, LogHardState } from '../../mesh/log-types.ts'
import { RETAINED_MS } from '../../mesh/registry/erasure.ts'
import type { Clock } from '../ports/ports.ts'
import { Signal } from '../ports/timing.ts'
import type { Background } from '../scheduling/background.ts'

/** One step reads about this much, which takes a few milliseconds. */
const STEP_BYTES = 512 * 1024
const STEP_BLOCKS = 256
/** A step through a rewrite only reads. It takes several turns of a busy event loop, in which a host writes about this much. */
const REWRITE_STEP_BYTES = 16 * 1024 * 1024
/** The hosts of a usual mesh end their journals at about the same time. With more logs in the queue, the work does not rest. */
const USUAL_QUEUE = 4
/** A directory and four files, each rounded up to a block of the file system. */
const OVERHEAD_BYTES = 16 * 1024
const CHECKSUM_BYTES = 16
/** A descriptor takes about 400 bytes. */
const DESCRIPTOR_RANGE: ByteRange = [0, 4096]

export interface RetainedLog extends LogEntry {
  /** A data directory may be used for another mesh, whose journals have the same ordinals and names. */
  readonly meshId: LogKey
  readonly class: LogClass
  /** A journal's ordinal; a registry log's term. */
  readonly ordinal: number
  /** In wall-clock milliseconds. */
  readonly retiredAt: number
}
export const retainedLog = object<RetainedLog>({
  ...LOG_ENTRY,
  meshId: text(),
  class: oneOf('registry', 'journal'),
  ordinal: count,
  retiredAt: count,
})

export interface RetentionOptions {
  readonly objects: ObjectStore
  /** What all retained logs may take together. It is asked often, because a disk can grow. */
  readonly mostBytes: () => number
}

export interface RetainingPeer {
  readonly store: Pick<LogStore, 'length' | 'read'>
  readonly clock: Clock
  readonly background: Background
  /** A clock that jumps ahead for a moment must not let all logs expire [follow-settled-time]. */
  readonly settledWall: () => number
  /** The mesh's time, which follows a step at once. */
  readonly wall: () => number
  readonly meshId: () => LogKey | undefined
  /** The peer can host, and its disk is not short. */
  readonly mayRetain: () => boolean
  /** Any peer of the mesh has the option `archive`, even one that is away. */
  readonly hasArchive: () => boolean
  readonly warn: (text: string) => void
}

const descriptorOf = (key: LogKey): string => `${pathOf(key)}descriptor`
const sizeOf = ({ bytes }: LogEntry): number => bytes + OVERHEAD_BYTES
const keyIn = (name: string): LogKey => name.split('/')[1] as LogKey

export class RetainedLogs {
  readonly #options: RetentionOptions
  readonly #peer: RetainingPeer
  readonly #parts: PartStore
  readonly #hurry: Signal
  /** The oldest first. */
  readonly #logs = new Map<LogKey, RetainedLog>()
  #bytes = 0
  #loading: Promise<void> | undefined
  /** Logs are retained one at a time, and no purge runs meanwhile. */
  #turn: Promise<unknown> = Promise.resolve()
  #queued = 0
  /** The number of readers that wait for the queue. */
  #awaited = 0
  /** Removals wait for no turn, because the disk may be filling up. */
  #removing: Promise<unknown> = Promise.resolve()
  #isFailing = false
  #stopped = false

  constructor(options: RetentionOptions, peer: RetainingPeer) {
    this.#options = options
    this.#peer = peer
    this.#parts = new PartStore(options.objects, '', undefined)
    this.#hurry = new Signal(peer.clock)
  }

  /** What the logs take on the disk, and when the oldest was retired. Undefined if there is none. */
  get status(): { readonly bytes: number; readonly since: number } | undefined {
    return this.#oldest && { bytes: this.#bytes, since: this.#oldest.retiredAt }
  }

  get #oldest(): RetainedLog | undefined {
    return this.#logs.values().next().value
  }

  /** The oldest first. */
  async list(): Promise<readonly RetainedLog[]> {
    await this.#load()
    return [...this.#logs.values()].filter(({ meshId }) => meshId === this.#peer.meshId())
  }

  /** Its methods reject with BadObject if it is damaged, or has expired meanwhile. */
  open(log: RetainedLog): StoredLog {
    return new StoredLog(this.#parts, log)
  }

  /** Bytes of an object, for another host. Undefined unless it is one of a retained log. */
  async bytesOf(name: string, range: ByteRange): Promise<Uint8Array | undefined> {
    const isOwn = isOwnName(name) && this.#logs.has(keyIn(name))
    return isOwn ? this.#options.objects.get(name, range) : undefined
  }

  /** Resolves when the store may drop that retired log [retain-before-drop]. Never rejects [retention-never-harms]. */
  async retain(log: LogHardState): Promise<void> {
    if (++this.#queued > USUAL_QUEUE) this.#hurry.raise()
    await this.#inTurn(async () => {
      try {
        await this.#retain(log)
      } catch (error) {
        this.#failed(error)
      }
      if (!this.#logs.has(log.key)) await this.#parts.removeAll(pathOf(log.key))
    }).catch(() => {}) // The next start or purge finds the remains.
    this.#queued--
  }

  async #retain({ key, class: logClass, ordinal, end = 0 }: LogHardState): Promise<void> {
    const { store, background, settledWall, wall, mayRetain } = this.#peer
    const { objects, mostBytes } = this.#options
    const goesOn = (): boolean => !this.#stopped && mostBytes() > 0 && mayRetain()
    const meshId = this.#peer.meshId()
    if (this.#logs.has(key) || meshId === undefined || ordinal < 0 || !goesOn()) return
    const held = await store.length(key)
    const length = logClass === 'journal' ? Math.min(held, end) : held // [retain-only-committed]
    const upload = new LogUpload(this.#parts, emptyLog(key), logClass === 'journal')
    const omitsRewrites = logClass === 'journal' && !this.#peer.hasArchive() // [archive-needs-bodies]
    let stepBytes = STEP_BYTES
    while (upload.length < length) {
      const to = Math.min(length, upload.length + STEP_BLOCKS)
      const read = await this.#soundBlocks(key, upload.length, to, stepBytes)
      if (read.length === 0) break
      const blocks = omitsRewrites ? read.map(withoutRewrites) : read
      const omitted = read.filter((block, n) => block !== blocks[n])
      for (const block of omitted) free(block)
      stepBytes = omitted.length > 0 ? REWRITE_STEP_BYTES : STEP_BYTES
      const bytes = blocks.reduce((sum, block) => sum + block.length, 0)
      // Rewrites cost only a read. With a rest after each of their blocks, a computation would fill the disk meanwhile.
      const isUrgent = this.#queued > USUAL_QUEUE || this.#awaited > 0 || omitted.length > 0
      const turn = isUrgent ? undefined : background.spend('compaction', 0, bytes)
      if (turn) await this.#hurry.unless(turn)
      if (!goesOn()) return
      await upload.add(blocks)
    }
    if (upload.length === 0) return
    const log = {
      ...(await upload.finish()),
      meshId,
      class: logClass,
      ordinal,
      // While a step forward has yet to settle, `settledWall` is behind, and the log would expire as soon as it catches up.
      retiredAt: Math.floor(Math.max(settledWall(), wall())),
    }
    if (!goesOn() || sizeOf(log) > mostBytes()) return
    const descriptor = encode(log)
    await objects.put(descriptorOf(key), Buffer.concat([hashOf(descriptor), descriptor]))
    this.#add(log)
    this.#isFailing = false
    await this.free(this.#bytes - mostBytes())
  }

  /** The work does not rest until `wait` has settled. */
  hurryDuring<Result>(wait: Promise<Result>): Promise<Result> {
    this.#awaited++
    this.#hurry.raise()
    return wait.finally(() => this.#awaited--)
  }

  /** Ends before a damaged block. */
  #soundBlocks(key: LogKey, from: number, to: number, bytes: number): Promise<readonly Uint8Array[]> {
    return this.#peer.store.read(key, from, to, bytes).catch((error: unknown) => {
      if (!(error instanceof DamagedCopyError)) throw error
      return error.blockNumber > from && error.blockNumber < to
        ? this.#soundBlocks(key, from, error.blockNumber, bytes)
        : []
    })
  }

  /** Removes the logs that are too old, too many, or of another mesh. Call it often, once this peer has compared its clock with the others. */
  expire(): void {
    void this.#load()
    const before = this.#peer.settledWall() - RETAINED_MS
    const mostBytes = this.#options.mostBytes()
    const isDue = ({ meshId, retiredAt }: RetainedLog): boolean =>
      meshId !== this.#peer.meshId() || retiredAt <= before || this.#bytes > mostBytes
    // Look beyond the logs from a clock that was ahead for a moment, which would hold up all later ones.
    for (const log of this.#logs.values())
      if (isDue(log)) this.#remove(log)
      else if (log.retiredAt <= before + RETAINED_MS) break
  }

  /** Removes the oldest logs, until that many bytes are free or none is left. Never rejects. */
  async free(bytes: number): Promise<void> {
    await this.#load()
    const mostBytes = this.#bytes - bytes
    this.#removeOldest(() => this.#bytes > mostBytes)
    await this.#removing
  }

  /** Resolves when no file has anything of those logs. Rejects if that is not certain. */
  purge(isErased: (log: RetainedLog) => boolean): Promise<void> {
    return this.#inTurn(async () => {
      for (const log of this.#logs.values()) if (isErased(log)) this.#remove(log)
      await this.#removing
      await this.#removeRemains()
    })
  }

  /** Resolves when nothing is written any more, which takes one step at most. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#hurry.raise()
    await this.#turn
    await this.#removing
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(async () => {
      await this.#load()
      if (this.#stopped) throw new Error('this peer has stopped')
      await work()
    })
    this.#turn = done.catch(() => {})
    return done
  }

  #load(): Promise<void> {
    this.#loading ??= this.#readDescriptors().catch((error: unknown) => this.#failed(error))
    return this.#loading
  }

  async #readDescriptors(): Promise<void> {
    const { objects } = this.#options
    const found: RetainedLog[] = []
    for await (const names of this.#parts.names('logs/'))
      for (const name of names) {
        if (name !== descriptorOf(keyIn(name)) || this.#stopped) continue
        const stored = await objects.get(name, DESCRIPTOR_RANGE).catch(() => undefined)
        const log = stored && descriptorIn(stored)
        if (log?.key === keyIn(name)) found.push(log)
      }
    for (const log of found.sort((a, b) => a.retiredAt - b.retiredAt)) this.#add(log)
    if (!this.#stopped) await this.#removeRemains()
  }

  /** Of uploads and removals that were interrupted, and of logs with a damaged descriptor. */
  async #removeRemains(): Promise<void> {
    for await (const names of this.#parts.names('logs/')) {
      const remains = names.filter((name) => !this.#logs.has(keyIn(name)))
      if (remains.length > 0) await this.#options.objects.remove(remains)
    }
  }

  #add(log: RetainedLog): void {
    this.#logs.set(log.key, log)
    this.#bytes += sizeOf(log)
  }

  #removeOldest(isDue: (log: RetainedLog) => boolean): void {
    for (let log = this.#oldest; log !== undefined && isDue(log); log = this.#oldest) this.#remove(log)
  }

  #remove(log: RetainedLog): void {
    this.#logs.delete(log.key)
    this.#bytes -= sizeOf(log)
    this.#removing = this.#removing
      .then(async () => {
        if (this.#stopped) return
        await this.#options.objects.remove([descriptorOf(log.key)])
        await this.#parts.removeAll(pathOf(log.key))
      })
      .catch((error: unknown) => this.#failed(error))
  }

  /** Warns once, until a log is retained again. */
  #failed(error: unknown): void {
    if (this.#isFailing || this.#stopped || !this.#peer.mayRetain()) return
    this.#isFailing = true
    this.#peer.warn(
      `this peer cannot keep retired logs in ${this.#options.objects.address}, so histories may end early: ${reasonOf(error)}. Nothing else depends on that folder: repair it, or delete it`,
    )
  }
}

function descriptorIn(stored: Uint8Array): RetainedLog | undefined {
  const content = stored.subarray(CHECKSUM_BYTES)
  if (Buffer.compare(hashOf(content), stored.subarray(0, CHECKSUM_BYTES)) !== 0) return undefined
  return tryRead(() => retainedLog(decode(content)), content)
}
