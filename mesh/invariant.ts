// Assertions of our own rules. A peer that has broken one stops, as after a failed disk, and the others recover its
// actors. A rule about one actor halts only that actor.
// Never assert what a peer's message or an app's code can make false: that would let them stop this peer.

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

/**
 * Returns a value that our own rules say is there, where `value!` would let an `undefined` travel on. `what` names the value for
 * the {@link InvariantError}, as in `must(mesh.registry, 'the registry')`.
 */
export function must<Value>(value: Value | undefined | null, what: string): Value {
  if (value === undefined || value === null) throw new InvariantError(`${what} has to exist`)
  return value
}
