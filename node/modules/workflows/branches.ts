// The branches of one run: its method, and each function that it has given to `flow.race` or `flow.all`.
//
// JavaScript does not tell whether anybody still awaits a promise. When the sleep is over in
//
//     await Promise.race([flow.until('reply', () => this.state.inbox.shift()), flow.sleep('limit', DAY)])
//
// the wait stays open, and would take the next message for nobody. But a workflow awaits nothing except its names (run.ts). So a
// branch with one open name awaits that name. And a branch that has begun several at once cannot go on before one of them ends.
//
// - [only-awaited-waits-take] A wait takes something out of the state only in these two cases, which must also hold for
//   the branches around its own. Otherwise the workflow fails, and the state keeps the message.

import { invariant } from '../../../mesh/invariant.ts'
import type { BranchId, Site } from './flow-requests.ts'

/** A `flow.race` or `flow.all`. In its parent branch, the whole fork counts as one open name. */
export interface Fork {
  readonly number: number
  readonly parent: FlowBranch
  readonly branches: Map<string, FlowBranch>
  /** The fork has `cancellable: false`, so a cancellation from outside reaches none of its branches. */
  readonly isShielded: boolean
  /** The key of the winning branch. Undefined for `flow.all`, and while the race is open. */
  readonly winner: () => string | undefined
}

export class FlowBranch {
  readonly key: string
  /** Undefined for the root branch, which is the workflow's method itself. */
  readonly fork: Fork | undefined
  /** The branch's function has returned or thrown. */
  isOver = false
  /** The branch is cancelled, and its code has already seen a name reject with that cancellation. */
  hasGotCancellation = false
  /** The `closure` numbers of the branch's open names, and the numbers of its open forks. */
  readonly #open = new Set<number>()
  /** The `Site.batch` that all open names share. Undefined if they were begun at different times, or one has ended. */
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

  /** Call it when a branch of `flow.all` has ended. Like `Promise.all`, the fork ends with its last branch or first error. */
  join(hasThrown: boolean): void {
    if (hasThrown || this.fork?.branches.values().every(({ isOver }) => isOver))
      this.fork?.parent.leave(this.fork.number)
  }

  /** Whether the code certainly awaits this branch's open names, so that a wait may take a value [only-awaited-waits-take]. */
  get isAwaited(): boolean {
    return this.#path.every((each) => each.#isWanted && (each.#open.size === 1 || each.#batch !== undefined))
  }

  /** Whether this branch and each around it have exactly one open name or fork, so that nothing runs beside that name. */
  get isSequential(): boolean {
    return this.#path.every((each) => each.#isWanted && each.#open.size === 1)
  }

  get hasLost(): boolean {
    return (this.fork?.winner() ?? this.key) !== this.key
  }

  get isShielded(): boolean {
    return this.#path.some(({ fork }) => fork?.isShielded)
  }

  /** Whether this branch, or one around it, has lost `race`. */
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

  /** This branch and its ancestors, the innermost first. */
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
