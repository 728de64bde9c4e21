// Tells a person what has blocked this peer's event loop (blocked-loop.ts), and what to do about it.

import type { LoopBlock } from '../../scheduling/blocked-loop.ts'

/** The same cause is reported again after this time, or if it has blocked twice as long. */
const REPEAT_MS = 60_000
/** At most this many methods are named. */
const MAX_NAMED = 3

const IN_ACTOR =
  "Give its class the option isolation: 'worker', or split the work with awaits of setImmediate"
const IN_APP = 'Move long work to a worker thread, or split it with awaits of setImmediate'
const IN_EITHER = `If it is the method, give its class the option isolation: 'worker'. Otherwise: ${IN_APP}`
const IN_MESH = 'Check that the machine has free memory and CPU time. If it has, please report this as a bug'
const OUTSIDE = 'code outside actors (the app, a garbage collection, or a pause of the whole process)'

export class LoopBlockWarnings {
  readonly #busyTimeoutMs: number
  readonly #told = new Map<string, { readonly at: number; readonly ms: number }>()

  constructor(busyTimeoutMs: number) {
    this.#busyTimeoutMs = busyTimeoutMs
  }

  /**
   * Undefined if the cause was reported recently. `awaiting`: the methods that have begun and not ended, as
   * `type.method`.
   */
  toReport(block: LoopBlock, awaiting: readonly string[], now: number): string | undefined {
    const [cause, help] = causeOf(block, awaiting)
    for (const [known, { at }] of this.#told) if (now - at >= REPEAT_MS) this.#told.delete(known)
    if (block.ms < 2 * (this.#told.get(cause)?.ms ?? 0)) return undefined
    this.#told.set(cause, { at: now, ms: block.ms })
    return `the event loop was blocked for ${seconds(block.ms)} by ${cause}. This peer was unresponsive during that time, and loses its actors if a block lasts ${seconds(this.#busyTimeoutMs)} (settings.busyTimeoutMs, --busy-timeout). ${help}`
  }
}

function causeOf({ ms, longest }: LoopBlock, awaiting: readonly string[]): readonly [string, string] {
  const { method, hadAwaited, ownWork } = longest
  if (longest.ms < ms / 2 && hadAwaited !== true)
    return [
      `many pieces of work in a row${method === undefined ? '' : `, the longest in ${method}`}`,
      `Make fewer calls at a time, or add peers${method === undefined ? '' : ". A class that computes can have the option isolation: 'worker'"}`,
    ]
  if (ownWork !== undefined)
    return [`the mesh's own ${ownWork}, or a pause of the process during it`, IN_MESH]
  if (method !== undefined && !hadAwaited) return [method, IN_ACTOR]
  const methods = method === undefined ? [...new Set(awaiting)].slice(0, MAX_NAMED) : [method]
  if (methods.length === 0) return [OUTSIDE, IN_APP]
  return [`${methods.join(' or ')} after an await, or by ${OUTSIDE}`, IN_EITHER]
}

const seconds = (ms: number): string => `${Number((ms / 1000).toFixed(1))} s`
