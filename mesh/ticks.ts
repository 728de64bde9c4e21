// When the core needs its next tick. Roles set no timers: each compares its deadlines with `now` at a tick. So a peer that
// has work ticks every `tickMs`. A peer at rest leaves out all ticks but those for its next probe or heartbeat:
//
//     at work   | | | | | | | | | | | | | | | | | | | | | | | |
//     at rest   |               |   |           | | | | | | | |
//               probe       probe   heartbeat  ^ a link closes
//
// - [only-routine-rests] This file lists the inputs and effects of a healthy mesh without calls. Any other one brings
//   all ticks back, so a role need not announce its deadlines, and cannot forget to.
// - [sleep-is-bounded] Every tick runs all roles, and no sleep is longer than a heartbeat, or than `aloneMs` for a peer
//   that is alone. So a deadline that falls into a sleep is met late, but never lost.

import type { Effect } from './effect.ts'
import type { MeshInput } from './input.ts'
import type { MeshMessage } from './messages.ts'
import type { MeshSettings } from './settings.ts'

/** A deadline that is a whole number of ticks away must not slip to the next tick by a rounding error. */
const ROUNDING_MS = 1e-6

export interface TickOutlook {
  /** This peer is the head, and knows no other peer that is connected or alive. */
  isAlone(): boolean
  /** The earliest deadline of probes, heartbeats and confirmation rounds. While it is in the past, no tick is left out. */
  nextDeadline(): number
}

export class TickSchedule {
  readonly #settings: MeshSettings
  readonly #outlook: TickOutlook
  #tickedAt: number | undefined
  /** The timer fires this many times `tickMs` after `#tickedAt`. */
  #ticks = Number.POSITIVE_INFINITY
  #restsFrom = Number.NEGATIVE_INFINITY
  #aloneUntil: number | undefined

  constructor(settings: MeshSettings, outlook: TickOutlook) {
    this.#settings = settings
    this.#outlook = outlook
  }

  /** The end of the present sleep, if this peer is alone and so skips its probes and heartbeats, too. */
  get aloneUntil(): number | undefined {
    return this.#aloneUntil
  }

  /** A sleep alone has left out a tick, at which a probe or a heartbeat may have been due. */
  owesTick(now: number): boolean {
    return this.#aloneUntil !== undefined && this.sinceTickMs(now) >= this.#settings.tickMs
  }

  sinceTickMs(now: number): number {
    return now - (this.#tickedAt ?? now)
  }

  /** Something has changed or failed. No tick is left out until the grace periods that begin now have ended. */
  alert(now: number): void {
    const { absentPeerGraceMs, heartbeatMs } = this.#settings
    this.#restsFrom = Math.max(this.#restsFrom, now + absentPeerGraceMs + heartbeatMs)
  }

  /** After each step. Returns the time until the next tick, or undefined if the timer stays as it is. */
  after(input: MeshInput, effects: readonly Effect[], now: number): number | undefined {
    const { tickMs, heartbeatMs, headTimeoutMs } = this.#settings
    this.#noteWork(input, effects, now)
    if (input.type === 'tick' || this.#tickedAt === undefined) {
      this.#tickedAt = now
      this.#ticks = Number.POSITIVE_INFINITY
    }
    const sleptMs = now - this.#tickedAt
    if (sleptMs > (this.#ticks - 1) * tickMs) return undefined // No earlier tick is left to choose.
    const isAtRest = now > this.#restsFrom
    const isAlone = isAtRest && this.#outlook.isAlone()
    // Below `headTimeoutMs`, or a peer that is alone would miss its own heartbeat.
    const aloneMs = (2 * headTimeoutMs) / 3
    let sleepMs = 0
    if (isAlone) sleepMs = aloneMs
    else if (isAtRest) sleepMs = Math.min(this.#outlook.nextDeadline() - this.#tickedAt, heartbeatMs) // [sleep-is-bounded]
    const ticks = Math.max(1, Math.ceil((Math.max(sleepMs, sleptMs) - ROUNDING_MS) / tickMs))
    if (ticks >= this.#ticks) return undefined
    this.#ticks = ticks
    this.#aloneUntil = isAlone ? this.#tickedAt + ticks * tickMs : undefined
    return ticks * tickMs - sleptMs
  }

  /** [only-routine-rests] */
  #noteWork(input: MeshInput, effects: readonly Effect[], now: number): void {
    // Whatever an input begins is first repeated within two `resendMs`. The effects of that retry then raise the alert.
    if (!isRoutineInput(input)) this.#restsFrom = Math.max(this.#restsFrom, now + 2 * this.#settings.resendMs)
    else if (!effects.every(isRoutineEffect)) this.alert(now)
  }
}

/** Idle watches confirm their journal at each beat. */
const ROUTINE_INPUTS = new Set<MeshInput['type']>(['tick', 'load', 'confirmJournal'])
const ROUTINE_KINDS = new Set<MeshMessage['kind']>(['ping', 'pong', 'view', 'mirror', 'confirm', 'confirmed'])

const isRoutineMessage = (message: MeshMessage): boolean =>
  message.kind === 'records' ? message.blocks.length === 0 : ROUTINE_KINDS.has(message.kind)

const isRoutineInput = (input: MeshInput): boolean =>
  input.type === 'message' ? isRoutineMessage(input.message) : ROUTINE_INPUTS.has(input.type)

const isRoutineEffect = (effect: Effect): boolean =>
  effect.type === 'send' ? isRoutineMessage(effect.message) : effect.type === 'confirmed'
