// Indexes, change feeds and migrations on one peer (ADR 0061).

import { MemoryTable, type SortedTable } from '../../../checkpoint/store/sorted-table.ts'
import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import type { ActorClass } from '../../api/actor.ts'
import type { Changes, ChangesOptions, IndexOf, QueryOptions, StatesOf } from '../../api/indexes.ts'
import { outside } from '../../api/running-call.ts'
import { Elsewhere } from '../../kernel/activation/shared/elsewhere.ts'
import type { ChangeGuard } from '../../kernel/activation/shared/guards.ts'
import { ActorTurns } from '../../kernel/activation/shared/turns.ts'
import type { Target } from '../../kernel/call/target.ts'
import type { HostModule } from '../../kernel/host/host-module.ts'
import type { HostParts } from '../../kernel/host/residents.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'
import { pollUntil, within } from '../../ports/timing.ts'
import type { Past } from '../past/past.ts'
import type { InputSource } from '../watches/inputs.ts'
import type { WatchFollower } from '../watches/subscription.ts'
import { CHANGES } from '../watches/watch-frames.ts'
import type { Watches } from '../watches/watches.ts'
import { BootRequests } from './boot-requests.ts'
import type { PassEnd } from './feed/change-feed.ts'
import { ChangedRows } from './feed/changed-rows.ts'
import { changesOf, type Followed, type RelayedBatch, relayedChangesOf } from './feed/changes.ts'
import { FeedService } from './feed/feed-service.ts'
import { JournalTails } from './feed/journal-tails.ts'
import { NameLists } from './feed/shard-names.ts'
import { Migrator } from './migration/migrator.ts'
import { Trials } from './migration/trials.ts'
import { type QueryParts, Readers, type Tolerance } from './parts.ts'
import type { Selection } from './query-requests.ts'
import { IndexClient } from './reads/index-client.ts'
import { type InvokeIndex, makeIndexRef, queriedIndex, queriedType } from './reads/index-ref.ts'
import { RangeReads } from './reads/range-reads.ts'
import { readStates } from './reads/state-reads.ts'
import { followState } from './reads/state-watch.ts'
import { IndexService } from './replica/index-service.ts'
import { RangeCache } from './replica/range-cache.ts'
import { isLive } from './rows/index-hosts.ts'
import { indexesOf } from './rows/indexes.ts'
import { indexGuard } from './unique/index-guard.ts'
import { UniqueValues } from './unique/unique-values.ts'

/** How long a planned stop waits for a migration, and then for the indexes. Enough for some thousand states. */
const FINISH_MS = 1500

export interface QueriesOptions {
  /** For the rows of the app's indexes. Default: a table in memory. */
  readonly rows?: SortedTable
  readonly harness?: { readonly invokeIndex: (invoke: InvokeIndex) => InvokeIndex }
}

export class Queries implements Module {
  readonly provides: NonNullable<Module['provides']>
  readonly replicas: IndexService
  readonly migrator: Migrator
  readonly trials: Trials
  readonly #parts: QueryParts
  readonly #feed: FeedService
  readonly #unique: UniqueValues
  readonly #ranges: RangeReads
  readonly #subscriptions: Watches['subscriptions']
  #watches = 0

  constructor(
    kernel: Kernel,
    past: Past,
    watches: Watches,
    { rows = new MemoryTable(), harness }: QueriesOptions,
  ) {
    const init = past.parts
    const requests = new BootRequests(init.mesh, init.clock)
    const parts: QueryParts = {
      ...init,
      firstActors: async (type, limit) => {
        const { actors, unreadable } = await kernel.directory.list({ prefix: `${type}/`, after: '', limit })
        if (actors.length === 0 && unreadable.length > 0) throw new Error(unreadable.join('; '))
        return actors.map(({ key }) => key)
      },
      commits: () => watches.hosted.commits,
      indexInput: (...selected) => this.#indexInput(...selected),
      stateInput: (actor, info) =>
        this.#stateInput(kernel.target(typeOfActor(actor), nameOfActor(actor)), info),
      elsewhere: new Elsewhere(init),
      readers: new Readers(),
      turns: new ActorTurns(init.clock, init.pause),
      requests,
      nameLists: new NameLists({ ...init, requests }),
    }
    this.#parts = parts
    this.#subscriptions = watches.subscriptions
    this.replicas = new IndexService(parts, new RangeCache(rows, init.limits.cacheBytes / 2))
    this.#feed = new FeedService(parts)
    this.migrator = new Migrator(parts)
    this.trials = new Trials(parts, this.replicas)
    this.#unique = new UniqueValues(parts)
    this.#ranges = new RangeReads(parts)
    init.mesh.onWay((peer, way) => parts.requests.wayChanged(peer, way))
    this.provides = {
      index: ((type: string | ActorClass, name: string) => {
        const invoke = this.index(type, name)
        return makeIndexRef(harness?.invokeIndex(invoke) ?? invoke)
      }) as IndexOf,
      states: this.states,
      ranges: this.#ranges,
      changes: (type, options) => this.changes(type, options),
    }
  }

  /** Throws BAD_INPUT. */
  index(given: string | ActorClass, index: string): IndexClient {
    const nextId = (): string => `${this.#parts.mesh.boot} ${this.#watches++}`
    return new IndexClient(
      { ...this.#parts, ranges: this.#ranges, shown: this.replicas.shown },
      queriedIndex(this.#parts.types, given, index),
      nextId,
    )
  }

  /** Throws BAD_INPUT. */
  changes(given: string | ActorClass, options: ChangesOptions = {}): Changes {
    return changesOf(this.#parts, this.#followed(given), options)
  }

  relayedChanges(
    given: string | ActorClass,
    options: ChangesOptions,
    end?: PassEnd,
  ): AsyncIterable<RelayedBatch> {
    return relayedChangesOf(this.#parts, this.#followed(given), options, end)
  }

  async readStates(given: string | ActorClass, names: Iterable<string>, options: QueryOptions = {}) {
    return readStates(this.#parts, this.#followed(given), names, options)
  }

  readonly states = ((given: string | ActorClass, names: Iterable<string>, options?: QueryOptions) =>
    this.readStates(given, names, options)) as StatesOf

  #indexInput(
    type: string,
    index: string,
    selection: Selection,
    tolerance: Tolerance,
    cut?: number,
  ): InputSource {
    return {
      key: JSON.stringify({ type, index, selection, tolerance, cut }),
      title: `${type}.indexes.${index}`,
      cut,
      at: (stamp) => this.#indexInput(type, index, selection, tolerance, stamp),
      follow: (listener, relay) => this.index(type, index).follow(selection, listener, relay, cut, tolerance),
      valueOf: (value) => ({ value }),
    }
  }

  #stateInput(target: Target, named: TypeInfo | undefined, cut?: number): InputSource {
    const actor = target.key
    const followChanges = (hear: WatchFollower['hear']) =>
      this.#subscriptions.follow(target, CHANGES, hear, { onCost: undefined })
    return {
      key: JSON.stringify([actor, named?.version, cut]),
      title: `the state of ${actor}`,
      cut,
      at: (stamp) => this.#stateInput(target, named, stamp),
      follow: (listener, relay) => {
        const { type, info = named } = this.#followed(target.type)
        const followed = { type, info, isUntyped: named === undefined }
        return followState(this.#parts, { followed, actor, cut, followChanges }, listener, relay)
      },
      valueOf: (value) => ({ value }),
      ifAbsent: { value: { state: undefined, unfit: undefined } },
    }
  }

  #followed(given: string | ActorClass): Followed {
    return { ...queriedType(this.#parts.types, given), isUntyped: typeof given === 'string' }
  }

  /** One pass over the states of a built-in type, which {@link changes} refuses. */
  builtInStates(info: TypeInfo): Changes {
    return changesOf(this.#parts, { type: info.name, info, isUntyped: false }, { follow: false })
  }

  /** Whether a watch or a feed may lack a change, although no message is on its way. */
  get isBehind(): boolean {
    return this.#parts.readers.behind > 0 || this.replicas.isBehind
  }

  /** Whether states are being converted, or rows built or verified, and that waits for no peer. */
  get isUpgrading(): boolean {
    return this.migrator.isBusy || this.replicas.isBusy
  }

  /**
   * Lets the only host finish its migrations and index rows before a planned stop. The next release may be unable to make the
   * rows of an old state, or may raise the version before this release has given its fields to all states.
   */
  async beforeHandOver(): Promise<void> {
    const { mesh, clock, closed } = this.#parts
    const hosts = [...(mesh.registry?.peers.values() ?? [])].filter(
      (peer) => peer.canHost && isLive(mesh.registry!, peer),
    )
    if (hosts.length !== 1) return
    await pollUntil(clock, () => !this.migrator.isBusy, FINISH_MS, closed)
    await within(clock, this.replicas.catchUp(), FINISH_MS, undefined)
  }

  guardOf(info: TypeInfo): ChangeGuard | undefined {
    const indexes = indexesOf(info)
    if (indexes.length === 0) return undefined
    return indexGuard(
      indexes,
      (...claim) => outside(() => this.#unique.claim(...claim)),
      (index) => this.#unique.hostsToConsult(info.name, index).length > 0,
    )
  }

  host(parts: HostParts): HostModule {
    this.#feed.rows = new ChangedRows(this.#parts, parts)
    this.#feed.tails = new JournalTails(parts)
    return this.#feed.tails
  }

  registryChanged(): void {
    this.#parts.requests.registryChanged()
    this.replicas.registryChanged()
    this.migrator.registryChanged()
  }

  mayMove(actor: ActorKey): boolean {
    return this.migrator.mayMove(actor)
  }

  stop(): void {
    this.replicas.stop()
    this.migrator.stop()
    this.#parts.requests.stop()
    this.#parts.nameLists.stop()
  }
}
