// Assertions of our own rules. A peer that has broken one stops, as after a failed disk, and the others recover its
// actors. A rule about one actor halts only that actor.
// Never assert what a peer's message or an app's code can make false: that would let them stop this peer.
//
// - [bug-is-never-swallowed] Work that has several steps goes on after an error only if it expects that error. After a bug, some
//   of the steps are missing. So a `catch` around such work passes the error to `failIfBug` or `failIfBroken`.

export class InvariantError extends Error {
  override readonly name = 'InvariantError'

  constructor(rule: string) {
    super(
      `an invariant is broken: ${rule}. That is a bug in actor-mesh. Start this peer again, and please report the error with its stack`,
    )
  }
}

export interface Stoppable {
  /** Stops this peer, or halts this actor, at once. */
  fail(error: Error): void
}

/**
 * Throws {@link InvariantError} unless the rule holds. In mesh/, that ends the step, and the driver stops the peer
 * without the step's effects. Elsewhere a `catch` could swallow the error, so pass `owner`, which is stopped first.
 */
export function invariant(holds: boolean, rule: string, owner?: Stoppable): asserts holds {
  if (holds) return
  const error = new InvariantError(rule)
  owner?.fail(error)
  throw error
}

/** Stops `owner` if `error` is a broken invariant. For a `catch` that also gets the errors of the app's code, of whatever class. */
export function failIfBroken(error: unknown, owner: Stoppable | undefined): void {
  if (error instanceof InvariantError) owner?.fail(error)
}

/**
 * Like {@link failIfBroken}, but also for the errors that JavaScript throws at faulty code. For a `catch` around our own code only.
 * What such code expects has other classes: a closed or fenced mesh, an actor that has left, or the error of another peer.
 */
export function failIfBug(error: unknown, owner: Stoppable | undefined): void {
  if (BUGS.some((kind) => error instanceof kind)) owner?.fail(error as Error)
}

const BUGS = [InvariantError, TypeError, RangeError, ReferenceError] as const

/**
 * Returns a value that our own rules say is there, where `value!` would let an `undefined` travel on. `what` names the value for
 * the {@link InvariantError}, as in `must(mesh.registry, 'the registry')`.
 */
export function must<Value>(value: Value | undefined | null, what: string): Value {
  if (value === undefined || value === null) throw new InvariantError(`${what} has to exist`)
  return value
}
