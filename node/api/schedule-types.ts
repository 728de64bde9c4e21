// The types of `this.schedule`.

import type { Duration, Time } from './durations.ts'

/** An alarm or interval. */
export interface ScheduledCall {
  readonly id: string
  /** The next time. */
  readonly at: Date
  /** Undefined unless it is an interval. */
  readonly everyMs: number | undefined
  /** The expression and the time zone, if it was set by `cron`. */
  readonly cron?: string
  readonly timeZone?: string
  readonly method: string
  readonly args: readonly unknown[]
  /** How often its method has thrown since it was due. */
  readonly failures: number
}

/** Options of an alarm. */
export interface ScheduleOptions {
  /** Replaces what was scheduled under this ID. At most 256 characters, not beginning with #. Default: a new ID. */
  readonly id?: string
}

/** Options of `cron`. */
export interface CronOptions {
  /** A name such as `'Europe/Berlin'`. Default `'UTC'`, because peers may be in different zones. */
  readonly timeZone?: string
}

/**
 * The alarms of one actor. `method` is a name, or the method itself (`this.schedule.after(1000, this.tick, 5)`), which
 * has its arguments checked. Each returns the ID. Times follow the host's clock, and late alarms run at once. The
 * method can run more than once, but changes the state once. A repeating alarm that is set again keeps its rhythm, and
 * is not added a second time. They throw BAD_INPUT, UNKNOWN_METHOD, TASK_QUEUE_FULL (1000
 * per actor) or TOO_LARGE (64 KiB of arguments).
 */
export interface Schedule<A> {
  /** Once, at a Date or at milliseconds since 1970. At most ten years ahead. A time in seconds is refused. */
  at<Args extends readonly unknown[]>(when: Time, method: (...args: Args) => unknown, ...args: Args): string
  at(when: Time, method: keyof A & string, ...args: unknown[]): string
  /** Once, after that many milliseconds. */
  after<Args extends readonly unknown[]>(
    ms: Duration,
    method: (...args: Args) => unknown,
    ...args: Args
  ): string
  after(ms: Duration, method: keyof A & string, ...args: unknown[]): string
  /** Repeatedly, first after that many milliseconds, at least 1000. If several runs were missed, one makes up for them. */
  every<Args extends readonly unknown[]>(
    ms: Duration,
    method: (...args: Args) => unknown,
    ...args: Args
  ): string
  every(ms: Duration, method: keyof A & string, ...args: unknown[]): string
  /**
   * Repeatedly, at the times of a cron expression: minute, hour, day, month and weekday, after optional seconds. A daily
   * time that summer time skips or repeats runs once. If several runs were missed, one makes up for them.
   */
  cron<Args extends readonly unknown[]>(
    expression: string,
    options: CronOptions,
    method: (...args: Args) => unknown,
    ...args: Args
  ): string
  cron(expression: string, options: CronOptions, method: keyof A & string, ...args: unknown[]): string
  cron<Args extends readonly unknown[]>(
    expression: string,
    method: (...args: Args) => unknown,
    ...args: Args
  ): string
  cron(expression: string, method: keyof A & string, ...args: unknown[]): string
  with(options: ScheduleOptions): Schedule<A>
  /** Whether there was an alarm with that ID. */
  cancel(id: string): boolean
  /** All that are scheduled, by time. */
  list(): readonly ScheduledCall[]
}
