// Writes the journals of this boot, with one batcher per journal class, and confirms for reads that they are not sealed.
//
// - [watermark-is-final] After a boot has named a watermark, no block up to that stamp becomes acknowledged. Otherwise a cut
//   would have the effect of a record at another host, and lack the record.

import { free } from '../../../../checkpoint/owned-bytes.ts'
import { Batcher, type BlockLog, type RecordSource } from '../../../../checkpoint/records/batcher.ts'
import { type ChainFragment, fragmentsOf } from '../../../../checkpoint/records/fragments.ts'
import {
  type Base,
  type EncodedRecord,
  isFreed,
  type RecordPart,
} from '../../../../checkpoint/records/records.ts'
import type { TransferProgress } from '../../../../checkpoint/records/transfers.ts'
import type { ActorKey, BootId, LogKey } from '../../../../mesh/ids.ts'
import { invariant, must } from '../../../../mesh/invariant.ts'
import type { JournalClass } from '../../../../mesh/log-types.ts'
import { journalBytesFor } from '../../../../mesh/logs/journal-size.ts'
import { classKey, sameClass } from '../../../../mesh/registry/class.ts'
import { isBeforeErasure, isDoomed } from '../../../../mesh/registry/erasure.ts'
import { blockAppended } from '../../../api/channels.ts'
import { Fenced, type MeshHandle, type OpenJournal, registryOf } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Backoff, NO_LIMIT_MS, sleep, within } from '../../../ports/timing.ts'
import { erasesHistory, isAppOutbox } from '../../type/reserved.ts'
import { lastBlockOf } from '../inventory/cold-segment-inventory.ts'
import { isExpired } from '../read/passive.ts'
import type { RecordCache } from '../read/record-cache.ts'

/** If more bytes of one class are on their way to the replicas, actors stop executing calls. */
const MAX_BACKLOG_BYTES = 64 * 1024 * 1024

/** A journal with less than this share of its full size is not worth a roll. */
const NEARLY_EMPTY = 1 / 4

/** A block that is unacknowledged for this long has lost its majority. Its journal then no longer holds back the watermark. */
const STALLED_MS = 5000

/** A part takes this long at 100 kbit/s. Without an acknowledgement for longer, calls get no more time for a transfer. */
export const STALLED_TRANSFER_MS = 10_000

/** How long `confirmLately` is content with a confirmation. After half of that time, it begins the next. */
const LATELY_MS = 1000

/** How often `#writeOnce` checks whether a rolled journal is closed. Closing takes a tick and a command. */
const CLOSE_LOOK_MS = 50

export interface JournalWriterInit {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly records: RecordCache
  readonly partBytes: number
  /** An append failed, so this boot's actors cannot continue. */
  readonly failed: (cause: unknown) => void
}

/** Every block of the boot up to `stamp` is acknowledged, and within these lengths unless its journal has ended. */
export interface Watermark {
  readonly boot: BootId
  readonly stamp: number
  readonly lengths: readonly (readonly [journal: LogKey, length: number])[]
  /** The journals for which `stamp` does not hold, because they have no quorum. */
  readonly stalled: readonly LogKey[]
}

type BlockListener = (journal: LogKey, parts: readonly RecordPart[]) => (blockNumber: number) => void

type WrittenBlocks = Pick<ChainFragment, 'journal' | 'blocks'>

/** The journal functions that the actors of one class share. */
export interface JournalSide {
  /** Too many bytes wait for the replicas. */
  readonly congested: () => boolean
  /** Resolves when a quorum has confirmed, after this call, that this boot's journal is not sealed. */
  readonly confirm: () => Promise<void>
  /** Like `confirm`, but undefined if a round that began within the last second has succeeded. */
  readonly confirmLately: () => Promise<void> | undefined
  /** Tells the batcher that `source` has records to write. */
  readonly mark: (source: RecordSource) => void
  /**
   * Writes the record that `make` returns when a block is formed. Resolves with its place, or with undefined if `make` returns
   * none, or the journal was closed without the record.
   */
  readonly writeOnce: (make: () => EncodedRecord | undefined) => Promise<WrittenBlocks | undefined>
  /** The `base` of a delta that continues the chain. Undefined if a fragment is lost, is to be erased, or has another class. */
  readonly baseOf: (actor: ActorKey, last: ChainFragment) => Base | undefined
}

/** An open journal, as its batcher appends to it. */
interface AppendableJournal extends BlockLog {
  acknowledged: number
  bytes: number
  /** The stamps of the blocks that are formed and not yet acknowledged, oldest first. */
  readonly stamps: number[]
}

export class JournalWriter {
  /** Defined while this host reports a deletion. Resolves when the report is applied, or this boot is over. */
  deletionReport: Promise<void> | undefined
  readonly #init: JournalWriterInit
  readonly #batchers: Batcher[] = []
  readonly #sides = new Map<string, JournalSide>()
  readonly #confirming = new Map<string, Promise<void>>()
  readonly #rollWaiters = new Set<() => void>()
  readonly #written = new Map<LogKey, AppendableJournal>()
  readonly #listeners: BlockListener[] = []
  #stopped = false

  constructor(init: JournalWriterInit) {
    this.#init = init
  }

  /** How far this boot's open journals are written. */
  watermark(): Watermark {
    const { registry, stamps, boot } = this.#init.mesh
    // Blocks that a closed journal left out are never acknowledged there, because they are written again into the next one.
    const open = [...this.#written.values()].filter(
      ({ key }) => registry?.journals.get(key)?.status.kind === 'open',
    )
    const waiting = open.flatMap(({ key, stamps: [oldest] }) => (oldest === undefined ? [] : { key, oldest }))
    const stalled = waiting.flatMap(({ key, oldest }) => (oldest < stamps.read() - STALLED_MS ? key : []))
    const underWay = waiting.flatMap(({ key, oldest }) => (stalled.includes(key) ? [] : oldest - 1))
    return {
      boot,
      stamp: Math.min(stamps.pass(), ...underWay), // [watermark-is-final]
      lengths: open.map(({ key, acknowledged }) => [key, acknowledged]),
      stalled,
    }
  }

  /** Begins to open the first journal of a class, which takes a round trip, before there is a record for it. */
  prepare(wanted: JournalClass): void {
    if (this.#sides.has(classKey(wanted))) return
    this.side(wanted)
    this.current(wanted).catch(() => {}) // It rejects only if this boot is over.
  }

  side(wanted: JournalClass): JournalSide {
    const key = classKey(wanted)
    let side = this.#sides.get(key)
    if (side === undefined) {
      const batcher = new Batcher({
        journal: async () => this.#writtenOf(await this.current(wanted)),
        failed: this.#init.failed,
        clock: this.#init.clock,
        partBytes: this.#init.partBytes,
        stamp: () => this.#init.mesh.stamps.read(),
      })
      this.#batchers.push(batcher)
      side = {
        congested: () => batcher.backlogBytes > MAX_BACKLOG_BYTES,
        confirm: () => this.confirm(wanted),
        confirmLately: this.#confirmerOf(wanted),
        mark: (source) => batcher.mark(source),
        writeOnce: (make) => this.#writeOnce(batcher, make),
        baseOf: (actor, last) => this.#baseOf(wanted, actor, last),
      }
      this.#sides.set(key, side)
    }
    return side
  }

  /** The large records that are on their way to the replicas. */
  get transfers(): readonly TransferProgress[] {
    return this.#batchers.flatMap(({ transfers }) => transfers)
  }

  /** Whether a large record of the actor is on its way or waits for another one, while the replicas go on acknowledging parts. */
  isTransferring(actor: ActorKey, log: RecordSource | undefined): boolean {
    const now = this.#init.clock.now()
    return this.#batchers.some((batcher) => {
      const isHeld = log !== undefined && batcher.isHeld(log)
      return batcher.transfers.some(
        (each) => (isHeld || each.actor === actor) && now - each.progressedAt < STALLED_TRANSFER_MS,
      )
    })
  }

  /** The acknowledged length of a journal that this boot has open; undefined for any other journal. */
  acknowledged(journal: LogKey): number | undefined {
    if (this.#stopped) return undefined
    const { boot, registry } = this.#init.mesh
    const entry = registry?.journals.get(journal)
    const isOwn = entry?.boot === boot && entry.status.kind === 'open'
    return this.#written.get(journal)?.acknowledged ?? (isOwn ? 0 : undefined)
  }

  /** `listener` hears of each block as it is formed, and the function that it returns of the acknowledgement. Neither may throw. */
  onBlock(listener: BlockListener): void {
    this.#listeners.push(listener)
  }

  /** Ends the open journals beyond that size, because only a journal that has ended can be compacted. */
  rollLargerThan(leastBytes: number): void {
    for (const { key, bytes, rolled } of this.#written.values())
      if (bytes > leastBytes && !rolled) this.#init.mesh.roll(key)
  }

  isRolled(journal: LogKey): boolean {
    return this.#written.get(journal)?.rolled === true
  }

  /** Undefined if the journal is retired. */
  readonly ordinalOf = (journal: LogKey): number | undefined =>
    this.#init.mesh.registry?.journals.get(journal)?.ordinal

  /** Whether an accepted loss has taken some of the fragment's blocks. */
  readonly isLost = (fragment: ChainFragment): boolean => {
    const status = registryOf(this.#init.mesh).journals.get(fragment.journal)?.status
    return status === undefined || (status.kind !== 'open' && status.length <= lastBlockOf(fragment))
  }

  #baseOf(wanted: JournalClass, actor: ActorKey, last: ChainFragment): Base | undefined {
    const isToBeErased = erasesHistory(actor) ? isBeforeErasure : isDoomed
    const registry = registryOf(this.#init.mesh)
    for (const fragment of fragmentsOf(last)) {
      if (this.isLost(fragment)) return undefined
      // A change is only as durable as its base. And restated deltas would carry overwritten values past an erasure.
      const journal = must(registry.journals.get(fragment.journal), 'a journal that is not lost')
      if (!sameClass(journal.class, wanted) || isToBeErased(registry, journal)) return undefined
    }
    return [must(this.ordinalOf(last.journal), 'a journal that is not lost'), last.epoch, last.sequence]
  }

  /** Whether the boot's earlier journals of this class have their final length. Only then are they segments of its shards. */
  olderAreClosed(present: LogKey): boolean {
    const { journals } = registryOf(this.#init.mesh)
    const own = journals.get(present)
    return journals
      .recent()
      .every(
        ({ boot, status, ordinal, class: of }) =>
          boot !== own?.boot || status.kind !== 'open' || ordinal >= own.ordinal || !sameClass(of, own.class),
      )
  }

  /** Always returns the same object for a journal, because the batcher compares them. */
  #writtenOf(journal: OpenJournal): AppendableJournal {
    const known = this.#written.get(journal.key)
    if (known !== undefined) return known
    const { journals } = this.#init.mesh.registry ?? {}
    for (const key of this.#written.keys())
      if (journals?.get(key)?.status.kind !== 'open') this.#written.delete(key)
    const written: AppendableJournal = {
      key: journal.key,
      get rolled() {
        return journal.rolled
      },
      append: (...block) => this.#append(journal, written, ...block),
      followsOpenJournal: () => !this.olderAreClosed(journal.key),
      hasRoomFor: (bytes) => this.#hasRoom(written, bytes),
      roll: () => this.#init.mesh.roll(journal.key),
      stamps: [],
      acknowledged: 0,
      bytes: 0,
    }
    this.#written.set(journal.key, written)
    return written
  }

  /** A record that is larger than a full journal takes one that is nearly empty. */
  #hasRoom({ bytes: used }: AppendableJournal, bytes: number): boolean {
    const { mesh } = this.#init
    const full = journalBytesFor(registryOf(mesh).journals.coldBytes, mesh.settings)
    return used + bytes <= full || used < NEARLY_EMPTY * full
  }

  async #append(
    journal: OpenJournal,
    written: AppendableJournal,
    block: Uint8Array,
    largeBytes: number,
    parts: readonly RecordPart[],
    stamp: number,
  ): Promise<number> {
    const { clock, mesh } = this.#init
    invariant(!this.#stopped, 'a boot that is over appends nothing')
    this.#reportDeletions(parts)
    written.stamps.push(stamp)
    written.bytes += block.length
    const waiting = this.#listeners.map((listener) => listener(journal.key, parts))
    const since = blockAppended.hasSubscribers ? clock.now() : undefined
    const blockNumber = await journal.append(block, largeBytes)
    if (since !== undefined)
      blockAppended.publish({ peer: mesh.self, bytes: block.length, durationMs: clock.now() - since })
    free(block) // The store keeps no view of a block, and the replicas get proofs.
    written.stamps.shift()
    written.acknowledged = Math.max(written.acknowledged, blockNumber + 1)
    this.#init.records.written(journal.key, blockNumber, parts)
    for (const acknowledged of waiting) acknowledged(blockNumber)
    return blockNumber
  }

  /**
   * Tells the registry that this host has written something which needs an erasure [deletion-is-reported]. One report from any
   * host is enough until the next erasure, which also covers the journals of hosts that have not yet heard of it.
   */
  #reportDeletions(parts: readonly RecordPart[]): void {
    const { mesh, clock } = this.#init
    if (this.deletionReport !== undefined || mesh.registry?.erasure.neededAt !== undefined) return
    if (!parts.some((part) => needsErasure(part, clock))) return
    const over = (): void => {
      this.deletionReport = undefined
    }
    this.deletionReport = mesh.command({ kind: 'erasable', at: 0 }, NO_LIMIT_MS).then(over, over)
  }

  /** Resolves with the current journal. Retries, and rejects only if this boot may not write any more. */
  async current(wanted: JournalClass): Promise<OpenJournal> {
    const backoff = new Backoff(20, 1000)
    for (;;) {
      if (this.#stopped) throw new Fenced(this.#init.mesh.boot)
      try {
        const journal = await this.#init.mesh.journal(wanted)
        if (!journal.rolled) return journal
      } catch (error) {
        if (error instanceof Fenced) throw error
      }
      await sleep(this.#init.clock, backoff.next())
    }
  }

  /**
   * Resolves when a majority of the replicas has said, in a round that started after this call, that this boot's journal
   * is not sealed. Simultaneous calls share a round.
   */
  confirm(wanted: JournalClass): Promise<void> {
    const key = classKey(wanted)
    let round = this.#confirming.get(key)
    if (round === undefined) {
      round = Promise.resolve().then(() => {
        this.#confirming.delete(key)
        return this.#confirmNow(wanted)
      })
      this.#confirming.set(key, round)
    }
    return round
  }

  #confirmerOf(wanted: JournalClass): JournalSide['confirmLately'] {
    let confirmedAt = Number.NEGATIVE_INFINITY
    let round: Promise<void> | undefined
    return () => {
      const now = this.#init.clock.now()
      if (round === undefined && now - confirmedAt >= LATELY_MS / 2) {
        round = this.confirm(wanted).then(() => {
          confirmedAt = now
          round = undefined
        })
        round.catch(() => {}) // It rejects only if this boot is over.
      }
      return now - confirmedAt < LATELY_MS ? undefined : round
    }
  }

  /** A journal was rolled. Confirmations start again with the next journal, because a recovery does not seal closed journals. */
  rolled(): void {
    for (const batcher of this.#batchers) batcher.rolled()
    for (const wake of [...this.#rollWaiters]) wake()
  }

  stop(): void {
    this.#stopped = true
    for (const batcher of this.#batchers) batcher.stop()
    for (const wake of [...this.#rollWaiters]) wake()
  }

  async #confirmNow(wanted: JournalClass): Promise<void> {
    for (;;) {
      const journal = await this.current(wanted)
      if (await this.#unlessRolled(journal, journal.confirm())) return
    }
  }

  async #writeOnce(
    batcher: Batcher,
    make: () => EncodedRecord | undefined,
  ): Promise<WrittenBlocks | undefined> {
    const { mesh, clock } = this.#init
    const { promise, resolve } = Promise.withResolvers<WrittenBlocks | undefined>()
    let into: LogKey | undefined
    batcher.mark({
      take: (journal) => {
        const record = into === undefined ? make() : undefined // The batcher asks again after a cut-off.
        into = journal
        if (record === undefined) resolve(undefined)
        return record ? [record] : []
      },
      acknowledged: (_sequence, journal, blockNumber, _bytes, earlierBlocks = []) =>
        resolve({ journal, blocks: [...earlierBlocks, blockNumber] }),
      cutOff: () => {},
    })
    for (;;) {
      const status = into && (registryOf(mesh).journals.get(into)?.status.kind ?? 'closed')
      const placed = await within(clock, promise, CLOSE_LOOK_MS, null)
      if (this.#stopped) throw new Fenced(mesh.boot)
      if (placed !== null) return placed
      if (status === 'closed') return undefined // [close-at-acked-length]
    }
  }

  /** Awaits a confirmation. False if the journal was rolled, because its answer then proves nothing, or never comes. */
  async #unlessRolled(journal: OpenJournal, said: Promise<void>): Promise<boolean> {
    let wake: () => void = () => {}
    const rolled = new Promise<void>((resolve) => {
      wake = resolve
      this.#rollWaiters.add(resolve)
    })
    try {
      await Promise.race([said, rolled])
    } finally {
      this.#rollWaiters.delete(wake)
    }
    if (this.#stopped) throw new Fenced(this.#init.mesh.boot)
    return !journal.rolled
  }
}

/** The copy of a tombstone counts too, as long as a later erasure has to remove its answers or its name. */
function needsErasure({ actor, tags }: RecordPart, clock: Clock): boolean {
  if (tags?.absence === 'stopped') return !isExpired(tags, clock.wall())
  if (isAppOutbox(actor)) return false // A delivered send needs an erasure only when its target is deleted, which asks for one.
  return isFreed(tags) || (erasesHistory(actor) && tags?.changedAt === undefined) // [copies-are-no-changes]
}
