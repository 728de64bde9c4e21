// Watches all large messages of a simulated mesh, and finds the bytes that one peer is sent twice.

import { hash } from 'node:crypto'
import { machineOf, type PeerId } from '../../mesh/ids.ts'
import { LARGE_BYTES } from '../../mesh/large-messages.ts'
import type { SimMesh } from '../../testnet/in-process/mesh.ts'

/** The large byte arrays in a value. */
function largeIn(value: unknown): Uint8Array[] {
  if (value instanceof Uint8Array) return value.length >= LARGE_BYTES ? [value] : []
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(largeIn) : []
}

export class Copies {
  /** Each second copy, in words. */
  readonly repeated: string[] = []
  readonly #sent = new Set<string>()
  #isStopped = false

  constructor({ network, clock }: SimMesh) {
    const { trace, traceService } = network
    const note = (from: PeerId, to: PeerId, kind: string, what: string): void => {
      if (this.#isStopped || machineOf(from) === machineOf(to)) return
      if (this.#sent.has(`${to} ${what}`))
        this.repeated.push(
          `${clock.now.toFixed(1)} ${from} sends ${to} a second copy of ${what}, in "${kind}"`,
        )
      this.#sent.add(`${to} ${what}`)
    }
    network.trace = (from, to, message) => {
      trace?.(from, to, message)
      if (!('proofs' in message)) return
      for (const [n, { length }] of message.proofs.entries())
        if (length >= LARGE_BYTES) note(from, to, message.kind, `block ${message.from + n} of ${message.log}`)
    }
    network.traceService = (from, to, frame) => {
      traceService?.(from, to, frame)
      if (frame.service === 'attached') return // Its content was traced at its sender.
      // A repeated frame has another envelope, at either end of its bytes.
      for (const bytes of largeIn(frame.body))
        note(
          from,
          frame.to ?? to,
          frame.service,
          `bytes ${hash('sha1', bytes.subarray(-LARGE_BYTES / 2, -LARGE_BYTES / 4)).slice(0, 8)}`,
        )
    }
  }

  /** A link is lost, so anything may be sent again from now on. */
  stop(): void {
    this.#isStopped = true
  }

  /** Another transfer begins, which may need the same bytes. */
  forget(): void {
    this.#sent.clear()
  }
}
