// All limits of the transport, each with its unit and its reason.

/** The most payload of one chunk. A slow link has smaller chunks (links/send-window.ts). */
export const CHUNK_BYTES = 256 * 1024
/**
 * Size of one write to the stream. Larger ones gain nothing, because encryption takes most of the time from about 64
 * KiB on.
 */
export const BATCH_BYTES = 256 * 1024
/**
 * Up to this many bytes are copied to save a write. A copy of more costs more than the write, above all in garbage
 * collections: V8 visits all objects of the process for every 64 MB of new buffers.
 */
export const COPIED_BYTES = 64 * 1024
/** A frame of this size is large: it is paced by receipts, and smaller frames overtake it (links/pacer.ts). */
export const LARGE_FRAME_BYTES = 32 * 1024
/** Bytes written in one turn of the event loop, so that other work can run. */
export const TURN_BYTES = 1024 * 1024
/**
 * After this many frames, a turn of the event loop writes at once, not only at its end. So the peer can work on them
 * while this process makes the next ones. Otherwise all calls of a client would travel as one batch, and each side
 * would wait for the other.
 */
export const EARLY_FRAMES = 32
/**
 * The number of early writes in one turn. Without a limit, the answers would arrive and be handled in the same turn.
 * With a thousand calls in flight, such a turn took 250 ms.
 */
export const EARLY_WRITES = 2
/** One frame: a state of 64 MiB with its envelope. */
export const MAX_FRAME_BYTES = 65 * 1024 * 1024
/** A frame with users' values, and all that a link remembers of such frames in one direction. The rest is room for a frame's head. */
export const MAX_VALUES_FRAME_BYTES = MAX_FRAME_BYTES - 64 * 1024
/** Bytes that wait for one peer. Beyond this, a protocol frame closes the stream. */
export const MAX_QUEUED_BYTES = 192 * 1024 * 1024
/** Service frames are refused earlier, so that no crowd of calls can close a stream. */
export const MAX_QUEUED_SERVICE_BYTES = MAX_QUEUED_BYTES - MAX_FRAME_BYTES
/** With more bytes waiting, frames for other peers are refused. They have other paths; this peer's own frames do not. */
export const MAX_QUEUED_RELAYED_BYTES = 16 * 1024 * 1024
/** A handshake message has a few hundred bytes. An unauthenticated peer must not fill more memory. */
export const MAX_HANDSHAKE_BYTES = 8 * 1024
export const MAX_INVITE_ID = 64
/** A peer may have a secret on its disk, and be started with another one and with an invite. */
export const MAX_PROOFS = 3
/**
 * All bytes from a peer that has not proven the secret: libp2p's handshakes and ours, whose introduction may take
 * MAX_HANDSHAKE_BYTES. libp2p reads some of them at only 100 kB a second.
 */
export const UNAUTHENTICATED_BYTES = 12 * 1024
/**
 * Bytes of all unauthenticated peers that libp2p reads in one turn of the event loop: up to 240 ms of garbage on a slow
 * machine.
 */
export const UNAUTHENTICATED_TURN_BYTES = 4 * 1024
/** A smaller packet counts as this many bytes, because each one wakes the process. */
export const PACKET_COST = 64
/** The key exchange of a connection counts as this many bytes. */
export const CONNECTION_COST = 1024
/** Bytes that a dialler may send before it has an answer. libp2p's greeting has 28. */
export const GREETING_COST = 512
/** The same for other transports, which begin with TLS, or with an HTTP request and the headers of proxies. */
export const HTTP_GREETING_COST = 4 * 1024
/** All bytes at an unauthenticated socket: UNAUTHENTICATED_BYTES, and as much again for TLS, HTTP and the frames of a WebSocket. */
export const UNAUTHENTICATED_SOCKET_BYTES = 2 * UNAUTHENTICATED_BYTES
/** Time to authenticate, from the first packet: for libp2p's handshakes, to open a stream, and for ours, 10 s each. */
export const UNAUTHENTICATED_MS = 30_000

export interface BudgetLimits {
  /** Sockets that libp2p does not have yet. Each holds a file descriptor. */
  readonly waiting: number
  /** Handshakes that may begin at once. */
  readonly handshakes: number
  /** The token bucket's refill rate. A handshake that fails costs about 2 KiB. */
  readonly bytesPerSecond: number
}
/** A testnet starts dozens of peers on one address within a second. */
export const ADDRESS_BUDGET: BudgetLimits = { waiting: 128, handshakes: 32, bytesPerSecond: 8 * 1024 }
/** Twice as much, so that one address cannot take everything. */
export const ALL_UNAUTHENTICATED_BUDGET: BudgetLimits = {
  waiting: 256,
  handshakes: 64,
  bytesPerSecond: 16 * 1024,
}
/** Streams that the other side may open before it has proven the secret. A member needs two. */
export const UNAUTHENTICATED_STREAMS = 16
/** Frames that arrive between the peer's `open` and the end of our handshake: one read of the initial stream window. */
export const MAX_HELD_BYTES = 2 * 1024 * 1024
/** A lane gets a turn after this many chunks of more urgent lanes, so that it cannot starve. */
export const PATIENCE_CHUNKS = 8

/** Duration of a handshake from the first byte of its stream. It has four messages, so even a slow link is fast enough. */
export const HANDSHAKE_TIMEOUT_MS = 5_000
/**
 * The same for the side that was dialled. The dialler decides how long it waits; this only frees what an
 * unauthenticated peer occupies.
 */
export const DIALLED_HANDSHAKE_TIMEOUT_MS = 10_000
/** A connection that carries no authenticated stream is closed after this. */
export const CONNECTION_GRACE_MS = 10_000
/** An address is silent if nobody accepts within this time. It is enough for TCP to send its first packet twice. */
export const SILENT_MS = 1_250
/** After this time, the next address of the peer is dialled as well. */
export const NEXT_ADDRESS_MS = 250
/** One dial, until the connection is encrypted. */
export const DIAL_TIMEOUT_MS = 5_000
/**
 * These time-outs are doubled, up to this factor, for a peer that did not answer in time. A dial that ends a moment too
 * early costs as much as a successful one, and an overloaded machine would never recover.
 */
export const MAX_DIAL_PATIENCE = 4
/**
 * Time to open one stream. gossipsub opens its streams one after the other, so a frozen peer delays the others for this
 * long.
 */
export const NEGOTIATION_TIMEOUT_MS = 3_000
/** A refused peer has this time to read the reason before its connection is closed. */
export const FAREWELL_MS = 1_000
/** Time to close a connection gracefully. After that it is reset. */
export const CLOSE_TIMEOUT_MS = 250
/** Interval of the dials to peers that mDNS has found and that are not connected. */
export const DISCOVERY_RETRY_MS = 10_000
/** mDNS asks every 10 s, so a peer that is silent for this long is gone. */
export const DISCOVERY_FORGET_MS = 60_000
/** The number of peers that mDNS can find on a local network. */
export const MAX_DISCOVERED = 1_000
/** A link that is silent for this long gets a ping. */
export const LINK_IDLE_MS = 5_000
/** A link that is silent for this long is closed. Membership judges peers much faster; this only frees the socket. */
export const LINK_DEAD_MS = 20_000
/** A transfer that lasts this long gets its link a control connection. On a fast network, few do. */
export const CONTROL_AFTER_MS = 100
/** The pause after a dial of a control connection, if the link still has none. */
export const CONTROL_RETRY_MS = 10_000
/** Interval at which links are checked. */
export const TICK_MS = 1_000
/** An established link must answer a ping within this time. Otherwise a second stream of the same peer replaces it. */
export const VERIFY_TIMEOUT_MS = 1_000

/**
 * Delays of the TCP probes after a stream has closed. A dying process may close its listener a moment after its
 * connections.
 */
export const PROBE_DELAYS_MS: readonly number[] = [0, 20, 60, 150]
/** Time-out of one TCP probe. On one machine or one LAN, the answer takes about a millisecond. */
export const PROBE_TIMEOUT_MS = 500

export const REDIAL_FIRST_MS = 100
/** Longest pause between dials in the first {@link REDIAL_EAGER_MS}, so the end of a cut is noticed within this time. */
export const REDIAL_EAGER_CAP_MS = 800
/** Longest pause after that, when the peer may be gone for good. */
export const REDIAL_PATIENT_CAP_MS = 5_000
export const REDIAL_EAGER_MS = 600_000
/** The peer with the higher ID lets the other one dial first, which avoids most double dials. */
export const REDIAL_COURTESY_MS = 60
/** Longest pause between direct dials of a peer with a relayed link. Behind a router, they fail for ever. */
export const REDIAL_RELAYED_CAP_MS = 30_000

/** Relays that one search asks, one after the other. Nearly always the first one can help. */
export const RELAYS_AT_ONCE = 3
/** Circuits over one link in each direction. There is one for each far peer, and yamux allows 1000 streams. */
export const MAX_CIRCUITS = 900

/** Facts in one gossip message, of about 300 bytes each. Stays far below gossipsub's own limit. */
export const GOSSIP_FACTS = 200
export const MAX_GOSSIP_BYTES = 512 * 1024
/** After this many ticks without gossip in both directions, the streams to the peer are opened again. */
export const GOSSIP_PATIENT_TICKS = 3
/** That is repeated at this interval. Membership does not depend on gossip, so there is no hurry. */
export const GOSSIP_RETRY_TICKS = 15
/** The pause before the same warning about the same peer is repeated. */
export const WARNING_REPEAT_MS = 60_000
/** `stop()` returns within this time, whatever hangs. */
export const STOP_DEADLINE_MS = 900
/** The part of it for queued frames, and as much again for the peers' confirmations. */
export const STOP_FLUSH_MS = 200
export { MAX_TEXT } from '../../driver/registry-shapes.ts'
export const MAX_ADDRESSES = 64
