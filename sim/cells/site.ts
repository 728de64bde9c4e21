// The simulated peers on which the cells are played, and what an operator can do to their processes and disks.
//
// Two of the three hosts have the label of the shop, and one that of the desk, so that a transaction can be made to span two hosts.
// The client has neither actors nor classes, and keeps its connections through a deployment.

import { decode } from '../../checkpoint/records/codec.ts'
import { openMemoryStore } from '../../checkpoint/store/memory-store.ts'
import { type PeerId, peerId } from '../../mesh/ids.ts'
import { NEWEST_VERSION } from '../../mesh/versions.ts'
import type { MeshDefinition } from '../../node/api/definition.ts'
import { MeshError } from '../../node/api/errors.ts'
import type { MeshNode } from '../../node/api/node.ts'
import type { TransactionStep } from '../../node/kernel/messages/transaction-frames.ts'
import { STEP } from '../../node/kernel/type/reserved.ts'
import { foundRestoredMesh } from '../../node/modules/past/index.ts'
import { actorStatusOf, peerRef } from '../../node/ops/observe/node-status.ts'
import type { Runtime } from '../../node/runtime.ts'
import type { PeerClock } from '../../testnet/in-process/clock.ts'
import { nameOf, rowsOf, SimMesh, type SimPeer } from '../../testnet/in-process/mesh.ts'
import { isRecovered } from '../../testnet/in-process/recovered.ts'
import { randomHex } from '../../testnet/random.ts'
import { type SimBackup, takeBackup } from '../backup.ts'
import { MESSAGE_MS, Time } from '../programs/time.ts'
import { type Library, PRESENT } from './library.ts'

const HOSTS = [nameOf(0), nameOf(1), nameOf(2)] as const
export const CLIENT = peerId('the-client')
export const PEERS = [...HOSTS, CLIENT]

/** Two seconds before the jobs are due. */
const START_AT = Date.UTC(2030, 0, 1) - 2000
/** Four times the default, because most events are ticks. */
const TICK_MS = 100
/** Each leave takes this long, because some methods hang. */
const LEAVE_MS = 2000
/** The longest wait for a recovery or for the mesh version. */
const RECOVERY_MS = 10_000

/** One start of a peer. */
interface Process {
  readonly peer: SimPeer
  readonly runtime: Runtime
  readonly node: MeshNode
  readonly clock: PeerClock
}

export class Site {
  readonly time: Time
  readonly sim: SimMesh
  /** What the peers have warned of. */
  readonly warnings: string[] = []
  /** The release of actor-mesh with which a peer starts from now on. */
  library: Library
  /** While this is set, no actor that has voted in a transaction hears of its outcome. */
  holdsOutcomes = false
  readonly #appOf: (peer: PeerId) => MeshDefinition
  readonly #processes = new Map<PeerId, Process>()

  constructor(library: Library, appOf: (peer: PeerId) => MeshDefinition) {
    this.library = library
    this.#appOf = appOf
    this.time = new Time({
      busyMs: TICK_MS + 5,
      hasLeases: () => this.#processes.values().some(({ runtime }) => runtime.client.hasLeases),
      leapt: () => this.#setWallClocks(),
    })
    this.sim = new SimMesh({
      seed: 1,
      clock: this.time.protocol,
      steady: true,
      settings: { tickMs: TICK_MS, leaveTimeoutMs: LEAVE_MS },
      wire: library !== PRESENT, // Only encoded messages show what the other release would not understand.
      onStart: (peer) => this.#started(peer),
      capabilities: (id) => this.process(id).runtime.capabilities,
      describe: (id) => ({
        types: this.process(id).runtime.parts.types.names,
        labels: { room: id === HOSTS[2] ? 'desk' : 'shop' },
        canHost: id !== CLIENT,
        canKeep: id !== CLIENT,
      }),
    })
    this.sim.isOlder = () => this.library !== PRESENT
    this.sim.network.maxDelayMs = MESSAGE_MS
    this.sim.network.traceService = () => this.time.busy()
    this.sim.onDiskOperation = () => this.time.busy()
    for (const id of PEERS) this.sim.diskSlowness.set(id, 0.05)
  }

  process(id: PeerId = HOSTS[0]): Process {
    return this.#processes.get(id)!
  }

  /** The node of a host. */
  get node(): MeshNode {
    return this.process().node
  }

  /** The actors' wall clock. */
  get now(): number {
    return START_AT + this.time.now
  }

  /** Destroys all peers with their disks, and founds a new mesh: an empty one, or a paused one from `backup`. */
  async found(backup?: SimBackup): Promise<void> {
    const [self] = HOSTS
    for (const id of [...this.#processes.keys()]) {
      this.#kill(id)
      this.sim.wipe(id)
    }
    if (backup) {
      const { journals, ...moment } = backup
      const random = (): string => randomHex(this.sim.random)
      const store = await openMemoryStore({ disk: this.sim.disks.get(self)!, random })
      const blocksOf: Parameters<typeof foundRestoredMesh>[1]['blocksOf'] = async function* ({ key }) {
        yield journals.get(key)!
      }
      await foundRestoredMesh(store, { self, moment, randomId: random(), blocksOf })
      await store.close()
    }
    await this.time.holdLeaps(() => true, 0) // The messages of the old mesh die out.
    for (const id of PEERS) await this.time.withoutLeaps(this.sim.begin(id, id === self && !backup))
    await this.#recovered()
  }

  backup(): Promise<SimBackup> {
    return this.time.withoutLeaps(takeBackup(this.sim, this.process().runtime))
  }

  /** Cuts the power of all hosts, and starts them again. */
  async crash(): Promise<void> {
    for (const id of HOSTS) this.#kill(id, true)
    await this.time.withoutLeaps(Promise.all(HOSTS.map((id) => this.sim.begin(id))))
    await this.#recovered()
  }

  /** One peer after the other hands its actors over, and starts again. */
  async deploy(peers: readonly PeerId[] = HOSTS): Promise<void> {
    for (const id of peers) {
      await this.time.withoutLeaps(this.process(id).node.leave())
      this.#kill(id)
      await this.time.withoutLeaps(this.sim.begin(id))
      await this.#recovered()
    }
  }

  /** Raises the mesh version. The registry ignores that until each peer has told it of its release. */
  async finalize(): Promise<void> {
    const { driver } = this.process().peer
    const hasRisen = (): boolean => driver.registry?.version === NEWEST_VERSION
    for (let waitedMs = 0; !hasRisen(); waitedMs += 1000) {
      if (waitedMs >= RECOVERY_MS) throw new Error('the mesh version does not rise')
      await this.time.withoutLeaps(driver.command({ kind: 'noop', finalize: NEWEST_VERSION }))
      await this.time.holdLeaps(hasRisen, 1000)
    }
  }

  #kill(id: PeerId, losesPower = false): void {
    const { clock } = this.process(id)
    this.#processes.delete(id)
    this.sim.kill(id, losesPower)
    clock.stop()
  }

  #recovered(): Promise<void> {
    const running = () => [...this.#processes.values()].map((each) => ({ ...each, admin: each.node.admin }))
    return this.time.holdLeaps(() => isRecovered(running()), RECOVERY_MS)
  }

  #started(peer: SimPeer): void {
    const { id, driver, store } = peer
    const { Runtime, BaseNode, NodeEventSource, ActorView } = this.library
    const { actors, jobs } = this.#appOf(id)
    const clock = this.time.clockOfProcess(START_AT)
    driver.settledWall = () => clock.wall() // A driver would distrust each leap of the clock for a while.
    const warn = (fields: object, text: string): void =>
      void this.warnings.push(`${Math.round(this.time.now)} ${id}: ${text} ${JSON.stringify(fields)}`)
    const events = new NodeEventSource(id, (other) => peerRef(driver, other), warn)
    const runtime: Runtime = new Runtime({
      mesh: driver,
      store,
      rows: rowsOf(peer),
      clock,
      types: actors,
      jobs,
      logger: { info: () => {}, warn },
      events: events.ofActors,
      statusOf: (actor) => actorStatusOf(driver, runtime, actor),
    })
    this.#holdOutcomesAt(runtime)
    class Node extends BaseNode {
      readonly dataDir = ''
      readonly dashboard = undefined
      protected async end(): Promise<void> {
        const [isSaved] = await Promise.all([runtime.finish('leaving'), driver.announceStop()])
        if (isSaved) await driver.announceFinished()
      }
    }
    const node = new Node({
      name: id,
      startedAt: peer.clock.now(),
      driver,
      runtime,
      events,
      network: { missing: () => new Map(), connected: () => [] },
      warnings: { full: { warnings: [] } },
      actorView: new ActorView({ driver, runtime, clock }),
    })
    this.#processes.set(id, { peer, runtime, node, clock })
    this.#setWallClocks()
  }

  #holdOutcomesAt({ client }: Runtime): void {
    const send = client.system.bind(client)
    const tellsOutcome = ({ kind }: TransactionStep): boolean => kind === 'commit' || kind === 'outcome'
    client.system = (call) =>
      this.holdsOutcomes && call.method === STEP && tellsOutcome(decode(call.args) as TransactionStep)
        ? Promise.reject(new MeshError('CALL_TIMEOUT', 'the test has lost this message'))
        : send(call)
  }

  /** The protocol's wall clock follows that of the actors. */
  #setWallClocks(): void {
    for (const { peer, clock } of this.#processes.values()) peer.clock.jump(clock.wall() - peer.clock.wall())
  }
}
