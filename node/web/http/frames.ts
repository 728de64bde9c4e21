// A message as the bytes that go to a client. A broadcast is encoded once, and all sockets send the same bytes.
//
// - [shared-frame-counts-once] A frame that waits in many sockets is in memory once, so only one of their users holds it: the
//   first who has not read it yet. Otherwise a large message to a large room would look like a full gateway.

import { MARK_BYTES } from './backlog.ts'
import { type Budget, BYTES_OF } from './budget.ts'
import type { SetHeldBytes } from './holdings.ts'
import { piecesOf } from './protocol.ts'
import { eventOf } from './stream-socket.ts'

/** One write to a socket. A mark can stand only between two of them. Without `fin`, it is a fragment of RFC 6455. */
export interface FramePart {
  readonly bytes: Uint8Array
  readonly binary: boolean
  readonly fin: boolean
}

export class SharedFrame {
  readonly parts: readonly FramePart[]
  readonly byteLength: number
  #readers: Set<{ readonly budget: Budget }> | undefined
  #holding: SetHeldBytes | undefined

  /** For a raw WebSocket, which gets a large message in fragments. */
  static ofPayload(payload: string | Uint8Array): SharedFrame {
    const binary = typeof payload !== 'string'
    const bytes = binary ? payload : Buffer.from(payload)
    const parts: FramePart[] = []
    let from = 0
    for (; bytes.length - from > MARK_BYTES; from += MARK_BYTES)
      parts.push({ bytes: bytes.subarray(from, from + MARK_BYTES), binary, fin: false })
    parts.push({ bytes: from === 0 ? bytes : bytes.subarray(from), binary, fin: true })
    return new SharedFrame(parts)
  }

  /** For our client, which gets a large message in pieces. */
  static ofMessage(text: string, isStream: boolean): SharedFrame {
    return new SharedFrame(
      piecesOf(text).map((piece) => ({
        bytes: Buffer.from(isStream ? eventOf(piece) : piece),
        binary: false,
        fin: true,
      })),
    )
  }

  private constructor(parts: readonly FramePart[]) {
    this.parts = parts
    this.byteLength = parts.reduce((sum, { bytes }) => sum + bytes.length, 0)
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
