// One run: starts a mesh of real processes, lets clients work while faults happen, repairs everything, reads the end
// state of every actor, and checks the history of all operations.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { entryUrl } from '../../node/entries.ts'
import { SETTLED_MS } from '../bounds.ts'
import type { PeerEvent } from '../ipc.ts'
import type { PacketCounts } from '../links/links.ts'
import { createTestnet, type Testnet, type TestnetOptions } from '../testnet.ts'
import { glimpse, isWholeNow, type PeerGlimpse, type PeerView } from '../view.ts'
import { Attacker } from './attack.ts'
import { type JudgedFault, judgedFaults } from './availability.ts'
import { readEnds } from './ends.ts'
import type { FaultRecord } from './faults.ts'
import { History } from './history.ts'
import { judge } from './judge.ts'
import { LOAD_FAULTS } from './load-faults.ts'
import { loadWorkloads } from './load-workloads.ts'
import type { PeerLoss } from './measure.ts'
import { type FaultKind, planOf } from './plan.ts'
import { type ResourceSample, sample } from './sample.ts'
import { type BrokenGuarantee, type Guarantee, machineNow, type Recorded, type Workload } from './workload.ts'

export const CHAOS_ACTORS = entryUrl('chaos-actors')
const CHAOS_WORKLOADS = entryUrl('chaos-workloads')

/** What a script gets to cause faults of its own choice. */
export interface ChaosStage {
  readonly net: Testnet
  readonly attacker: Attacker
  /** Whether every call that clients made before that moment was answered. */
  readonly isAnswered: (since: number) => boolean
}

export interface ChaosOptions {
  readonly peers: number
  /** Of each peer. Default 1. */
  readonly processes?: number
  /** How long random faults happen. */
  readonly seconds: number
  readonly seed: number
  readonly kinds: readonly FaultKind[]
  /** Replaces the random faults. Each step rejects if the mesh does not recover from it, which ends the script. */
  readonly script?: readonly ((stage: ChaosStage) => Promise<void>)[]
  /** Default: those that the random faults need. */
  readonly links?: TestnetOptions['links']
  /** Names of the module's workloads; all when empty. */
  readonly workloads: readonly string[]
  /** URL of a module with workloads; and of one with their actors. Default: those built in. */
  readonly workloadModule?: string
  readonly actorModule?: string
  /** Gives each peer its own network namespace, where packets can be lost (`canLosePackets`). */
  readonly netns?: boolean
  /** In each of its processes. */
  readonly clientsPerPeer: number
  /** Between two operations of a client, on average. */
  readonly paceMs: number
  /** Between two faults, on average. */
  readonly gapMs: number
  readonly onProgress?: (progress: ChaosProgress) => void
  readonly teardown?: (end: () => Promise<void>) => void
}

export interface ChaosProgress {
  readonly phase: string
  readonly elapsedMs: number
  readonly acknowledged: number
  readonly failed: number
  /** Faults that have not ended yet, and how many there were. */
  readonly active: readonly FaultRecord[]
  readonly faults: number
  /** Promises that the history so far breaks. */
  readonly broken: readonly Guarantee[]
  readonly peers: readonly PeerGlimpse[]
}

export interface ChaosResult {
  readonly ok: boolean
  readonly seed: number
  readonly peers: number
  readonly workloads: readonly string[]
  /** All problems, worst first: broken promises, then peers and actors that did not recover. */
  readonly problems: readonly BrokenGuarantee[]
  readonly stuck: readonly string[]
  readonly faults: readonly FaultRecord[]
  readonly history: readonly Recorded[]
  readonly acknowledged: number
  readonly failed: number
  readonly codes: ReadonlyMap<string, number>
  readonly samples: readonly ResourceSample[]
  readonly losses: readonly PeerLoss[]
  /** How faults affected peers that they did not hit; only with `netns`. */
  readonly availability: readonly JudgedFault[]
  /** Peers that ended because of their actors. */
  readonly endedByActors: number
  /** Where the run had a network namespace of its own. */
  readonly packets?: PacketCounts
  /** On the machine's clock. */
  readonly began: number
  readonly ended: number
}

const CALL_TIMEOUT_MS = 20_000
const CALM_MS = 2000
const BACK_MS = 60_000
const WHOLE_MS = 60_000
const LOOK_MS = 500
const CHECK_MS = 5000
/** All links pass through this process, so a check that takes longer than this would be a fault of its own. */
const CHECK_MOST_MS = 100

export function runChaos(options: ChaosOptions): Promise<ChaosResult> {
  return new Chaos(options).run()
}

class Chaos {
  readonly #options: ChaosOptions
  readonly #history = new History()
  readonly #samples: ResourceSample[] = []
  readonly #losses: PeerLoss[] = []
  readonly #stuck: string[] = []
  readonly #began = machineNow()
  /** By peer, the serial numbers of the processes in which clients were begun. */
  readonly #driven = new Map<number, Set<number>>()
  /** Peers that actors have ended: those that are starting again, and how many there were. */
  readonly #starting = new Set<number>()
  #ended = 0
  #workloads: readonly Workload[] = []
  #attacker: Attacker | undefined
  #views: readonly PeerView[] = []
  #broken: readonly Guarantee[] = []
  #checkedAt = 0
  #checkTook = 0
  #driving = true
  #phase = 'starting'

  constructor(options: ChaosOptions) {
    this.#options = options
  }

  async run(): Promise<ChaosResult> {
    const {
      peers,
      processes = 1,
      netns,
      links,
      teardown,
      actorModule,
      workloadModule,
      workloads,
      kinds,
    } = this.#options
    this.#workloads = await loadWorkloads(workloadModule ?? CHAOS_WORKLOADS, workloads)
    this.#enter(`starting ${peers} peers`)
    const archive = kinds.includes('slow-archive')
      ? await mkdtemp(join(tmpdir(), 'mesh-archive-'))
      : undefined
    // A proxy accepts connections while it is cut. So every cut would look like a busy peer, and few would move actors.
    // But under load, peers really are busy, and need their time.
    const hasNoBusyTime = !netns && !kinds.some((kind) => kind in LOAD_FAULTS)
    const net = await createTestnet(peers, {
      processes,
      links: links ?? (netns ? 'packets' : true),
      peer: () => ({ ...(archive && { archive }), ...(hasNoBusyTime && { settings: { busyTimeoutMs: 0 } }) }),
      actors: actorModule ?? CHAOS_ACTORS,
      ...(teardown !== undefined && { teardown }),
      onOperation: (peer, event) => this.#history.take(peer, event),
      onEvent: (peer, event) => this.#hear(peer, event),
    })
    const looking = setInterval(() => {
      void this.#look(net)
      this.#supervise(net)
    }, LOOK_MS)
    try {
      await Promise.race([this.#play(net), this.#history.broken])
      return this.#result(net.links.packets)
    } finally {
      this.#driving = false
      clearInterval(looking)
      await net.close()
      if (archive !== undefined) await rm(archive, { recursive: true, force: true })
    }
  }

  async #play(net: Testnet): Promise<void> {
    // If the peer ends again before its clients begin, it has none.
    const attacker = new Attacker(
      net,
      this.#history.actors,
      (peer) => void this.#drive(net, peer).catch(() => {}),
    )
    this.#attacker = attacker
    await Promise.all(net.peers.map(({ number }) => this.#drive(net, number)))
    this.#enter('calm')
    await sleep(CALM_MS)
    const { script } = this.#options
    if (script === undefined) await this.#attack(attacker)
    else await this.#follow(script, net, attacker)
    this.#enter('healing')
    await attacker.healAll()
    this.#stuck.push(...attacker.failures)
    if (this.#isHostile) await this.#rest(net) // a mesh cannot recover while actors go on ending peers
    await this.#comesBack('the peers do not see each other and agree on a head', net.settled(BACK_MS))
    this.#enter('replicas are being restored')
    await this.#comesBack('not every actor has its replicas again', whole(net))
    await sleep(CALM_MS)
    if (!this.#isHostile) await this.#rest(net)
    for (const peer of this.#isHostile ? [] : net.peers)
      if (peer.state.kind === 'running' && peer.missingProcesses > 0)
        this.#stuck.push(`a process of peer ${peer.number} has ended without a fault:\n${peer.logTail()}`)
    this.#enter('reading every actor')
    this.#stuck.push(...(await readEnds(net, this.#workloads, this.#history)))
  }

  get #isHostile(): boolean {
    return this.#workloads.some(({ isHostile }) => isHostile)
  }

  async #rest(net: Testnet): Promise<void> {
    this.#enter('the clients finish')
    this.#driving = false
    const running = net.peers.filter(({ state }) => state.kind === 'running')
    const resting = running.map((peer) => peer.requestAll('rest', undefined, CALL_TIMEOUT_MS * 2))
    // A peer that an actor ends meanwhile takes its clients with it.
    if (this.#isHostile) await Promise.allSettled(resting)
    else await this.#comesBack('not all clients finish', Promise.all(resting))
  }

  async #attack(attacker: Attacker): Promise<void> {
    const { seed, seconds, kinds, gapMs } = this.#options
    this.#enter('under attack')
    const began = machineNow()
    for (const planned of planOf({ seed, lastsMs: seconds * 1000, kinds, gapMs })) {
      await sleep(Math.max(0, began + planned.at - machineNow()))
      if (!this.#driving) return // the run was cancelled
      await attacker.attack(planned)
    }
    await sleep(Math.max(0, began + seconds * 1000 - machineNow()))
  }

  async #follow(
    script: NonNullable<ChaosOptions['script']>,
    net: Testnet,
    attacker: Attacker,
  ): Promise<void> {
    const isAnswered = (since: number): boolean => !this.#isAnyoneWaiting(net, since)
    for (const [n, step] of script.entries()) {
      if (!this.#driving) return
      this.#enter(`step ${n + 1} of ${script.length}`)
      if (!(await this.#comesBack(`step ${n + 1}`, step({ net, attacker, isAnswered })))) return
    }
  }

  /** Whether a client of a running peer still waits for an answer to a call that it made before that moment. */
  #isAnyoneWaiting(net: Testnet, since: number): boolean {
    const present = new Set(
      net.peers.flatMap(({ number, processes }) => processes.map(({ serial }) => clientsOf(number, serial))),
    )
    return this.#history.operations.some(
      ({ id, start, end }) =>
        end === undefined && start < since && present.has(id.slice(0, id.indexOf('.', id.indexOf('.') + 1))),
    )
  }

  /** Begins the clients in those processes of a peer that have none yet. */
  async #drive(net: Testnet, peer: number): Promise<void> {
    const { seed, clientsPerPeer, paceMs, workloadModule, workloads } = this.#options
    const { processes, state } = net.peer(peer)
    if (state.kind !== 'running' || !this.#driving) return
    const driven = this.#driven.get(peer) ?? new Set()
    this.#driven.set(peer, driven)
    const idle = processes.filter(({ serial }) => !driven.has(serial))
    for (const { serial } of idle) driven.add(serial)
    await Promise.all(
      idle.map((child) =>
        child.request('drive', {
          workloads: workloadModule ?? CHAOS_WORKLOADS,
          names: workloads,
          clients: clientsPerPeer,
          paceMs,
          timeoutMs: CALL_TIMEOUT_MS,
          seed: seed * 1_000_003 + peer * 1009 + child.serial,
          prefix: clientsOf(peer, child.serial),
        }),
      ),
    )
  }

  /** Restarts peers that actors have ended, as a process manager would. */
  #supervise(net: Testnet): void {
    if (!this.#isHostile) return
    const away = new Set(this.#attacker?.active.flatMap(({ peers }) => peers))
    for (const { number, state, missingProcesses } of net.peers) {
      const isExpected = away.has(number) || !this.#driven.has(number) || this.#starting.has(number)
      if (missingProcesses <= 0 || isExpected) continue
      this.#ended++
      this.#starting.add(number)
      void (state.kind === 'stopped' ? net.start(number) : net.addProcess(number))
        .then(() => this.#drive(net, number))
        .catch(() => {}) // it ended again, or the run is over
        .finally(() => this.#starting.delete(number))
    }
  }

  async #comesBack(what: string, condition: Promise<unknown>): Promise<boolean> {
    try {
      await condition
      return true
    } catch (error) {
      this.#stuck.push(`${what}: ${error instanceof Error ? error.message : String(error)}`)
      return false
    }
  }

  #result(packets: PacketCounts | undefined): ChaosResult {
    const history = this.#history.operations
    const problems = judge(this.#workloads, history, true)
    const faults = this.#attacker?.records ?? []
    const seen = { history, faults, losses: this.#losses, samples: this.#samples, began: this.#began }
    const availability = this.#options.netns
      ? judgedFaults(seen, this.#options.script === undefined ? SETTLED_MS : 0)
      : []
    const isAvailable = availability.every(({ isBusy, breaches }) => isBusy || breaches.length === 0)
    return {
      ...seen,
      availability,
      ok: isAvailable && problems.length === 0 && this.#stuck.length === 0 && this.#history.acknowledged > 0,
      seed: this.#options.seed,
      peers: this.#options.peers,
      workloads: this.#workloads.map(({ name }) => name),
      problems,
      stuck: this.#stuck,
      acknowledged: this.#history.acknowledged,
      failed: this.#history.failed,
      codes: this.#history.codes,
      endedByActors: this.#ended,
      ...(packets && { packets }),
      ended: machineNow(),
    }
  }

  async #look(net: Testnet): Promise<void> {
    this.#views = await net.views()
    const now = machineNow()
    const samples = net.peers.map((peer) => sample(peer, this.#views, now - this.#began))
    this.#samples.push(...(await Promise.all(samples)).flat())
    if (now - this.#checkedAt > CHECK_MS && this.#checkTook <= CHECK_MOST_MS) {
      this.#checkedAt = machineNow()
      this.#broken = this.#judgeSoFar()
      this.#checkTook = machineNow() - this.#checkedAt
    }
    this.#reportProgress()
  }

  #hear(by: number, { event, detail, at }: PeerEvent): void {
    if (event !== 'peer:lost') return
    const lost = Number(/^peer-(\d+)$/.exec(detail.name)?.[1])
    // The peer reported it a moment ago, with the time of the wall clock.
    this.#losses.push({
      by,
      lost,
      left: detail.liveness === 'left',
      at: machineNow() - Math.max(0, Date.now() - at),
    })
  }

  #judgeSoFar(): readonly Guarantee[] {
    try {
      const problems = judge(this.#workloads, this.#history.operations, false)
      return [...new Set(problems.map(({ promise }) => promise))]
    } catch (error) {
      this.#history.break(error)
      return this.#broken
    }
  }

  #enter(phase: string): void {
    this.#phase = phase
    this.#reportProgress()
  }

  #reportProgress(): void {
    this.#options.onProgress?.({
      phase: this.#phase,
      elapsedMs: machineNow() - this.#began,
      acknowledged: this.#history.acknowledged,
      failed: this.#history.failed,
      active: this.#attacker?.active ?? [],
      faults: this.#attacker?.records.filter(({ skipped }) => skipped === undefined).length ?? 0,
      broken: this.#broken,
      peers: this.#views.map(glimpse),
    })
  }
}

/** The prefix of the operations of a peer's clients. A process that was started again gets a new one. */
const clientsOf = (peer: number, serial: number): string => `p${peer}.${serial}`

const whole = (net: Testnet): Promise<unknown> =>
  net.waitUntil('every actor has its replicas on live peers', isWholeNow, WHOLE_MS)
