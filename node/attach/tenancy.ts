// The life of a process on a data directory (ADR 0078). The first process *holds* the directory, and runs its peer. Each other one
// is *attached*: it runs a peer of its own, which keeps no copies, and reaches the mesh through the holder.
//
//                      the lock is free                      the peer has closed
//          ┌──────────────────────────────▶ holding ───────────────────────────────┐
//      seeking ◀─── it has stepped down ──────┘                                    ▼
//          │ ▲                                                                    over
//          │ └──── the holder has ended ───┐                                       ▲
//          └──────────────────────────────▶ attached ── leave, close ──────────────┘
//                      a holder answers
//
// The attached peer lasts through `seeking`, and so do its actors. If its process takes the lock, it runs both peers, and the
// attached one gets its pipe from the holder beside it.
//
// - [lock-makes-holder] Only the process with the lock opens the peer's files. The system frees the lock when its process
//   dies, and nothing else takes it away. So a frozen holder stops the machine, but never shares it with a second one.
// - [sole-process-has-one-peer] Two peers in one process cost more than one. So a new holder retires its attached peer if that runs
//   no actors, or if a reload has left no other server. After a crash it does not, and its actors stay in memory.

import { join } from 'node:path'
import { type Duplex, duplexPair } from 'node:stream'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { StoreGoneError } from '../../checkpoint/store/errors.ts'
import { oldFormatOf } from '../../checkpoint/store/format.ts'
import { machineOf } from '../../mesh/ids.ts'
import { OLDEST_VERSION } from '../../mesh/versions.ts'
import { CLOSE } from '../api/close.ts'
import { MeshError } from '../api/errors.ts'
import type { LeaveOutcome, NodeOptions } from '../api/node.ts'
import { CLOSE_SERVICES_MS, type OpenServices, openServices } from '../api/services.ts'
import { MESH } from '../driver/mesh-handle.ts'
import { DEFAULT_TIMEOUT_MS } from '../kernel/call/long-calls.ts'
import { ActorTypes } from '../kernel/type/known-types.ts'
import { KV_TYPE, RECHECKS_TYPE } from '../kernel/type/reserved.ts'
import { memoryBudget } from '../limits/memory-budget.ts'
import { declaredIntervals } from '../modules/intervals/declaration.ts'
import { checkJobs } from '../modules/jobs/declared-jobs.ts'
import { KvShard } from '../modules/kv/shard.ts'
import { declaredIndexes } from '../modules/queries/rows/indexes.ts'
import { RecheckLog } from '../modules/rechecks/recheck-log.ts'
import { decodeInvite, loadLibp2p } from '../net/transport/index.ts'
import { handOver } from '../ops/control/hand-over.ts'
import { ControlSocket } from '../ops/control/socket.ts'
import { ControlError } from '../ops/control/wire.ts'
import type { MeasuredNode } from '../ops/metrics/peer-state.ts'
import {
  type MetricsPages,
  type MetricsResponse,
  OK,
  pagesOf,
  unavailablePage,
} from '../ops/metrics/server.ts'
import { NOT_ADMITTED } from '../ops/observe/readiness.ts'
import type { AttachedNode } from '../peer/attached-node.ts'
import { type CheckedOptions, readOptions } from '../peer/checked-options.ts'
import { startPeer } from '../peer/create-node.ts'
import type { HolderLock } from '../peer/directory/holder-lock.ts'
import { heldByOldRelease } from '../peer/directory/holder-lock.ts'
import { readMembership } from '../peer/directory/peer-file.ts'
import { newNonce } from '../peer/directory/process-folders.ts'
import { JOIN_TIMEOUT_MS } from '../peer/joining.ts'
import type { Node } from '../peer/node.ts'
import type { RealNode } from '../peer/real-node.ts'
import { realClock, realMemoryLimits, until } from '../ports/real-world.ts'
import { sleep, within } from '../ports/timing.ts'
import { Channel } from './channel.ts'
import type { CurrentPeer } from './current-peer.ts'
import { DirectoryHolder } from './holder.ts'
import { HolderWatch } from './holder-watch.ts'
import {
  ATTACH_PROTOCOL,
  type Hello,
  type HolderView,
  type HolderWelcome,
  type Notices,
  type ProcessState,
  type Refusal,
  type Standing,
} from './protocol.ts'
import { BEAT_MS } from './silence.ts'
import { candidateOf } from './succession.ts'

const LOOK_EVERY_MS = 15
/** How long a process leaves the lock to each one before it in the succession. */
const TURN_MS = 300
/** After this time without a holder, the log says what the process waits for. */
const REPORT_AFTER_MS = 5000
/** How long a process of another user waits for a server that may be handing over. */
const OTHER_USER_MS = 2000
/** A process waits this long for the head to accept its classes. Without a head it starts anyway, and its calls wait. */
const ADMISSION_MS = 5000
/** To retire its attached peer, a process holds new requests back for so long, and tries again after a pause if one is still open. */
const [RETIRE_DRAIN_MS, RETIRE_PAUSE_MS] = [150, 5000]

export interface TenancyInit {
  readonly lock: HolderLock
  readonly current: CurrentPeer
  readonly makeRef: MakeRef
  /** Is called for each peer of the process, before the peer runs actors. The result is called when that peer has ended. */
  readonly assembled: (peer: RealNode) => () => void
  /** Lets the HTTP requests of this process finish, and closes its sockets that nobody can resume. */
  readonly endClients: () => Promise<void> | undefined
}

/** `reload` leaves, but keeps the lock for the edited app. */
type TenancyEnd = 'leave' | 'reload' | 'close'

export class Tenancy {
  readonly types: ActorTypes
  readonly checked: CheckedOptions
  readonly holderWatch: HolderWatch
  /** The peer of the data directory, from before it joins until the process is attached to another holder. */
  holding: Node | undefined
  attached: AttachedNode | undefined
  /** What the last other holder has shown. */
  view: HolderView | undefined
  /** To a holder that has welcomed this process. */
  channel: Channel | undefined
  readonly #options: NodeOptions
  readonly #init: TenancyInit
  readonly #started = Promise.withResolvers<void>()
  /** Has each peer that runs in this process, also one that retires. */
  readonly #pages = new Map<RealNode, MetricsPages>()
  #hello: Hello
  #ended: Promise<void> = Promise.resolve()
  #holder: DirectoryHolder | undefined
  /** The channel whose holder has not welcomed this process yet, too. */
  #opening: Channel | undefined
  #services: OpenServices | undefined
  #standing: Standing = { place: 0, hosts: 1, hasOtherServers: false }
  /** The last holder has announced its end. */
  #wasPlanned = false
  #hasStarted = false
  #end: TenancyEnd | undefined
  /** The attached peer has ended for good, so no holder is needed any more. */
  #isOver = false
  #failure: unknown
  #handedOver = true
  #hasEndedAttached = false

  /** Throws BAD_INPUT. */
  constructor(options: NodeOptions, init: TenancyInit) {
    this.checked = readOptions(options)
    this.holderWatch = new HolderWatch(this.checked.dataDir, this.checked.settings.busyTimeoutMs)
    this.types = new ActorTypes(
      options.actors ?? {},
      [declaredIndexes, declaredIntervals],
      [RecheckLog, KvShard],
    )
    // Otherwise a broken release would attach, and fail only when the working one has gone.
    checkJobs(options.jobs ?? {}, this.types)
    const { [RECHECKS_TYPE]: _, [KV_TYPE]: __, ...classes } = this.types.capabilities
    this.#options = options
    this.#init = init
    this.#hello = {
      ...ATTACH_PROTOCOL.offer(OLDEST_VERSION),
      nonce: newNonce(),
      candidate: candidateOf(options, this.checked.release, classes),
      hasArchiveKey: this.checked.archive?.cipher !== undefined,
      meshId: options.invite === undefined ? undefined : decodeInvite(options.invite).meshId,
    }
  }

  /** Rejects if a take-over fails. */
  get ended(): Promise<void> {
    return this.#ended
  }
  get services(): OpenServices['services'] {
    return this.#services?.services
  }
  /** The directory's peer, from the end of its start until it begins to end. */
  get serving(): Node | undefined {
    return this.#holder?.isEnding === false ? this.holding : undefined
  }
  get dashboard(): string | undefined {
    return this.#holder ? this.#holder.dashboard : this.view?.dashboard
  }

  /** Resolves when it holds the directory or is attached. Rejects like `createNode`. */
  start(): Promise<void> {
    this.#ended = this.#run()
    return Promise.race([this.#started.promise, this.#ended])
  }

  /** A page of the option `metrics`. */
  readonly page = async (path: string): Promise<MetricsResponse> => {
    const { isFrozen, whySilent } = this.holderWatch
    if (isFrozen && path !== '/metrics') return unavailablePage(whySilent()!)
    // Of two peers, the attached one is the first to start and the first to end.
    const peer = (this.#end ? undefined : this.serving) ?? this.attached ?? this.holding
    const pages = peer && this.#pages.get(peer)
    if (peer?.failure) return unavailablePage(peer.failure.message)
    if (path === '/livez') return OK
    return pages?.answer(path) ?? unavailablePage(this.#end ? 'this process is ending' : NOT_ADMITTED)
  }

  get hasOwnLeaveTimeout(): boolean {
    return this.#options.settings?.leaveTimeoutMs !== undefined
  }

  async leave(): Promise<LeaveOutcome> {
    const { current } = this.#init
    // Requests that wait for the next peer are open work, too.
    if (current.hasWaiting) await until(() => !current.hasWaiting, this.checked.settings.leaveTimeoutMs)
    await this.stop('leave')
    return { handedOver: this.#handedOver }
  }

  /** Never rejects. `close` cuts the others short. */
  stop(how: TenancyEnd): Promise<void> {
    const isFirst = this.#end === undefined
    if (isFirst || how === 'close') this.#end = how
    if (isFirst && how === 'reload') void this.#init.current.drain(0)
    void this.#tellState()
    void this.#endAttached().then(async () => {
      this.#isOver = true
      // The end of the channel could overtake the state.
      if (this.#holder === undefined) await within(realClock, this.#tellState(), BEAT_MS, undefined)
      if (this.#holder === undefined) this.#opening?.close()
      else this.#endHolding()
    })
    return this.#ended.catch(() => {})
  }

  async #tellState(): Promise<void> {
    const state: ProcessState = {
      hosts: this.attached?.hosts === true,
      isEnding: this.#end !== undefined,
      hasHandedOver: this.#hasEndedAttached && this.#handedOver,
    }
    await this.channel?.ask('state', state).catch(() => {})
  }

  /** The attached peer goes first. It needs a holder for that, and this process may yet become one [holder-leaves-last]. */
  async #endAttached(): Promise<void> {
    if (!this.attached) return
    await this.#endPeer(this.attached)
    this.#hasEndedAttached = true
  }

  #endHolding(): void {
    if (!this.#isOver || !this.holding || !this.#holder) return
    if (!this.holding.isEnding) void this.#holder.announceEnd('process')
    void this.#endPeer(this.holding)
  }

  /** A peer that is closed before it has left has not handed over. */
  async #endPeer(peer: RealNode, how = this.#end): Promise<void> {
    if (how === 'close') await peer[CLOSE]()
    if (!(await handOver(peer))) this.#handedOver = false
  }

  async #run(): Promise<void> {
    this.#services = await openServices(this.#options.services)
    try {
      while (!this.#isOver) {
        this.holderWatch.start()
        const found = await this.#seek()
        if (found === 'lock') await this.#hold()
        else if (found !== undefined) await this.#attach(new Channel(found, this.#init.makeRef))
      }
      if (this.#failure && !this.#hasStarted) throw this.#failure
    } finally {
      this.#end ??= 'close'
      this.holderWatch.stop()
      await Promise.all(Array.from(this.#pages.keys(), (peer) => this.#endPeer(peer, 'close')))
      const { logger } = this.checked
      const closing = this.#services
        .close()
        .catch((err) => logger.warn({ err }, 'the services have failed to close'))
      if (await within(realClock, closing, CLOSE_SERVICES_MS, true))
        logger.warn(`the services have not closed within ${CLOSE_SERVICES_MS} ms`)
    }
  }

  /** Undefined if the tenancy is to end. */
  async #seek(): Promise<Duplex | 'lock' | undefined> {
    const { dataDir, logger } = this.checked
    const began = performance.now()
    const what = `the process that holds ${dataDir}`
    const silent = `${what} does not answer. It may be starting, frozen, or on another machine that shares the disk. Wait for it, or stop it`
    const whyUnattached = (): string => {
      const why = this.holderWatch.whySilent()
      return why === undefined
        ? silent
        : `${why}. That process may also be on another machine that shares the disk`
    }
    let hasReported = false
    for (; !this.#isOver; await sleep(realClock, LOOK_EVERY_MS)) {
      const waitedMs = performance.now() - began
      if (waitedMs >= this.#standing.place * TURN_MS && (await this.#init.lock.take())) return 'lock' // [lock-makes-holder]
      if (!this.#hasStarted) await prepareTakeOver(dataDir)
      try {
        return await new ControlSocket(dataDir, { what, notRunning: silent }).upgrade()
      } catch (cause) {
        const { refusal } = this.#init.lock
        if (refusal !== undefined && !this.#hasStarted && waitedMs > OTHER_USER_MS) throw refusal
        if (cause instanceof ControlError && cause.code === 'NOT_ALLOWED' && !this.#hasStarted)
          throw (
            refusal ??
            new MeshError(
              'DATA_DIR_UNREADABLE',
              `${what} belongs to another user. Start this one as the same user`,
              { cause },
            )
          )
      }
      if (!this.#hasStarted && waitedMs > (this.checked.joinTimeoutMs ?? JOIN_TIMEOUT_MS))
        throw new MeshError('DATA_DIR_IN_USE', whyUnattached())
      if (waitedMs < REPORT_AFTER_MS || hasReported) continue
      hasReported = true
      logger.warn(
        this.#standing.place === Infinity
          ? `this process would run no actors, keep no replicas or write files as another user, so it waits for a server on ${dataDir}. Start one, or restart this one`
          : whyUnattached(),
      )
    }
    return undefined
  }

  /** Resolves when the channel has closed. */
  async #attach(channel: Channel): Promise<void> {
    const { dataDir, logger } = this.checked
    const isOwn = this.#holder !== undefined
    this.#opening = channel
    this.#listen(channel)
    if (!isOwn) this.holderWatch.follow(channel)
    if (this.#isOver) channel.close()
    // A holder of this release has upgraded the directory before it opens its socket. An older one would give way to the greeting.
    const format = isOwn ? undefined : await oldFormatOf(join(dataDir, 'store'))
    if (format !== undefined) {
      channel.close()
      throw heldByOldRelease(dataDir, format) // [no-link-below-oldest]
    }
    const asking = channel.ask('hello', this.#hello) as Promise<HolderWelcome | Refusal | undefined>
    // A start has a time limit, which `#seek` keeps.
    const answer = this.#hasStarted ? asking : this.holderWatch.unlessFrozen(asking)
    const welcome = await answer.catch(() => undefined)
    if (welcome === undefined) return channel.close()
    try {
      if (typeof welcome === 'string') throw (REFUSALS[welcome] ?? REFUSALS.version)(dataDir) // A newer holder may have further reasons.
      if (this.attached && machineOf(this.attached[MESH].self) !== welcome.machine.peer)
        throw REFUSALS.replaced(dataDir)
      if (!isOwn) {
        this.view = welcome.view
        this.holding = undefined
        logger.info(
          `this process is attached to process ${this.view.status.processes?.[0]?.pid}, which holds ${dataDir}`,
        )
      }
      const peer = this.attached ?? (await this.#startAttached(welcome))
      this.channel = channel
      this.#wasPlanned = false
      void this.#tellState()
      channel.ask('pipe', undefined).catch(() => {})
      channel.carry((pipe) => peer.network.connect(pipe))
    } catch (error) {
      channel.close()
      throw error
    }
    await channel.closed
  }

  async #startAttached({ machine, isVisitor }: HolderWelcome): Promise<AttachedNode> {
    const mayWrite = this.#init.lock.refusal === undefined
    const { startAttachedPeer } = await import('../peer/attached-node.ts') // A process alone never needs it.
    const peer = await startAttachedPeer(this.#options, this.checked, {
      machine,
      nonce: this.#hello.nonce,
      hosts: this.#hello.candidate.isServer && mayWrite && (!isVisitor || this.#options.host === true),
      mayWrite,
      silentHolder: this.holderWatch.whySilent,
      services: this.services,
      makeRef: this.#init.makeRef,
      assembled: (node, measured) => this.#assembled(node, measured),
    })
    this.attached = peer
    this.#shareMemory(this.#standing.hosts)
    if (this.#end) void this.stop(this.#end)
    void peer.closed.then(() => {
      if (this.attached !== peer || this.#end) return
      this.#failure = peer.failure
      void this.stop('close')
    })
    void until(() => peer[MESH].admitted || peer.isEnding, ADMISSION_MS).then(
      () => peer.isEnding || this.#serve(peer),
    )
    return peer
  }

  #assembled(peer: RealNode, measured: MeasuredNode): () => void {
    const pages = pagesOf(measured, this.#options.metrics !== undefined)
    this.#pages.set(peer, pages)
    const forget = this.#init.assembled(peer)
    return () => {
      if (this.#pages.delete(peer)) pages.close()
      forget()
    }
  }

  /** The app's requests go through that peer from now on. */
  #serve(peer: RealNode): void {
    if (this.#end !== 'reload') this.#init.current.use(peer) // Otherwise they wait for the edited app.
    this.#hasStarted = true
    this.#started.resolve()
  }

  /** The budget is that of the machine. The caches keep the size with which they began. */
  #shareMemory(hosts: number): void {
    const { limits } = memoryBudget(this.#options.memoryBytes, realMemoryLimits(), hosts)
    for (const peer of [this.holding, this.attached])
      if (peer) Object.assign(peer.runtime.parts.limits, limits)
  }

  async #hold(): Promise<void> {
    const { lock, makeRef } = this.#init
    const { attached, checked } = this
    const keepsAttached = attached?.hosts === true && (!this.#wasPlanned || this.#standing.hasOtherServers)
    const holder = new DirectoryHolder({
      options: this.#options,
      checked,
      hello: this.#hello,
      makeRef,
      hostsChanged: (hosts) => this.#shareMemory(hosts),
    })
    let peer: Node | undefined
    this.holderWatch.stop()
    const showingLife = setInterval(() => lock.showLife(), BEAT_MS).unref()
    try {
      peer = await startPeer(this.#options, {
        services: this.services,
        makeRef,
        assembled: (node, measured) => {
          this.holding = node
          return this.#assembled(node, measured)
        },
        processes: holder.processes,
        hasAttachedHost: keepsAttached,
        beforeLeave: () => this.#beforeLeave(holder),
      })
      await holder.open(peer)
      if (holder.hasSocket) clearInterval(showingLife)
      this.#holder = holder
      if (peer.failure) throw peer.failure
      if (this.view !== undefined) checked.logger.info(`this process has taken ${checked.dataDir} over`)
      if (attached === undefined) this.#serve(peer)
      else {
        const channel = this.#attachToOwn(holder)
        if (!keepsAttached) void this.#retire(attached, peer, holder).then((has) => has && channel.close())
      }
      this.#endHolding()
      await this.#whileHolding(peer, holder)
    } finally {
      clearInterval(showingLife)
      await peer?.[CLOSE]()
      this.#holder = undefined
      this.#standing = { ...this.#standing, place: holder.successors }
      await holder.close(async () =>
        this.#end === 'reload' || !this.#hasStarted ? undefined : lock.unlock(),
      )
    }
  }

  /** Gives the attached peer its pipe to the directory's peer in the same process. */
  #attachToOwn(holder: DirectoryHolder): Channel {
    const [near, far] = duplexPair()
    near.on('close', () => far.destroy())
    far.on('close', () => near.destroy())
    holder.accept(far)
    const channel = new Channel(near, this.#init.makeRef)
    this.#attach(channel).catch((err) => {
      this.checked.logger.fatal({ err }, err.message)
      void this.stop('close')
    })
    return channel
  }

  /** [sole-process-has-one-peer] Resolves with whether `attached` has ended in favour of `successor`. */
  async #retire(attached: AttachedNode, successor: Node, holder: DirectoryHolder): Promise<boolean> {
    const { current } = this.#init
    const isWanted = (): boolean => !successor.isEnding && !attached.isEnding && !holder.isOutranked
    const isKnown = (): boolean =>
      successor[MESH].admitted && attached[MESH].registry?.boots.has(successor[MESH].boot) === true
    await until(() => !isWanted() || (this.#hasStarted && isKnown()), Infinity)
    for (; isWanted(); await sleep(realClock, RETIRE_PAUSE_MS)) {
      if ((await current.drain(RETIRE_DRAIN_MS)) && isWanted()) {
        this.attached = undefined
        this.#serve(successor)
        if (!(await handOver(attached)) && this.#end) this.#handedOver = false
        return true
      }
      this.#serve(attached)
    }
    return false
  }

  async #whileHolding(peer: Node, holder: DirectoryHolder): Promise<void> {
    await Promise.race([peer.closed, holder.outranked])
    if (!peer.isEnding) {
      if (this.attached === undefined) await this.#init.current.drain(DEFAULT_TIMEOUT_MS)
      await until(() => holder.unrepeatable === 0 || peer.isEnding, DEFAULT_TIMEOUT_MS)
    }
    if (!peer.isEnding) {
      void holder.announceEnd('process')
      if (this.attached === undefined) this.#hello = { ...this.#hello, nonce: newNonce() } // An attached peer never returns.
      return void (await handOver(peer))
    }
    if (peer.failure instanceof StoreGoneError) await holder.tellAll('gone', peer.failure.message)
    await peer.closed
    if (!(await handOver(peer))) this.#handedOver = false // Also if an operator has ended the peer.
    // After a failure, another process may do better with the directory. This one ends.
    this.#end ??= 'close'
    this.#isOver = true
  }

  /** `mesh leave` and `mesh members remove` mean the member, and so all its processes. They hand over before their holder. */
  #beforeLeave(holder: DirectoryHolder): Promise<boolean> | undefined {
    if (holder.isEnding) return undefined
    const ends = Promise.all([this.#init.endClients(), holder.endProcesses()])
    return ends.then(([, haveHandedOver]) => haveHandedOver)
  }

  #listen(channel: Channel): void {
    const handlers: { readonly [Name in keyof Notices]: (notice: Notices[Name]) => unknown } = {
      view: (view) => {
        this.view = view
      },
      standing: (standing) => {
        this.#standing = standing
        this.#shareMemory(standing.hosts)
      },
      gone: (text) => {
        this.#isOver = true
        const failure = new MeshError('DATA_DIR_UNREADABLE', text)
        this.#failure = failure
        this.attached?.[MESH].fail(failure)
      },
      ending: async (who) => {
        this.#wasPlanned = true
        // A process that has not started yet was not meant, and `createNode` must not resolve with a closed node.
        if (who === 'process' || !this.#hasStarted) return
        this.#standing = { ...this.#standing, place: Infinity }
        await this.#init.endClients()
        void this.stop('leave')
        await this.#endAttached()
        await this.#tellState()
      },
    }
    channel.handler = (name, notice) => handlers[name as keyof Notices](notice as never)
  }
}

const REFUSALS: Readonly<Record<Refusal | 'replaced', (dataDir: string) => Error>> = {
  version: (dataDir) =>
    new MeshError(
      'DATA_DIR_IN_USE',
      `the process that holds ${dataDir} has a release of actor-mesh to which this one cannot attach. Install the newer of the two releases for both, and stop the older process`,
    ),
  key: (dataDir) =>
    new MeshError(
      'BAD_INPUT',
      `of this process and the one that holds ${dataDir}, only one has a key for the archive. Give the key to both, or stop that one first`,
    ),
  replaced: (dataDir) =>
    new MeshError(
      'DATA_DIR_OTHER_MESH',
      `${dataDir} has become the directory of another peer while this process was attached to it. Start this one again`,
    ),
  mesh: (dataDir) =>
    new MeshError(
      'DATA_DIR_OTHER_MESH',
      `${dataDir} belongs to another mesh than the invite. Use another data directory to join that mesh`,
    ),
}

/** Loads libp2p now if the peer of `dataDir` needs it. During a take-over, the requests of all processes would wait for that. */
async function prepareTakeOver(dataDir: string): Promise<void> {
  const membership = await readMembership(dataDir, () => {}).catch(() => undefined) // The holder reports bad files.
  if (membership?.hasOthers) await loadLibp2p()
}
