// Makes the object of an actor at its home. It retries, with longer and longer pauses, until a start works. The registry
// counts each failure (restarts.ts), and waiting callers learn the cause.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import { isHalted, whyHalted } from '../../../mesh/registry/endings.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { actorActivated } from '../../api/channels.ts'
import { Backoff, sleep } from '../../timing.ts'
import { unlessAborted } from '../call/cancellation.ts'
import { besideCalls } from '../call/scope.ts'
import { type Executor, ExecutorLost, versionOf } from '../execute/executor.ts'
import { inPresentVersion, UnfitState } from '../execute/migration.ts'
import { fieldsOf, withNewFields } from '../execute/new-fields.ts'
import { textOf } from '../messages/remote-error.ts'
import { isA } from '../messages/thrown.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { ActivationLog } from './activation-log.ts'
import { waitForFirstState } from './first-state.ts'
import type { Jobs } from './jobs.ts'
import { LiveActor } from './live-actor.ts'
import { actorHere } from './measured.ts'
import { type FailedStart, START_MOST_MS, STEADY_MS } from './restarts.ts'
import type { HomeServices } from './services.ts'
import { decodeInit, UnreadableArguments } from './system-calls.ts'
import { type EndTrial, START, setAside } from './trials.ts'

/** The pause after the first start that throws. It grows up to START_MOST_MS. */
const START_AGAIN_MS = 50
/** How often to look whether a start that was set aside may be retried. */
const SET_ASIDE_LOOK_MS = 1000

export interface ActivatorOwner {
  /** Resolves when the repairs that are changing the log are over (repairs.ts). */
  readonly repairing: Promise<void> | undefined
  /** False if the actor has ended here, or is about to. */
  readonly isStaying: boolean
  /** Throws if it is false. */
  checkStaying(): void
  /** The object is ready for calls. */
  serve(live: LiveActor): void
  /** Called when an executor was lost, maybe before its object served. */
  lost(executor: Executor, cause: string): void
}

export interface ActivatorInit {
  readonly entry: ActorEntry
  readonly info: TypeInfo | undefined
  readonly services: HomeServices
  readonly log: ActivationLog
  readonly jobs: Jobs
  readonly owner: ActivatorOwner
}

/** What an object is made from, apart from its log. */
interface Origin {
  readonly info: TypeInfo
  readonly init: Uint8Array
  /** False at the very first start. */
  readonly restored: boolean
}

/** One try to make an object. */
interface Attempt {
  /** Aborted if the attempt no longer counts. Ends an object in its own thread, even while that starts. */
  readonly signal: AbortSignal
  /** Throws if the attempt no longer counts. */
  readonly check: () => void
  /** The constructor has returned. */
  readonly made: () => void
}

export class Activator {
  readonly #init: ActivatorInit
  /** Pauses before the next object, after one was lost. */
  #pause: Backoff | undefined
  #servedAt = 0
  /** Ends the present attempt, or the pause after it. */
  #interrupt: AbortController | undefined

  constructor(init: ActivatorInit) {
    this.#init = init
  }

  /** Resolves when the object serves. Rejects if the actor ends here first. */
  async start(): Promise<LiveActor> {
    const { services, log } = this.#init
    const since = services.clock.now()
    await this.#pauseAfterFailures()
    await log.load()
    if (log.wasLost) await this.#countLoss()
    // Hundreds may have waited for the same block, and their code must not all run at once.
    return services.turns.take(() => this.#startLoaded(since))
  }

  #startLoaded(since: number): Promise<LiveActor> {
    return this.#untilStarted(async (attempt) => {
      const origin = await this.#origin(attempt) // before the trial: waiting ends no host (trials B1)
      return this.#onTrial(attempt, async () => {
        const live = await this.#make(origin, attempt)
        attempt.made()
        await this.#serve(live, since, attempt)
        return live
      })
    })
  }

  /** Replaces a lost object by a new one from the log. */
  async startAgain(cause: string): Promise<LiveActor> {
    const { services, log } = this.#init
    if (services.clock.now() - this.#servedAt >= STEADY_MS) this.#pause = undefined
    this.#pause ??= new Backoff(START_AGAIN_MS, START_MOST_MS)
    this.#interrupt = new AbortController()
    await unlessInterrupted(this.#interrupt.signal, this.#failed('its object', cause, this.#pause))
    // The last record says which sends were answered. The next agenda must not begin before it is written (outbox S3).
    await log.written()
    return this.start()
  }

  /** Discards the object that is being made. If the actor stays, the next attempt follows without a pause. */
  interrupt(): void {
    this.#interrupt?.abort()
  }

  async #serve(live: LiveActor, since: number, attempt: Attempt): Promise<void> {
    const { entry, services, log, owner } = this.#init
    try {
      await this.#activate(live, live.restored, attempt)
      attempt.check()
      live.executor.check() // the owner only learns of a loss after this
      if (live.log !== log.now) log.begin(live.log) // activation H2: every base is at or after it
      this.#servedAt = services.clock.now()
      this.#succeeded()
      if (actorActivated.hasSubscribers) {
        const { restored } = live
        actorActivated.publish({ ...actorHere(entry), restored, durationMs: this.#servedAt - since })
      }
      this.#interrupt = undefined
      owner.serve(live)
    } catch (error) {
      live.executor.end()
      throw error
    }
  }

  /** Gives a live actor a new object if the fields of its own one differ from the log (own-state O2). */
  #renew(live: LiveActor): Promise<void> {
    return this.#untilStarted(
      (attempt) =>
        this.#onTrial(attempt, async () => {
          await live.executor.renew(versionOf(live.log))
          attempt.made()
          await this.#activate(live, true, attempt)
          this.#succeeded()
        }),
      () => live.executor.check(),
    )
  }

  /** Calls `start` until it works. Rejects if the actor ends here first, or with errors from `check`. */
  async #untilStarted<Started>(
    start: (attempt: Attempt) => Promise<Started>,
    check: () => void = () => {},
  ): Promise<Started> {
    const { entry, services, log, owner } = this.#init
    const pause = new Backoff(START_AGAIN_MS, START_MOST_MS)
    for (;;) {
      if (this.#isHalted) await this.#waitWhileHalted()
      while (owner.repairing !== undefined) await owner.repairing
      owner.checkStaying()
      check()
      this.#interrupt = new AbortController()
      const { signal } = this.#interrupt
      let isMade = false
      const attempt: Attempt = {
        signal,
        check: () => {
          owner.checkStaying()
          if (signal.aborted) throw interrupted()
        },
        made: () => {
          isMade = true
        },
      }
      try {
        return await unlessAborted(signal, start(attempt), interrupted)
      } catch (error) {
        owner.checkStaying()
        check()
        if (signal.aborted) continue
        const isLost = isA(error, ExecutorLost)
        const isUnfit = isA(error, UnfitState)
        const what = isLost ? 'its object' : isMade ? 'onActivate' : 'its constructor'
        const isSaid = isLost || isUnfit || isA(error, UnreadableArguments)
        const cause = isSaid ? error.message : `${what} failed: ${textOf(error)}`
        services.warn(entry, 'an actor failed to start', error)
        // If the very first object cannot be made, no later one can. With a stored state, the cause may be repaired.
        const again = isLost || isMade || isUnfit || log.now !== undefined
        const how: FailedStart = { again, counts: !isUnfit, ...(isUnfit && { unfit: true }) }
        await unlessInterrupted(signal, this.#failed(what, cause, pause, how))
      }
    }
  }

  get #isHalted(): boolean {
    const { entry, services } = this.#init
    return isHalted(services.mesh.registry?.actors.groupOf(entry.key) ?? entry)
  }

  /** A restart gives the actor another epoch, which ends this wait. */
  async #waitWhileHalted(): Promise<void> {
    const { entry, services, jobs, owner } = this.#init
    jobs.report(whyHalted(services.mesh.registry?.actors.get(entry.key) ?? entry))
    while (owner.isStaying && this.#isHalted) await jobs.arrival()
  }

  async #failed(
    what: string,
    cause: string,
    pause: Backoff,
    how: FailedStart = { again: true, counts: true },
  ): Promise<void> {
    const { entry, services, jobs } = this.#init
    jobs.report(`${cause} (on ${services.mesh.self})`)
    // The registry is on every disk, and a message can contain parts of an encrypted state.
    const isSecret = entry.options.keyId !== undefined
    const reported = isSecret ? `${what} failed. The log of its host says why` : cause
    const counted = services.members.detach(entry, this.#init.log.details).then(
      () => services.restarts.failed(entry, reported, how),
      () => {}, // the next failure is reported again
    )
    await Promise.all([counted, sleep(services.clock, pause.next())])
  }

  #succeeded(): void {
    this.#init.jobs.report('')
    this.#init.services.restarts.succeeded(this.#init.entry)
  }

  /** A shard is never halted. So a member whose restarts are limited counts them in an entry of its own. */
  async #countLoss(): Promise<void> {
    const { entry, services, log, owner } = this.#init
    while (
      entry.options.maxRestarts >= 0 &&
      entry.failures !== undefined &&
      services.members.shardOf(entry)
    ) {
      await services.members.detach(entry, { ...log.details, wasLost: true }).catch(() => {})
      owner.checkStaying()
    }
  }

  /** An actor that has lost several hosts may have caused that. */
  async #pauseAfterFailures(): Promise<void> {
    const { entry, services, log, jobs } = this.#init
    const delayMs = log.position === undefined ? services.restarts.delayMs(entry) : 0
    if (delayMs === 0) return
    jobs.report(`its host was lost again and again; it is started in ${Math.round(delayMs)} ms`)
    await sleep(services.clock, delayMs)
  }

  async #onTrial<Started>({ check }: Attempt, start: () => Promise<Started>): Promise<Started> {
    const endTrial = await this.#tryStart(check)
    try {
      check()
      return await start()
    } finally {
      endTrial?.()
    }
  }

  /** Puts the start of an actor that has lost its host on record (trials.ts). If it is set aside, it waits here. */
  async #tryStart(check: () => void): Promise<EndTrial | undefined> {
    const { entry, info, services, log, jobs } = this.#init
    const { trials, clock, warn } = services
    // A class with its own fields gets a new object after each call that throws, and no record tells of that.
    const wasServing = log.endedWithCall && info?.ownState === false
    let hasWarned = false
    while (trials.isSuspectStart(entry, wasServing)) {
      const end = await trials.begin(entry, START)
      if (end !== undefined) return end
      check()
      const why = setAside(entry, START)
      jobs.report(why)
      if (!hasWarned) warn(entry, 'an actor waits', new Error(why))
      hasWarned = true
      await sleep(clock, SET_ASIDE_LOOK_MS)
      check()
    }
    return undefined
  }

  /** A copy begins with a state that its creator brings, and waits for it here (first-state N1). */
  async #origin({ check }: Attempt): Promise<Origin> {
    const { entry, info, services, log, jobs } = this.#init
    if (info === undefined) throw new Error(`this peer does not have the class of ${entry.key}`)
    const { init, copyOf } = decodeInit(log.init, services.makeRef)
    if (copyOf !== undefined && log.now === undefined)
      await waitForFirstState(entry, { copyOf, services, log, jobs, check })
    return { info, init, restored: (log.now?.sequence ?? 0) > 0 }
  }

  /** Makes an object from the stored state, or from what its constructor sets. It does not serve yet. */
  async #make({ info, init, restored }: Origin, { signal, check }: Attempt): Promise<LiveActor> {
    const { entry, services, log: stored, jobs, owner } = this.#init
    const strayed = (error: unknown): void => services.strayed(entry, error)
    const executor = await services.openExecutor({
      info,
      context: services.context(entry, restored),
      init,
      signal,
      lost: (lost, cause) => owner.lost(lost, cause),
      strayed,
    })
    try {
      check()
      const initial = decodeUser(executor.initial, services.makeRef) as object
      const log =
        stored.now ??
        stored.fresh(
          { state: initial, version: info.version, fields: fieldsOf(initial) },
          executor.initial.length,
        )
      await this.#upgrade(log, info, initial, { check, strayed })
      const live: LiveActor = new LiveActor({
        entry,
        info,
        executor,
        log,
        journal: stored.side,
        jobs,
        services,
        restored,
        renew: () => this.#renew(live),
        lost: (cause) => owner.lost(executor, cause),
      })
      check()
      await executor.begin(versionOf(log), log !== stored.now)
      check()
      return live
    } catch (error) {
      executor.end()
      throw error
    }
  }

  /**
   * Gives the log's state the version and the fields of its class, and begins to write that (activation H2). Throws
   * UnfitState. The registry learns the version first. Otherwise the actor could get a home that cannot read its newest
   * record (apply A9).
   */
  async #upgrade(
    log: ActorLog,
    info: TypeInfo,
    initial: object,
    { check, strayed }: { readonly check: () => void; readonly strayed: (error: unknown) => void },
  ): Promise<void> {
    const { entry, services } = this.#init
    if (log.version > info.version) await services.versions.announce(entry, log.version, check)
    const present = besideCalls(
      () => withNewFields(inPresentVersion(info, log, services.makeRef), initial),
      strayed,
    )
    await services.versions.announce(entry, info.version, check)
    check()
    if (present !== log) log.migrate(present)
  }

  /** Runs onActivate. */
  async #activate(live: LiveActor, restored: boolean, { signal, check }: Attempt): Promise<void> {
    const { log, owner } = this.#init
    await live.runHook(
      { name: 'onActivate', argument: restored },
      {
        signal,
        // A repair may have replaced the state meanwhile (repairs F2).
        goesOn: () => owner.isStaying && !signal.aborted,
        leaves: () => {
          check()
          if (live.log !== log.now) log.begin(live.log)
        },
      },
    )
    check()
  }
}

const interrupted = (): Error => new Error('the start was interrupted')

const unlessInterrupted = (signal: AbortSignal, pause: Promise<void>): Promise<void> =>
  unlessAborted(signal, pause, interrupted).catch(() => {})
