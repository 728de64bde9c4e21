// A mesh of real peers on this machine, each in a process of its own, with the faults that processes have.
//
//   const net = await createTestnet(3, { teardown: onTestFinished })
//   await net.call(0, 'Ledger', 'a', 'add', ['token'])
//   await net.kill(await net.hostOf('Ledger', 'a'))
//   await net.call(0, 'Ledger', 'a', 'tokens')   // ['token']
//
// Tests wait for conditions and never sleep. If a condition is not met in time, `waitUntil` shows every peer's view.
// With TESTNET_LOGS=<directory> the peers' logs stay in that directory, one subdirectory per testnet.

import { mkdirSync, mkdtempSync, readFileSync, statSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { availableParallelism, tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import type { ActorClass, ActorRef, AnyActor } from '../node/api/actor.ts'
import type { DeleteOptions } from '../node/api/actor-options.ts'
import type { CallOptions } from '../node/api/call-options.ts'
import type { Duration } from '../node/api/durations.ts'
import { millisecondsOf } from '../node/api/option-names.ts'
import { refuseOtherRuntimes } from '../node/api/runtimes.ts'
import { entryUrl } from '../node/entries.ts'
import { NOT_METHODS } from '../node/kernel/call/ref.ts'
import { ReservedPorts } from '../node/peer/platform/reserved-ports.ts'
import { NO_LIMIT_MS } from '../node/ports/timing.ts'
import type { OperationEvent } from './chaos/workload.ts'
import { isCompileCacheCold } from './compile-cache.ts'
import { crowding } from './crowding.ts'
import { type DeployStep, deploy } from './deploy.ts'
import { fillDisk } from './disk/full.ts'
import { Front, type FrontOptions } from './front.ts'
import { chooseIdentity } from './identity.ts'
import type { LoadPlan, LoadReport, PeerEvent, PeerOptions, PeerSnapshot } from './ipc.ts'
import type { TestnetLinks } from './links/links.ts'
import { ProxiedLinks } from './links/proxied.ts'
import { packetsHere } from './packets/available.ts'
import { RoutedLinks } from './packets/routed.ts'
import { Peer } from './peer.ts'
import { aliveIn, answering, dumpView, headIn, hostIn, isSettled, type PeerView } from './view.ts'

/** Ledger and Counter: enough for most tests. */
export const DEMO_ACTORS = entryUrl('demo-actors')

const POLL_MS = 50
const DEFAULT_WAIT_MS = 30_000
/** Starting a peer is mostly processor time, so more starts than processors only slow each other down. */
const PARALLEL_STARTS = Math.max(2, Math.min(8, availableParallelism()))

/** Options of a peer that a test may choose; the testnet chooses the rest. */
export type TestPeerOptions = Pick<
  PeerOptions,
  | 'name'
  | 'labels'
  | 'host'
  | 'keep'
  | 'settings'
  | 'memoryBytes'
  | 'diskReserveBytes'
  | 'retainedBytes'
  | 'mdns'
  | 'control'
  | 'listen'
  | 'announce'
  | 'metrics'
  | 'expect'
  | 'join'
  | 'secret'
> & {
  /** Replaces the actors of the testnet: during an upgrade, peers have different ones. */
  readonly actors?: string
}

/** The methods of an actor that return one result. */
export type TestnetRef<A extends AnyActor> = {
  readonly [K in keyof A & keyof ActorRef<A> as ActorRef<A>[K] extends (...args: never[]) => Promise<unknown>
    ? K
    : never]: ActorRef<A>[K]
}

export interface TestnetOptions {
  /** Receives the function that ends everything, such as a test's `onTestFinished`, `afterAll`, or an array's push. */
  readonly teardown?: (end: () => Promise<void>) => void
  /** Where the peers' disks and logs are; made if missing. Default: a new temporary directory. Both are removed at the end. */
  readonly dir?: string
  /** URL of the module with the actors. Default: those of the demo. */
  readonly actors?: string
  /** How many processes each peer has on its data directory. Default 1. */
  readonly processes?: number
  /** Called at every start of a peer. */
  readonly peer?: (number: number) => TestPeerOptions
  /**
   * `true` connects every pair of peers through proxies of the testnet, so that {@link Testnet.links} can cut and slow them.
   * `'packets'` gives each peer a network namespace of its own, where the kernel drops packets; needs `canLosePackets()`.
   * `'published'` does the same, and also puts each peer behind address translation, like a container with a published port.
   */
  readonly links?: boolean | 'packets' | 'published'
  /** Each peer serves the gateway that the module of its actors describes, behind {@link Testnet.front}. */
  readonly http?: FrontOptions | undefined
  readonly onEvent?: (number: number, event: PeerEvent) => void
  readonly onOperation?: (number: number, event: OperationEvent) => void
  readonly onLoad?: (number: number, report: LoadReport) => void
}

interface PeerStartOptions {
  readonly wipe?: boolean
  readonly isLowest?: boolean
  /** The process begins at once, and its node after this. */
  readonly after?: Promise<unknown> | undefined
}

/** Resolves when all peers are up, admitted, see each other and agree on a head. */
export async function createTestnet(size: number, options: TestnetOptions = {}): Promise<Testnet> {
  refuseOtherRuntimes()
  const net = new Testnet(size, options, await linksFor(size, options))
  options.teardown?.(() => net.close())
  try {
    await net.front?.listen()
    await net.startAll()
    await net.settled(60_000)
    return net
  } catch (error) {
    await net.close()
    throw error
  }
}

async function linksFor(size: number, { links }: TestnetOptions): Promise<TestnetLinks | undefined> {
  if (typeof links !== 'string') return links ? ProxiedLinks.open(size) : undefined
  const found = packetsHere()
  if ('missing' in found) throw new Error(`no packets can be lost here: ${found.missing}`)
  return RoutedLinks.open(size, found.privilege, links === 'published')
}

export class Testnet {
  readonly dir: string
  readonly peers: readonly Peer[]
  /** The one address of the page and the gateways; only with the option `http`. */
  readonly front: Front | undefined
  readonly #options: TestnetOptions
  readonly #links: TestnetLinks | undefined
  readonly #reserved = new ReservedPorts()
  /** By number, for peers whose links bring no address. */
  readonly #ports: number[] = []
  /** The newest secret of the mesh; undefined until it is founded. */
  #secret: { readonly text: string; readonly at: number } | undefined
  #ended = false
  #isDeploying = false

  constructor(size: number, options: TestnetOptions, links?: TestnetLinks) {
    this.#options = options
    this.#links = links
    this.dir = options.dir ?? mkdtempSync(join(tmpdir(), 'mesh-testnet-'))
    this.peers = Array.from({ length: size }, (_, number) => {
      const peer = new Peer(number, join(this.dir, `peer-${number}`), options.processes)
      peer.onEvent = (event) => options.onEvent?.(number, event)
      peer.onLoad = (report) => options.onLoad?.(number, report)
      peer.onOperation = (event) => options.onOperation?.(number, event)
      return peer
    })
    this.front = options.http && new Front(this.peers, options.http)
    if (links !== undefined)
      links.onRoutes = (number, routes) => {
        // A peer that is starting or gone gets its routes at its next start.
        if (this.peer(number).pid !== undefined)
          void this.peer(number)
            .requestAll('routes', routes)
            .catch(() => {})
      }
  }

  /** The links between the peers; only with the option `links`. */
  get links(): TestnetLinks {
    if (this.#links === undefined) throw new Error('this testnet was made without the option `links: true`')
    return this.#links
  }

  /** Starts every stopped peer: the first founds the mesh, the others join it. */
  async startAll(): Promise<void> {
    const stopped = this.peers.filter((peer) => peer.state.kind === 'stopped').map((peer) => peer.number)
    const founder = this.#secret === undefined ? stopped.shift() : undefined
    const isCold = isCompileCacheCold()
    const founded = founder === undefined ? undefined : this.start(founder)
    if (isCold) await founded
    const starting = stopped.values()
    // In each lane, one peer starts while the process of the next one loads its code.
    const lane = async (): Promise<void> => {
      let before = founded
      for (const number of starting) {
        const started = this.#start(number, { after: before })
        started.catch(() => {}) // It is awaited later, unless the one before it fails.
        await before
        before = started
      }
      await before
    }
    await Promise.all(Array.from({ length: PARALLEL_STARTS }, lane))
  }

  /**
   * Starts a stopped peer with its disk and port. `wipe`: as a new peer with an empty disk. `isLowest`: also with an ID
   * below all others.
   */
  start(number: number, { wipe = false, isLowest = false } = {}): Promise<PeerSnapshot> {
    return this.#start(number, { wipe, isLowest })
  }

  async #start(number: number, { wipe, isLowest, after }: PeerStartOptions): Promise<PeerSnapshot> {
    // Starts run in parallel. If one fails, the testnet ends, and the others must not add peers to it afterwards.
    if (this.#ended) throw new Error('this testnet has ended')
    const peer = this.peer(number)
    const fresh = wipe || peer.starts === 0
    this.#readSecret()
    if (wipe) peer.wipe()
    if (isLowest) await this.#giveLowestId(peer)
    const { actors, getOptions } = this.#optionsOf(number, fresh, after)
    const snapshot = await peer.start(getOptions, this.#links?.command(number))
    this.#readSecret()
    if (this.front !== undefined) await peer.serve(actors)
    return snapshot
  }

  /** @internal Starts one more process on the data directory of a peer. */
  async addProcess(number: number): Promise<void> {
    if (this.#ended) throw new Error('this testnet has ended')
    await this.peer(number).addProcess(
      this.#optionsOf(number, false).getOptions,
      this.#links?.command(number),
    )
  }

  #optionsOf(number: number, fresh: boolean, after?: Promise<unknown>) {
    const { actors = this.#options.actors ?? DEMO_ACTORS, ...own } = this.#options.peer?.(number) ?? {}
    const crowded = crowding(this.peers.length)
    const getOptions = async () => {
      await after
      return {
        actors,
        name: `peer-${number}`,
        ...(crowded && { settings: crowded.settings }),
        ...(this.#links === undefined && { listen: [await this.#addressOf(number)] }),
        ...own,
        ...(own.settings && { settings: inMilliseconds(own.settings) }),
        ...this.#links?.options(number),
        // A peer with a disk needs neither, because it knows its mesh.
        ...(fresh &&
          !own.join &&
          this.#secret && { secret: this.#secret.text, join: this.#otherAddresses(number) }),
      }
    }
    return { actors, getOptions }
  }

  async #addressOf(number: number): Promise<string> {
    this.#ports[number] ??= await this.#reserved.take()
    return `127.0.0.1:${this.#ports[number]}`
  }

  /** Any peer may have changed the secret. Unlike an invite, it lets a new peer connect while the mesh has no head. */
  #readSecret(): void {
    for (const { dir } of this.peers) {
      const file = join(dir, 'mesh.secret')
      const at = statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0
      if (at > (this.#secret?.at ?? 0)) this.#secret = { text: readFileSync(file, 'utf8'), at }
    }
  }

  /** Has a peer give the mesh a new secret. */
  rotateSecret = (by: number): Promise<undefined> => this.peer(by).request('rotate', undefined)
  /** Has a peer expel another one, whatever copies that has. Only a start with `wipe` brings it back, as a new peer. */
  expel = (by: number, number: number): Promise<undefined> =>
    this.peer(by).request('expel', this.peer(number).peerId ?? '')

  /** Makes a peer hand its actors over, leave, and end. */
  leave = async (number: number): Promise<void> => void (await this.peer(number).stop('leave'))
  kill = (number: number): Promise<void> => this.peer(number).kill()
  freeze = (number: number): void => this.peer(number).freeze()
  thaw = (number: number): void => this.peer(number).thaw()

  /**
   * Lets a peer's disk take only this many bytes more; needs {@link canFillDisk}. The next write beyond them fails, and
   * the peer stops by itself. {@link restart} gives the disk room again.
   */
  fillDisk(number: number, spareBytes = 0): void {
    const { processes, dir } = this.peer(number)
    if (processes.length === 0) throw new Error(`peer ${number} is not running`)
    for (const { process } of processes) fillDisk(process.pid!, dir, spareBytes)
  }
  /** Makes every sync of a peer take this many milliseconds longer, until it is set to 0 or the peer restarts. */
  async slowDisk(number: number, syncMs: Duration): Promise<void> {
    await this.peer(number).requestAll('disk', millisecondsOf(syncMs, 'syncMs'))
  }

  /** Kills a peer if it runs, and starts it again. */
  async restart(number: number, options: { readonly wipe?: boolean } = {}): Promise<PeerSnapshot> {
    await this.kill(number)
    return this.start(number, options)
  }

  /**
   * A rolling deployment: each peer in turn leaves, and starts with the code that is on the disk now. The next one follows
   * when all serve again. Stopped peers start first. Rejects, and leaves the remaining peers alone, if one does not start
   * or is not ready within a minute. Rejects at once if a peer is frozen, or another deployment runs.
   * A peer's load ends before it leaves.
   */
  async deploy(onStep?: (step: DeployStep) => void): Promise<readonly DeployStep[]> {
    if (this.#isDeploying) throw new Error('a deployment is under way: wait for its end')
    const frozen = this.peers.find(({ state }) => state.kind === 'frozen')
    if (frozen) throw new Error(`peer ${frozen.number} is frozen: thaw or kill it before a deployment`)
    this.#isDeploying = true
    try {
      return await deploy(this, onStep)
    } finally {
      this.#isDeploying = false
    }
  }

  /** Calls an actor through a peer. Rejects with an error that has the node's `code`. */
  call(
    number: number,
    type: string,
    name: string,
    method: string,
    args: readonly unknown[] = [],
    timeoutMs?: Duration,
  ): Promise<unknown> {
    const ms = millisecondsOf(timeoutMs, 'timeoutMs')
    const options = ms === undefined ? undefined : { timeoutMs: ms }
    const waitMs = Math.min((ms ?? NO_LIMIT_MS) + 5_000, NO_LIMIT_MS)
    return this.peer(number).request('call', [type, name, method, args, options], waitMs)
  }

  /**
   * A typed reference that calls through a peer. The type is the class's `actorName`, or else its own name, under which
   * the module of the actors must export it. Sends and the other members of a node's references are missing.
   */
  actor<A extends AnyActor>(
    number: number,
    type: ActorClass<A>,
    name: string,
    { timeoutMs }: Pick<CallOptions, 'timeoutMs'> = {},
  ): TestnetRef<A> {
    const methodOf =
      (method: string) =>
      (...args: unknown[]) =>
        this.call(number, type.actorName ?? type.name, name, method, args, timeoutMs)
    return new Proxy({} as TestnetRef<A>, {
      get: (_target, method) =>
        typeof method === 'symbol' || NOT_METHODS.has(method) ? undefined : methodOf(method),
    })
  }

  createActor(number: number, type: string, name: string): Promise<undefined> {
    return this.peer(number).request('createActor', [type, name])
  }
  deleteActor(number: number, type: string, name: string, options: DeleteOptions = {}): Promise<undefined> {
    return this.peer(number).request('deleteActor', [type, name, options])
  }

  /** Starts a load from within a peer, which is reported to `onLoad`. */
  load(number: number, plan: LoadPlan): Promise<undefined> {
    return this.peer(number).request('load', plan)
  }
  unload(number: number): Promise<undefined> {
    return this.peer(number).request('unload', undefined)
  }

  peer(number: number): Peer {
    const peer = this.peers[number]
    if (peer === undefined) throw new RangeError(`there is no peer ${number} among ${this.peers.length}`)
    return peer
  }

  /** The view of one running peer. */
  status(number: number): Promise<PeerSnapshot> {
    return this.peer(number).snapshot()
  }

  /** The views of all peers. Those that are stopped, frozen or stuck have none. */
  views(): Promise<readonly PeerView[]> {
    return Promise.all(
      this.peers.map(async (peer): Promise<PeerView> => {
        const { state, number, peerId } = peer
        const process = state.kind === 'stopped' ? state.why : state.kind
        const seen = state.kind === 'running' ? await peer.snapshot().catch(() => undefined) : undefined
        return { number, process, peerId, seen }
      }),
    )
  }

  /**
   * The number of the peer that hosts an actor, according to a majority of the answering peers. During a move or a
   * failover, it waits for the next host. Rejects like `waitUntil` if there is none in time.
   */
  hostOf(type: string, name: string, timeoutMs?: Duration): Promise<number> {
    return this.#agreed(`the host of ${type}/${name}`, (views) => hostIn(views, type, name), timeoutMs)
  }

  /** The number of the head, according to a majority of the answering peers. Between two terms, it waits. */
  head(timeoutMs?: Duration): Promise<number> {
    return this.#agreed('the head', headIn, timeoutMs)
  }

  async #agreed(
    what: string,
    peerIn: (views: readonly PeerView[]) => number | undefined,
    timeoutMs: Duration | undefined,
  ): Promise<number> {
    const isAgreed = (views: readonly PeerView[]): boolean => peerIn(views) !== undefined
    return peerIn(await this.waitUntil(`a majority agrees on ${what}`, isAgreed, timeoutMs)) as number
  }

  /** Waits until the running peers see exactly each other and agree on a head. */
  settled(timeoutMs?: Duration): Promise<readonly PeerView[]> {
    return this.waitUntil('the running peers see each other and agree on a head', isSettled, timeoutMs)
  }

  /** Waits until every running peer considers this one gone. */
  noticed(number: number, timeoutMs?: Duration): Promise<readonly PeerView[]> {
    const lost = this.peer(number).peerId ?? ''
    return this.waitUntil(
      `the others notice that peer ${number} is gone`,
      (views) => answering(views).every(({ seen }) => !aliveIn(seen).includes(lost)),
      timeoutMs,
    )
  }

  /** Polls until the condition holds and resolves with the views it held for; rejects with a dump of every peer. */
  async waitUntil(
    what: string,
    holds: (views: readonly PeerView[]) => boolean | Promise<boolean>,
    timeoutMs: Duration = DEFAULT_WAIT_MS,
  ): Promise<readonly PeerView[]> {
    const waitMs = millisecondsOf(timeoutMs, 'timeoutMs')
    const deadline = performance.now() + waitMs
    let views = await this.views()
    while (!(await holds(views))) {
      if (performance.now() > deadline) throw new Error(this.#dump(`after ${waitMs} ms, not: ${what}`, views))
      await new Promise((resolve) => setTimeout(resolve, POLL_MS))
      views = await this.views()
    }
    return views
  }

  /** Kills every process and removes every file. */
  async close(): Promise<void> {
    this.#ended = true
    await Promise.all(this.peers.map((peer) => peer.kill()))
    this.#links?.end()
    this.#reserved.free()
    this.front?.close()
    this.#keepLogs()
    const own = this.peers.flatMap(({ dir, logFile }) => [dir, logFile])
    for (const path of this.#options.dir === undefined ? [this.dir] : own)
      await rm(path, { recursive: true, force: true, maxRetries: 3 })
  }

  async #giveLowestId({ number, dir }: Peer): Promise<void> {
    const others = this.peers.flatMap((peer) => (peer.number === number ? [] : [peer.peerId ?? '']))
    await chooseIdentity(dir, (id) => others.every((other) => id < other))
  }

  #keepLogs(): void {
    const parent = process.env['TESTNET_LOGS']
    if (parent === undefined) return
    const dir = join(parent, basename(this.dir))
    mkdirSync(dir, { recursive: true })
    for (const peer of this.peers) peer.copyLog(dir)
  }

  #dump(title: string, views: readonly PeerView[]): string {
    const tails = this.peers.map((peer) => `--- log of peer ${peer.number}\n${peer.logTail()}`)
    return [title, ...views.map(dumpView), ...tails].join('\n')
  }

  #otherAddresses(number: number): readonly string[] {
    return this.peers.filter((peer) => peer.number !== number).flatMap((peer) => peer.addresses)
  }
}

/** These settings with a number for each Temporal.Duration, which could not be sent to the process of a peer. */
function inMilliseconds(settings: object): object {
  const entries = Object.entries(settings).map(([name, given]) => {
    const value = millisecondsOf(given, `settings.${name}`)
    return [name, typeof value === 'object' && value !== null ? inMilliseconds(value) : value]
  })
  return Object.fromEntries(entries)
}
