// A simulated mesh with an actor runtime on every peer, for directed scenarios. A test can find and move actors, and
// can inspect, drop or repeat the frames of calls.

import { anything } from '../checkpoint/shapes.ts'
import { type ActorKey, actorKey, type BootId, type PeerId, peerOfBoot, typeOfActor } from '../mesh/ids.ts'
import type { JournalEntry, RegistryState, ShardEntry } from '../mesh/registry/types.ts'
import type { MeshSettings } from '../mesh/settings.ts'
import type { ActorClasses } from '../node/api/actor.ts'
import { type MeshHandle, type RequestType, requestType } from '../node/driver/mesh-handle.ts'
import type { CallProtocolFrame } from '../node/kernel/messages/frames.ts'
import {
  BLOCKS,
  DUE,
  LENGTH,
  NAMES,
  PLACES,
  RANGE,
  SUMMARY,
  TRACES,
} from '../node/kernel/storage/inventory/journal-requests.ts'
import { DEAD_LETTERS_TYPE, KV_TYPE, LIMITS_TYPE, OUTBOX_TYPE } from '../node/kernel/type/reserved.ts'
import type { RuntimeLimits } from '../node/limits/runtime-limits.ts'
import type { ArchiveInit } from '../node/modules/past/index.ts'
import type { AlarmFailed, SendFailed } from '../node/ports/runtime-events.ts'
import { Runtime } from '../node/runtime.ts'
import { SimMesh, type SimOptions, type SimPeer } from '../testnet/in-process/mesh.ts'
import { seededRandom } from '../testnet/random.ts'
import { Ledger, type Listed, WideLedger } from './ledger.ts'
import { overcommitted } from './room.ts'
import { SimWorkers } from './sim-worker.ts'

export interface SentFrame {
  readonly from: PeerId
  readonly boot: BootId
  readonly to: PeerId
  readonly frame: CallProtocolFrame
}

export interface ActorMeshOptions {
  readonly limits?: Partial<RuntimeLimits>
  /** The limits in which a peer differs. */
  readonly limitsOf?: (id: PeerId) => Partial<RuntimeLimits>
  readonly seed?: number
  readonly settings?: Partial<MeshSettings>
  /** Actors are passivated after this time without a call. Default: never. */
  readonly idleMs?: number
  /** Replaces the classes under the names of the ledgers, for all peers or for each of them. Called at each start of a peer. */
  readonly types?: ActorClasses | ((id: PeerId) => ActorClasses)
  /** Called at each start of a peer. */
  /** How far the wall clock of a peer is ahead at its start, in milliseconds. */
  readonly aheadMs?: (id: PeerId) => number
  readonly archive?: ArchiveInit
  readonly describe?: SimOptions['describe']
  /** The mesh stays at the oldest mesh version, as before its finalization. */
  readonly isUnfinalized?: boolean
}

const JOURNAL_REQUESTS: ReadonlySet<object> = new Set([
  BLOCKS,
  LENGTH,
  PLACES,
  TRACES,
  NAMES,
  RANGE,
  SUMMARY,
  DUE,
])
const UNANSWERED = requestType('unanswered' as never, anything, anything)

export class ActorMesh {
  readonly #options: ActorMeshOptions
  readonly mesh: SimMesh
  readonly runtimes = new Map<PeerId, Runtime>()
  /** The simulated threads of types with isolation. */
  readonly threads = new Map<PeerId, SimWorkers>()
  readonly ids: readonly PeerId[]
  /** All failed sends and alarms that runtimes have reported. */
  readonly failed: (SendFailed | AlarmFailed)[] = []
  /** Called for every frame of a call before it is sent. Return false to drop it. */
  onFrame: (sent: SentFrame) => boolean = () => true
  /** Return false to leave a peer's request about journals unanswered. */
  onRestore: (asker: PeerId, request: object) => boolean = () => true

  private constructor(options: ActorMeshOptions, mesh: (self: ActorMesh) => SimMesh, peers: number) {
    this.#options = options
    this.mesh = mesh(this)
    this.ids = Array.from({ length: peers }, (_, index) => this.mesh.name(index))
  }

  /** Resolves when all peers are admitted and every journal has its replicas. */
  static async of(peers: number, options: ActorMeshOptions = {}): Promise<ActorMesh> {
    const made = new ActorMesh(
      options,
      (self) =>
        new SimMesh({
          seed: options.seed ?? 1,
          types: [KV_TYPE, LIMITS_TYPE, DEAD_LETTERS_TYPE, OUTBOX_TYPE, 'Ledger', 'WideLedger'],
          ...(options.settings ? { settings: options.settings } : {}),
          ...(options.aheadMs && { aheadMs: options.aheadMs }),
          describe: (id) => ({
            ...(options.archive && { canArchive: true }),
            ...(options.archive?.key && { hasArchiveKey: true }),
            ...options.describe?.(id),
          }),
          onStart: (peer) => self.#start(peer),
          capabilities: (id) => self.runtimes.get(id)!.capabilities,
        }),
      peers,
    )
    if (options.isUnfinalized) made.mesh.isOlder = () => true
    for (const [index, id] of made.ids.entries()) await made.mesh.start(id, index === 0)
    await made.mesh.until('everybody is admitted', () => made.live.every(({ driver }) => driver.admitted))
    await made.mesh.clock.run(6000)
    return made
  }

  get live(): SimPeer[] {
    return [...this.mesh.peers.values()]
  }
  get head(): PeerId {
    return this.live.find(({ driver }) => driver.isHead)!.id
  }
  /** The registry of the head, or of the given peer. */
  registry(at = this.head): RegistryState {
    return this.mesh.peers.get(at)!.driver.registry!
  }
  /** The shard that the name belongs to. The actor need not exist. */
  entry(name: string, at?: PeerId): ShardEntry | undefined {
    return this.registry(at).shards.of(this.key(name))
  }
  /** Asks the shard's owner about the actor, from the head or the given peer. Advances virtual time. */
  exists(name: string, from = this.head): Promise<boolean> {
    return this.mesh.await(this.runtimes.get(from)!.has(typeOfActor(this.key(name)), name), 90_000)
  }
  key(name: string): ActorKey {
    return name.startsWith('wide') ? actorKey('WideLedger', name) : actorKey('Ledger', name)
  }
  /** The actor's owner. Throws if it has none. */
  owner(name: string, at?: PeerId): PeerId {
    return peerOfBoot(this.entry(name, at)!.owner!)
  }
  journals(name: string): JournalEntry[] {
    const { owner } = this.entry(name)!
    return [...this.registry().journals.values()].filter(({ boot }) => boot === owner)
  }
  /** The replicas of the newest journal of the actor's host. */
  replicas(name: string): PeerId[] {
    return this.journals(name)
      .at(-1)!
      .replicas.map(({ peer }) => peer)
  }
  others(...but: PeerId[]): PeerId[] {
    return this.ids.filter((id) => !but.includes(id) && this.mesh.peers.has(id))
  }

  send(
    from: PeerId,
    name: string,
    method: string,
    args: unknown[] = [],
    timeoutMs = 60_000,
  ): Promise<unknown> {
    const [type] = this.key(name).split('/')
    const promise = this.runtimes.get(from)!.call(type!, name, method, args, { timeoutMs })
    promise.catch(() => {}) // callers that wait for it handle the error
    return promise
  }
  call<Result>(from: PeerId, name: string, method: string, ...args: unknown[]): Promise<Result> {
    return this.mesh.await(this.send(from, name, method, args), 90_000) as Promise<Result>
  }
  async tokens(from: PeerId, name: string): Promise<readonly string[]> {
    return (await this.call<Listed>(from, name, 'all')).tokens
  }

  async move(name: string, to: PeerId): Promise<void> {
    const { key: shard, epoch } = this.entry(name)!
    const at = this.mesh.peers.get(this.head)!
    await this.mesh.await(at.driver.command({ kind: 'move', shard, epoch, to }))
    await this.mesh.until(`${name} is at ${to}`, () => this.#isAt(name, to))
  }
  /** Creates the actor on that peer, or moves it there. Then it is awake, and its state is only in that host's journal. */
  async place(name: string, at: PeerId, token: string): Promise<void> {
    await this.call(at, name, 'add', token)
    if (this.owner(name) !== at) {
      await this.move(name, at)
      await this.tokens(at, name)
    }
    await this.settled(name)
  }
  async settled(name: string): Promise<void> {
    await this.mesh.until(
      `${name} is copied into its host's journal`,
      () => this.entry(name)!.segments.length === 0 && this.journals(name).length > 0,
    )
  }

  /** Cuts all links between the two groups, in both directions. */
  split(some: readonly PeerId[], rest: readonly PeerId[]): void {
    for (const a of some)
      for (const b of rest) {
        if (a === b) continue
        this.mesh.network.cut(a, b)
        this.mesh.network.cut(b, a)
      }
  }
  async recovered(boot: BootId): Promise<void> {
    const done = () =>
      this.live.some(
        ({ driver, frozen }) =>
          !frozen && driver.isHead && driver.registry?.boots.get(boot)?.status === 'dead',
      )
    await this.mesh.until(`${boot} is recovered`, done)
  }
  /** Every scenario ends with this check that nothing else went wrong. */
  end(): void {
    if (this.mesh.failures.length > 0) throw new Error(this.mesh.failures.slice(0, 5).join('\n'))
  }
  boot(id: PeerId): BootId {
    return this.mesh.peers.get(id)!.driver.boot
  }
  /** Delivers a frame again, as a network with duplicates would. */
  repeat({ from, boot, frame }: SentFrame, to: PeerId): void {
    this.mesh.peers.get(to)!.driver.service(from, boot, { service: 'call', body: frame })
  }

  #isAt(name: string, peer: PeerId): boolean {
    const entry = this.mesh.peers.get(peer)?.driver.registry?.shards.of(this.key(name))
    return entry?.owner != null && peerOfBoot(entry.owner) === peer && entry.status.kind === 'running'
  }

  #start(peer: SimPeer): void {
    const { types: given = [Ledger, WideLedger] } = this.#options
    const types = typeof given === 'function' ? given(peer.id) : given
    const threads = new SimWorkers(types, peer.clock, seededRandom(this.#options.seed ?? 1))
    this.threads.set(peer.id, threads)
    const runtime = new Runtime({
      mesh: this.#watched(peer),
      store: peer.store,
      clock: peer.clock,
      types,
      startWorker: threads.start,
      limits: {
        idleMs: this.#options.idleMs ?? 0,
        ...this.#options.limits,
        ...this.#options.limitsOf?.(peer.id),
      },
      archive: this.#options.archive,
      events: {
        sendFailed: (event) => void this.failed.push(event),
        alarmFailed: (event) => void this.failed.push(event),
      },
    })
    this.runtimes.set(peer.id, runtime)
    peer.driver.answer(UNANSWERED, () => new Promise(() => {}))
    peer.driver.onRegistry((state) => this.mesh.failures.push(...unreadable(state), ...overcommitted(state)))
  }

  #watched({ id, driver }: SimPeer): MeshHandle {
    return new Proxy<MeshHandle>(driver, {
      get: (target, property) => {
        if (property === 'sendService')
          return (to: PeerId, sent: { service: string; body: unknown }, isLate?: boolean) => {
            const frame = { from: id, boot: driver.boot, to, frame: sent.body as CallProtocolFrame }
            if (sent.service === 'call' && !this.onFrame(frame)) return true
            return driver.sendService(to, sent, isLate)
          }
        if (property === 'ask')
          return (to: PeerId, asked: RequestType<unknown, unknown>, body: unknown, timeoutMs: number) => {
            const isHeld = JOURNAL_REQUESTS.has(asked) && !this.onRestore(id, asked)
            return driver.ask(to, isHeld ? UNANSWERED : asked, body, timeoutMs)
          }
        const value: unknown = Reflect.get(target, property, target)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
  }
}

/** Segments that the registry no longer knows, so that nothing can be read from them [retire-only-unneeded]. */
export function unreadable({ shards, journals }: RegistryState): string[] {
  return [...shards.values()].flatMap(({ key, segments }) =>
    segments
      .filter(({ journal }) => !journals.has(journal))
      .map(({ journal }) => `${key} needs ${journal}, which is gone`),
  )
}
