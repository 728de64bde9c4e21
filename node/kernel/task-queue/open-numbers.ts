// Numbers an actor's own calls. A number is open while its call may be repeated; the lowest is the low-water mark.

import { openNumberOf, type TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { Ascending, type Place } from '../call/call-numbers.ts'

/**
 * More sends and alarms than one owner has time for. If there were still more, they would only reach into the next
 * epoch's numbers.
 */
const NUMBERS_PER_EPOCH = 2 ** 25
/** More changes of owner than an actor will see, but few enough that 64 rescues of the registry fit into a safe integer. */
const EPOCHS_PER_GENERATION = 2 ** 22

/**
 * All numbers that an owner assigns are above this one [task-numbers-increase]. `generation`: rescues, each of which may
 * reuse epochs.
 */
export const numbersFrom = (generation: number, epoch: number): number =>
  (generation * EPOCHS_PER_GENERATION + epoch) * NUMBERS_PER_EPOCH

interface OpenSend {
  readonly target: ActorKey
  readonly amongAll: Place
  readonly amongOwn: Place
}

export class OpenNumbers {
  readonly #taskQueue: TaskQueue
  readonly #first: () => number
  #next = 0
  /**
   * Numbers of sends, ascending, because they are opened in this order. The dead letter of an alarm may come late, and its
   * number is still among those of the alarms.
   */
  readonly #all = new Ascending()
  readonly #byTarget = new Map<ActorKey, Ascending>()
  readonly #sends = new Map<number, OpenSend>()
  #runs: Set<number> | undefined

  /** `generation` and `epoch` belong to the owner [task-numbers-increase]. */
  constructor(taskQueue: TaskQueue, generation: () => number, epoch: number) {
    this.#taskQueue = taskQueue
    this.#first = () => numbersFrom(generation(), epoch)
    for (const { n, target } of [...taskQueue.sends()].sort((a, b) => a.n - b.n)) this.openSend(n, target)
    for (const { n } of taskQueue.alarms()) this.openRun(n)
    for (const call of taskQueue.calls()) this.openRun(openNumberOf(call))
    for (const n of taskQueue.sections.openNumbers) this.openRun(n)
  }

  /** Returns a new number, higher than all before [task-numbers-increase]. Some numbers are never used. */
  take(): number {
    this.#next = Math.max(this.#next, this.#taskQueue.last, this.#first()) + 1
    return this.#next
  }

  /** A number that is open already keeps its place, and gets another target. */
  openSend(n: number, target: ActorKey): void {
    const known = this.#sends.get(n)
    if (known !== undefined) this.#leaveTarget(known)
    const own = this.#byTarget.get(target) ?? new Ascending()
    this.#byTarget.set(target, own)
    this.#sends.set(n, { target, amongAll: known?.amongAll ?? this.#all.add(n), amongOwn: own.add(n) })
  }

  /** For the run of an alarm, a call in the task queue, or work in a section. 0 is no number. */
  openRun(n: number): void {
    if (n === 0) return
    this.#runs ??= new Set()
    this.#runs.add(n)
  }

  close(n: number): void {
    this.#runs?.delete(n)
    const send = this.#sends.get(n)
    if (send === undefined) return
    this.#sends.delete(n)
    this.#all.remove(send.amongAll)
    this.#leaveTarget(send)
  }

  #leaveTarget({ target, amongOwn }: OpenSend): void {
    const own = this.#byTarget.get(target)!
    own.remove(amongOwn)
    if (own.lowest === undefined) this.#byTarget.delete(target)
  }

  /** The lowest open number; if none is open, a number above all that were given. */
  lowest(): number {
    return Math.min(this.#all.lowest ?? this.#above(), ...(this.#runs ?? []))
  }

  /** The same without one number, whose nested calls are never made again. */
  lowestBut(n: number): number {
    const others = [...this.#sends.keys(), ...(this.#runs ?? [])].filter((other) => other !== n)
    return others.reduce((a, b) => Math.min(a, b), this.#above())
  }

  lowestTo(target: ActorKey): number {
    return this.#byTarget.get(target)?.lowest ?? this.#above()
  }

  #above(): number {
    return Math.max(this.#next, this.#taskQueue.last) + 1
  }
}
