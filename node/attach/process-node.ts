// The node that an app gets. It lasts as long as the app wants, whichever process runs the peer meanwhile (ADR 0078). So do
// its references, watches, sockets, feeds and listeners.
//
// While this process is the holder, a request goes straight to its peer. So does every request of an actor's code, which ends
// with that peer. All others go to forwarder.ts.

import { randomUUID } from 'node:crypto'
import { resolve } from 'node:path'
import { checkUser, decodeUser } from '../../checkpoint/records/codec.ts'
import type { MakeRef, Referent } from '../../checkpoint/records/reference.ts'
import { type PeerId, parseActorKey } from '../../mesh/ids.ts'
import { shardNumberOf } from '../../mesh/registry/shard-table.ts'
import type { ActorClass, AnyRef } from '../api/actor.ts'
import type { CallOptions } from '../api/call-options.ts'
import { CLOSE } from '../api/close.ts'
import { BadInputError, MeshUnavailableError } from '../api/errors.ts'
import type { Change, ChangesOptions, IndexOf, QueryOptions, StatesOf } from '../api/indexes.ts'
import type { ImportedActor } from '../api/inspection.ts'
import type { KeyValueStore } from '../api/kv.ts'
import type { LeaveOutcome, MeshNode, NodeEvents, NodeOptions } from '../api/node.ts'
import { outside } from '../api/running-call.ts'
import { needed, type Services } from '../api/services.ts'
import type { ActorStatus } from '../api/status.ts'
import type { TransactionOptions, TransactionWork } from '../api/transactions.ts'
import type { Watch } from '../api/watch.ts'
import { MESH, type MeshHandle } from '../driver/mesh-handle.ts'
import { checkCaller } from '../driver/rights.ts'
import { CULPRITS, type Culprits } from '../kernel/activation/culprits.ts'
import { about, throwHere } from '../kernel/call/call-errors.ts'
import { checkedOptions, makeRef } from '../kernel/call/ref.ts'
import { asNode, currentScope, OF_NODE } from '../kernel/call/scope.ts'
import { encodedWithin, makeTarget, type Target } from '../kernel/call/target.ts'
import { Bypass, indexThrough, kvThrough } from '../kernel/call/through.ts'
import { watchStrayErrors } from '../kernel/execute/stray-errors.ts'
import { fromFrame, typeOfError } from '../kernel/messages/remote-error.ts'
import { isBuiltIn, KV_TYPE, refuseReserved } from '../kernel/type/reserved.ts'
import { CLIENT_BYTES, memoryBudget } from '../limits/memory-budget.ts'
import { defaultLimits, weightOfCall } from '../limits/runtime-limits.ts'
import { SocketHolder } from '../modules/connections/socket-holder.ts'
import { KeyValue } from '../modules/kv/kv.ts'
import type { PassEnd } from '../modules/queries/feed/change-feed.ts'
import { cursorOf } from '../modules/queries/feed/cursor.ts'
import { feedLoops, onceEach, type ReadBatch } from '../modules/queries/feed/feed-loops.ts'
import type { Selection } from '../modules/queries/query-requests.ts'
import { makeIndexRef, namesIn, queriedIndex, queriedType } from '../modules/queries/reads/index-ref.ts'
import { WatchReader } from '../modules/watches/reader.ts'
import { serveMetrics } from '../ops/metrics/server.ts'
import { isView, OPERATION_NAMES, OPERATIONS, type OperationName, type ViewName } from '../ops/operations.ts'
import { checkOptions } from '../peer/checked-options.ts'
import { HolderLock } from '../peer/directory/holder-lock.ts'
import type { Node } from '../peer/node.ts'
import { guardedListener } from '../peer/node-events.ts'
import { meshErrorOf } from '../peer/transport-errors.ts'
import { realClock, realMemoryLimits, realPause } from '../ports/real-world.ts'
import { within } from '../ports/timing.ts'
import { tracing } from '../ports/tracing.ts'
import { ROUTE, routeOf, type StreamRoute } from '../web/http/streams.ts'
import { type Channel, ChannelClosed } from './channel.ts'
import { LAST_SOCKETS_MS, pathThrough } from './connections.ts'
import { Forwarder, type HolderRequest, nodeClosed } from './forwarder.ts'
import type { AttachKind, Queried, WatchSource } from './protocol.ts'
import { Tenancy, type TenancyInit } from './tenancy.ts'
import { currentRun, forwardTransaction } from './transactions.ts'
import { type Holders, LastingWatch } from './watches.ts'

type Type = string | ActorClass

export type ReloadableNode = MeshNode & Pick<ProcessNode, 'reload'>

/** Apps call it through on-demand.ts, which describes it. */
export async function createNode(options: NodeOptions): Promise<ReloadableNode> {
  checkOptions(options)
  return outside(() => ProcessNode.start(options)).catch((error) => Promise.reject(meshErrorOf(error)))
}

class ProcessNode {
  readonly dataDir: string
  readonly kv: KeyValueStore
  readonly [CLIENT_BYTES]: number
  readonly #forwarder: Forwarder
  readonly #holders: Holders
  readonly #sockets: SocketHolder
  readonly #forTenancy: TenancyInit
  readonly #closed = Promise.withResolvers<void>()
  readonly #warningListeners = new Set<(warning: NodeEvents['warning']) => void>()
  /** What has to end with the node. */
  readonly #stops: (() => void)[] = []
  #tenancy: Tenancy
  /** That which has started last. It answers `status()` and the like while an edited app starts. */
  #shown: Tenancy
  #isReloading = false
  #receive: TenancyInit['receive'] = () => 'gone'

  static async start(options: NodeOptions): Promise<ReloadableNode> {
    const node = new ProcessNode(options)
    node.#stops.push(watchStrayErrors())
    try {
      if (options.metrics !== undefined) {
        const isShared = async () => !(await node.#forTenancy.lock.take())
        const page = (path: string) => node.#tenancy.page(path)
        node.#stops.push(await serveMetrics(options.metrics, page, isShared, node.#tenancy.checked.logger))
      }
      await node.#begin()
    } catch (error) {
      await node.#finish()
      throw error
    }
    const methods = OPERATION_NAMES.map((name) => [
      name,
      isView(name)
        ? () => node.#viewed(name)
        : (...args: unknown[]) => asNode(() => node.#method(name, args)),
    ])
    return Object.assign(node, Object.fromEntries(methods) as Pick<MeshNode, OperationName>)
  }

  private constructor(options: NodeOptions) {
    this.dataDir = resolve(options.dataDir)
    const { limits, clientBytes } = memoryBudget(Number(options.memoryBytes) || undefined, realMemoryLimits())
    const [forwarder, makeRef] = [new Forwarder(this.dataDir, limits.pendingBytes), this.#makeRef]
    this[CLIENT_BYTES] = clientBytes
    this.#forwarder = forwarder
    this.#holders = { forwarder, makeRef, peer: () => this.#tenancy.peer }
    this.#sockets = new SocketHolder({
      clock: realClock,
      limits,
      logger: { warn: (...line) => this.#tenancy.checked.logger.warn(...line) },
      makeRef,
      checkOpen: () => {
        if (forwarder.isClosed) throw nodeClosed('no')
        if (this.#tenancy.direct) checkCaller(this.#tenancy.direct[MESH], 'a connection')
      },
      self: () => this.peerId as PeerId,
      newKey: randomUUID,
      pathTo: (request) => pathThrough(forwarder, request),
    })
    this.#forTenancy = {
      forwarder,
      makeRef,
      lock: new HolderLock(this.dataDir),
      receive: (batch) => this.#receive(batch),
      closeSockets: () => this.#closeSockets(),
    }
    this.#tenancy = new Tenancy(options, this.#forTenancy)
    this.#shown = this.#tenancy
    const kv = new KeyValue({
      call: (shard, ...call) => this.#call(this.#target(KV_TYPE, shard), ...call),
      watch: (shard, ...watch) => this.#watch(this.#target(KV_TYPE, shard), ...watch),
      makeRef: ({ type, name, init }) => this.#refTo({ ...this.#target(type, name), init, isOfNode: true }),
      clock: realClock,
      closed: () => forwarder.isClosed,
    })
    this.kv = kvThrough(kv, OF_NODE)
  }

  // Its life

  get closed(): Promise<void> {
    return this.#closed.promise
  }

  async leave(): Promise<LeaveOutcome> {
    const closing = this.#closeSockets()
    if (closing) await closing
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
    for (const listener of this.#warningListeners) listener({ code: 'STOPPED', text })
    return this.#finish()
  }

  async #finish(): Promise<void> {
    this.#sockets.stop()
    this.#forwarder.close()
    await realPause() // Event streams pass the end of their watches on, before an app closes its server or exits.
    await this.#forTenancy.lock.unlock()
    for (const stop of this.#stops.splice(0)) stop()
    this.#closed.resolve()
  }

  // The two ways

  /** The peer, if the running code can use it directly. */
  #peer(): Node | undefined {
    if (currentScope() !== undefined) return this.#tenancy.peer
    return currentRun() ? undefined : this.#tenancy.direct
  }

  async #forward<K extends AttachKind>(request: HolderRequest<K>): Promise<unknown> {
    if (currentScope() !== undefined)
      throw new MeshUnavailableError(
        `${request.what} comes from an actor that does not run on this node, or has left it. Use this.context in an actor`,
        { executed: 'no' },
      )
    const run = currentRun()
    if (run === undefined && request.to !== undefined) Bypass.note(request.to)
    try {
      return await this.#forwarder.ask({ ...request, run })
    } catch (error) {
      if (!(error instanceof ChannelClosed)) throw error
      const next = run
        ? 'The transaction runs again'
        : 'It may have taken effect, so look before you repeat it'
      throw new MeshUnavailableError(
        `the process that held ${this.dataDir} has ended during ${request.what}. ${next}`,
        {
          executed: run ? 'no' : 'unknown',
        },
      )
    }
  }

  async #either<Result>(
    directly: (peer: Node) => Promise<Result>,
    otherwise: () => Promise<unknown>,
  ): Promise<Result> {
    const [peer, tenancy] = [this.#peer(), this.#tenancy]
    if (peer === undefined) return otherwise() as Promise<Result>
    if (currentScope() !== undefined) return directly(peer)
    tenancy.directRequests++
    try {
      return await directly(peer)
    } finally {
      tenancy.directRequests--
    }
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
    return makeTarget(info?.name ?? String(type), name, info, init)
  }

  #appTarget(type: Type, name: string, init?: readonly unknown[]): Target {
    const target = this.#target(type, name, init)
    if (!isBuiltIn(type)) refuseReserved(target.type) // Only this package has such classes.
    return { ...target, isOfNode: true }
  }

  readonly #makeRef: MakeRef = ({ type, name, init }) => this.#refTo({ ...this.#target(type, name), init })

  #refTo(target: Target): AnyRef {
    const { key } = target
    return makeRef(target, {
      call: (method, args, options) => this.#call(target, method, args, options),
      send: (method, args, options) => this.#send(target, method, args, options),
      watch: (method, args, options) => this.#watch(target, method, args, options),
      connect: (given, options) => this.#sockets.connect(target, given, options),
      status: () => this.#statusOf(target),
      history: (given) =>
        this.#either(
          (peer) => peer.runtime.invokeOn(target).history(given),
          () =>
            this.#forward({
              kind: 'history',
              what: `the history of ${key}`,
              body: () => ({ target: referentOf(target), given }),
              lasts: 'at the holder',
            }),
        ),
    })
  }

  #call(target: Target, method: string, args: readonly unknown[], options: CallOptions): Promise<unknown> {
    return (
      this.#peer()?.runtime.client.call(target, method, args, options) ??
      this.#forwardCall(target, method, args, options).catch(throwHere)
    )
  }

  async #forwardCall(
    target: Target,
    method: string,
    args: readonly unknown[],
    options: CallOptions,
  ): Promise<unknown> {
    const span = tracing.tracer?.call({ type: target.type, method })
    try {
      const result = await this.#forward({
        kind: 'call',
        ...callTo(target, method, args, options),
        trace: span?.headers,
      })
      span?.end(undefined)
      return decodeUser(result as Uint8Array, this.#makeRef)
    } catch (error) {
      span?.end(typeOfError(error))
      throw about(target.key, error)
    }
  }

  async #send(target: Target, method: string, args: readonly unknown[], options: CallOptions): Promise<void> {
    const peer = this.#peer()
    if (peer !== undefined) return peer.runtime.invokeOn(target).send(method, args, options)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const call = callTo(target, method, args, options)
    this.#forward({
      kind: 'send',
      ...call,
      body: () => ({ ...call.body(), workVersion: target.info?.workVersion }),
      trace: tracing.tracer?.later(),
      lasts: 'for ever',
      back: () => resolve(),
    }).catch((err) => {
      reject(err)
      const warn = () =>
        this.#tenancy.checked.logger.warn({ err }, `a send of ${call.what} is lost unless its method has run`)
      promise.then(warn, () => {})
    })
    return promise
  }

  #watch(target: Target, method: string, values: readonly unknown[], options: CallOptions): Watch<unknown> {
    const peer = this.#peer()
    if (peer && currentScope()) return peer.runtime.invokeOn(target).watch(method, values, options)
    const args =
      peer?.runtime.watches.queryOf(target, method, values).args ??
      encodedWithin(target, method, values, defaultLimits.maxBytes)
    const source = {
      target: referentOf(target),
      method,
      args,
      ...(options.durability && { isSynced: true as const }),
    }
    return this.#reader(target.key, method, options, () => source)
  }

  #reader(
    key: string,
    method: string,
    options: CallOptions,
    source: (channel: Channel) => WatchSource,
  ): Watch<unknown> {
    if (this.#forwarder.isClosed) throw nodeClosed('no')
    return new WatchReader({
      target: { key: parseActorKey(key) },
      method,
      options,
      clock: realClock,
      follow: (listener, relay) => new LastingWatch(this.#holders, source, { listener, relay }),
    })
  }

  #statusOf(target: Target): ActorStatus | undefined {
    const { peer } = this.#shown
    if (peer !== undefined) return peer.runtime.invokeOn(target).status()
    const groups = this.#viewed('groups').filter(({ type }) => type === target.type)
    const group =
      groups.find(({ name }) => name === target.name) ??
      groups.find(({ shard }) => shard && shard.number === shardNumberOf(target.key, shard.of))
    if (group === undefined) return undefined
    const { shard: _, count: __, ...status } = group
    return { ...status, name: target.name }
  }

  // Transactions and queries

  transaction<Result>(work: TransactionWork<Result>, options: TransactionOptions = {}): Promise<Result> {
    return this.#either(
      (peer) => peer.transaction(work, options),
      () =>
        forwardTransaction(
          this.#forwarder,
          { node: this as unknown as MeshNode, makeRef: this.#makeRef },
          work,
          options,
        ),
    )
  }

  readonly index = ((given: Type, index: string) => {
    const what = `${queriedIndex(this.#tenancy.types, given, index).type}.indexes.${index}`
    const at = (peer: Node) => peer.runtime.queries.index(given, index)
    const named = (channel: Channel) => ({ type: this.#queried(given, channel), index })
    const select = (selection: Selection | undefined, options: QueryOptions) => () =>
      this.#forward({ kind: 'select', what, options, body: (channel) => ({ ...named(channel), selection }) })
    const ref = makeIndexRef({
      select: (selection, options) =>
        this.#either((peer) => at(peer).select(selection, options), select(selection, options)),
      status: (options) => this.#either((peer) => at(peer).status(options), select(undefined, options)),
      watch: (selection, options) =>
        this.#reader(what, 'watch', options, (channel) => ({ ...named(channel), selection })),
    })
    return indexThrough(ref, OF_NODE)
  }) as IndexOf

  readonly states = ((given: Type, all: Iterable<string>, options: QueryOptions = {}) =>
    this.#either(
      (peer) => asNode(() => peer.states(given as never, all, options)),
      () => {
        const { type } = queriedType(this.#tenancy.types, given)
        const names = namesIn(type, all)
        const body = (channel: Channel) => ({ type: this.#queried(given, channel), names })
        return this.#forward({ kind: 'states', what: `a read of states of ${type}`, options, body })
      },
    )) as StatesOf

  readonly changes = ((given: Type, options: ChangesOptions = {}) => {
    const { type } = queriedType(this.#tenancy.types, given)
    if (options.after !== undefined && options.after !== null) cursorOf(options.after)
    return feedLoops(type, options, (signal) => this.#feed(given, options, signal))
  }) as MeshNode['changes']

  /** The holder reads on when the app asks for more. The next holder begins after the last change that has arrived [finite-pass-keeps-cut]. */
  #feed(given: Type, { after, follow }: ChangesOptions, signal: AbortSignal): ReadBatch {
    const changes = new TransformStream<readonly Change[], readonly Change[]>()
    const [writer, reader] = [changes.writable.getWriter(), changes.readable.getReader()]
    let end: PassEnd | undefined
    const reading = this.#forwarder.ask({
      kind: 'changes',
      what: 'a feed',
      body: (channel) => ({ type: this.#queried(given, channel), after, follow, end }),
      back: ([batch, itsEnd]) => {
        end ??= itsEnd
        after = batch.at(-1)!.cursor
        return writer.write(batch)
      },
      options: { signal },
      lasts: 'for ever',
      isSubscription: true,
    })
    const close = () => writer.close().catch(() => {})
    reading.then(close, close)
    signal.addEventListener('abort', () => void reader.cancel())
    const next = async () => (await reader.read()).value ?? void (await reading)
    return follow === false ? onceEach(next) : next
  }

  #queried(given: Type, channel: Channel): Queried {
    const info = typeof given === 'string' || channel.isLocal ? undefined : this.#tenancy.types.find(given)
    return info ? [info.name, info.version] : given
  }

  // The rest of the API

  get peerId(): string {
    return (this.#shown.peer ?? this.#shown.view!.status).peerId
  }
  get name(): string {
    return (this.#shown.peer ?? this.#shown.view!.status).name
  }
  get dashboard(): string | undefined {
    return this.#shown.dashboard
  }
  get services(): Services {
    return needed(this.#tenancy.services ?? this.#shown.services)
  }
  /** Undefined in an attached process. */
  get [MESH](): MeshHandle | undefined {
    return this.#shown.peer?.[MESH]
  }
  /** Likewise. */
  get [CULPRITS](): Culprits | undefined {
    return this.#shown.peer?.[CULPRITS]
  }

  readonly [ROUTE]: StreamRoute = {
    self: () => this.peerId,
    isCutOff: () => {
      const { direct, view } = this.#tenancy
      return direct ? routeOf(direct[MESH]).isCutOff() : this.#forwarder.isSilent || view?.isCutOff === true
    },
    onBatch: (receive) => {
      this.#receive = receive
    },
    forward: (peer, batch) =>
      this.#forwarder.ask({ kind: 'batch', what: 'a POST', body: () => ({ peer, batch }) }) as never,
  }

  #viewed<Name extends ViewName>(name: Name): ReturnType<MeshNode[Name]> {
    const { peer, view } = this.#shown
    const answer = peer?.[name]() ?? (name === 'status' ? { ...view!.status, attached: true } : view![name])
    return answer as ReturnType<MeshNode[Name]>
  }

  #method(name: OperationName, given: readonly unknown[]): Promise<unknown> {
    return this.#either(
      (peer) => Reflect.apply(peer[name], peer, given),
      () => this.#forward(this.#requestFor(name, given)),
    )
  }

  #requestFor(name: OperationName, given: readonly unknown[]): HolderRequest<'method'> {
    const { kind, forHolder } = OPERATIONS[name]
    const nameOf = <Given>(type: Given): Given | string =>
      typeof type === 'function' ? this.#tenancy.types.find(type as unknown as ActorClass)!.name : type
    const named = given.map(nameOf)
    const args = forHolder?.(named, nameOf) ?? named
    const last = Object(args.at(-1))
    const hasOptions = 'signal' in last || 'onProgress' in last
    if (hasOptions) args.pop()
    try {
      checkUser(args, 'arguments')
    } catch (cause) {
      throw new BadInputError(`${name}: ${(cause as Error).message}. Give plain data`, { cause })
    }
    const [type, actor] = args as [string, string | ImportedActor]
    const actorName = typeof actor === 'string' ? actor : actor?.name
    return {
      kind: 'method',
      what: `node.${name}`,
      body: () => ({ name, args, hasOptions }),
      options: hasOptions ? last : {},
      ...(kind === 'call' ? { to: this.#target(type, actorName).key } : { lasts: 'at the holder' }),
      isOnce: kind === 'once',
    }
  }

  on<E extends keyof NodeEvents>(event: E, listener: (detail: NodeEvents[E]) => void): () => void {
    const hear = guardedListener(event, listener, (...line) =>
      this.#tenancy.checked.logger.warn(...line),
    ) as (detail: object) => void
    const stopped = new AbortController()
    const { signal } = stopped
    if (event === 'warning') this.#warningListeners.add(hear)
    this.#forwarder
      .ask({
        kind: 'events',
        what: event,
        body: () => event,
        back: ([detail, error]) =>
          signal.aborted || hear(error ? { ...detail, error: fromFrame(error, this.#makeRef) } : detail),
        options: { signal },
        lasts: 'for ever',
        isSubscription: true,
      })
      .catch(() => {}) // It ends with the listener, or with the node.
    return () => {
      this.#warningListeners.delete(hear)
      stopped.abort()
    }
  }
}

const referentOf = ({ type, name, init }: Referent): Referent => ({ type, name, init })

/** What the requests of a call and of a send share. Throws if the arguments cannot be sent. */
function callTo(target: Target, method: string, values: readonly unknown[], options: CallOptions) {
  const args = encodedWithin(target, method, values, defaultLimits.maxBytes)
  const maxRetries = options.maxRetries ?? target.info?.maxRetries
  return {
    what: `${target.key}.${method}`,
    to: target.key,
    body: () => ({ target: referentOf(target), method, args }),
    weight: weightOfCall(args),
    options: { ...options, ...(maxRetries !== undefined && { maxRetries }) },
  }
}
