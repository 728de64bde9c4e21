// A whole mesh in one process, with the real core and driver, virtual time, and disks in memory.

import { MemoryObjects } from '../../checkpoint/archive/object-store.ts'
import { type DiskCrash, MemoryDisk } from '../../checkpoint/store/memory-disk.ts'
import { type MemoryOperation, openMemoryStore } from '../../checkpoint/store/memory-store.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import { MemoryTable } from '../../checkpoint/store/sorted-table.ts'
import type { Capabilities } from '../../mesh/capabilities.ts'
import type { MeshEvent } from '../../mesh/effect.ts'
import { isAttached, machineOf, type PeerId, peerId } from '../../mesh/ids.ts'
import { InvariantError } from '../../mesh/invariant.ts'
import type { PeerDescription } from '../../mesh/membership/types.ts'
import { hash53 } from '../../mesh/placement/hash.ts'
import { defaultMeshSettings, type MeshSettings } from '../../mesh/settings.ts'
import { NEWEST_VERSION, OLDEST_VERSION } from '../../mesh/versions.ts'
import { DiskWatch } from '../../node/driver/disk-watch.ts'
import { MeshDriver } from '../../node/driver/driver.ts'
import { HolderNetwork } from '../../node/net/attached/holder-network.ts'
import { ProcessNetwork } from '../../node/net/attached/process-network.ts'
import { registryCodec } from '../../node/net/transport/codec.ts'
import type { Network } from '../../node/ports/ports.ts'
import { randomHex, seededRandom } from '../random.ts'
import { PeerClock, VirtualClock } from './clock.ts'
import { SimNetwork } from './network.ts'
import { SimPipes } from './pipes.ts'

export interface SimPeer {
  readonly id: PeerId
  readonly disk: MemoryDisk
  readonly clock: PeerClock
  readonly driver: MeshDriver
  readonly store: LogStore
  /** Where it retains logs. */
  readonly retained: MemoryObjects
  readonly events: MeshEvent[]
  /** It stands for the last release. */
  readonly isOlder: boolean
  frozen: boolean
  readonly held: (() => void)[]
}

export interface SimOptions {
  readonly seed: number
  readonly clock?: VirtualClock
  readonly settings?: Partial<MeshSettings>
  readonly types?: readonly string[]
  /** If false, messages are passed on as objects, without encoding. Default true. */
  readonly wire?: boolean
  /**
   * Every message and every write takes its average time, so that people can read the run. Default: random times within
   * the limits.
   */
  readonly steady?: boolean
  /** For a peer that votes on a founder: how many it expects, and who is behind its addresses. */
  readonly founding?: (
    id: PeerId,
  ) => { readonly expect: number; readonly named: readonly PeerId[]; readonly prepares?: boolean } | undefined
  /** How far the wall clock of a peer is ahead. It is asked at each start. Default 0. */
  readonly aheadMs?: (id: PeerId) => number
  /** Additional parts of a peer's description. */
  readonly describe?: (id: PeerId) => Partial<Omit<PeerDescription, 'store' | 'addresses'>>
  /** The capabilities of the actors that `onStart` adds to the peer. */
  readonly capabilities?: (id: PeerId) => Capabilities
  /** Called for each new process, to add actors to it. */
  readonly onStart?: (peer: SimPeer) => void
  readonly onEvent?: (peer: PeerId, event: MeshEvent) => void
}

/** The wall-clock time at which the virtual clock begins. */
export const EPOCH = 1_700_000_000_000
/** Average duration of a sync in milliseconds. Each one takes between half and one and a half times this. */
const SYNC_MS = 3
const WRITE_MS = 0.4
/** As on a small disk, because they are in memory. */
const RETAINED_BYTES = 64 * 1024 * 1024

/** A necessary event did not happen in time. The stack contains the state of the whole mesh. */
export class NotInTime extends Error {
  readonly what: string
  constructor(what: string, dump: string) {
    super(`${what}\n${dump}`)
    this.what = what
  }
}

export const nameOf = (index: number): PeerId => peerId(`peer-${String(index).padStart(2, '0')}`)

export class SimMesh {
  readonly clock: VirtualClock
  readonly random: () => number
  readonly network: SimNetwork
  readonly pipes: SimPipes
  readonly peers = new Map<PeerId, SimPeer>()
  readonly failures: string[] = []
  /** Called for every operation of a peer's disk as it takes effect. May end the peer. */
  onDiskOperation: ((id: PeerId, operation: MemoryOperation) => void) | undefined
  /** Called if a store fails or turns out to be a copy. Without this function, the run fails. */
  onFatal: ((id: PeerId, error: Error) => void) | undefined
  /** Whether the next start of that peer stands for the last release, which knows only OLDEST_VERSION. */
  isOlder: (id: PeerId) => boolean = () => false
  /** Factor by which a peer's disk is slower than usual. */
  readonly diskSlowness = new Map<PeerId, number>()
  /** Peers that start from now on stop if their disk hangs, as real ones do. Otherwise the others have to cope with them. */
  watchesDisks = false
  /** Peers for which a person has confirmed that the disk was moved. */
  readonly moved = new Set<PeerId>()
  /** What each peer's retained logs may take. */
  retainedBytes = RETAINED_BYTES
  /** By peer and store, so that they last as long as the content of a disk. */
  readonly #retained = new Map<string, MemoryObjects>()
  readonly #disks = new Map<PeerId, MemoryDisk>()
  readonly #starting = new Set<PeerId>()
  readonly #options: SimOptions
  readonly #delays: () => number
  readonly #starts = new Map<PeerId, number>()

  constructor(options: SimOptions) {
    this.#options = options
    this.clock = options.clock ?? new VirtualClock()
    this.random = seededRandom(options.seed)
    this.#delays = options.steady ? () => 0.5 : this.random
    this.network = new SimNetwork(this.clock, this.#delays, options.wire)
    this.pipes = new SimPipes(this.clock)
    const maintain = () => {
      this.network.maintain()
      this.clock.set(1000, maintain)
    }
    this.clock.set(1000, maintain)
  }

  /** In a steady run, each part has its own random numbers. So the logs and boots stay the same if another part draws more. */
  #draws(by: string): () => number {
    if (!this.#options.steady) return this.random
    return seededRandom(hash53(by, this.#options.seed) % 2 ** 32)
  }

  get settings(): MeshSettings {
    return { ...defaultMeshSettings, ...this.#options.settings }
  }

  /** All disks, including those of stopped peers. */
  get disks(): ReadonlyMap<PeerId, MemoryDisk> {
    return this.#disks
  }

  name(index: number): PeerId {
    return nameOf(index)
  }

  /** Starts a peer on its disk while virtual time passes. The very first one founds the mesh. */
  start(id: PeerId, found = false): Promise<SimPeer> {
    return this.await(this.begin(id, found))
  }

  /** True from the start of a process until its disk is open. Until then, it cannot be ended. */
  isStarting(id: PeerId): boolean {
    return this.#starting.has(id)
  }

  /** Begins to start a peer, which needs virtual time to finish. The ID says whether it is attached to another one. */
  async begin(id: PeerId, found = false): Promise<SimPeer> {
    this.#starting.add(id)
    const disk = this.#disks.get(id) ?? new MemoryDisk()
    this.#disks.set(id, disk)
    const schedule = (run: () => void) => {
      const peer = this.peers.get(id)
      // Events that have waited since a freeze come first.
      if (peer && (peer.frozen || peer.held.length > 0)) peer.held.push(run)
      else run()
    }
    let alive = true
    // The processes of a machine share its wall clock.
    const [sibling] = [machineOf(id), ...this.pipes.processesOf(machineOf(id))].flatMap(
      (each) => this.peers.get(each) ?? [],
    )
    const wallOffset = sibling
      ? sibling.clock.wall() - this.clock.now
      : EPOCH + (this.#options.aheadMs?.(id) ?? 0)
    const clock = new PeerClock(this.clock, schedule, wallOffset)
    const starts = (this.#starts.get(id) ?? 0) + 1
    this.#starts.set(id, starts)
    const draws = (what: string) => this.#draws(`${what} of start ${starts} of ${id}`)
    const storeDraws = draws('store')
    const bootDraws = draws('ids')
    const opening = openMemoryStore({
      disk,
      random: () => randomHex(storeDraws),
      schedule: (operation, done) => {
        const usual = operation === 'sync' || operation === 'persist' ? SYNC_MS : WRITE_MS
        const delay = usual * (this.diskSlowness.get(id) ?? 1)
        this.clock.set(delay * (0.5 + this.#delays()), () => {
          if (alive) this.onDiskOperation?.(id, operation)
          if (alive) schedule(done)
        })
      },
    })
    const opened = await opening
    const { diskTimeoutMs: timeoutMs } = this.settings
    const watch = new DiskWatch({ clock, path: id, timeoutMs, probe: () => opened.sync() })
    void watch.hung.then((error) => driver.fail(error))
    const store = this.watchesDisks ? watch.around(opened) : opened
    this.#starting.delete(id)
    const events: MeshEvent[] = []
    const founding = this.#options.founding?.(id)
    const named = founding?.named.filter((other) => other !== id) ?? []
    const folder = `${id} ${store.hardState.storeId}`
    const retained = this.#retained.get(folder) ?? new MemoryObjects()
    this.#retained.set(folder, retained)
    const isOlder = this.isOlder(id)
    const newestVersion = isOlder ? OLDEST_VERSION : NEWEST_VERSION
    const driver = new MeshDriver({
      codec: registryCodec,
      newestVersion,
      self: id,
      store,
      retention: { objects: retained, mostBytes: () => this.retainedBytes },
      clock,
      random: { id: () => randomHex(bootDraws), number: draws('chance') },
      settings: this.settings,
      found,
      expect: founding?.expect,
      prepares: founding?.prepares,
      moved: this.moved.has(id),
      survivors: this.pipes.processesOf(id),
      onEvent: (event) => {
        events.push(event)
        this.#options.onEvent?.(id, event)
        if (event.kind !== 'fenced') return
        this.network.reboot(id)
        network.reboot()
      },
      validatesRegistry: true,
      onSurvived: (error) => this.failures.push(`${id} has halted an actor: ${error}`),
      onFatal: (error) => {
        // Unhandled, so that it also fails a test in which the other peers recover.
        if (error instanceof InvariantError) void Promise.reject(error)
        if (this.onFatal) this.onFatal(id, error)
        else this.failures.push(`${id} failed: ${error.message}`)
        this.kill(id)
      },
    })
    const peer: SimPeer = {
      id,
      disk,
      clock,
      driver,
      store,
      retained,
      events,
      isOlder,
      frozen: false,
      held: [],
    }
    peer.clock.onStop = () => {
      alive = false
    }
    this.peers.set(id, peer)
    this.network.contact.runs(id)
    const seeds = new Set([...this.#joinTo(id), ...named])
    const network = isAttached(id) ? new ProcessNetwork(driver) : new HolderNetwork(driver)
    if (network instanceof HolderNetwork)
      network.links = this.network.attach({
        peer: id,
        boot: () => driver.boot,
        newestVersion,
        markedVersion: () => driver.markedVersion,
        listener: network,
        schedule,
        seeds,
        isVoting: () => founding !== undefined && driver.pointer === undefined,
        wanted: seeds,
      })
    this.#tracePackets(network)
    this.pipes.started(id, { network, schedule })
    this.#options.onStart?.(peer)
    const types = this.#options.types ?? ['Counter']
    const description = {
      name: id,
      store: store.hardState.storeId,
      addresses: network.addresses(),
      labels: {},
      types,
      canHost: true,
      canKeep: !isAttached(id),
      ...this.#options.describe?.(id),
    }
    await driver.start(network, description, this.#options.capabilities?.(id) ?? {})
    if (founding) driver.named(named)
    this.network.maintain()
    return peer
  }

  /** What an attached peer sends or gets crosses links only as bytes. So the traces of the network hear of it from its sender. */
  #tracePackets(sender: Network): void {
    const [send, sendService] = [sender.send.bind(sender), sender.sendService.bind(sender)]
    const isPacket = (to: PeerId): boolean => isAttached(sender.self) || isAttached(to)
    sender.send = (...sent) => {
      const [to, message] = sent
      // `ProcessNetwork.sendService` passes its frames to `send`, with their flows.
      if (isPacket(to) && !('service' in message)) this.network.trace?.(sender.self, to, message)
      return send(...sent)
    }
    sender.sendService = (to, frame, flow) => {
      if (isPacket(to)) this.network.traceService?.(sender.self, to, frame)
      return sendService(to, frame, flow)
    }
  }

  /** Ends the process. `crash` decides whether data is lost with it. */
  kill(id: PeerId, crash: boolean | DiskCrash = false): void {
    const peer = this.peers.get(id)
    if (!peer) return
    this.peers.delete(id)
    this.network.contact.stops(id)
    peer.clock.stop()
    peer.driver.stop()
    this.network.detach(id)
    this.pipes.ended(id)
    peer.disk.crash(typeof crash === 'boolean' ? { loseUnsynced: crash } : crash)
  }

  wipe(id: PeerId): void {
    this.kill(id)
    this.#disks.get(id)?.wipe()
  }

  freeze(id: PeerId): void {
    const peer = this.peers.get(id)
    if (!peer) return
    peer.frozen = true
    this.network.contact.stops(id, 'frozen')
  }

  thaw(id: PeerId): void {
    const peer = this.peers.get(id)
    if (!peer) return
    peer.frozen = false
    this.network.contact.runs(id, 'frozen')
    this.#takeUp(peer)
  }

  /** Runs the waiting events one after the other, as an event loop does. */
  #takeUp(peer: SimPeer): void {
    if (peer.held.length === 0) return
    this.clock.set(0, () => {
      if (this.peers.get(peer.id) !== peer || peer.frozen) return
      peer.held.shift()?.()
      this.#takeUp(peer)
    })
  }

  /** Runs until `done` returns true. If that takes too long, throws an error with every peer's view. */
  async until(what: string, done: () => boolean, ms = 60_000): Promise<void> {
    if (done() || (await this.clock.run(ms, done))) return
    throw new NotInTime(`not within ${ms} ms of virtual time: ${what}`, this.dump())
  }

  /** Resolves with the promise's result while virtual time passes. */
  async await<Result>(promise: Promise<Result>, ms = 60_000): Promise<Result> {
    let state: { value: Result } | { error: unknown } | undefined
    promise.then(
      (value) => {
        state = { value }
      },
      (error: unknown) => {
        state = { error }
      },
    )
    await this.until('a promise settles', () => state !== undefined, ms)
    const settled = state!
    if ('error' in settled) throw settled.error
    return settled.value
  }

  dump(): string {
    const lines = [...this.peers.values()].map(({ id, driver, frozen, store }) => {
      const { pointer, registry } = driver
      const members = driver.members().map((member) => `${member.peer}:${member.liveness}`)
      const journals = [...(registry?.journals.values() ?? [])].map(
        (journal) =>
          `${journal.ordinal}@${journal.boot.slice(0, 10)}:${journal.status.kind}[${journal.replicas.map(({ peer }) => peer)}]`,
      )
      const boots = [...(registry?.boots.values() ?? [])].map(
        (boot) => `${boot.boot.slice(0, 12)}:${boot.status}`,
      )
      return [
        `${id}${frozen ? ' FROZEN' : ''} boot ${driver.boot} term ${pointer?.term} writer ${pointer?.writer} head ${driver.isHead} admitted ${driver.admitted}`,
        `  members ${members.join(' ')}`,
        `  boots ${boots.join(' ')}`,
        `  journals ${journals.join(' ')}`,
        `  store ${store.hardState.storeId.slice(0, 6)} registry replicas ${pointer?.replicas.map(({ peer, store: of }) => `${peer}#${of.slice(0, 6)}`).join(' ')}`,
        `  stores ${[...(registry?.peers.values() ?? [])].map((entry) => `${entry.peer}#${entry.store.slice(0, 6)}`).join(' ')}`,
        `  recoveries ${[...driver.recoveries()].map(([boot, { waitingFor }]) => `${boot}: ${waitingFor}`).join(' | ')}`,
      ].join('\n')
    })
    return [`now ${this.clock.now}`, ...this.failures, ...lines].join('\n')
  }

  #joinTo(id: PeerId): PeerId[] {
    return [...this.peers.keys()].filter((other) => other !== id && !isAttached(other))
  }
}

/** Whether a block of any log that these peers hold or retain has that text. Needs virtual time. */
export async function isOnDisks(peers: readonly SimPeer[], text: string): Promise<boolean> {
  const held = peers.flatMap(({ driver, store }) =>
    driver.logsOnDisk.map(({ key }) => store.read(key, 0, 2 ** 20)),
  )
  const blocks = (await Promise.all(held)).flat()
  for (const { retained } of peers.map(({ driver }) => driver))
    for (const log of await retained.list())
      for await (const some of retained.open(log).scan()) blocks.push(...some)
  return blocks.some((block) => Buffer.from(block).includes(text))
}

const rowTables = new WeakMap<MemoryDisk, MemoryTable>()

/** The table for the rows of a peer's indexes, which lasts as long as its disk. */
export const rowsOf = ({ disk }: SimPeer): MemoryTable =>
  rowTables.get(disk) ?? rowTables.set(disk, new MemoryTable()).get(disk)!
