// What an owner tells the registry about the actors in its shards. An actor needs only the reservation of a dedicated shard
// and the version of its state to run. All else is for operators, or saves memory, so nothing waits long for it.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { isTombstone } from '../../../../checkpoint/records/records.ts'
import {
  type ActorKey,
  actorCaller,
  type BootId,
  isBoot,
  isHashed,
  peerOfBoot,
  typeOfActor,
} from '../../../../mesh/ids.ts'
import { digestOfSender } from '../../../../mesh/registry/ended-senders.ts'
import { awaitsOlderClass } from '../../../../mesh/registry/migrations.ts'
import { MAX_NOTICES } from '../../../../mesh/registry/shard-table.ts'
import type {
  AuditedCall,
  Command,
  Deletion,
  Notice,
  ShardEntry,
  ShardEpoch,
  ShardTally,
} from '../../../../mesh/registry/types.ts'
import { commandLine } from '../../../api/command-line.ts'
import { MeshError } from '../../../api/errors.ts'
import { type MeshHandle, registryOf } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Debounce, NO_LIMIT_MS, within } from '../../../ports/timing.ts'
import { Batches } from '../../../scheduling/command-batches.ts'
import { wasStopped } from '../../call/call-errors.ts'
import { unlessAborted } from '../../call/cancellation.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { numbersFrom } from '../../task-queue/open-numbers.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import { adviceForUnfit, clipped } from './health.ts'

/** A shard with fewer actors reports its count at once, because a lag would be noticed. Larger shards report every `COUNT_MS`. */
const FEW_ACTORS = 8
const COUNT_MS = 1000
/** An admin call is answered after this time, even if `status()` does not show its effect yet. */
const PATIENCE_MS = 1000

type ActorInEpoch = Pick<ActorEntry, 'key' | 'epoch'>

/** The shard's states were downgraded, so the shard takes no state of a newer version [downgrade-is-final]. */
export class TakenBack extends MeshError<'MESH_UNAVAILABLE'> {
  constructor(type: string, version: number) {
    super(
      'MESH_UNAVAILABLE',
      `the states of ${type} were taken back to an older version. Start a host with that release, or undo it with "${commandLine('mesh actors migrate', [type], { '--to': version })}"`,
      { executed: 'no' },
    )
  }
}

export class ShardReports {
  /** Resolves when the registry has the latest notice, or after a short time. */
  noticed = Promise.resolve()
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  readonly #boot: BootId
  /** By shard: the actors created and deleted in this epoch, and the tallies that the registry has yet to get. */
  readonly #tallies = new Map<ActorKey, ShardTally>()
  readonly #unreported = new Map<ActorKey, ShardTally>()
  readonly #counting: Debounce
  /** By hashed shard: the highest incarnation that has ended here. Remembered, because compaction may drop its tombstone. */
  readonly #ended = new Map<ActorKey, number>()
  /** By dedicated shard: the last `occupy` command, until the registry has applied it. */
  readonly #occupying = new Map<ActorKey, Promise<unknown>>()
  /** By actor: the newest notice that the registry has not applied yet. */
  readonly #noticing = new Map<ActorKey, Notice>()
  /** By actor: why this boot has found its state unfit, to log each reason once. The notice may be an earlier owner's. */
  readonly #reasons = new Map<ActorKey, string>()
  readonly #notices: Batches<null, Notice & { readonly epoch: number }>
  readonly #senders: Batches<null, string>
  readonly #audits: Batches<null, AuditedCall>
  readonly #versions: Batches<number, ShardEpoch>
  #isCounting = false
  #stopped = false

  constructor({ mesh, clock, boot }: Readonly<{ mesh: MeshHandle; clock: Clock; boot: BootId }>) {
    this.#mesh = mesh
    this.#clock = clock
    this.#boot = boot
    this.#counting = new Debounce(clock, COUNT_MS, () => void this.#tellCounts())
    this.#notices = new Batches(clock, (_, notices) => this.#tell({ kind: 'notice', boot, notices }), 0)
    this.#audits = new Batches(clock, (_, calls) => this.#tell({ kind: 'audit', calls }), 0)
    this.#versions = new Batches(clock, (version, shards) =>
      this.#tell({ kind: 'migrating', boot, version, shards }),
    )
    this.#senders = new Batches(clock, (_, senders) => this.#tell({ kind: 'ended', senders }))
  }

  stop(): void {
    this.#stopped = true
    for (const part of [this.#counting, this.#notices, this.#audits, this.#senders, this.#versions])
      part.stop()
  }

  /** Higher than every incarnation that the name has had, also one whose records are gone. */
  nextIncarnation({ key, epoch, incarnation }: ActorEntry): number {
    const { shards, lostOrdinals } = registryOf(this.#mesh)
    const ended = this.#ended.get(shards.keyOf(key)) ?? 0
    return Math.max(numbersFrom(lostOrdinals.length, epoch - 1), incarnation, ended) + 1
  }

  /** Returns the tally for the log's next record, and reports the tally once that record is acknowledged. */
  count(actor: ActorInEpoch, change: 'created' | 'deleted', log: ActorLog): ShardTally | undefined {
    const shard = this.#shardOf(actor)
    if (shard === undefined || !isHashed(shard.key)) return undefined
    const before = this.#tallies.get(shard.key)
    const [epoch, created, deleted] = before?.[0] === shard.epoch ? before : [shard.epoch, 0, 0]
    const tally: ShardTally =
      change === 'created' ? [epoch, created + 1, deleted] : [epoch, created, deleted + 1]
    this.#tallies.set(shard.key, tally)
    const report = (): void => {
      const [its, ...untold] = this.#unreported.get(shard.key) ?? tally
      if (its < epoch || untold[0] + untold[1] <= tally[1] + tally[2]) this.#unreported.set(shard.key, tally)
      this.#countSoon([shard.key])
    }
    log.onceDurable(log.sequence + 1, report, () => {})
    return tally
  }

  #countSoon(keys: readonly ActorKey[]): void {
    if (this.#isCounting || this.#stopped || keys.length === 0) return
    const { shards } = registryOf(this.#mesh)
    if (keys.some((key) => (shards.get(key)?.census?.count ?? 0) < FEW_ACTORS)) void this.#tellCounts()
    else this.#counting.ask()
  }

  async #tellCounts(): Promise<void> {
    if (this.#isCounting || this.#unreported.size === 0) return
    const shards = Array.from(this.#unreported, ([shard, tally]) => ({ shard, tally }))
    this.#unreported.clear()
    this.#isCounting = true
    await this.#tell({ kind: 'counted', shards })
    this.#isCounting = false
    this.#countSoon([...this.#unreported.keys()])
  }

  /** Shows on every peer that the actor is halted or stopped, or why its start fails. Leaves an `unfit` notice to {@link fit}. */
  status(
    actor: ActorInEpoch,
    log: ActorLog | undefined,
    failure = '',
    haltedBy = log?.taskQueue.health.haltedBy,
  ): Promise<void> | undefined {
    const status = haltedBy ? 'halted' : log?.absence === 'stopped' ? 'stopped' : 'failing'
    const text = haltedBy || (status === 'stopped' ? wasStopped(actor.key).message : failure)
    const exists = log !== undefined && !isTombstone(log)
    // Keep an `unfit` notice. Clearing it would look like a repair, and begin another migration pass over all states.
    if (exists && this.isUnfit(actor)) return undefined
    // Keep the `held` notice of an absent actor: the send that would create it is retried, and would only bring the notice back.
    if (text === '' && (!exists || log.absence) && this.#isHeld(actor)) return undefined
    return this.#notice(actor, status, text)
  }

  /** Shows on every peer that the state cannot be converted. False if that is no news, or the shard has many such notices. */
  unfit(actor: ActorEntry, why: string): boolean {
    const others = this.#shardOf(actor)?.notices?.filter((each) => each.actor !== actor.key) ?? []
    if (others.filter(({ status }) => status === 'unfit').length >= MAX_NOTICES) return false
    void this.#notice(actor, 'unfit', `${clipped(why)}. ${adviceForUnfit(actor.key)}`)
    const isNew = this.#reasons.get(actor.key) !== why
    this.#reasons.set(actor.key, why)
    return isNew
  }

  /** Lets every peer show why stored work of the actor waits. False if it has such a notice, or its shard has many notices. */
  held(actor: ActorInEpoch, why: string): boolean {
    if (this.#noticeOf(actor)?.text || (this.#shardOf(actor)?.notices?.length ?? 0) >= MAX_NOTICES)
      return false
    void this.#notice(actor, 'held', clipped(why))
    return true
  }

  /** Clears the `held` notice of an actor that was deleted, together with its waiting work. */
  released(actor: ActorInEpoch): void {
    if (this.#isHeld(actor)) void this.#notice(actor, 'held', '')
  }

  #isHeld(actor: ActorInEpoch): boolean {
    return this.#noticeOf(actor)?.status === 'held'
  }

  isUnfit(actor: ActorInEpoch): boolean {
    const notice = this.#noticeOf(actor)
    return notice?.status === 'unfit' && notice.text !== ''
  }

  fit(actor: ActorInEpoch): Promise<void> | undefined {
    return this.isUnfit(actor) ? this.#notice(actor, 'unfit', '') : undefined
  }

  #noticeOf(actor: ActorInEpoch): Notice | undefined {
    return (
      this.#noticing.get(actor.key) ?? this.#shardOf(actor)?.notices?.find((each) => each.actor === actor.key)
    )
  }

  #notice({ key, epoch }: ActorInEpoch, status: Notice['status'], text: string): Promise<void> | undefined {
    const shown = this.#noticeOf({ key, epoch })
    // A `running` notice comes from the actor itself, and is not cleared here.
    if (this.#stopped || text === (shown?.status === 'running' ? '' : (shown?.text ?? ''))) return undefined
    if (text === '') this.#reasons.delete(key)
    const notice = { actor: key, epoch, status, text } as const
    this.#noticing.set(key, notice)
    const applied = () => this.#noticing.get(key) === notice && this.#noticing.delete(key)
    this.noticed = this.#waitBriefly(this.#notices.add(null, notice).then(applied))
    return this.noticed
  }

  /** Resolves when the registry knows that the next owner must read `version` [owner-can-read-state]. Rejects with TakenBack. */
  async announce({ key, epoch }: ActorInEpoch, version: number, signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted()
      const registry = registryOf(this.#mesh)
      const shard = registry.shards.of(key)
      if (version <= (shard?.version ?? 0)) return
      if (shard && awaitsOlderClass(registry, shard, version)) throw new TakenBack(typeOfActor(key), version)
      await this.#versions.add(version, { shard: registry.shards.keyOf(key), epoch })
    }
  }

  /** Lets every peer log who made the admin call. */
  audit(action: AuditedCall['action'], { actor, id: { caller } }: CallFrame): Promise<void> {
    const by = peerOfBoot(isBoot(caller) ? caller : this.#boot)
    return this.#waitBriefly(this.#audits.add(null, { action, actor, by }))
  }

  /** An operator has restarted, restored or deleted the actor, so its quarantined work gets another chance. */
  async administered(actor: ActorInEpoch, log: ActorLog | undefined): Promise<void> {
    const { key, epoch } = actor
    const works = (this.#shardOf(actor)?.poisonChecks ?? [])
      .filter((poisonCheck) => poisonCheck.actor === key)
      .map(({ method, args }) => ({ actor: key, epoch, method, args }))
    const told = this.status(actor, log)
    if (works.length > 0) await this.#waitBriefly(this.#tell({ kind: 'tried', boot: this.#boot, works }))
    await told
  }

  /** Reports a deletion whose tombstone is acknowledged. `hasCalled`: other actors may still keep results for this actor. */
  async ended(actor: ActorEntry, tombstone: ActorLog, hasCalled: boolean): Promise<void> {
    const { key, incarnation } = actor
    const shard = registryOf(this.#mesh).shards.keyOf(key)
    if (hasCalled) void this.#senders.add(null, digestOfSender(actorCaller(key, incarnation)))
    const told = this.status(actor, tombstone)
    if (isHashed(shard)) this.#ended.set(shard, Math.max(incarnation, this.#ended.get(shard) ?? 0))
    else await this.#waitBriefly(this.occupy(actor, 'tombstone'))
    await told
  }

  /**
   * Resolves when an actor may be created in the name's shard ([vacant-shard-holds-nothing]). If this peer has no room,
   * the shard moves, which aborts the signal.
   */
  async reserve(actor: ActorInEpoch, signal: AbortSignal): Promise<void> {
    const isReserved = (): boolean => {
      const shard = this.#shardOf(actor)
      return shard !== undefined && shard.vacancy === undefined && !this.#occupying.has(actor.key)
    }
    if (!isReserved()) await this.occupy(actor, 'actor')
    if (!isReserved()) await unlessAborted(signal, new Promise(() => {}), () => signal.reason)
  }

  /** Tells the registry what a dedicated shard holds. The commands for one shard are applied in the order of these calls. */
  async occupy(
    { key: shard, epoch }: ActorInEpoch,
    by: (Command & { kind: 'occupy' })['by'],
    forgotten?: () => Promise<readonly Deletion[]>,
  ): Promise<void> {
    const told = Promise.resolve(this.#occupying.get(shard)).then(() =>
      forgotten === undefined
        ? this.#tell({ kind: 'occupy', shard, epoch, by })
        : forgotten().then(
            (forgotten) => this.#tell({ kind: 'occupy', shard, epoch, by, forgotten }),
            () => {}, // The shard stays until its next check.
          ),
    )
    this.#occupying.set(shard, told)
    await told
    if (this.#occupying.get(shard) === told) this.#occupying.delete(shard)
  }

  #shardOf({ key, epoch }: ActorInEpoch): ShardEntry | undefined {
    return this.#mesh.registry?.shards.servedBy(this.#boot, key, epoch)
  }

  /** Resolves when the command is applied, or this boot is over. */
  async #tell(command: Command): Promise<void> {
    if (!this.#stopped) await this.#mesh.command(command, NO_LIMIT_MS).catch(() => {})
  }

  async #waitBriefly(told: Promise<unknown>): Promise<void> {
    await within(this.#clock, told, PATIENCE_MS, undefined)
  }
}
