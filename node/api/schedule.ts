// `this.schedule` and `this.workflows` of the actor whose method is running.

import { inspect } from 'node:util'
import { type Duration, epochMillisecondsOf, type Time } from './durations.ts'
import { MeshError } from './errors.ts'
import { checkNames, millisecondsOf } from './option-names.ts'
import {
  type AlarmsView,
  type AlarmTime,
  type ContextOwner,
  callFor,
  type MethodOrName,
  methodName,
} from './running-call.ts'
import type { CronOptions, Schedule, ScheduledCall, ScheduleOptions } from './schedule-types.ts'
import type { Workflows } from './workflow-types.ts'

class ActorSchedule {
  readonly #owner: ContextOwner
  readonly #options: ScheduleOptions

  constructor(owner: ContextOwner, options: ScheduleOptions) {
    this.#owner = owner
    this.#options = options
  }

  at(when: Time, method: MethodOrName, ...args: unknown[]): string {
    return this.#set({ at: millisecondsIn(epochMillisecondsOf(when)) }, method, args)
  }
  after(ms: Duration, method: MethodOrName, ...args: unknown[]): string {
    return this.#set({ afterMs: millisecondsIn(millisecondsOf(ms, 'the time of an alarm')) }, method, args)
  }
  every(ms: Duration, method: MethodOrName, ...args: unknown[]): string {
    return this.#set(
      { afterMs: millisecondsIn(millisecondsOf(ms, 'the time of an alarm')), repeats: true },
      method,
      args,
    )
  }
  cron(expression: string, ...rest: unknown[]): string {
    const hasOptions = typeof rest[0] === 'object' && rest[0] !== null
    const [options, method, ...args] = (hasOptions ? rest : [{}, ...rest]) as [CronOptions, MethodOrName]
    checkNames(options, { timeZone: true }, 'options')
    return this.#set({ cron: String(expression), timeZone: String(options.timeZone || 'UTC') }, method, args)
  }
  with(options: ScheduleOptions): ActorSchedule {
    checkNames(options, { id: true }, 'options')
    return new ActorSchedule(this.#owner, { ...this.#options, ...options })
  }
  cancel(id: string): boolean {
    return this.#draft().cancel(id)
  }
  list(): readonly ScheduledCall[] {
    return callFor(this.#owner, 'this.schedule').alarms()
  }

  #set(when: AlarmTime, method: MethodOrName, args: readonly unknown[]): string {
    const draft = this.#draft()
    const name = methodName(this.#owner, method, draft)
    return draft.set(this.#options.id, when, name, args)
  }

  #draft(): AlarmsView {
    return callFor(this.#owner, 'this.schedule').changing('use this.schedule')
  }
}

/** JavaScript would take `null` for 0, and append a text from the environment to the present time. */
function millisecondsIn(time: unknown): number {
  if (typeof time === 'number') return time
  throw new MeshError(
    'BAD_INPUT',
    `the time of an alarm is ${inspect(time)}: give a number of milliseconds, or a Date or an Instant to schedule.at, and a Duration to schedule.after and schedule.every`,
  )
}

export const scheduleOf = <A extends ContextOwner>(owner: A): Schedule<A> =>
  new ActorSchedule(owner, {}) as Schedule<A>

export function workflowsOf(owner: ContextOwner): Workflows {
  const call = () => callFor(owner, 'this.workflows')
  return {
    start(id, method, ...args) {
      const taskQueue = call().changing('start a workflow')
      return taskQueue.workflows.start(id, methodName(owner, method, taskQueue), args)
    },
    cancel: (id) => call().changing('cancel a workflow').workflows.cancel(id),
    list: () => call().workflows(),
  }
}
