// A read that stays fresh, as an app sees it.

/** What a watch knows at one moment. */
export interface WatchState<T> {
  /** Undefined until `hasValue`. It is frozen. A Map, Set, Date, URL, RegExp or binary data cannot be, so each watch has its own copies. */
  readonly value: T | undefined
  readonly hasValue: boolean
  /** See {@link Watch.live}. */
  readonly live: boolean
  /** It was closed, or has failed with `error`. */
  readonly isOver: boolean
  readonly error: Error | undefined
  /** Names the record of the watched actor from which the value comes: `<incarnation>.<epoch>.<record>`. */
  readonly position: string | undefined
  /** Opaque. Names the records of relaxed actors from which the value comes, so that `restarts` can tell of their loss. */
  readonly lineage?: string | undefined
  /** See {@link Watch.restarts}. */
  readonly restarts: number
  /** It is a live query: its method is asynchronous, so a change of any actor may concern it. */
  readonly isQuery?: true
}

/**
 * The result of a method, again and again: `for await (const view of room.watch.view()) …`.
 *
 * The first value is as fresh as a read. Values come only from durable state and never go back, also through moves and
 * failovers. The newest always arrives; those between may be skipped. Unchanged parts of a value keep their identity.
 *
 * Under a relaxed `durability`, values run ahead of the disk like the answers of calls, and `restarts` says if a failover takes
 * one back. A watch that a method begins, or whose reference has `durability: 'synced'`, still shows only durable state.
 *
 * An asynchronous method is a live query. It may read indexes and call read-only methods of other actors, and runs again
 * when one of their results changes. All of the above then holds for them, too.
 *
 * It runs while a loop, a listener or `fresh()` uses it. It ends with the error of the method, with ACTOR_DIED if the
 * actor is stopped or deleted, and with MESH_UNAVAILABLE if the node closes.
 */
export interface Watch<T> extends AsyncIterable<T>, Disposable {
  /** False before the first value, and after 5 s without proof that the value is the newest. The watch keeps trying. */
  readonly live: boolean
  /**
   * How often records that it had shown were lost: unsaved ones of a relaxed `durability` in a failover, or any in a loss that an
   * operator has accepted. It grows together with the next value, and only then can a value be older than the last.
   */
  readonly restarts: number
  /** `listener` is called at each new value, each change of `live`, and at the end. Returns the function that unsubscribes. */
  subscribe(listener: (state: WatchState<T>) => void): () => void
  /**
   * Resolves when its value is at least as fresh as a read that begins now. Rejects with the error that ends the watch,
   * or with ACTOR_UNAVAILABLE after the `timeoutMs` of the reference.
   */
  fresh(): Promise<void>
  /** Ends it for good, and all loops over it. */
  close(): void
}

/** Can be watched on every actor, and gives the number of its newest record. It reveals no state, so every caller may. */
export const RECORD = '#record'
