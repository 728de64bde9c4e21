// Cancelled calls: an AbortSignal at the caller, and the running call's own signal at the host.

import { must } from '../../../mesh/invariant.ts'
import { MeshError } from '../../api/errors.ts'
import type { Attribution } from '../../api/running-call.ts'
import { runAppCode } from './app-code.ts'

/** A signal that is aborted as soon as `one` or `other` is. Undefined if both are undefined. */
export const anySignal = (one?: AbortSignal, other?: AbortSignal): AbortSignal | undefined =>
  one && other ? AbortSignal.any([one, other]) : (one ?? other)

/** Settles like `work`. After an abort, it rejects with the result of `abandon`, and ignores `work`. */
export async function unlessAborted<T>(
  signal: AbortSignal | undefined,
  work: Promise<T>,
  abandon: () => Error,
): Promise<T> {
  if (signal === undefined) return work
  work.catch(() => {})
  const { promise, reject } = Promise.withResolvers<never>()
  const abort = (): void => reject(abandon())
  if (signal.aborted) abort()
  signal.addEventListener('abort', abort, { once: true })
  try {
    return await Promise.race([work, promise])
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

/** Whether one call at its host was cancelled. The signal is made on demand, because most calls never use it. */
export class Cancellation {
  #controller: AbortController | undefined
  #cancelled = false
  /** Whose code the listeners of `signal` are, so that their errors and crashes are blamed on the actor (app-code.ts). */
  attribution: Attribution | undefined
  #listeners: (() => void)[] | undefined

  get isCancelled(): boolean {
    return this.#cancelled
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#cancelled) this.#controller.abort(reason())
    return this.#controller.signal
  }

  cancel(): void {
    if (this.#cancelled) return
    this.#cancelled = true
    runAppCode(this.attribution ?? {}, () => this.#controller?.abort(reason()))
    for (const heard of this.#listeners ?? []) heard()
  }

  /** Calls `heard` when the call is cancelled, or at once if it is cancelled already. */
  listen(heard: () => void): void {
    if (this.#cancelled) heard()
    else this.#listeners = [...(this.#listeners ?? []), heard]
  }

  unlisten(heard: () => void): void {
    this.#listeners = this.#listeners?.filter((each) => each !== heard)
  }
}

const reason = (): MeshError<'CALL_CANCELLED'> =>
  new MeshError('CALL_CANCELLED', 'the caller cancelled this call, or it timed out. End the method', {
    executed: 'unknown',
  })

/** A map with a limited size, which forgets its oldest entries. */
export class BoundedMap<Known = true> {
  readonly #limit: number
  readonly #texts = new Map<string, Known>()

  constructor(limit: number) {
    this.#limit = limit
  }

  get size(): number {
    return this.#texts.size
  }

  has(text: string): boolean {
    return this.#texts.has(text)
  }

  get(text: string): Known | undefined {
    return this.#texts.get(text)
  }

  delete(text: string): void {
    this.#texts.delete(text)
  }

  /** Returns `known`. */
  add(text: string, known: Known): Known {
    this.#texts.set(text, known)
    if (this.#texts.size > this.#limit)
      this.#texts.delete(must(this.#texts.keys().next().value, 'the oldest entry'))
    return known
  }
}
