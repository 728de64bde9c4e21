// The public types of an actor's status.

import type { WarningCode } from '../../mesh/warning-codes.ts'

/** A peer's ID, and its name for people. */
export interface PeerRef {
  readonly peerId: string
  readonly name: string
}

/** Names an actor. */
export interface ActorName {
  readonly type: string
  readonly name: string
}

/** A warning as data. */
export interface WarningDetail {
  readonly code: WarningCode
  /** The sentence, as in `warnings`. */
  readonly text: string
  /** The actors that the sentence names. */
  readonly actors: readonly ActorName[]
}

/** Where an actor lives. Most actors share that with the others of their shard, and also `epoch` and `restarts`. */
export interface ActorStatus {
  readonly type: string
  readonly name: string
  /** `waiting`: it has no host, does not start, or is halted. `stopped`: it was deleted with `keepName`. */
  readonly status: 'running' | 'moving' | 'stopped' | 'waiting'
  /** The machine that runs it, as in `admin.members.list()`; null if it has no host. */
  readonly peer: PeerRef | null
  /** Left out unless it runs in a process that is attached to that machine's data directory. */
  readonly process?: PeerRef
  /** Grows with every change of host. */
  readonly epoch: number
  /** How many owners of its shard have crashed. */
  readonly restarts: number
  /** Why it is waiting, or why some of its work is. */
  readonly cause?: string
  /** Its state cannot be converted. That stops no other actor, and no rollout. */
  readonly unfit?: true
  /**
   * Peers with a complete replica; fewer for a moment after a change of host or replicas. If its shard has older journals,
   * which have replicas of their own: those of the part with the fewest live replicas.
   */
  readonly replicas: readonly PeerRef[]
  /** How many replicas there should be: its option `replicas`. */
  readonly replicasWanted: number
  /** Only on its host, while it is in memory: the number of its last durable record… */
  readonly durable?: number
  /** …and the number of calls whose changes are not durable yet. */
  readonly unsaved?: number
}

/** Actors that share their host and their replicas: those of a hashed shard, or one actor by itself. */
export interface GroupStatus extends Omit<ActorStatus, 'name' | 'durable' | 'unsaved'> {
  /** For a shard: its number, and how many shards a type can have. */
  readonly shard?: { readonly number: number; readonly of: number }
  /** For a shard: the option of its class, once that is in force. */
  readonly placementKey?: { readonly before: string }
  /** How many actors it has. The count may be a second behind. */
  readonly count: number
  /** For one actor: it has a dedicated shard, or is halted, failing, stopped or quarantined. */
  readonly name?: string
}

/** A peer that is fetching its replicas of sleeping actors, for example because it replaces a lost machine. */
export interface CopyStatus {
  readonly peer: PeerRef
  /** Bytes of the cold segments that it has. A segment counts when it is complete. */
  readonly doneBytes: number
  /** Bytes of those that it should have. */
  readonly totalBytes: number
  /** Milliseconds until it has all, at its recent speed. Null until this peer has seen it make progress. */
  readonly leftMs: number | null
}

/** A replica of an index that is not ready, or has actors with failed or outdated rows. */
export interface IndexNotice {
  /** Such as `Account.indexes.email`. */
  readonly title: string
  readonly peer: PeerRef
  readonly ready: boolean
  /** About how much of it is built, from 0 to 1. */
  readonly progress: number
  /** Actors whose rows cannot be made, and those that still have the rows of another `version`. */
  readonly failed: number
  readonly outdated: number
  /** The same for people, with the reasons. */
  readonly text: string
}

/** Something that one more lost peer, or a lost zone or machine, would stop or lose. */
export interface Risk {
  /** The loss of any one of them is enough. Empty if all that matter are lost already, and for a zone or machine. */
  readonly peers: readonly PeerRef[]
  /** A sentence for people: what is at risk, why, and what to do. */
  readonly text: string
  /** The mesh was set up like that: with a single peer, on fewer than three machines, or with fewer than three `replicas`. Then it is no warning. */
  readonly intended: boolean
}
