// A simulated mesh with one profile. Starts and ends its peers, and keeps track of faults until everything is repaired.
// faults.ts has the effects of the faults.

import type { DiskCrash, DiskImage } from '../../checkpoint/store/memory-disk.ts'
import { type BootId, isAttached, type LogKey, machineOf, type PeerId, peerOfBoot } from '../../mesh/ids.ts'
import type { Replica } from '../../mesh/log-types.ts'
import { defaultMembershipSettings } from '../../mesh/membership/settings.ts'
import { hasRoom } from '../../mesh/placement/fit.ts'
import { majority } from '../../mesh/quorum.ts'
import { keepsAnything } from '../../mesh/registry/copies.ts'
import { occupantOf } from '../../mesh/registry/shard-table.ts'
import type { ShardEntry } from '../../mesh/registry/types.ts'
import { DEAD_LETTERS_TYPE, KV_TYPE, LIMITS_TYPE, OUTBOX_TYPE } from '../../node/kernel/type/reserved.ts'
import { nameOf, SimMesh, type SimPeer } from '../../testnet/in-process/mesh.ts'
import type { Fate } from '../../testnet/in-process/network.ts'
import { seededRandom } from '../../testnet/random.ts'
import { Availability } from '../availability.ts'
import type { LedgerHistory } from '../history.ts'
import { Invariants } from '../invariants.ts'
import { Machines } from '../machines.ts'
import { NESTED_TYPE } from '../nested.ts'
import { Oracle } from '../oracle.ts'
import { Processes } from '../processes.ts'
import { CHECKPOINT_TYPES, CheckpointWork } from './checkpoint-work.ts'
import { KEYED_TYPE, KeyedWork } from './keyed-work.ts'
import { KvWork } from './kv-work.ts'
import type { Named } from './looking-back.ts'
import { NestedWork } from './nested-work.ts'
import { offers } from './placing.ts'
import type { FaultKind, Profile } from './profile.ts'
import { Game, RELAXED_TYPE, RelaxedWork } from './relaxed-work.ts'
import { BOOKKEEPER_TYPE } from './rerun-jobs.ts'
import { RerunWork } from './rerun-work.ts'
import { WORKFLOW_TYPE, WorkflowWork } from './workflow-work.ts'
import { Workload } from './workload.ts'

/** Number of the first base peer. Others can join with lower IDs. */
const FIRST = 10

/** The replica count of most classes. At least so many peers stay. */
export const COPIES = 3

const REMOVE_AGAIN_MS = 500

const FORGETFUL = { ...defaultMembershipSettings, forgetAfterMs: 2000 }

/** Ends a peer at its n-th operation from now on. */
interface Trap {
  readonly at: 'disk' | 'message'
  readonly peer: PeerId
  left: number
  readonly crash: () => DiskCrash
}

export class World {
  readonly profile: Profile
  readonly mesh: SimMesh
  readonly random: () => number
  readonly work: Workload
  /** Undefined if the seed does not use the key-value store. */
  readonly kv: KvWork | undefined
  /** Undefined if the seed has no actor with a nested state. */
  readonly nested: NestedWork | undefined
  /** Undefined if the seed has no relaxed durability. */
  readonly relaxed: RelaxedWork | undefined
  /** These two are undefined if the seed has no calls with keys. */
  readonly keyed: KeyedWork | undefined
  readonly reruns: RerunWork | undefined
  /** Undefined if the seed has no workflows. */
  readonly workflows: WorkflowWork | undefined
  /** Undefined if the seed has no methods with checkpoints. */
  readonly checkpoints: CheckpointWork | undefined
  /** Undefined if each machine has one process. */
  readonly processes: Processes | undefined
  readonly invariants: Invariants
  readonly machines: Machines
  readonly oracle: Oracle
  /** Undefined if only safety is checked. */
  readonly availability: Availability | undefined
  readonly counts: Partial<Record<FaultKind, number>> = {}
  /** All machines that take part. */
  readonly ids: PeerId[] = []
  /** Peers that are not started again. */
  readonly departed = new Set<PeerId>()
  /** Peers in a planned stop. */
  readonly leaving = new Set<PeerId>()
  /** Peers that an operator is removing. */
  readonly removing = new Set<PeerId>()
  /** The current shares of messages with each fate. */
  readonly share = { lost: 0, again: 0, late: 0 }
  /** Old states of disks, each with the boot under which it was saved. */
  readonly images = new Map<PeerId, { readonly image: DiskImage; readonly boot: BootId }>()
  /** Peers with an old state of their disk, which they have to notice. */
  readonly outdated = new Set<PeerId>()
  /** Peers that have warned of two histories of the mesh, which only a rescue can cause. */
  readonly forked = new Set<PeerId>()
  /** Called for each new process, after the world's own checkers. */
  onStarted: (peer: SimPeer) => void = () => {}
  readonly #trace: (line: string) => void
  readonly #first: readonly PeerId[]
  #isVoting = false
  #reloads = 0
  readonly #lasting = new Set<() => void>()
  /** Of every journal that any registry has had. */
  readonly #replicas = new Map<LogKey, readonly Replica[]>()
  readonly #traps = new Set<Trap>()

  constructor(seed: number, profile: Profile, trace: (line: string) => void, { isServed = true } = {}) {
    this.profile = profile
    this.#trace = trace
    this.random = seededRandom(seed ^ 0xfa017)
    const peers = Array.from({ length: profile.isPair ? 2 : profile.peers }, (_, index) =>
      nameOf(FIRST + index),
    )
    this.#first = peers
    this.work = new Workload(profile, seededRandom(seed ^ 0x0a11))
    this.kv = profile.kv ? new KvWork(profile, seededRandom(seed ^ 0x0b22)) : undefined
    this.nested = profile.nested ? new NestedWork(profile, seededRandom(seed ^ 0x0c33)) : undefined
    this.relaxed = profile.loose ? new RelaxedWork(profile, seededRandom(seed ^ 0x4d11)) : undefined
    this.keyed = profile.keys ? new KeyedWork(profile, seededRandom(seed ^ 0x0e55)) : undefined
    this.reruns = profile.keys ? new RerunWork(profile, seededRandom(seed ^ 0x2e20)) : undefined
    this.workflows = profile.workflows ? new WorkflowWork(profile, seededRandom(seed ^ 0x0f77)) : undefined
    this.checkpoints = profile.checkpoints
      ? new CheckpointWork(profile, seededRandom(seed ^ 0x3c4e))
      : undefined
    // Has another class than the actors, so their journals contain only their own records.
    this.oracle = new Oracle({ replicas: 7 })
    const arePinned = profile.placing === 'slots' || profile.placing === 'head'
    this.mesh = new SimMesh({
      seed,
      settings: { ...profile.settings, ...(profile.forgets && { membership: FORGETFUL }) },
      founding: () => (this.#isVoting ? { expect: Math.min(3, peers.length), named: peers } : undefined),
      types: [
        KV_TYPE,
        LIMITS_TYPE,
        DEAD_LETTERS_TYPE,
        OUTBOX_TYPE,
        'Ledger',
        'WideLedger',
        KEYED_TYPE,
        BOOKKEEPER_TYPE,
        WORKFLOW_TYPE,
        NESTED_TYPE,
        ...(this.relaxed ? [RELAXED_TYPE] : []),
        ...CHECKPOINT_TYPES,
      ],
      wire: profile.wire,
      describe: (id) => ({
        ...offers(this.work.demand, Number(machineOf(id).slice(-2))),
        ...this.processes?.describe(id, arePinned ? ['Ledger', 'WideLedger'] : []),
      }),
      capabilities: (id) => this.work.runtimes.get(id)!.capabilities,
      onStart: (peer) => this.#started(peer),
      onEvent: (id, event) => {
        this.say(`${id}: ${JSON.stringify(event)}`)
        this.availability?.happened(id, event)
        if (event.kind === 'warning' && event.code === 'OLDER_DISK') this.outdated.delete(id)
        if (event.kind === 'warning' && event.code === 'FORKED') this.forked.add(id)
      },
    })
    this.processes = profile.hasProcesses
      ? new Processes(this.mesh, seed, {
          kill: (id) => {
            this.say(`${id} ends`)
            this.mesh.kill(id)
          },
          leave: ({ driver }) => driver.leave(),
        })
      : undefined
    this.invariants = new Invariants(this.mesh)
    this.machines = new Machines(this.mesh, this.invariants, COPIES)
    // A deleted actor's tokens are gone.
    this.history.onWrote = (actor, token) => {
      if (!this.history.lives.mayHaveEnded(actor)) this.machines.answered(token)
    }
    this.availability = isServed ? new Availability(this.mesh, () => this.#groupsThatServe()) : undefined
    if (profile.halfBroken)
      this.work.onCall = (from, actor) => this.availability?.asked(from, actor) ?? (() => {})
    this.oracle.onAcknowledged = (...block) => this.invariants.acknowledged(...block)
    this.mesh.onFatal = (id, error) => this.#fatal(id, error)
    this.mesh.onDiskOperation = (id) => this.#spring('disk', id)
    const { network } = this.mesh
    network.maxDelayMs = profile.delayMs
    const check = network.trace
    network.trace = (from, to, message) => {
      check?.(from, to, message)
      this.#spring('message', from)
    }
    network.onDelivery = (_from, to) => this.#spring('message', to)
    network.chaos = () => this.#fate()
    network.isUnsent = () => network.delivered % 2 === 0
  }

  /** The running holders: one for each machine. */
  get live(): SimPeer[] {
    return this.running.filter(({ id }) => !isAttached(id))
  }
  /** The holders and their attached processes. */
  get running(): SimPeer[] {
    return [...this.mesh.peers.values()]
  }
  /** The machines of the mesh, whether they run or not. */
  get members(): PeerId[] {
    return this.ids.filter((id) => !this.departed.has(id) && !this.removing.has(id))
  }
  /** Actors that can change their owner by moves and kills. */
  get movable(): readonly Named[] {
    return [
      ...this.work.actors,
      ...(this.kv?.shards ?? []),
      ...(this.nested ? [this.nested.actor] : []),
      ...(this.relaxed ? [this.relaxed.actor] : []),
      ...(this.keyed?.actors ?? []),
      ...(this.reruns?.actors ?? []),
      ...(this.workflows?.actors ?? []),
      ...(this.checkpoints?.actors ?? []),
    ]
  }
  get met(): Readonly<Record<string, number>> | undefined {
    return this.reruns?.met
  }
  get history(): LedgerHistory {
    return this.work.history
  }
  get now(): number {
    return this.mesh.clock.now
  }

  say(text: string): void {
    this.#trace(`${this.now.toFixed(1)} ${text}`)
  }
  pick<Item>(items: readonly Item[]): Item | undefined {
    return items[Math.floor(this.random() * items.length)]
  }
  between(least: number, most: number): number {
    return least + this.random() * (most - least)
  }

  /** Starts all base peers at once. The first one founds the mesh; of a pair, it may be the one that is not head later. */
  async start(): Promise<void> {
    const { votes, isPair } = this.profile
    const founder = isPair ? this.pick(this.#first) : this.#first[0]
    this.#isVoting = votes
    for (const id of this.#first) this.join(id, id === founder && !votes)
    if (votes) await this.#disturbVote()
    await this.mesh.until('everybody is admitted', () => this.#isComplete() && this.#areAdmitted())
    this.#isVoting = false
  }

  async #disturbVote(): Promise<void> {
    const [one, other] = [this.pick(this.#first)!, this.pick(this.#first)!]
    this.trap('disk', this.pick(this.#first)!, this.between(2, 12), () => ({ loseUnsynced: true }))
    await this.mesh.clock.run(this.between(0, 400))
    if (one !== other) this.mesh.network.cut(one, other)
    await this.mesh.clock.run(this.between(0, 4000))
    this.heal()
  }

  /** Of two peers, ends the one that does not keep the registry, for good. The other has to manage alone. */
  async loseSecond(ms: number): Promise<void> {
    await this.mesh.clock.run(this.between(5000, 10_000))
    await this.recover(ms)
    const { replicas } = this.live[0]!.driver.pointer!
    if (this.live.length !== 2 || replicas.length !== 1) return
    const { id } = this.live.find((peer) => peer.id !== replicas[0]!.peer)!
    this.departed.add(id)
    this.crash(id, { loseUnsynced: false }, false)
    await this.recover(ms)
  }

  join(id: PeerId, found = false): void {
    this.ids.push(id)
    this.boot(id, found)
  }

  /** Starts the processes of the machine that are not running. */
  boot(id: PeerId, found = false): void {
    if (!this.departed.has(id) && !this.leaving.has(id)) this.processes?.fill(id)
    if (this.mesh.peers.has(id) || this.mesh.isStarting(id) || this.departed.has(id)) return
    this.mesh.begin(id, found).catch((error: Error) => {
      this.#fatal(id, error)
      this.mesh.kill(id)
    })
  }

  /** `isHolderOnly`: the attached processes go on, and one of them takes over. A power loss always takes the whole machine. */
  crash(id: PeerId, crash: DiskCrash, isHolderOnly = !crash.loseUnsynced && this.#sparesProcesses()): void {
    const { processes } = this
    if (isAttached(id)) {
      processes!.kill(id)
      return void this.mesh.clock.set(this.between(0, 3000), () => processes!.fill(machineOf(id)))
    }
    const takesOver = isHolderOnly && !this.departed.has(id)
    if (!takesOver) processes?.killAll(id)
    const peer = this.mesh.peers.get(id)
    if (!peer) return
    this.images.set(id, { image: peer.disk.image(), boot: peer.driver.boot })
    if (crash.loseUnsynced) this.invariants.remember(peer.disk)
    this.mesh.kill(id, crash)
    this.say(`${id} ends ${JSON.stringify(crash)}`)
    if (takesOver) return void this.mesh.clock.set(processes!.takeOver(id), () => this.boot(id))
    // Some peers return at once, some later, and some when everything is repaired.
    const draw = this.random()
    if (draw < 0.7) this.mesh.clock.set(draw < 0.3 ? draw * 300 : draw * 6000, () => this.boot(id))
  }

  /** A planned stop, if the peer runs. It returns like one that has crashed. */
  stop(id: PeerId, isHolderOnly = this.#sparesProcesses()): void {
    const peer = this.mesh.peers.get(id)
    if (!peer || this.leaving.has(id)) return
    this.leaving.add(id)
    if (!isHolderOnly) void this.processes?.stopAll(id)
    void peer.driver.leave().then(() => {
      this.leaving.delete(id)
      if (this.mesh.peers.get(id) !== peer) return
      this.say(`${id} has stopped`)
      this.crash(id, { loseUnsynced: false }, isHolderOnly)
    })
  }

  /** Replaces each process of the machine, and the holder last. */
  async reload(id: PeerId): Promise<void> {
    this.#reloads++
    await this.processes!.reload(id)
    this.#reloads--
    this.stop(id, true)
  }

  #sparesProcesses(): boolean {
    return this.processes !== undefined && this.processes.random() < 0.5
  }

  /** Repeats the command until the peer keeps nothing, as a person would. Then it stops for good. */
  remove(id: PeerId): void {
    const ask = async ({ driver }: SimPeer): Promise<void> => {
      const result = await driver.command({ kind: 'remove', peer: id }, 5000).catch(() => undefined)
      if (!result || this.mesh.isStarting(id)) return
      const entry = driver.registry!.peers.get(id)
      const isOut = entry
        ? entry.removed && !keepsAnything(driver.registry!, entry.store)
        : !this.mesh.peers.has(id)
      if (!isOut || !this.removing.delete(id)) return
      this.say(`${id} is removed`)
      this.departed.add(id)
      if (this.mesh.peers.has(id)) this.stop(id, false)
      else this.processes?.killAll(id)
    }
    const again = (): void => {
      if (!this.removing.has(id)) return
      const at = this.pick(this.live.filter(({ driver, frozen }) => driver.admitted && !frozen))
      if (at) void ask(at)
      this.mesh.clock.set(REMOVE_AGAIN_MS, again)
    }
    this.removing.add(id)
    again()
  }

  /** Switches the machine off, and does not start it before `meanwhile` has ended. */
  async without(id: PeerId, meanwhile: () => Promise<unknown>): Promise<void> {
    this.departed.add(id)
    await this.mesh.until('its process can be ended', () => !this.mesh.isStarting(id))
    this.crash(id, { loseUnsynced: true })
    await meanwhile()
    this.departed.delete(id)
    this.boot(id)
  }

  /** Replaces the disk by an empty one. */
  replace(id: PeerId): void {
    const disk = this.mesh.disks.get(id)
    if (disk) this.invariants.remember(disk)
    this.machines.loses(id)
    this.processes?.killAll(id)
    this.mesh.wipe(id)
    this.images.delete(id)
    this.outdated.delete(id)
    this.say(`${id} has an empty disk`)
    this.mesh.clock.set(this.between(0, 1000), () => this.boot(id))
  }

  /** Puts an older state of the disk back. The next process has to notice that. */
  goBack(id: PeerId, image: DiskImage): void {
    this.processes?.killAll(id)
    this.mesh.kill(id)
    const disk = this.mesh.disks.get(id)!
    this.invariants.remember(disk)
    this.machines.loses(id)
    disk.restore(image)
    if (disk.storeId) this.invariants.wentBack(disk.storeId)
    this.outdated.add(id)
    this.boot(id)
  }

  /** Ends the peer at one of the next operations of its disk or its network. */
  trap(at: Trap['at'], peer: PeerId, left: number, crash: () => DiskCrash): void {
    this.#traps.add({ at, peer, left, crash })
  }

  /** Calls `end` after this time, or when everything is repaired. */
  lasting(ms: number, end: () => void): void {
    const once = (): void => {
      if (this.#lasting.delete(once)) end()
    }
    this.#lasting.add(once)
    this.mesh.clock.set(ms, once)
  }

  /** Ends all faults, and starts every peer that belongs to the mesh. */
  heal(): void {
    for (const end of [...this.#lasting]) end()
    this.#traps.clear()
    this.mesh.network.heal()
    for (const id of this.ids) {
      this.mesh.thaw(id)
      this.boot(id)
    }
  }

  /** Repairs everything, and waits until all members run. */
  async restart(ms: number): Promise<void> {
    this.heal()
    await this.mesh.until('whoever was leaving has left', () => this.leaving.size + this.#reloads === 0, ms)
    this.heal() // A removal needs the others, and all of them may have stopped just now.
    await this.mesh.until(
      'whoever was being removed has left',
      () => this.leaving.size + this.removing.size === 0,
      ms,
    )
    this.heal()
    await this.mesh.until('every process runs', () => this.#isComplete(), ms)
  }

  /** The same, and until they are admitted and every lost boot is recovered. */
  async recover(ms: number): Promise<void> {
    await this.restart(ms)
    await this.mesh.until(
      'everybody is admitted, every lost boot recovered',
      () => this.#isComplete() && this.#areAdmitted() && this.#areRecovered(),
      ms,
    )
  }

  /**
   * Whether the mesh must survive the loss of this machine, at this very moment [serves-without-minority]. A damaged
   * copy elsewhere would be a second loss, and a removal may lower the number of copies.
   */
  mayLose(id: PeerId): boolean {
    const isSecondLoss = (log: LogKey): boolean => {
      const replicas = this.#replicasOf(log)
      return replicas !== undefined && !this.#outlives(log, replicas, id)
    }
    const damaged = [...this.mesh.disks.values()].flatMap((disk) =>
      [...disk.writtenLogs.keys()].filter((log) => disk.isDamaged(log)),
    )
    return (
      this.machines.canSpare([id, ...this.outdated]) &&
      this.removing.size === 0 &&
      !this.mesh.isStarting(id) &&
      !damaged.some(isSecondLoss)
    )
  }

  /** The logs on this disk that have a majority of sound copies without it, whether their peers run or not. */
  damageable(id: PeerId): readonly LogKey[] {
    return [...(this.mesh.disks.get(id)?.writtenLogs ?? [])].flatMap(([log, blocks]) => {
      const replicas = this.#replicasOf(log)
      return blocks.length > 0 && replicas && this.#outlives(log, replicas, id) ? [log] : []
    })
  }

  /** All violations so far. */
  wrong(): readonly string[] {
    const meshes = new Set([...this.mesh.disks.values()].flatMap((disk) => disk.durablePointer?.meshId ?? []))
    return [
      ...this.mesh.failures,
      ...(meshes.size > 1 ? ['[found-with-all-votes] there are several meshes'] : []),
      ...this.invariants.broken,
      ...this.machines.broken,
      ...this.oracle.wrong,
      ...this.work.history.wrong,
      ...(this.kv?.wrong ?? []),
      ...(this.nested?.wrong ?? []),
      ...(this.relaxed?.wrong ?? []),
      ...(this.keyed?.wrong ?? []),
      ...(this.reruns?.wrong ?? []),
      ...(this.workflows?.wrong ?? []),
      ...(this.checkpoints?.wrong ?? []),
      ...[...this.outdated].map((id) => `${id} runs on an old state of its disk and does not know it`),
    ]
  }

  /** Things that a mesh must have removed after it was healthy for a while. */
  leftovers(): readonly string[] {
    const registry = this.live[0]?.driver.registry
    // A shard for which no host has room waits, and needs its segments meanwhile.
    const fitsNowhere = (shard: ShardEntry): boolean =>
      shard.owner === null &&
      !registry!.peers
        .values()
        .some(
          ({ boot, canHost, resources }) =>
            canHost && hasRoom(occupantOf(shard), resources, registry!.shards.at(boot)),
        )
    const needed = registry?.shards
      .unusual()
      .filter(fitsNowhere)
      .flatMap(({ segments }) => segments.map(({ journal }) => journal))
    const ended = [...(registry?.journals.values() ?? [])].filter(
      ({ key, boot, coldSegment }) =>
        coldSegment === undefined && registry?.boots.get(boot)?.status === 'dead' && !needed?.includes(key),
    )
    const unsettled = [...(registry?.shards.values() ?? [])].filter(({ status }) => status.kind === 'moving')
    return [
      ...this.invariants.leaks(),
      ...this.#damaged(),
      ...this.#inOneZone(),
      ...[...(registry?.journals.values() ?? [])].flatMap(({ key, coldSegment }) =>
        coldSegment?.wanted.some(({ store }) => !coldSegment.whole.includes(store))
          ? `cold segment ${key} lacks a copy`
          : [],
      ),
      ...ended.map(({ key, boot }) => `journal ${key} of ${boot}, which is over`),
      ...unsettled.map(({ key, status }) => `${key} is ${status.kind}`),
      ...this.#misplaced().map(({ key, owner }) => `${key} is pinned to the head and on ${owner}`),
    ]
  }

  /** Ends every process, so that nothing of this run happens later. */
  end(): void {
    for (const { id } of this.running) this.mesh.kill(id)
    for (const runtime of this.work.runtimes.values()) runtime.close()
  }

  /** All members but one, in each way that leaves enough [serves-without-minority]. */
  #groupsThatServe(): readonly (readonly PeerId[])[] {
    const { members, leaving, removing } = this
    return members
      .filter((id) => this.machines.canSpare([id, ...leaving, ...removing]))
      .map((id) => members.filter((other) => other !== id))
  }

  #replicasOf(log: LogKey): readonly Replica[] | undefined {
    const chosen = [...this.mesh.disks.values()].flatMap((disk) => {
      const pointer = disk.durablePointer
      return pointer ? [pointer, disk.durableLog(pointer.key)?.accepted?.successor ?? pointer] : []
    })
    return this.#replicas.get(log) ?? chosen.find(({ key }) => key === log)?.replicas
  }

  /** Logs with their majority in one zone, although machines run in all three [no-zone-has-majority]. */
  #inOneZone(): readonly string[] {
    const zoneOf = (peer: PeerId) => offers(this.work.demand, Number(peer.slice(-2))).labels?.zone
    const { pointer, registry } = this.live[0]?.driver ?? {}
    if (!pointer || !registry || new Set(this.live.map(({ id }) => zoneOf(id))).size < 3) return []
    return [pointer, ...registry.journals.values()].flatMap((log) => {
      const keepers = (('coldSegment' in log && log.coldSegment?.wanted) || log.replicas).map(
        ({ peer }) => peer,
      )
      const most = Math.max(
        ...Map.groupBy(keepers, zoneOf)
          .values()
          .map(({ length }) => length),
      )
      // Five machines in zones of 3, 1 and 1 leave no choice to a log with five copies.
      const hasChoice = keepers.length === COPIES
      return hasChoice && most >= majority(COPIES)
        ? `[no-zone-has-majority] ${log.key.slice(0, 6)} is on ${keepers}`
        : []
    })
  }

  #misplaced(): readonly ShardEntry[] {
    const head = this.live.find(({ driver }) => driver.isHead)?.driver
    const shards = [...(head?.registry?.shards.values() ?? [])]
    return shards.filter(
      ({ options, status, owner }) =>
        options.placement?.owner === 'head' && status.kind === 'running' && owner !== head?.boot,
    )
  }

  #outlives(log: LogKey, replicas: readonly Replica[], lost: PeerId): boolean {
    const whole = replicas.filter((replica) => replica.peer !== lost && this.#isWhole(log, replica))
    return whole.length >= majority(replicas.length)
  }

  /** Damaged replicas that are still needed, whether their peers have noticed that or not. */
  #damaged(): readonly string[] {
    return this.live.flatMap(({ id, disk, driver: { pointer, registry } }) =>
      [...disk.writtenLogs.keys()].flatMap((log) => {
        const status = log === pointer?.key ? { kind: 'open' as const } : registry?.journals.get(log)?.status
        const isDamaged = status && disk.isDamaged(log, status.kind === 'open' ? undefined : status.length)
        return isDamaged ? [`${id} has a damaged copy of ${log.slice(0, 6)}`] : []
      }),
    )
  }

  #isWhole(log: LogKey, { peer, store }: Replica): boolean {
    const disk = this.mesh.disks.get(peer)
    if (!disk || disk.storeId !== store || disk.isDamaged(log)) return false
    return !this.departed.has(peer) && !this.outdated.has(peer)
  }

  #isComplete(): boolean {
    const isSettled = this.processes?.isSettled ?? true
    return isSettled && this.ids.every((id) => this.departed.has(id) || this.mesh.peers.has(id))
  }

  #areAdmitted(): boolean {
    return this.running.every(({ driver }) => driver.admitted)
  }

  /** Whether the registry of each peer has exactly the running peers, and every actor has an owner. */
  #areRecovered(): boolean {
    return this.running.every(({ driver: { registry } }) => {
      if (!registry) return false
      const boots = [...registry.boots.values()].filter(({ status }) => status !== 'dead')
      return (
        boots.length === this.mesh.peers.size &&
        boots.every(({ boot }) => this.mesh.peers.get(peerOfBoot(boot))?.driver.boot === boot)
      )
    })
  }

  #started(peer: SimPeer): void {
    this.invariants.watch(peer)
    // A `left` may have been on its way when the disk went back. That store keeps nothing, so it may return in any state.
    peer.driver.onRegistry(({ peers }) => {
      for (const id of this.outdated) if (peer.driver.isHead && !peers.has(id)) this.outdated.delete(id)
    })
    peer.driver.onRegistry(({ journals }) => {
      for (const { key, replicas } of journals.values()) this.#replicas.set(key, replicas)
    })
    peer.driver.onRegistry(({ copies, peers }) => {
      // Members that are not admitted yet, or were forgotten, do not count for a removal.
      if (copies < COPIES && peers.values().some(({ removed }) => removed)) this.machines.shrunk()
    })
    this.onStarted(peer)
    this.oracle.watch(peer)
    const runtime = this.work.start(this.mesh, peer, [
      ...(this.nested?.classes(peer) ?? []),
      ...(this.relaxed ? [Game] : []),
      ...(this.keyed?.classes(peer) ?? []),
      ...(this.reruns?.classes(peer) ?? []),
      ...(this.workflows?.classes(peer) ?? []),
      ...(this.checkpoints?.classes(peer) ?? []),
    ])
    this.kv?.start(this.mesh, peer, runtime)
    this.nested?.start(this.mesh, peer, runtime)
    this.relaxed?.start(this.mesh, peer, runtime)
    this.keyed?.start(this.mesh, peer, runtime)
    this.reruns?.start(this.mesh, peer, runtime)
    this.workflows?.start(this.mesh, peer, runtime)
    this.checkpoints?.start(this.mesh, peer, runtime)
    if (this.profile.rawJournals) this.oracle.write(this.mesh, peer)
    if (!isAttached(peer.id)) this.processes?.fill(peer.id)
    this.say(`${peer.id} runs as ${peer.driver.boot.slice(-6)}`)
  }

  #fatal(id: PeerId, error: Error): void {
    if (this.mesh.peers.get(id)?.disk.hasFailed) return this.crash(id, { loseUnsynced: false })
    if (!this.outdated.has(id)) this.mesh.failures.push(`${id} failed: ${error.message}`)
    this.say(`${id} stops itself: ${error.message}`)
    this.mesh.clock.set(0, () => (isAttached(id) ? this.processes!.kill(id) : this.replace(id)))
  }

  #spring(at: Trap['at'], peer: PeerId): void {
    for (const trap of this.#traps) {
      if (trap.at !== at || trap.peer !== peer || --trap.left > 0) continue
      this.#traps.delete(trap)
      this.crash(peer, trap.crash())
    }
  }

  #fate(): Fate | undefined {
    const { lost, again, late } = this.share
    if (lost + again + late === 0) return undefined
    const draw = this.random()
    if (draw < lost) return { lost: true }
    if (draw < lost + again)
      return { againMs: this.random() < 0.5 ? this.between(0, 50) : this.between(0, 8000) }
    if (draw < lost + again + late)
      return this.random() < 0.8 ? { lateMs: this.between(0, 300) } : { lateMs: this.between(0, 6000) }
    return undefined
  }
}
