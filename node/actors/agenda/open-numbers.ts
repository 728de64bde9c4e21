// The numbers of an actor's own calls that somebody may still ask for, and the next number to give.

import { type Agenda, numbersFrom } from '../../../checkpoint/records/agenda.ts'
import type { ActorKey } from '../../../mesh/ids.ts'

export class OpenNumbers {
  readonly #agenda: Agenda
  readonly #first: () => number
  #next = 0
  /**
   * Numbers of sends, ascending, because they are opened in this order. The dead letter of an alarm may come late, and its
   * number is still among those of the alarms.
   */
  #sends: Map<number, ActorKey> | undefined
  #byTarget: Map<ActorKey, Set<number>> | undefined
  #alarms: Set<number> | undefined

  /** `generation` and `epoch` belong to the home (agenda Q2). */
  constructor(agenda: Agenda, generation: () => number, epoch: number) {
    this.#agenda = agenda
    this.#first = () => numbersFrom(generation(), epoch)
    for (const { n, target } of [...agenda.sends()].sort((a, b) => a.n - b.n)) this.openSend(n, target)
    for (const { n } of agenda.alarms()) if (n > 0) this.openAlarm(n)
  }

  /** Returns a new number, higher than all before (agenda Q2). Some numbers are never used. */
  take(): number {
    this.#next = Math.max(this.#next, this.#agenda.last, this.#first()) + 1
    return this.#next
  }

  /** A number that is open already keeps its place, and gets another target. */
  openSend(n: number, target: ActorKey): void {
    this.#leaveTarget(n)
    this.#sends ??= new Map()
    this.#sends.set(n, target)
    this.#byTarget ??= new Map()
    this.#byTarget.set(target, (this.#byTarget.get(target) ?? new Set()).add(n))
  }

  openAlarm(n: number): void {
    this.#alarms ??= new Set()
    this.#alarms.add(n)
  }

  close(n: number): void {
    this.#alarms?.delete(n)
    this.#leaveTarget(n)
    this.#sends?.delete(n)
  }

  #leaveTarget(n: number): void {
    const target = this.#sends?.get(n)
    if (target === undefined) return
    const numbers = this.#byTarget?.get(target)
    numbers?.delete(n)
    if (numbers?.size === 0) this.#byTarget?.delete(target)
  }

  /** The lowest open number; if none is open, a number above all that were given. */
  lowest(): number {
    return Math.min(firstOf(this.#sends?.keys()) ?? this.#above(), ...(this.#alarms ?? []))
  }

  lowestTo(target: ActorKey): number {
    return firstOf(this.#byTarget?.get(target)) ?? this.#above()
  }

  #above(): number {
    return Math.max(this.#next, this.#agenda.last) + 1
  }
}

function firstOf(numbers: Iterable<number> | undefined): number | undefined {
  for (const n of numbers ?? []) return n
  return undefined
}
