// What a session needs of a transport. Both transports speak the messages of the WebSocket.

import type { ClientMessage, GatewayMessage } from '../http/protocol.ts'

/** Its first message is a `welcome`. It calls back neither before `Connect` has returned nor after `close()`. */
export interface Connection {
  /** Whether calls arrive in the order in which they were sent. */
  readonly keepsOrder: boolean
  send(message: ClientMessage, body?: string): void
  close(): void
}

export type Connect = (init: {
  readonly url: string
  readonly session: string
  readonly token: () => Promise<string | undefined>
  /** A gateway that is silent for so long counts as gone. */
  readonly patienceMs: number
  readonly onMessage: (message: GatewayMessage, body?: unknown) => void
  /** Also gets what `onMessage` throws. The session then closes the connection. */
  readonly onLost: (cause: unknown) => void
}) => Connection

export class Silence extends Error {
  constructor(url: string) {
    super(`${url} is silent`)
  }
}
