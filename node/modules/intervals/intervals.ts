// Runs the methods with `everyMs`, for as long as the actor has an object. See README.md.
//
// With `{ _tick: 50 }`, the beats lie 50 ms apart. A tick that takes 120 ms misses two of them:
//
//     beats   0       50      100     150     200
//     runs    _tick(50)─────────┤     _tick(150)  _tick(50)
//
// - [one-clock-per-object] The timers belong to a companion, so they begin and end with the object, however that ends.
// - [missed-beats-are-skipped] The next beat is chosen only when a run has ended. So runs never pile up, and calls get their turns.
// - [beats-need-owner] A run begins only if the replicas have confirmed this host within the last second. So a host that was
//   replaced without knowing it stops ticking, and one that was frozen does not start again.
// - [beats-are-no-use] Runs keep the actor awake only while a module says that it is in use. Otherwise they cease after `idleMs`,
//   because slow runs, or their sends, might never leave a moment in which the actor could fall asleep.
// - [beat-precedes-sleep] After the actor's start, and after each use, every interval gets a beat before the actor falls asleep,
//   unless memory is short. Otherwise an interval of about `idleMs` would never run, nor one of a few seconds on a crowded host.

import { encode } from '../../../checkpoint/records/codec.ts'
import { outside } from '../../api/running-call.ts'
import type { Companion, CompanionParts } from '../../kernel/activation/run/actor-module.ts'
import type { Answer } from '../../kernel/messages/frames.ts'
import { plainError } from '../../kernel/messages/remote-error.ts'
import type { Module } from '../../kernel/module.ts'
import { type DeclaredInterval, intervalsOf } from './declaration.ts'

/** The least time between two warnings about one interval, and between two attempts of a method that is quarantined. */
const WARN_MS = 10_000

/** Like `Clock.setTimer`. The beat is skipped if it is not `isWanted`. */
type SetBeat = (delayMs: number, beat: (isWanted?: boolean) => void) => { cancel(): void }

export interface IntervalsOptions {
  /** A test mesh has to know the beats, and skips those that would keep its time running for ever. */
  readonly harness?: { readonly setBeat: SetBeat }
}

export const intervals = ({ harness }: IntervalsOptions): Module => ({
  companion: {
    isNeeded: ({ info }) => intervalsOf(info).length > 0,
    make: (actor) => new ActorIntervals(actor, harness?.setBeat),
  },
})

/** One method with `everyMs`, in one object. Times are milliseconds on the monotonic clock. */
interface RunningInterval extends DeclaredInterval {
  /** The time of the latest beat that was chosen. */
  dueAt: number
  /** When that beat was chosen. Undefined for the first beat. */
  chosenAt?: number
  /** When the last run began, or else the interval. */
  ranAt: number
  timer?: { cancel(): void }
  /** The last run was skipped, because its confirmation had expired in the mailbox. */
  wasStale?: boolean
  warnedAt: number
  /** The runs that have failed since the last warning. */
  failures: number
}

class ActorIntervals implements Companion {
  readonly #actor: CompanionParts
  readonly #setBeat: SetBeat
  /** Undefined until the actor exists, and while the mesh is paused. */
  #intervals: readonly RunningInterval[] | undefined

  constructor(actor: CompanionParts, setBeat: SetBeat | undefined) {
    this.#actor = actor
    this.#setBeat = setBeat ?? ((delayMs, beat) => actor.services.clock.setTimer(delayMs, beat))
  }

  get isBusy(): boolean {
    const { services, entry } = this.#actor
    return services.observers.of(entry.key).some(({ isInUse }) => isInUse)
  }

  /** [beat-precedes-sleep] */
  get needsObject(): boolean {
    return this.#intervals?.some((interval) => this.#isOwed(interval)) === true
  }

  /** Whether the interval's next beat is its first since the actor's start or last use. */
  #isOwed({ chosenAt }: RunningInterval): boolean {
    return chosenAt === undefined || chosenAt <= this.#actor.pending.usedAt
  }

  start(): void {
    const { taskQueue, info, services } = this.#actor
    if (this.#intervals !== undefined || !taskQueue.mayBeginWork()) return // [one-clock-per-object]
    const now = services.clock.now()
    const first = { dueAt: now, ranAt: now, warnedAt: Number.NEGATIVE_INFINITY, failures: 0 }
    this.#intervals = intervalsOf(info).map((declared) => ({ ...declared, ...first }))
    for (const interval of this.#intervals) this.#awaitBeat(interval)
  }

  stop(): void {
    for (const { timer } of this.#intervals ?? []) timer?.cancel()
  }

  /** Sets the timer for the first beat that is more than `pauseMs` away [missed-beats-are-skipped]. */
  #awaitBeat(interval: RunningInterval, pauseMs = 0): void {
    const { taskQueue, services, entry } = this.#actor
    if (taskQueue.isStopped) return
    const now = services.clock.now()
    if (interval.timer !== undefined) interval.chosenAt = now
    const missed = Math.max(0, Math.floor((now + pauseMs - interval.dueAt) / interval.everyMs)) // A timer may fire early.
    interval.dueAt += (missed + 1) * interval.everyMs
    if (interval.pacesMessages)
      for (const observer of services.observers.of(entry.key))
        observer.awaitsBeat?.({ at: interval.dueAt, everyMs: interval.everyMs })
    const beat = (isWanted = true): void => {
      if (!isWanted || (this.#isAbandoned && !this.#isOwed(interval))) return this.#awaitBeat(interval)
      const confirming = this.#actor.journal.confirmLately() // [beats-need-owner]
      if (confirming === undefined) this.#run(interval)
      else
        confirming.then(
          () => this.#run(interval),
          () => {}, // This boot is over.
        )
    }
    interval.timer = outside(() => this.#setBeat(interval.dueAt - now, beat))
  }

  /** [beats-are-no-use] */
  get #isAbandoned(): boolean {
    const { info, pending, services } = this.#actor
    const idleMs = info.idleMs ?? services.limits.idleMs
    return idleMs > 0 && services.clock.now() - pending.usedAt > idleMs && !this.isBusy
  }

  #run(interval: RunningInterval): void {
    this.#actor.run({
      method: interval.method,
      by: 'interval',
      isUse: this.isBusy,
      begin: () => {
        // [beats-need-owner]: a freeze may have come while the run was queued. Never skip twice, or slow calls would starve it.
        const confirming = this.#actor.journal.confirmLately()?.catch(() => {}) // It rejects if this boot is over.
        interval.wasStale = !interval.wasStale && confirming !== undefined
        if (interval.wasStale) return undefined
        const before = interval.ranAt
        interval.ranAt = this.#actor.services.clock.now()
        return encode([interval.ranAt - before])
      },
      ended: (answer) => {
        const isQuarantined = answer.kind === 'error' && answer.error.code === 'QUARANTINED'
        this.#report(interval, answer)
        this.#awaitBeat(interval, isQuarantined ? WARN_MS : 0)
      },
    })
  }

  #report(interval: RunningInterval, answer: Answer): void {
    if (answer.kind !== 'error') return
    const { services, entry } = this.#actor
    const now = services.clock.now()
    interval.failures++
    if (now - interval.warnedAt < WARN_MS) return
    const often = interval.failures > 1 ? ` ${interval.failures} times since the last warning` : ''
    services.warn(
      entry,
      `the interval ${interval.method} has failed${often}, and goes on`,
      plainError(answer.error),
    )
    interval.warnedAt = now
    interval.failures = 0
  }
}
