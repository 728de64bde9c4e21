// What the holder of a data directory does for the processes on it: it gives each a pipe into the mesh, tells each its place in the
// succession, runs the operations that need the directory, and finds out when it should step down.

import { rm } from 'node:fs/promises'
import type { Duplex } from 'node:stream'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { attachedPeer } from '../../mesh/ids.ts'
import { CodedError } from '../api/errors.ts'
import type { NodeOptions } from '../api/node.ts'
import { MESH } from '../driver/mesh-handle.ts'
import { fileOf } from '../kernel/type/class-origins.ts'
import { type ControlServer, serveNode } from '../ops/control/serve.ts'
import type { DashServer } from '../ops/dash/serve-dash.ts'
import type { LocalProcess } from '../ops/observe/node-status.ts'
import { callOperation, OPERATIONS } from '../ops/operations.ts'
import type { CheckedOptions } from '../peer/checked-options.ts'
import { copiesIn } from '../peer/directory/ownership.ts'
import { sweepProcessFolders } from '../peer/directory/process-folders.ts'
import type { Node } from '../peer/node.ts'
import { realClock } from '../ports/real-world.ts'
import { within } from '../ports/timing.ts'
import { Channel, type IncomingRequest } from './channel.ts'
import {
  ASK_NEXT_HOLDER,
  ATTACH_PROTOCOL,
  type Hello,
  type HolderOperation,
  type HolderView,
  type HolderWelcome,
  type Notices,
  type ProcessState,
  type Refusal,
} from './protocol.ts'
import { KnownReleases, lineOf, outranks, type SuccessionCandidate } from './succession.ts'

const VIEW_EVERY_MS = 1000
/** A killed process loses the lock of its folder a moment after its socket. A folder that is still locked is tried again as often. */
const SWEEP_AFTER_MS = 1000

export interface DirectoryHolderInit {
  readonly options: NodeOptions
  readonly checked: CheckedOptions
  readonly hello: Hello
  readonly makeRef: MakeRef
  /** The number of the machine's processes that run actors has changed. */
  readonly hostsChanged: (hosts: number) => void
}

export class DirectoryHolder {
  /** The running operations that the next holder could not repeat. */
  unrepeatable = 0
  /** {@link announceEnd} was called. */
  isEnding = false
  /** {@link outranked} has resolved. */
  isOutranked = false
  readonly #init: DirectoryHolderInit
  readonly #releases: KnownReleases
  readonly #started = Promise.withResolvers<Node>()
  readonly #outranked = Promise.withResolvers<void>()
  /** Each with its hello, once that was accepted. The attached peer of this process has a channel like any other. */
  readonly #channels = new Map<Channel, Hello | undefined>()
  readonly #states = new WeakMap<SuccessionCandidate, ProcessState>()
  /** Those that have not confirmed their last view get no further one. */
  readonly #behind = new Set<Channel>()
  #isClosed = false
  #showing: NodeJS.Timeout | undefined
  #sweeping: NodeJS.Timeout | undefined
  #server: ControlServer | undefined
  #dash: DashServer | undefined

  constructor(init: DirectoryHolderInit) {
    this.#init = init
    this.#releases = new KnownReleases(init.checked.dataDir)
  }

  /** Resolves when a process has attached for which this one should step down. */
  get outranked(): Promise<void> {
    return this.#outranked.promise
  }
  get hasSocket(): boolean {
    return this.#server !== undefined
  }
  get dashboard(): string | undefined {
    return this.#dash?.url
  }
  /** How many processes would take over before this one. */
  get successors(): number {
    return this.#line().length
  }

  readonly processes = (): readonly LocalProcess[] => {
    const hellos = [this.#init.hello, ...this.#others().map(([, hello]) => hello)]
    const nonces = new Map(hellos.map(({ candidate, nonce }) => [candidate, nonce]))
    return [...new Set([this.#init.hello.candidate, ...this.#line(), ...nonces.keys()])].map((each) => ({
      pid: each.pid,
      nonce: nonces.get(each)!,
      ...(each.releaseName && { release: each.releaseName }),
    }))
  }

  /** Serves the peer, which has started. */
  async open(peer: Node): Promise<void> {
    const { options, hello } = this.#init
    const { dataDir, logger } = this.#init.checked
    const isControlled = options.control === true || options.dashboard === true
    await this.#releases.read()
    this.#releases.meet(hello.candidate)
    await rm(copiesIn(dataDir), { recursive: true, force: true }).catch(() => {}) // [copies-are-temporary]
    const control = isControlled ? await import('./control.ts') : undefined
    const routes = control?.controlRoutesOf(peer, fileOf(options.actors ?? {}), options.diskReserveBytes)
    try {
      this.#server = await serveNode(dataDir, routes, (socket) => this.accept(socket))
    } catch (err) {
      if (isControlled) throw err
      logger.info({ err }, `no other process can attach, because ${dataDir} takes no socket`)
    }
    peer.router.detachOlderThan = (version) => {
      for (const [channel, other] of this.#others())
        if (ATTACH_PROTOCOL.newestIn(other) < version) channel.close() // [close-links-with-mark]
    }
    this.#started.resolve(peer)
    this.#sweepLater(0)
    if (options.dashboard === true) {
      const { serveDash } = await import('../ops/dash/serve-dash.ts')
      this.#dash = await serveDash({ dataDir, changed: (text) => logger.warn(text) })
    }
  }

  /** Resolves when the processes have answered. A frozen one must not keep the peer from leaving. */
  announceEnd(ending: Notices['ending']): Promise<void> {
    this.isEnding = true
    return this.tellAll('ending', ending)
  }

  async tellAll<Name extends keyof Notices>(name: Name, notice: Notices[Name]): Promise<void> {
    const answers = Array.from(this.#channels.keys(), (channel) => tell(channel, name, notice))
    await within(realClock, Promise.all(answers), this.#init.checked.settings.leaveTimeoutMs, undefined)
  }

  /** Ends all processes of the directory. Resolves with whether each host among them has handed its actors over. */
  async endProcesses(): Promise<boolean> {
    const candidates = [...this.#channels.values()].flatMap((hello) => hello?.candidate ?? [])
    await this.announceEnd('member')
    return candidates
      .map((each) => this.#states.get(each))
      .every((state) => !state?.hosts || state.hasHandedOver)
  }

  /** The others take the end of their channels as the sign to take over. So `unlock` comes before that. */
  async close(unlock: () => Promise<void>): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#sweeping)
    this.#dash?.close()
    await this.#server?.close().catch(() => {})
    await this.#releases.close()
    await unlock()
    const channels = [...this.#channels.keys()]
    this.#channels.clear()
    for (const channel of channels) channel.close()
    clearInterval(this.#showing)
  }

  accept(socket: Duplex): void {
    const channel = new Channel(socket, this.#init.makeRef)
    channel.handler = (kind, hello) => kind === 'ping' || this.#welcome(channel, hello as Hello)
    this.#channels.set(channel, undefined)
    void channel.closed.then(() => {
      if (!this.#channels.delete(channel)) return
      this.#tellStandings()
      this.#sweepLater(SWEEP_AFTER_MS)
    })
  }

  #sweepLater(ms: number): void {
    clearTimeout(this.#sweeping)
    if (!this.#isClosed) this.#sweeping = setTimeout(() => this.#sweep(), ms).unref()
  }

  /** Removes the folders of ended processes, and tells the peer which processes still run [survivor-gets-whole-time]. */
  async #sweep(): Promise<void> {
    const peer = await this.#started.promise
    const attached = () => [...this.#channels.values()].flatMap((hello) => hello?.nonce ?? [])
    const absent = await sweepProcessFolders(this.#init.checked.dataDir, (nonce) =>
      attached().includes(nonce),
    )
    peer.router.attachable([...absent, ...attached()].map((nonce) => attachedPeer(peer[MESH].self, nonce)))
    if (absent.length > 0) this.#sweepLater(SWEEP_AFTER_MS)
  }

  async #welcome(channel: Channel, hello: Hello): Promise<HolderWelcome | Refusal | undefined> {
    const { candidate, hasArchiveKey, meshId, nonce } = hello
    const { hello: own, options } = this.#init
    const peer = await this.#started.promise
    const { self, pointer, markedVersion } = peer[MESH]
    if (!ATTACH_PROTOCOL.accepts(markedVersion, hello)) return 'version'
    // Either process may come to write the backups of the other [no-plain-copy-by-accident].
    if (hasArchiveKey !== own.hasArchiveKey) return 'key'
    if (meshId !== undefined && meshId !== (pointer?.meshId ?? meshId)) return 'mesh'
    if (!channel.isOpen) return undefined
    this.#releases.meet(candidate)
    this.#channels.set(channel, hello)
    this.#tellStandings()
    if (this.isEnding) void tell(channel, 'ending', 'process')
    const isOutranked = outranks(candidate, own.candidate, this.#releases.all)
    this.isOutranked ||= isOutranked
    if (isOutranked) this.#outranked.resolve()
    // Its app starts only with the next holder, which has all the methods that it calls.
    if (isOutranked || peer.isClosing) return void (await channel.closed)
    channel.handler = (kind, body, asked) => {
      if (kind === 'ping') return true
      if (kind === 'operation') return this.#operate(peer, channel, body as HolderOperation, asked)
      if (kind === 'pipe') return channel.carry((pipe) => peer.router.attach(attachedPeer(self, nonce), pipe))
      this.#states.set(candidate, body as ProcessState)
      return this.#tellStandings()
    }
    this.#showing ??= setInterval(() => this.#showAll(peer), VIEW_EVERY_MS).unref()
    const machine = { peer: self, name: peer.name, labels: options.labels ?? {} }
    return { machine, isVisitor: peer.isVisitor, view: this.#view(peer) }
  }

  async #operate(
    peer: Node,
    channel: Channel,
    { name, args, options, hasProgress }: HolderOperation,
    { signal, back }: IncomingRequest,
  ): Promise<unknown> {
    if (peer.isEnding) throw new CodedError(ASK_NEXT_HOLDER, 'this holder is ending')
    const count = Number(OPERATIONS[name].kind === 'once')
    const onProgress = (progress: unknown) => void back(progress).catch(() => {})
    const last = options && { ...options, ...(signal && { signal }), ...(hasProgress && { onProgress }) }
    this.unrepeatable += count
    try {
      return await callOperation(peer, name, last ? [...args, last] : args)
    } catch (error) {
      if (peer.isClosing) await channel.closed // The process then decides as after a crash of this holder.
      throw error
    } finally {
      this.unrepeatable -= count
      void tell(channel, 'view', this.#view(peer)) // The next `status()` shows what it has done.
    }
  }

  /** The other processes that have attached. */
  #others(): readonly (readonly [Channel, Hello])[] {
    return [...this.#channels].flatMap(([channel, hello]) =>
      hello && hello.nonce !== this.#init.hello.nonce ? [[channel, hello] as const] : [],
    )
  }

  #line(): readonly SuccessionCandidate[] {
    const others = this.#others().map(([, { candidate }]) => candidate)
    const isEnding = (each: SuccessionCandidate): number => Number(this.#states.get(each)?.isEnding === true)
    // A process that ends takes over only if no other can, because its own hand-over needs a holder.
    const line = lineOf(others, this.#init.hello.candidate, this.#releases.all)
    return line.toSorted((a, b) => isEnding(a) - isEnding(b))
  }

  #tellStandings(): void {
    const [line, others] = [this.#line(), this.#others()]
    const servers = others
      .map(([, { candidate }]) => candidate)
      .filter((each) => this.#states.get(each)?.hosts)
    const hosts = Math.max(1, servers.length + Number(this.#init.hello.candidate.versions.size > 0))
    this.#init.hostsChanged(hosts)
    for (const [channel, { candidate }] of others) {
      const place = line.includes(candidate) ? line.indexOf(candidate) : Infinity
      const hasOtherServers = servers.some((each) => each !== candidate && !this.#states.get(each)?.isEnding)
      void tell(channel, 'standing', { place, hosts, hasOtherServers })
    }
  }

  #view(peer: Node): HolderView {
    return { status: peer.admin.status(), dashboard: this.dashboard }
  }

  #showAll(peer: Node): void {
    let view: HolderView | undefined
    for (const [channel] of this.#others()) {
      if (this.#behind.has(channel) || peer.isClosing) continue
      view ??= this.#view(peer)
      this.#behind.add(channel)
      void tell(channel, 'view', view).then(() => this.#behind.delete(channel))
    }
  }
}

const tell = <Name extends keyof Notices>(
  channel: Channel,
  name: Name,
  notice: Notices[Name],
): Promise<unknown> => channel.ask(name, notice).catch(() => {})
