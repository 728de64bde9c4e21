// The peer through which an app's requests go. It is usually the same for the life of the process, but not after an edit in a dev
// server, or when the process gives up the data directory or takes it over (tenancy.ts).
//
// - [requests-end-with-their-peer] A call is numbered under its peer's boot, so it cannot be repeated through another peer. While
//   the peer changes, new requests wait here, and the open ones finish at the old peer.
// - [waiting-keeps-order] The next peer gets the waiting requests in their order, before any later one.

import { AsyncResource } from 'node:async_hooks'
import type { CallOptions } from '../api/call-options.ts'
import { MeshError } from '../api/errors.ts'
import { nodeClosed } from '../driver/mesh-handle.ts'
import { timeoutOf } from '../kernel/call/long-calls.ts'
import type { RealNode } from '../peer/real-node.ts'
import { until } from '../ports/real-world.ts'
import { NO_LIMIT_MS } from '../ports/timing.ts'

export type PeerWaitOptions = Pick<CallOptions, 'timeoutMs'> & { readonly signal?: AbortSignal | undefined }

export const WHY_NO_PEER = 'the peer of this process is starting again'

export class CurrentPeer {
  /** Is called for each new peer, and at the close. */
  readonly listeners = new Set<() => void>()
  /** The newest peer, also while it takes no requests. Undefined before the first one. */
  newest: RealNode | undefined
  readonly #waiting = new Set<(peer: RealNode | undefined) => void>()
  #isPaused = true
  #isClosed = false
  /** The open requests that are no calls. The runtime knows of calls itself. */
  #requests = 0

  /** Undefined while requests have to wait. A peer that has ended for good refuses them itself. */
  get ready(): RealNode | undefined {
    return this.#isPaused ? undefined : this.newest
  }
  get isClosed(): boolean {
    return this.#isClosed
  }
  get hasWaiting(): boolean {
    return this.#waiting.size > 0
  }

  closedError(): Error {
    return nodeClosed(this.newest?.failure)
  }

  /** Lets new requests wait. Resolves with whether the open ones have ended in time [requests-end-with-their-peer]. */
  drain(timeoutMs: number): Promise<boolean> {
    const peer = this.newest
    this.#isPaused = true
    return until(
      () => !peer || peer.isEnding || (this.#requests === 0 && !peer.runtime.hasOwnCalls),
      timeoutMs,
    )
  }

  /** Ends the pause, with a new peer or the same. */
  use(peer: RealNode): void {
    const isNew = peer !== this.newest
    this.newest = peer
    for (const start of [...this.#waiting]) start(peer) // [waiting-keeps-order]
    this.#isPaused = false
    if (isNew) for (const listener of [...this.listeners]) listener()
  }

  close(): void {
    this.#isClosed = true
    this.#isPaused = false
    for (const start of [...this.#waiting]) start(undefined)
    for (const listener of [...this.listeners]) listener()
  }

  /** Runs `request` with the ready peer, or waits for one within the limits of `options`. */
  async run<Result>(
    request: (peer: RealNode) => Promise<Result>,
    options: PeerWaitOptions = {},
  ): Promise<Result> {
    const counted = async (peer: RealNode): Promise<Result> => {
      this.#requests++
      try {
        return await request(peer)
      } finally {
        this.#requests--
      }
    }
    return this.ready ? counted(this.ready) : this.wait(counted, options)
  }

  /** Calls `start` with the next peer, in the asynchronous context of the caller. */
  wait<Result>(
    start: (peer: RealNode) => Result | Promise<Result>,
    options: PeerWaitOptions = {},
  ): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    const { signal } = options
    const inContext = AsyncResource.bind(async (peer: RealNode) => start(peer))
    const end = (outcome: RealNode | Error | undefined): void => {
      this.#waiting.delete(end)
      clearTimeout(timer)
      signal?.removeEventListener('abort', cancel)
      if (outcome === undefined || outcome instanceof Error) reject(outcome ?? this.closedError())
      else resolve(inContext(outcome))
    }
    const unsent = { executed: 'no', cause: signal?.reason } as const
    const cancel = (): void =>
      end(
        new MeshError(
          'CALL_CANCELLED',
          'the request was cancelled before it was sent, so nothing happened',
          unsent,
        ),
      )
    const late = (): void =>
      end(new MeshError('MESH_UNAVAILABLE', `${WHY_NO_PEER}, and nothing was sent. Try again`, unsent))
    const timer = setTimeout(late, Math.min(NO_LIMIT_MS, timeoutOf(options)))
    this.#waiting.add(end)
    signal?.addEventListener('abort', cancel)
    if (this.#isClosed) end(undefined)
    else if (signal?.aborted) cancel()
    return promise
  }
}
