// A message as the bytes that go to a client. A broadcast is encoded once, and all sockets send the same bytes.
//
// - [shared-frame-counts-once] A frame that waits in many sockets is in memory once, so only one of their users holds it: the
//   first who has not read it yet. Otherwise a large message to a large room would look like a full gateway.

import { type Budget, BYTES_OF } from './budget.ts'
import type { SetHeldBytes } from './holdings.ts'

export class SharedFrame {
  readonly bytes: Uint8Array
  readonly binary: boolean
  #readers: Set<{ readonly budget: Budget }> | undefined
  #holding: SetHeldBytes | undefined

  constructor(payload: string | Uint8Array) {
    this.bytes = typeof payload === 'string' ? Buffer.from(payload) : payload
    this.binary = typeof payload !== 'string'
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
