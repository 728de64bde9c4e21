// What an owner has in memory of its shards: an activation or a reader for each name in use, and a position for each that
// fell asleep in a recent journal. Any other name is looked up in the segments of its shard.
//
// - [one-activation] A name has at most one activation, and only that writes its records. While it has none,
//   compaction can lock it to write one. Lookups and the shard's hand-over wait for that.
// - [memory-has-own-records] Memory has every name that has written into a journal of this boot during its shard's current
//   epoch, until that journal is retired or in the inventory on disk. Such a segment is not read to find a name.
//   A name stays as long as any fragment of its chain is in such a journal, because compaction takes the names from here.

import { fragmentsOf } from '../../../checkpoint/records/fragments.ts'
import { NEVER } from '../../../checkpoint/records/records.ts'
import type { PreparedEntry } from '../../../checkpoint/records/task-queue.ts'
import { type ActorKey, type BootId, type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import { invariant, must } from '../../../mesh/invariant.ts'
import { isOfFormerKey } from '../../../mesh/registry/rekeying.ts'
import type { Segment, ShardEntry } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import { registryOf } from '../../driver/mesh-handle.ts'
import { MOVING } from '../activation/calls/pending-calls.ts'
import { Activation, type ActivationInit, type CallRecipient } from '../activation/life/activation.ts'
import { type ReaderDelegate, SleepingReader } from '../activation/life/sleeping-reader.ts'
import type { HostServices } from '../activation/shared/services.ts'
import { type Answer, MOVED } from '../messages/frames.ts'
import type { RewrittenActor, StoredName } from '../storage/compaction/parts.ts'
import { type PassiveActor, passiveOf } from '../storage/read/passive.ts'
import { type NewestRecords, newestOf, newestOfMany } from '../storage/read/restore.ts'
import type { WakeUps } from '../task-queue/alarm-clock.ts'
import { entryIn, NO_INCARNATION } from '../type/actor-entry.ts'
import type { ActorTypes } from '../type/known-types.ts'
import type { TypeInfo } from '../type/type-info.ts'

export interface HostInit extends HostServices {
  readonly boot: BootId
  readonly types: ActorTypes
  readonly wakeUps: WakeUps
  /** Whether the inventory on disk has the names of this cold segment. */
  readonly isOnDisk: (journal: LogKey) => boolean
  /** The share of the heap that is in use, from 0 to 1. */
  readonly heapUsed: () => number
}

/** What the parts of a host share, including those of modules. */
export interface HostParts extends HostInit {
  readonly residents: Residents
}

export type Resident = StoredName<Activation>

/** The result of looking a name up in the segments of `shard`. */
export interface Lookup {
  readonly shard: ShardEntry
  readonly newest: NewestRecords | undefined
}

export interface ResidentsDelegate extends Pick<ActivationInit, 'standIn' | 'use' | 'modules'> {
  deleted(): void
}

/** What this host has in memory of one shard during one epoch. */
interface Tenure {
  readonly epoch: number
  readonly awake: Map<ActorKey, Activation>
  readonly readers: Map<ActorKey, SleepingReader>
  readonly passive: Map<ActorKey, PassiveActor>
  /** The names that `rewrite` has locked. Each promise resolves when its name is free again [one-activation]. */
  readonly locked: Map<ActorKey, Promise<void>>
  /** The shard's count of accepted data losses, as `#followLosses` last saw it. */
  losses: number | undefined
  /** The shard's hand-over has begun, so no name comes into memory any more. */
  isShut: boolean
  /** See {@link Residents.arrivedAt}. It is 0 for a shard that has come without records. */
  arrivedAt: number | undefined
}

function endReaders({ readers }: Tenure): void {
  for (const reader of [...readers.values()]) reader.end(MOVING)
}

export class Residents {
  readonly #init: HostInit
  readonly #delegate: ResidentsDelegate
  readonly #tenures = new Map<ActorKey, Tenure>()
  /** The activations of all shards. */
  readonly #awake = new Map<ActorKey, Activation>()
  /** The journals of this boot, and whether memory still has their names ([memory-has-own-records]). */
  readonly #journals = new Map<LogKey, boolean>()
  readonly #forReaders: ReaderDelegate
  #stopped = false

  constructor(init: HostInit, delegate: ResidentsDelegate) {
    this.#init = init
    this.#delegate = delegate
    this.#forReaders = {
      services: init,
      modules: delegate.modules,
      find: ({ entry: { key } }, work) =>
        this.with(key, ({ newest, shard }) => work(newest ?? this.#findTenure(shard)?.passive.get(key))),
      used: delegate.use.used,
      wake: (reader) => {
        const { key, epoch } = reader.entry
        const shard = this.shardOf(key)
        if (shard?.epoch === epoch) this.activationOf({ key, shard }).resume()
        else reader.end(MOVED)
      },
      gone: (reader) => {
        this.#tenures.get(reader.shard)?.readers.delete(reader.entry.key)
        delegate.use.leaves(reader)
      },
    }
  }

  get awake(): ReadonlyMap<ActorKey, Activation> {
    return this.#awake
  }

  get readers(): readonly SleepingReader[] {
    return [...this.#tenures.values()].flatMap(({ readers }) => [...readers.values()])
  }

  findReader(key: ActorKey, shard = this.shardOf(key)): SleepingReader | undefined {
    return shard && this.#findTenure(shard)?.readers.get(key)
  }

  /** Who gets a read for which `isForReader` is true: the name's activation if it has one [reader-yields-to-activation]. */
  readerOf(key: ActorKey, shard: ShardEntry): CallRecipient {
    const tenure = this.#tenureOf(shard)
    this.#followLosses(tenure, shard)
    const known = tenure.awake.get(key) ?? tenure.readers.get(key)
    if (known !== undefined) return known
    const reader = new SleepingReader(key, shard, this.typeOf(key), this.#forReaders)
    tenure.readers.set(key, reader)
    return reader
  }

  /** The shard of the name, if this boot owns it. */
  shardOf(key: ActorKey): ShardEntry | undefined {
    const shard = this.#init.mesh.registry?.shards.of(key)
    return shard?.owner === this.#init.boot && !this.#stopped ? shard : undefined
  }

  /** The class of an actor or shard that this boot owns. The head gives a shard only to a peer that has the class. */
  typeOf(key: ActorKey): TypeInfo {
    return must(this.#init.types.find(typeOfActor(key)), 'the class of a hosted actor')
  }

  /** The shards of this boot that are not moving. */
  running(): readonly ShardEntry[] {
    const all = [...(this.#init.mesh.registry?.shards.values() ?? [])]
    return all.filter(
      ({ owner, status }) => owner === this.#init.boot && status.kind === 'running' && !this.#stopped,
    )
  }

  awakeIn(shard: ShardEntry): readonly Activation[] {
    return [...(this.#findTenure(shard)?.awake.values() ?? [])]
  }

  /** All names of the shard that memory has. */
  namesIn(shard: ShardEntry): readonly ActorKey[] {
    const tenure = this.#findTenure(shard)
    return tenure ? [...new Set([...tenure.awake.keys(), ...tenure.passive.keys()])] : []
  }

  /** The names in memory that have work in a module's section of their task queue, such as a waiting workflow. */
  *withSections(): Generator<ActorKey> {
    for (const { awake, passive } of this.#tenures.values()) {
      for (const [key, { log }] of awake) if (log.now?.taskQueue.sections.size) yield key
      for (const [key, { hasWaitingWork }] of passive) if (hasWaitingWork) yield key
    }
  }

  /**
   * A stamp that is no lower than any stamp of the shard's former owners. Call this only after a lookup of the name, because
   * the lookup is how this peer learns those stamps [stamps-follow-causes].
   */
  arrivedAt(key: ActorKey): number {
    const [shard, { stamps }] = [this.shardOf(key), this.#init.mesh]
    if (shard === undefined) return stamps.read()
    const tenure = this.#tenureOf(shard)
    tenure.arrivedAt ??= stamps.read()
    return tenure.arrivedAt
  }

  shut(shard: ShardEntry): void {
    const tenure = this.#tenureOf(shard)
    tenure.isShut = true
    endReaders(tenure)
  }

  /** The names of the shard that {@link rewrite} has locked. Each promise resolves when its name is free again. */
  locksIn(shard: ShardEntry): ReadonlyMap<ActorKey, Promise<void>> | undefined {
    return this.#findTenure(shard)?.locked
  }

  /** Locks a name that has no activation while `write` gives it a new last record. Resolves with false if no record was added. */
  async rewrite(
    { key, shard }: Pick<Resident, 'key' | 'shard'>,
    write: () => Promise<RewrittenActor | undefined>,
  ): Promise<boolean> {
    const tenure = this.#tenureOf(shard)
    invariant(!tenure.awake.has(key) && !tenure.locked.has(key) && !tenure.isShut, '[one-activation]')
    const { promise, resolve } = Promise.withResolvers<void>()
    tenure.locked.set(key, promise)
    try {
      const record = await write()
      if (record === undefined || this.#tenures.get(shard.key) !== tenure) return false
      invariant(record.epoch === tenure.epoch, 'a copy is written in the current epoch of its shard')
      this.#remember(tenure, key, record)
      this.#setWakeUp(key, record.wakeAt)
      return true
    } finally {
      tenure.locked.delete(key)
      resolve()
    }
  }

  isOpen(shard: ShardEntry): boolean {
    return shard.status.kind === 'running' || this.#findTenure(shard)?.isShut !== true
  }

  /** Whether memory has all names of the segment, so that a lookup need not read it [memory-has-own-records]. */
  isInMemory({ journal, epoch }: Segment, shard: ShardEntry): boolean {
    return epoch === shard.epoch && this.hasNamesOf(journal)
  }

  /** The segments in which a name has to be looked up if memory lacks it. */
  unreadIn(shard: ShardEntry): readonly Segment[] {
    return shard.segments.filter((segment) => !this.isInMemory(segment, shard))
  }

  /** Like {@link isInMemory}, for all segments in `journal` that are from their shard's current epoch. */
  hasNamesOf(journal: LogKey): boolean {
    return (
      this.#journals.get(journal) ?? this.#init.mesh.registry?.journals.get(journal)?.boot === this.#init.boot
    )
  }

  /** What memory knows of the name. Undefined if only a lookup in the segments can tell. */
  inMemory(key: ActorKey, shard = this.shardOf(key)): Resident | undefined {
    const tenure = shard && this.#findTenure(shard)
    if (shard === undefined || tenure === undefined) return undefined
    const [activation, passive] = [tenure.awake.get(key), tenure.passive.get(key)]
    if (!activation?.log.isLoaded)
      return passive && { key, shard, activation, last: passive, journal: passive.journal, written: passive }
    const { now: last, found } = activation.log
    const newest = last?.acknowledgedIn === undefined ? found : undefined
    const journal = last?.acknowledgedIn ?? (newest ?? last?.written)?.journal
    return { key, shard, activation, last, journal, newest, written: last?.written }
  }

  /** What {@link with} would pass on at once. Undefined if the name is locked, or if it needs a lookup, or a newer one. */
  atHand(key: ActorKey, shard: ShardEntry, found?: Lookup): Resident | undefined {
    const tenure = this.#findTenure(shard)
    if (tenure?.locked.has(key)) return undefined
    const resident = this.inMemory(key, shard)
    // The lookup holds only if the segments are unchanged. A record written meanwhile is in memory, or in a new segment.
    if (resident !== undefined || found?.shard.segments !== shard.segments) return resident
    const { newest } = found
    const activation = tenure?.awake.get(key)
    return { key, shard, activation, last: newest, journal: newest?.journal, newest, written: newest }
  }

  /** Looks many names up together, for {@link atHand}. Leaves out those that need a lookup of their own. */
  async lookUpAll(keys: readonly ActorKey[]): Promise<ReadonlyMap<ActorKey, Lookup>> {
    const lookups = new Map<ActorKey, Lookup>()
    const lookUp = async (shard: ShardEntry, its: readonly ActorKey[]): Promise<void> => {
      for (const [key, newest] of await newestOfMany(this.#init.reader, its, this.unreadIn(shard)))
        lookups.set(key, { shard, newest })
    }
    const byShard = Map.groupBy(keys, (key) => this.shardOf(key))
    // If a segment cannot be read, the lookup of a single name says why.
    await Promise.allSettled(
      Array.from(byShard, ([shard, its]) => shard && its.length > 1 && lookUp(shard, its)),
    )
    return lookups
  }

  /** Looks the name up if necessary, and passes it to `work`. Rejects if a segment is unreadable, or the shard is not here. */
  async with<Result>(key: ActorKey, work: (resident: Resident) => Result | Promise<Result>): Promise<Result> {
    let found: Lookup | undefined
    for (;;) {
      const shard = this.shardOf(key)
      if (shard === undefined) throw new MeshError('MESH_UNAVAILABLE', `${key} is not hosted here`)
      const locked = this.locksIn(shard)?.get(key)
      if (locked !== undefined) {
        await locked
        continue
      }
      const resident = this.atHand(key, shard, found)
      if (resident !== undefined) return work(resident)
      try {
        found = { shard, newest: await newestOf(this.#init.reader, key, this.unreadIn(shard), shard) }
      } catch (error) {
        // If the segments have changed, look again: the unreadable one may have been dropped.
        if (this.shardOf(key)?.segments === shard.segments) throw error
      }
    }
  }

  /**
   * Like {@link with}, but first waits for the outcome of a transaction that the actor has prepared, if `counts` says so. Only an
   * actor that was awake at its last owner can be prepared, and is loaded. After `patienceMs`, `work` gets the prepared actor.
   */
  async withResolved<Result>(
    key: ActorKey,
    counts: (prepared: PreparedEntry) => boolean,
    work: (resident: Resident) => Result | Promise<Result>,
    patienceMs?: number,
  ): Promise<Result> {
    const { clock } = this.#init
    const again = Symbol('again')
    const until = patienceMs === undefined ? undefined : clock.now() + patienceMs
    for (let mayLoad = true; ; mayLoad = false) {
      const result = await this.with<Result | typeof again>(key, (resident) => {
        const { activation, newest, shard } = resident
        const prepared = activation?.log.now?.taskQueue.prepared
        const isUnknown = !activation?.log.isLoaded && newest !== undefined && newest.wakeAt === undefined
        const leftMs = until === undefined ? undefined : Math.max(0, until - clock.now())
        if (prepared ? !counts(prepared) || leftMs === 0 : !(isUnknown && mayLoad)) return work(resident)
        // A move waits for a prepared actor. So a caller with `patienceMs`, such as an index, must not wait for that move.
        const isStaying = this.isOpen(shard) || (prepared && leftMs !== undefined)
        if (!isStaying) throw new MeshError('MESH_UNAVAILABLE', `${key} is moving`)
        return (activation ?? this.activationOf(resident)).resolved(leftMs).then(() => again)
      })
      if (result !== again) return result
    }
  }

  /** Like {@link with}, but waits for a transaction as a read does [reads-wait-for-outcome]. */
  withSettled<Result>(
    key: ActorKey,
    work: (resident: Resident) => Result | Promise<Result>,
  ): Promise<Result> {
    const branch = this.#awake.get(key)?.branch
    const go = () => this.withResolved(key, () => true, work)
    return branch?.isVoting ? branch.ended.then(go) : go() // A primary votes without a prepared entry.
  }

  /** Finds or makes the name's only activation [one-activation]. The caller must use it at once. `newest` saves a lookup. */
  activationOf({ key, shard, newest }: Pick<Resident, 'key' | 'shard' | 'newest'>): Activation {
    const tenure = this.#tenureOf(shard)
    const known = tenure.awake.get(key)
    if (known !== undefined) return known
    const inherited = tenure.readers.get(key)?.bequeath() // [reader-yields-to-activation]
    const hints = newest || inherited?.isAbsent ? [newest] : []
    const activation = new Activation(entryIn(shard, key, NO_INCARNATION), {
      info: this.typeOf(key),
      services: this.#init,
      find: async () =>
        hints.length > 0 ? hints.pop() : this.with(key, (found) => found.newest ?? tenure.passive.get(key)),
      inherited,
      modules: this.#delegate.modules,
      use: this.#delegate.use,
      standIn: this.#delegate.standIn,
      asleep: (its) => this.#fallenAsleep(tenure, its),
    })
    tenure.awake.set(key, activation)
    this.#awake.set(key, activation)
    if (activation.pending.queued > 0) activation.resume()
    return activation
  }

  /**
   * Starts the actor for its stored work. Resolves when it serves, or cannot. A paused mesh only loads the actor, and only if
   * its `wakeAt` is missing or 0, because it may have a prepared transaction [pause-splits-no-transaction].
   */
  async wake(resident: Pick<Resident, 'key' | 'shard' | 'newest'>): Promise<void> {
    const { key, shard, newest } = resident
    if (!this.isOpen(shard)) return
    if (!this.#init.taskQueue.isPaused(key)) await this.activationOf(resident).wake()
    else if (newest !== undefined && !newest.wakeAt)
      await this.activationOf(resident)
        .resolved()
        .catch(() => {}) // The actor has left.
  }

  /** Drops the shards that this boot has lost, and the positions of sleeping actors that the inventory on disk has by now. */
  follow(): void {
    const { mesh, boot, isOnDisk, taskQueue } = this.#init
    const { journals } = registryOf(mesh)
    for (const [key, tenure] of this.#tenures) {
      const shard = this.shardOf(key)
      if (shard?.epoch === tenure.epoch) this.#followLosses(tenure, shard)
      else this.#drop(key, tenure)
    }

    for (const { key, boot: writer } of journals.values())
      if (writer === boot && !this.#journals.has(key)) this.#journals.set(key, true)
    for (const [journal, isInMemory] of this.#journals) {
      if (!journals.has(journal)) this.#journals.delete(journal)
      else if (isInMemory && isOnDisk(journal)) this.#journals.set(journal, false)
      else continue
      for (const { passive, awake } of this.#tenures.values())
        for (const [key, record] of passive)
          if (
            (record.journal === journal || record.before) &&
            !this.#isNeeded(record) &&
            passive.delete(key) &&
            !awake.has(key)
          )
            this.#setWakeUp(key, taskQueue.sleepers.dueAt(key)) // Unless `sleepers` has a time, `Waker` takes over.
    }
  }

  /** An accepted data loss may have taken the records on which those here build. So each awake actor writes its state again. */
  #followLosses(tenure: Tenure, { losses }: ShardEntry): void {
    if (tenure.losses === losses) return
    tenure.losses = losses
    endReaders(tenure)
    for (const [key, record] of tenure.passive) this.#remember(tenure, key, record)
    for (const each of tenure.awake.values()) each.vacate(this.#init.journals.isLost).catch(() => {}) // The actor has left.
  }

  /** Whether the position must stay in memory [memory-has-own-records]. Of a broken chain, a lookup finds what is left. */
  #isNeeded(record: PassiveActor): boolean {
    const fragments = fragmentsOf(record)
    return (
      fragments.some(
        ({ journal, epoch }) => epoch === record.epoch && this.#journals.get(journal) !== false,
      ) && !fragments.some(this.#init.journals.isLost)
    )
  }

  #remember({ passive }: Tenure, key: ActorKey, record: PassiveActor): void {
    if (this.#isNeeded(record)) passive.set(key, record)
    else passive.delete(key)
  }

  stop(answer: Answer, error: unknown): void {
    this.#stopped = true
    for (const reader of this.readers) reader.end(answer)
    for (const activation of this.#awake.values()) activation.evict(answer, error)
    this.#awake.clear()
    this.#tenures.clear()
  }

  #findTenure({ key, epoch }: ShardEntry): Tenure | undefined {
    const tenure = this.#tenures.get(key)
    return tenure?.epoch === epoch ? tenure : undefined
  }

  /** Finds or begins the shard's tenure. `shard` must be the current entry, because a tenure of any other epoch is dropped. */
  #tenureOf({ key, epoch, owner, losses, segments }: ShardEntry): Tenure {
    const before = this.#tenures.get(key)
    if (before?.epoch === epoch) return before
    invariant(owner === this.#init.boot, 'only the owner of a shard has its actors in memory')
    if (before !== undefined) this.#drop(key, before)
    const tenure: Tenure = {
      epoch,
      awake: new Map(),
      readers: new Map(),
      passive: new Map(),
      locked: new Map(),
      losses,
      isShut: false,
      arrivedAt: segments.length === 0 ? 0 : undefined,
    }
    this.#tenures.set(key, tenure)
    return tenure
  }

  #drop(shard: ActorKey, tenure: Tenure): void {
    const { epoch, awake, passive } = tenure
    const { wakeUps, events, taskQueue, mesh } = this.#init
    const error = new MeshError('MESH_UNAVAILABLE', `${shard} is not hosted here any more`)
    endReaders(tenure)
    this.#tenures.delete(shard)
    const registry = registryOf(mesh)
    // After a change of the type's placement key, the registry no longer says which names the shard had.
    const isRekeyed = isOfFormerKey(registry, shard, epoch)
    taskQueue.sleepers.dropAll((actor) =>
      isRekeyed
        ? typeOfActor(actor) === typeOfActor(shard)
        : (registry.shards.of(actor)?.key ?? shard) === shard,
    )
    for (const actor of new Set([...awake.keys(), ...passive.keys()])) {
      const activation = awake.get(actor)
      const last = activation?.log.now ?? passive.get(actor)
      this.#awake.delete(actor)
      activation?.evict(MOVED, error)
      wakeUps.set(actor, undefined)
      if (last !== undefined && last.absence === undefined)
        events.stopped?.({ actor, epoch, reason: 'moved' })
    }
  }

  /** Sets the wake-up to the time in the actor's record, unless `sleepers` has noted a later one [note-only-defers]. */
  #setWakeUp(key: ActorKey, recorded = NEVER): void {
    const at = Math.max(recorded, this.#init.taskQueue.sleepers.dueAt(key) ?? 0)
    this.#init.wakeUps.set(key, at >= NEVER ? undefined : at)
  }

  #fallenAsleep(tenure: Tenure, { entry, log, hasServed }: Activation): void {
    const { awake, epoch } = tenure
    const { observers, events, reports } = this.#init
    const { key } = entry
    const wakeAt = log.now?.wakeAt
    awake.delete(key)
    this.#awake.delete(key)
    if (!log.isLoaded) return // The load was given up, so the actor's wake-up and status still hold.
    if (log.hasWritten) this.#remember(tenure, key, passiveOf(must(log.now, 'a log that was written')))
    this.#setWakeUp(key, wakeAt)
    if (Number.isFinite(log.endedAt)) this.#delegate.deleted()
    if (log.living === undefined) return void reports.status(entry, log.now) // Its first start may have failed.
    observers.tell(key, 'passivated')
    const { written, sequence } = log.living
    if (log.hasWritten && written?.sequence === sequence)
      this.#init.reader.records.keepState(key, written, log.living)
    if (hasServed) events.passivated?.({ actor: key, epoch })
  }
}
