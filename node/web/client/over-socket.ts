// A connection that is one WebSocket.

import { encodeMessage, PROTOCOLS } from '../http/protocol.ts'
import { type Connect, withRoom } from './connection.ts'
import type { ClientError } from './error.ts'
import { refusalOfOffer } from './over-stream.ts'

export const overSocket: Connect = ({ url, room, onMessage, onLost }) => {
  const socket = new WebSocket(withRoom(url, room).replace(/^http/, 'ws'), [...PROTOCOLS])
  socket.onerror = socket.onclose = () => onLost(new Error(`no WebSocket to ${url}`))
  socket.onmessage = ({ data }) => onMessage(data)
  return {
    send(message, body) {
      const send = () => socket.send(encodeMessage(message, body))
      if (socket.readyState === socket.OPEN) send()
      else socket.onopen = send
    },
    close() {
      socket.onopen = socket.onmessage = socket.onerror = socket.onclose = null
      socket.close()
    },
  }
}

/**
 * For a client without the event stream, whose answer would say why a WebSocket was refused: browsers hide that. So after a socket
 * that has brought nothing, this asks the gateway about the protocols, and gives a refusal as the cause of the next such socket.
 */
export function overSocketAlone(): Connect {
  const refusals = new Map<string, ClientError | undefined>()
  return ({ url, room, onMessage, onLost }) => {
    let hasHeard = false
    return overSocket({
      url,
      room,
      onMessage(text) {
        hasHeard = true
        refusals.delete(url)
        onMessage(text)
      },
      onLost(cause) {
        if (!hasHeard) void refusalOfOffer(url).then((refusal) => refusals.set(url, refusal))
        onLost(refusals.get(url) ?? cause)
      },
    })
  }
}
