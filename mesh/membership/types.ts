// The facts that peers exchange about each other: opinions about liveness, and each peer's description of itself. They
// make nothing safe [safe-without-clocks], and only trigger work.

import type { BootId, PeerId, StoreId } from '../ids.ts'
import type { LogCopy } from '../log-types.ts'
import type { Resources } from '../resources.ts'

/** Enough for the digest of an image. */
export const MAX_RELEASE_LENGTH = 128

/** `full`: only its reserve is left. `exhausted`: most of that is used, too. */
export type DiskLevel = 'low' | 'full' | 'exhausted'

/** A peer's description of itself. Only the peer itself changes it, with a higher incarnation. */
export interface PeerDescription {
  readonly name: string
  readonly store: StoreId
  /** Multiaddresses with the peer ID. */
  readonly addresses: readonly string[]
  readonly labels: Readonly<Record<string, string>>
  /** Peers with the same value share a computer. Left out if it is unknown. */
  readonly computer?: string
  /** Actor types this peer can run. */
  readonly types: readonly string[]
  /** The release of its app, only for people; left out if it has none. */
  readonly release?: string
  /** The nonce of the attached peer that runs in the same process, only for people; left out if there is none. */
  readonly holderNonce?: string
  /** The resources that its actors share; left out if there are none. */
  readonly resources?: Resources
  readonly canHost: boolean
  readonly canKeep: boolean
  /** Nobody has said whether it is to keep copies, so it keeps none. Only warnings and health checks read this. */
  readonly visitor?: boolean
  /** It has the address of an archive; left out otherwise. */
  readonly canArchive?: boolean
  /** It has a key for its archive; left out otherwise. */
  readonly hasArchiveKey?: boolean
  /** Its store has a damaged copy that the mesh needs; left out if it has none. */
  readonly damaged?: boolean
  /** Its store is a copy that answers nothing before it is admitted [copied-store-needs-all]; left out otherwise. */
  readonly torn?: boolean
  /**
   * Its wall clock is wrong: so far ahead of the mesh's time, or behind if negative [wrong-clock-defers]. Left out
   * otherwise.
   */
  readonly clockAheadMs?: number
  /** Its disk is short of space; left out otherwise. `since`: when it became low, or full, by the mesh's time. */
  readonly disk?: { readonly level: DiskLevel; readonly since: number } | undefined
}

/** `busy`: silent like a dead peer, but its port accepts connections. It keeps its actors, and has no other duties. */
export type Liveness = 'alive' | 'suspect' | 'busy' | 'dead' | 'left'

/** A peer whose link passes through another member. */
export interface RelayedPeer {
  readonly peer: PeerId
  readonly relay: PeerId
}

/** A process on a machine's data directory, in the machine's fact (attached.ts). It has only nonces, because every ping repeats it. */
export interface AttachedEntry {
  /** The end of its peer ID. */
  readonly nonce: string
  /** Left out until it has answered the present holder. */
  readonly bootNonce?: string
  /** `new`: it has answered for less than the hold-down time. `silent`: it does not answer, but has not ended. */
  readonly standing: 'new' | 'stable' | 'silent'
  readonly release?: string
  /** As {@link Fact.behind}. */
  readonly behind?: readonly LogCopy[]
}

/** One fact about one boot of a peer. [facts-totally-ordered] says which of two facts counts. */
export interface Fact {
  readonly peer: PeerId
  readonly boot: BootId
  /** Milliseconds of wall time at the boot's start: orders boots of one peer. A hint only. */
  readonly startedAt: number
  readonly incarnation: number
  readonly liveness: Liveness
  /** The peer with this opinion, to count independent confirmations of a suspicion. */
  readonly by: PeerId
  readonly description: PeerDescription
  /** Number of its actors at its last report. Influences placement, never correctness. */
  readonly load: number
  /** Live peers to which it has no working link (only some, if there are many); left out if there are none. */
  readonly unreached?: readonly PeerId[]
  /** Its relayed links (only some, if there are many); left out if there are none. */
  readonly relayed?: readonly RelayedPeer[]
  /** Its logs' replicas on live peers that have lagged for some seconds; left out if there are none. */
  readonly behind?: readonly LogCopy[]
  /** The processes that are attached to its data directory; left out if there are none. */
  readonly attached?: readonly AttachedEntry[]
  /** Only beside `attached`: `by` has seen the holder's port refuse a connection, so another process may take over. */
  readonly hasExited?: boolean
}

/** One entry of a peer's view. */
export interface Member extends Fact {
  /** Monotonic time at which this liveness was entered here. */
  readonly since: number
  /** True while a link to this very boot is open. */
  readonly connected: boolean
}

/** The clock of the sender's machine, uncorrected. Left out while that has not settled [stepped-clock-has-no-vote]. */
export interface ClockReading {
  /** Milliseconds since 1970. */
  readonly wall: number
  /** `used`: its peer has been admitted, and the clock was not set since. */
  readonly standing: 'wrong' | 'new' | 'used'
}

/** Messages between two peers, and facts for everybody (gossip). */
export type MembershipMessage =
  | {
      readonly kind: 'view'
      readonly facts: readonly Fact[]
      readonly reply: boolean
      readonly clock?: ClockReading
    }
  | { readonly kind: 'ping'; readonly seq: number; readonly facts: readonly Fact[] }
  /** `blocked`: the sender's event loop was blocked a moment ago; left out otherwise. */
  | {
      readonly kind: 'pong'
      readonly seq: number
      readonly facts: readonly Fact[]
      readonly blocked?: boolean
      readonly clock?: ClockReading
    }
  /**
   * A holder's ping to an attached process. `seq` is the version of its view, and `linked` has the machines to which it has a
   * link. Both lists are empty if the process has confirmed that version in a pong.
   */
  | {
      readonly kind: 'mirror'
      readonly seq: number
      readonly facts: readonly Fact[]
      readonly linked: readonly PeerId[]
      /** The machines whose pongs have reached the holder since its last round [link-ends-forwarding]. */
      readonly proven: readonly PeerId[]
    }
  | { readonly kind: 'pingReq'; readonly seq: number; readonly target: PeerId }
  | { readonly kind: 'pingAck'; readonly seq: number; readonly target: PeerId; readonly ok: boolean }

export interface MembershipSettings {
  /** Time between two probes this peer starts. */
  readonly probeIntervalMs: number
  /** Wait for a direct answer before asking others. */
  readonly probeTimeoutMs: number
  /** How many peers are asked to probe on this one's behalf. */
  readonly indirectProbes: number
  /**
   * A silent peer is suspected for at least this long before it is declared dead, when enough others confirm the
   * suspicion.
   */
  readonly suspicionMinMs: number
  /** The same when nobody confirms the suspicion. */
  readonly suspicionMaxMs: number
  /** A peer or link must work for this long before it is fully trusted, so that one that flaps does not move work around. */
  readonly holdDownMs: number
  /** A dead or departed member is remembered this long, so that old gossip cannot revive it. */
  readonly forgetAfterMs: number
}

export type MembershipInput =
  | { readonly type: 'tick' }
  | { readonly type: 'gossip'; readonly from: PeerId; readonly facts: readonly Fact[] }
  | { readonly type: 'message'; readonly from: PeerId; readonly message: MembershipMessage }
  | {
      readonly type: 'connected'
      readonly peer: PeerId
      readonly boot: BootId
      readonly relay?: PeerId | undefined
    }
  /** `refused`: the connection closed, and the address then refused a new one, so the process is gone. */
  | { readonly type: 'disconnected'; readonly peer: PeerId; readonly boot: BootId; readonly refused: boolean }
  /** Bytes of a transfer, or their receipts, have come from that peer. */
  | { readonly type: 'transfer'; readonly peer: PeerId; readonly lagMs: number }
  /** Processes can attach to this holder. `running`: those that have attached, or hold the lock of their folder. */
  | { readonly type: 'attachable'; readonly running: readonly PeerId[] }
  /** The port of that boot has accepted a TCP probe. */
  | { readonly type: 'accepted'; readonly boot: BootId }
  | { readonly type: 'describe'; readonly description: PeerDescription }
  | { readonly type: 'load'; readonly load: number }
  | { readonly type: 'behind'; readonly copies: readonly LogCopy[] }
  /** This peer leaves for good, gracefully. */
  | { readonly type: 'leave' }
  /** This peer takes a new boot nonce in place (it was fenced). */
  | { readonly type: 'reboot'; readonly boot: BootId; readonly startedAt: number }

export type MembershipEffect =
  | { readonly type: 'publish'; readonly facts: readonly Fact[] }
  /** The link to that boot carries nothing, so it must be closed and replaced. */
  | { readonly type: 'relink'; readonly peer: PeerId; readonly boot: BootId }
  /** Find out whether the port of that boot accepts a connection. If so, the input `accepted` follows. */
  | { readonly type: 'tcpProbe'; readonly boot: BootId; readonly addresses: readonly string[] }
  | { readonly type: 'send'; readonly to: PeerId; readonly message: MembershipMessage }
  /** A member's liveness, boot or description changed in this peer's view. */
  | {
      readonly type: 'changed'
      readonly peer: PeerId
      readonly before: Liveness | 'unknown'
      readonly after: Liveness
    }
