// libp2p's yamux, except that a frame for a closed connection is lost instead of throwing.
//
// yamux sends some frames where nobody can catch an error, such as the first frame of a stream, in a microtask of its
// own. If the connection has closed meanwhile, that would end the process. Streams still learn of the end, by their
// event `close`.

import type { StreamMuxerFactory } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'

/** All frames of yamux 8 leave through this method. It is not part of the interface, so its presence is checked. */
interface Sending {
  send?: (frame: unknown) => boolean
}

export function calmYamux(): StreamMuxerFactory {
  const factory = yamux()()
  const { createStreamMuxer } = factory
  factory.createStreamMuxer = (connection) => {
    const muxer = createStreamMuxer.call(factory, connection)
    const sending = muxer as Sending
    const { send } = sending
    if (send === undefined) return muxer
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
