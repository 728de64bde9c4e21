// A test mesh: its peers, and the faults that a test can make.

import { EventEmitter } from 'node:events'
import { Reference } from '../../checkpoint/records/reference.ts'
import { type PeerId, peerId } from '../../mesh/ids.ts'
import type { MeshSettings } from '../../mesh/settings.ts'
import type { ActorClass, ActorClasses } from '../../node/api/actor.ts'
import type { WithCheckedClasses } from '../../node/api/class-checks.ts'
import type { Duration } from '../../node/api/durations.ts'
import { MeshError } from '../../node/api/errors.ts'
import type { MeshNode, NodeEvents } from '../../node/api/node.ts'
import { outside } from '../../node/api/running-call.ts'
import { type OpenServices, openServices } from '../../node/api/services.ts'
import { invokeOf } from '../../node/kernel/call/ref.ts'
import { watchStrayErrors } from '../../node/kernel/execute/stray-errors.ts'
import { namesOf } from '../../node/kernel/type/type-names.ts'
import type { ArchiveInit } from '../../node/modules/past/index.ts'
import { type LogLine, logText } from '../../node/ops/observe/printable.ts'
import { pollUntil } from '../../node/ports/timing.ts'
import { endDates } from './actor-date.ts'
import type { TestMesh, TestMeshOptions, TestMeshPeerOptions } from './api.ts'
import { nameOf, SimMesh, type SimPeer } from './mesh.ts'
import { changedOptions, checkedOptions, durationOf, shown, type TestMeshSettings } from './options.ts'
import { PeerNode } from './peer-node.ts'
import { isRecovered } from './recovered.ts'
import type { Saboteur } from './saboteur.ts'
import { hasFakeTimers, IN_FLIGHT_MS, MeshTime } from './time.ts'

/**
 * Starts a mesh in this process, with the real protocol and the real actor runtime on disks and a network in memory. Its
 * clock moves as far as awaited calls need, and by {@link TestMesh.advance}. Rejects with BAD_INPUT.
 */
export function createTestMesh<Actors extends ActorClasses>(
  options: WithCheckedClasses<TestMeshOptions, Actors> = {},
): Promise<TestMesh> {
  return startTestMesh(options as TestMeshOptions)
}

/** @internal What only our own tools give to a test mesh. */
interface Harness {
  readonly saboteur?: Saboteur
  /** Of all peers but the test's own. */
  readonly archive?: ArchiveInit
  readonly settings?: Partial<MeshSettings>
}

/** @internal What only our own tools see of a test mesh. */
export interface HarnessedMesh extends TestMesh {
  /** Number of timers that all peers have set. */
  readonly timers: number
  /** The disk and the driver of a running peer. */
  simulated(peer: number): SimPeer
}

/** @internal The types of a harness reach into the runtime, and would need those of Node.js. */
export async function startTestMesh(options: TestMeshOptions, harness: Harness = {}): Promise<HarnessedMesh> {
  if (hasFakeTimers)
    throw new MeshError(
      'BAD_INPUT',
      'fake timers were on when actor-mesh/test was loaded, and a mesh needs the real ones. Import it before they begin, at the top of your file',
    )
  return InProcessMesh.start(checkedOptions(options), harness)
}

/** The longest wait for a recovery. Each time-out of the protocol on the way to it is less than half of this. */
const RECOVERY_MS = 10_000
/** The longest wait for the migrations and indexes of a deployment. */
const UPGRADE_MS = 600_000
/** With this factor, a sync ends within {@link IN_FLIGHT_MS}. */
const DISK_SLOWNESS = 0.05
/** What a peer offers as `cpu`, unless its options say otherwise. A test must not depend on its machine. */
const CORES = 4

/** Sorts after the IDs of all other peers, so it is the last one that tries to become the head. */
export const OWN_ID = peerId('test')

/** A peer through all its starts. */
interface Machine {
  readonly id: PeerId
  readonly name: string
  options: TestMeshPeerOptions
  /** Machines reach each other if they are on the same side. */
  side: number
  node: PeerNode | undefined
}

class InProcessMesh implements HarnessedMesh {
  readonly peers: readonly number[]
  readonly #sim: SimMesh
  readonly #time: MeshTime
  readonly #saboteur: Saboteur | undefined
  readonly #archive: ArchiveInit | undefined
  readonly #log: (line: LogLine) => void
  /** The last one is the test's own. */
  readonly #machines: readonly Machine[]
  /** The type of every class that a peer has had. */
  readonly #types = new Map<ActorClass, string>()
  /** By type name: the class of the peer that has started last. */
  readonly #deployed = new Map<string, ActorClass>()
  /** By the option that they come from. */
  readonly #services = new Map<TestMeshPeerOptions['services'], OpenServices>()
  readonly #listeners = new EventEmitter().setMaxListeners(0)
  readonly #unwatch = watchStrayErrors()
  #node!: MeshNode
  #sides = 0
  /** Peers that take no actors before the first fault. The head is among them, so it hears of their offers before a recovery. */
  readonly #spare: Set<PeerId>
  /** Resolves when a peer that the saboteur has ended is back. */
  #returning: Promise<void> | undefined
  #leaving: Promise<unknown> | undefined
  #closing: Promise<void> | undefined

  private constructor({ peers, own, now, patienceMs, seed, log }: TestMeshSettings, harness: Harness) {
    const { saboteur, archive, settings = {} } = harness
    this.#saboteur = saboteur
    this.#archive = archive
    this.peers = peers.map((_, index) => index)
    this.#spare = new Set(saboteur?.isTogether ? this.peers.slice(0, -1).map(nameOf) : [])
    this.#log = (line) => {
      // A mesh that ends in the middle of a fault cannot save everything, and nobody needs it any more.
      if (this.#closing === undefined || this.#isWhole) log(logText(line))
    }
    this.#machines = [
      ...peers.map((options, index) => ({ id: nameOf(index), name: `peer-${index}`, options })),
      { id: OWN_ID, name: 'test', options: own },
    ].map((machine) => ({ ...machine, side: 0, node: undefined }))
    this.#sim = new SimMesh({
      seed,
      settings,
      steady: true,
      wire: false,
      onStart: (peer) => this.#started(this.#machineOf(peer.id), peer),
      capabilities: (id) => this.#machineOf(id).node!.runtime.capabilities,
      describe: (id) => {
        const { name, node, options } = this.#machineOf(id)
        const { labels = {}, resources, host = true, keep: canKeep = true } = options
        const canHost = host && !this.#spare.has(id)
        const offered = { ...(host && { cpu: CORES }), ...resources }
        const { parts, past } = node!.runtime
        const archiving = past.archiver.isSet && { canArchive: true }
        return { name, types: parts.types.names, labels, resources: offered, canHost, canKeep, ...archiving }
      },
      onEvent: (id, event) => this.#machineOf(id).node?.events.mesh(event),
    })
    this.#time = new MeshTime({
      protocol: this.#sim.clock,
      startAt: now,
      patienceMs,
      nextAlarmAt: () =>
        this.#running().reduce(
          (first, { runtime }) => Math.min(first, runtime.host.nextAlarmAt, runtime.jobs.nextAt),
          Number.POSITIVE_INFINITY,
        ),
      hasLeases: () => this.#running().some(({ runtime }) => runtime.client.hasLeases),
      leapt: () => this.#setClocks(),
      everySecond: () => {
        for (const node of this.#running()) node.warnOfLoad()
      },
      leftBehind: ({ work }) =>
        this.#log({
          actor: work.scope.chain.at(-1),
          msg: `${work.method} has waited ${patienceMs} ms for something outside the mesh, so time passes without it. If it needs longer, give createTestMesh a larger patienceMs`,
        }),
      loops: ({ method, scope }, times) => {
        const actor = scope.chain.at(-1)
        const msg = `${method} has begun again from a checkpoint ${times} times. If it should have ended, check that its loop keeps its position in this.state, because no variable outlives a checkpoint`
        // `everyCrash` shows its log only when a run has ended.
        if (this.#saboteur) process.emitWarning(`${actor}: ${msg}`)
        else this.#log({ actor, msg })
      },
      isUnfinished: () => this.#running().some((node) => node.hasUnfinishedWork),
      gaveUp: () =>
        this.#log({
          msg: 'advance or settle has ended before all calls, sends and alarms, because actors may keep each other busy for ever. If their work has an end, call settle() again',
        }),
    })
    this.#sim.network.maxDelayMs = IN_FLIGHT_MS
    this.#sim.network.traceService = () => this.#time.busy()
    this.#sim.onDiskOperation = () => this.#time.busy()
    for (const { id } of this.#machines) this.#sim.diskSlowness.set(id, DISK_SLOWNESS)
  }

  static async start(settings: TestMeshSettings, harness: Harness): Promise<HarnessedMesh> {
    const mesh = new InProcessMesh(settings, harness)
    try {
      for (const { options } of mesh.#machines) await mesh.#openServices(options)
      await mesh.#time.during('fault', mesh.#start())
    } catch (error) {
      await mesh.close()
      throw error
    }
    return mesh
  }

  async #openServices({ services }: TestMeshPeerOptions): Promise<void> {
    if (!this.#services.has(services)) this.#services.set(services, await openServices(services))
  }

  async #start(): Promise<void> {
    for (const [index, { id }] of this.#machines.entries()) await this.#sim.begin(id, index === 0)
    this.#node = this.#machineOf(OWN_ID).node!.forApp
    await this.#recovered()
  }

  get node(): MeshNode {
    return this.#node
  }
  get actor(): MeshNode['actor'] {
    return this.#node.actor
  }
  get kv(): MeshNode['kv'] {
    return this.#node.kv
  }
  get now(): number {
    return this.#time.now
  }
  get timers(): number {
    return this.#time.timers
  }

  simulated(peer: number): SimPeer {
    return this.#nodeOf(peer).peer
  }

  peer(peer: number): MeshNode {
    return this.#nodeOf(peer).forApp
  }

  hostOf(actor: object): number {
    if (!(actor instanceof Reference))
      throw new MeshError(
        'BAD_INPUT',
        `hostOf got ${shown(actor)}: give a reference, as in hostOf(mesh.actor(Cart, 'a'))`,
      )
    const status = invokeOf(actor).status?.()
    if (status === undefined)
      throw new MeshError('BAD_INPUT', `${actor} does not exist yet. Its first call creates it`)
    if (status.peer === null)
      throw new MeshError(
        'BAD_INPUT',
        `${actor} has no host: it is ${[status.status, status.cause ?? []].flat().join(': ')}`,
      )
    return this.#machines.findIndex(({ id }) => id === status.peer?.peerId)
  }

  on<E extends keyof NodeEvents>(
    event: E,
    listener: (detail: NodeEvents[E], peer: number) => void,
  ): () => void {
    const ends: (() => void)[] = []
    const listen = (peer: number): void => {
      const end = this.#machines[peer]!.node?.on(event, (detail) => listener(detail, peer))
      if (end !== undefined) ends.push(end)
    }
    for (const peer of this.peers) listen(peer)
    this.#listeners.on('start', listen)
    return () => {
      this.#listeners.off('start', listen)
      for (const end of ends) end()
    }
  }

  async advance(duration: Duration | string): Promise<void> {
    this.#checkOpen()
    await this.#time.advance(durationOf(duration))
  }
  settle(): Promise<void> {
    return this.advance(0)
  }

  async crash(...peers: number[]): Promise<void> {
    if (this.#returning !== undefined) await this.#returning
    for (const node of some(peers, 'crash').map((peer) => this.#nodeOf(peer))) node.crash()
    await this.#afterFault()
  }

  async restart(peer: number, options: TestMeshPeerOptions = {}): Promise<void> {
    if (this.#returning !== undefined) await this.#returning
    const machine = this.#machineAt(peer)
    const changed = changedOptions(machine.options, options, 'options')
    await this.#openServices(changed)
    this.#useSpares()
    if (machine.node !== undefined) await this.#time.during('patient', machine.node.leave())
    this.#checkOpen()
    if (machine.node !== undefined || this.#sim.isStarting(machine.id))
      throw new MeshError(
        'BAD_INPUT',
        `peer ${peer} is restarting already. Await each restart before the next one`,
      )
    machine.options = changed
    await this.#begin(machine)
    const { node } = this.#machineAt(peer)
    const refusal = node?.peer.driver.failure
    if (refusal === undefined) return
    node?.crash() // A real peer would not have started.
    throw refusal
  }

  async deploy(options?: TestMeshPeerOptions): Promise<void> {
    await this.#restartAll(options)
    const isDone = () => !this.#running().some(({ runtime }) => runtime.queries.isUpgrading)
    await this.#time.during(
      'patient',
      pollUntil(this.#time.clock, isDone, UPGRADE_MS, () => this.#closing !== undefined),
    )
  }

  /**
   * No further step begins at a peer that waits for its restart. Otherwise the workflows that are in a step would run on under the
   * former release, and a test could not see what the next one does with them.
   */
  async #restartAll(options: TestMeshPeerOptions | undefined): Promise<void> {
    using holds = new DisposableStack()
    for (const { runtime } of this.#running()) holds.defer(runtime.workflows.holdSteps())
    // While a peer is down, the mesh may have no other one to spare.
    const crashed = this.peers.filter((peer) => this.#machineAt(peer).node === undefined)
    for (const peer of new Set([...crashed, ...this.peers])) await this.restart(peer, options)
  }

  async #begin(machine: Machine): Promise<void> {
    await this.#time.during('fault', this.#sim.begin(machine.id))
    if (this.#closing !== undefined) this.#machineOf(machine.id).node?.crash()
    await this.#afterFault()
  }

  #endAndReturn(machine: Machine, how: 'crash' | 'leave'): void {
    if (this.#closing !== undefined || machine.node === undefined) return
    if (how === 'crash') machine.node.crash()
    else this.#leaving = machine.node.leave()
    this.#useSpares()
    const comeBack = async (): Promise<void> => {
      await this.#leaving
      await this.#recovered()
      if (this.#closing === undefined) await this.#begin(machine)
      this.#returning = undefined
    }
    this.#returning = this.#time.during('fault', comeBack())
  }

  #useSpares(): void {
    for (const id of this.#spare) this.#machineOf(id).node?.peer.driver.describe({ canHost: true })
    this.#spare.clear()
  }

  async partition(...peers: number[]): Promise<void> {
    const machines = some(peers, 'partition').map((peer) => this.#machineAt(peer))
    const side = ++this.#sides
    for (const machine of machines) machine.side = side
    await this.#rewire()
  }

  async heal(): Promise<void> {
    this.#checkOpen()
    for (const machine of this.#machines) machine.side = 0
    await this.#rewire()
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** No peer ends before all have finished, because each needs the others to save what `onDeactivate` changes. */
  async #close(): Promise<void> {
    if (this.#leaving !== undefined) await this.#leaving // a leave that is cut short would never resolve
    await this.#time.during(
      'fault',
      Promise.all(this.#running().map(({ runtime }) => runtime.finish('closing'))),
    )
    for (const node of this.#running()) node.crash()
    await this.#time.ended()
    endDates(this.#time)
    this.#unwatch()
    for (const { close } of this.#services.values()) await close()
  }

  #started(machine: Machine, peer: SimPeer): void {
    const { id, name, options } = machine
    const { actors = {} } = options
    for (const [type, given] of namesOf(actors)) if (given !== undefined) this.#types.set(type, given)
    machine.node = new PeerNode({
      name,
      peer,
      actors,
      jobs: options.jobs,
      memoryBytes: options.memoryBytes,
      archive: id === OWN_ID ? undefined : this.#archive,
      services: this.#services.get(options.services)!.services,
      time: this.#time,
      nameOf: (type) => this.#types.get(type),
      deployed: id === OWN_ID ? (type) => this.#deployed.get(type) : undefined,
      log: this.#log,
      onChange: this.#saboteur?.onChange({
        node: () => machine.node,
        end: (how) => outside(() => this.#endAndReturn(machine, how)),
        soon: (work) => void this.#time.clock.setTimer(0, work),
      }),
      wrap: id === OWN_ID ? this.#saboteur : undefined,
      kill: () => {
        machine.node = undefined
        this.#sim.kill(id)
      },
    })
    this.#setClocks()
    if (id === OWN_ID) return
    for (const info of machine.node.runtime.parts.types.all) this.#deployed.set(info.name, info.type)
    machine.node.on('actor:recovered', () => {}) // only the test's own node logs bad news that all peers get
    this.#listeners.emit('start', this.#machines.indexOf(machine))
  }

  /** The protocol's wall clock follows that of the actors. */
  #setClocks(): void {
    for (const { clock } of this.#sim.peers.values()) clock.jump(this.#time.clock.wall() - clock.wall())
  }

  #rewire(): Promise<void> {
    const { network } = this.#sim
    for (const a of this.#machines)
      for (const b of this.#machines) {
        if (a.side === b.side) network.mend(a.id, b.id)
        else network.cut(a.id, b.id)
      }
    network.maintain()
    return this.#afterFault()
  }

  async #afterFault(): Promise<void> {
    this.#useSpares()
    await this.#time.during('fault', this.#recovered())
    this.#time.faulted(this.#isWhole)
  }

  async #recovered(): Promise<void> {
    const sides = () => [...Map.groupBy(this.#machines, ({ side }) => side).values()]
    const isDone = () => sides().some((side) => isRecovered(side.flatMap(({ node }) => node ?? [])))
    await pollUntil(this.#time.clock, isDone, RECOVERY_MS, () => this.#closing !== undefined)
  }

  get #isWhole(): boolean {
    return this.#machines.every(({ node, side }) => node !== undefined && side === 0)
  }

  #running(): readonly PeerNode[] {
    return this.#machines.map(({ node }) => node).filter((node) => node !== undefined)
  }

  #machineOf(id: PeerId): Machine {
    return this.#machines.find((machine) => machine.id === id)!
  }

  #machineAt(peer: number): Machine {
    this.#checkOpen()
    if (this.peers.includes(peer)) return this.#machines[peer]!
    throw new MeshError(
      'BAD_INPUT',
      `there is no peer ${shown(peer)}: give one of the numbers ${this.peers.join(', ')}`,
    )
  }

  #nodeOf(peer: number): PeerNode {
    const { node } = this.#machineAt(peer)
    if (node !== undefined) return node
    throw new MeshError('BAD_INPUT', `peer ${peer} is not running. restart(${peer}) starts it again`)
  }

  #checkOpen(): void {
    if (this.#closing !== undefined)
      throw new MeshError('MESH_UNAVAILABLE', 'this test mesh is closed: create another', { executed: 'no' })
  }
}

function some(peers: readonly number[], method: string): readonly number[] {
  if (peers.length > 0) return peers
  throw new MeshError(
    'BAD_INPUT',
    `${method} got no peer: give at least one, as in ${method}(mesh.hostOf(cart))`,
  )
}
