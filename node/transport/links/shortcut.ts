// Takes the ordinary packets of a link past the buffers and events of libp2p's streams, with the same bytes on the wire.
// TCP, noise and yamux each queue a packet and announce it with an event, which costs more than the system call and the
// cipher together. libp2p still opens and closes the connection, and handles all packets that are not ordinary.
//
// S1 A packet takes the shortcut only while no layer holds bytes of its direction, so it overtakes nothing.
// S2 An ordinary packet has one yamux frame, with data of the link's stream and without flags. It fits into the stream's
//    window, and counts against it.
// S3 A write is ordinary only if the socket has room for it. So libp2p alone deals with back-pressure.
// S4 All links use one buffer for their packets. A socket that cannot pass its packet to the kernel at once keeps that
//    buffer for itself.

import type { Connection, MessageStream, Stream } from '@libp2p/interface'
import { ESTABLISHED, type Windowed } from './fewer-writes.ts'
import { type Ciphers, LENGTH_BYTES, MOST_PACKET_BYTES, seal, TAG_BYTES, unseal } from './noise.ts'
import type { TcpConnection } from './strangers.ts'

/** A yamux header has version, type and flags, which are all zero for plain data; then the stream's ID and the length. */
const HEADER_BYTES = 12
const STREAM_AT = 4
const LENGTH_AT = 8
/** The most data in one packet, which then fits into the room of an idle socket (S3). */
const PIECE_BYTES = MOST_PACKET_BYTES - LENGTH_BYTES - HEADER_BYTES - TAG_BYTES

/** S4. New buffers would make V8 collect the whole heap more often (docs/adr/0031). */
let spare = Buffer.allocUnsafeSlow(LENGTH_BYTES + MOST_PACKET_BYTES)

/** The members below are not part of libp2p's interfaces. A test fails if a new version lacks one. */
interface Decoding {
  readonly decoder: { readonly buffer: { readonly byteLength: number } }
}
interface Layer extends MessageStream, Pick<Stream, 'readStatus' | 'writeStatus'> {}
interface Noise extends Layer, Decoding {
  readonly stream: TcpConnection & Layer
  readonly handshake: Ciphers
  onData(text: Uint8Array): void
}
interface Muxer extends Decoding {
  readonly maConn: Noise
}
interface YamuxStream extends Stream, Windowed {
  readonly streamId: number
  sendWindowCapacity: number
}

export class Shortcut {
  readonly #stream: YamuxStream
  readonly #muxer: Muxer
  readonly #noise: Noise
  readonly #tcp: Noise['stream']
  readonly #deliver: (bytes: Uint8Array) => void

  /**
   * `deliver` gets the stream's bytes that take the shortcut. It replaces an earlier shortcut of the connection for reading.
   * Only for a peer that has proven the secret, because it ends the limits for strangers.
   */
  constructor(connection: Connection, stream: Stream, deliver: (bytes: Uint8Array) => void) {
    this.#stream = stream as YamuxStream
    this.#muxer = (connection as Connection & { readonly muxer: Muxer }).muxer
    this.#noise = this.#muxer.maConn
    this.#deliver = deliver
    const tcp = this.#noise.stream
    const { onData } = Object.getPrototypeOf(tcp) as TcpConnection
    this.#tcp = tcp
    tcp.onData = (bytes) => {
      const taken = this.#read(bytes as Buffer)
      if (taken < bytes.length) onData.call(tcp, bytes.subarray(taken))
    }
  }

  /** Writes a copy of the stream's bytes to the socket. Returns how many it has written; the rest has to go through libp2p. */
  write(bytes: Uint8Array): number {
    if (bytes.length <= PIECE_BYTES) return this.#writePacket(bytes) ? bytes.length : 0
    let at = 0
    while (at < bytes.length && this.#writePacket(bytes.subarray(at, at + PIECE_BYTES))) at += PIECE_BYTES
    return Math.min(at, bytes.length)
  }

  #writePacket(bytes: Uint8Array): boolean {
    const stream = this.#stream
    const { socket } = this.#tcp
    const { length } = bytes
    const sealedBytes = HEADER_BYTES + length + TAG_BYTES
    if (!isFreeToWrite(stream) || !isFreeToWrite(this.#noise) || !isFreeToWrite(this.#tcp)) return false // S1
    if (stream.state !== ESTABLISHED || length >= stream.sendWindowCapacity) return false // S2
    const room = socket.writableHighWaterMark - socket.writableLength - LENGTH_BYTES
    if (sealedBytes >= room) return false // S3
    const isIdle = socket.writableLength === 0
    const packetBytes = LENGTH_BYTES + sealedBytes
    const packet = isIdle ? spare.subarray(0, packetBytes) : Buffer.allocUnsafe(packetBytes)
    packet.writeUInt16BE(sealedBytes, 0)
    packet.writeUInt32BE(0, LENGTH_BYTES)
    packet.writeUInt32BE(stream.streamId, LENGTH_BYTES + STREAM_AT)
    packet.writeUInt32BE(length, LENGTH_BYTES + LENGTH_AT)
    packet.set(bytes, LENGTH_BYTES + HEADER_BYTES)
    seal(this.#noise.handshake, packet.subarray(LENGTH_BYTES))
    stream.sendWindowCapacity -= length
    socket.write(packet)
    if (isIdle && socket.writableLength > 0) spare = Buffer.allocUnsafeSlow(spare.length) // S4
    return true
  }

  /** Decrypts the whole packets at the beginning of these bytes. Returns how many bytes it has taken. */
  #read(bytes: Buffer): number {
    const noise = this.#noise
    let at = 0
    while (at + LENGTH_BYTES <= bytes.length && isFreeToRead(this.#tcp) && isEmpty(noise)) {
      const sealedBytes = bytes.readUInt16BE(at)
      const end = at + LENGTH_BYTES + sealedBytes
      if (end > bytes.length || sealedBytes < TAG_BYTES + HEADER_BYTES) break
      let text: Buffer
      try {
        text = unseal(noise.handshake, bytes.subarray(at + LENGTH_BYTES, end)) as Buffer
      } catch (error) {
        noise.abort(error as Error)
        return bytes.length
      }
      at = end
      if (this.#isOrdinary(text)) this.#take(text.subarray(HEADER_BYTES))
      else noise.onData(text)
    }
    return at
  }

  #isOrdinary(text: Buffer): boolean {
    const stream = this.#stream
    const length = text.length - HEADER_BYTES
    return (
      isFreeToRead(this.#noise) &&
      isEmpty(this.#muxer) &&
      isFreeToRead(stream) &&
      text.readUInt32BE(0) === 0 &&
      text.readUInt32BE(STREAM_AT) === stream.streamId &&
      text.readUInt32BE(LENGTH_AT) === length &&
      length <= stream.recvWindowCapacity
    )
  }

  #take(bytes: Uint8Array): void {
    this.#stream.recvWindowCapacity -= bytes.length
    this.#deliver(bytes)
    if (this.#stream.status === 'open') this.#stream.sendWindowUpdate()
  }
}

const isFreeToWrite = (layer: Layer): boolean =>
  layer.writeStatus === 'writable' && !layer.writableNeedsDrain && layer.writeBufferLength === 0

const isFreeToRead = (layer: Layer): boolean =>
  layer.readStatus === 'readable' && layer.readBufferLength === 0

const isEmpty = ({ decoder }: Decoding): boolean => decoder.buffer.byteLength === 0
