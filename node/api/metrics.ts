// The public types of what peers measure. Only types and the bounds of the histogram are here.

import type { ActorName, IndexNotice, PeerRef, WarningDetail } from './status.ts'

/** Upper bounds of the buckets in {@link MethodMetrics.times}, in milliseconds. Longer runs are in one more bucket. */
export const TIME_BOUNDS_MS: readonly number[] = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000,
]

/**
 * The measurements of one peer, or why there are none. Durations are in milliseconds. Each attached process is a peer here, with
 * the ID `<machine's ID>.<nonce>`. To add up `processor` or `memory`, take the IDs from `processes` of `admin.members.list()`: a holder
 * that has taken over has two entries.
 */
export type PeerMetrics = MeasuredPeer | MissingPeer

/** A peer that did not answer. */
export interface MissingPeer {
  readonly peer: PeerRef
  /** Why there are no metrics. */
  readonly missing: string
}

export interface MeasuredPeer {
  readonly peer: PeerRef
  readonly missing?: undefined
  /** For how long the peer has been counting calls and errors. */
  readonly sinceMs: number
  /** The app's methods that ran there, or whose calls from there failed without running. */
  readonly methods: readonly MethodMetrics[]
  /** The sums of all methods at moments of the last ten minutes, about five seconds apart. The last one is now. */
  readonly trend: readonly Totals[]
  /** The actors whose mailbox is longest, or whose call has run longest: at most 100. */
  readonly actors: readonly BusyActor[]
  /** Sentences for people, as in `admin.status()`, but without the errors of apps. */
  readonly warnings: readonly string[]
  /** The same as data. Left out if there is none. */
  readonly warningDetails?: readonly WarningDetail[]
  /** As in its `admin.status()`. */
  readonly indexes?: readonly IndexNotice[]
  /** How late the peer's timers were in the last seconds. If that is long, the process was busy or stopped. */
  readonly eventLoop: { readonly p50Ms: number; readonly p99Ms: number; readonly maxMs: number }
  /** The work that no call waits for. */
  readonly background: BackgroundMetrics
  /** CPU cores that the process used in the last seconds. */
  readonly processor: number
  /** Bytes. */
  readonly memory: { readonly rss: number; readonly heapUsed: number }
  /** Left out for an attached process: the entry of its machine has the disk. */
  readonly disk?: DiskMetrics
}

/** What a peer had counted `agoMs` before its answer: see {@link MethodMetrics}. */
export interface Totals {
  readonly agoMs: number
  readonly calls: number
  readonly errors: number
  readonly sumMs: number
}

/** Bytes. */
export interface DiskMetrics {
  /** By the data directory's content. */
  readonly used: Readonly<Record<'journals' | 'registry' | 'retained' | 'other', number>>
  /** The free space of the file system for this peer, including its reserve. */
  readonly free: number
}

/** One method on one peer. */
export interface MethodMetrics {
  readonly type: string
  readonly method: string
  /** Runs that have ended, of calls, sends and alarms. */
  readonly calls: number
  /**
   * Errors by code, or by class name if an error has no code. Those that the method threw count where it ran. Those of
   * calls that did not get that far, such as `CALL_TIMEOUT`, count at the caller.
   */
  readonly errors: Readonly<Record<string, number>>
  /**
   * The last error that it threw: the name of the actor, the wall-clock time in milliseconds, and the first 300
   * characters of the message.
   */
  readonly lastError?: { readonly name: string; readonly at: number; readonly text: string }
  /** Runs at this moment. */
  readonly running: number
  /** How long the runs took, without the wait before. */
  readonly times: {
    readonly sumMs: number
    readonly maxMs: number
    /** Runs by their duration: up to 0.1, 0.25, 0.5, 1, 2.5 ms, and so on up to 10 s, then up to 30 s, and longer. */
    readonly buckets: readonly number[]
  }
}

/** An actor with calls. */
export interface BusyActor extends ActorName {
  /** Calls that wait for their turn. */
  readonly waiting: number
  /** How long the first of them has been waiting. */
  readonly waitingMs: number
  /** Calls that have run, and are answered once enough replicas have their changes. */
  readonly saving: number
  /**
   * The call that has run longest; missing if none runs. `awaits`: the actor (`type/name`) whose answer it waits for.
   * The `method` is `#lock` if a transaction holds the actor, and no method runs. The rest is as in `CallsNow`.
   */
  readonly running?: {
    readonly method: string
    readonly forMs: number
    readonly awaits?: string
    readonly isComputing?: true
    readonly checkpoints?: { readonly count: number; readonly agoMs: number }
  }
  /** It is being loaded: nothing runs before that has worked. */
  readonly isStarting?: true
}

/** The kinds of work that share one budget, so that calls come first. */
export type BackgroundWork =
  'compaction' | 'inventory' | 'copying' | 'passivation' | 'scrubbing' | 'backup' | 'backfill' | 'migration'

/** The background work of one peer. */
export interface BackgroundMetrics {
  /** The budget that each kind has used since the peer's start, in estimated milliseconds of CPU time. */
  readonly spentMs: Readonly<Record<BackgroundWork, number>>
  /** The size of the journals that wait for it. The work takes more time from calls as this grows. */
  readonly backlogBytes: Readonly<Record<'compaction' | 'inventory', number>>
}
