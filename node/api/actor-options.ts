// The options that an actor class declares, and those for creating, restarting and deleting an actor.

/**
 * When an actor's changes are written.
 *
 * - `'every-call'` (default): before each call is answered. All guarantees hold.
 * - `{ everyMs, everyCalls }`, one of them or both: calls are answered at once, and written together after this time or
 *   this many calls. If the host is lost, so are the calls that it had not written. If the replicas are slow or out of
 *   reach, that can be twice as many, or all calls of twice this time. Beyond that, callers wait.
 * - `'manual'`: at `await this.checkpoint()`, and before the actor is passivated, moves or stops gracefully. If the
 *   host is lost, so are all calls since then.
 *
 * Only the caller can know of a lost call. A call that calls another actor, sends or schedules is written, with all
 * calls before it, before it is answered. So is a call that comes from an alarm or a send.
 */
export type CheckpointPolicy =
  | 'every-call'
  | 'manual'
  | { readonly everyMs?: number; readonly everyCalls?: number }

/** How a method that throws is tried again, if a send or an alarm called it. The defaults pause for 1, 4, 16 and 64 seconds. */
export interface RetryOptions {
  /** With the first one. After the last one, the work is a dead letter. Default 5; 1: no retry; `Infinity`: no end. */
  readonly attempts?: number
  /** The first pause, in milliseconds. Default 1000. */
  readonly delayMs?: number
  /** Each pause is this many times as long as the one before. Default 4. */
  readonly factor?: number
  /** The longest pause, in milliseconds. Default: an hour, or `delayMs` if that is longer. */
  readonly maxDelayMs?: number
}

/**
 * The options of an actor type. A change of `replicas` or of the placement reaches existing actors once all live hosts
 * have it. The other options follow the class on the actor's host.
 */
export interface ActorOptions {
  /**
   * How many starts in a row may fail before the actor is halted: it keeps its state, and its calls reject with
   * `ActorUnavailableError` until `restartActor`. The loss of the host, a kill, and an error in `onActivate` count;
   * planned stops and moves do not. Five seconds without a failure reset the count. Default -1: no limit.
   */
  readonly maxRestarts?: number
  /** Retries of one call after its host was lost. The call takes effect once anyway. Default -1: until the time-out. */
  readonly maxRetries?: number
  /** How many peers keep replicas of the actor, and which ones may. Default 3. */
  readonly replicas?:
    | number
    | {
        readonly count?: number
        /** Only peers with all these labels. */
        readonly labels?: Readonly<Record<string, string>>
        /** Only these peers, by name or id. */
        readonly peers?: readonly string[]
      }
  /** Only peers with all these labels run the actor. */
  readonly labels?: Readonly<Record<string, string>>
  /**
   * The share of its peer's `resources` that the actor needs, such as `{ gpu: 1 }`. It runs only on a peer that has so
   * much left, and waits if there is none. It holds them until it is deleted. Each peer offers its cores as `cpu`.
   */
  readonly resources?: Readonly<Record<string, number>>
  /** `'head'`: lives on the peer that leads the mesh, and follows when that changes. Default: anywhere. */
  readonly owner?: 'head'
  /**
   * Milliseconds without a call after which the actor is passivated: it leaves memory, and the next call loads it from
   * disk. Default 600,000 (ten minutes), and less on a crowded host.
   * 0: only if its host needs the room (`memoryBytes`). With 0, a new host starts it without a call.
   */
  readonly idleMs?: number
  /**
   * `'worker'`: each actor runs in its own worker thread, where a method may compute for as long as it likes. Reads are
   * answered meanwhile. `process.exit` or a full heap ends only this thread. The actor then starts again from its log, which
   * counts as a failed start (`maxRestarts`), and running calls are retried (`maxRetries`). The thread loads the class from
   * the module that the mesh has loaded, as with `--actors`. With `createNode`, give `worker`.
   */
  readonly isolation?:
    | 'worker'
    | {
        /** The module that exports the class, usually `import.meta.url`. */
        readonly worker?: URL | string
        /** The thread is ended if it awaits nothing for this many milliseconds. At least 250. Default: no limit. */
        readonly unresponsiveMs?: number
        /** Limit of the JavaScript heap in megabytes, without typed arrays. Default: as Node.js sets it. At least 16. */
        readonly memoryMb?: number
      }
  /** For sends to this type, and for its alarms. A sender on a peer without the class uses the defaults. */
  readonly retry?: RetryOptions
  /**
   * Methods that never change the state. They run alongside other calls. If the actor does not exist, they see the state
   * from its constructor and create nothing; `onActivate` does not run for them.
   */
  readonly readOnly?: readonly string[]
  /**
   * The methods in `readOnly` whose results depend on more than the state and their arguments: on a field
   * of the object, say. Their watches run after each write. Other watches run only when something that they have read
   * changes. Default: none.
   */
  readonly volatile?: readonly string[]
  /**
   * The methods that create the actor. Until one of them has returned, and after a deletion, all other calls, sends and
   * watches fail with `NOT_FOUND`. With `[]`, only `createActor` does. Default: all methods that are not in `readOnly`,
   * and `onConnect`.
   */
  readonly creates?: readonly string[]
  /**
   * Methods that are transactions. All that such a method and its nested calls change takes effect together, or not at all.
   * After a conflict it runs again, so it should reach the outside world only by sends and workflows. One that is also in
   * `readOnly` reads several actors at one moment. Default: none.
   */
  readonly transactions?: readonly string[]
  /**
   * Methods that run by themselves while the actor is in memory, with the milliseconds between their beats: `{ _tick: 50 }`.
   * Each runs like a call, and gets the milliseconds since its last run. Missed beats are skipped. Intervals are not stored,
   * and wake no actor. They keep it awake only while it is watched. Default: none.
   */
  readonly intervals?: Readonly<Record<string, number>>
  /** Default `'every-call'`. */
  readonly checkpoint?: CheckpointPolicy
  /** Other policies for some methods, by name: `{ pay: 'every-call' }`. */
  readonly checkpointPerMethod?: Readonly<Record<string, CheckpointPolicy>>
}

/** Options of `createActor`. */
export interface CreateOptions {
  /** Arguments of the actor's constructor. */
  readonly init?: readonly unknown[]
}

/** Options of `restartActor`. */
export interface RestartOptions {
  /**
   * Kills the actor instead of waiting for its running calls. `onDeactivate` does not run, and a method that had not
   * returned has changed nothing since its last checkpoint. Callers retry. It counts as a failed start (`maxRestarts`). Default false.
   */
  readonly force?: boolean
}

/** Options of `deleteActor`. */
export interface DeleteOptions {
  /**
   * Kills the actor instead of waiting for its running calls. `onDeactivate` does not run. An actor with a dedicated shard
   * is deleted even if no peer can host it, and its undelivered sends are lost then. Default false.
   */
  readonly force?: boolean
  /**
   * The name stays taken: calls fail with ActorDiedError until `createActor`, or a deletion without this option. The
   * actor is listed as `stopped`. Default false.
   */
  readonly keepName?: boolean
}
