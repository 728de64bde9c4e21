// A link: the one authenticated stream to one boot of a peer. It turns frames into messages and back, answers pings,
// and knows nothing of other links.

import type { Connection } from '@libp2p/interface'
import type { BootId, PeerId } from '../../../../mesh/ids.ts'
import type { MeshMessage } from '../../../../mesh/messages.ts'
import type { ServiceFrame } from '../../../ports/ports.ts'
import { relayOf } from '../addresses.ts'
import { Lane } from '../chunks.ts'
import {
  decodeMeshMessage,
  decodePlain,
  decodeRelayedFrame,
  decodeServiceFrame,
  encodeMessage,
  encodeService,
  laneOf,
  readBytesFrame,
} from '../codec.ts'
import type { Introduction } from '../handshake.ts'
import {
  LINK_DEAD_MS,
  LINK_IDLE_MS,
  MAX_FRAME_BYTES,
  MAX_QUEUED_RELAYED_BYTES,
  MAX_QUEUED_SERVICE_BYTES,
} from '../limits.ts'
import type { FramedStream, StreamEnd } from './framed-stream.ts'

export interface LinkEvents {
  message(link: Link, message: MeshMessage): void
  service(link: Link, frame: ServiceFrame): void
  /** The peer sent CBOR that is no message of this version. It was dropped, and deserves a warning. */
  unknown(link: Link, what: string): void
}

const PING = Uint8Array.of(1)
const PONG = Uint8Array.of(2)

export class Link {
  readonly peer: PeerId
  readonly remote: Introduction
  /** This peer's boot at the time when the link was opened. */
  readonly localBoot: BootId
  readonly connection: Connection
  /** The member that the connection passes through; undefined if it is direct. */
  readonly relay: PeerId | undefined
  readonly stream: FramedStream
  readonly #events: LinkEvents
  #verifying: ((alive: boolean) => void)[] = []

  constructor(init: {
    readonly peer: PeerId
    readonly remote: Introduction
    readonly localBoot: BootId
    readonly connection: Connection
    readonly stream: FramedStream
    readonly events: LinkEvents
  }) {
    this.peer = init.peer
    this.remote = init.remote
    this.localBoot = init.localBoot
    this.connection = init.connection
    this.relay = relayOf(init.connection.remoteAddr)
    this.stream = init.stream
    this.#events = init.events
    void this.stream.ended.then(() => this.#answer(false))
  }

  get boot(): BootId {
    return this.remote.boot
  }

  /** Delivers frames from now on. Call it after the listener knows the link. */
  start(): void {
    this.stream.open((lane, payload) => this.#frame(lane, payload))
  }

  /** Ignores everything that arrives from now on. */
  retire(): void {
    this.stream.open(() => {})
  }

  send(message: MeshMessage): boolean {
    const bytes = encodeMessage(message)
    if (bytes === undefined || bytes.length > MAX_FRAME_BYTES) {
      this.#events.unknown(this, `a message "${message.kind}" of ours that cannot be sent`)
      return false
    }
    const sent = this.stream.send(laneOf(message), bytes)
    // If the queue is full, the peer takes nothing. A new link is better than a gap in the messages.
    if (!sent) this.close({ kind: 'stalled', detail: 'the peer does not read what it is sent' })
    return sent
  }

  sendService(frame: ServiceFrame): boolean {
    const bytes = encodeService(frame)
    if (bytes === undefined || bytes.length > MAX_FRAME_BYTES) {
      this.#events.unknown(this, `a frame for "${frame.service}" of ours that cannot be sent`)
      return false
    }
    if (frame.to === undefined && frame.from === undefined)
      return (
        this.stream.queued + bytes.length <= MAX_QUEUED_SERVICE_BYTES && this.stream.send(Lane.service, bytes)
      )
    return this.stream.queued < MAX_QUEUED_RELAYED_BYTES && this.stream.send(Lane.relayed, bytes)
  }

  /** Packed frames that had not left when the link ended. */
  unsent(): readonly ServiceFrame[] {
    return this.stream.unsent(Lane.service).flatMap((bytes) => readBytesFrame(bytes) ?? [])
  }

  /** True if the other end of this stream answers in time. */
  async verify(timeoutMs: number): Promise<boolean> {
    if (this.stream.end !== undefined) return false
    return await new Promise<boolean>((resolve) => {
      const timer = setTimeout(() => resolve(false), timeoutMs)
      this.#verifying.push((alive) => {
        clearTimeout(timer)
        resolve(alive)
      })
      this.stream.send(Lane.control, PING)
    })
  }

  /** `stalledMs`: the delay of this process, which does not count as silence of the peer. */
  tick(now: number, stalledMs: number): void {
    if (stalledMs > LINK_IDLE_MS) this.stream.lastHeard = Math.max(this.stream.lastHeard, now - LINK_IDLE_MS)
    const silent = now - this.stream.lastHeard
    if (silent > LINK_DEAD_MS)
      this.close({ kind: 'remote', detail: `the peer was silent for ${Math.round(silent / 1000)} s` })
    else if (silent > LINK_IDLE_MS) this.stream.send(Lane.control, PING)
  }

  close(end: StreamEnd): void {
    this.stream.close(end)
  }

  #answer(alive: boolean): void {
    for (const resolve of this.#verifying.splice(0)) resolve(alive)
  }

  #frame(lane: Lane, payload: Uint8Array): void {
    if (lane === Lane.control) {
      if (payload.length !== 1 || (payload[0] !== PING[0] && payload[0] !== PONG[0]))
        this.#garbage('an unknown control frame')
      else if (payload[0] === PING[0]) this.stream.send(Lane.control, PONG)
      else this.#answer(true)
      return
    }
    const bytes = lane === Lane.service ? readBytesFrame(payload) : undefined
    if (bytes !== undefined) return this.#events.service(this, bytes)
    const decoded = decodePlain(payload)
    if (!decoded.ok) this.#garbage('a frame that is not CBOR')
    else if (lane === Lane.service || lane === Lane.relayed) {
      const frame = (lane === Lane.service ? decodeServiceFrame : decodeRelayedFrame)(decoded.value)
      if (frame === undefined) this.#events.unknown(this, 'a service frame without a service')
      else this.#events.service(this, frame)
    } else this.#message(decoded.value)
  }

  #message(value: unknown): void {
    const message = decodeMeshMessage(value, (why) =>
      this.#events.unknown(this, `a message it should not send (${kindOf(value)}: ${why})`),
    )
    if (message !== undefined) this.#events.message(this, message)
  }

  #garbage(detail: string): void {
    this.close({ kind: 'garbage', detail })
  }
}

const kindOf = (value: unknown): string => {
  const kind = typeof value === 'object' && value !== null ? (value as { kind?: unknown }).kind : undefined
  return typeof kind === 'string' ? kind.slice(0, 32) : 'no kind'
}
