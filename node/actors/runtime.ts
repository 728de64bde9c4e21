// The actor runtime of one peer. Hosts the actors that the registry gives to this peer, and calls actors on any peer.
// Clock, randomness and mesh are arguments, so it runs the same in the simulator.

import type { ArchiveAddress } from '../../checkpoint/archive/address.ts'
import type { OnChange } from '../../checkpoint/records/actor-log.ts'
import type { MakeRef, Referent } from '../../checkpoint/records/reference.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import { MemoryTable, type SortedTable } from '../../checkpoint/store/sorted-table.ts'
import type { Capabilities } from '../../mesh/capabilities.ts'
import { type ActorKey, type LogKey, nameOfActor, peerOfBoot, typeOfActor } from '../../mesh/ids.ts'
import type { ActorClass, ActorClasses, ActorContext, AnyRef, DeactivateReason, RefOf } from '../api/actor.ts'
import type { CreateOptions, DeleteOptions, RestartOptions } from '../api/actor-options.ts'
import type { CallOptions } from '../api/call-options.ts'
import type { Consumer } from '../api/consumers.ts'
import type { Job } from '../api/definition.ts'
import { ActorDiedError, BadInputError, MeshUnavailableError, NotFoundError } from '../api/errors.ts'
import type { ActorHistory, HistoryOptions } from '../api/history.ts'
import type { IndexOf } from '../api/indexes.ts'
import type { ImportedActor, ImportOptions } from '../api/inspection.ts'
import type { KeyValueStore } from '../api/kv.ts'
import { checkNames } from '../api/option-names.ts'
import { outside } from '../api/running-call.ts'
import type { Services } from '../api/services.ts'
import type { ActorStatus } from '../api/status.ts'
import type { Watch } from '../api/watch.ts'
import { Fenced, type MeshHandle } from '../driver/mesh-handle.ts'
import { checkHost } from '../driver/rights.ts'
import type { RuntimeLimits } from '../limits/runtime-limits.ts'
import { defaultLimits } from '../limits/runtime-limits.ts'
import type { Clock } from '../ports/ports.ts'
import { type RuntimeEvents, type RuntimeLogger, silent } from '../ports/runtime-events.ts'
import { NO_LIMIT_MS, pollUntil, sleep } from '../ports/timing.ts'
import type { Saved } from './activation/activation-log.ts'
import type { Activity } from './activation/activity.ts'
import { isOver } from './activation/callers.ts'
import { Culprits } from './activation/culprits.ts'
import { Directory } from './admin/directory.ts'
import { importActor } from './admin/import.ts'
import { adminCall } from './admin/lifecycle.ts'
import { OpenWorkflows } from './admin/open-workflows.ts'
import { type ArchiveInit, Archiver } from './archive/archiver.ts'
import { Backups } from './backup/backup.ts'
import { CallNumbers } from './call/call-numbers.ts'
import type { CallServices } from './call/call-services.ts'
import { Client } from './call/client.ts'
import { Cycles } from './call/cycles.ts'
import { Exchange } from './call/exchange.ts'
import { type InvokeIndex, makeIndexRef } from './call/index-ref.ts'
import { UnusedShards } from './call/locate.ts'
import { checkedOptions, type Invoke, makeRef } from './call/ref.ts'
import { Repeats } from './call/repeats.ts'
import { currentScope } from './call/scope.ts'
import type { Target } from './call/target.ts'
import { argumentsIn, checkType, makeTarget } from './call/target.ts'
import { Waits } from './call/waits.ts'
import { runningRows } from './check/rows.ts'
import { checkConsumers, withConsumers } from './consumer/declaration.ts'
import { DeclaredConsumers, type OnConsume } from './consumer/declared-consumers.ts'
import { leasesOn } from './consumer/leases.ts'
import type { Executor, OpenExecutor } from './execute/executor.ts'
import { LocalExecutor, type LocalExecutorInit } from './execute/local-executor.ts'
import { Shapes } from './execute/shapes.ts'
import { type Hosting, makeHosting } from './host/hosting.ts'
import type { RuntimeParts } from './host/runtime-parts.ts'
import { KeyValue } from './kv/kv.ts'
import { shardOf } from './kv/limits.ts'
import { KvShard } from './kv/shard.ts'
import { HINT_MS, type LimitGrant, SLOT } from './messages/limit-reports.ts'
import { MEMBER } from './messages/member-requests.ts'
import { CHANGES } from './messages/watch-frames.ts'
import { Queries } from './query/queries.ts'
import { Eraser } from './storage/erasure/eraser.ts'
import { headStart } from './storage/inventory/head-start.ts'
import { Inventories } from './storage/inventory/inventories.ts'
import { PastLogs } from './storage/past/past-logs.ts'
import { BlockCache } from './storage/read/block-cache.ts'
import { HistoryReader, type RecordedState } from './storage/read/history-reader.ts'
import { type ArchivedJournals, JournalCopies } from './storage/read/journal-copies.ts'
import { JournalReader } from './storage/read/journal-reader.ts'
import { serveRestores } from './storage/read/journal-service.ts'
import { RecordCache } from './storage/read/record-cache.ts'
import { DeadLetters, deadLetterStoreOn } from './system/dead-letters.ts'
import { DeclaredJobs, jobLogOn } from './system/declared-jobs.ts'
import { eraseKeptData } from './system/kept-data.ts'
import { RecheckLog } from './system/recheck-log.ts'
import type { HoldAlarm } from './task-queue/services.ts'
import { AppTransactions, Receipt } from './transaction/app-transactions.ts'
import { Coordinator } from './transaction/coordinator.ts'
import { ActorTypes } from './type/known-types.ts'
import {
  CREATE,
  DELETE,
  KV_TYPE,
  LIMITS_TYPE,
  LOCK,
  RESTART,
  refuseReserved,
  TERMINATE,
} from './type/reserved.ts'
import { CUT } from './watch/cuts.ts'
import { Inputs } from './watch/inputs.ts'
import { beginPresence, checkedIdentity } from './watch/presence.ts'
import { Reader } from './watch/reader.ts'
import type { Follower } from './watch/subscription.ts'
import { Subscriptions } from './watch/subscriptions.ts'
import type { PeerCalls } from './worker/requests.ts'
import { type StartThread, startWorkers } from './worker/thread.ts'
import { openWorkerExecutor } from './worker/worker-executor.ts'
import { limiterOn } from './workflow/limiter.ts'

/** The hooks of a test mesh, which moves its clock only while the test waits for the mesh. */
export interface Harness {
  /** Makes the executor of every object, also of a type with isolation. */
  readonly executor: (init: LocalExecutorInit) => Executor
  /** Wraps the operations behind every reference. */
  readonly invoke: (invoke: Invoke) => Invoke
  readonly invokeIndex: (invoke: InvokeIndex) => InvokeIndex
  /** The type of a class that only other peers have. */
  readonly nameOf: (type: ActorClass) => string | undefined
  readonly holdAlarm: HoldAlarm
  readonly onChange: OnChange | undefined
  readonly onConsume: OnConsume
}

export interface RuntimeInit {
  readonly mesh: MeshHandle
  readonly store: LogStore
  /** For the inventory of sleeping actors. Default: one in memory. */
  readonly table?: SortedTable
  /** For the rows of the app's indexes. Default: one in memory. */
  readonly rows?: SortedTable
  /** The share of the heap that is in use, from 0 to 1. Default: it never fills. */
  readonly heapUsed?: () => number
  readonly clock: Clock
  readonly types: ActorClasses
  readonly services?: Services | undefined
  readonly jobs?: Readonly<Record<string, Job>> | undefined
  readonly consumers?: Readonly<Record<string, Consumer>> | undefined
  /** Where this peer backs the mesh up, if it becomes the archiver. */
  readonly archive?: ArchiveInit | undefined
  readonly logger?: RuntimeLogger
  readonly events?: RuntimeEvents
  readonly limits?: Partial<RuntimeLimits>
  /** Lets other work run between two slices of long work. Default: a timer of the clock. */
  readonly pause?: () => Promise<void>
  /** For actors with isolation. Default: a worker thread for each. */
  readonly startThread?: StartThread
  /** For histories. Default: those of `archive`. */
  readonly archivedJournals?: ArchivedJournals
  readonly harness?: Harness
  /** Makes stored and received references usable. Default: they end with this runtime. */
  readonly makeRef?: MakeRef
  /** Answers `status()` of references. Without it, they return undefined. */
  readonly statusOf?: (actor: ActorKey) => ActorStatus | undefined
}

type Patience = Pick<CallOptions, 'timeoutMs'>

export class Runtime {
  readonly #parts: RuntimeParts
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  readonly #types: ActorTypes
  /** Which actors exist. */
  readonly directory: Directory
  readonly #cycles: Cycles
  readonly #client: Client
  readonly #makeRef: MakeRef
  readonly #coordinator: Coordinator
  readonly transactions: AppTransactions
  /** The number of runs that could wait for calls. */
  #runs = 0
  readonly #subscriptions: Subscriptions
  /** The mesh's key-value store; its shards live on peers like other actors. */
  readonly kv: KeyValueStore
  /** Sends and alarms that have failed for good. */
  readonly deadLetters: DeadLetters
  readonly workflows: OpenWorkflows
  /** Backups of the whole mesh. */
  readonly backups: Backups
  readonly archiver: Archiver
  readonly eraser: Eraser
  readonly queries: Queries
  readonly culprits: Culprits
  readonly jobs: DeclaredJobs
  readonly consumers: DeclaredConsumers
  readonly services: Services | undefined
  readonly #statusOf: NonNullable<RuntimeInit['statusOf']>
  readonly #openExecutor: OpenExecutor
  readonly #harness: Harness | undefined
  #hosting: Hosting
  #closed = false
  #isLeaving = false

  constructor(init: RuntimeInit) {
    const { mesh, store, logger = silent, events = {}, heapUsed = () => 0 } = init
    const clock: Clock = {
      now: () => init.clock.now(),
      setTimer: (delayMs, callback) => init.clock.setTimer(delayMs, callback),
      // The actors of a test mesh share a clock of their own, which is never wrong.
      wall: () => (init.harness ? init.clock.wall() : mesh.settledWall()),
    }
    mesh.stamps.follow(clock.wall)
    this.#mesh = mesh
    this.#clock = clock
    this.#makeRef = init.makeRef ?? ((referent) => this.#refTo(this.targetOf(referent)))
    this.#statusOf = init.statusOf ?? (() => undefined)
    const limits = { ...defaultLimits, ...init.limits }
    const pause = init.pause ?? (() => sleep(clock, 0))
    this.#harness = init.harness
    this.culprits = new Culprits(mesh, clock)
    const limiter = limiterOn(
      clock,
      (host) => isOver(mesh.registry, host),
      (host, name) => {
        outside(() => mesh.ask(peerOfBoot(host), SLOT, name, HINT_MS)).catch(() => {}) // That host also asks by itself.
      },
    )
    this.#types = new ActorTypes(
      init.types,
      [
        KvShard,
        RecheckLog,
        Receipt,
        jobLogOn(clock, (host) => isOver(mesh.registry, host)),
        limiter,
        leasesOn(mesh, clock, this.culprits),
        deadLetterStoreOn({ mesh, clock }),
      ],
      init.harness,
    )
    const cache = new BlockCache(limits.cacheBytes)
    const inventories = new Inventories({
      mesh,
      store,
      clock,
      table: init.table ?? new MemoryTable(),
      pause,
      keep: (journal, blockNumber, block) => cache.set(journal, blockNumber, block),
      added: () => this.#hosting.host.inventoried(),
      failed: (err) =>
        logger.warn({ err }, 'the inventory of sleeping actors has failed. It is made again from the logs'),
    })
    const reader = new JournalReader({
      mesh,
      store,
      clock,
      inventories,
      cache,
      records: new RecordCache(limits.recordBytes),
    })
    const acknowledged = (journal: LogKey): number | undefined => this.#hosting.journals.acknowledged(journal)
    serveRestores(mesh, { store, inventories, acknowledged })
    const pastLogs = new PastLogs(mesh, store, clock)
    const { archivedJournals = () => this.archiver.journals() } = init
    const copies = new JournalCopies({ reader, pastLogs, archivedJournals, clock })
    const history = new HistoryReader({ mesh, store, reader, copies, acknowledged, pause, clock })
    const exchange = new Exchange(mesh, {
      receive: (frame, reply) => this.#hosting.host.receive(frame, reply),
      cancel: (frame) => this.#hosting.host.cancel(frame),
      poll: (frame) => this.#hosting.host.poll(frame),
      probe: (frame) => this.#cycles.walk(frame),
      refuse: (frame) => this.#hosting.host.refuse(frame),
    })
    this.#cycles = new Cycles({
      boot: () => mesh.boot,
      holder: (call) => this.#coordinator.holder(call.token) ?? this.#hosting.host.holder(call),
      refuse: (frame) => this.#hosting.host.refuse(frame),
      send: (to, frame) => exchange.notify(to, frame),
    })
    mesh.answer(SLOT, (name) => this.#hosting.host.places.hinted(name))
    mesh.answer(CUT, (asked) => this.#hosting.commits.cut(asked))
    mesh.answer(MEMBER, (name) => this.#hosting.host.member(name))
    const services: CallServices = {
      mesh,
      clock,
      exchange,
      unused: new UnusedShards(mesh, clock),
      numbers: new CallNumbers(mesh),
      repeats: new Repeats(clock),
      makeRef: this.#makeRef,
      closed: () => this.#closed,
      checkOpen: () => this.#checkOpen(),
      sendFailed: (...send) => this.deadLetters.keepSend(...send),
    }
    this.#client = new Client(services, limits)
    this.#coordinator = new Coordinator({
      ...services,
      client: this.#client,
      target: (key) => this.#target(typeOfActor(key), nameOfActor(key)),
      waits: this.#waits,
      validateRanges: (...ranges) => this.queries.ranges.validate(...ranges),
    })
    this.#subscriptions = new Subscriptions(services, () => this.#hosting.watches)
    this.kv = new KeyValue({
      ...services,
      makeRef: this.#client.makeRefOfCaller,
      call: (shard, method, args, options) =>
        this.#client.call(this.#target(KV_TYPE, shard), method, args, options),
      watch: (shard, ...watched) => this.#watch(this.#target(KV_TYPE, shard), ...watched),
    })
    this.transactions = new AppTransactions(this.#coordinator, {
      actor: this.#actor,
      call: (...call) => this.call(...call),
      index: this.index,
      kv: this.kv,
      hasActor: (...actor) => this.has(...actor),
      createActor: (...actor) => this.create(...actor),
      deleteActor: (...actor) => this.deleteActor(...actor),
    })
    const parts: RuntimeParts = {
      ...services,
      store,
      inventories,
      pastLogs,
      journalCopies: copies,
      reader,
      history,
      limits,
      pause,
      logger,
      events,
      heapUsed,
      shapes: new Shapes({
        makeRef: this.#makeRef,
        construct: (...made) => this.#hosting.initialState(...made),
        lostWithStart: (actor) => this.#hosting.host.lostWithStart(actor),
        strayed: (actor, err) => logger.warn({ actor, err }, 'nobody caught an error of this actor'),
      }),
      types: this.#types,
      client: this.#client,
      hosting: () => this.#hosting,
    }
    const directory = new Directory(parts)
    this.#parts = parts
    this.directory = directory
    this.deadLetters = new DeadLetters(parts)
    this.workflows = new OpenWorkflows(parts)
    this.archiver = new Archiver(parts, init.archive)
    this.backups = new Backups({
      ...parts,
      target: (...actor) => this.#appTarget(...actor),
      directory,
      remove: (target, keepName) => this.#adminCall(target, DELETE, { keepName }),
      openArchive: (at) => this.archiver.open(at),
      archiveKey: () => this.archiver.key(),
    })
    const firstActors = async (type: string, limit: number) => {
      const { actors, unreadable } = await directory.list({ prefix: `${type}/`, after: '', limit })
      if (actors.length === 0 && unreadable.length > 0) throw new Error(unreadable.join('; '))
      return actors.map(({ key }) => key)
    }
    this.queries = new Queries({ ...parts, firstActors }, init.rows ?? new MemoryTable())
    this.eraser = new Eraser({
      ...parts,
      eraseKeptData: () => eraseKeptData(parts, this.queries),
      purgeRows: () => this.queries.replicas.purge(),
      flushArchive: (timeoutMs) => this.archiver.flushPatiently(timeoutMs),
    })
    this.services = init.services
    this.jobs = new DeclaredJobs(parts, init.jobs ?? {}, init.harness?.holdAlarm)
    this.consumers = new DeclaredConsumers(
      {
        ...parts,
        services: init.services,
        actor: this.ref.bind(this),
        onConsume: init.harness?.onConsume,
        reader: ({ info }, after) => this.queries.reader(info, after),
        call: (type, method, args, timeoutMs = NO_LIMIT_MS) =>
          this.#client.call(this.#target(type, 'all'), method, args, { timeoutMs }),
        watch: (type, method, args) => this.#watch(this.#target(type, 'all'), method, args, {}),
      },
      checkConsumers(init.consumers ?? {}, this.#types),
    )
    const { maxBytes } = limits
    const { startThread = startWorkers(clock) } = init
    const ofWorkers = { clock, pause, maxBytes, startThread, calls: this.#callsOfWorkers() }
    const local = { limits: { maxBytes, makeRef: this.#makeRef, clock } }
    this.#openExecutor = async (wanted) => {
      const { isolation } = wanted.info
      if (init.harness) return init.harness.executor({ ...wanted, ...local })
      return isolation
        ? openWorkerExecutor(wanted, isolation, ofWorkers)
        : new LocalExecutor({ ...wanted, ...local })
    }
    this.#hosting = this.#makeHosting()
    this.#follow()
  }

  /** Names of the types that can run here, for the peer's description. */
  get types(): readonly string[] {
    return this.#types.names
  }
  /** The capabilities of those types, for the registry. */
  get capabilities(): Capabilities {
    return withConsumers(this.#types.capabilities, this.consumers.declared)
  }
  /** Number of actors with an object here. */
  get live(): number {
    return this.#hosting.host.count
  }
  /** Number of passivated actors here. */
  get passive(): number {
    return this.#hosting.host.passive
  }
  /** About the memory of the awake actors, and its limit, in bytes. */
  get actorMemory(): { readonly used: number; readonly limit: number } {
    return this.#hosting.host.actorMemory
  }
  /** Number of unanswered calls from here. */
  get pending(): number {
    return this.#client.pending
  }
  /** Numbers of the streams of watches: those that this peer has begun, and those that it serves. */
  get watches(): Readonly<Record<'begun' | 'served', number>> {
    return { begun: this.#subscriptions.size, served: this.#hosting.watches.size }
  }
  /** Whether a live query here is about to show a change. */
  get hasBusyQueries(): boolean {
    return this.#hosting.watches.isBehind
  }
  /** Number of sends that are being delivered from here. */
  get delivering(): number {
    return this.#client.delivering
  }
  /** Number of waiting sends and alarms of the actors here. */
  get taskQueue(): Readonly<Record<'sends' | 'alarms' | 'late', number>> {
    return this.#hosting.host.taskQueue
  }
  get journalCopies(): JournalCopies {
    return this.#parts.journalCopies
  }
  /** Whether the app has open calls or sends that would end with this peer. */
  get hasOwnCalls(): boolean {
    return this.#client.ofApp().some((call) => !call.isForwarded)
  }
  get client(): Client {
    return this.#client
  }
  get subscriptions(): Subscriptions {
    return this.#subscriptions
  }
  /** The actors of the current boot. */
  get host(): Hosting['host'] {
    return this.#hosting.host
  }

  ref<Class extends ActorClass>(type: Class, name: string, ...init: unknown[]): RefOf<Class>
  ref(type: string, name: string, ...init: unknown[]): AnyRef
  ref(type: string | ActorClass, name: string, ...init: unknown[]): AnyRef {
    return this.#refTo({ ...this.#appTarget(type, name, init), isOfNode: true })
  }

  call(
    type: string,
    name: string,
    method: string,
    args: readonly unknown[],
    options?: CallOptions,
  ): Promise<unknown> {
    try {
      const target: Target = { ...this.#appTarget(type, name), isOfNode: true }
      return this.#client.call(target, method, args, checkedOptions(options))
    } catch (error) {
      return Promise.reject(error)
    }
  }

  readonly index = ((type: string | ActorClass, name: string) => {
    const invoke = this.queries.index(type, name)
    return makeIndexRef(this.#harness?.invokeIndex(invoke) ?? invoke)
  }) as IndexOf

  /** The index rows that the classes here make of the states in a backup. */
  readonly rowsIn = (backup: ArchiveAddress, types: readonly string[], signal: AbortSignal) =>
    runningRows(this.#parts, backup, types, signal)

  infoOf(type: string): Target['info'] {
    return this.#types.find(type)
  }

  /** The name under which actors of the class are stored. */
  nameOf(type: string | ActorClass): string {
    return this.#types.find(type)?.name ?? String(type)
  }

  /** The same, but throws BadInputError for a name that no type can have. */
  typeName(type: string | ActorClass): string {
    const name = this.nameOf(type)
    checkType(name)
    return name
  }

  async has(type: string | ActorClass, name: string): Promise<boolean> {
    const target = this.#appTarget(type, name)
    if (currentScope()?.transaction === undefined) return this.directory.has(target.key)
    try {
      return (await this.#client.call(target, LOCK, [], {}, 'system')) as boolean
    } catch (error) {
      if (error instanceof NotFoundError || error instanceof ActorDiedError)
        return error instanceof ActorDiedError
      throw error
    }
  }

  async terminateWorkflow(type: string | ActorClass, name: string, id: string): Promise<void> {
    const target = this.#appTarget(type, name)
    checkHost(this.#mesh, 'terminating a workflow')
    await this.directory.entryOf(target.key)
    if (!(await this.#client.call(target, TERMINATE, [id], {}, 'system')))
      throw new BadInputError(
        `${target.key} has no workflow "${id}". "mesh explain ${target.key}" shows those that have not ended`,
      )
  }

  /** Creates an actor, even if its name was stopped. Rejects if it exists. */
  async create(type: string | ActorClass, name: string, options: CreateOptions = {}): Promise<void> {
    if ('options' in options)
      throw new BadInputError(
        'all actors of a type have the options of its class. For other ones, make a subclass with its own static options',
      )
    checkNames(options, { init: true }, 'options')
    await this.#adminCall(this.#appTarget(type, name, options.init ?? []), CREATE, { force: true })
  }

  /** Gives an actor a new object with its state, also a halted one. */
  async restart(type: string | ActorClass, name: string, how: RestartOptions & Patience = {}): Promise<void> {
    await this.#adminCall(this.#target(type, name), RESTART, how)
  }

  /** Resolves when the actor's tombstone is durable. */
  async delete(type: string | ActorClass, name: string, how: DeleteOptions & Patience = {}): Promise<void> {
    await this.#adminCall(this.#appTarget(type, name), DELETE, how)
  }

  /** {@link delete} for an app, whose options are checked. */
  async deleteActor(type: string | ActorClass, name: string, options: DeleteOptions = {}): Promise<void> {
    checkNames(options, { force: true, keepName: true }, 'options')
    await this.delete(type, name, options)
  }

  async import(type: string | ActorClass, actor: ImportedActor, options: ImportOptions): Promise<boolean> {
    const target = this.#appTarget(type, actor?.name)
    const remove = () => this.#adminCall(target, DELETE, {})
    return importActor({ ...this.#parts, directory: this.directory, remove }, target, actor, options)
  }

  #adminCall(
    target: Target,
    method: Parameters<typeof adminCall>[3],
    how: DeleteOptions & Patience,
  ): Promise<void> {
    return adminCall(this.#parts, this.deadLetters, target, method, how)
  }

  /** Number of shards that the registry gives to this boot, for placement. */
  load(): number {
    return this.#mesh.registry?.shards.at(this.#mesh.boot).load ?? 0
  }

  /** The actors here that have calls, and what these are doing. */
  activity(): Iterable<readonly [ActorKey, Activity]> {
    return this.#hosting.host.activity()
  }

  /** Why an actor of this host does not answer; empty if nothing is wrong. */
  problemOf(actor: ActorKey): string {
    return this.#hosting.host.problemOf(actor)
  }

  /** Reads a state from the log: as of a record, or the newest one. Rejects like {@link HistoryReader.stateAt}. */
  async stateOf(
    actor: ActorKey,
    record: number | undefined,
  ): Promise<RecordedState & { readonly doubts: readonly string[]; readonly args: readonly unknown[] }> {
    const { history } = this.#parts
    const entry = await this.directory.entryOf(actor)
    const found =
      record === undefined
        ? await history.newestState(entry, this.#makeRef)
        : { ...(await history.stateAt(entry, record, this.#makeRef)), doubts: [] }
    return { ...found, args: argumentsIn(found.init, this.#makeRef) }
  }

  /** For an actor that is in memory here. */
  savedOf(actor: ActorKey): Saved | undefined {
    return this.#hosting.host.savedOf(actor)
  }

  /**
   * The first step of a leave. Waits for the calls and sends of the app, and for the reads and steps that
   * run here. The app's calls are still made meanwhile, because a request often needs several in a row. After that they
   * are not, or a busy app would never be finished.
   */
  async finishCalls(withinMs: number): Promise<void> {
    this.#isLeaving = true
    const deadline = this.#clock.now() + withinMs
    this.#hosting.host.leaveBy(deadline)
    this.consumers.finish()
    const until = (condition: () => boolean, mostMs = withinMs): Promise<boolean> =>
      this.#until(condition, Math.min(mostMs, deadline - this.#clock.now()))
    const ofApp = (): readonly object[] => [...this.#client.ofApp(), ...this.transactions.open]
    const open = (): readonly object[] => [...ofApp(), ...this.#hosting.host.reads()]
    const first = new Set(open())
    await until(() => !this.consumers.isFinishing && !open().some((work) => first.has(work)))
    // Attached processes go on through the next holder.
    const isIdle = () => this.transactions.open.size === 0 && !this.hasOwnCalls
    await until(isIdle, LAST_CALLS_MS)
    this.#client.shut()
    await until(() => ofApp().length === 0)
  }

  /** The last step of a leave: waits for the running methods of actors that no peer has taken over. */
  async finishMethods(withinMs: number): Promise<void> {
    this.#hosting.host.stopTaskQueues()
    await this.#until(() => !this.#hosting.host.isRunning, withinMs)
  }

  /**
   * Ends the actors here gracefully, within a few seconds. The registry keeps them at this host. Must be followed by
   * `close`.
   */
  async finish(reason: DeactivateReason): Promise<void> {
    this.consumers.stop()
    if (!this.#closed) await this.#hosting.host.close(reason)
  }

  /** Drops everything at once, like a crash. Open calls fail. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.consumers.stop()
    this.#hosting.host.stop(new MeshUnavailableError('this node was closed', { executed: 'unknown' }))
    this.#client.look()
    this.#subscriptions.close()
    this.#parts.inventories.stop()
    this.eraser.stop()
    this.archiver.stop()
    this.jobs.stop()
    this.queries.stop()
  }

  #target(type: string | ActorClass, name: string, init: readonly unknown[] = []): Target {
    const info = this.#types.find(type)
    return makeTarget(info?.name ?? String(type), name, info, init)
  }

  /** The target for a type that an app names. Refuses the mesh's own actors. */
  #appTarget(type: string | ActorClass, name: string, init: readonly unknown[] = []): Target {
    const target = this.#target(type, name, init)
    if (type !== RecheckLog) refuseReserved(target.type) // Only the gateway has that class.
    return target
  }

  #refTo(target: Target): AnyRef {
    const invoke = this.invokeOn(target)
    return makeRef(target, this.#harness?.invoke(invoke) ?? invoke)
  }

  invokeOn(target: Target): Invoke {
    return {
      call: (method, args, options) => this.#client.call(target, method, args, options),
      send: async (method, args, options) => {
        this.#checkOpen()
        await this.#client.send(target, method, args, options)
      },
      watch: (method, args, options) => this.#watch(target, method, args, options),
      presence: (value, options, identity) => {
        this.#checkOpen()
        const follow = this.#subscriptions.announce.bind(
          this.#subscriptions,
          target,
          checkedIdentity(identity),
        )
        return beginPresence(value, { target, options, clock: this.#clock, follow })
      },
      status: () => this.#statusOf(target.key),
      history: (options) => this.#historyOf(target, options),
    }
  }

  async #historyOf(target: Target, options: HistoryOptions | undefined): Promise<ActorHistory> {
    this.#checkOpen()
    checkHost(this.#mesh, 'reading a history')
    return this.#parts.history.list(await this.directory.entryOf(target.key), options)
  }

  #watch(
    target: Target,
    method: string,
    args: readonly unknown[] | Uint8Array,
    options: CallOptions,
  ): Watch<unknown> {
    const query = this.#client.queryOf(target, method, args)
    const follow = this.#subscriptions.follow.bind(this.#subscriptions, target, query)
    return new Reader({ target, method, options, clock: this.#clock, follow })
  }

  readonly #actor = ((type: string, name: string, ...init: unknown[]) =>
    this.#refTo(this.#appTarget(type, name, init))) as ActorContext['actor']

  readonly #waits = (actor: ActorKey): Waits =>
    new Waits(actor, this.#mesh.boot, ++this.#runs, this.#clock, this.#lookForCycle)

  readonly #lookForCycle = (waits: Waits): void => this.#cycles.look(waits)

  targetOf({ type, name, init }: Referent): Target {
    return { ...makeTarget(type, name, this.#types.find(type), []), init }
  }

  /** Makes the calls of worker threads through this peer. */
  #callsOfWorkers(): PeerCalls {
    const target = (referent: Referent): Target => {
      this.#checkOpen()
      return this.targetOf(referent)
    }
    return {
      call: (to, method, args, options) => this.#client.callBytes(target(to), method, args, options),
      send: (to, method, args, options) => this.#client.send(target(to), method, args, options),
      watch: (to, method, args) => this.#watch(target(to), method, args, {}),
      index: (type, name) => this.queries.index(type, name),
      states: (type, names, options) =>
        this.queries.states(this.#types.find(type)?.type ?? (type as never), names, options),
      changes: (type, options) => this.queries.changes(type, options),
      history: (of, options) => this.#historyOf(target(of), options),
      status: (of) => this.#statusOf(this.targetOf(of).key),
    }
  }

  #checkOpen(): void {
    if (this.#closed)
      throw new MeshUnavailableError('this node is closed: create another', { executed: 'no' })
  }

  #follow(): void {
    this.#mesh.onRegistry(() => {
      if (this.#closed) return
      this.#parts.inventories.registryChanged()
      this.#hosting.host.registryChanged()
      this.#client.registryChanged()
      this.jobs.registryChanged()
      this.consumers.registryChanged()
      this.deadLetters.registryChanged()
      this.queries.registryChanged()
      this.eraser.registryChanged()
      this.archiver.registryChanged()
    })
    this.#mesh.quota.onChange(() => {
      if (this.#closed) return
      this.#hosting.host.quotaChanged()
      if (this.#mesh.registry) this.consumers.registryChanged()
      if (!this.#mesh.quota.isFull) this.#client.look()
    })
    this.#mesh.onSealed((journal) => {
      if (this.#closed) return
      headStart(this.#parts, journal).catch(() => {}) // only a prefetch: loading an actor reports the error
    })
    this.#mesh.onSuggestedMove(
      (actor) => this.queries.migrator.mayMove(actor) && this.#hosting.host.mayMove(actor),
    )
    this.#mesh.onWay((peer, way) => {
      this.#client.wayChanged(peer, way)
      this.queries.wayChanged(peer, way)
    })
    this.#mesh.onRolled((from) => {
      this.#hosting.journals.rolled()
      this.#hosting.host.rolled(from)
    })
    this.#mesh.onFenced((old) => {
      if (this.#closed) return
      this.consumers.abort()
      this.#hosting.host.stop(new Fenced(old))
      this.#hosting = this.#makeHosting()
      this.#client.look()
    })
  }

  #makeHosting(): Hosting {
    return makeHosting({
      ...this.#parts,
      isOnDisk: (journal) => this.#parts.inventories.isOnDisk(journal),
      target: (key, bytes) => ({ ...this.#target(typeOfActor(key), nameOfActor(key)), init: bytes }),
      deliver: (call, over, waits) => this.#client.deliver(call, over, waits),
      eraseLetters: (actor, signal) => this.deadLetters.eraseSurely(actor, signal),
      reportUse: (...report) =>
        this.#client.call(
          this.#target(LIMITS_TYPE, shardOf(report[0].name)),
          'report',
          report,
        ) as Promise<LimitGrant>,
      indexing: this.queries.indexing,
      inputs: new Inputs({
        clock: this.#clock,
        followActor: (...followed) => this.#subscriptions.follow(...followed),
        followIndex: ({ type, index, selection, cut }, listener, relay) =>
          this.queries.index(type, index).follow(selection, listener, relay, cut),
        followState: ({ actor, info, cut }, ...watcher) => {
          const target = this.#target(typeOfActor(actor), nameOfActor(actor))
          const followChanges = (hear: Follower['hear']) =>
            this.#subscriptions.follow(target, CHANGES, hear, { onCost: undefined })
          return this.queries.followState({ actor, info, cut, followChanges }, ...watcher)
        },
      }),
      culprits: this.culprits,
      holdAlarm: this.#harness?.holdAlarm,
      onChange: this.#harness?.onChange,
      isLeaving: () => this.#isLeaving,
      openExecutor: this.#openExecutor,
      waits: this.#waits,
      coordinator: this.#coordinator,
      kv: this.kv,
      services: this.services,
      index: this.index,
      states: this.queries.states,
      changes: (type, options) => this.queries.changes(type, options),
      actor: this.#actor,
    })
  }

  #until(condition: () => boolean, timeoutMs: number): Promise<boolean> {
    return outside(() => pollUntil(this.#clock, condition, timeoutMs, () => this.#closed))
  }
}

/** How long a peer that leaves goes on making calls for an app that always has some open. */
export const LAST_CALLS_MS = 1000
