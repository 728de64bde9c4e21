// The public types of an actor's status.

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

/** An actor in this peer's copy of the registry. */
export interface ActorStatus {
  readonly type: string
  readonly name: string
  readonly status: 'running' | 'moving' | 'stopping' | 'stopped' | 'dead' | 'waiting'
  /** Its host; null if it has none. */
  readonly peer: PeerRef | null
  /** +1 at every change of host. */
  readonly epoch: number
  readonly restarts: number
  /** Why it is dead or waiting. */
  readonly cause?: string
  /** Peers with a complete copy; fewer for a moment after a change of host or keepers. */
  readonly keepers: readonly PeerRef[]
  /** How many copies there should be: its option `keepers`. */
  readonly keepersWanted: number
  /** For a daemon: the ID of the peer to which it belongs. */
  readonly daemonOf?: string
  readonly durability: 'replicated' | 'synced'
  /** Only on its host, while it is in memory: the number of its last durable record… */
  readonly durable?: number
  /** …and the number of calls whose changes are not durable yet. */
  readonly unsaved?: number
}

/** Something that one more lost peer would stop or lose. */
export interface Risk {
  /** The loss of any one of them is enough. Empty if all that matter are lost already. */
  readonly peers: readonly PeerRef[]
  /** A sentence for people: what is at risk, why, and what to do. */
  readonly text: string
  /** The mesh was set up like that: with a single peer, or with fewer than three `keepers`. Then it is no warning. */
  readonly intended: boolean
}
