// The options of a call.

import type { Duration } from './durations.ts'

/** Options of one call. A reference that has any cannot be passed, returned or stored (`UNSERIALISABLE_STATE`). */
export interface CallOptions {
  /**
   * The call gives up with `CALL_TIMEOUT` after this many milliseconds, including retries, and is aborted as by `signal`.
   * Without it, a call has 30 s, which begin anew while its method runs in a worker, makes checkpoints or waits for such a
   * call, and while the call is queued behind one. For a send, it limits only the time until that is stored.
   */
  readonly timeoutMs?: Duration
  /** Retries after a lost host. The call keeps its ID, so it takes effect once. Default -1: until the timeout. */
  readonly maxRetries?: number
  /**
   * Aborting it rejects the call at once with `CALL_CANCELLED`. If the call still waits for its turn, it never runs. If
   * it is running, its `this.context.signal` is aborted, and so are those of the calls that it made. If the
   * method returns within five seconds, its changes are kept. Otherwise the actor goes on without them.
   * A method with checkpoints that has called another actor since its last one is not aborted, and ends at its next.
   * Without checkpoints, a call with an `idempotencyKey` that has written to another actor is not aborted either, because it
   * would stay half done. It has five minutes from that write, or from its rerun.
   */
  readonly signal?: AbortSignal
  /**
   * The call's change, or the state that it saw, is on the disks of a majority before the answer, even under a relaxed
   * `durability` of the class. Otherwise that holds for every call. A watch shows only such state. Not for sends and connections (`BAD_INPUT`).
   */
  readonly durability?: 'synced'
  /**
   * Makes it safe to repeat the call, from any peer: for 24 hours, calls to this actor with the same key take effect
   * once, with the calls that they make, and get the first result. A call that threw leaves no key, unless it
   * had changed another actor: then a repeat gets its error. 1 to 2,048
   * characters. Errors: `KEY_REUSED` for another method or other arguments, `TOO_MANY_KEYS`. Not for sends and connections
   * (`BAD_INPUT`).
   */
  readonly idempotencyKey?: string
  /**
   * The user who has chosen the key. Equal keys of different owners are different keys. An owner gets only
   * a share of an actor's room for keys, and then `TOO_MANY_KEYS`. Also without a key, the owners of an app's calls take
   * turns at a busy actor, so only the calls of one owner keep their order. 1 to 2,048 characters.
   */
  readonly keyOwner?: string
  /** If the actor does not exist, the call fails with `NOT_FOUND` and creates nothing. Not for sends and watches (`BAD_INPUT`). */
  readonly mustExist?: boolean
}
