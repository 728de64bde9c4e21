// The alarms of one actor at one owner. Each runs at its time, as a call of the actor to itself.
//
// - [alarm-start-is-recorded] A run begins with a record of its own, which gives it a number [alarm-numbered-at-start].
//   So every owner knows the run by the same ID. The record's acknowledgement, or a confirmation, also
//   proves that this owner was not replaced.
// - [alarm-commits-once] The record with the method's change also removes the alarm from the task queue, or sets its next
//   time. So it takes effect once, whatever else happens.
// - [cancelled-alarm-never-runs] An alarm that was cancelled or replaced does not run: its entry is checked again when
//   it has its turn. Otherwise an actor does what it has just cancelled.
// - [alarms-follow-mesh-time] Alarms follow the mesh's time once that has settled [wrong-clock-defers],
//   [follow-settled-time]. If that time is wrong, they are early or late. But an interval or a retry is never further
//   away than its own length, whatever clock set it. And a run that has begun is due at once, here and at the next
//   owner.
// - [alarm-retry-is-new-call] A run that throws gives its number back. So its retry is a new call, and gets no answers
//   of the failed one. When the attempts are used up, or the next time of the alarm comes first, one record ends the
//   run and makes its dead letter.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { afterThrow, type Seed, under } from '../../../checkpoint/records/seed.ts'
import {
  type AlarmEntry,
  ending,
  type TaskQueue,
  type TaskQueueChange,
} from '../../../checkpoint/records/task-queue.ts'
import { type ActorKey, actorCaller } from '../../../mesh/ids.ts'
import { failIfBug } from '../../../mesh/invariant.ts'
import { STEP_MS } from '../../../mesh/membership/clocks.ts'
import { MeshError } from '../../api/errors.ts'
import { hashOf } from '../call/keys.ts'
import { type OldNumbers, seedAtRoot } from '../call/old-work.ts'
import { postponedFor } from '../call/retries.ts'
import { writesIn } from '../call/writes.ts'
import { type Answer, attemptOf, type ErrorAnswer, errorAnswer } from '../messages/frames.ts'
import { fromFrame } from '../messages/remote-error.ts'
import { pauseAfter, type RetryPolicy } from '../type/retry-policy.ts'
import { UNFIT_WORK } from '../type/stored-work.ts'
import {
  afterAttempt,
  broughtBack,
  causeOf,
  deadLetter,
  type FailedWork,
  keepsSeed,
  nextAttemptAt,
  retryInMs,
} from './failed-work.ts'
import type { OpenNumbers } from './open-numbers.ts'
import { nextTime } from './rhythm.ts'
import { SendRoom } from './send-room.ts'
import type { TaskQueueServices } from './services.ts'

interface AlarmsInit {
  readonly services: TaskQueueServices
  readonly actor: ActorKey
  readonly incarnation: number
  readonly retry: RetryPolicy
  readonly log: ActorLog
  readonly open: OpenNumbers
  /** Commits changes of the task queue through the runner. Resolves when the record is acknowledged. */
  readonly commit: (changes: readonly TaskQueueChange[]) => Promise<void>
  readonly confirm: () => Promise<void>
  /** Asks the host to wake the actor for what is due next. */
  readonly arm: () => void
  /**
   * Queues the alarm's method in the mailbox. `isBegun`: an earlier run has begun, perhaps at another owner. An answer that is
   * neither a result nor an error means that the method did not run.
   */
  readonly run: (alarm: AlarmEntry, isBegun: boolean) => Promise<Answer>
}

export class Alarms {
  readonly #init: AlarmsInit
  /** The postponed runs, by task number, with wall-clock times. Other alarms continue meanwhile. */
  #postponed: Map<number, { readonly since: number; readonly until: number }> | undefined
  #ringing = false
  #stopped = false

  constructor(init: AlarmsInit) {
    this.#init = init
  }

  /** An alarm is running, or about to run. */
  get isRinging(): boolean {
    return this.#ringing
  }

  /** An alarm waits for a release that can convert its arguments [undeclared-work-waits]. */
  get hasHeld(): boolean {
    return (
      this.#postponed !== undefined &&
      this.#init.log.taskQueue.alarmList.some((alarm) => this.#timeOf(alarm) === Infinity)
    )
  }

  /** When {@link ring} is needed next. Undefined if there is no alarm, or while `#ring` runs, which finds the next one itself. */
  get dueAt(): number | undefined {
    const first = this.#ringing ? undefined : this.#first()
    return first && this.#timeOf(first)
  }

  /** Runs the alarms that are due, and asks to be woken for the next one. */
  ring(): void {
    if (this.#ringing || this.#stopped) return
    if (this.#due() === undefined) this.#init.arm()
    else void this.#ring()
  }

  stop(): void {
    this.#stopped = true
  }

  async #ring(): Promise<void> {
    this.#ringing = true
    try {
      for (let due = this.#due(); due !== undefined && !this.#stopped; due = this.#due()) {
        const held = this.#init.services.holdAlarm?.(due.at)
        if (held !== undefined) await held
        else if (!(await this.#runOne(due))) break
      }
    } catch (error) {
      // Usually the actor has left this peer, and its next owner runs the alarms. After a bug, the alarm would ring without end.
      failIfBug(error, this.#init.log.owner)
    }
    this.#ringing = false
    this.#init.arm()
  }

  #due(): AlarmEntry | undefined {
    const { log, services, actor } = this.#init
    if (services.isPaused(actor)) return undefined // [paused-mesh-begins-nothing]
    if (services.isDiskFull()) return undefined // [promised-work-awaits-room]
    const wall = services.clock.wall()
    const first = this.#first()
    if (first === undefined || this.#timeOf(first) <= wall) return first
    // A clock that was ahead has set the alarm's time, so waiting for that time would delay it [alarms-follow-mesh-time].
    for (const alarm of log.taskQueue.alarms())
      if (!this.#postponed?.has(alarm.n) && (isBegun(alarm) || this.#isTooFar(alarm, wall))) return alarm
    return undefined
  }

  #first(): AlarmEntry | undefined {
    const { taskQueue } = this.#init.log
    if (!this.#postponed?.size) return taskQueue.first()
    return [...taskQueue.alarms()].sort((a, b) => this.#timeOf(a) - this.#timeOf(b))[0]
  }

  #timeOf({ n, at }: AlarmEntry): number {
    return this.#postponed?.get(n)?.until ?? at
  }

  /** False if the actor takes no calls at present, so that `#ring` has to stop. */
  async #runOne(due: AlarmEntry): Promise<boolean> {
    const { log, open, commit, confirm, run, services } = this.#init
    const wall = services.clock.wall()
    if (typeof due.every === 'number' && due.failures === 0 && !isBegun(due) && this.#isTooFar(due, wall)) {
      await commit([setTo(due, wall + due.every)]) // The clock was set back: restart the interval [alarms-follow-mesh-time].
      return true
    }
    const isFirstAttempt = due.n === 0 && due.failures === 0
    const seedVersion = isFirstAttempt ? this.#init.services.workVersion() : undefined // [work-keeps-its-version]
    const alarm = due.n > 0 ? due : { ...due, n: open.take(), ...(seedVersion && { seedVersion }) }
    const begun = ['begun', alarm.id, alarm.n] as const
    // Either way, a replaced owner fails here, before the method runs [alarm-start-is-recorded].
    await (isBegun(due) ? confirm() : commit([seedVersion ? [...begun, seedVersion] : begun]))
    // [restored-work-is-parked]
    const answer = alarm.isRestored ? errorAnswer(broughtBack('alarm')) : await run(alarm, isBegun(due))
    if (answer.kind === 'error' && answer.isPostponed) {
      this.#postpone(alarm, answer.error.code === UNFIT_WORK)
      return true
    }
    this.#postponed?.delete(alarm.n)
    if (answer.kind === 'result') return true
    if (answer.kind !== 'error') return false
    if (isWanted(log.taskQueue, alarm)) await this.#failed(alarm, answer)
    return true
  }

  /** The run keeps its number, and uses up no attempt [suspicion-only-delays]. `isHeld`: it waits for another release. */
  #postpone({ n }: AlarmEntry, isHeld: boolean): void {
    const wall = this.#init.services.clock.wall()
    this.#postponed ??= new Map()
    const since = this.#postponed.get(n)?.since ?? wall
    this.#postponed.set(n, { since, until: isHeld ? Infinity : wall + postponedFor(wall - since) })
  }

  /** Records the time of a retry, or ends the run with a dead letter [alarm-retry-is-new-call]. */
  async #failed(alarm: AlarmEntry, answer: ErrorAnswer): Promise<void> {
    const { services, actor, retry, commit } = this.#init
    const error = fromFrame(answer.error, services.makeRef)
    const { id, method, every, at, plannedAt = at } = alarm
    const attempt = alarm.failures + 1
    const wall = services.clock.wall()
    const again = nextAttemptAt(retryInMs(retry, attempt, error), every, plannedAt, wall)
    const willRetry = again !== undefined
    await commit(
      willRetry
        ? [['failed', id, again, answer.isInterrupted === true]]
        : [afterRun(alarm, wall), ...this.#deadLetter(alarm, error, answer)],
    )
    const event = { actor, id, method, attempt, willRetry, error }
    // Detached, so that a listener's error cannot stop the alarms.
    void Promise.resolve().then(() => services.alarmFailed(event, answer.goesOnFrom))
  }

  /** A repeating alarm adds no dead letter beyond its actor's share of the outbox, which would otherwise grow without bound. */
  #deadLetter(alarm: AlarmEntry, error: unknown, answer: ErrorAnswer): readonly TaskQueueChange[] {
    const { id, n, every, method, args, version, failures } = alarm
    const { actor, incarnation, log } = this.#init
    if (every !== 0 && !new SendRoom(actor, log.taskQueue).admits(actor, args.length)) return []
    const call = { target: actor, incarnation, method, args, version, init: new Uint8Array() }
    const own = seedOfRun(this.#init.services, this.#init, alarm)
    const origin = afterAttempt(
      { from: actor, alarm: id, ...(answer.isHalfDone && { resumes: true }) },
      answer,
    )
    const seed = answer.isInterrupted || keepsSeed(own, error) ? own : afterThrow(own)
    return [deadLetter(n, { origin, seed, ...call, attempts: failures + 1, ...causeOf(error, actor) })]
  }

  /** Whether the alarm is further away than its interval or retry pause, which means that a clock that was ahead has set it. */
  #isTooFar({ at, every, failures }: AlarmEntry, wall: number): boolean {
    const intervalMs = typeof every === 'number' && every > 0 ? every : Number.POSITIVE_INFINITY
    return at > wall + (failures > 0 ? pauseAfter(this.#init.retry, failures) : intervalMs) + STEP_MS
  }
}

/** The alarm's method is running, or was running when the actor's last owner was lost. */
export const isBegun = ({ n, isPaused }: AlarmEntry): boolean => n > 0 && !isPaused

/** Derived from the alarm's ID and planned time, so that a run gets the same IDs even after a restore [seed-outlasts-restore]. */
export function seedOfAlarm(actor: ActorKey, alarm: AlarmEntry): Seed {
  const { id, at, plannedAt = at, seedId, throws, seedVersion } = alarm
  return under(seedVersion, {
    id: seedId ?? hashOf(JSON.stringify([actor, id, plannedAt])),
    at: Math.max(0, Math.floor(plannedAt)),
    throws,
  })
}

type AlarmOwner = Pick<AlarmsInit, 'actor' | 'incarnation'>

/** The seed of an alarm that has begun, which may have been under 0.5 or 0.4. */
export function seedOfRun(numbers: OldNumbers, { actor, incarnation }: AlarmOwner, alarm: AlarmEntry): Seed {
  const id = { caller: actorCaller(actor, incarnation), n: alarm.n, path: '' }
  return seedAtRoot(numbers, seedOfAlarm(actor, alarm), attemptOf({ id, failures: alarm.throws }))
}

/**
 * The dead letter for an alarm that is cancelled or replaced while it waits for a retry. Undefined unless its run has written to
 * other actors, which old work may have without a trail. Without the letter, that work would stay half done, and nobody would know.
 */
export function halfDoneWork(
  taskQueue: TaskQueue,
  owner: AlarmOwner & OldNumbers,
  alarm: AlarmEntry,
): FailedWork | undefined {
  const { actor, incarnation } = owner
  const { id, n, method, args, version, failures } = alarm
  if (n === 0) return undefined
  const seed = seedOfRun(owner, owner, alarm)
  const trailN = taskQueue.call(seed.id)?.n ?? 0
  const hasTrail = trailN > 0
  if (!hasTrail && seed.old === undefined) return undefined
  const error = new MeshError(
    'AMBIGUOUS_RERUN',
    'this alarm was interrupted after it had called other actors, and was then cancelled or replaced. Check those actors, because a new alarm makes its calls anew. Then retry the dead letter, which finishes the interrupted run, or drop it',
  )
  const kept = hasTrail && { resumes: true as const, keptWrites: writesIn(taskQueue.trail(trailN)) }
  const origin = { from: actor, alarm: id, ...kept }
  const call = { target: actor, incarnation, method, args, version, init: new Uint8Array() }
  return { origin, seed, ...call, attempts: Math.max(failures, 1), ...causeOf(error) }
}

/** Whether the entry is still the one that began: neither cancelled nor replaced [cancelled-alarm-never-runs]. */
export const isWanted = (taskQueue: TaskQueue, { id, n }: AlarmEntry): boolean => taskQueue.alarm(id)?.n === n

/** The change after a run: the alarm is removed, or gets its next time in the future [alarm-commits-once]. */
export function afterRun(alarm: AlarmEntry, wall: number): TaskQueueChange {
  const { id, every, at, plannedAt = at } = alarm
  const next = nextTime(every, plannedAt, wall)
  return next === undefined ? ['gone', id] : setTo(alarm, next)
}

export const setTo = (
  { id, every, method, args, seedId, version }: AlarmEntry,
  at: number,
  isRestored?: true,
): TaskQueueChange => [
  'set',
  id,
  at,
  every,
  method,
  args,
  0,
  ...ending({ seedId, version, ...(isRestored && { isRestored }) }),
]
