// The node that an app gets. It lasts as long as the app wants, also when the peer beneath it changes (current-peer.ts). So do its
// references, watches, sockets, feeds and listeners. Only the operations that need the data directory go to its holder.

import cluster from 'node:cluster'
import { randomUUID } from 'node:crypto'
import { resolve } from 'node:path'
import { rethrowUnless } from '../../checkpoint/expected-errors.ts'
import { checkUser, decodeUser, UnserialisableValue } from '../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { forgetMesh, noteMesh, writingFor } from '../../checkpoint/records/writing-mesh.ts'
import { machineOf, type PeerId, parseActorKey } from '../../mesh/ids.ts'
import type { ActorClass, AnyRef } from '../api/actor.ts'
import { BEFORE_LEAVE, type Drainable, type LeaveScope } from '../api/before-leave.ts'
import type { CallOptions } from '../api/call-options.ts'
import { CLOSE } from '../api/close.ts'
import { CodedError, MeshError } from '../api/errors.ts'
import type { ChangesOptions, IndexOf, QueryOptions, StatesOf } from '../api/indexes.ts'
import type { KeyValueStore } from '../api/kv.ts'
import type { LeaveOutcome, MeshNode, NodeEvents, NodeOptions } from '../api/node.ts'
import { outside } from '../api/running-call.ts'
import { needed, type Services } from '../api/services.ts'
import type { TransactionOptions, TransactionWork } from '../api/transactions.ts'
import type { Watch } from '../api/watch.ts'
import { MESH, type MeshHandle } from '../driver/mesh-handle.ts'
import { checkCaller } from '../driver/rights.ts'
import { CULPRITS, type Culprits } from '../kernel/activation/poison/culprits.ts'
import { throwHere } from '../kernel/call/call-errors.ts'
import { DEFAULT_TIMEOUT_MS } from '../kernel/call/long-calls.ts'
import { checkedOptions, makeRef } from '../kernel/call/ref.ts'
import { asNode, currentScope } from '../kernel/call/scope.ts'
import { encodedWithin, makeTarget, type Target } from '../kernel/call/target.ts'
import { indexThrough } from '../kernel/call/through.ts'
import { guardMembers, kvOfNode, QUERY_OF_NODE } from '../kernel/call/untracked.ts'
import { watchStrayErrors } from '../kernel/execute/stray-errors.ts'
import { LAST_CALLS_MS } from '../kernel/kernel.ts'
import { isBuiltIn, KV_TYPE, refuseReserved } from '../kernel/type/reserved.ts'
import { CLIENT_BYTES, memoryBudget } from '../limits/memory-budget.ts'
import { defaultLimits } from '../limits/runtime-limits.ts'
import { SocketHolder } from '../modules/connections/socket-holder.ts'
import { KeyValue } from '../modules/kv/kv.ts'
import { cursorOf } from '../modules/queries/feed/cursor.ts'
import { changeLoops } from '../modules/queries/feed/feed-loops.ts'
import { makeIndexRef, queriedIndex, queriedType, takeNames } from '../modules/queries/reads/index-ref.ts'
import { WatchReader, type WatchRelay } from '../modules/watches/reader.ts'
import { serveMetrics, unavailablePage } from '../ops/metrics/server.ts'
import {
  callOperation,
  isView,
  OPERATION_NAMES,
  OPERATIONS,
  type OperationName,
  type Operations,
  setOperation,
  type ViewName,
} from '../ops/operations.ts'
import { checkNodeOptions } from '../peer/checked-options.ts'
import { HolderLock } from '../peer/directory/holder-lock.ts'
import { guardedListener } from '../peer/node-events.ts'
import type { RealNode } from '../peer/real-node.ts'
import { meshErrorOf } from '../peer/transport-errors.ts'
import { realClock, realMemoryLimits, realPause, until } from '../ports/real-world.ts'
import { sleep, within } from '../ports/timing.ts'
import type { Runtime } from '../runtime.ts'
import { type PeerRoute, ROUTE } from '../web/http/route.ts'
import { type AskOptions, type Channel, ChannelClosed } from './channel.ts'
import { CurrentPeer, type PeerWaitOptions } from './current-peer.ts'
import { type Follow, LastingWatch, lastingChanges, lastingPath } from './lasting.ts'
import { ASK_NEXT_HOLDER, type HolderOperation } from './protocol.ts'
import { Tenancy, type TenancyInit } from './tenancy.ts'

type Type = string | ActorClass

interface NodeListener {
  readonly event: keyof NodeEvents
  readonly hear: (detail: object) => void
  /** Ends it at each peer. */
  readonly stops: Map<RealNode, () => void>
}

/** How long a leave waits for the actors to take the ends of its sockets. */
const LAST_SOCKETS_MS = 1000
/**
 * Closing a port resets the connections that arrive at that moment, and a proxy cannot repeat their POSTs. So the health checks
 * fail for this long first, while the servers go on.
 */
const LAME_DUCK_MS = 1000
/** The default time for requests that wait for no call. Docker kills a container after ten seconds. */
const REQUESTS_MS = 5000
/** Every peer of a process sees these, and the app should hear of each once. */
const EVENTS_OF_MESH: ReadonlySet<keyof NodeEvents> = new Set([
  'peer:joined',
  'peer:lost',
  'head:changed',
  'actor:recovered',
  'audit',
])

/** The codes with which a request fails when its peer reaches nobody. */
const UNANSWERED: ReadonlySet<string> = new Set([
  'CALL_TIMEOUT',
  'ACTOR_UNAVAILABLE',
  'MESH_UNAVAILABLE',
  'TRANSACTION_ABORTED',
  'TRANSACTION_LIMIT',
  'INDEX_NOT_READY',
])

export type ReloadableNode = MeshNode & Drainable & Pick<ProcessNode, 'reload'>

/** Apps call it through on-demand.ts, which describes it. */
export async function createNode(options: NodeOptions): Promise<ReloadableNode> {
  checkNodeOptions(options)
  return outside(() => ProcessNode.start(options)).catch((error) => Promise.reject(meshErrorOf(error)))
}

class ProcessNode {
  readonly dataDir: string
  readonly kv: KeyValueStore
  readonly [CLIENT_BYTES]: number
  readonly #current = new CurrentPeer()
  readonly #sockets: SocketHolder
  readonly #forTenancy: TenancyInit
  readonly #closed = Promise.withResolvers<void>()
  /** The peers that run in this process. */
  readonly #peers = new Set<RealNode>()
  readonly #listeners = new Set<NodeListener>()
  /** Each gives a peer the gateway's handler for one kind of request. */
  readonly #routed = new Map<unknown, (peer: RealNode) => void>()
  /** What has to end with the node. */
  readonly #stops: (() => void)[] = [() => forgetMesh(this.#known)]
  /** The mesh as the last peer knew it, for values that are encoded while the next peer starts. */
  readonly #known: { registry: { readonly version: number } | undefined } = { registry: undefined }
  #tenancy: Tenancy
  /** That which has started last. It answers `status()` and the like while an edited app starts. */
  #shown: Tenancy
  #isReloading = false
  readonly #drains: Parameters<Drainable[typeof BEFORE_LEAVE]>[0][] = []
  /** Defined from the start of a leave, if the process has servers. */
  #draining: Promise<unknown> | undefined
  #closesPort = false
  /** Somebody has asked a health check, and may send requests by its answer. */
  #isPolled = false

  static async start(options: NodeOptions): Promise<ReloadableNode> {
    const node = new ProcessNode(options)
    node.#stops.push(watchStrayErrors())
    let hasStarted = false
    try {
      if (options.metrics !== undefined) {
        const isShared = async () => !(await node.#forTenancy.lock.take())
        // The peer is admitted before `start` returns. A load balancer would find the app's own port closed in between.
        const page = async (path: string) => {
          const answer = await node.#tenancy.page(path)
          if (path === '/metrics' || path === '/livez' || answer[0] !== 200) return answer
          if (!hasStarted) return unavailablePage('this process is still starting')
          node.#isPolled = true
          return node.#closesPort ? unavailablePage('this process is ending') : answer
        }
        node.#stops.push(await serveMetrics(options.metrics, page, isShared, node.#tenancy.checked.logger))
      }
      await node.#begin()
      hasStarted = true
    } catch (error) {
      await node.#finish()
      throw error
    }
    for (const name of OPERATION_NAMES) {
      const method = isView(name)
        ? (...args: unknown[]) => node.#viewed(name, args)
        : (...args: unknown[]) => asNode(() => node.#method(name, args))
      setOperation(node, name, method)
    }
    return guardMembers('node', node as ProcessNode & Operations)
  }

  private constructor(options: NodeOptions) {
    this.dataDir = resolve(options.dataDir)
    const { limits, clientBytes } = memoryBudget(Number(options.memoryBytes) || undefined, realMemoryLimits())
    const [current, makeRef] = [this.#current, this.#makeRef]
    this[CLIENT_BYTES] = clientBytes
    this.#sockets = new SocketHolder({
      clock: realClock,
      limits,
      logger: { warn: (...line) => this.#tenancy.checked.logger.warn(...line) },
      makeRef,
      checkOpen: () => {
        if (current.isClosed) throw current.closedError()
        if (current.ready) checkCaller(current.ready[MESH], 'a connection')
      },
      self: () => this.peerId as PeerId,
      newKey: randomUUID,
      pathTo: (request) => lastingPath(current, request),
    })
    this.#forTenancy = {
      current,
      makeRef,
      lock: new HolderLock(this.dataDir),
      assembled: (peer) => this.#assembled(peer),
      endClients: () => this.#endClients('member'),
    }
    this.#tenancy = new Tenancy(options, this.#forTenancy)
    this.#shown = this.#tenancy
    const kv = new KeyValue({
      mesh: this.#known,
      call: (shard, ...call) => this.#call(this.#target(KV_TYPE, shard), ...call),
      watch: (shard, ...watch) => this.#watch(this.#target(KV_TYPE, shard), ...watch),
      makeRef: ({ type, name, init }) => this.#refTo({ ...this.#target(type, name), init, isOfNode: true }),
      clock: realClock,
      closed: () => current.isClosed,
    })
    this.kv = kvOfNode(kv)
  }

  // Its life

  get closed(): Promise<void> {
    return this.#closed.promise
  }

  [BEFORE_LEAVE](drain: (scope: LeaveScope) => Promise<unknown>): void {
    this.#drains.push(drain)
  }

  async leave(): Promise<LeaveOutcome> {
    const ending = this.#endClients('process')
    if (ending) await ending
    const outcome = await this.#tenancy.leave()
    await this.#finish()
    return outcome
  }

  async [CLOSE](): Promise<void> {
    await this.#tenancy.stop('close')
    await this.#finish()
  }

  /**
   * Restarts with an edited app, as a deployment would. If that fails, it rejects, and `fallback` runs. Must overlap neither
   * with itself nor with the end.
   */
  async reload(options: NodeOptions, fallback: NodeOptions): Promise<void> {
    const next = new Tenancy(options, this.#forTenancy)
    this.#isReloading = true
    await this.#tenancy.stop('reload')
    this.#tenancy = next
    this.#isReloading = false
    try {
      await this.#begin()
    } catch (error) {
      this.#tenancy = new Tenancy(fallback, this.#forTenancy)
      await this.#begin().catch((cause) =>
        this.#fail(`neither the edited app nor the last one starts: ${cause}`),
      )
      throw error
    }
  }

  /** Lets the requests of the process's servers finish, and then closes its sockets. Undefined if it has neither. */
  #endClients(scope: LeaveScope): Promise<void> | undefined {
    if (this.#drains.length === 0) return this.#closeSockets()
    this.#draining ??= this.#drain(scope)
    return this.#draining.then(() => this.#closeSockets())
  }

  async #drain(scope: LeaveScope): Promise<void> {
    const { holding, checked } = this.#tenancy
    const hasOthers = holding === undefined || (holding.admin.status().processes?.length ?? 0) > 1
    // The other workers of a cluster go on serving the same port.
    this.#closesPort = !(cluster.isWorker && scope === 'process' && hasOthers)
    if (this.#closesPort && this.#isPolled) await sleep(realClock, LAME_DUCK_MS)
    const drains = Promise.allSettled(this.#drains.map((drain) => drain(scope)))
    await this.#awaitRequests(drains, checked.settings.leaveTimeoutMs)
  }

  /**
   * An event stream of the app never ends, and must not keep the process until its manager kills it. So unless the app has chosen
   * its time, requests get more than `REQUESTS_MS` only while the app makes calls, for which they may be waiting.
   */
  async #awaitRequests(requests: Promise<unknown>, timeoutMs: number): Promise<void> {
    let haveEnded = false
    void requests.then(() => (haveEnded = true))
    let endsAt = performance.now() + (this.#tenancy.hasOwnLeaveTimeout ? timeoutMs : REQUESTS_MS)
    await until(() => {
      const now = performance.now()
      if (this.#current.newest?.runtime.hasOwnCalls) endsAt = Math.max(endsAt, now + LAST_CALLS_MS)
      return haveEnded || now >= endsAt
    }, timeoutMs)
  }

  /** Undefined if no socket has to be closed. */
  #closeSockets(): Promise<void> | undefined {
    const ends = this.#sockets.leave().map(({ ended }) => ended)
    if (ends.length === 0) return undefined
    return within(realClock, Promise.all(ends), LAST_SOCKETS_MS, undefined).then(() => {})
  }

  async #begin(): Promise<void> {
    const tenancy = this.#tenancy
    await tenancy.start()
    this.#shown = tenancy
    tenancy.ended.then(
      () => (this.#isReloading ? undefined : this.#finish()),
      (error) =>
        this.#fail(`this process stops, because it cannot go on with ${this.dataDir}: ${error.message}`),
    )
  }

  #fail(text: string): Promise<void> {
    this.#tenancy.checked.logger.fatal(text)
    for (const { event, hear } of this.#listeners) if (event === 'warning') hear({ code: 'STOPPED', text })
    return this.#finish()
  }

  async #finish(): Promise<void> {
    this.#sockets.stop()
    this.#current.close()
    await realPause() // Event streams pass the end of their watches on, before an app closes its server or exits.
    await this.#forTenancy.lock.unlock()
    for (const stop of this.#stops.splice(0)) stop()
    this.#closed.resolve()
  }

  #assembled(peer: RealNode): () => void {
    this.#peers.add(peer)
    const follow = (): void => {
      const version = peer[MESH].registry?.version
      if (version === undefined || !this.#peers.has(peer) || this.#current.isClosed) return
      this.#known.registry = { version }
      noteMesh(this.#known)
    }
    peer[MESH].onRegistry(follow)
    follow()
    for (const register of this.#routed.values()) register(peer)
    for (const listener of this.#listeners) this.#listenAt(peer, listener)
    return () => {
      this.#peers.delete(peer)
      for (const { stops } of this.#listeners) stops.delete(peer)
    }
  }

  // Which peer takes a request

  /** Undefined if the request has to wait for the next peer. The code of an actor stays with the peer that runs it. */
  #peer(): RealNode | undefined {
    const scope = currentScope()
    if (scope === undefined) return this.#current.ready
    const actor = scope.chain.at(-1)
    const runsActor = ({ [MESH]: { registry, boot } }: RealNode) =>
      registry?.shards.of(actor!)?.owner === boot
    const owner =
      this.#peers.size > 1 && actor !== undefined ? this.#peers.values().find(runsActor) : undefined
    return owner ?? (this.#peers.size === 1 ? this.#peers.values().next().value : this.#current.newest)
  }

  #withPeer<Result>(
    request: (peer: RealNode) => Promise<Result>,
    options?: PeerWaitOptions,
  ): Promise<Result> {
    const peer = currentScope() && this.#peer()
    const answer = peer ? (async () => request(peer))() : this.#current.run(request, options)
    return this.#tenancy.attached ? answer.catch(this.#nameSilentHolder) : answer
  }

  /** A transaction or a query knows only that no answer came. */
  readonly #nameSilentHolder = (error: unknown): never => {
    const why = this.#tenancy.holderWatch.whySilent()
    const isUnanswered = error instanceof MeshError && UNANSWERED.has(error.code)
    if (why === undefined || !isUnanswered || error.message.includes(this.dataDir)) throw error
    const message = `${why}. Meanwhile: ${error.message}`
    throw Object.assign(error, { message, stack: error.stack?.replace(error.message, () => message) })
  }

  // References

  readonly actor = ((type: Type, name: string, ...init: unknown[]) =>
    this.#refTo(this.#appTarget(type, name, init))) as MeshNode['actor']

  async call(
    type: string,
    name: string,
    method: string,
    args: readonly unknown[],
    options?: CallOptions,
  ): Promise<unknown> {
    return await this.#call(this.#appTarget(type, name), method, args, checkedOptions(options))
  }

  #target(type: Type, name: string, init: readonly unknown[] = []): Target {
    const info = this.#tenancy.types.find(type)
    return writingFor(this.#known, () => makeTarget(info?.name ?? String(type), name, info, init))
  }

  #appTarget(type: Type, name: string, init?: readonly unknown[]): Target {
    const target = this.#target(type, name, init)
    if (!isBuiltIn(type)) refuseReserved(target.type) // Only this package has such classes.
    return { ...target, isOfNode: true }
  }

  readonly #makeRef: MakeRef = ({ type, name, init }) => this.#refTo({ ...this.#target(type, name), init })

  #refTo(target: Target): AnyRef {
    return makeRef(target, {
      call: (method, args, options) => this.#call(target, method, args, options),
      send: (method, args, options) => this.#send(target, method, args, options),
      watch: (method, args, options) => this.#watch(target, method, args, options),
      connect: (given, options) => this.#sockets.connect(target, given, options),
      status: () => this.#newest.runtime.invokeOn(target).status?.(),
      history: (given) => this.#withPeer((peer) => peer.runtime.invokeOn(target).history!(given)),
    })
  }

  #call(target: Target, method: string, args: readonly unknown[], options: CallOptions): Promise<unknown> {
    return (
      this.#peer()?.runtime.client.call(target, method, args, options) ??
      this.#callLater(target, method, args, options).catch(throwHere)
    )
  }

  #encoded(target: Target, method: string, values: readonly unknown[]): Uint8Array {
    return writingFor(this.#known, () => encodedWithin(target, method, values, defaultLimits.maxBytes))
  }

  /** The arguments are encoded now, because the app may change them while the call waits. */
  async #callLater(target: Target, method: string, values: readonly unknown[], options: CallOptions) {
    const args = this.#encoded(target, method, values)
    const call = ({ runtime }: RealNode) =>
      runtime.client.callBytes(runtime.targetOf(target), method, args, options)
    return decodeUser(await this.#current.wait(call, options), this.#makeRef)
  }

  async #send(
    target: Target,
    method: string,
    values: readonly unknown[],
    options: CallOptions,
  ): Promise<void> {
    const peer = this.#peer()
    if (peer !== undefined) return peer.runtime.invokeOn(target).send(method, values, options)
    const args = this.#encoded(target, method, values)
    await this.#current.wait(({ runtime }) =>
      runtime.client.send(runtime.targetOf(target), method, args, options),
    )
  }

  #watch(target: Target, method: string, values: readonly unknown[], options: CallOptions): Watch<unknown> {
    const peer = this.#peer()
    if (peer && currentScope()) return peer.runtime.invokeOn(target).watch(method, values, options)
    const args =
      peer?.runtime.watches.queryOf(target, method, values).args ?? this.#encoded(target, method, values)
    return this.#reader(target.key, method, options, (relay) => (runtime, listener) => {
      const own = runtime.targetOf(target)
      const query = {
        ...runtime.watches.queryOf(own, method, args),
        ...(options.durability && { isSynced: true as const }),
      }
      return runtime.watches.subscriptions.follow(own, query, listener, relay)
    })
  }

  #reader(
    key: string,
    method: string,
    options: CallOptions,
    follow: (relay: WatchRelay | undefined) => Follow,
  ): Watch<unknown> {
    if (this.#current.isClosed) throw this.#current.closedError()
    return new WatchReader({
      target: { key: parseActorKey(key) },
      method,
      options,
      clock: realClock,
      follow: (listener, relay) => new LastingWatch(this.#current, follow(relay), listener),
    })
  }

  // Transactions and queries

  transaction<Result>(work: TransactionWork<Result>, options: TransactionOptions = {}): Promise<Result> {
    return this.#withPeer((peer) => peer.transaction(work, options), options)
  }

  readonly index = ((given: Type, index: string) => {
    const what = `${queriedIndex(this.#tenancy.types, given, index).type}.indexes.${index}`
    const at = (runtime: Runtime) => runtime.queries.index(given, index)
    const ref = makeIndexRef({
      select: (selection, options) =>
        this.#withPeer(({ runtime }) => at(runtime).select(selection, options), options),
      status: (options) => this.#withPeer(({ runtime }) => at(runtime).status(options), options),
      watch: (selection, options) =>
        this.#reader(
          what,
          'watch',
          options,
          (relay) => (runtime, listener) => at(runtime).follow(selection, listener, relay),
        ),
    })
    return indexThrough(ref, QUERY_OF_NODE)
  }) as IndexOf

  readonly states = (async (given: Type, all: Iterable<string>, options: QueryOptions = {}) => {
    const names = takeNames(all) ?? all // The app may change its list while the read waits for a peer.
    return this.#withPeer((peer) => asNode(() => peer.states(given as never, names, options)), options)
  }) as StatesOf

  readonly changes = ((given: Type, options: ChangesOptions = {}) => {
    const { type } = queriedType(this.#tenancy.types, given)
    const { after, follow, allowPartial } = options
    if (after !== undefined && after !== null) cursorOf(after)
    return changeLoops(type, options, (signal) => {
      const batches = lastingChanges(this.#current, given, { after, follow, allowPartial, signal })
      return async () => (await outside(() => batches.next())).value
    })
  }) as MeshNode['changes']

  // The rest of the API

  /** Answers the methods that cannot wait, also while the next peer starts. */
  get #newest(): RealNode {
    return this.#current.newest!
  }
  get peerId(): string {
    return machineOf(this.#newest[MESH].self)
  }
  get name(): string {
    return (this.#shown.holding ?? this.#shown.view!.status).name
  }
  get dashboard(): string | undefined {
    return this.#shown.dashboard
  }
  get services(): Services {
    return needed(this.#tenancy.services ?? this.#shown.services)
  }
  get [MESH](): MeshHandle {
    return this.#newest[MESH]
  }
  get [CULPRITS](): Culprits {
    return this.#newest[CULPRITS]
  }

  readonly [ROUTE]: PeerRoute = {
    mesh: () => this[MESH],
    answer: (request, handler) => this.#route(request.kind, (peer) => peer[MESH].answer(request, handler)),
    onCutOff: (listener) => this.#route(listener, (peer) => peer[MESH].onCutOff(listener)),
  }

  /** Runs `register` for each present and later peer, in place of the one that had this key. */
  #route(key: unknown, register: (peer: RealNode) => void): void {
    this.#routed.set(key, register)
    for (const peer of this.#peers) register(peer)
  }

  /** The status is that of the machine, so only its holder knows it. */
  #viewed(name: ViewName, args: readonly unknown[]): unknown {
    const { holding, view, holderWatch } = this.#shown
    if (name !== 'admin.status') return callOperation(this.#newest, name, args)
    if (holding) return holding.admin.status()
    const own = this.#newest.failure?.message ?? holderWatch.whySilent()
    const warnings = [...(own === undefined ? [] : [own]), ...view!.status.warnings]
    return { ...view!.status, warnings, attached: true }
  }

  async #method(name: OperationName, args: readonly unknown[]): Promise<unknown> {
    const run = (peer: RealNode) => callOperation(peer, name, args) as Promise<unknown>
    if (OPERATIONS[name].kind === 'local' || OPERATIONS[name].namesFile?.(args)) return this.#withPeer(run)
    const isHolding = (): boolean => {
      const [{ ready }, { holding, serving }] = [this.#current, this.#tenancy]
      return ready !== undefined && (ready === holding || serving !== undefined)
    }
    const { holding } = this.#tenancy
    // The code of an actor must not wait for the end of its own peer.
    if (holding && currentScope() !== undefined && this.#peer() === holding) return run(holding)
    for (let ended: Channel | undefined; ;) {
      const isThere = () =>
        isHolding() || (this.#tenancy.channel?.isOpen === true && this.#tenancy.channel !== ended)
      const { holderWatch } = this.#tenancy
      if (!isThere() && !(await until(() => isThere() || this.#current.isClosed, DEFAULT_TIMEOUT_MS)))
        throw new MeshError(
          'MESH_UNAVAILABLE',
          holderWatch.whySilent() ??
            `no process holds ${this.dataDir} at present. Check that the server runs, and try again`,
          { executed: 'no' },
        )
      if (isHolding()) return this.#current.run(() => run(this.#tenancy.holding!))
      if (this.#current.isClosed) throw this.#current.closedError()
      ended = this.#tenancy.channel!
      try {
        const asking = ended.ask('operation', ...this.#requestFor(name, args))
        if (await holderWatch.unlessFrozen(asking.then(() => true))) return await asking
        const message = `node.${name} has no answer, and may still take effect: ${holderWatch.whySilent()}`
        throw new MeshError('MESH_UNAVAILABLE', message, { executed: 'unknown' })
      } catch (error) {
        if (error instanceof CodedError && error.code === ASK_NEXT_HOLDER) continue
        if (!(error instanceof ChannelClosed)) throw error
        if (OPERATIONS[name].kind === 'once')
          throw new MeshError(
            'MESH_UNAVAILABLE',
            `the process that held ${this.dataDir} has ended during node.${name}. It may have taken effect, so look before you repeat it`,
            { executed: 'unknown' },
          )
      }
    }
  }

  #requestFor(name: OperationName, given: readonly unknown[]): readonly [HolderOperation, AskOptions] {
    const args = given.map((type) =>
      typeof type === 'function' ? this.#tenancy.types.find(type as ActorClass)!.name : type,
    )
    const { signal, onProgress, ...options } = Object(args.at(-1))
    const hasOptions = (signal ?? onProgress) !== undefined
    if (hasOptions) args.pop()
    try {
      writingFor(this.#known, () => checkUser(args, 'arguments'))
    } catch (cause) {
      rethrowUnless(cause, UnserialisableValue)
      throw new MeshError('BAD_INPUT', `${name}: ${cause.message}. Give plain data`, { cause })
    }
    const operation = {
      name,
      args,
      options: hasOptions ? options : undefined,
      hasProgress: onProgress !== undefined,
    }
    return [operation, { signal, back: (progress) => void onProgress(progress) }]
  }

  on<E extends keyof NodeEvents>(event: E, listener: (detail: NodeEvents[E]) => void): () => void {
    const hear = guardedListener(event, listener, (...line) => this.#tenancy.checked.logger.warn(...line))
    const added: NodeListener = { event, hear: hear as NodeListener['hear'], stops: new Map() }
    for (const peer of this.#peers) this.#listenAt(peer, added)
    this.#listeners.add(added)
    return () => {
      this.#listeners.delete(added)
      for (const stop of added.stops.values()) stop()
    }
  }

  #listenAt(peer: RealNode, { event, hear, stops }: NodeListener): void {
    const isHeard = (): boolean => !EVENTS_OF_MESH.has(event) || peer === this.#current.newest
    stops.set(
      peer,
      peer.on(event, (detail) => isHeard() && hear(detail)),
    )
  }
}
