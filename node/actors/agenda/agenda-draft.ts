// A running call's view of its actor's agenda. Its changes become part of the call's record, or are dropped if the method throws.

import type { Agenda, AgendaChange, AlarmEntry } from '../../../checkpoint/records/agenda.ts'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { AgendaFullError, BadInputError, TooLargeError } from '../../api/errors.ts'
import type { AlarmTime } from '../../api/running-call.ts'
import type { ScheduledCall } from '../../api/schedule-types.ts'
import { traceForLater } from '../../tracing.ts'
import type { Target } from '../call/target.ts'
import { encodeArguments } from '../call/target.ts'
import { checkMethod, type TypeInfo } from '../type/type-info.ts'
import {
  MAX_AHEAD_MS,
  MAX_ALARM_BYTES,
  MAX_ALARMS,
  MAX_ID_LENGTH,
  MAX_SEND_BYTES,
  MAX_SENDS,
  MIN_INTERVAL_MS,
} from './limits.ts'

export interface AgendaDraftInit {
  readonly agenda: Agenda
  readonly info: TypeInfo
  /** Makes references in arguments usable. */
  readonly makeRef: MakeRef
  /** The next number (agenda Q2). */
  readonly take: () => number
  /** Wall-clock milliseconds. */
  readonly wall: () => number
  /** The incarnation of an actor that a send means at this moment; see {@link SendEntry}. */
  readonly lifeOf: (target: Target) => number
}

export class AgendaDraft {
  readonly changes: AgendaChange[] = []
  readonly info: TypeInfo
  readonly #init: AgendaDraftInit
  /** The alarms that were changed, in their new form. Made on demand, because few calls change any. */
  #changed: Map<string, AlarmEntry | undefined> | undefined
  #sends = 0
  #sendBytes = 0

  /** `first`: a change of the agenda that the call makes in any case, if it succeeds. */
  constructor(init: AgendaDraftInit, first?: AgendaChange) {
    this.#init = init
    this.info = init.info
    if (first !== undefined) this.#change(first)
  }

  get #alarms(): Map<string, AlarmEntry | undefined> {
    this.#changed ??= new Map()
    return this.#changed
  }

  /** Throws AgendaFullError. */
  send(target: Target, method: string, args: Uint8Array): void {
    const { agenda, info, take, lifeOf } = this.#init
    const bytes = this.#sendBytes + args.length + target.init.length
    if (agenda.sendCount + this.#sends >= MAX_SENDS || agenda.sendBytes + bytes > MAX_SEND_BYTES) {
      throw new AgendaFullError(
        `${info.name} has ${agenda.sendCount + this.#sends} undelivered sends of ${agenda.sendBytes + this.#sendBytes} bytes, and the limits are ${MAX_SENDS} and ${MAX_SEND_BYTES}. Send less at a time, or call and await the answers`,
      )
    }
    this.#sends++
    this.#sendBytes = bytes
    this.#change(['send', take(), target.key, lifeOf(target), method, args, target.init, ...traceForLater()])
  }

  /** Returns the ID. Throws BadInputError, UnknownMethodError, TooLargeError or AgendaFullError. */
  set(id: string | undefined, when: AlarmTime, method: string, values: readonly unknown[]): string {
    const { agenda, info, take, wall } = this.#init
    checkMethod(info, method, 'alarm')
    const now = wall()
    const at = 'at' in when ? when.at : now + when.afterMs
    const every = 'afterMs' in when && when.repeats ? when.afterMs : undefined
    checkTime(info, at - now, every)
    const args = encodeArguments(values, `${info.name}.${method}`)
    if (args.length > MAX_ALARM_BYTES) {
      throw new TooLargeError(
        `the arguments of an alarm of ${info.name} take ${args.length} bytes, over the limit of ${MAX_ALARM_BYTES}. Keep them in the state`,
      )
    }
    if (id !== undefined) checkId(id)
    const isNew = id === undefined || this.#find(id) === undefined
    if (isNew && this.#count() >= MAX_ALARMS) {
      throw new AgendaFullError(
        `${info.name} has ${MAX_ALARMS} alarms, which is its limit (${agenda.alarmCount} before this call). Give alarms that replace each other the same id, or keep a list in the state and use one alarm`,
      )
    }
    const drawn = id === undefined ? take() : 0
    const own = id ?? `#${drawn}`
    this.#change(['set', own, at, every ?? 0, method, args, drawn, ...traceForLater()])
    return own
  }

  /** Whether there was one. */
  cancel(id: string): boolean {
    if (this.#find(id) === undefined) return false
    this.#change(['gone', id])
    return true
  }

  /** By time. */
  list(): readonly ScheduledCall[] {
    const untouched = [...this.#init.agenda.alarms()].filter(({ id }) => !this.#alarms.has(id))
    return [...untouched, ...this.#alarms.values()]
      .flatMap((alarm) => alarm ?? [])
      .sort((a, b) => a.at - b.at)
      .map(({ id, at, every, method, args, failures }) => ({
        id,
        at: new Date(at),
        everyMs: every === 0 ? undefined : every,
        method,
        args: decodeUser(args, this.#init.makeRef) as readonly unknown[],
        failures,
      }))
  }

  #find(id: string): AlarmEntry | undefined {
    return this.#alarms.has(id) ? this.#alarms.get(id) : this.#init.agenda.alarm(id)
  }

  #count(): number {
    let count = this.#init.agenda.alarmCount
    for (const [id, alarm] of this.#alarms) {
      if (this.#init.agenda.alarm(id) !== undefined) count--
      if (alarm !== undefined) count++
    }
    return count
  }

  #change(change: AgendaChange): void {
    this.changes.push(change)
    if (change[0] === 'gone') this.#alarms.set(change[1], undefined)
    if (change[0] !== 'set') return
    const [, id, at, every, method, args] = change
    this.#alarms.delete(id)
    this.#alarms.set(id, { id, at, every, method, args, n: 0, failures: 0 })
  }
}

function checkTime({ name }: TypeInfo, aheadMs: number, every: number | undefined): void {
  if (!(aheadMs <= MAX_AHEAD_MS))
    throw new BadInputError(
      `an alarm of ${name} can't be set ${Number.isNaN(aheadMs) ? 'at an invalid time' : `${aheadMs} ms ahead`}: times are in milliseconds, at most ten years ahead`,
    )
  if (every !== undefined && every < MIN_INTERVAL_MS)
    throw new BadInputError(
      `an interval of ${every} ms is too short for ${name}: the least is ${MIN_INTERVAL_MS} ms. For more frequent work, use a loop in your app`,
    )
}

function checkId(id: string): void {
  if (typeof id === 'string' && id !== '' && id.length <= MAX_ID_LENGTH && !id.startsWith('#')) return
  throw new BadInputError(
    `an alarm can't have the id ${JSON.stringify(id)}: give a text of 1 to ${MAX_ID_LENGTH} characters that does not begin with #`,
  )
}
