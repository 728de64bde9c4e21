// Makes the object of an actor: one attempt at a time, and the pause after one that has failed. life.ts says when.
//
// - [start-is-a-change] A first state, and one that was migrated, is acknowledged before anything is answered.
// - [new-until-activated] `onActivate` gets `restored: false` until its changes are recorded, or the actor exists. A log
//   does not prove that: it begins as soon as the hook calls another actor.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import { kept } from '../../../checkpoint/records/kept.ts'
import { isEnding } from '../../../checkpoint/records/records.ts'
import type { Health } from '../../../checkpoint/records/task-queue.ts'
import { awaitsOlderClass } from '../../../mesh/registry/migrations.ts'
import { actorActivated } from '../../api/channels.ts'
import { Backoff, sleep } from '../../ports/timing.ts'
import { notCreated } from '../call/call-errors.ts'
import { NO_ARGUMENTS } from '../call/target.ts'
import { fieldsOf } from '../draft/new-fields.ts'
import { type Executor, type ExecutorInit, ExecutorLost, versionOf } from '../execute/executor.ts'
import { adviceForArguments, UnfitState } from '../execute/migration.ts'
import { type Answer, type CallFrame, refusal } from '../messages/frames.ts'
import { textOf } from '../messages/remote-error.ts'
import { isA } from '../messages/thrown.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { creatingCallFor, needsConversion, UnfitWork } from '../type/stored-work.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { ActivationLog } from './activation-log.ts'
import type { ActorModule } from './actor-module.ts'
import type { Converter } from './converter.ts'
import { afterFailure, clipped, forgiven, STEADY_MS } from './health.ts'
import { convertFor, heldAnswer } from './held-work.ts'
import { LiveActor } from './live-actor.ts'
import type { LiveActorInit } from './live-actor-init.ts'
import { actorHere } from './measured.ts'
import type { PendingCall, PendingCalls } from './pending-calls.ts'
import { type EndPoisonCheck, quarantineReason, START } from './poison-checks.ts'
import type { HostServices } from './services.ts'
import { TakenBack } from './shard-reports.ts'
import { mayBeRetry } from './suspects.ts'
import { checkInit, endOf, UnreadableArguments } from './system-calls.ts'

/** Pauses after starts that throw. The longest is short enough that a repaired actor is soon back. */
const PAUSE_FIRST_MS = 50
export const START_MOST_MS = 15_000
/** After more crashes in a row, a shard's actors pause before they start. Usually the peers are to blame, so not for long. */
const FREE_CRASHES = 3
const CRASH_PAUSE_MS = 500
/** How often to look whether a start that was quarantined may be retried. */
const QUARANTINE_POLL_MS = 1000

export interface ActivatorInit {
  readonly info: TypeInfo
  readonly services: HostServices
  readonly modules: readonly ActorModule[]
  readonly log: ActivationLog
  readonly pending: PendingCalls
  readonly converter: Converter
  readonly delegate: LiveActorInit['delegate'] & {
    readonly live: LiveActor | undefined
    lost(cause: string): void
  }
}

interface Failure {
  readonly what: 'its object' | 'its constructor' | 'onActivate'
  readonly cause: string
  /** The class cannot use the state. Another release may, so that is no reason to halt. */
  readonly isUnfit?: boolean
  /** Its thread was ended to stop cancelled work, which counts as no failure. */
  readonly wasCancelled?: boolean
  /** The call for which a new actor was being made. */
  readonly creator?: PendingCall | undefined
  /** For a creator that waits for another release. */
  readonly answer?: Answer
}

export class Activator {
  readonly #init: ActivatorInit
  /** The result of a successful start, until {@link take}. */
  #started: LiveActor | undefined
  /** The latest failure, until {@link pause} counts it. */
  #failure: Failure | undefined
  #streak: { count: number; readonly pause: Backoff } | undefined
  #servedAt = Number.POSITIVE_INFINITY

  constructor(init: ActivatorInit) {
    this.#init = init
  }

  /** The serving object was lost, and that is not counted yet. */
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

  /** Rejects only if the signal is aborted. */
  async start(signal: AbortSignal): Promise<'failed' | undefined> {
    const { services, log, pending } = this.#init
    const since = services.clock.now()
    const { living } = log
    const creator = living ? undefined : pending.first
    const entry = living ? log.entry : log.nextEntry()
    let what: Failure['what'] = 'its constructor'
    let endPoisonCheck: EndPoisonCheck | undefined
    let live: LiveActor | undefined
    try {
      // The new object takes all earlier records as acknowledged [send-open-until-removed].
      await (living ? living.whenDurable(living.changed) : services.reports.reserve(entry, signal))
      if (!living) await log.written() // [tombstone-before-next-life]: a roll may have written it again
      if (services.mesh.registry!.shards.types.get(this.#init.info.name)?.downgradeTo !== undefined)
        await this.#awaitOwnClass(entry, signal)
      endPoisonCheck = await this.#clearance(entry, () => signal.throwIfAborted())
      if (creator) creator.frame = this.#converted(entry, creator.frame)
      const init = (living ? living.init : creator?.frame.init && kept(creator.frame.init)) ?? NO_ARGUMENTS
      // Hundreds of actors may have waited for the same block, and their code must not all run at once.
      live = await services.turns.take(() => this.#make(entry, init, signal))
      signal.addEventListener('abort', () => live?.end())
      signal.throwIfAborted()
      void services.reports.fit(entry)
      what = 'onActivate'
      await this.#activate(live, signal)
      this.#ready(live, since, signal)
      return undefined
    } catch (error) {
      live?.end()
      signal.throwIfAborted()
      // A downgrade has overtaken this attempt, which has stored nothing. The next one waits for its end.
      if (isA(error, TakenBack) && what === 'its constructor') return this.start(signal)
      if (creator && what === 'its constructor' && isA(error, UnfitWork)) {
        this.#failure = { what, cause: error.message, creator, answer: heldAnswer(creator.frame, error) }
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

  /** A send brings the arguments for the constructor of the version that has stored it. Throws UnfitWork. */
  #converted(entry: ActorEntry, frame: CallFrame): CallFrame {
    const { info, services } = this.#init
    if (!needsConversion(info, frame.version)) return frame
    return convertFor(services, entry, { method: START.method }, () =>
      creatingCallFor(info, frame, services.makeRef),
    )
  }

  /** An actor that has slept with held work still has that work, so its notice stays. */
  #report(entry: ActorEntry, log: ActorLog | undefined): void {
    const { reports, taskQueue } = this.#init.services
    if (!taskQueue.sleepers.hasHeld(entry.key)) void reports.status(entry, log)
  }

  take(): LiveActor {
    const live = this.#started!
    this.#started = undefined
    return live
  }

  /** Counts the failure, reports it to waiting callers, and resolves when the next attempt may begin. */
  async pause(signal: AbortSignal): Promise<undefined> {
    const { info, services, log, pending } = this.#init
    const { entry, living } = log
    const { what, cause, isUnfit, wasCancelled, creator, answer } = this.#failure!
    this.#failure = undefined
    if (wasCancelled) return
    if (services.clock.now() - this.#servedAt >= STEADY_MS) this.#streak = undefined
    this.#servedAt = Number.POSITIVE_INFINITY
    this.#streak ??= { count: 0, pause: new Backoff(PAUSE_FIRST_MS, START_MOST_MS) }
    const isUsedUp = ++this.#streak.count > info.maxRestarts && info.maxRestarts >= 0
    const hasDeletedItself = isEnding(living)
    // A first start that fails leaves nothing, also if its log has begun [first-success-creates].
    if (creator && living && !hasDeletedItself) living.commit(undefined, undefined, endOf(living))
    // If the very first object cannot be made, no later one can. With a stored state, the cause may be repaired.
    if (creator && (what === 'its constructor' || isUsedUp || hasDeletedItself)) {
      this.#streak = undefined
      await log.confirmed()
      if (!signal.aborted) pending.answer(creator, answer ?? refusal(notCreated(entry.key, cause)))
      return
    }
    pending.report(`${cause} (on ${services.mesh.self})`)
    const shown = clipped(cause)
    if (living !== undefined && !isEnding(living) && !isUnfit)
      this.#record(afterFailure(living.taskQueue.health, entry.key, info, shown))
    const isListed = isUnfit && living !== undefined
    if (isListed) services.reports.unfit(entry, cause)
    const told = isListed ? undefined : services.reports.status(entry, living, shown)
    await (living?.taskQueue.health.haltedBy ? told : sleep(services.clock, this.#streak.pause.next()))
  }

  /** Only with `maxRestarts`. Otherwise the count is unused, and a start that always fails would fill the history. */
  #record(health: Health): void {
    const { info, log } = this.#init
    if (info.maxRestarts >= 0) log.living!.commit(undefined, undefined, [['health', health]])
  }

  /** If this start may have crashed earlier hosts, backs off and registers it for a poison check (poison-checks.ts). */
  async #clearance(entry: ActorEntry, check: () => void): Promise<EndPoisonCheck | undefined> {
    const { info, services, log, pending } = this.#init
    const { poisonChecks, clock, warn } = services
    const pauseMs = CRASH_PAUSE_MS * Math.min(2, (entry.crashes ?? 0) - FREE_CRASHES)
    if (pauseMs > 0 && log.wasLost) {
      pending.report(`its host was lost again and again; it is started in ${pauseMs} ms`)
      await sleep(clock, pauseMs)
    }
    // With `ownState`, each call that throws restarts the object without a record, so the last record proves nothing.
    // Nor does a passivation leave a record, after which `onActivate` has run with a state that it had never seen.
    // A constructor can have run there only for work that now comes again.
    const isForNewCalls =
      pending.first !== undefined &&
      !Iterator.from(pending.waiting).some(({ frame }) => mayBeRetry(entry, services, frame))
    const mayHaveRestarted =
      info.ownState || (!log.wasAwake && (info.hooks.has('onActivate') || !isForNewCalls))
    const wasServing = log.endedWithCall && !mayHaveRestarted
    for (let looks = 0; poisonChecks.isSuspectStart(entry, wasServing); looks++) {
      check()
      const end = await poisonChecks.begin(entry, START)
      if (end !== undefined) return end
      const why = quarantineReason(entry, START)
      pending.report(why)
      if (looks === 0) warn(entry, 'an actor waits', new Error(why))
      await sleep(clock, QUARANTINE_POLL_MS)
    }
    return undefined
  }

  /** [downgrade-is-final]. The shard moves as soon as a host has the older class. */
  async #awaitOwnClass({ key }: ActorEntry, signal: AbortSignal): Promise<void> {
    const { info, services, pending } = this.#init
    for (; ; await sleep(services.clock, QUARANTINE_POLL_MS)) {
      signal.throwIfAborted()
      const { registry } = services.mesh
      const shard = registry!.shards.of(key)
      if (shard === undefined || !awaitsOlderClass(registry!, shard, info.version)) return
      pending.report(new TakenBack(info.name, info.version).message)
    }
  }

  /** Makes an object from the stored state, or from what its constructor sets. It does not serve yet. */
  async #make(entry: ActorEntry, first: Uint8Array, signal: AbortSignal): Promise<LiveActor> {
    const { info, services, log: stored, converter } = this.#init
    signal.throwIfAborted()
    checkInit(first, services.makeRef)
    const { living } = stored
    const needsSetUp = info.hooks.has('onActivate') && !living?.taskQueue.health.isSetUp // [new-until-activated]
    const restored = living !== undefined && !(living.absence === 'provisional' && needsSetUp)
    const restarts = entry.restarts + (living?.taskQueue.health.kills ?? 0)
    const { lost, strayed } = this.#handlers(entry)
    const context = services.context({ ...entry, restarts }, restored)
    let executor: Executor | undefined
    const construct = async (init: Uint8Array = NO_ARGUMENTS): Promise<object> => {
      executor = await services.openExecutor({ info, context, init, signal, lost, strayed })
      signal.throwIfAborted()
      const initial = decodeUser(executor.initial, services.makeRef) as object
      if (services.shapes.digestOf(info) === undefined) services.shapes.learn(info, initial)
      return initial
    }
    const fresh = async (): Promise<ActorLog> => {
      const state = await construct(first)
      await services.reports.announce(entry, info.version, signal) // [owner-can-read-state]
      const contents = { state, version: info.version, fields: fieldsOf(state), init: first }
      return stored.fresh(entry, contents, executor!.initial.length)
    }
    try {
      const log = await (living ? converter.starting(living, construct, signal) : fresh())
      const live = this.#liveActor(entry, executor!, log, restored)
      await executor!.begin(versionOf(log), living === undefined)
      signal.throwIfAborted()
      return live
    } catch (error) {
      executor?.end()
      throw error
    }
  }

  // Closures that last as long as the actor are made apart from `#make`. There they would keep its signal in memory.

  #handlers(entry: ActorEntry): Pick<ExecutorInit, 'lost' | 'strayed'> {
    return {
      lost: (lost, cause, wasCancelled) => this.#lost(lost, { what: 'its object', cause, wasCancelled }),
      strayed: (error) => this.#init.services.strayed(entry, error),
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
    // Otherwise the waiting call would make and delete one actor after the other.
    if (isDiscarded) throw new Error('it has called deleteSelf() before the actor existed')
    const { entry } = log
    const { restored } = live
    this.#servedAt = services.clock.now()
    pending.report('')
    this.#report(entry, live.log)
    if (live.log.taskQueue.health.failures > 0)
      services.clock.setTimer(STEADY_MS, () => {
        if (delegate.live === live) this.#record(forgiven(live.log.taskQueue.health))
      })
    if (actorActivated.hasSubscribers)
      actorActivated.publish({
        ...actorHere(entry, services.mesh.self),
        restored,
        durationMs: this.#servedAt - since,
      })
    services.events.started?.({
      actor: entry.key,
      incarnation: entry.incarnation,
      epoch: entry.epoch,
      restored,
    })
    const recovered = log.takeRecovered()
    if (recovered !== undefined) services.reportRecovered(entry, recovered)
    signal.throwIfAborted() // An event listener may have aborted the start.
    this.#started = live
  }

  /** Replaces a live actor's object, whose fields may differ from the log [failure-discards-object]. */
  async #renew(live: LiveActor): Promise<void> {
    const { log, delegate } = this.#init
    let what: Failure['what'] = 'its constructor'
    let endPoisonCheck: EndPoisonCheck | undefined
    try {
      endPoisonCheck = await this.#clearance(log.entry, () => live.executor.check())
      await live.executor.renew(versionOf(live.log))
      what = 'onActivate'
      await live.runHook({ name: 'onActivate', argument: true }, { goesOn: () => delegate.live === live })
    } catch (error) {
      this.#lost(live.executor, failureOf(what, error))
      throw error
    } finally {
      endPoisonCheck?.()
    }
  }

  #lost(executor: Executor, failure: Failure): void {
    const { services, log, delegate } = this.#init
    if (delegate.live?.executor !== executor) return // During a start, `start` catches the loss.
    this.#failure = failure
    services.warn(log.entry, 'an actor is restarted', new ExecutorLost(failure.cause))
    delegate.lost(failure.cause)
  }
}

function failureOf(what: Failure['what'], error: unknown): Failure {
  if (isA(error, ExecutorLost)) return { what: 'its object', cause: error.message }
  if (isA(error, UnfitState)) return { what, cause: error.message, isUnfit: true }
  return { what, cause: isA(error, UnreadableArguments) ? error.message : `${what} failed: ${textOf(error)}` }
}
