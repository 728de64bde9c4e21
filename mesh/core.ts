// The protocol of one peer as a state machine: `step(input, now) → effects`. It owns the roles and passes each input to
// those that need it. The core knows no clock, socket, disk or promise: input.ts and effect.ts are the only ways in and
// out.

import { Addresses } from './addresses.ts'
import { Admission } from './admission.ts'
import { AttachedLinks } from './attached-links.ts'
import type { Capabilities } from './capabilities.ts'
import { ColdSegments } from './cold-segments.ts'
import { Divergence } from './divergence.ts'
import type { Door } from './door.ts'
import type { Effect } from './effect.ts'
import { type Codec, Env, type Random } from './env.ts'
import { Founding, type FoundingStage } from './founding.ts'
import { Leadership } from './head/leadership.ts'
import { Plan } from './head/plan.ts'
import type { WaitingRecovery } from './head/recovery.ts'
import {
  type BootId,
  isAttached,
  type LogKey,
  machineOf,
  type PeerId,
  peerOfBoot,
  type StoreId,
} from './ids.ts'
import type { MeshInput } from './input.ts'
import { Journals } from './journals.ts'
import { Leaving } from './leaving.ts'
import type {
  Ancestor,
  DamagedCopy,
  LogHardState,
  Pointer,
  ReplicaBacklog,
  StoreHardState,
} from './log-types.ts'
import { DamagedCopies } from './logs/damage.ts'
import { KeptLogs, soundLength } from './logs/kept-logs.ts'
import { Repairs } from './logs/repairs.ts'
import { LogReplica } from './logs/replica.ts'
import { processesOf } from './membership/attached.ts'
import { Clocks } from './membership/clocks.ts'
import { initialFact } from './membership/facts.ts'
import { Membership } from './membership/membership.ts'
import { MirroredMembership } from './membership/mirror.ts'
import type { Reach } from './membership/reach.ts'
import type { Member, MembershipInput, PeerDescription } from './membership/types.ts'
import type { MeshMessage } from './messages.ts'
import type { MeshParts } from './parts.ts'
import { PointerStore } from './pointer.ts'
import { isExpelled, roleIn } from './registry/access.ts'
import { Follower } from './registry/follower.ts'
import { Issuer } from './registry/issuer.ts'
import { type Role, withinRole } from './registry/roles.ts'
import type { RegistryState } from './registry/types.ts'
import type { CallRelays } from './relays.ts'
import { Revisions } from './revisions.ts'
import { believed, believedFacts } from './senders.ts'
import type { MeshSettings } from './settings.ts'
import { TickSchedule } from './ticks.ts'
import { retireUnneededLogs } from './unneeded-logs.ts'
import { VersionMark } from './version-mark.ts'

export interface CoreInit {
  readonly self: PeerId
  readonly boot: BootId
  readonly startedAt: number
  readonly description: PeerDescription
  /** Only for the registry: gossip is repeated all the time, so it is kept short. */
  readonly capabilities: Capabilities
  /** The hard state in the store, and the contiguous length of each log. */
  readonly hardState: StoreHardState
  readonly lengths: ReadonlyMap<LogKey, number>
  /** Found a mesh if the store knows none. Never set together with a join address. */
  readonly found: boolean
  /** Found a mesh together with others, if so many are there and none of them knows one. */
  readonly expect?: number | undefined
  /** As the founder, it has to prepare, and founds the mesh only at the input `found`. */
  readonly prepares?: boolean | undefined
  /** The operator says that the store was copied and that its original will never run again. */
  readonly moved?: boolean | undefined
  /** The attached processes that have outlived the last holder of this data directory. */
  readonly survivors?: readonly PeerId[] | undefined
  readonly settings: MeshSettings
  readonly codec: Codec
  readonly random: Random
  readonly stamp: () => number
  readonly door: Door
  /** For tests: see registry/validate.ts. */
  readonly validatesRegistry?: boolean | undefined
  /** For tests: this peer stands for a release that knows only the mesh versions up to this one. */
  readonly newestVersion?: number | undefined
}

export class MeshCore {
  readonly #env: Env
  readonly #parts: MeshParts
  readonly #found: boolean
  readonly #founding: Founding | undefined
  readonly #replica: LogReplica
  readonly #damage: DamagedCopies
  readonly #coldSegments: ColdSegments
  readonly #leadership: Leadership
  readonly #journals: Journals
  readonly #leaving: Leaving
  readonly #addresses: Addresses
  readonly #admission: Admission
  readonly #revisions: Revisions
  readonly #mark: VersionMark
  readonly #divergence: Divergence
  readonly #clocks: Clocks
  readonly #ticks: TickSchedule
  readonly #attachedLinks: AttachedLinks
  /** The node's description, before this peer's role restricts it. */
  #offer: PeerDescription
  #role: Role = 'admin'

  constructor(init: CoreInit) {
    const { self, boot, startedAt, description, hardState, settings, random } = init
    this.#found = init.found && !init.prepares
    this.#offer = description
    const fact = initialFact(self, boot, startedAt, description)
    const membership = isAttached(self)
      ? new MirroredMembership(fact)
      : new Membership({
          self: fact,
          settings: settings.membership,
          busyTimeoutMs: settings.busyTimeoutMs,
          random: random.number,
          survivors: init.survivors,
        })
    const env = new Env({ ...init, store: hardState.storeId, copied: hardState.copied, opinions: membership })
    const follower = new Follower(env, init.validatesRegistry, (journal, end) => logs.noteEnd(journal, end))
    const pointers = new PointerStore(env, hardState, (pointer, before) =>
      this.#leadership.moved(pointer, before),
    )
    if (hardState.pointer) follower.moveTo(hardState.pointer)
    const logs = new KeptLogs(env, hardState, init.lengths)
    const issuer = new Issuer(env, pointers, follower)
    const plan = new Plan(env, membership, follower)
    const parts = { env, membership, follower, pointers, logs, issuer, plan }
    this.#env = env
    this.#parts = parts
    const repairs = new Repairs(env, logs)
    this.#coldSegments = new ColdSegments(parts, repairs)
    this.#damage = new DamagedCopies(parts, repairs, {
      replace: (log) => (log === follower.log ? this.#leadership.renew() : this.#journals.roll(log)),
      isFetchedAnyway: (log) => this.#coldSegments.tends(log),
      changed: () => this.#describe(),
    })
    this.#replica = new LogReplica(env, pointers, logs, repairs, {
      promised: (log, ballot) => {
        if (follower.state?.journals.has(log)) env.emit({ type: 'sealed', journal: log })
        this.#leadership.rivalled(log, ballot)
      },
      reachesWriter: (log) => {
        const writer = follower.writerOf(log)
        if (writer === undefined) return false
        if (writer === env.boot || membership.asks(writer)) return true
        // A slow link counts as good if the mesh would have no head without it.
        const { boot, link } = membership.verdict(peerOfBoot(writer))
        return log === follower.log && boot === writer && link === 'good'
      },
    })
    this.#leadership = new Leadership(parts, {
      isLeaving: () => this.#leaving.active,
      isContested: () => this.#divergence.hasDoubts,
      isListening: () => this.#divergence.isListening,
      applied: () => this.#registryMoved(),
      fence: () => this.#fence(),
    })
    const found = init.prepares ? undefined : () => this.#leadership.found()
    if (init.expect !== undefined) this.#founding = new Founding(parts, init.expect, hardState.vote, found)
    this.#journals = new Journals(parts, () => this.#fence())
    this.#leaving = new Leaving({ ...parts, leadership: this.#leadership, journals: this.#journals })
    this.#addresses = new Addresses(parts, hardState.peers)
    this.#clocks = new Clocks(membership, () => this.#describe())
    this.#ticks = new TickSchedule(settings, {
      isAlone: () =>
        env.connected.size === 0 &&
        !membership.self.attached &&
        this.isHead &&
        this.hearsHead &&
        membership.live().length === 1,
      nextDeadline: () =>
        Math.min(membership.nextTickAt(), this.#leadership.heartbeatDueAt, this.#journals.roundDueAt),
    })
    this.#attachedLinks = new AttachedLinks(parts, (...link) => this.#attachedLinkChanged(...link))
    this.#divergence = new Divergence(parts, () => this.#leadership.hearsHead)
    this.#mark = new VersionMark(parts, hardState)
    this.#admission = new Admission(
      {
        ...parts,
        mark: this.#mark,
        capabilities: init.capabilities,
        fenced: () => this.#fence(),
        trusted: () => this.#describe(),
        renewed: () => {
          this.#describe()
          this.#fence()
        },
      },
      hardState,
    )
    this.#revisions = new Revisions(parts, hardState, (former) => this.#admission.wasFurther(former))
  }

  /** The committed registry, as far as this peer has applied it. */
  get registry(): RegistryState | undefined {
    return this.#parts.follower.state
  }
  /** The highest stamp of the commands that are applied here. */
  get stamp(): number {
    return this.#parts.follower.stamp
  }
  /** The committed blocks of the pointer's log, as far as they are applied here. */
  get registryBlocks(): readonly Uint8Array[] {
    return this.#parts.follower.blocks
  }
  get pointer(): Pointer | undefined {
    return this.#parts.pointers.current
  }
  get ancestors(): readonly Ancestor[] {
    return this.#parts.pointers.ancestors.slice(0, this.pointer?.lineage.depth ?? 0)
  }
  /** See version-mark.ts. */
  get markedVersion(): number {
    return this.#mark.version
  }
  get isHead(): boolean {
    return this.#leadership.isHead
  }
  /** The current head, as far as this peer knows. */
  get headPeer(): PeerId | undefined {
    return this.#parts.follower.head
  }
  get admitted(): boolean {
    return this.#parts.follower.state?.boots.get(this.#env.boot)?.status === 'live'
  }
  /** The head had its majority a moment ago. */
  get hearsHead(): boolean {
    return this.#parts.follower.hearsHead
  }
  /** As this peer sees it, no other choice of replicas would let the registry survive the loss of more peers. */
  get registrySafe(): boolean {
    const state = this.#parts.follower.state
    const replicas = this.#parts.pointers.current?.replicas
    return state !== undefined && !!replicas && this.#parts.plan.isRegistrySafe(state, replicas)
  }
  members(): readonly Member[] {
    return this.#parts.membership.members()
  }
  reach(): Reach {
    return this.#parts.membership.reach()
  }
  /** Connected peers that are refused, because they belong to another mesh, or to another history of this one. */
  get diverged(): ReadonlyMap<PeerId, string> {
    return this.#divergence.peers
  }
  /** That peer follows another history, or may do so. */
  ignores(peer: PeerId): boolean {
    return this.#divergence.ignores(peer)
  }
  /** Why the expected peers have founded no mesh yet. */
  get whyNotFounded(): string | undefined {
    return this.#founding?.waitingFor
  }
  get foundingStage(): FoundingStage | undefined {
    return this.#parts.pointers.current ? undefined : this.#founding?.stage
  }

  /** The logs in this store. */
  get heldLogs(): readonly LogKey[] {
    return this.#parts.logs.held().map(({ hardState }) => hardState.key)
  }
  get logsOnDisk(): readonly LogHardState[] {
    return this.#parts.logs.onDisk()
  }
  mostAcknowledged(log: LogKey, store: StoreId): number {
    return this.#replica.mostAcknowledged(log, store)
  }
  /** The copies on which a take-over or a recovery could rely, with their lengths. */
  get soundCopies(): readonly (readonly [LogKey, number])[] {
    const { logs } = this.#parts
    return logs.held().flatMap((log) => {
      const { key } = log.hardState
      const isInUse = key === this.pointer?.key || this.registry?.journals.has(key)
      return isInUse ? [[key, soundLength(log)] as const] : []
    })
  }

  get damagedCopies(): readonly DamagedCopy[] {
    return this.#damage.copies
  }
  /** How far the replicas of this boot's journals are. */
  backlogs(): readonly ReplicaBacklog[] {
    return this.#journals.backlogs
  }
  /** Why shards of lost boots are not back yet. Only the head knows. */
  recoveries(): ReadonlyMap<BootId, WaitingRecovery> {
    return this.#leadership.recoveries()
  }
  /** Why the loss of a boot's data cannot be accepted; see head/loss.ts. */
  lossRefusal(boot: BootId): string | null | undefined {
    return this.registry && this.#leadership.lossRefusal(this.registry, boot)
  }
  /** Where shards could live. */
  get owners(): Pick<Plan, 'whyNoOwner' | 'ownerWith'> {
    return this.#parts.plan
  }
  /** The peers that relay call frames. */
  get relays(): CallRelays {
    return this.#env.relays
  }

  /** See transfer-lags.ts. */
  lagMs(peer: PeerId, now: number): number {
    return this.#env.transferLags.lagMs(peer, now)
  }

  get clocks(): Pick<Clocks, 'corrected' | 'settled'> {
    return this.#clocks
  }

  /** If so, tick before any other input. Otherwise the input finds an old heartbeat, and the sleep counts as a stall. */
  owesTick(now: number): boolean {
    return this.#ticks.owesTick(now)
  }

  step(input: MeshInput, now: number, wall: number): Effect[] {
    const env = this.#env
    env.now = now
    this.#clocks.read(now, wall)
    env.wall = this.#clocks.corrected(now) ?? wall
    this.#handle(input)
    this.#drainLocal()
    this.#leadership.work()
    this.#drainLocal()
    this.#mark.follow()
    this.#attachedLinks.follow()
    this.#parts.follower.passOn()
    const effects = env.takeEffects()
    const inMs = this.#ticks.after(input, effects, now)
    if (inMs !== undefined) effects.unshift({ type: 'setTimer', inMs })
    return effects
  }

  #drainLocal(): void {
    const env = this.#env
    for (let message = env.takeLocal(); message; message = env.takeLocal())
      this.#message(env.self, env.boot, message)
  }

  #handle(input: MeshInput): void {
    const env = this.#env
    switch (input.type) {
      case 'start':
        return this.#start()
      case 'tick':
        return this.#tick()
      case 'connected':
        return this.#connected(input.peer, input.boot, input.relay)
      case 'disconnected':
        this.#disconnected(input.peer, input.boot)
        return this.#member(input)
      case 'message':
        return this.#message(input.from, input.boot, input.message)
      case 'attachable':
        return this.#member(input)
      case 'transfer':
        env.transferLags.reported(input.peer, input.lagMs)
        return this.#member(input)
      case 'gossip':
        if (this.#divergence.has(input.from)) return
        return this.#member({ ...input, facts: believedFacts(this.#parts, input.from, input.facts) })
      case 'stored':
        return env.completed(input.op, input.result)
      case 'storeVoid':
        return env.voided(input.op)
      case 'damaged':
        return this.#damage.found(input.log, input.blockNumber)
      case 'command':
        return this.#parts.issuer.request(input.token, input.command)
      case 'catchUp':
        return this.#parts.issuer.catchUp(input.token)
      case 'forget':
        return this.#parts.issuer.forget(input.token)
      case 'openJournal':
        return this.#journals.want(input.class, input.token)
      case 'appendJournal':
        return this.#journals.append(input.journal, input.block, input.token, input.largeBytes)
      case 'rollJournal':
        return this.#journals.roll(input.journal)
      case 'confirmJournal':
        return this.#journals.confirm(input.journal, input.token)
      case 'probed':
        if (peerOfBoot(input.boot) === env.self) return this.#admission.probed(input.boot, input.result)
        return input.result === 'accepted' ? this.#member({ type: 'accepted', boot: input.boot }) : undefined
      case 'named':
        return this.#founding?.named(input.peers)
      case 'prepared':
        return this.#founding?.prepared()
      case 'found': {
        const { current, isMoving } = this.#parts.pointers
        return current || isMoving ? undefined : this.#leadership.found(input.succeeds)
      }
      case 'describe':
        this.#offer = { ...this.#offer, ...input.description }
        this.#describe()
        // At once, because a recovery may be about to choose owners.
        return this.#leaving.active ? undefined : this.#admission.tick()
      case 'load':
        return this.#member(input)
      case 'leave':
        return this.#leaving.begin(input.spentMs)
      case 'announceStop':
        return this.#leaving.announceStop()
      case 'keepJournals':
        return this.#leadership.keepJournals(input)
      case 'rescue':
        return this.#leadership.rescue(input)
    }
  }

  #message(from: PeerId, boot: BootId, said: MeshMessage): void {
    const env = this.#env
    const isOwn = from === env.self && !(this.registry && isExpelled(this.registry, from))
    const isHolder = from !== env.self && from === machineOf(env.self)
    const message = isOwn || isHolder ? said : believed(this.#parts, from, said)
    if (message === undefined) return
    if (this.#divergence.refuses(from, boot, message)) {
      if (this.#divergence.has(from) && env.connected.delete(from))
        this.#member({ type: 'disconnected', peer: from, boot, refused: false })
      return
    }
    switch (message.kind) {
      case 'pong':
        if (!isAttached(from) && env.relays.proven(from)) this.#rerouted(from)
        return this.#member({ type: 'message', from, message })
      case 'mirror':
        if (isHolder) for (const peer of message.proven) if (env.relays.proven(peer)) this.#rerouted(peer)
        return this.#member({ type: 'message', from, message })
      case 'view':
      case 'ping':
      case 'pingReq':
      case 'pingAck':
        return this.#member({ type: 'message', from, message })
      case 'append':
      case 'seal':
      case 'accept':
      case 'fill':
      case 'confirm':
      case 'peek':
      case 'fetch':
        return this.#replica.handle(from, message)
      case 'fetched':
        if (message.id === 0) return this.#replica.handle(from, message)
        return this.#leadership.handle(from, boot, message)
      case 'ack':
      case 'confirmed':
      case 'logSealed':
      case 'unknown':
        if (this.#journals.handle(message)) return
        return this.#leadership.handle(from, boot, message)
      case 'records':
        // A joining peer would request blocks that it cannot use yet, then wait for the resend [large-resends-back-off].
        if (from === env.self || this.#parts.pointers.isFirstUnderWay) return
        if (this.#parts.follower.records(from, message).length > 0 || message.blocks.length > 0)
          this.#registryMoved()
        return
      case 'vote':
        // The voter may have missed the pointer.
        this.#parts.pointers.sendTo(from)
        return this.#founding?.heard(from, message)
      case 'revision':
        return this.#revisions.heard(from, message)
      case 'fetchAncestors':
      case 'ancestors':
        return this.#divergence.handle(from, message)
      case 'follow':
        return this.#parts.follower.serve(from, message)
      case 'peeked':
        return this.#parts.issuer.peeked(from, message)
      case 'done':
        return this.#parts.issuer.answered(message)
      case 'roll':
        return this.#journals.roll(message.journal)
      case 'suggest': {
        const { shard, epoch, to } = message
        // It may be meant for an earlier boot. Only the owner can judge it [moves-are-suggestions].
        if (this.registry?.shards.get(shard)?.owner !== env.boot) return
        return env.emit({ type: 'suggested', move: { kind: 'move', shard, epoch, to } })
      }
      case 'relay': {
        const { to, message: passed } = message
        if (env.trySend(to, { kind: 'relayed', from, boot, message: passed })) return
        return env.send(from, { kind: 'notRelayed', to })
      }
      case 'relayed':
        if (!env.relays.accepts(message.from, message.boot, from)) return
        return this.#message(message.from, message.boot, message.message)
      case 'notRelayed':
        if (env.relays.failed(message.to, from)) this.#rerouted(machineOf(message.to))
        return
      default:
        return this.#leadership.handle(from, boot, message)
    }
  }

  #followRole(): void {
    const role = this.registry && roleIn(this.registry, this.#env.self)
    if (role === undefined || role === this.#role) return
    this.#role = role
    this.#describe()
  }

  /** Expelled peers have left, whatever they say themselves [expulsion-is-final]. */
  #dismissExpelled(): void {
    const { env, membership } = this.#parts
    for (const { peer } of this.registry?.access.expelled ?? []) {
      env.connected.delete(peer)
      const member = membership.get(peer)
      if (member === undefined || member.liveness === 'left' || peer === env.self) continue
      const { since: _since, connected: _connected, ...fact } = member
      this.#member({ type: 'gossip', from: peer, facts: [{ ...fact, liveness: 'left', by: peer }] })
    }
  }

  #start(): void {
    if (this.#env.copied === 'torn') this.#describe()
    this.#admission.tryBoot()
    this.#divergence.start()
    this.#parts.logs.tidy()
    this.#parts.follower.progressed()
    if (!this.#parts.pointers.current && this.#found) this.#leadership.found()
  }

  #connected(peer: PeerId, boot: BootId, relay: PeerId | undefined): void {
    if (isAttached(peer)) return this.#processAttached(peer, boot)
    if (this.#env.door.roleOf(peer) === undefined) return
    this.#env.connected.set(peer, boot)
    this.#env.relays.connected(peer)
    this.#divergence.connected(peer)
    this.#clocks.connected(peer)
    // This comes first, so that peers of different meshes find out before they exchange anything else.
    this.#parts.pointers.sendTo(peer)
    this.#revisions.connected(peer)
    this.#member({ type: 'connected', peer, boot, relay })
    this.#env.large.reconnected(peer)
    this.#parts.follower.reconnected(peer)
    this.#journals.reconnected(peer)
    this.#leadership.reconnected(peer)
  }

  #disconnected(peer: PeerId, boot: BootId): void {
    const env = this.#env
    env.attached.delete(peer)
    if (env.connected.get(peer) !== boot) return
    env.connected.delete(peer)
    env.relays.disconnected(peer)
    env.transferLags.disconnected(peer)
    this.#clocks.disconnected(peer)
  }

  #processAttached(peer: PeerId, boot: BootId): void {
    this.#env.attached.add(peer)
    this.#member({ type: 'connected', peer, boot })
    this.#env.large.reconnected(peer)
    this.#parts.pointers.sendTo(peer)
  }

  #attachedLinkChanged(peer: PeerId, boot: BootId, isOpen: boolean): void {
    this.#ticks.alert(this.#env.now)
    this.#leadership.touch()
    if (!isOpen && !isAttached(peer)) this.#disconnected(peer, boot)
    if (isOpen && !isAttached(peer)) this.#connected(peer, boot, undefined)
    this.#env.emit({ type: 'attachedLink', peer, isOpen })
  }

  /** The route to a machine has changed, and so has that to each of its processes. */
  #rerouted(machine: PeerId): void {
    const member = this.#parts.membership.get(machine)
    for (const { peer } of [{ peer: machine }, ...(member ? processesOf(member) : [])])
      this.#env.emit({ type: 'forwarding', peer })
  }

  #member(input: MembershipInput): void {
    const env = this.#env
    if (input.type === 'connected' || input.type === 'disconnected') this.#ticks.alert(env.now)
    for (const effect of this.#parts.membership.step(input, env.now, this.#ticks.aloneUntil)) {
      if (effect.type === 'send') env.send(effect.to, this.#clocks.sending(effect.to, effect.message))
      else if (effect.type === 'publish' || effect.type === 'relink') env.emit(effect)
      else if (effect.type === 'tcpProbe') env.emit({ ...effect, type: 'probe' })
      else {
        this.#ticks.alert(env.now)
        this.#leadership.touch()
        const boot = this.#parts.membership.get(effect.peer)?.boot
        if (boot && effect.before !== effect.after)
          env.event({ kind: 'peer', peer: effect.peer, boot, before: effect.before, after: effect.after })
      }
    }
    if (input.type === 'message') this.#clocks.heard(input.from, input.message)
  }

  #describe(): void {
    const damaged = this.#damage.copies.length > 0
    const torn = this.#env.copied === 'torn'
    const clockAheadMs = this.#clocks.aheadMs
    const description = {
      ...withinRole(this.#offer, this.#role),
      store: this.#env.store,
      ...(damaged && { damaged }),
      ...(torn && { torn }),
      ...(clockAheadMs !== undefined && { clockAheadMs }),
    }
    this.#member({ type: 'describe', description })
  }

  #registryMoved(): void {
    this.#ticks.alert(this.#env.now)
    this.#leadership.touch()
    const own = this.#parts.follower.state?.boots.get(this.#env.boot)
    const isOver = own !== undefined && own.status !== 'live'
    // An ended boot's commands are all refused [command-applies-once]. The next boot issues them again.
    if (!isOver) this.#parts.issuer.settle()
    // Before any log is retired: early requests are answered with "sealed", which says more than "unknown".
    if (own?.status === 'live') this.#replica.admitted()
    const pointer = this.#parts.pointers.current
    if (pointer) retireUnneededLogs(this.#parts.logs, this.#parts.follower, pointer, this.#env.store)
    if (isOver) this.#fence()
  }

  /** This boot has ended. Its peer goes on as a new one. */
  #fence(): void {
    this.#leaving.bootEnded()
    if (this.#leaving.isGone) return // [no-boot-after-leave]: a new boot would join the mesh again while the process ends
    const env = this.#env
    const old = env.boot
    this.#admission.renew()
    this.#journals.reset()
    this.#coldSegments.reset()
    this.#parts.issuer.reset()
    this.#leadership.reset()
    this.#member({ type: 'reboot', boot: env.boot, startedAt: env.wall })
    env.emit({ type: 'fenced', old, boot: env.boot })
    env.event({ kind: 'fenced', old, boot: env.boot })
  }

  /** Gossips lagging replicas, which only a log's writer sees. Peers that are down are known already. */
  #tellWhoIsBehind(): void {
    const { membership } = this.#parts
    const copies = [...this.#journals.behind, ...this.#leadership.behind].filter(
      ({ peer }) => membership.verdict(peer).peer !== 'down',
    )
    const told = membership.self.behind ?? []
    if (copies.length + told.length > 0 && JSON.stringify(copies) !== JSON.stringify(told))
      this.#member({ type: 'behind', copies })
  }

  #tick(): void {
    const env = this.#env
    // If this peer's own event loop was blocked, it heard nothing because it did not listen. That says nothing about the others.
    // A sleep counts too, because the block may have begun at its start. Only a head sleeps this long [sleep-is-bounded].
    const stalled = this.#ticks.sinceTickMs(env.now) > env.settings.headTimeoutMs / 2
    if (stalled) this.#parts.follower.progressed()
    for (const boot of env.relays.avoided()) if (this.#parts.membership.asks(boot)) this.#ticks.alert(env.now)
    if (this.#leaving.active) this.#ticks.alert(env.now)
    this.#dismissExpelled()
    this.#followRole()
    if (isAttached(env.self))
      this.#clocks.adopt(this.#parts.membership.get(machineOf(env.self))?.description.clockAheadMs)
    else this.#clocks.tick(this.admitted)
    this.#divergence.reconsider((from, boot, message) => this.#message(from, boot, message))
    this.#member({ type: 'tick' })
    this.#founding?.tick()
    this.#parts.follower.tick()
    this.#parts.issuer.tick()
    this.#journals.tick()
    this.#damage.tick()
    this.#coldSegments.tick()
    this.#leadership.tick(stalled)
    // A peer that is leaving and was recovered meanwhile has to be admitted again before it can say that it leaves
    // [commit-before-departure].
    const hasToSaySo = !this.#leaving.isGone && this.#parts.follower.state?.peers.has(env.self)
    if (!this.#leaving.active || hasToSaySo) this.#admission.tick()
    this.#mark.tick()
    this.#revisions.tick()
    this.#leaving.tick()
    if (!isAttached(env.self)) this.#addresses.tick()
    this.#tellWhoIsBehind()
    for (const peer of env.relays.due()) this.#rerouted(peer)
  }
}
