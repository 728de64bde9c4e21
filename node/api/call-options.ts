// The options of a call, and the receipt that can accompany its result.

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
   * For read-only methods: how old the state may be. If the host has confirmed it within that time, the caller's peer
   * answers from its own copy, otherwise the host does (docs/guarantees.md). The state is always durable, and never
   * older than one that this peer has already seen. Ignored inside actors, and for classes with `onActivate`.
   */
  readonly reads?: { readonly maxLagMs: number }
  /**
   * How durable the call's change, or the state that it saw, must be before the answer, if that is more than the type
   * asks for. `'replicated'`: a majority of the keepers has its record, even under a relaxed `checkpoint`. `'synced'`:
   * it is also on the disks of a majority. Not for sends and generators (`BAD_INPUT`).
   */
  readonly durability?: Durability
  /** The call resolves with `{ value, receipt }` instead of its result. Not for sends and generators (`BAD_INPUT`). */
  readonly receipt?: boolean
}

export type Durability = 'replicated' | 'synced'

/** Where a call's change, or the state that it saw, is stored, at the moment of the answer. */
export interface Receipt {
  /** Number of the actor's record with the call's change, or of the last record that the call saw. */
  readonly record: number
  /** The journal and block with that record, or with a later one that includes it; '' and -1 if it is not written yet. */
  readonly journal: string
  readonly block: number
  /** IDs of the peers that had acknowledged that block. */
  readonly keepers: readonly string[]
  /** `'unsaved'`: answered before it was written, because of a relaxed `checkpoint`. */
  readonly durability: Durability | 'unsaved'
}

/** The result of a call with `receipt`. */
export interface Receipted<Value> {
  readonly value: Value
  readonly receipt: Receipt
}
