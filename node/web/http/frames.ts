// A message as the bytes that go to a client. A broadcast is framed once, and all sockets write the same bytes.
//
// - [shared-frame-counts-once] A frame that waits in many sockets is in memory once, so only one of their users holds it: the
//   first who has not read it yet. Otherwise a large message to a large room would look like a full gateway.

import { type Budget, BYTES_OF } from './budget.ts'
import type { SetHeldBytes } from './holdings.ts'

/** The first byte of an unfragmented frame (RFC 6455, 5.2). */
const FIRST_BYTE = { text: 0x81, binary: 0x82 } as const

/** `ws` would frame the payload again for each socket. A server masks nothing, and the gateway compresses nothing. */
export function webSocketFrame(payload: string | Uint8Array): Buffer {
  const isText = typeof payload === 'string'
  const length = Buffer.byteLength(payload)
  const start = length < 126 ? 2 : length < 2 ** 16 ? 4 : 10
  const frame = Buffer.allocUnsafe(start + length)
  frame[0] = isText ? FIRST_BYTE.text : FIRST_BYTE.binary
  frame[1] = start === 2 ? length : start === 4 ? 126 : 127
  if (start === 4) frame.writeUInt16BE(length, 2)
  if (start === 10) frame.writeBigUInt64BE(BigInt(length), 2)
  if (isText) frame.write(payload, start)
  else frame.set(payload, start)
  return frame
}

export class SharedFrame {
  readonly bytes: Buffer
  #readers: Set<{ readonly budget: Budget }> | undefined
  #holding: SetHeldBytes | undefined

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }

  /** Counts the frame as unread [shared-frame-counts-once]. Returns the function to call when it has left the socket. */
  hold(budget: Budget): () => void {
    this.#readers ??= new Set()
    const [readers, reader, entry] = [this.#readers, { budget }, budget.hold(BYTES_OF.chunk)]
    if (readers.add(reader).size === 1) this.#holding = budget.hold(this.bytes.length)
    return () => {
      const [holder, next] = readers
      readers.delete(reader)
      entry(0)
      if (holder !== reader) return
      this.#holding?.(0)
      this.#holding = next?.budget.hold(this.bytes.length)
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
