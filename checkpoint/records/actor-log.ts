// One actor's state and its records: what has changed, what is written, and what is acknowledged.
//
// - [atomic-log-step] State, version, call table, keys, task queue and sequence change together, in one synchronous step.
//   So a snapshot always has the state after exactly the calls in its table.
// - [memory-equals-replay] The state in memory equals the result of a replay: patches are applied as decoded from their
//   own bytes. Otherwise the next host has another state.
// - [snapshot-or-base-first] The first record in a journal or an epoch is a snapshot, or a delta that names its base
//   (links.ts). Otherwise nobody finds what a change refers to. A small state is always written whole: that costs little,
//   and leaves the older journal without a use.
// - [record-says-when-due] A record says when its actor has to wake, if only alarms are pending. So the actor can leave
//   memory, or change its owner, without another record. After any other record, the next owner starts it at once.
// - [deferred-gets-written] A change can be deferred: it is written with the next one that is not, or when `whenDurable`
//   asks for it. So no caller waits for a record that is never written.
// - [consistent-sliced-snapshot] A snapshot that is made in slices is still consistent: changes that come meanwhile
//   follow it as deltas. Otherwise they are lost, or applied twice.
// - [hand-over-is-last] A hand-over record is the last record, from which the next owner continues. A later request for a
//   snapshot only waits for the hand-over record, because the next owner reuses higher sequence numbers. A hand-over
//   record that is written again completes only with its last write, for the same reason.
// - [prepared-state-stays] A patch fits only the state that it was made on. So while a transaction is prepared, only the
//   record that resolves it changes the state, or ends the actor.
// - [rewrite-after-roll] No caller waits for a rolled journal, whose replicas may be gone. If records there are not
//   acknowledged yet, they are written into the next one at once. The first acknowledgement counts.

import { invariant, type Stoppable } from '../../mesh/invariant.ts'
import type { CallerId, LogKey, Tally } from '../mesh-types.ts'
import type { RecordSource } from './batcher.ts'
import type { CallTable, CallTableData, SettledCall } from './call-table.ts'
import { Chain } from './chain.ts'
import { encode, NO_PATCH } from './codec.ts'
import type { ActorEpoch } from './journal-inventory.ts'
import { KeyTable, type SettledKey } from './key-table.ts'
import { encodeLarge, type LargeSnapshot } from './large-snapshot.ts'
import { ChainEnd, type Link, linksOf } from './links.ts'
import {
  type Absence,
  type Base,
  type EncodedRecord,
  encodeDelta,
  encodeSnapshot,
  type FoldedChange,
  type Place,
  type RecordHead,
  type RecordKind,
  type Restated,
  type SnapshotBody,
  type Tags,
  upkeepNote,
  wakeTimeOf,
} from './records.ts'
import type { MakeRef } from './reference.ts'
import type { Stored, StoredState } from './replay.ts'
import { inSlices } from './slices.ts'
import { StateCopies, type StateCopy } from './state-copies.ts'
import { TaskQueue, type TaskQueueChange } from './task-queue.ts'

/** The number of changes that a snapshot lists. After a backlog it may contain many more. */
const MAX_FOLDED = 100
/** A few states of this size fill a block. */
const LARGE_COPY_BYTES = 16 * 1024

/** Waking a small actor reads at most this many blocks. With more, it writes a snapshot before it sleeps. */
const MOST_BLOCKS = 9

/** The place of an acknowledged record. */
export interface Position {
  readonly journal: LogKey
  readonly blockNumber: number
}

interface Pending {
  readonly sequence: number
  /** Undefined for a snapshot that carries no change. */
  readonly change?: Change
  readonly tags?: Tags | undefined
  readonly kind: RecordKind
  /** Set if a delta without a change will do instead of the snapshot or hand-over record. */
  readonly asDelta?: { readonly unrecorded: CallTableData | undefined }
}

interface Change {
  readonly patches: Uint8Array
  /** Undefined without a caller: the actor ran an alarm, or its task queue changed. */
  readonly call: SettledCall | undefined
  readonly taskQueue: readonly TaskQueueChange[]
  /** The method that made the change; empty if there was no call. */
  readonly method: string
  readonly key: SettledKey | undefined
  readonly fields?: readonly string[]
}

/** How snapshots of large states are made. */
export interface Slicing {
  /** States of about this size and more are encoded in slices… */
  readonly largeBytes: number
  /** …of about this many bytes each. */
  readonly sliceBytes: number
  /** Lets other work run between two slices. */
  readonly pause: () => Promise<void>
}

/** A snapshot's metadata, captured with its state [atomic-log-step], [consistent-sliced-snapshot]. */
interface Snapshot {
  readonly head: RecordHead
  /** The number of changes of {@link ActorLog.unrecorded} that it contains; -1 if it lacks that table. */
  readonly unrecorded: number
  readonly folded: readonly FoldedChange[]
  readonly tags: Tags | undefined
}

/** A large snapshot. Without parts it is not finished yet. */
interface Making {
  readonly snapshot: Snapshot
  parts: readonly Uint8Array[] | undefined
}

interface First {
  readonly copy: StateCopy
  readonly tables: Omit<SnapshotBody, 'state'>
  readonly tags: Tags | undefined
}

interface Waiter {
  readonly sequence: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** What a log begins with: the result of a replay, or the first state of a new actor. */
export interface LogContents extends Pick<Tags, 'absence' | 'endedAt' | 'changedAt'> {
  readonly state: object
  /** Version of the class that the state belongs to. Default 0. */
  readonly version?: number
  /** See {@link StoredState.fields}. Default: none. */
  readonly fields?: readonly string[]
  readonly calls: CallTable
  /** Answers of calls that changed nothing, if the snapshot has them. */
  readonly unrecorded?: CallTable
  readonly keys?: KeyTable | undefined
  /** The encoded arguments of the constructor, if there are any. */
  readonly init?: Uint8Array | undefined
  /** That of the record from which it was restored. */
  readonly wakeAt?: number | undefined
  /** Default: an empty one. */
  readonly taskQueue?: TaskQueue
  /** Sequence of the record from which the state was restored; 0 for a new actor, whose state is not written yet. */
  readonly sequence: number
  /** The records that were restored, and their weight. With them, the next record may be a delta. */
  readonly written?: Link
  readonly chain?: Chain
  /** About the size of the encoded state, if it is known. */
  readonly bytes?: number
}

export interface ActorLogOptions {
  readonly life: ActorEpoch
  /** What to halt if an invariant is broken, or a record cannot be made. */
  readonly owner?: Stoppable
  /** A snapshot up to this size is small [snapshot-or-base-first]. Default: all are. */
  readonly smallBytes?: number | undefined
  /** How a delta names the end of that chain. Undefined if nothing may build on it. */
  readonly baseOf?: (last: Link) => Base | undefined
  /** Default: every snapshot is made at once. */
  readonly slicing?: Slicing | undefined
  /** Whether a caller is refused for ever, so that its results need not be kept. */
  readonly isGone: (caller: CallerId) => boolean
  /** Makes references in changes usable. Without it, a change must not contain any. */
  readonly makeRef?: MakeRef
  /** Called when the next record creates or deletes the actor. Returns that record's tally. */
  readonly count?: (change: 'created' | 'deleted', log: ActorLog) => Tally | undefined
  /** The next owner starts the actor even if nothing is due, unless it was passivated. */
  readonly staysAwake?: boolean
  readonly onChange?: OnChange | undefined
  /** Called before a record changes the state or the existence. The function that it returns is called after that. */
  readonly observe?: (log: ActorLog) => (() => void) | undefined
  /** The ordinal of a journal. Without it, no record says where the last change was. */
  readonly ordinalOf?: (journal: LogKey) => number | undefined
  /** Asks for {@link ActorLog.take} soon. */
  readonly mark: (source: RecordSource) => void
}

/** Called with each change before it is written. `method` is empty if only the task queue changes. */
export type OnChange = (
  actor: ActorEpoch['actor'],
  change: Change,
  onceDurable: (then: () => void) => void,
) => void

const NO_CHANGE: Change = { patches: NO_PATCH, call: undefined, taskQueue: [], method: '', key: undefined }
const NOTHING = new Uint8Array()

const isDeletion = ([kind]: TaskQueueChange): boolean => kind === 'deleted'

export class ActorLog implements RecordSource {
  readonly calls: CallTable
  readonly taskQueue: TaskQueue
  /** Answers of calls that changed nothing. They are no part of the state, and are written only at passivation. */
  unrecorded: CallTable | undefined
  /** Undefined until it is needed: most actors never get a call with a key. */
  keys: KeyTable | undefined
  /** Set when the actor is passivated, and cleared when it wakes or changes [record-says-when-due]. */
  wakeAt: number | undefined
  /** The memory of what others cache for as long as this log lives. It counts in the actor's weight. */
  cachedBytes = 0
  #endedAt: number | undefined
  #absence: Absence | undefined
  #existenceChanged = 0
  /** The place of the last record that has changed the state or the existence. Until it is acknowledged, its sequence. */
  #changedAt: Place | number
  /** Every record carries this tally until record `sequence` is acknowledged. */
  #tally: { readonly tally: Tally | undefined; readonly sequence: number } | undefined
  /** The `wakeAt` of the newest record that was taken. */
  #wakeAtWritten: number | undefined
  readonly #options: ActorLogOptions
  readonly #copies: StateCopies
  #version: number
  #fields: readonly string[]
  #init: Uint8Array | undefined
  #sequence: number
  #changed: number
  #revision = 0
  #durable: number
  #pending: Pending[] = []
  /** Size of the pending changes. */
  #pendingBytes = 0
  /** The batcher has been asked to write the records up to this one [deferred-gets-written]. */
  #asked: number
  /** The last record that was taken for a journal, until it is acknowledged. */
  #unacknowledged: number | undefined
  #waiters: Waiter[] = []
  #failure: { readonly error: unknown } | undefined
  /** The journal in which the next delta needs no base. */
  #journal: LogKey | undefined
  #chain: Chain
  #end: ChainEnd
  /** Changes have ended the chain before this one within two journals, and not by making the state larger. */
  #wasShortLived = false
  #position: Position | undefined
  #isHandedOver = false
  /** The number of changes of {@link unrecorded} that are written. Only the last record of a passivated actor has them. */
  #unrecordedWritten = 0
  /** About the size of the state. Grows with each change, until a snapshot measures it. */
  #stateBytes: number
  #making: Making | undefined
  /** Record 1, whose state is held until it is taken. */
  #first: First | undefined

  constructor(contents: LogContents, options: ActorLogOptions) {
    const { sequence, written } = contents
    this.#options = options
    this.calls = contents.calls
    this.taskQueue = contents.taskQueue ?? new TaskQueue()
    this.unrecorded = contents.unrecorded
    this.keys = contents.keys
    this.#init = contents.init
    this.#absence = contents.absence
    this.#endedAt = contents.endedAt
    this.#changedAt = contents.changedAt ?? 0
    this.wakeAt = this.#wakeAtWritten = contents.wakeAt
    this.#copies = new StateCopies(contents.state)
    this.#version = contents.version ?? 0
    this.#fields = contents.fields ?? []
    this.#sequence = this.#durable = this.#asked = sequence
    this.#changed = Math.max(sequence, 1)
    this.#stateBytes = contents.bytes ?? 0
    this.#unrecordedWritten = this.unrecorded?.changes ?? 0
    this.#chain = contents.chain ?? new Chain(0)
    this.#end = new ChainEnd(written)
    if (written?.epoch === options.life.epoch && options.baseOf?.(written)) this.#journal = written.journal
  }

  /** The next change alters it in place. To read it for longer, hold {@link copy}. */
  get state(): object {
    return this.copy.state
  }
  get copy(): StateCopy {
    return this.#copies.newest
  }
  get incarnation(): number {
    return this.#options.life.incarnation
  }
  /** Undefined while the actor exists. */
  get absence(): Absence | undefined {
    return this.#absence
  }
  /** See {@link Tags.endedAt}. */
  get endedAt(): number | undefined {
    return this.#endedAt
  }
  /** See {@link Tags.changedAt}. Undefined while that record is not acknowledged. */
  get changedAt(): Place | undefined {
    return typeof this.#changedAt === 'number' ? undefined : this.#changedAt
  }
  get isHalted(): boolean {
    return this.taskQueue.health.haltedBy !== ''
  }
  /** The last record that has changed {@link absence} since the log was loaded; else 0. */
  get existenceChanged(): number {
    return this.#existenceChanged
  }
  /** Between {@link create} and its record. */
  get isBeingCreated(): boolean {
    return this.#existenceChanged > this.#sequence
  }
  get version(): number {
    return this.#version
  }
  get fields(): readonly string[] {
    return this.#fields
  }
  get init(): Uint8Array | undefined {
    return this.#init
  }
  get sequence(): number {
    return this.#sequence
  }
  /** The last record that made or changed something. Any later ones only repeat it, or forget a decision. */
  get changed(): number {
    return this.#changed
  }
  /** Counts the changes of the state since it was loaded. */
  get revision(): number {
    return this.#revision
  }
  /** About the size of the encoded state. */
  get bytes(): number {
    return this.#stateBytes
  }
  get isLargeCopy(): boolean {
    return (
      this.#stateBytes >= LARGE_COPY_BYTES &&
      this.#pending.every(({ change, asDelta }) => !change && !asDelta)
    )
  }

  /** The last acknowledged sequence. */
  get durable(): number {
    return this.#durable
  }
  /** Undefined until a record was acknowledged since the log was loaded. */
  get position(): Position | undefined {
    return this.#position
  }

  /** The acknowledged records on which this log builds. Once all are acknowledged, they rebuild it. */
  get written(): Link | undefined {
    return this.#end.last
  }
  /** See {@link ChainEnd.isSettled}. */
  get isSettled(): boolean {
    return this.#end.isSettled
  }
  /** [snapshot-or-base-first] */
  get #isSmall(): boolean {
    return this.#chain.snapshotBytes <= (this.#options.smallBytes ?? Number.POSITIVE_INFINITY)
  }
  /** If it goes on like this, the next journal gets a snapshot anyway. */
  get rewritesSoon(): boolean {
    return this.#isSmall || (this.#isRecent && (this.#wasShortLived || this.#chain.isHalfSpent))
  }
  get #isRecent(): boolean {
    return this.written?.before?.before === undefined
  }
  /** A snapshot would cost less than it saves the next load. */
  get isScattered(): boolean {
    return this.#isSmall && (this.written?.blocks.length ?? 0) > MOST_BLOCKS
  }

  /** Whether the newest record is acknowledged, and says when the actor has to wake [record-says-when-due]. */
  get saysWhenDue(): boolean {
    return (
      this.#durable === this.#sequence && this.#wakeAtWritten !== undefined && this.#failure === undefined
    )
  }

  /**
   * The same, and the records have all answers. They may lack low-water marks that only reads have raised: then they still
   * have the answers below them.
   */
  get isSaved(): boolean {
    const hasAnswers = (this.unrecorded?.changes ?? 0) === this.#unrecordedWritten
    return this.saysWhenDue && this.wakeAt === this.#wakeAtWritten && hasAnswers
  }

  /** A provisional actor exists from its next record on, which has to follow at once. */
  create(): void {
    invariant(this.#absence === 'provisional', 'an incarnation is created once', this.#options.owner)
    this.#endedAt = undefined
    this.#setAbsence(undefined)
  }

  /** To discard a provisional actor leaves its name as it was, kept or free. Only `deleteActor` can ask for the other. */
  #ending(absence: Absence | undefined, keepsName: boolean | undefined): Absence {
    const changesName = keepsName !== undefined && keepsName !== (this.#endedAt !== undefined)
    if (absence === 'provisional' && !changesName) return 'discarding'
    return keepsName ? 'stopping' : 'deleting'
  }

  #setAbsence(absence: Absence | undefined): void {
    const isCounted = absence === undefined || this.#absence === undefined
    this.#absence = absence
    this.#existenceChanged = this.#sequence + 1
    if (!isCounted) return
    this.#changedAt = this.#sequence + 1
    const tally = this.#options.count?.(absence === undefined ? 'created' : 'deleted', this)
    this.#tally = { tally, sequence: this.#sequence + 1 }
  }

  /** Applies a call's change [atomic-log-step], [memory-equals-replay]. `deferred`: see [deferred-gets-written]. */
  commit(
    patches: Uint8Array | undefined,
    call: SettledCall | undefined,
    taskQueue: readonly TaskQueueChange[] = [],
    deferred = false,
    method = '',
    key?: SettledKey,
  ): void {
    const change = { patches: patches ?? NO_PATCH, call, taskQueue, method, key }
    const { prepared } = this.taskQueue
    const isChange = patches !== undefined || this.isBeingCreated || taskQueue.some(isDeletion)
    if (prepared !== undefined && taskQueue.every(([kind]) => kind !== 'resolved'))
      invariant(!isChange, '[prepared-state-stays]', this.#options.owner)
    const observed = isChange ? this.#options.observe?.(this) : undefined
    this.wakeAt = undefined // [record-says-when-due]
    this.#copies.apply(
      change.patches,
      this.#options.makeRef,
      this.#stateBytes,
      this.#isSmall ? undefined : this.#chain,
    )
    this.#stateBytes += change.patches.length
    if (patches !== undefined) this.#revision++
    if (patches !== undefined && this.#absence === undefined) this.#changedAt = this.#sequence + 1
    this.#options.onChange?.(this.#options.life.actor, change, (resolve) =>
      this.#waiters.push({ sequence: this.#sequence + 1, resolve, reject: () => {} }),
    )
    const before = this.#absence
    for (const each of taskQueue) this.taskQueue.apply(each)
    for (const [kind, detail] of taskQueue)
      if (kind === 'deleted') this.#setAbsence(this.#ending(before, detail))
      // Indexes learn from the feed which rows are held, and when they are free again [prepared-keys-hold-index].
      else if (kind === 'prepared' ? detail.moves : kind === 'resolved' && prepared?.moves)
        this.#changedAt = this.#sequence + 1
      else if (kind === 'decided')
        invariant(
          detail === this.#sequence + 1,
          'a decision has the number of its record',
          this.#options.owner,
        )
    this.#push({ sequence: this.#sequence + 1, change, kind: 'delta', tags: this.#tags() }, deferred)
    if (taskQueue[0]?.[0] !== 'delivered') this.#changed = this.#sequence
    if (call !== undefined) this.calls.settle(call, this.#sequence)
    if (key !== undefined) {
      this.keys ??= new KeyTable()
      this.keys.settle(key, this.#sequence)
    }
    observed?.()
  }

  /**
   * Replaces the state by its migrated form, in a record of its own. That contains everything, unless `patches` lead to the
   * new state within its version, and with the same arguments.
   */
  migrate({ state, version, fields, init }: Stored, patches?: Uint8Array): void {
    invariant(this.taskQueue.prepared === undefined, '[prepared-state-stays]', this.#options.owner)
    const sequence = this.#sequence + 1
    this.#fields = fields
    this.wakeAt = undefined
    if (this.#absence === undefined) this.#changedAt = sequence
    this.#version = version
    this.#init = init
    this.#revision++
    if (patches === undefined || this.#isSmall) {
      this.#copies.replace(state)
      this.#push({ sequence, kind: 'snapshot' })
    } else {
      this.#copies.apply(patches, this.#options.makeRef, this.#stateBytes) // [memory-equals-replay]
      this.#stateBytes += patches.length
      const change = { ...NO_CHANGE, patches, method: upkeepNote('snapshot'), fields }
      this.#push({ sequence, change, kind: 'delta', tags: this.#tags() })
    }
    this.#changed = this.#sequence
  }

  /** Changes the task queue without a call. Resolves when that is durable, like {@link whenDurable}. */
  commitTaskQueue(changes: readonly TaskQueueChange[]): Promise<void> {
    this.commit(undefined, undefined, changes)
    return this.whenDurable(this.#sequence)
  }

  /** Writes everything into the current journal. Resolves when that is durable, like {@link whenDurable}. */
  writeSnapshot(): Promise<void> {
    if (!this.#isHandedOver) this.#push({ sequence: this.#sequence + 1, kind: 'snapshot' }) // [hand-over-is-last]
    return this.whenDurable(this.#sequence)
  }

  /** Writes what a sleeping actor needs: {@link wakeAt} and {@link unrecorded}. Resolves like {@link whenDurable}. */
  save(): Promise<void> {
    if (!this.#isHandedOver) this.#pushUpkeep('snapshot')
    return this.whenDurable(this.#sequence)
  }

  /**
   * Resolves when no recovery needs the links that have to go [copy-before-drop]. One at a time. `read` gets the deltas
   * between two links; if it fails, the state is written instead. `check` throws if nothing may be written any more.
   */
  async vacate(
    goes: (link: Link) => boolean,
    read: (last: Link, kept: Link) => Promise<readonly Restated[]>,
    check: () => void,
  ): Promise<void> {
    await this.whenDurable(this.#sequence) // Later records begin links only in the current journal.
    check()
    const end = this.#end
    const oldest = linksOf(end.last).find(goes)
    if (oldest === undefined && this.#sequence > 0) return this.whenDurable(this.#sequence)
    const kept = oldest?.before
    if (kept === undefined || this.#isSmall || this.#options.baseOf?.(kept) === undefined)
      return this.writeSnapshot()
    const restate = (): void => {
      check()
      if (end !== this.#end) return // A snapshot has come first.
      this.#pushUpkeep('snapshot')
      this.#journal = undefined
    }
    await end
      .cutBack(kept, (last) => read(last, kept), restate)
      .catch(() => {
        check()
        return this.writeSnapshot()
      })
    await this.whenDurable(this.#sequence)
  }

  /** Adds a record without a change. */
  #pushUpkeep(kind: 'snapshot' | 'handOver'): void {
    const sequence = this.#sequence + 1
    if (this.#isSmall) return this.#push({ sequence, kind })
    const answers = this.wakeAt === undefined ? undefined : this.unrecorded
    answers?.forget(this.#options.isGone)
    const unrecorded = answers?.changes === this.#unrecordedWritten ? undefined : answers?.toData()
    this.#push({ sequence, kind, tags: this.#tags(), asDelta: { unrecorded } })
    this.#unrecordedWritten = answers?.changes ?? this.#unrecordedWritten
  }

  /** Writes the last record of this epoch. Resolves with its position once no rewrite is in flight [hand-over-is-last]. */
  async handOver(): Promise<Position> {
    this.#pushUpkeep('handOver')
    while (this.#durable < this.#sequence) await this.whenDurable(this.#sequence)
    return this.#position!
  }

  /**
   * [rewrite-after-roll]. Pending changes and an unfinished snapshot do that anyway, because they go into the next
   * journal [snapshot-or-base-first].
   */
  rolled(journal: LogKey): void {
    if (this.#journal !== journal || this.#unacknowledged === undefined) return
    if (this.#failure !== undefined || this.#making !== undefined) return
    if (this.#pending.length > 0) this.#ask()
    else this.#pushUpkeep(this.#isHandedOver ? 'handOver' : 'snapshot')
  }

  /**
   * Resolves when all records up to `sequence` are acknowledged, or replaced by an acknowledged snapshot
   * [deferred-gets-written].
   */
  whenDurable(sequence: number): Promise<void> {
    return new Promise((resolve, reject) => this.onceDurable(sequence, resolve, reject))
  }

  /** {@link whenDurable} with callbacks, which may be called synchronously. */
  onceDurable(sequence: number, resolve: () => void, reject: (error: unknown) => void): void {
    if (this.#failure !== undefined) return reject(this.#failure.error)
    if (sequence <= this.#durable) return resolve()
    if (sequence > this.#asked) this.#ask()
    this.#waiters.push({ sequence, resolve, reject })
  }

  /** Writes and acknowledges nothing more. Every waiter gets `error`. */
  fail(error: unknown): void {
    if (this.#failure !== undefined) return
    this.#failure = { error }
    this.#pending = []
    this.#pendingBytes = 0
    this.#making = undefined
    const waiters = this.#waiters
    this.#waiters = []
    for (const waiter of waiters) waiter.reject(error)
  }

  take(journal: LogKey): readonly EncodedRecord[] {
    try {
      return this.#take(journal)
    } catch (error) {
      this.#cannotEncode(error)
      return []
    }
  }

  /** Ends only this log. In the batcher, the error would end the journal, with all actors of the peer. */
  #cannotEncode(cause: unknown): void {
    const error = new Error(`a record of ${this.#options.life.actor} could not be made: ${cause}`, { cause })
    this.#options.owner?.fail(error)
    this.fail(error)
  }

  #take(journal: LogKey): readonly EncodedRecord[] {
    if (this.#failure !== undefined) return []
    const making = this.#making
    if (making !== undefined)
      return making.parts === undefined ? [] : this.#takeMade(making.snapshot, making.parts, journal)
    const pending = this.#pending
    const last = pending.at(-1)
    if (last === undefined) return []
    this.#taken(last.sequence)
    const first = this.#first
    this.#first = undefined
    const deltas = this.#journal === journal ? this.#deltas(pending) : this.#newLink(pending, journal) // [snapshot-or-base-first]
    const records = deltas ?? (first && this.#fromFirst(first, pending, journal))
    first?.copy.letGo()
    this.#copies.prune()
    if (records !== undefined) return records
    const kind = pending.some((item) => item.kind === 'handOver') ? 'handOver' : 'snapshot'
    return this.#takeSnapshot({ ...this.#options.life, sequence: last.sequence, kind }, pending, journal)
  }

  /** The changes as deltas that build on another journal or epoch. Undefined if it has to be a snapshot. */
  #newLink(pending: readonly Pending[], journal: LogKey): readonly EncodedRecord[] | undefined {
    const { last } = this.#end
    if (last === undefined || this.#isSmall || this.#chain.isTooScatteredWith(linksOf(last).length + 1))
      return undefined
    const base = this.#options.baseOf?.(last)
    if (base === undefined) return undefined
    const { life, owner } = this.#options
    invariant(last.journal !== journal || last.epoch !== life.epoch, '[base-is-in-last-link]', owner)
    const records = this.#deltas(pending, base)
    if (records === undefined) return undefined
    this.#journal = journal
    this.#end.begin(pending[0]!.sequence)
    return records
  }

  /**
   * The initial state as a snapshot, then the pending changes as deltas, so that the history is complete. Undefined if no
   * change is pending, or a single snapshot is cheaper.
   */
  #fromFirst(
    { copy: { state }, tables, tags }: First,
    pending: readonly Pending[],
    journal: LogKey,
  ): readonly EncodedRecord[] | undefined {
    const { life, slicing } = this.#options
    if (pending.length === 1 || this.#stateBytes >= (slicing?.largeBytes ?? Number.POSITIVE_INFINITY))
      return undefined
    const head: RecordHead = { ...life, sequence: 1, kind: 'snapshot' }
    const body = encodeSnapshot({ state: encode(state), ...tables })
    const snapshot: Snapshot = { head, unrecorded: this.unrecorded ? -1 : 0, folded: [], tags }
    this.#wrote(snapshot, body.length, journal)
    const deltas = this.#deltas(pending.slice(1))
    return deltas && [recordOf(snapshot, body), ...deltas]
  }

  /** Marks all pending changes as in flight. */
  #taken(sequence: number): void {
    this.#pending = []
    this.#pendingBytes = 0
    this.#asked = sequence
    this.#unacknowledged = sequence
  }

  /**
   * Makes a snapshot of the current state [atomic-log-step]. If the state is large, it only begins, and the snapshot is
   * taken when it is ready.
   */
  #takeSnapshot(head: RecordHead, pending: readonly Pending[], journal: LogKey): readonly EncodedRecord[] {
    this.calls.forget(this.#options.isGone)
    const { slicing } = this.#options
    const isAsleep = this.wakeAt !== undefined
    if (isAsleep) this.unrecorded?.forget(this.#options.isGone)
    const unrecorded =
      isAsleep && this.unrecorded !== undefined && this.unrecorded.size > 0
        ? this.unrecorded.toData()
        : undefined
    const snapshot: Snapshot = {
      head,
      unrecorded: this.unrecorded && !isAsleep ? -1 : (this.unrecorded?.changes ?? 0),
      folded: foldedOf(pending),
      tags: this.#tags(),
    }
    const tables = this.#tables(unrecorded)
    if (slicing !== undefined && Math.max(this.#stateBytes, this.keys?.bytes ?? 0) >= slicing.largeBytes) {
      const copy = this.copy.hold() // [consistent-sliced-snapshot]
      void this.#make(snapshot, { state: copy.state, ...tables }, slicing)
        .catch((error: unknown) => this.#cannotEncode(error))
        .finally(() => copy.letGo())
      return []
    }
    const body = encodeSnapshot({ state: encode(this.state), ...tables })
    this.#wrote(snapshot, body.length, journal)
    return [recordOf(snapshot, body)]
  }

  async #make(snapshot: Snapshot, whole: LargeSnapshot, slicing: Slicing): Promise<void> {
    const making: Making = { snapshot, parts: undefined }
    this.#making = making
    const isWanted = (): boolean => this.#making === making
    const parts = await inSlices(encodeLarge(whole, slicing.sliceBytes), slicing.pause, isWanted)
    if (parts === undefined || !isWanted()) return
    making.parts = parts
    this.#options.mark(this)
  }

  /**
   * The finished snapshot, and the changes that came while it was made [consistent-sliced-snapshot], unless they need
   * another snapshot.
   */
  #takeMade(snapshot: Snapshot, parts: readonly Uint8Array[], journal: LogKey): readonly EncodedRecord[] {
    this.#making = undefined
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    this.#wrote(snapshot, bytes, journal)
    const made = { ...recordOf(snapshot, NOTHING), parts }
    const last = this.#pending.at(-1)
    if (last === undefined) return [made]
    const deltas = this.#deltas(this.#pending)
    if (deltas === undefined) {
      this.#ask()
      return [made]
    }
    this.#taken(last.sequence)
    return [made, ...deltas]
  }

  /** What a snapshot has besides the state. */
  #tables(unrecorded: CallTableData | undefined): First['tables'] {
    return {
      calls: this.calls.toData(),
      taskQueue: this.taskQueue.toData(),
      unrecorded,
      version: this.#version,
      fields: this.#fields,
      keys: this.keys?.toData(),
      init: this.init,
    }
  }

  #tags(): Tags | undefined {
    const { absence, endedAt, taskQueue, isHalted, changedAt } = this
    const isBusy = this.#options.staysAwake || absence !== undefined || isHalted || !taskQueue.hasOnlyAlarms
    const wakeAt = this.wakeAt ?? (isBusy ? undefined : wakeTimeOf(taskQueue.dueAt)) // [record-says-when-due]
    const tally = this.#tally && this.#durable < this.#tally.sequence ? this.#tally.tally : undefined
    if ((wakeAt ?? tally ?? absence ?? changedAt) === undefined && !isHalted) return undefined
    const hasWaitingWork = wakeAt !== undefined && taskQueue.sections.dueAt !== undefined
    return {
      wakeAt,
      tally,
      absence,
      endedAt,
      ...(hasWaitingWork && { hasWaitingWork }),
      ...(isHalted && { isHalted }),
      ...(changedAt && { changedAt }),
    }
  }

  #wrote({ head, unrecorded, tags }: Snapshot, bytes: number, journal: LogKey): void {
    this.#wakeAtWritten = tags?.wakeAt
    this.#journal = journal
    this.#wasShortLived =
      this.#isRecent && this.#changed >= head.sequence && bytes < 1.5 * this.#chain.snapshotBytes
    this.#end = new ChainEnd()
    this.#end.begin(head.sequence)
    this.#unrecordedWritten = unrecorded
    this.#stateBytes = bytes
    this.#chain = new Chain(bytes)
  }

  acknowledged(sequence: number, journal: LogKey, blockNumber: number, blockBytes = 0, blocks = 1): void {
    if (this.#failure !== undefined || sequence <= this.#durable) return
    invariant(sequence <= this.#sequence, 'only records that were made are acknowledged', this.#options.owner)
    this.#chain.addBlock(blockBytes)
    this.#end.acknowledged(journal, this.#options.life.epoch, sequence, blockNumber + 1 - blocks, blockNumber)
    this.#durable = sequence
    this.#position = { journal, blockNumber }
    if (typeof this.#changedAt === 'number' && this.#changedAt <= sequence) {
      const ordinal = this.#options.ordinalOf?.(journal)
      if (ordinal !== undefined) this.#changedAt = [ordinal, blockNumber]
    }
    if (this.#unacknowledged !== undefined && this.#unacknowledged <= sequence)
      this.#unacknowledged = undefined
    if (this.#waiters.length === 0) return
    const waiters = this.#waiters
    this.#waiters = waiters.filter((waiter) => waiter.sequence > sequence)
    for (const waiter of waiters) if (waiter.sequence <= sequence) waiter.resolve()
  }

  cutOff(): void {
    if (this.#failure !== undefined) return
    // If a hand-over record was cut off, its replacement is a hand-over record, too.
    const kind = this.#isHandedOver ? 'handOver' : 'snapshot'
    this.#journal = undefined
    if (!this.#isSmall && this.#making === undefined && this.written !== undefined) {
      if (this.#pending.length === 0) this.#pushUpkeep(kind)
      return
    }
    this.#making = undefined
    this.#pending = [{ sequence: this.#sequence, kind }]
    this.#pendingBytes = 0
  }

  #push(item: Pending, deferred = false): void {
    if (this.#failure !== undefined) throw this.#failure.error
    invariant(
      !this.#isHandedOver || item.kind === 'handOver',
      'no commit after a hand-over',
      this.#options.owner,
    )
    if (item.kind === 'handOver') this.#isHandedOver = true
    this.#sequence = item.sequence
    if (item.sequence === 1 && item.change === undefined)
      this.#first = { copy: this.copy.hold(), tables: this.#tables(undefined), tags: this.#tags() }
    this.#pending.push(item)
    if (!deferred) return this.#ask()
    this.#pendingBytes += sizeOf(item)
    // Too many deferred changes collapse into one pending snapshot.
    if (!this.#chain.isTooLongWith(this.#pending.length, this.#pendingBytes)) return
    const isHandOver = this.#pending.some(({ kind }) => kind === 'handOver')
    this.#pending = [{ sequence: item.sequence, kind: isHandOver ? 'handOver' : 'snapshot' }]
    this.#pendingBytes = 0
  }

  #ask(): void {
    this.#asked = this.#sequence
    this.#options.mark(this)
  }

  /** The changes as deltas; undefined if a snapshot was requested, or is cheaper by now. */
  #deltas(pending: readonly Pending[], base?: Base): readonly EncodedRecord[] | undefined {
    // Before the deltas are encoded: one with a large array would be copied only to be dropped.
    const leastBytes = pending.reduce((sum, item) => sum + sizeOf(item), 0)
    if (this.#chain.isTooLongWith(pending.length, leastBytes)) return undefined
    const records: EncodedRecord[] = []
    const texts: Restated[] = []
    const { actor, incarnation, epoch } = this.#options.life
    let bytes = 0
    for (const { change, sequence, kind, tags, asDelta } of pending) {
      if (change === undefined && asDelta === undefined) return undefined
      const { patches, call, taskQueue, method, key, fields } = change ?? NO_CHANGE
      const head: RecordHead = { actor, incarnation, epoch, sequence, kind: 'delta' }
      const calls = call === undefined ? [] : [call]
      const delta = {
        patches,
        calls,
        taskQueue,
        key,
        fields,
        unrecorded: asDelta?.unrecorded,
        isHandOver: kind === 'handOver',
      }
      const text = encodeDelta(delta)
      const isFirst = base !== undefined && records.length === 0
      const body = isFirst ? encodeDelta({ ...delta, restated: this.#end.tail }) : text
      const note = asDelta ? upkeepNote(kind) : method || undefined
      records.push({ head, body, note, tags: isFirst ? { ...tags, base } : tags })
      if (!this.#isSmall) texts.push([sequence, text])
      bytes += text.length
    }
    if (this.#chain.isTooLongWith(records.length, bytes)) return undefined
    this.#chain.add(records.length, bytes)
    for (const each of texts) this.#end.add(each)
    this.#wakeAtWritten = pending.at(-1)!.tags?.wakeAt
    return records
  }
}

/** The other changes that a snapshot contains, including snapshots that became unnecessary. */
function foldedOf(pending: readonly Pending[]): readonly FoldedChange[] {
  const folded: FoldedChange[] = []
  for (const item of pending.slice(-MAX_FOLDED)) {
    const { sequence, change } = item
    if (change !== undefined) folded.push([sequence, change.method, change.call?.caller ?? null])
    else if (item !== pending.at(-1)) folded.push([sequence, upkeepNote('snapshot'), null])
  }
  return folded
}

const sizeOf = ({ change }: Pending): number =>
  change === undefined ? 0 : change.patches.length + (change.call?.result.length ?? 0)

const recordOf = ({ head, folded, tags }: Snapshot, body: Uint8Array): EncodedRecord => ({
  head,
  body,
  ...(folded.length > 0 && { note: folded }),
  ...(tags && { tags }),
})
