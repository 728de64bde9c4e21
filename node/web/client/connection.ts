// What a client needs of a transport, and the choice between the two.

import type { ClientMessage } from '../http/protocol.ts'

/** Messages keep their order. The first is a `hello`, and the second waits for its answer. */
export interface GatewayLine {
  send(message: ClientMessage, body?: string): void
  /** `isFinal`: no other line will repeat what was sent, so it must still arrive [last-messages-count]. */
  close(isFinal?: boolean): void
}

export interface LineTarget {
  readonly url: string
  /** `<type>/<name>`, encoded as in a path. A proxy sends all lines with one room to one gateway, which ignores the room. */
  readonly room?: string | undefined
}

export interface LineListener {
  /** Gets each message, or each piece of a large one. */
  readonly onMessage: (text: string) => void
  /** The cause is a ClientError if a server has refused. The connection must then be closed. */
  readonly onLost: (cause: unknown) => void
}

/** It calls back neither before it has returned nor after `close()`. Throws if the URL cannot be used. */
export type Connect = (init: LineListener & LineTarget) => GatewayLine

export const withRoom = (url: string, room: string | undefined): string =>
  room ? `${url}${url.includes('?') ? '&' : '?'}mesh-room=${room}` : url

const HEAD_START_MS = 1000
/** After the first transport has hung. */
const SHORT_START_MS = 200
/** Where the first transport has worked, its next failures are more likely those of a peer behind a load balancer. */
const FORGIVEN = 2

/**
 * Also tries `second` if `first` fails or takes long, and keeps the one that answers first, as in Happy Eyeballs (RFC 8305).
 * Each connection begins with `first` again: browsers do not say whether it was blocked, or the network was down.
 */
export function either(first: Connect, second: Connect): Connect {
  let headStartMs = HEAD_START_MS
  let forgiven = 0
  return ({ onMessage, onLost, ...target }) => {
    const open = new Map<Connect, GatewayLine>()
    let timer: ReturnType<typeof setTimeout> | undefined
    let fallBack: (() => void) | undefined
    let isDecided = false
    let reason: unknown
    const closeExcept = (kept?: Connect, isFinal?: boolean): void => {
      isDecided = true
      fallBack = undefined
      clearTimeout(timer)
      for (const connect of open.keys()) if (connect !== kept) drop(connect, isFinal)
    }
    const drop = (connect: Connect, isFinal?: boolean): void => {
      open.get(connect)?.close(isFinal)
      open.delete(connect)
    }
    const begin = (connect: Connect): GatewayLine => {
      const connection = connect({
        ...target,
        onMessage(text) {
          if (!isDecided) headStartMs = connect === second && open.has(first) ? SHORT_START_MS : HEAD_START_MS
          forgiven = connect === first ? FORGIVEN : 0
          closeExcept(connect)
          onMessage(text)
        },
        onLost(cause) {
          if (connect === second || isDecided || reason === undefined) reason = cause // only HTTP tells why
          drop(connect)
          if (fallBack && forgiven-- <= 0) fallBack()
          if (open.size === 0) onLost(reason)
        },
      })
      open.set(connect, connection)
      return connection
    }
    return {
      send(message, body) {
        if (isDecided) return [...open.values()][0]?.send(message, body)
        fallBack = () => {
          fallBack = undefined
          clearTimeout(timer)
          begin(second).send(message)
        }
        timer = setTimeout(fallBack, headStartMs)
        try {
          begin(first).send(message)
        } catch {
          fallBack() // this runtime lacks the transport, or the page may not use it
        }
      },
      close: (isFinal) => closeExcept(undefined, isFinal),
    }
  }
}
