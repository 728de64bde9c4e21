// Stores the state of one actor in the shape of its class.
//
// Say that a release adds `token: randomUUID()`. The pass, an index, the feed and a call may all meet the old state at the
// same moment. If each converted it for itself, the actor would have four tokens. So they all come here, the first one writes
// a record, and the others find nothing left to do.
//
// - [converted-once] Nobody sees a converted state before it is in the log. A conversion that another change has overtaken
//   is discarded.
// - [unfit-state-stays] A state that cannot be converted stays as it is, and gets a notice. Only its own actor waits.
// - [conversion-claims-values] A conversion claims its unique values like any change. If another actor has one, the state is unfit.
// - [skipped-state-returns] A feed passes over such a state, and only a change would bring it again. But after a rollback, it
//   may fit without one. So it is marked, and removing that mark is a change.
// - [sleeps-downgraded] While a type is being downgraded, its actors still run in the newer version. Each is converted
//   back whenever it leaves memory, so a state that the pass has seen asleep stays in the older one.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { encode, NO_PATCH } from '../../../../checkpoint/records/codec.ts'
import { isEnding } from '../../../../checkpoint/records/records.ts'
import type { TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { writingFor } from '../../../../checkpoint/records/writing-mesh.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { versionAt } from '../../../../mesh/capabilities.ts'
import { downgradeTarget } from '../../../../mesh/registry/migrations.ts'
import { MOST_LOST } from '../../../../mesh/registry/poison-checks.ts'
import { hasCode } from '../../../api/errors.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { runAppCode, startOf } from '../../call/app-code.ts'
import { additions, type FieldValues, needsSecondRun } from '../../draft/new-fields.ts'
import {
  completed,
  inCurrentVersion,
  inOlderVersion,
  SKIPPED,
  type StateAndInit,
  SuspectedState,
  secondRun,
  UnfitState,
} from '../../execute/migration.ts'
import { quarantinedState } from '../../execute/shapes.ts'
import {
  convertedValues,
  markedTrails,
  markedValues,
  type VersionChange,
} from '../../execute/stored-values.ts'
import { isA } from '../../messages/thrown.ts'
import type { TypeInfo } from '../../type/type-info.ts'
import { quarantineReason, START } from '../poison/poison-checks.ts'
import { claimsFor, takeClaims } from '../run/guarded-changes.ts'
import type { EndClaim, KeyClaim } from '../shared/guards.ts'
import type { HostServices } from '../shared/services.ts'
import { TakenBack } from '../shared/shard-reports.ts'
import type { ActivationLog, ActivationParts } from './activation-log.ts'

/** An object means that the state cannot be converted. `isSuspected`: see {@link SuspectedState}. */
export type Conversion = 'unchanged' | 'converted' | { readonly why: string; readonly isSuspected: boolean }

/** Makes the object of a start with these encoded arguments, and resolves with its initial state. It replaces any earlier one. */
type ConstructObject = (init: Uint8Array | undefined) => Promise<object>

type ObjectStage = 'none' | 'starting' | 'live'

export class Converter {
  readonly #info: TypeInfo
  readonly #services: HostServices
  readonly #log: ActivationLog
  readonly #resolved: () => Promise<void>
  /** Set while a start converts the state. A conversion without an object waits for this promise. */
  #start: Promise<unknown> | undefined
  /** The last record that has converted the state. */
  #stored: readonly [ActorLog, sequence: number] | undefined
  #sleeping: AbortController | undefined
  #claims = 0

  /** `resolved` resolves when the log has no prepared transaction. */
  constructor({ info, services, log }: ActivationParts, resolved: () => Promise<void>) {
    this.#resolved = resolved
    this.#info = info
    this.#services = services
    this.#log = log
  }

  /** Converts the state for a start, which calls `construct` [start-is-a-change]. May reject with UnfitState. */
  starting(log: ActorLog, construct: ConstructObject, signal: AbortSignal): Promise<ActorLog> {
    const start = this.#convertForStart(log, construct, signal)
    const ended = start.catch(() => {})
    this.#start = ended
    return start.finally(() => {
      if (this.#start === ended) this.#start = undefined
    })
  }

  /** Resolves when the record of the last conversion is acknowledged. */
  async started(): Promise<void> {
    const [log, sequence = 0] = this.#stored ?? []
    await log?.whenDurable(sequence)
  }

  async #convertForStart(log: ActorLog, construct: ConstructObject, signal: AbortSignal): Promise<ActorLog> {
    const info = this.#info
    const { mesh, reports, makeRef, clock } = this.#services
    const { entry } = this.#log
    const { peers, shards } = registryOf(mesh)
    // Ask for a newer owner only if a peer has that class. Otherwise one state would orphan its shard, or undo a downgrade.
    if (
      log.version > info.version &&
      shards.types.get(info.name)?.downgradeTo === undefined &&
      peers.values().some((peer) => !peer.leaving && versionAt(peer, info.name) >= log.version)
    )
      await reports.announce(entry, log.version, signal)
    // Code of the app runs only for another version, and only such code needs a context of its own.
    const run = <Result>(work: () => Result): Result =>
      log.version === info.version ? work() : this.#asStart(work)
    const migrated = run(() => inCurrentVersion(info, log, makeRef))
    const initial = await construct(migrated.init)
    const again = needsSecondRun(migrated, initial)
      ? await secondRun(clock, () => construct(migrated.init))
      : undefined
    const next = run(() => completed(info, log, migrated, initial, again))
    // The registry learns the version first. Otherwise the shard could get an owner that cannot read its newest record
    // [owner-can-read-state].
    await reports.announce(entry, info.version, signal)
    if (next === log) {
      // A downgrade has left its marked values to this class.
      const values = this.#convertedValues(log)
      if (values.length > 0) log.commit(undefined, undefined, values)
      return log
    }
    const claiming = this.#claim(log, next, () => !signal.aborted)
    const endClaim = claiming && (await claiming)
    try {
      signal.throwIfAborted()
      this.#store(log, next, this.#convertedValues(log))
    } finally {
      endClaim?.(log)
    }
    return log
  }

  /** A conversion waits for an index, which therefore must not wait for that conversion. */
  get isClaiming(): boolean {
    return this.#claims > 0
  }

  /** Undefined if there is nothing to claim. Rejects with UnfitState [conversion-claims-values]. */
  #claim(log: ActorLog, next: StateAndInit, isWanted: () => boolean): Promise<EndClaim> | undefined {
    if (log.absence !== undefined || (next.state === log.state && next.version === log.version))
      return undefined
    const actor = { entry: this.#log.entry, info: this.#info, services: this.#services }
    const claimsSince = (before: object | 'unreadable'): readonly KeyClaim[] =>
      claimsFor(actor, startOf(actor.entry.key), { before, after: next.state, isOfHook: true })
    let claims: readonly KeyClaim[]
    try {
      claims = claimsSince(next.version === log.version ? log.state : 'unreadable')
    } catch (error) {
      if (!hasCode(error, 'BAD_INPUT')) throw error
      claims = claimsSince('unreadable') // One index function fails, which that index shows. The others still claim.
    }
    const claiming = takeClaims(claims, { isWanted, isPatient: true, isConversion: true })
    if (claiming === undefined) return undefined
    this.#claims++
    return claiming
      .catch((error: unknown) => {
        if (!hasCode(error, 'TAKEN')) throw error
        throw new UnfitState(
          `its converted state would have a value that another ${this.#info.name} has in the unique index ${error.index}. Change or delete that other actor, or repair this state with "mesh export" and "mesh import --replace". If the migration swaps values, give the index a new name`,
        )
      })
      .finally(() => this.#claims--)
  }

  /** Converts the state without starting the actor: no hook runs, and nothing becomes due. Rejects after {@link abort}. */
  async sleeping(object: () => ObjectStage, isSkippedIfUnfit = false): Promise<Conversion> {
    this.#sleeping = new AbortController()
    try {
      const conversion = await this.#convertSleeping(object, this.#sleeping.signal)
      this.#sleeping.signal.throwIfAborted()
      if (isSkippedIfUnfit && typeof conversion === 'object' && object() !== 'live') this.#markSkipped()
      return conversion
    } finally {
      this.#sleeping = undefined
    }
  }

  /** The actor leaves, so a running {@link sleeping} must write nothing more. */
  abort(error: Error): void {
    this.#sleeping?.abort(error)
  }

  async #convertSleeping(object: () => ObjectStage, signal: AbortSignal): Promise<Conversion> {
    const [info, { shapes, reports, poisonChecks }] = [this.#info, this.#services]
    for (;;) {
      while (this.#start !== undefined) await this.#start
      signal.throwIfAborted()
      const { living: log, entry } = this.#log
      if (log === undefined || isEnding(log) || object() === 'live') return 'unchanged'
      if (log.taskQueue.prepared) {
        await this.#resolved() // [prepared-state-stays]
        continue
      }
      const [to, { changed }] = [this.#downgradeTo, log]
      if (to !== undefined && object() === 'starting')
        return log.version > to && this.#isQuarantined ? this.#quarantined() : 'unchanged'
      // An actor with constructor arguments may have fields that others lack, so the shape of the class cannot vouch for it.
      if (to === undefined ? log.init === undefined && shapes.fits(info, log) : log.version <= to)
        return this.#fit('unchanged')
      // If anything changes while this conversion waits, discard its result, and start again [converted-once].
      const isOvertaken = (): boolean =>
        signal.aborted ||
        log !== this.#log.living ||
        log.changed !== changed ||
        this.#start !== undefined ||
        object() === 'live' ||
        this.#downgradeTo !== to
      const isSuspect = poisonChecks.isSuspectStart(entry, false)
      const endPoisonCheck = isSuspect ? await poisonChecks.begin(entry, START) : undefined
      if (isSuspect && endPoisonCheck === undefined) return this.#quarantined()
      if (to !== undefined) {
        const conversion = isOvertaken() || object() === 'starting' ? undefined : this.#takeBack(log, to)
        endPoisonCheck?.()
        if (conversion === undefined) continue
        return conversion
      }
      const next = await shapes
        .previewFor(info, startOf(entry.key), log)
        .catch((error: unknown) => this.#unfit(error))
        .finally(() => endPoisonCheck?.())
      if ('why' in next) return next
      if (next === log) return this.#fit('unchanged')
      try {
        await reports.announce(entry, info.version, signal) // [owner-can-read-state]
      } catch (error) {
        if (isA(error, TakenBack)) continue
        throw error
      }
      if (isOvertaken()) continue
      let endClaim: EndClaim | undefined
      try {
        const claiming = this.#claim(log, next, () => !isOvertaken())
        endClaim = claiming && (await claiming)
        if (isOvertaken() || log.taskQueue.prepared) continue
        const { wakeAt } = log
        this.#store(log, next, next.version === log.version ? [] : this.#convertedValues(log))
        log.wakeAt = wakeAt // Keep the wake time, or falling asleep would need a second record.
      } catch (error) {
        if (hasCode(error, 'MESH_UNAVAILABLE') && isOvertaken()) continue
        return this.#unfit(error)
      } finally {
        endClaim?.(log)
      }
      return this.#fit('converted')
    }
  }

  /** During a downgrade, converts the state of an actor that leaves memory back to the older version [sleeps-downgraded]. */
  downgrade(): void {
    const [to, log] = [this.#downgradeTo, this.#log.living]
    if (to === undefined || log === undefined || isEnding(log) || log.taskQueue.prepared) return
    if (log.version <= to) this.#fit('unchanged')
    else if (this.#isQuarantined) this.#quarantined()
    else this.#takeBack(log, to)
  }

  #takeBack(log: ActorLog, to: number): Conversion {
    let older: StateAndInit
    let values: readonly TaskQueueChange[]
    try {
      older = this.#asStart(() => inOlderVersion(this.#info, log, to, this.#services.makeRef))
      values = markedValues(log.taskQueue.sections.appValues(), this.#versionChange(log, to))
    } catch (error) {
      return this.#unfit(error)
    }
    this.#store(log, older, values)
    return this.#fit('converted')
  }

  /** Marks an unfit state that a feed has passed over, so that removing the mark is a change [skipped-state-returns]. */
  #markSkipped(): void {
    const log = this.#log.living
    if (log === undefined || isEnding(log) || log.taskQueue.prepared || log.fields.includes(SKIPPED)) return
    const { state, version, fields, init } = log
    this.#store(log, { state, version, fields: [...fields, SKIPPED], init })
  }

  /** Counts unreadable records as an unfit state, so that the migration of the type does not wait for this actor. */
  unreadable(error: unknown): Conversion {
    return this.#unfit(new UnfitState(`its records cannot be read: ${reasonOf(error)}`))
  }

  get #downgradeTo(): number | undefined {
    return downgradeTarget(registryOf(this.#services.mesh), this.#info.name, this.#info.version)
  }

  /** The changes that bring the values in the actor's sections to the version of the class. Throws UnfitState. */
  #convertedValues(log: ActorLog): readonly TaskQueueChange[] {
    const values = log.taskQueue.sections.appValues()
    if (values.length === 0) return []
    const { makeRef, taskQueue } = this.#services
    return this.#asStart(() =>
      convertedValues(this.#info, values, log.version, makeRef, taskQueue.workVersion()),
    )
  }

  #versionChange({ version }: ActorLog, to: number): VersionChange {
    return { info: this.#info, from: version, to, meshVersion: this.#services.taskQueue.workVersion() }
  }

  #asStart<Result>(work: () => Result): Result {
    const { entry } = this.#log
    const strayed = (error: unknown) => this.#services.strayed(entry, error)
    return writingFor(this.#services.mesh, () => runAppCode({ strayed, origin: startOf(entry.key) }, work))
  }

  #fit(conversion: Conversion): Conversion {
    const [{ reports }, { entry, living }] = [this.#services, this.#log]
    void reports.fit(entry)
    if (living?.isHalted) void reports.status(entry, living)
    return conversion
  }

  get #lostWithStart(): number {
    return this.#services.poisonChecks.lostWith(this.#log.entry, () => START)
  }

  get #isQuarantined(): boolean {
    return this.#lostWithStart >= MOST_LOST
  }

  #quarantined(): Conversion {
    return this.#unfit(quarantinedState(this.#lostWithStart, quarantineReason(this.#log.entry, START)))
  }

  /** Reports an UnfitState in a notice, and leaves the state as it is [unfit-state-stays]. Rethrows other errors. */
  #unfit(error: unknown): Exclude<Conversion, string> {
    if (!isA(error, UnfitState)) throw error
    const { reports, warn } = this.#services
    if (reports.unfit(this.#log.entry, error.message))
      warn(this.#log.entry, 'a state cannot be converted', error)
    return { why: error.message, isSuspected: isA(error, SuspectedState) }
  }

  /**
   * Records the converted state, and the changes of its `values`. Within one version, only the new fields are written, however large
   * the state is. Another version takes a snapshot, which shares its record with the changes [unmarked-value-follows-state].
   */
  #store(log: ActorLog, next: StateAndInit, values: readonly TaskQueueChange[] = []): void {
    const changes = [...values, ...markedTrails(log.taskQueue, this.#versionChange(log, next.version))]
    const observed = this.#services.ranges?.observe(this.#log.entry.key, log, true)
    if (next.version !== log.version) log.migrate(next)
    else if (next.state === log.state) log.migrate(next, NO_PATCH)
    else log.migrate(next, encode(additions(log.state as FieldValues, next.state as FieldValues)))
    if (changes.length > 0) log.commit(undefined, undefined, changes)
    this.#stored = [log, log.sequence]
    observed?.()
  }
}
