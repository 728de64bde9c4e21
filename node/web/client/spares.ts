// Further connections, for a client whose gateway is overdue. A lost machine closes nothing, and a load balancer may go on
// choosing it for a minute. But a slow network is just as silent, so the client keeps its connection until a spare is welcomed.

import { type ClientMessage, decodeGatewayMessage } from '../http/protocol.ts'
import type { Connect, GatewayLine, LineListener } from './connection.ts'

/** Browsers open six connections to a host. */
const MOST_SPARES = 5

export class Spares {
  /** How many were asked for. Each goes to the next gateway. */
  count = 0
  readonly #open = new Set<GatewayLine>()
  #isClosed = false

  /** If the gateway welcomes `hello`, `adopt` takes the connection over. Its result, if any, hears the welcome and all that follows. */
  dial(
    connect: Connect,
    url: string,
    hello: ClientMessage,
    adopt: (connection: GatewayLine) => LineListener | undefined,
  ): void {
    if (this.#isClosed || this.#open.size >= MOST_SPARES) return
    let listener: LineListener | undefined = {
      onLost: () => {
        this.#open.delete(connection)
        connection.close()
      },
      onMessage: (text) => {
        if (decodeGatewayMessage(text).message.kind !== 'welcome') return // A gateway that refuses also closes.
        this.#open.delete(connection)
        listener = adopt(connection)
        listener?.onMessage(text)
      },
    }
    const connection = connect({
      url,
      onMessage: (text) => listener?.onMessage(text),
      onLost: (cause) => listener?.onLost(cause),
    })
    this.#open.add(connection)
    connection.send(hello)
  }

  close(): void {
    this.#isClosed = true
    for (const connection of this.#open) connection.close()
  }
}
