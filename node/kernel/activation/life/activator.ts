// Makes the object of an actor: one attempt at a time, and the pause after one that has failed. life.ts says when.
//
// - [start-is-a-change] A first state, and one that was migrated, is acknowledged before anything is answered.
// - [new-until-activated] `onActivate` gets `restored: false` until its changes are recorded, or the actor exists. A log
//   does not prove that: it begins as soon as the hook calls another actor.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { kept } from '../../../../checkpoint/records/kept.ts'
import { decodingInitial } from '../../../../checkpoint/records/large-value.ts'
import { isEnding } from '../../../../checkpoint/records/records.ts'
import { inSlices } from '../../../../checkpoint/records/slices.ts'
import type { SupervisionState } from '../../../../checkpoint/records/task-queue.ts'
import { failIfBroken, must, type Stoppable } from '../../../../mesh/invariant.ts'
import { awaitsOlderClass } from '../../../../mesh/registry/migrations.ts'
import { actorActivated } from '../../../api/channels.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { Backoff, sleep } from '../../../ports/timing.ts'
import { notCreated } from '../../call/call-errors.ts'
import { NO_ARGUMENTS } from '../../call/target.ts'
import { fieldsOf } from '../../draft/new-fields.ts'
import {
  type Executor,
  type ExecutorInit,
  ExecutorLost,
  NotNeeded,
  versionOf,
  type WorkerClaimant,
} from '../../execute/executor.ts'
import { adviceForArguments, UnfitState } from '../../execute/migration.ts'
import { type Answer, type CallFrame, refusal } from '../../messages/frames.ts'
import { textOf } from '../../messages/remote-error.ts'
import { isA } from '../../messages/thrown.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import { creatingCallFor, hasArguments, UnfitWork } from '../../type/stored-work.ts'
import { type PendingCall, replaceFrame } from '../calls/call.ts'
import type { LiveActorInit } from '../calls/live-actor-init.ts'
import { workerClaimant, workerReservation } from '../calls/worker-claimant.ts'
import type { ActivationParts } from '../log/activation-log.ts'
import type { Converter } from '../log/converter.ts'
import { type EndPoisonCheck, quarantineReason, START } from '../poison/poison-checks.ts'
import { mayBeRetry } from '../poison/suspects.ts'
import { actorHere } from '../run/measured.ts'
import { checkInit, deletionOf, UnreadableArguments } from '../run/system-calls.ts'
import { convertFor, heldAnswer, runMigrateWork } from '../run/work-conversion.ts'
import { isSend } from '../shared/callers.ts'
import { afterFailure, clipped, forgiven, STEADY_MS } from '../shared/health.ts'
import { TakenBack } from '../shared/shard-reports.ts'
import { LiveActor } from './live-actor.ts'

/** Pauses after starts that throw. The longest is short enough that a repaired actor is soon back. */
const PAUSE_FIRST_MS = 50
export const START_MOST_MS = 15_000
/**
 * The longest pause after a worker has ended during a call. A quarantine stops that call, so longer pauses would only keep other
 * callers out: a few bad inputs in a row would cost minutes.
 */
const AFTER_CALL_MOST_MS = 500
/** Starts that fail for this long probably need a repair. Callers without a time limit are told so, and may give up. */
const KEEPS_FAILING_MS = 20_000
/** Beyond this many crashes in a row, a shard's actors pause before they start. Only briefly: usually the peers are to blame. */
const FREE_CRASHES = 3
const CRASH_PAUSE_MS = 500
/** How often to look whether a start that was quarantined may be retried. */
const QUARANTINE_POLL_MS = 1000

export interface ActivatorInit extends ActivationParts {
  readonly converter: Converter
  readonly delegate: LiveActorInit['delegate'] &
    Stoppable & {
      readonly live: LiveActor | undefined
      lost(cause: string): void
      readonly isDue: boolean
      giveWay(): boolean
    }
}

interface StartFailure {
  readonly what: 'its object' | 'its constructor' | 'onActivate'
  readonly cause: string
  /** The class cannot use the stored state. Another release may, so this failure does not count towards a halt. */
  readonly isUnfit?: boolean
  /** The object's worker was ended to stop cancelled work, which counts as no failure. */
  readonly wasCancelled?: boolean
  /** The object's worker has ended while a call was running. */
  readonly wasInCall?: boolean
  /** The call for which a new actor was being made. */
  readonly creator?: PendingCall | undefined
  /** The answer for `creator` if its arguments have to wait for another release. */
  readonly answer?: Answer
}

export class Activator {
  readonly #init: ActivatorInit
  /** The result of a successful start, until {@link take}. */
  #started: LiveActor | undefined
  /** The latest failure, until {@link pause} counts it. */
  #failure: StartFailure | undefined
  #streak: { count: number; readonly pause: Backoff } | undefined
  #servedAt = Number.POSITIVE_INFINITY
  /** The time of the first failure since the last successful start. */
  #failingSince: number | undefined
  /** The object of the actor's reader, until the first start uses it. */
  #inherited: Executor | undefined

  constructor(init: ActivatorInit, inherited: Executor | undefined) {
    this.#init = init
    this.#inherited = inherited
  }

  /** Ends the reader's object if something else than a start follows the load, such as a restart or a deletion. */
  dropInherited(): void {
    this.#inherited?.end()
    this.#inherited = undefined
  }

  /** The serving object was lost, and {@link pause} has not counted that yet. */
  get hasLost(): boolean {
    return this.#failure?.what === 'its object' && !this.#failure.wasCancelled
  }

  /** Counts a crash of the former owner against `maxRestarts`, if the actor was awake there. */
  loaded(): void {
    const { info, log } = this.#init
    const { entry, living } = log
    const health = living?.taskQueue.health
    if (log.wasLost && entry.crashes && health?.haltedBy === '' && health.countedCrashes < entry.restarts)
      this.#record({ ...afterFailure(health, entry.key, info, ''), countedCrashes: entry.restarts })
    this.#report(entry, log.now)
  }

  /** Makes one attempt at an object, which {@link take} then returns. Rejects only if `signal` is aborted. */
  async start(signal: AbortSignal): Promise<'failed' | 'unneeded' | undefined> {
    const { services, log, pending } = this.#init
    const since = services.clock.now()
    const { living } = log
    const creator = living ? undefined : pending.first
    const entry = living ? log.entry : log.nextEntry()
    const claimant = this.#claimant()
    let what: StartFailure['what'] = 'its constructor'
    let endPoisonCheck: EndPoisonCheck | undefined
    let live: LiveActor | undefined
    try {
      // Wait for the log, because the new object assumes that all earlier records are acknowledged [send-open-until-removed].
      await (living ? living.whenDurable(living.changed) : services.reports.reserve(entry, signal))
      if (!living) await log.written() // [tombstone-before-next-life]: compaction may be writing the tombstone again
      if (registryOf(services.mesh).shards.types.get(this.#init.info.name)?.downgradeTo !== undefined)
        await this.#awaitOwnClass(entry, signal)
      if (entry.crashes || services.poisonChecks.isSuspectStart(entry, false))
        endPoisonCheck = await this.#checkPoison(
          entry,
          () => signal.throwIfAborted(),
          workerReservation(services, claimant, signal),
        )
      if (creator) replaceFrame(creator, this.#converted(entry, creator.frame))
      const init = (living ? living.init : creator?.frame.init && kept(creator.frame.init)) ?? NO_ARGUMENTS
      // Hundreds of actors may have waited for the same block, and their code must not all run at once.
      live = await services.turns.take(() => this.#make(entry, init, claimant, signal))
      signal.addEventListener('abort', () => live?.end())
      signal.throwIfAborted()
      void services.reports.fit(entry)
      what = 'onActivate'
      if (this.#init.info.hooks.has('onActivate')) await this.#activate(live, signal)
      if (endPoisonCheck && services.poisonChecks.lostWith(entry, () => START) > 0) {
        // Clear the blame first, or a crash right after an answer would quarantine a good start [blame-only-running-work].
        endPoisonCheck()
        await services.poisonChecks.deregistered()
      }
      this.#ready(live, since, signal)
      return undefined
    } catch (error) {
      live?.end()
      signal.throwIfAborted()
      // A downgrade has overtaken this attempt, which has stored nothing. The next attempt waits in `#awaitOwnClass`.
      if (isA(error, TakenBack) && what === 'its constructor') return this.start(signal)
      if (isA(error, NotNeeded)) return 'unneeded'
      if (creator && what === 'its constructor' && isA(error, UnfitWork)) {
        this.#failure = { what, cause: error.message, creator, answer: heldAnswer(error) }
        return 'failed'
      }
      const failure = failureOf(what, error)
      const advice =
        living && failure.what === 'its constructor' && !failure.isUnfit ? adviceForArguments(living) : ''
      this.#failure = { ...failure, cause: failure.cause + advice, creator }
      services.warn(entry, 'an actor failed to start', error)
      return 'failed'
    } finally {
      endPoisonCheck?.()
    }
  }

  /** A stored send or reference has constructor arguments for the release that stored it. Converts those, or throws UnfitWork. */
  #converted(entry: ActorEntry, frame: CallFrame): CallFrame {
    const { info, services } = this.#init
    if (!hasArguments(frame.init)) return frame
    const isStoredWork = frame.version !== undefined // A call fails instead of waiting, so the status has nothing to report.
    const run = isStoredWork ? convertFor : runMigrateWork
    return run(services, entry, { method: START.method }, () =>
      creatingCallFor(info, frame, services.makeRef),
    )
  }

  /** Updates the actor's notice, unless that is about work that waits for another release: sleep has not changed such work. */
  #report(entry: ActorEntry, log: ActorLog | undefined): void {
    const { reports, taskQueue } = this.#init.services
    if (!taskQueue.sleepers.hasHeld(entry.key)) void reports.status(entry, log)
  }

  take(): LiveActor {
    const live = must(this.#started, 'the started object')
    this.#started = undefined
    return live
  }

  /** Counts the failure, reports it to waiting callers, and resolves when the next attempt may begin. */
  async pause(signal: AbortSignal): Promise<undefined> {
    const { info, services, log, pending } = this.#init
    const { entry, living } = log
    const { what, cause, isUnfit, wasCancelled, wasInCall, creator, answer } = must(
      this.#failure,
      'the failure',
    )
    this.#failure = undefined
    if (wasCancelled) return
    if (services.clock.now() - this.#servedAt >= STEADY_MS) this.#streak = undefined
    this.#servedAt = Number.POSITIVE_INFINITY
    this.#streak ??= { count: 0, pause: new Backoff(PAUSE_FIRST_MS, START_MOST_MS) }
    const isUsedUp = ++this.#streak.count > info.maxRestarts && info.maxRestarts >= 0
    const hasDeletedItself = isEnding(living)
    // A failed first start leaves no actor, even if `onActivate` has begun its log [first-success-creates].
    if (creator && living && !hasDeletedItself) living.commit(undefined, undefined, deletionOf(living))
    // Fail the creating call: its arguments would break each further attempt too. Only an actor with a stored state keeps trying.
    // A send waits for a class that its worker cannot load: a restart of the peer mends that, and nobody would send it again.
    const mayWait = isUnfit && creator !== undefined && isSend(creator.frame.id)
    if (creator && !mayWait && (what === 'its constructor' || isUsedUp || hasDeletedItself)) {
      this.#streak = undefined
      await log.confirmed()
      if (!signal.aborted) pending.answer(creator, answer ?? refusal(notCreated(entry.key, cause)))
      return
    }
    this.#failingSince ??= services.clock.now()
    const keepsFailing = services.clock.now() - this.#failingSince >= KEEPS_FAILING_MS
    pending.report(`${cause} (on ${services.mesh.self})`, keepsFailing)
    const shown = clipped(cause)
    if (living !== undefined && !isEnding(living) && !isUnfit)
      this.#record(afterFailure(living.taskQueue.health, entry.key, info, shown))
    const isListed = isUnfit && living !== undefined
    if (isListed) services.reports.unfit(entry, cause)
    const told = isListed ? undefined : services.reports.status(entry, living, shown)
    if (living?.taskQueue.health.haltedBy) return void (await told)
    await sleep(
      services.clock,
      Math.min(this.#streak.pause.next(), wasInCall ? AFTER_CALL_MOST_MS : START_MOST_MS),
    )
  }

  /** Records `health` only if the class has `maxRestarts`. Otherwise a start that always fails would fill the history. */
  #record(health: SupervisionState): void {
    const { info, log } = this.#init
    if (info.maxRestarts >= 0) log.existing.commit(undefined, undefined, [['health', health]])
  }

  /** If this start may have crashed earlier hosts, backs off and registers it for a poison check (poison-checks.ts). */
  async #checkPoison(
    entry: ActorEntry,
    check: () => void,
    reserveWorker?: () => Promise<() => void>,
  ): Promise<EndPoisonCheck | undefined> {
    const { info, services, log, pending } = this.#init
    const { poisonChecks, clock, warn } = services
    const pauseMs = CRASH_PAUSE_MS * Math.min(2, (entry.crashes ?? 0) - FREE_CRASHES)
    if (pauseMs > 0 && log.wasLost) {
      pending.report(`its host was lost again and again; it is started in ${pauseMs} ms`)
      await sleep(clock, pauseMs)
    }
    // A start may have caused the crash although the last record is a call. With `ownState`, each throw restarts the object.
    // Also after a passivation, since waking leaves no record: `onActivate` may have met a state that it had never seen.
    // But without that hook only a constructor has run, and only for work that is being retried now.
    const isForNewCalls =
      pending.first !== undefined &&
      !Iterator.from(pending.waiting).some(({ frame }) => mayBeRetry(entry, services, frame))
    const mayHaveRestarted =
      info.ownState || (!log.wasAwake && (info.hooks.has('onActivate') || !isForNewCalls))
    const wasServing = log.endedWithCall && !mayHaveRestarted
    for (let looks = 0; poisonChecks.isSuspectStart(entry, wasServing); looks++) {
      check()
      const end = await poisonChecks.beginStart(entry, reserveWorker)
      if (end !== undefined) return end
      const why = quarantineReason(entry, START)
      pending.report(why)
      if (looks === 0) warn(entry, 'an actor waits', new Error(why))
      await sleep(clock, QUARANTINE_POLL_MS)
    }
    return undefined
  }

  /** Waits while a downgrade forbids this class version [downgrade-is-final]. The shard moves once a host has the older class. */
  async #awaitOwnClass({ key }: ActorEntry, signal: AbortSignal): Promise<void> {
    const { info, services, pending } = this.#init
    for (; ; await sleep(services.clock, QUARANTINE_POLL_MS)) {
      signal.throwIfAborted()
      const registry = registryOf(services.mesh)
      const shard = registry.shards.of(key)
      if (shard === undefined || !awaitsOlderClass(registry, shard, info.version)) return
      pending.report(new TakenBack(info.name, info.version).message)
    }
  }

  /** Makes an object from the stored state, or from what its constructor sets. The object does not serve yet. */
  async #make(
    entry: ActorEntry,
    first: Uint8Array,
    claimant: WorkerClaimant | undefined,
    signal: AbortSignal,
  ): Promise<LiveActor> {
    const { info, services, log: stored, converter } = this.#init
    signal.throwIfAborted()
    checkInit(first, services.makeRef)
    const { living } = stored
    const needsSetUp = info.hooks.has('onActivate') && !living?.taskQueue.health.isSetUp // [new-until-activated]
    const restored = living !== undefined && !(living.absence === 'provisional' && needsSetUp)
    const restarts = entry.restarts + (living?.taskQueue.health.kills ?? 0)
    const handlers = this.#handlers(entry)
    let executor: Executor | undefined
    const opened = (): Executor => must(executor, 'the executor of a start')
    const open = async (init: Uint8Array): Promise<object> => {
      signal.throwIfAborted()
      executor?.end() // The object of a first run, whose worker the second may need [new-name-is-confirmed].
      const context = services.context({ ...entry, restarts }, restored)
      executor =
        this.#inherited ??
        (await services.openExecutor({ info, context, init, claimant, signal, ...handlers }))
      this.#inherited = undefined
      const initial = await inSlices(
        decodingInitial(executor.initial, services.makeRef),
        services.slicing.pause,
      )
      signal.throwIfAborted()
      if (services.shapes.digestOf(info) === undefined) services.shapes.learn(info, initial)
      return initial
    }
    const construct = (init: Uint8Array = NO_ARGUMENTS): Promise<object> => {
      const initial = open(init)
      services.shapes.expect(info, initial) // [shape-comes-from-start]
      return initial
    }
    const fresh = async (): Promise<ActorLog> => {
      const state = await construct(first)
      await services.reports.announce(entry, info.version, signal) // [owner-can-read-state]
      const contents = { state, version: info.version, fields: fieldsOf(state), init: first }
      return stored.fresh(entry, contents, opened().initial.length)
    }
    try {
      const log = await (living ? converter.starting(living, construct, signal) : fresh())
      const live = this.#liveActor(entry, opened(), log, restored)
      if (living) services.limits.collectIfHuge(log.bytes) // The blocks from which the state was decoded.
      await opened().begin(versionOf(log), living === undefined)
      signal.throwIfAborted()
      return live
    } catch (error) {
      executor?.end()
      throw error
    }
  }

  // Closures that last as long as the actor are made outside of `#make`, where they would keep its `signal` in memory.

  #claimant(): WorkerClaimant | undefined {
    const { info, pending, log, delegate } = this.#init
    const hasOwnWork = (): boolean => log.living !== undefined && delegate.isDue
    return info.isolation && workerClaimant(pending, hasOwnWork, () => delegate.giveWay())
  }

  #handlers(entry: ActorEntry): Pick<ExecutorInit, 'lost' | 'strayed'> {
    return {
      lost: (lost, cause, wasCancelled) => this.#lost(lost, { what: 'its object', cause, wasCancelled }),
      strayed: (error) => {
        // The runtime's own timers and promises count as the method's, if the method's calls have started them.
        failIfBroken(error, this.#init.delegate)
        this.#init.services.strayed(entry, error)
      },
    }
  }

  #liveActor(entry: ActorEntry, executor: Executor, log: ActorLog, restored: boolean): LiveActor {
    const { info, services, modules, log: stored, pending, delegate } = this.#init
    const init: LiveActorInit = {
      entry,
      info,
      executor,
      log,
      journal: stored.side,
      pending,
      services,
      restored,
      delegate,
      renew: () => this.#renew(live),
      lost: (cause) => this.#lost(executor, { what: 'its object', cause }),
    }
    const live = new LiveActor(init, modules)
    return live
  }

  /** Runs onActivate. A new actor's first record is written before the hook's first outgoing call. */
  #activate(live: LiveActor, signal: AbortSignal): Promise<void> {
    const leaves = (): void => {
      signal.throwIfAborted()
      this.#init.log.begin(live.log)
    }
    return live.runHook(
      { name: 'onActivate', argument: live.restored },
      { signal, goesOn: () => !signal.aborted, leaves },
    )
  }

  #ready(live: LiveActor, since: number, signal: AbortSignal): void {
    const { services, log, pending, delegate } = this.#init
    signal.throwIfAborted()
    live.executor.check()
    const isDiscarded = live.log.absence === 'discarding' && !live.restored
    log.begin(live.log)
    // Count this as a failure. Otherwise the waiting call would make and delete one actor after the other.
    if (isDiscarded) throw new Error('it has called deleteSelf() before the actor existed')
    const { entry } = log
    const { restored } = live
    this.#servedAt = services.clock.now()
    this.#failingSince = undefined
    const durationMs = this.#servedAt - since
    pending.report('')
    this.#report(entry, live.log)
    if (live.log.taskQueue.health.failures > 0)
      services.clock.setTimer(STEADY_MS, () => {
        if (delegate.live === live) this.#record(forgiven(live.log.taskQueue.health))
      })
    if (actorActivated.hasSubscribers)
      actorActivated.publish({ ...actorHere(entry, services.mesh.self), restored, durationMs })
    const { key: actor, incarnation, epoch } = entry
    services.events.started?.({ actor, incarnation, epoch, restored })
    const recovered = log.takeRecovered()
    if (recovered !== undefined) services.reportRecovered(entry, recovered)
    signal.throwIfAborted() // An event listener may have aborted the start.
    this.#started = live
  }

  /** Replaces a live actor's object, whose fields may differ from the log [failure-discards-object]. */
  async #renew(live: LiveActor): Promise<void> {
    const { log, delegate } = this.#init
    let what: StartFailure['what'] = 'its constructor'
    let endPoisonCheck: EndPoisonCheck | undefined
    try {
      endPoisonCheck = await this.#checkPoison(log.entry, () => live.executor.check())
      await live.executor.renew(versionOf(live.log))
      for (const companion of live.companions) companion.renewed?.()
      what = 'onActivate'
      await live.runHook({ name: 'onActivate', argument: true }, { goesOn: () => delegate.live === live })
    } catch (error) {
      this.#lost(live.executor, failureOf(what, error))
      throw error
    } finally {
      endPoisonCheck?.()
    }
  }

  #lost(executor: Executor, failure: StartFailure): void {
    const { info, services, log, pending, delegate } = this.#init
    if (delegate.live?.executor !== executor) return // During a start, `start` catches the loss.
    this.#failure = { ...failure, wasInCall: info.isolation !== undefined && pending.running().length > 0 }
    services.warn(log.entry, 'an actor is restarted', new ExecutorLost(failure.cause))
    delegate.lost(failure.cause)
  }
}

function failureOf(what: StartFailure['what'], error: unknown): StartFailure {
  if (isA(error, ExecutorLost)) return { what: 'its object', cause: error.message }
  if (isA(error, UnfitState)) return { what, cause: error.message, isUnfit: true }
  return { what, cause: isA(error, UnreadableArguments) ? error.message : `${what} failed: ${textOf(error)}` }
}
