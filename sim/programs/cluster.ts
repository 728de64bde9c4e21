// The simulated peers that run a program. Each has a real runtime and a real node, and simulated threads for isolated actors.
// One further peer has neither actors nor replicas, and stands for an app or an operator that outlives the faults.
//
// In an upgrade, a peer of the last release has that release's real runtime, on the present protocol, held at that release's mesh version.

import { openMemoryStore } from '../../checkpoint/store/memory-store.ts'
import { type ActorKey, type PeerId, peerId, peerOfBoot } from '../../mesh/ids.ts'
import { NEWEST_VERSION } from '../../mesh/versions.ts'
import type { Job } from '../../node/api/definition.ts'
import type { MeshNode } from '../../node/api/node.ts'
import { guardMembers } from '../../node/kernel/call/untracked.ts'
import { resumeMesh } from '../../node/kernel/task-queue/pause.ts'
import { foundRestoredMesh } from '../../node/modules/past/index.ts'
import { peerRef } from '../../node/ops/observe/node-status.ts'
import type { Runtime } from '../../node/runtime.ts'
import type { PeerClock } from '../../testnet/in-process/clock.ts'
import { nameOf, rowsOf, SimMesh, type SimPeer } from '../../testnet/in-process/mesh.ts'
import { isRecovered } from '../../testnet/in-process/recovered.ts'
import { randomHex, seededRandom } from '../../testnet/random.ts'
import type { SimBackup } from '../backup.ts'
import { SimWorkers } from '../sim-worker.ts'
import { type Classes, classesOf, type Deployed } from './actors.ts'
import { type Library, PRESENT } from './library.ts'
import type { Program } from './program.ts'
import { MESSAGE_MS, Time } from './time.ts'
import { stage } from './world.ts'

/** Sorts after the IDs of the hosts, so it is the last peer that tries to become the head. */
export const CLIENT = peerId('the-client')
/** A few seconds before the only time of a program's job. */
export const START_AT = Date.UTC(2030, 0, 1) - 4000
export const JOB_CRON = '0 0 1 1 *'

const DISK_SLOWNESS = 0.05
/** Four times the default, because most events of a failover are ticks. */
const TICK_MS = 100
/** The longest wait for a recovery. Each timeout of the protocol on the way to it is less than half of this. */
const RECOVERY_MS = 10_000

/** The registry ignores a finalization until each peer has told it of its release, which takes a few seconds at most. */
const FINALIZATIONS = 10

/** One start of a peer. */
export interface Process {
  readonly peer: SimPeer
  readonly runtime: Runtime
  readonly node: MeshNode
  /** The release of the app with which the process has started (marks.ts). */
  readonly release: number
  readonly types: Classes
  readonly threads: SimWorkers
  /** The actors' clock. */
  readonly clock: PeerClock
  readonly ended: PromiseWithResolvers<void>
}

export interface ClusterInit {
  readonly program: Program
  /** The types that the program uses. Others would only cost time, as for their indexes. */
  readonly types: ReadonlySet<string | undefined>
  readonly jobs: Readonly<Record<string, Job>>
  /** The library of each peer's first start. */
  readonly first: Library
  readonly log: (line: string) => void
}

export class Cluster {
  readonly time: Time
  readonly sim: SimMesh
  readonly hosts: readonly PeerId[]
  /** The classes that a peer gets if it starts now. */
  deployed: Deployed
  readonly #init: ClusterInit
  readonly #processes = new Map<PeerId, Process>()
  /** Peers reach each other if they are on the same side. Default 0. */
  readonly #sides = new Map<PeerId, number>()
  #library: Library
  #partitions = 0

  constructor(init: ClusterInit) {
    const { seed, peers, jitters, faults } = init.program
    const change = faults.find(({ kind }) => kind === 'release' || kind === 'rollback')
    this.deployed = change?.kind === 'rollback' ? 'next' : 'first'
    this.#init = init
    this.#library = init.first
    this.hosts = Array.from({ length: peers }, (_, index) => nameOf(index))
    this.time = new Time({
      busyMs: TICK_MS + 5,
      hasLeases: () => this.#processes.values().some(({ runtime }) => runtime.client.hasLeases),
      leapt: () => this.#setWallClocks(),
    })
    this.sim = new SimMesh({
      seed,
      clock: this.time.protocol,
      steady: !jitters,
      settings: { tickMs: TICK_MS },
      // Only encoded messages show what the other release would not understand.
      wire: init.first !== PRESENT,
      onStart: (peer) => this.#started(peer),
      capabilities: (id) => this.process(id)!.runtime.capabilities,
      describe: (id) => ({
        types: this.process(id)!.runtime.parts.types.names,
        resources: id === CLIENT ? {} : { cpu: 4 },
        canHost: id !== CLIENT,
        canKeep: id !== CLIENT,
      }),
    })
    this.sim.isOlder = () => this.#library !== PRESENT
    this.sim.network.maxDelayMs = MESSAGE_MS
    this.sim.network.traceService = () => this.time.busy()
    this.sim.onDiskOperation = () => this.time.busy()
    for (const id of this.all) this.sim.diskSlowness.set(id, DISK_SLOWNESS)
  }

  get all(): readonly PeerId[] {
    return [...this.hosts, CLIENT]
  }

  /** Undefined while the peer is down. */
  process(id: PeerId): Process | undefined {
    return this.#processes.get(id)
  }

  /** As the client knows it. */
  ownerOf(actor: string | undefined): PeerId | undefined {
    const owner = actor && this.process(CLIENT)?.peer.driver.registry?.shards.of(actor as ActorKey)?.owner
    return owner ? peerOfBoot(owner) : undefined
  }

  async found(): Promise<void> {
    for (const id of this.all) await this.time.withoutLeaps(this.sim.begin(id, id === this.hosts[0]))
    this.#library = PRESENT
    await this.recovered()
  }

  async start(...ids: PeerId[]): Promise<void> {
    await this.time.withoutLeaps(Promise.all(ids.map((id) => this.sim.begin(id))))
    await this.recovered()
  }

  /** Like `kill -9`: no code of the process runs any more. */
  kill(id: PeerId, losesPower = false): void {
    const process = this.process(id)
    this.#processes.delete(id)
    this.sim.kill(id, losesPower)
    process?.clock.stop()
    process?.ended.resolve()
  }

  /** A planned stop, which hands the actors over. */
  async leave(id: PeerId): Promise<void> {
    await this.time.withoutLeaps(this.process(id)!.node.leave())
    this.kill(id)
  }

  /** Cuts these peers off from all others. The function that it resolves with brings them back. */
  async partition(ids: readonly PeerId[]): Promise<() => Promise<void>> {
    await this.#moveTo(++this.#partitions, ids)
    return () => this.#moveTo(0, ids)
  }

  /** Raises the mesh version. `admin.upgrade.finalize` would wait in real time. */
  async finalize(): Promise<void> {
    const { driver } = this.process(CLIENT)!.peer
    const hasRisen = (): boolean => driver.registry?.version === NEWEST_VERSION
    for (let tries = 0; !hasRisen(); tries++) {
      if (tries === FINALIZATIONS) throw new Error('the mesh version does not rise')
      await this.time.withoutLeaps(driver.command({ kind: 'noop', finalize: NEWEST_VERSION }))
      await this.time.holdLeaps(hasRisen, 1000)
    }
  }

  /** Destroys all peers with their disks, and founds a new mesh from the backup. */
  async restore({ journals, ...moment }: SimBackup): Promise<void> {
    const self = this.hosts[0]!
    for (const id of this.all) this.kill(id)
    for (const id of this.all) this.sim.wipe(id)
    const random = (): string => randomHex(this.sim.random)
    const store = await openMemoryStore({ disk: this.sim.disks.get(self)!, random })
    await foundRestoredMesh(store, {
      self,
      moment,
      randomId: random(),
      blocksOf: async function* ({ key }) {
        yield journals.get(key)!
      },
    })
    await store.close()
    await this.time.holdLeaps(() => true, 0) // The messages of the old mesh die out.
    for (const id of this.all) await this.time.withoutLeaps(this.sim.begin(id))
    await this.recovered()
    await this.time.withoutLeaps(resumeMesh(this.process(CLIENT)!.peer.driver))
  }

  /** Resolves when the mesh has done all that it can after a fault. Without a majority, that is nothing. */
  recovered(): Promise<void> {
    return this.time.holdLeaps(() => {
      const sides = Map.groupBy(this.#processes.values(), ({ peer }) => this.#sides.get(peer.id) ?? 0)
      const majority = sides
        .values()
        .find((side) => 2 * side.filter(({ peer }) => peer.id !== CLIENT).length > this.hosts.length)
      return (
        !majority ||
        isRecovered(majority.map(({ peer, runtime, node }) => ({ peer, runtime, admin: node.admin })))
      )
    }, RECOVERY_MS)
  }

  #moveTo(side: number, ids: readonly PeerId[]): Promise<void> {
    const { network } = this.sim
    for (const id of ids) this.#sides.set(id, side)
    for (const from of this.all)
      for (const to of this.all) {
        if ((this.#sides.get(from) ?? 0) === (this.#sides.get(to) ?? 0)) network.mend(from, to)
        else network.cut(from, to)
      }
    network.maintain()
    return this.recovered()
  }

  #started(peer: SimPeer): void {
    const { id, driver, store } = peer
    const { program, jobs, log } = this.#init
    const { Runtime, BaseNode, NodeEventSource, ActorView } = this.#library
    const release = Number(this.deployed === 'next')
    const classes = Object.entries(classesOf(this.#library)[this.deployed])
    const types = Object.fromEntries(classes.filter(([name]) => this.#init.types.has(name)))
    const clock = this.time.clockOfProcess(START_AT)
    // The peers share one clock, which is never wrong. A driver would distrust each of its leaps for a while.
    driver.settledWall = () => clock.wall()
    const warn = (fields: object, text: string): void => {
      const { type, name, willRetry } = fields as { type?: string; name?: string; willRetry?: boolean }
      if (willRetry === false) stage.world.letteredAt.getOrInsert(`${type}/${name}`, stage.world.tick())
      log(`${id}: ${text} ${JSON.stringify(fields)}`)
    }
    const events = new NodeEventSource(id, (other) => peerRef(driver, other), warn)
    const threads = new SimWorkers(types, this.time.clockOfThreads(clock), seededRandom(program.seed))
    const runtime = new Runtime({
      mesh: driver,
      store,
      rows: rowsOf(peer),
      clock,
      types,
      jobs,
      startWorker: threads.start,
      logger: { info: () => {}, warn },
      events: events.ofActors,
    })
    const node = new (nodeClassOf(BaseNode))({
      name: id,
      startedAt: peer.clock.now(),
      driver,
      runtime,
      events,
      network: { missing: () => new Map(), connected: () => [] },
      warnings: { full: { warnings: [] } },
      actorView: new ActorView({ driver, runtime, clock }),
    })
    if (this.#library === PRESENT) guardMembers('node', node)
    this.#processes.set(id, {
      peer,
      runtime,
      node,
      threads,
      clock,
      release,
      types,
      ended: Promise.withResolvers(),
    })
    this.#setWallClocks()
  }

  /** The protocol's wall clock follows that of the actors. */
  #setWallClocks(): void {
    for (const { peer, clock } of this.#processes.values()) peer.clock.jump(clock.wall() - peer.clock.wall())
  }
}

type NodeParts = ConstructorParameters<Library['BaseNode']>[0]
type NodeClass = new (parts: NodeParts) => MeshNode

const nodeClasses = new Map<Library['BaseNode'], NodeClass>()

function nodeClassOf(Base: Library['BaseNode']): NodeClass {
  const made =
    nodeClasses.get(Base) ??
    class extends Base {
      readonly dataDir = ''
      readonly dashboard = undefined
      readonly #parts: NodeParts

      constructor(parts: NodeParts) {
        super(parts)
        this.#parts = parts
      }

      protected async end(): Promise<void> {
        const { runtime, driver } = this.#parts
        const [isSaved] = await Promise.all([runtime.finish('leaving'), driver.announceStop()])
        if (isSaved) await driver.announceFinished()
      }
    }
  nodeClasses.set(Base, made)
  return made
}
