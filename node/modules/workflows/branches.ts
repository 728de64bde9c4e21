// The branches of one run: its method, and each function that it has given to `flow.race` or `flow.all`.
//
// JavaScript does not tell whether anybody still awaits a promise. When the sleep is over in
//
//     await Promise.race([flow.until('reply', () => this.state.inbox.shift()), flow.sleep('limit', DAY)])
//
// the wait stays open, and would take the next message for nobody. But a workflow awaits nothing except its names. So if
// a branch has one open name, it awaits that one. And if it has begun several at once, it cannot go on before one ends.
//
// - [only-awaited-waits-take] A wait takes something out of the state only in these two cases, which must also hold for
//   the branches around its own. Otherwise the workflow fails, and the state keeps the message.

import { invariant } from '../../../mesh/invariant.ts'
import type { BranchId, Site } from './flow-requests.ts'

/** A `flow.race` or `flow.all`. In the branch around it, it counts as one name. */
export interface Fork {
  readonly number: number
  readonly parent: FlowBranch
  readonly branches: Map<string, FlowBranch>
  /** It has `cancellable: false`, which holds for all that is in it. */
  readonly isShielded: boolean
  /** The key of the branch that has won, if it is a race. */
  readonly winner: () => string | undefined
}

export class FlowBranch {
  readonly key: string
  /** Undefined for the method. */
  readonly fork: Fork | undefined
  /** Its function has returned or thrown. */
  isOver = false
  /** It is cancelled, and a name has told its code so. */
  hasGotCancellation = false
  /** The numbers of its open names and forks. */
  readonly #open = new Set<number>()
  /** The batch of all that is open, if they have the same one and none of it has ended. */
  #batch: number | undefined

  constructor(key = '', fork?: Fork) {
    this.key = key
    this.fork = fork
  }

  enter(number: number, { batch }: Site): void {
    this.#batch = this.#open.size === 0 || batch === this.#batch ? batch : undefined
    this.#open.add(number)
  }

  leave(number: number): void {
    if (this.#open.delete(number)) this.#batch = undefined
  }

  /** For a branch of `flow.all` that is over. Like `Promise.all`, that ends with its last branch, or its first error. */
  join(hasThrown: boolean): void {
    if (hasThrown || this.fork?.branches.values().every(({ isOver }) => isOver))
      this.fork?.parent.leave(this.fork.number)
  }

  /** The code certainly awaits what is open here [only-awaited-waits-take]. */
  get isAwaited(): boolean {
    return this.#path.every((each) => each.#isWanted && (each.#open.size === 1 || each.#batch !== undefined))
  }

  /** No other name could race with the one that is open here. */
  get isSequential(): boolean {
    return this.#path.every((each) => each.#isWanted && each.#open.size === 1)
  }

  get hasLost(): boolean {
    return (this.fork?.winner() ?? this.key) !== this.key
  }

  get isShielded(): boolean {
    return this.#path.some(({ fork }) => fork?.isShielded)
  }

  /** It is a loser of that race, or within one. */
  hasLostIn(race: Fork): boolean {
    return this.#path.some((each) => each.fork === race && each.hasLost)
  }

  isWithin(other: FlowBranch): boolean {
    return this.#path.includes(other)
  }

  /** The innermost cancelled branch whose cancellation reaches this one. */
  cancelledWith(isWorkflowCancelled: boolean): FlowBranch | undefined {
    if (this.fork === undefined) return isWorkflowCancelled ? this : undefined
    if (this.hasLost) return this
    return this.fork.isShielded ? undefined : this.fork.parent.cancelledWith(isWorkflowCancelled)
  }

  get #isWanted(): boolean {
    return !this.isOver && (this.fork === undefined || this.fork.parent.#open.has(this.fork.number))
  }

  /** It, and the branches around it. */
  get #path(): readonly FlowBranch[] {
    return this.fork === undefined ? [this] : [this, ...this.fork.parent.#path]
  }
}

export class Branches {
  readonly method = new FlowBranch()
  readonly #forks = new Map<number, Fork>()

  at(id: BranchId | undefined): FlowBranch {
    const branch = id === undefined ? this.method : this.#forks.get(id.fork)?.branches.get(id.key)
    invariant(branch !== undefined, 'a fork is announced before its branches run')
    return branch
  }

  fork(keys: readonly string[], about: Omit<Fork, 'branches'>): Fork {
    const fork: Fork = { ...about, branches: new Map() }
    for (const key of keys) fork.branches.set(key, new FlowBranch(key, fork))
    this.#forks.set(fork.number, fork)
    return fork
  }
}
