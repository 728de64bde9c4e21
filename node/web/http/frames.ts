// A message as the bytes that go to a client. A broadcast is encoded and framed once, and all sockets send the same bytes.
//
// - [shared-frame-counts-once] A frame that waits in many sockets is in memory once, so only one of their users holds it: the
//   first who has not read it yet. Otherwise a large message to a large room would look like a full gateway.

import { MARK_BYTES } from './backlog.ts'
import { type Budget, BYTES_OF } from './budget.ts'
import type { SetHeldBytes } from './holdings.ts'
import { piecesOf } from './protocol.ts'
import { eventOf } from './stream-socket.ts'
import { webSocketFrame } from './ws-library.ts'

export class SharedFrame {
  /** Each is one write to a socket. A mark can stand only between two of them. */
  readonly parts: readonly Uint8Array[]
  readonly byteLength: number
  #readers: Set<{ readonly budget: Budget }> | undefined
  #holding: SetHeldBytes | undefined

  /** For a raw WebSocket, which gets a large message in fragments. */
  static ofPayload(payload: string | Uint8Array): SharedFrame {
    const isText = typeof payload === 'string'
    const bytes = isText ? Buffer.from(payload) : payload
    const parts: Uint8Array[] = []
    for (let from = 0; from === 0 || from < bytes.length; from += MARK_BYTES) {
      const kind = from > 0 ? 'continuation' : isText ? 'text' : 'binary'
      const to = from + MARK_BYTES
      parts.push(webSocketFrame(bytes.subarray(from, to), kind, to >= bytes.length))
    }
    return new SharedFrame(parts)
  }

  /** For our client, which gets a large message in pieces. */
  static ofMessage(text: string, isStream: boolean): SharedFrame {
    return new SharedFrame(
      piecesOf(text).map((piece) =>
        isStream ? Buffer.from(eventOf(piece)) : webSocketFrame(Buffer.from(piece), 'text', true),
      ),
    )
  }

  private constructor(parts: readonly Uint8Array[]) {
    this.parts = parts
    this.byteLength = parts.reduce((sum, { length }) => sum + length, 0)
  }

  /** Counts the frame as unread [shared-frame-counts-once]. Returns the function to call when it has left the socket. */
  hold(budget: Budget): () => void {
    this.#readers ??= new Set()
    const [readers, reader, entry] = [this.#readers, { budget }, budget.hold(BYTES_OF.chunk)]
    if (readers.add(reader).size === 1) this.#holding = budget.hold(this.byteLength)
    return () => {
      const [holder, next] = readers
      readers.delete(reader)
      entry(0)
      if (holder !== reader) return
      this.#holding?.(0)
      this.#holding = next?.budget.hold(this.byteLength)
    }
  }
}

/** By the `shared` argument of `ActorSocket.subscribe`, and then by the form that a client needs. */
const ofMessages = new WeakMap<object, Map<string, unknown>>()

/** Runs `make` once for all sockets that need this `form` of one message. */
export function onceFor<Made>(shared: object, form: string, make: () => Made): Made {
  const forms = ofMessages.get(shared) ?? new Map<string, unknown>()
  if (!forms.has(form)) ofMessages.set(shared, forms.set(form, make()))
  return forms.get(form) as Made
}
