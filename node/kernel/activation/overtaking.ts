// The reads of a class with `getState` wait for their turn [own-state-is-exclusive], which may be hours away. If
// the class has a thread, they overtake a long method instead, and run on a second object (workers/reader.ts).

import type { Clock } from '../../ports/ports.ts'
import { Debounce } from '../../ports/timing.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { LONG_CALL_MS } from './drain.ts'

/** The second object gets only the stored state, so it would lack what `onActivate` sets, and what is `volatile`. */
export const mayOvertake = ({ ownState, isolation, hooks, volatile }: TypeInfo): boolean =>
  ownState && isolation !== undefined && !hooks.has('onActivate') && volatile.size === 0

interface WaitingRead {
  /** False once it has had its turn, or was answered. */
  readonly isWaiting: () => boolean
  readonly overtake: () => void
}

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
