// The interfaces through which the driver and the actor runtime use the outside world. libp2p implements Network in
// production (transport/), the simulator does in tests. No other code uses a socket or a clock.

import type { BootId, PeerId } from '../../mesh/ids.ts'
import type { ProbeResult } from '../../mesh/input.ts'
import type { Fact } from '../../mesh/membership/types.ts'
import type { MeshMessage } from '../../mesh/messages.ts'
import type { WarningCode } from '../../mesh/warning-codes.ts'

/** A frame between two peers beside the protocol: calls, or the transfer of states. The transport does not know its content. */
export type ServiceFrame = {
  readonly service: string
  readonly body: unknown
  /** The sender's hybrid logical clock, which the driver adds. */
  readonly stamp?: number
  /** The receiver should pass the frame on to this peer, to which the sender has no link (docs/adr/0010). */
  readonly to?: PeerId
  /** The frame was passed on, and comes from this boot. Never together with `to`, because there is only one hop. */
  readonly from?: BootId
  /**
   * Set by the sender if the frame has large values of users, which a link may have sent before (checkpoint/repeated-values.ts).
   * In a body of bytes, their CBOR begins at this offset. For any other body it is 0.
   */
  readonly valuesAt?: number
}

/** Frames of one flow arrive in their order. A small frame overtakes the large ones of other flows, and of none. */
export type Flow = string | number

export interface NetworkListener {
  /**
   * An authenticated stream to this boot of the peer is open in both directions.
   * `relay`: the member that it passes through, if any.
   */
  connected(peer: PeerId, boot: BootId, relay?: PeerId): void
  /**
   * The stream to that boot is gone. `refused`: its addresses refuse connections, so the process is gone. This is
   * reported at once when the stream closes, or in a second call if the refusal comes later.
   */
  disconnected(peer: PeerId, boot: BootId, refused: boolean): void
  message(from: PeerId, boot: BootId, message: MeshMessage): void
  service(from: PeerId, boot: BootId, frame: ServiceFrame): void
  /**
   * A transfer on the link to that peer has made progress, and its oldest frame has been under way for `lagMs`, in either
   * direction. 0: the transfer is over. Only the peer's own bytes cause this report, so it is a sign of life.
   */
  transfer?(peer: PeerId, lagMs: number): void
  /** A frame that `sendService` took has certainly reached nobody, and never will. Other frames may be lost without this. */
  unsent?(frame: ServiceFrame): void
  gossip(from: PeerId, facts: readonly Fact[]): void
  /** For people: wrong secret, other mesh, incompatible version, failed connections. Safety never depends on it. */
  warning(code: WarningCode, text: string): void
}

export interface Network {
  readonly self: PeerId
  /** Multiaddresses with the peer ID, as others should dial them. */
  addresses(): readonly string[]
  /** Best effort. The blocks of a log arrive in order; other messages may overtake a transfer. False if no stream is open. Never throws. */
  send(to: PeerId, message: MeshMessage): boolean
  /** Frames that are passed on give way to others, and are refused earlier if much is queued. */
  sendService(to: PeerId, frame: ServiceFrame, flow?: Flow): boolean
  /** Hands waiting frames to the system now. A network that holds none back has no need of it. */
  flush?(): void
  publish(facts: readonly Fact[]): void
  /**
   * The peers to stay connected to, with their addresses. The network keeps trying, with random pauses, as long as they
   * are wanted.
   */
  want(peers: ReadonlyMap<PeerId, readonly string[]>): void
  /** The link to that boot carries nothing, although the connection looks open. Closes it and connects again. */
  relink(peer: PeerId, boot: BootId): void
  /** Closes the links to releases that do not know this mesh version. A network with only one release has no need of it. */
  closeOlderThan?(version: number): void
  /** Whether the process of that peer, or an earlier one of this peer, still listens at its addresses. Never rejects. */
  probe(addresses: readonly string[], peer: PeerId): Promise<ProbeResult>
  /** Bytes that are queued for a peer or in flight, without a few small frames. For back-pressure. */
  queued(to: PeerId): number
}

export interface Clock {
  /** Monotonic milliseconds. */
  now(): number
  /** Wall-clock milliseconds: for people, and as a hint about the order of boots. */
  wall(): number
  /** Monotonic milliseconds that pass only while this thread computes. A virtual clock has none. Read it with `billedTime`. */
  processorTime?(): number
  setTimer(delayMs: number, callback: () => void): { cancel(): void }
}
