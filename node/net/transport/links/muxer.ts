// libp2p's yamux, except that a frame for a closed connection is lost instead of throwing.
//
// yamux sends some frames where nobody can catch an error, such as the first frame of a stream, in a microtask of its
// own. If the connection has closed meanwhile, that would end the process. Streams still learn of the end, by their
// event `close`.
//
// An unauthenticated peer may open only a few streams. yamux limits only the open ones, but a frame of 12 bytes can open and
// reset a stream, which takes half a millisecond.

import type { StreamMuxerFactory } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { UNAUTHENTICATED_STREAMS } from '../limits.ts'
import { privateMembers } from '../private-members.ts'
import { trustedMuxers } from './strangers.ts'

/** All frames of yamux 8 leave through this method. */
interface YamuxSender {
  send: (frame: unknown) => boolean
}

export function calmYamux(): StreamMuxerFactory {
  const factory = yamux()()
  const { createStreamMuxer } = factory
  factory.createStreamMuxer = (connection) => {
    const muxer = createStreamMuxer.call(factory, connection)
    limitStreams(privateMembers<YamuxStreamOpener>(muxer, '@libp2p/yamux', { incomingStream: 'function' }))
    const sending = privateMembers<YamuxSender>(muxer, '@libp2p/utils', { send: 'function' })
    const { send } = sending
    sending.send = (frame) => {
      try {
        return send.call(muxer, frame)
      } catch (cause) {
        connection.abort(new Error('the connection is closed', { cause }))
        return true // After false, the sender would wait for room.
      }
    }
    return muxer
  }
  return factory
}

/** The method of yamux 8 that opens a stream for the other side. If it throws, the connection ends. */
interface YamuxStreamOpener {
  incomingStream: (id: number) => void
}

function limitStreams(muxer: YamuxStreamOpener): void {
  const { incomingStream } = muxer
  let opened = 0
  muxer.incomingStream = (id) => {
    if (++opened > UNAUTHENTICATED_STREAMS && !trustedMuxers.has(muxer)) throw new Error('too many streams')
    incomingStream.call(muxer, id)
  }
}
