// Saves system calls in libp2p's streams, because writing a small message costs more than encrypting it.
//
// - [one-write-per-frame] An encrypted frame is one write. noise passes on its two bytes of length separately, and tcp
//   writes each piece by itself, so the other side also reads them one by one.
// - [renew-window-at-half] The receive window of a stream is renewed when half of it is used. yamux does that after
//   every frame, so each message would cause another one.
//
// Without either, a small message takes at least 1.4 times the processor time.

import type { ConnectionEncrypter, MessageStream, Stream } from '@libp2p/interface'
import { free, hasOwnBuffer } from '../../../../checkpoint/owned-bytes.ts'
import { Fifo } from '../../../scheduling/fifo.ts'
import { privateMembers } from '../private-members.ts'
import type { RawConnection } from './strangers.ts'

/** Makes an encrypter pass on each encrypted frame in one piece [one-write-per-frame]. */
export function inOnePiece<Encrypter extends ConnectionEncrypter>(encrypter: Encrypter): Encrypter {
  const { secureInbound, secureOutbound } = encrypter
  encrypter.secureInbound = (stream, options) => secureInbound.call(encrypter, joining(stream), options)
  encrypter.secureOutbound = (stream, options) => secureOutbound.call(encrypter, joining(stream), options)
  return encrypter
}

function joining(stream: MessageStream): MessageStream {
  const { send } = stream
  const { socket } = stream as Partial<RawConnection>
  /** Large writes that the socket may still need, each with `sentBytes` after it. */
  const unwritten = new Fifo<{ readonly bytes: Uint8Array; readonly end: number }>()
  let sentBytes = 0
  stream.send = (data) => {
    const whole = data.subarray()
    sentBytes += whole.length
    // The encrypter has made these packets for this one write.
    if (!ArrayBuffer.isView(data)) {
      for (const part of data) if (part.buffer !== whole.buffer) free(part)
      if (socket !== undefined && hasOwnBuffer(whole)) unwritten.push({ bytes: whole, end: sentBytes })
    }
    const hasRoom = send.call(stream, whole)
    while (unwritten.size > 0) {
      const writtenBytes = sentBytes - stream.writeBufferLength - socket!.writableLength
      if (unwritten.first!.end > writtenBytes) break
      free(unwritten.shift()!.bytes)
    }
    return hasRoom
  }
  return stream
}

/** Fields of a yamux 8 stream. */
interface Windowed {
  readonly state: number
  readonly recvWindow: number
  recvWindowCapacity: number
  sendWindowUpdate(): void
}

/** `StreamState.Established`: in this state, an update only reports the window. */
const ESTABLISHED = 3

/** Renews the window of a stream when half of it is used [renew-window-at-half]. */
export function renewWindowLate(given: Stream): void {
  const stream = privateMembers<Windowed>(given, '@libp2p/yamux', {
    state: 'number',
    recvWindow: 'number',
    recvWindowCapacity: 'number',
    sendWindowUpdate: 'function',
  })
  const { sendWindowUpdate } = stream
  stream.sendWindowUpdate = () => {
    const { state, recvWindow, recvWindowCapacity } = stream
    if (state !== ESTABLISHED || recvWindowCapacity < recvWindow / 2) sendWindowUpdate.call(stream)
  }
}
