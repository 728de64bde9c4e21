// What travels to and from an attached process. A packet names its sender and its receiver, so a holder passes it on as it is.
//
//     kind 1 byte | flow 2 bytes | length 1 byte, the sender's boot | length 1 byte, the receiving peer | the message or the frame, as on a link

import { Buffer } from 'node:buffer'
import { asBuffer } from '../../../checkpoint/cbor-reader.ts'
import { freeScratch, hasOwnBuffer } from '../../../checkpoint/owned-bytes.ts'
import { tryRead } from '../../../checkpoint/shapes.ts'
import { type BootId, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import type { MeshMessage } from '../../../mesh/messages.ts'
import { boot, peer } from '../../driver/registry-shapes.ts'
import type { Flow, NetworkListener, ServiceFrame } from '../../ports/ports.ts'
import {
  decodeMeshMessage,
  decodePlain,
  decodeRelayedFrame,
  decodeServiceFrame,
  encodeMessage,
  encodeService,
  flowOf,
  readBytesFrame,
} from '../transport/codec.ts'
import { MAX_FRAME_BYTES } from '../transport/limits.ts'

/** One end of the connection between a holder and an attached process. Packets arrive in order, until it closes. */
export interface Pipe {
  send(packet: Uint8Array): void
  /** The bytes that the other end has not taken yet. */
  queued(): number
  /** Hands waiting packets to the system now. */
  flush(): void
}

/** The other direction of a {@link Pipe}. */
export interface PipeListener {
  receive(packet: Uint8Array): void
  closed(): void
}

/**
 * `boot` begins a link between a holder and its process, and begins it anew when either has a new boot. `queue` tells a process
 * how many bytes wait at its holder for the peer `to`, and `transfer` the lag of its holder's link to the machine `to`. The
 * others can cross machines.
 */
export const KINDS = ['message', 'frame', 'relayed frame', 'boot', 'queue', 'transfer'] as const

export interface Packet {
  readonly kind: (typeof KINDS)[number]
  readonly from: BootId
  readonly to: PeerId
  readonly payload: Uint8Array
  /** A hash of the content's flow, by which a holder keeps the order on its link. 0 or undefined: none. */
  readonly flow?: number
}

export const NO_PAYLOAD = new Uint8Array(0)

const IDS_AT = 3

function hashOf(flow: Flow | undefined): number {
  if (flow === undefined) return 0
  const text = String(flow)
  let hash = 0
  for (let at = 0; at < text.length; at++) hash = (hash * 31 + text.charCodeAt(at)) % 0xffff
  return 1 + hash
}

/** The flow of a packet that is known to be one. */
export const flowOfPacket = (packet: Uint8Array): Flow | undefined =>
  packet[1]! * 256 + packet[2]! || undefined

export function writePacket({ kind, from, to, payload, flow = 0 }: Packet): Uint8Array {
  const bytes = Buffer.allocUnsafe(IDS_AT + 2 + from.length + to.length + payload.length)
  bytes[0] = KINDS.indexOf(kind)
  bytes.writeUInt16BE(flow, 1)
  let at = IDS_AT
  for (const id of [from, to]) {
    bytes[at] = id.length
    at += 1 + bytes.write(id, at + 1, 'latin1')
  }
  bytes.set(payload, at)
  return bytes
}

/** Undefined for bytes that are no packet. */
export function readPacket(given: Uint8Array): Packet | undefined {
  const bytes = asBuffer(given, 0)
  const toAt = IDS_AT + 2 + (bytes[IDS_AT] ?? 0)
  const payloadAt = toAt + (bytes[toAt - 1] ?? 0)
  const kind = KINDS[bytes[0] ?? -1]
  if (kind === undefined || payloadAt > bytes.length) return undefined
  const from = tryRead(boot, bytes.toString('latin1', IDS_AT + 1, toAt - 1))
  const to = tryRead(peer, bytes.toString('latin1', toAt, payloadAt))
  return from && to && { kind, from, to, payload: bytes.subarray(payloadAt) }
}

/** Undefined if the content cannot be encoded, or is too large for a link. */
export function packetOf(
  from: BootId,
  to: PeerId,
  content: MeshMessage | ServiceFrame,
  flow?: Flow,
): Uint8Array | undefined {
  const isFrame = 'service' in content
  const payload = isFrame ? encodeService(content) : encodeMessage(content)
  if (payload === undefined || payload.length > MAX_FRAME_BYTES) return undefined
  const kind = !isFrame ? 'message' : (content.to ?? content.from) ? 'relayed frame' : 'frame'
  const packet = writePacket({ kind, from, to, payload, flow: hashOf(isFrame ? flow : flowOf(content)) })
  if (hasOwnBuffer(payload)) freeScratch(payload)
  return packet
}

/** Gives the listener the content of a packet that has reached its peer. Content that makes no sense is dropped with a warning. */
export function deliver(
  { kind, from, payload }: Packet,
  listener: Pick<NetworkListener, 'message' | 'service' | 'warning'>,
): void {
  const sender = peerOfBoot(from)
  const packed = kind === 'frame' ? readBytesFrame(payload) : undefined
  if (packed !== undefined) return listener.service(sender, from, packed)
  const decoded = decodePlain(payload)
  const value = decoded.ok ? decoded.value : undefined
  if (kind === 'message') {
    const message = decodeMeshMessage(value)
    if (message !== undefined) return listener.message(sender, from, message)
  } else {
    const frame = (kind === 'frame' ? decodeServiceFrame : decodeRelayedFrame)(value)
    if (frame !== undefined) return listener.service(sender, from, frame)
  }
  listener.warning('BAD_MESSAGE', `peer ${sender} sent a ${kind} that makes no sense; it was dropped`)
}
