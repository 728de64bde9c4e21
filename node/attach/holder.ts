// What the holder of a data directory does for the other processes on it: it lets them attach, tells each its place in the
// succession, and finds out when it should step down.

import type { Duplex } from 'node:stream'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { peerOfBoot } from '../../mesh/ids.ts'
import type { Logger } from '../api/logger.ts'
import type { NodeOptions, NodeStatus } from '../api/node.ts'
import { MESH } from '../driver/mesh-handle.ts'
import { fileOf } from '../kernel/type/class-origins.ts'
import { runningRows } from '../modules/release-check/rows.ts'
import { type ControlServer, serveNode } from '../ops/control/serve.ts'
import type { DashServer } from '../ops/dash/serve-dash.ts'
import type { MetricsResponse } from '../ops/metrics/server.ts'
import { isView, OPERATION_NAMES } from '../ops/operations.ts'
import type { Node } from '../peer/node.ts'
import { realClock } from '../ports/real-world.ts'
import { within } from '../ports/timing.ts'
import type { BatchReceipt } from '../web/http/stream-socket.ts'
import { type MessageBatch, routeOf } from '../web/http/streams.ts'
import { Attachment, detach } from './attachment.ts'
import { Channel } from './channel.ts'
import { LAST_SOCKETS_MS } from './connections.ts'
import {
  type AttachKind,
  type Envelope,
  type Hello,
  type NodeView,
  type Notices,
  VERSION,
} from './protocol.ts'
import { KnownReleases, lineOf, outranks, type SuccessionCandidate } from './succession.ts'

const VIEW_EVERY_MS = 1000
/** A process that has not come to a new holder after this time has died with the last one. */
const ABSENT_MS = 5 * 60_000

export interface DirectoryHolderInit {
  readonly options: NodeOptions
  readonly dataDir: string
  readonly logger: Logger
  readonly hello: Hello
  readonly makeRef: MakeRef
  readonly page: (path: string) => Promise<MetricsResponse>
}

/** Why a process may not attach. It makes the error itself. */
export type Refusal = 'version' | 'key' | 'mesh'

export class DirectoryHolder {
  readonly #init: DirectoryHolderInit
  readonly #releases: KnownReleases
  readonly #started = Promise.withResolvers<Node>()
  readonly #outranked = Promise.withResolvers<void>()
  readonly #channels = new Set<Channel>()
  readonly #candidates = new Map<Channel, SuccessionCandidate>()
  /** Including that of its own app. */
  readonly #attachments = new Map<Channel, Attachment>()
  /** Those that have not confirmed their last view get no further one. */
  readonly #behind = new Set<Channel>()
  readonly #timers: NodeJS.Timeout[] = []
  #server: ControlServer | undefined
  #dash: DashServer | undefined
  #isEnding = false

  constructor(init: DirectoryHolderInit) {
    this.#init = init
    this.#releases = new KnownReleases(init.dataDir)
  }

  /** Resolves when a process has attached for which this one should step down. */
  get outranked(): Promise<void> {
    return this.#outranked.promise
  }
  get dashboard(): string | undefined {
    return this.#dash?.url
  }
  /** How many processes would take over before this one. */
  get successors(): number {
    return this.#line().length
  }
  get hasUnrepeatableWork(): boolean {
    return this.#attachments.values().some(({ unrepeatable }) => unrepeatable > 0)
  }

  readonly processes = (): NodeStatus['processes'] => {
    if (this.#candidates.size === 0) return undefined
    const all = new Set([this.#init.hello.candidate, ...this.#line(), ...this.#candidates.values()])
    return [...all].map(({ pid, releaseName }) => ({ pid, ...(releaseName && { release: releaseName }) }))
  }

  /** Serves the peer, which has started. Resolves with the channel for this process's own app. */
  async open(peer: Node): Promise<Channel> {
    const { options, dataDir, logger, hello } = this.#init
    const isControlled = options.control === true || options.dashboard === true
    await this.#releases.read()
    this.#releases.meet(hello.candidate)
    const control = isControlled ? await import('../ops/control/routes.ts') : undefined
    const routes = control?.controlRoutes(
      peer,
      fileOf(options.actors ?? {}),
      (...backup) => runningRows(peer.runtime.parts, ...backup),
      () => this.#closeSockets(),
    )
    try {
      this.#server = await serveNode(dataDir, routes, (socket) => this.#accept(socket))
    } catch (err) {
      if (isControlled) throw err
      logger.info({ err }, `no other process can attach, because ${dataDir} takes no socket`)
    }
    if (options.dashboard === true) {
      const { serveDash } = await import('../ops/dash/serve-dash.ts')
      this.#dash = await serveDash({ dataDir, changed: (text) => logger.warn(text) })
    }
    routeOf(peer[MESH]).onBatch((batch) => this.#deliver(batch))
    this.#timers.push(
      setInterval(() => this.#showAll(peer), VIEW_EVERY_MS).unref(),
      setInterval(() => this.#forgetAbsent(peer), ABSENT_MS).unref(),
    )
    const [ours, apps] = Channel.pair()
    this.#channels.add(ours)
    this.#attach(peer, ours)
    this.#started.resolve(peer)
    return apps
  }

  announceEnd(ending: Notices['ending']): void {
    this.#isEnding = true
    for (const channel of this.#channels) void tell(channel, 'ending', ending)
  }

  /** The app of this process makes no more calls under its ID as an attached one. */
  endOwnCalls(): void {
    for (const [channel, attachment] of this.#attachments) if (channel.isLocal) void attachment.end()
  }

  /** The others take the end of their channels as the sign to take over. So `unlock` comes before that. */
  async close(unlock: () => Promise<void>): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer)
    this.#dash?.close()
    await this.#server?.close().catch(() => {})
    await this.#releases.close()
    await unlock()
    for (const channel of this.#channels) channel.close()
  }

  /** A frozen process must not keep the peer from leaving. */
  async #closeSockets(): Promise<void> {
    const answers = Array.from(this.#attachments.keys(), (channel) => tell(channel, 'leaving', undefined))
    await within(realClock, Promise.all(answers), LAST_SOCKETS_MS, undefined)
  }

  #accept(socket: Duplex): void {
    const channel = Channel.over(socket, this.#init.makeRef)
    channel.handler = (_, hello) => this.#welcome(channel, hello as Hello)
    this.#channels.add(channel)
    void channel.closed.then(async () => {
      this.#channels.delete(channel)
      if (this.#candidates.delete(channel)) this.#tellPlaces()
      await this.#attachments.get(channel)?.end()
      this.#attachments.delete(channel)
    })
  }

  async #welcome(
    channel: Channel,
    { version, candidate, hasArchiveKey, meshId }: Hello,
  ): Promise<NodeView | Refusal | undefined> {
    const own = this.#init.hello
    const peer = await this.#started.promise
    if (version !== VERSION) return 'version'
    // Either process may come to write the backups of the other [no-plain-copy-by-accident].
    if (hasArchiveKey !== own.hasArchiveKey) return 'key'
    if (meshId !== undefined && meshId !== (peer[MESH].pointer?.meshId ?? meshId)) return 'mesh'
    if (!channel.isOpen) return undefined
    this.#releases.meet(candidate)
    this.#candidates.set(channel, candidate)
    this.#tellPlaces()
    if (this.#isEnding) void tell(channel, 'ending', 'process')
    const isOutranked = outranks(candidate, own.candidate, this.#releases.all)
    if (isOutranked) this.#outranked.resolve()
    // Its app starts only with the next holder, which has all the methods that it calls.
    if (isOutranked || peer.isClosing) return void (await channel.closed)
    this.#attach(peer, channel)
    return this.#view(peer)
  }

  #attach(peer: Node, channel: Channel): void {
    const show = (): void => void (channel.isLocal || tell(channel, 'view', this.#view(peer)))
    const attachment = new Attachment({ peer, channel, show, page: this.#init.page })
    this.#attachments.set(channel, attachment)
    channel.handler = (kind, envelope, asked) =>
      attachment.handle(kind as AttachKind, envelope as Envelope, asked)
  }

  #line(): readonly SuccessionCandidate[] {
    return lineOf([...this.#candidates.values()], this.#init.hello.candidate, this.#releases.all)
  }

  #tellPlaces(): void {
    const line = this.#line()
    for (const [channel, candidate] of this.#candidates)
      void tell(channel, 'place', line.includes(candidate) ? line.indexOf(candidate) : Infinity)
  }

  #view(peer: Node): NodeView {
    const answers = Object.fromEntries(OPERATION_NAMES.filter(isView).map((name) => [name, peer[name]()]))
    return { ...answers, dashboard: this.dashboard, isCutOff: routeOf(peer[MESH]).isCutOff() } as NodeView
  }

  #showAll(peer: Node): void {
    let view: NodeView | undefined
    for (const channel of this.#candidates.keys()) {
      if (this.#behind.has(channel) || peer.isClosing) continue
      view ??= this.#view(peer)
      this.#behind.add(channel)
      void tell(channel, 'view', view).then(() => this.#behind.delete(channel))
    }
  }

  #forgetAbsent(peer: Node): void {
    const present = new Set(this.#attachments.values().map(({ caller }) => caller))
    for (const caller of [...(peer[MESH].registry?.attached ?? [])])
      if (peerOfBoot(caller) === peer.peerId && !present.has(caller)) detach(peer, caller)
  }

  /** The address of an event stream names only its peer, so each process is asked whether it has it. */
  #deliver(batch: MessageBatch): Promise<BatchReceipt> {
    const receipts = [...this.#attachments.keys()].map(async (channel) => {
      const receipt = await channel.ask('batch', batch)
      return receipt === 'gone' ? Promise.reject(receipt) : (receipt as BatchReceipt)
    })
    return Promise.any(receipts).catch(() => 'gone')
  }
}

const tell = <Name extends keyof Notices>(
  channel: Channel,
  name: Name,
  notice: Notices[Name],
): Promise<unknown> => channel.ask(name, notice).catch(() => {})
