// The calls that wait for one actor, by caller.
//
// - [callers-take-turns] Callers take turns. However many calls one of them sends, the first call of another one waits
//   for at most one call of each caller.
// - [fifo-per-caller] Calls of one caller keep their order.
// - [shed-largest-caller] If the mailbox is full, the caller with most waiting calls loses its newest one, to make room
//   for another caller.

import { invariant, must } from '../../../../mesh/invariant.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Debounce } from '../../../ports/timing.ts'
import type { TypeInfo } from '../../type/type-info.ts'
import { LONG_CALL_MS } from '../shared/drain.ts'

export class Mailbox<Call> {
  /** The callers in the order of their turns, each with at least one call. Made on demand: a host has many idle actors. */
  #callers: Map<string, Call[]> | undefined
  #size = 0

  get size(): number {
    return this.#size
  }

  get callers(): number {
    return this.#callers?.size ?? 0
  }

  *[Symbol.iterator](): Iterator<Call> {
    for (const waiting of this.#callers?.values() ?? []) yield* waiting
  }

  /** The call whose turn is next. */
  get first(): Call | undefined {
    return this.#callers?.values().next().value?.[0]
  }

  /** The caller's call that has waited longest. */
  firstOf(caller: string): Call | undefined {
    return this.#callers?.get(caller)?.[0]
  }

  push(caller: string, call: Call): void {
    this.#size++
    this.#callers ??= new Map()
    const waiting = this.#callers.get(caller)
    if (waiting === undefined) this.#callers.set(caller, [call])
    else waiting.push(call)
  }

  shift(): Call | undefined {
    if (this.#callers === undefined) return undefined
    for (const [caller, waiting] of this.#callers) {
      invariant(waiting.length > 0, 'a mailbox lists only callers with waiting calls')
      this.#size--
      const call = waiting.shift() // [fifo-per-caller]
      this.#callers.delete(caller)
      if (waiting.length > 0) this.#callers.set(caller, waiting) // [callers-take-turns]
      if (this.#size === 0) this.#callers = undefined
      return call
    }
    return undefined
  }

  /** False if the call does not wait here. */
  remove(caller: string, call: Call): boolean {
    const waiting = this.#callers?.get(caller) ?? []
    const index = waiting.indexOf(call)
    if (index < 0) return false
    this.#size--
    waiting.splice(index, 1)
    if (waiting.length === 0) this.#callers?.delete(caller)
    return true
  }

  /** Sheds the newest call of the caller with most calls. Undefined if `caller`, with one more call, would have as many. */
  giveWay(caller: string, stays?: (call: Call) => boolean): Call | undefined {
    let most: Call[] = []
    for (const waiting of this.#callers?.values() ?? []) if (waiting.length > most.length) most = waiting
    const own = this.#callers?.get(caller)?.length ?? 0
    if (most.length <= own + 1) return undefined // [shed-largest-caller]
    if (stays?.(must(most.at(-1), 'the newest call'))) return undefined
    this.#size--
    return most.pop()
  }

  /** Removes all calls, in the order of their turns. */
  takeAll(): Call[] {
    const all: Call[] = []
    for (let call = this.shift(); call !== undefined; call = this.shift()) all.push(call)
    return all
  }
}

/** Whether reads of the class may overtake. Their second object would lack what `onActivate` sets, and what is `volatile`. */
export const mayOvertake = ({ ownState, isolation, hooks, volatile }: TypeInfo): boolean =>
  ownState && isolation !== undefined && !hooks.has('onActivate') && volatile.size === 0

interface WaitingRead {
  /** False once the read has had its turn, or was answered. */
  readonly isWaiting: () => boolean
  readonly overtake: () => void
}

/**
 * The reads of a class with `getState` wait in the mailbox [own-state-is-exclusive], which may take hours. If the class has a
 * worker, they overtake a long method instead, and run on a second object (workers/reader.ts).
 */
export class Overtaking {
  readonly #look: Debounce
  #reads: WaitingRead[] = []

  /** `isHeldUp`: a long method has the turn. */
  constructor(clock: Clock, isHeldUp: () => boolean) {
    this.#look = new Debounce(clock, LONG_CALL_MS, () => {
      this.#reads = this.#reads.filter(({ isWaiting }) => isWaiting())
      if (isHeldUp()) for (const { overtake } of this.#reads.splice(0)) overtake()
      else if (this.#reads.length > 0) this.#look.ask()
    })
  }

  add(read: WaitingRead): void {
    this.#reads.push(read)
    this.#look.ask()
  }
}
