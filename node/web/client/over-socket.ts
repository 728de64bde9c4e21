// A connection that is one WebSocket.

import { decodeGatewayMessage, encodeMessage, SUBPROTOCOL } from '../http/protocol.ts'
import { type Connect, Silence } from './connection.ts'

export const overSocket: Connect = ({ url, session, token, patienceMs, onMessage, onLost }) => {
  const socket = new WebSocket(url.replace(/^http/, 'ws'), SUBPROTOCOL)
  let isClosed = false
  const lose = (cause: unknown): void => {
    if (!isClosed) onLost(cause)
  }
  const awaitSign = () => setTimeout(() => lose(new Silence(url)), patienceMs)
  let silence = awaitSign()

  const send = (text: string): void => {
    if (socket.readyState === socket.OPEN) socket.send(text)
  }
  const greet = (): void => {
    token().then((token) => send(encodeMessage({ kind: 'hello', session, token })), lose)
  }
  socket.onopen = greet
  socket.onerror = socket.onclose = () => lose(new Error(`no WebSocket to ${url}`))
  socket.onmessage = ({ data }) => {
    if (isClosed) return
    clearTimeout(silence)
    silence = awaitSign()
    try {
      const { message, body } = decodeGatewayMessage(data)
      if (message.kind === 'renew') greet()
      else onMessage(message, body)
    } catch (error) {
      lose(error)
    }
  }

  return {
    keepsOrder: true,
    send: (message, body) => send(encodeMessage(message, body)),
    close() {
      isClosed = true
      clearTimeout(silence)
      socket.close()
    },
  }
}
