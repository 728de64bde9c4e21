// The options of a call.

/** Options of one call. */
export interface CallOptions {
  /**
   * The call gives up with `CALL_TIMEOUT` after this many milliseconds, including retries, and is aborted as by `signal`.
   * Default 30,000. Sends have no time limit, because nobody waits for them.
   */
  readonly timeoutMs?: number
  /** Retries after a lost host. The call keeps its ID, so it takes effect once. Default -1: until the time-out. */
  readonly retries?: number
  /**
   * Aborting it rejects the call at once with `CALL_CANCELLED`. If the call still waits for its turn, it never runs. If
   * it is running, its `this.context.signal` is aborted, and so are those of the calls that it made. If the
   * method returns within five seconds, its changes are kept. Otherwise the actor goes on without them.
   */
  readonly signal?: AbortSignal
  /**
   * How durable the call's change, or the state that it saw, must be before the answer, if that is more than the type
   * asks for. `'replicated'`: a majority of the keepers has its record, even under a relaxed `checkpoint`. `'synced'`:
   * it is also on the disks of a majority. Not for sends and generators (`BAD_INPUT`).
   */
  readonly durability?: Durability
}

export type Durability = 'replicated' | 'synced'
