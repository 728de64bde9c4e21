// The public types of what people can find out about one actor.

import type { ActorName, ActorStatus } from './status.ts'
import type { WorkflowTimeline } from './workflow-types.ts'

export interface StateOptions {
  /** Default: the newest one. `admin.actors.history` lists them. */
  readonly record?: number
}

/** An actor's state as of one of its records. */
export interface ActorState<State = object> {
  readonly state: State
  readonly record: number
  /** Time of the record by the clock of the host that wrote it, in milliseconds. */
  readonly at: number | undefined
  /** The version of the class that wrote it. */
  readonly version: number
  /** The arguments of its constructor. */
  readonly args: readonly unknown[]
  /** Only for `admin.actors.import`: which initial values the state has been given. */
  readonly fields: readonly string[]
  /** Sentences: its alarms, the next one first, and its sends that are not delivered yet. Long lists are shortened. */
  readonly taskQueue: readonly string[]
  /** Sentences: why there may be newer changes, or changes that do not count yet. Empty for a given record. */
  readonly notes: readonly string[]
}

/** An actor for `admin.actors.import`. Each `Change` of a feed is one. */
export interface ImportedActor {
  readonly name: string
  /** Undefined stands for a deleted actor. */
  readonly state: unknown
  /** The version of the class to which the state belongs: 0 for a class without one. Only a deleted actor has none. */
  readonly version: number | undefined
  /** The arguments of its constructor. Default: none. */
  readonly args?: readonly unknown[] | undefined
  /** As it was read. It keeps away the fields that the actor has deleted. Without it, missing fields get their initial values. */
  readonly fields?: readonly string[] | undefined
}

export interface ImportOptions {
  /** An actor that exists is overwritten, or deleted. Default false: it is left alone. */
  readonly replace?: boolean | undefined
}

/** One peer's findings about an actor. */
export interface ActorExplained extends ActorName {
  /** A call would be answered at once, as far as this peer knows. */
  readonly answers: boolean
  /** For people, the most important first: whether it answers, where it lives, its replicas, and what happened to it. */
  readonly sentences: readonly string[]
  /** The suggested remedy; empty if there is nothing to do. */
  readonly advice: readonly string[]
  readonly status: ActorStatus
  /** Missing if it has no host, or its host does not answer. */
  readonly calls?: CallsNow
  /** Only while a large record of it is on its way to the replicas. */
  readonly transfer?: TransferNow
  /** Missing like `calls`. */
  readonly traffic?: ActorTraffic
  /** Those that are open or have failed. Missing if this peer could not read its log within five seconds. */
  readonly workflows?: readonly WorkflowTimeline[]
}

/** A large change or snapshot, which goes to the replicas in parts. */
export interface TransferNow {
  readonly bytes: number
  /** The bytes that a majority of the replicas has. */
  readonly doneBytes: number
  /** The milliseconds since it began. */
  readonly forMs: number
  /** The milliseconds since a majority has last acknowledged anything. */
  readonly stalledMs: number
  /** The names of the peers whose replicas have to acknowledge the next part. */
  readonly waitsFor: readonly string[]
}

/** Who follows an actor, and what has failed there, as its host knows it. `peer` is the name of a peer or a process. */
export interface ActorTraffic {
  /** The first 20. `user` is the `id` of the connection's user. Without `peer`, the connection waits for its socket to return. */
  readonly connections: readonly {
    readonly id: string
    readonly user?: string | undefined
    readonly peer?: string | undefined
  }[]
  readonly connectionCount: number
  /** The first 20. `call` is the method with the beginning of its arguments. Equal watches through one peer are one. */
  readonly watches: readonly { readonly call: string; readonly peer: string }[]
  readonly watchCount: number
  /** Up to ten different errors of its methods on this host, the newest first. `at`: the last time, in wall-clock milliseconds. */
  readonly errors: readonly {
    readonly method: string
    readonly code: string
    readonly text: string
    readonly count: number
    readonly at: number
  }[]
}

/** The calls of one actor at a moment. */
export interface CallsNow {
  /** Calls that wait for their turn. */
  readonly waiting: number
  /** How long the first of them has been waiting, in milliseconds. */
  readonly waitingMs: number
  /** Calls that have run, and are answered once enough replicas have their changes. */
  readonly saving: number
  /** How long ago the first of them arrived, in milliseconds. */
  readonly savingMs: number
  /** It is being loaded: nothing runs before that has worked. */
  readonly isStarting?: true
  /** Methods that have not returned, and the lock of a transaction as `#lock`, the longest first. */
  readonly running: readonly {
    readonly method: string
    readonly forMs: number
    /** The actor `<type>/<name>` or the name of the peer that called it. */
    readonly by: string
    /** The actors from which it waits for an answer, as `<type>/<name>`. */
    readonly waitsFor: readonly string[]
    /** It does not hang: its worker is busy, or within 30 s it has made a checkpoint or waited for a computation. */
    readonly isComputing?: true
    /** How many checkpoints the call has made, also on earlier hosts, and how many milliseconds ago the last one. */
    readonly checkpoints?: { readonly count: number; readonly agoMs: number }
    /**
     * Only for a lock. `root`: the transaction's `<type>/<name>.<method>`; without it, it is a function of the app on the
     * peer `by`. `primary`: the actor has voted, and waits for the decision of that one.
     */
    readonly lock?: { readonly root?: string; readonly primary?: string }
  }[]
}
