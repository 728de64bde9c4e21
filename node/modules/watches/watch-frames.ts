// The messages between a peer that watches an actor and its host. A stream is one watch between two peers, for one
// incarnation and epoch. Decoding never throws, and returns undefined for any other frame.

import { numberRange } from '../../../checkpoint/records/call-table.ts'
import { bytes, count, oneOf, optional, record, text, tryRead, variants } from '../../../checkpoint/shapes.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { Target } from '../../kernel/call/target.ts'
import { errorFrame, MAX_HEADER } from '../../kernel/messages/frames.ts'
import type { ErrorFrame } from '../../kernel/messages/remote-error.ts'
import type { VersionRange } from '../../kernel/type/releases.ts'
import type { TraceHeaders } from '../../ports/tracing.ts'

export const WATCH_SERVICE = 'watch'

/** A method with its encoded arguments. */
export interface WatchQuery {
  readonly method: string
  readonly args: Uint8Array
  /** Set if a live query reads this one: the depth of nesting, from 1. Values then have the type {@link InputValue}. */
  readonly depth?: number | undefined
  /** With `depth`: the stamp of a cut, whose later transactions the result should lack. */
  readonly cut?: number | undefined
  /** Results must not run ahead of the disk, even under a relaxed policy [watch-only-committed]. */
  readonly isSynced?: true | undefined
}

/** The outcome of a method for a live query, which may catch an error. `isAbsent`: it comes from a stand-in. */
export type InputValue =
  { readonly value: unknown; readonly isAbsent?: boolean } | { readonly error: ErrorFrame }

/** The query of a stream that gets a new value whenever the actor may have changed. It runs no method, and starts no actor. */
export const CHANGES: WatchQuery = { method: '#changes', args: new Uint8Array(), depth: 1 }
export const runsMethod = (query: WatchQuery): boolean => query.method !== CHANGES.method

/** The same text for equal queries. */
export const keyOfQuery = ({ method, args, depth = 0, cut = 0, isSynced }: WatchQuery): string =>
  `${depth} ${cut} ${isSynced ? 1 : 0} ${method.length}:${method}${Buffer.from(args).toString('latin1')}`

/** The same text for watches that may share a stream. Those of two releases may not [calls-stay-in-their-version]. */
export const keyOfWatch = ({ key, versions }: Target, query: WatchQuery): string =>
  `${versions} ${key.length}:${key}${keyOfQuery(query)}`

interface WatcherFrameFields {
  /** Names the stream. */
  readonly token: string
  /** The watcher raises this number to ask for an update that is as fresh as a read. */
  readonly ask: number
  /** For this ask the method has to run, even if nothing has changed. */
  readonly run?: true | undefined
  /** The watcher has heard nothing for a while, so the last update may be lost. */
  readonly again?: true | undefined
}

/** Begins a stream. It is repeated until the first update arrives. */
export interface WatchFrame extends WatcherFrameFields, WatchQuery {
  /** The epoch of the actor's shard. */
  readonly epoch: number
  readonly kind: 'watch'
  readonly actor: ActorKey
  /** If the actor may not exist: the encoded arguments of the constructor. */
  readonly init?: Uint8Array | undefined
  /** Those of the watcher's class, if it has the class [calls-stay-in-their-version]. */
  readonly versions?: VersionRange | undefined
  /** The digest of the value that the watcher has from an earlier stream. */
  readonly digest?: string | undefined
  /** An earlier host was lost before it answered this watch, so the method may have crashed that host. */
  readonly isSuspect?: true | undefined
  readonly trace?: TraceHeaders | undefined
}

/** Acknowledges update `n`, so that the host may send the next. */
export interface GotFrame extends WatcherFrameFields {
  readonly kind: 'got'
  readonly n: number
}

export interface UnwatchFrame {
  readonly kind: 'unwatch'
  readonly token: string
}

interface Committed {
  /** In a stream with a `depth`: tells which transactions the outcome has (watches/recent-commits.ts). */
  readonly committed?: number | undefined
}

interface Charging {
  /** This stream's share of the time that the method has taken since the last update, in microseconds. */
  readonly costUs?: number | undefined
}

/** Without `patch`, the value is unchanged. */
export interface UpdateFrame extends Charging, Committed {
  readonly kind: 'update'
  readonly token: string
  /** Unique among the updates of the host's boot. */
  readonly n: number
  /** The number of the previous update, to whose value the patch applies. 0 for the first. */
  readonly after: number
  /** Encoded. A whole value is a patch, too. */
  readonly patch?: Uint8Array | undefined
  readonly record: number
  /** Of the actor; 0 for a stand-in. */
  readonly incarnation: number
  /** Changes whenever an operator accepts that records of the actor may be lost. */
  readonly losses: number
  /** Only if the value shows an actor with a relaxed policy (api/lineage.ts). */
  readonly lineage?: string | undefined
  /** After this ask had arrived, the host has proved that the value is the newest. */
  readonly fresh?: number | undefined
  /** With `fresh`: the microseconds of work that only asks have caused. The followers that have asked pay for it. */
  readonly askedUs?: number | undefined
  /** The method is asynchronous, and may read other actors. */
  readonly isQuery?: true | undefined
  /** The stream's share of the encoded inputs of that query. */
  readonly inputBytes?: number | undefined
}

/** Sent in place of a beat while a live query cannot prove that its value is the newest. */
export interface WaitingFrame {
  readonly kind: 'waiting'
  readonly token: string
  readonly why: string
}

/** The stream is over. Without `error`, the watcher begins another one. */
export interface OverFrame extends Charging, Committed {
  readonly kind: 'over'
  readonly token: string
  readonly why: string
  readonly error?: ErrorFrame | undefined
}

export type ToHost = WatchFrame | GotFrame | UnwatchFrame
export type ToWatcher = UpdateFrame | WaitingFrame | OverFrame

const token = text()
const yes = optional(oneOf(true))
const asking = {
  token,
  ask: count,
  run: yes,
  again: yes,
}

const frame = variants<ToHost | ToWatcher, 'kind'>('kind', {
  watch: {
    ...asking,
    actor: text<ActorKey>(),
    epoch: count,
    method: text(),
    args: bytes,
    depth: optional(count),
    cut: optional(count),
    isSynced: yes,
    init: optional(bytes),
    versions: optional(numberRange),
    digest: optional(text()),
    isSuspect: yes,
    trace: optional(record(text(MAX_HEADER), text(MAX_HEADER))),
  },
  got: { ...asking, n: count },
  unwatch: { token },
  update: {
    token,
    n: count,
    after: count,
    patch: optional(bytes),
    record: count,
    incarnation: count,
    losses: count,
    lineage: optional(text()),
    fresh: optional(count),
    askedUs: optional(count),
    costUs: optional(count),
    inputBytes: optional(count),
    isQuery: yes,
    committed: optional(count),
  },
  waiting: { token, why: text() },
  over: {
    token,
    why: text(),
    error: optional(errorFrame),
    costUs: optional(count),
    committed: optional(count),
  },
})

export const readWatchFrame = (body: unknown): ToHost | ToWatcher | undefined => tryRead(frame, body)
