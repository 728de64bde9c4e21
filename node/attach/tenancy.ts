// The life of a process on a data directory. It holds the directory and runs the peer, or is attached to the process that does.
//
//                      the lock is free                      the peer has closed
//          ┌──────────────────────────────▶ holding ───────────────────────────────┐
//      seeking ◀─── it has stepped down for a newer release ──┘                    ▼
//          │ ▲                                                                    over
//          │ └──── the holder has ended ───┐                                       ▲
//          └──────────────────────────────▶ attached ── leave, close ──────────────┘
//                      a holder answers
//
// - [lock-makes-holder] Only the process with the lock opens the peer's files. The system frees the lock when its process
//   dies, and nothing else takes it away. So a frozen holder stops the machine, but never shares it with a second one.
// - [step-down-loses-nothing] The holder's own app calls under the peer's boot, which ends with the peer. So before it steps
//   down, its new calls go the way of attached ones, and it waits for the others.

import type { Duplex } from 'node:stream'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { CLOSE } from '../api/close.ts'
import { BadInputError, DataDirectoryError } from '../api/errors.ts'
import type { LeaveOutcome, NodeOptions } from '../api/node.ts'
import { CLOSE_SERVICES_MS, type OpenServices, openServices } from '../api/services.ts'
import { DEFAULT_TIMEOUT_MS } from '../kernel/call/long-calls.ts'
import { LAST_CALLS_MS } from '../kernel/kernel.ts'
import { ActorTypes } from '../kernel/type/known-types.ts'
import { RECHECKS_TYPE } from '../kernel/type/reserved.ts'
import { checkConsumers } from '../modules/consumers/declaration.ts'
import { declaredIntervals } from '../modules/intervals/declaration.ts'
import { checkJobs } from '../modules/jobs/declared-jobs.ts'
import { declaredIndexes } from '../modules/queries/rows/indexes.ts'
import { RecheckLog } from '../modules/rechecks/recheck-log.ts'
import { decodeInvite, loadLibp2p } from '../net/transport/index.ts'
import { handOver } from '../ops/control/hand-over.ts'
import { ControlSocket } from '../ops/control/socket.ts'
import { ControlError } from '../ops/control/wire.ts'
import type { MeasuredNode } from '../ops/metrics/peer-state.ts'
import { type MetricsPages, type MetricsResponse, pagesOf, unavailablePage } from '../ops/metrics/server.ts'
import { NOT_ADMITTED } from '../ops/observe/readiness.ts'
import { readOptions, startPeer } from '../peer/create-node.ts'
import type { HolderLock } from '../peer/directory/holder-lock.ts'
import { readMembership } from '../peer/directory/peer-file.ts'
import { JOIN_TIMEOUT_MS } from '../peer/joining.ts'
import type { Node } from '../peer/node.ts'
import { realClock, until } from '../ports/real-world.ts'
import { sleep, within } from '../ports/timing.ts'
import type { BatchReceipt } from '../web/http/stream-socket.ts'
import type { MessageBatch } from '../web/http/streams.ts'
import { Channel } from './channel.ts'
import type { Forwarder } from './forwarder.ts'
import { DirectoryHolder, type Refusal } from './holder.ts'
import { type Hello, type NodeView, type Notices, VERSION } from './protocol.ts'
import { candidateOf } from './succession.ts'

const LOOK_EVERY_MS = 15
/** How long a process leaves the lock to each one before it in the succession. */
const TURN_MS = 300
/** After this time without a holder, the log says what the process waits for. */
const REPORT_AFTER_MS = 5000
/** How long a process of another user waits for a server that may be handing over. */
const OTHER_USER_MS = 2000
/** For the answer of the holder to a health check. */
const PAGE_MS = 5000

export interface TenancyInit {
  readonly lock: HolderLock
  readonly forwarder: Forwarder
  readonly makeRef: MakeRef
  /** Gives a POST to an event stream of this process. */
  readonly receive: (batch: MessageBatch) => BatchReceipt | Promise<BatchReceipt>
  /** Closes the sockets of this process that nobody can resume. */
  readonly closeSockets: () => Promise<void> | undefined
}

type TenancyPhase =
  | { readonly kind: 'seeking' | 'starting' | 'over' }
  | { readonly kind: 'attached'; readonly channel: Channel }
  | { readonly kind: 'holding' | 'stepping down'; readonly peer: Node; readonly holder: DirectoryHolder }

export class Tenancy {
  readonly types: ActorTypes
  readonly checked: ReturnType<typeof readOptions>
  /** The peer of this process, from before it joins until the process is attached to another. */
  peer: Node | undefined
  /** What the last other holder has shown. */
  view: NodeView | undefined
  /** Requests of the app that went straight to the peer, and are still open. The runtime knows of calls itself. */
  directRequests = 0
  readonly #options: NodeOptions
  readonly #init: TenancyInit
  readonly #hello: Hello
  readonly #started = Promise.withResolvers<void>()
  #ended: Promise<void> = Promise.resolve()
  #phase: TenancyPhase = { kind: 'seeking' }
  #services: OpenServices | undefined
  #pages: MetricsPages | undefined
  #place = 0
  #hasStarted = false
  /** How it is to end. `reload` leaves, but keeps the lock for the edited app. */
  #end: 'leave' | 'reload' | 'close' | undefined

  /** Throws BadInputError. */
  constructor(options: NodeOptions, init: TenancyInit) {
    this.checked = readOptions(options)
    this.types = new ActorTypes(options.actors ?? {}, [declaredIndexes, declaredIntervals], [RecheckLog])
    // Otherwise a broken release would attach, and fail only when the working one has gone.
    checkJobs(options.jobs ?? {}, this.types)
    checkConsumers(options.consumers ?? {}, this.types)
    const { [RECHECKS_TYPE]: _, ...classes } = this.types.capabilities
    this.#options = options
    this.#init = init
    this.#hello = {
      version: VERSION,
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
  get dashboard(): string | undefined {
    return 'holder' in this.#phase ? this.#phase.holder.dashboard : this.view?.dashboard
  }
  /** The peer, if requests of the app can go straight to it [step-down-loses-nothing]. One that has ended for good refuses them. */
  get direct(): Node | undefined {
    const { kind } = this.#phase
    const isFinal = kind === 'holding' || (kind === 'over' && this.#init.forwarder.isClosed)
    return isFinal && !this.#init.forwarder.hasUnsentCalls ? this.peer : undefined
  }

  /** Resolves when it holds the directory or is attached. Rejects like `createNode`. */
  start(): Promise<void> {
    this.#ended = this.#run()
    return Promise.race([this.#started.promise, this.#ended])
  }

  /** A page of the option `metrics`. */
  readonly page = async (path: string): Promise<MetricsResponse> => {
    if (this.#pages !== undefined) return this.#pages.answer(path)
    const { forwarder } = this.#init
    if (!this.#hasStarted) return unavailablePage(NOT_ADMITTED)
    if (this.#end) return unavailablePage('this process is ending')
    const asking = forwarder.ask({
      kind: 'page',
      body: () => path,
      what: path,
      options: { timeoutMs: PAGE_MS },
    })
    return (asking as Promise<MetricsResponse>).catch(() => unavailablePage(forwarder.why))
  }

  /** Lets the open requests finish first, if need be by taking over. */
  async leave(): Promise<LeaveOutcome> {
    if (this.direct === undefined) await this.#finishRequests()
    await this.stop('leave')
    return (await this.peer?.leave()) ?? { handedOver: true }
  }

  /** What `Runtime.finishCalls` does for the app of a holder. */
  async #finishRequests(): Promise<void> {
    const { forwarder } = this.#init
    const deadline = performance.now() + this.checked.settings.leaveTimeoutMs
    const finish = (counts: (request: object) => boolean, mostMs = Infinity) =>
      until(
        () => this.#end !== undefined || this.direct !== undefined || !forwarder.work.some(counts),
        Math.min(mostMs, deadline - performance.now()),
      )
    const first = new Set(forwarder.work)
    await finish((request) => first.has(request))
    await finish(() => true, LAST_CALLS_MS)
    forwarder.shut()
    await finish(() => true)
  }

  /** Never rejects. `close` cuts the others short. */
  stop(how: 'leave' | 'reload' | 'close'): Promise<void> {
    if (this.#end !== 'close') this.#end = how
    this.#carryOutEnd()
    return this.#ended.catch(() => {})
  }

  #carryOutEnd(): void {
    const phase = this.#phase
    if (phase.kind === 'attached') {
      if (this.#end === 'reload') this.#init.forwarder.keepId()
      phase.channel.close()
    }
    if (!('peer' in phase)) return
    phase.holder.announceEnd('process')
    if (this.#end === 'reload') this.#phase = { ...phase, kind: 'stepping down' }
    else if (this.#init.forwarder.work.length === 0) phase.holder.endOwnCalls()
    void (this.#end === 'close' ? phase.peer[CLOSE]() : handOver(phase.peer))
  }

  async #run(): Promise<void> {
    this.#services = await openServices(this.#options.services)
    try {
      while (this.#end === undefined) {
        this.#phase = { kind: 'seeking' }
        const found = await this.#seek()
        if (found === 'lock') await this.#hold()
        else if (found !== undefined) await this.#attach(Channel.over(found, this.#init.makeRef))
      }
    } finally {
      this.#phase = { kind: 'over' }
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
    let hasReported = false
    for (; this.#end === undefined; await sleep(realClock, LOOK_EVERY_MS)) {
      const waitedMs = performance.now() - began
      if (waitedMs >= this.#place * TURN_MS && (await this.#init.lock.take())) return 'lock' // [lock-makes-holder]
      if (!this.#hasStarted) await prepareTakeOver(dataDir)
      try {
        return await new ControlSocket(dataDir, { what, notRunning: silent }).upgrade()
      } catch (cause) {
        const { refusal } = this.#init.lock
        if (refusal !== undefined && !this.#hasStarted && waitedMs > OTHER_USER_MS) throw refusal
        if (cause instanceof ControlError && cause.code === 'NOT_ALLOWED' && !this.#hasStarted)
          throw (
            refusal ??
            new DataDirectoryError(
              'DATA_DIR_UNREADABLE',
              `${what} belongs to another user. Start this one as the same user`,
              { cause },
            )
          )
      }
      if (!this.#hasStarted && waitedMs > (this.#options.joinTimeoutMs ?? JOIN_TIMEOUT_MS))
        throw new DataDirectoryError('DATA_DIR_IN_USE', silent)
      if (waitedMs < REPORT_AFTER_MS || hasReported) continue
      hasReported = true
      logger.warn(
        this.#place === Infinity
          ? `this process would run no actors, keep no copies or write files as another user, so it waits for a server on ${dataDir}. Start one, or restart this one`
          : silent,
      )
    }
    return undefined
  }

  async #attach(channel: Channel): Promise<void> {
    this.#phase = { kind: 'attached', channel }
    this.#listen(channel)
    if (this.#end) channel.close()
    const answer = (await channel.ask('hello', this.#hello).catch(() => channel.close())) as
      | NodeView
      | Refusal
      | undefined
    if (typeof answer === 'string') {
      channel.close()
      throw REFUSALS[answer](this.checked.dataDir)
    }
    if (answer === undefined) return
    this.view = answer
    this.peer = undefined
    this.#connect(channel)
    await channel.closed
  }

  async #hold(): Promise<void> {
    const { lock, makeRef } = this.#init
    const holder = new DirectoryHolder({
      ...this.checked,
      options: this.#options,
      hello: this.#hello,
      makeRef,
      page: this.page,
    })
    const assembled = (peer: Node, measured: MeasuredNode): void => {
      this.peer = peer
      this.#pages?.close()
      this.#pages = pagesOf(measured, this.#options.metrics !== undefined)
    }
    this.#phase = { kind: 'starting' }
    let peer: Node | undefined
    try {
      peer = await startPeer(this.#options, {
        services: this.services,
        makeRef,
        assembled,
        processes: holder.processes,
      })
      const channel = await holder.open(peer)
      if (peer.failure) throw peer.failure
      await this.#serve(peer, holder, channel)
    } finally {
      await peer?.[CLOSE]()
      this.#pages = void this.#pages?.close()
      this.#place = holder.successors
      await holder.close(async () =>
        this.#end === 'reload' || !this.#hasStarted ? undefined : lock.unlock(),
      )
    }
  }

  async #serve(peer: Node, holder: DirectoryHolder, channel: Channel): Promise<void> {
    this.#phase = { kind: 'holding', peer, holder }
    this.#listen(channel)
    this.#connect(channel)
    if (this.#end) this.#carryOutEnd()
    await Promise.race([peer.closed, holder.outranked])
    if (!peer.isEnding) {
      this.#phase = { kind: 'stepping down', peer, holder }
      // [step-down-loses-nothing]
      const isFinished = () =>
        this.directRequests === 0 && !holder.hasUnrepeatableWork && !peer.runtime.hasOwnCalls
      await until(() => isFinished() || peer.isEnding, DEFAULT_TIMEOUT_MS)
    }
    if (!peer.isEnding) {
      holder.announceEnd('process')
      return void (await handOver(peer))
    }
    await peer.closed
    // `mesh leave` and `mesh members remove` mean the member. After a failure, another process may do better.
    if (this.#end === undefined && !peer.failure) holder.announceEnd('member')
    this.#end ??= 'close'
  }

  #listen(channel: Channel): void {
    const { forwarder, receive, closeSockets } = this.#init
    const handlers: { readonly [Name in keyof Notices]: (notice: Notices[Name]) => unknown } = {
      view: (view) => {
        this.view = view
        forwarder.heard()
      },
      place: (place) => {
        this.#place = place
      },
      ending: (who) => {
        forwarder.expectEnd(channel)
        // A process that has not started yet was not meant, and `createNode` must not resolve with a closed node.
        if (who === 'member' && this.#hasStarted) this.#end = 'close'
      },
      leaving: closeSockets,
      batch: receive,
    }
    channel.handler = (name, notice) => handlers[name as keyof Notices](notice as never)
  }

  #connect(channel: Channel): void {
    const { logger, dataDir } = this.checked
    if (!channel.isLocal)
      logger.info(
        `this process is attached to process ${this.view?.status.processes?.[0]?.pid}, which holds ${dataDir}`,
      )
    else if (this.view !== undefined) logger.info(`this process has taken ${dataDir} over`)
    this.#init.forwarder.connect(channel)
    this.#hasStarted = true
    this.#started.resolve()
  }
}

const REFUSALS: Readonly<Record<Refusal, (dataDir: string) => Error>> = {
  version: (dataDir) =>
    new DataDirectoryError(
      'DATA_DIR_IN_USE',
      `the process that holds ${dataDir} has a release of actor-mesh to which this one cannot attach. Stop it first`,
    ),
  key: (dataDir) =>
    new BadInputError(
      `of this process and the one that holds ${dataDir}, only one has a key for the archive. Give the key to both, or stop that one first`,
    ),
  mesh: (dataDir) =>
    new DataDirectoryError(
      'DATA_DIR_OTHER_MESH',
      `${dataDir} belongs to another mesh than the invite. Use another data directory to join that mesh`,
    ),
}

/** Loads libp2p now if the peer of `dataDir` needs it. During a take-over, the requests of all processes would wait for that. */
async function prepareTakeOver(dataDir: string): Promise<void> {
  const membership = await readMembership(dataDir, () => {}).catch(() => undefined) // The holder reports bad files.
  if (membership?.hasOthers) await loadLibp2p()
}
