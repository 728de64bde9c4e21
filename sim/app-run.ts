// A run of an app on a few simulated peers, each of which is host and caller, through crashes and deployments.

import { MemoryObjects } from '../checkpoint/archive/object-store.ts'
import { openMemoryStore } from '../checkpoint/store/memory-store.ts'
import { isAttached, machineOf, type PeerId } from '../mesh/ids.ts'
import { ActorError, CodedError } from '../node/api/errors.ts'
import { resumeMesh } from '../node/kernel/task-queue/pause.ts'
import {
  ArchiveReader,
  foundRestoredMesh,
  lengthOf,
  type Moment,
  type RestoredStoreInit,
  reachOf,
} from '../node/modules/past/index.ts'
import { leave } from '../node/peer/leave.ts'
import { Runtime, type RuntimeInit } from '../node/runtime.ts'
import { EPOCH, rowsOf, SimMesh, type SimOptions, type SimPeer } from '../testnet/in-process/mesh.ts'
import { randomHex } from '../testnet/random.ts'
import { takeBackup } from './backup.ts'
import { KeyChanges } from './key-changes.ts'
import { Processes } from './processes.ts'
import type { Shown } from './swarm/judge.ts'

/** Three crashes in a row can quarantine an innocent read for a while. A method that has called it fails with that cause. */
const isQuarantine = (error: unknown): boolean =>
  error instanceof CodedError && (error.code === 'QUARANTINED' || isQuarantine(error.cause))

export const pick = <Item>(random: () => number, items: readonly Item[]): Item =>
  items[Math.floor(random() * items.length)]!

/** Undefined for an error with that code. */
export const unless = <Result>(code: string, work: Promise<Result>): Promise<Result | undefined> =>
  work.catch((error) =>
    error instanceof CodedError && error.code === code ? undefined : Promise.reject(error),
  )

export const STOPS = ['crash', 'crash', 'crash of all', 'deployment', 'deployment'] as const

export type App = Pick<RuntimeInit, 'types' | 'jobs'>

export interface AppRunInit extends Pick<SimOptions, 'seed' | 'settings' | 'wire' | 'aheadMs'> {
  readonly hasArchive?: boolean
  /** Each of the `peers` is the holder of a machine with attached processes. */
  readonly hasProcesses?: boolean
  readonly random: () => number
  readonly trace: Shown['trace']
  readonly peers: readonly PeerId[]
  readonly limits: NonNullable<RuntimeInit['limits']>
}

export abstract class AppRun {
  readonly mesh: SimMesh
  readonly counts: Record<string, number> = {}
  readonly history = { operations: 0 }
  protected readonly random: () => number
  protected readonly peers: readonly PeerId[]
  protected readonly runtimes = new Map<PeerId, Runtime>()
  protected readonly archive: MemoryObjects | undefined
  readonly #processes: Processes | undefined
  readonly #restarted = new Set<PeerId>()
  readonly #trace: Shown['trace']
  /** Each resolves when the current process of its peer ends. */
  readonly #ends = new Map<PeerId, PromiseWithResolvers<undefined>>()

  #keys: KeyChanges | undefined

  constructor({ random, trace, peers, limits, hasArchive, hasProcesses, ...options }: AppRunInit) {
    this.random = random
    this.peers = peers
    this.#trace = trace
    this.archive = hasArchive ? new MemoryObjects() : undefined
    const archive = this.archive && { objects: this.archive, retentionMs: 24 * 3600_000 }
    this.mesh = new SimMesh({
      ...options,
      describe: (id) => ({
        types: this.runtimes.get(id)!.parts.types.names,
        ...(hasArchive && { canArchive: true }),
        ...this.#processes?.describe(id),
      }),
      capabilities: (id) => {
        const { capabilities } = this.runtimes.get(id)!
        return this.#keys?.offer(id, capabilities) ?? capabilities
      },
      onStart: (peer) => {
        const { id, driver: mesh, store, clock } = peer
        const events = { passivated: () => this.count('passivation') }
        const app = this.appFor(peer)
        this.runtimes.set(
          id,
          new Runtime({ ...app, mesh, store, clock, limits, events, archive, rows: rowsOf(peer) }),
        )
        this.#ends.set(id, Promise.withResolvers())
        if (!isAttached(id)) this.#processes?.fill(id)
      },
    })
    this.#processes = hasProcesses
      ? new Processes(this.mesh, options.seed, {
          kill: (id) => this.endProcess(id),
          leave: ({ id }) => this.#leave(id),
        })
      : undefined
  }

  protected abstract appFor(peer: SimPeer): App

  /** Whether the peer's machine was restarted or reloaded, which may bring it another release. */
  protected hasRestarted(id: PeerId): boolean {
    return this.#restarted.has(machineOf(id))
  }

  /** A change of the placement keys moves all shards. */
  protected get hasChangedKey(): boolean {
    return this.#keys?.hasChanged === true
  }

  /** Plays the run under placement keys that change. */
  async underKeys(seed: number, play: () => Promise<void>): Promise<void> {
    this.#keys = new KeyChanges(this.mesh, seed, (kind) => this.count(kind))
    await play()
    const serving = (): PeerId | undefined => this.peers.find((id) => this.isServing(id))
    await this.mesh.until('a peer serves', () => serving() !== undefined)
    const id = serving()!
    await this.#keys.settle(() => this.runtimes.get(id)!)
  }

  end(): void {
    for (const id of this.peers) this.kill(id)
  }

  protected async begin(): Promise<void> {
    const { mesh, peers } = this
    for (const id of peers) await mesh.start(id, id === peers[0])
    await mesh.until('everybody is admitted', () =>
      mesh.peers.values().every(({ driver }) => driver.admitted),
    )
  }

  /** Resolves when the peers have started again. */
  protected async stop(kind: (typeof STOPS)[number], first: PeerId): Promise<void> {
    const { mesh } = this
    if (await this.#stopSomeProcesses(kind, first)) return
    first = machineOf(first)
    const victims = kind === 'crash' ? [first] : [first, ...this.peers.filter((id) => id !== first)]
    this.count(kind)
    if (kind !== 'deployment') for (const id of victims) this.kill(id)
    for (const id of victims) {
      if (kind === 'deployment') await this.shutDown(id)
      await this.pause(this.random() * 200)
      const { driver } = await mesh.begin(id)
      while (kind === 'deployment' && !driver.admitted) await this.pause(50)
      if (kind === 'deployment' && this.random() < 0.6) break // most are short, because starts are costly
    }
  }

  /** In place of some stops of whole machines: a crash of one process, which may be the holder, or a reload of the machine. */
  async #stopSomeProcesses(kind: (typeof STOPS)[number], first: PeerId): Promise<boolean> {
    const [processes, machine] = [this.#processes, machineOf(first)]
    if (!processes || kind === 'crash of all' || processes.random() < 0.3) return false
    const victim = kind === 'deployment' ? machine : isAttached(first) ? first : processes.anyOn(machine)
    this.count(
      kind === 'deployment' ? 'reload' : victim === machine ? 'crash of a holder' : 'crash of a process',
    )
    if (victim !== machine) {
      processes.kill(victim)
      await this.pause(processes.random() * 200)
      processes.fill(machine)
      return true
    }
    if (kind === 'deployment') {
      this.#restarted.add(machine)
      await processes.reload(machine)
      await this.shutDown(machine, true)
    } else this.endProcess(machine)
    // A late holder costs the processes their actors, which is a crash, and no deployment.
    await this.pause(processes.takeOver(machine, kind === 'deployment' || undefined))
    await this.mesh.begin(machine)
    return true
  }

  /** Takes a backup. The function that it resolves with destroys all peers and disks, and founds and resumes a new mesh. */
  protected async backUp(): Promise<(() => Promise<void>) & Pick<Moment, 'stamp'>> {
    const { journals, ...moment } = await this.ask((runtime) => takeBackup(this.mesh, runtime))
    if (moment.lacks.length > 0) return this.backUp()
    const restore = () =>
      this.#restore(moment, async function* ({ key }) {
        yield journals.get(key)!
      })
    return Object.assign(restore, { stamp: moment.stamp })
  }

  /** The same from the archive. `at` is a time of the virtual clock. Resolves with the one that it got. */
  protected async restoreArchive(at: number): Promise<number> {
    const reader = await ArchiveReader.open(this.archive!, undefined)
    let moment = await reader.moment(Math.max(EPOCH + at, reachOf(reader.catalog).oldest!))
    // Only a moment that names no lack has to be whole [moment-names-lacks].
    while (moment.lacks.length > 0) moment = await reader.moment(moment.lacks[0]!.wholeAt!)
    await this.#restore(moment, (journal) => reader.log(journal.key).scan(0, lengthOf(journal)))
    return moment.at - EPOCH
  }

  async #restore(moment: Moment, blocksOf: RestoredStoreInit['blocksOf']): Promise<void> {
    const { mesh, peers } = this
    this.count('restore')
    for (const id of peers) this.kill(id)
    for (const id of peers) mesh.wipe(id)
    const random = () => randomHex(this.random)
    const store = await openMemoryStore({ disk: mesh.disks.get(peers[0]!)!, random })
    await foundRestoredMesh(store, { self: peers[0]!, moment, blocksOf, randomId: random() })
    await store.close()
    await this.pause(1000) // The messages of the old mesh die out.
    for (const id of peers) {
      const { driver } = await mesh.begin(id)
      while (!driver.admitted) await this.pause(50)
    }
    await this.whilePaused()
    await this.resume()
  }

  /** What happens between the start of a restored mesh and its resume. */
  protected whilePaused(): Promise<void> {
    return this.pause(this.random() * 1000)
  }

  protected resume(): Promise<void> {
    return this.ask((_, id) => resumeMesh(this.mesh.peers.get(id)!.driver))
  }

  /** Stops all processes of the machine at once, or only its holder. */
  protected async shutDown(id: PeerId, isHolderOnly = false): Promise<void> {
    if (!isHolderOnly) void this.#processes?.stopAll(id)
    await this.#leave(id)
    if (isHolderOnly) this.endProcess(id)
    else this.kill(id)
  }

  async #leave(id: PeerId): Promise<void> {
    const runtime = this.runtimes.get(id)!
    await leave(this.mesh.peers.get(id)!.driver, runtime)
    await runtime.finish('leaving')
  }

  /** The machine loses its power. */
  protected kill(id: PeerId): void {
    this.#processes?.killAll(id)
    this.endProcess(id, true)
  }

  protected endProcess(id: PeerId, loseUnsynced = false): void {
    this.say(`${id} ends`)
    this.mesh.kill(id, { loseUnsynced })
    this.runtimes.get(id)?.close()
    if (isAttached(id)) this.runtimes.delete(id)
    else this.#restarted.add(id)
    this.#ends.get(id)?.resolve(undefined)
  }

  protected call<Result>(type: string, name: string, method: string, ...args: unknown[]): Promise<Result> {
    return this.ask((runtime) => runtime.call(type, name, method, args)) as Promise<Result>
  }

  /** Tries peers until one answers, as a client behind a load balancer does. */
  protected async ask<Result>(request: (runtime: Runtime, id: PeerId) => Promise<Result>): Promise<Result> {
    for (; ; await this.pause(100)) {
      const machine = pick(this.random, this.peers)
      const id = this.#processes?.anyOn(machine) ?? machine
      if (!this.isServing(id)) continue
      try {
        const asked = request(this.runtimes.get(id)!, id).then((result) => ({ result }))
        const answer = await Promise.race([asked, this.#ends.get(id)!.promise])
        if (answer === undefined) continue
        this.history.operations++
        return answer.result
      } catch (error) {
        if (!(error instanceof CodedError) || (error instanceof ActorError && !isQuarantine(error)))
          throw error
        this.say(`${id}: ${error.message}`)
      }
    }
  }

  protected isServing(id: PeerId): boolean {
    const peer = this.mesh.peers.get(id)
    return peer?.driver.admitted === true && !peer.frozen
  }

  protected pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.mesh.clock.set(ms, resolve))
  }

  protected count(kind: string): void {
    this.say(kind)
    this.counts[kind] = (this.counts[kind] ?? 0) + 1
  }

  protected say(text: string): void {
    this.#trace?.(`${this.mesh.clock.now.toFixed(1)} ${text}`)
  }
}
