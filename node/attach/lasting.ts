// Watches, feeds and sockets that go on from one peer of a process to the next (current-peer.ts). Each begins anew there.

import type { ActorClass } from '../api/actor.ts'
import type { ChangesOptions } from '../api/indexes.ts'
import { wasTakenBack } from '../api/lineage.ts'
import { outside } from '../api/running-call.ts'
import type { WatchState } from '../api/watch.ts'
import { MESH } from '../driver/mesh-handle.ts'
import type { HostPath, PathRequest } from '../modules/connections/host-path.ts'
import type { PassEnd } from '../modules/queries/feed/change-feed.ts'
import type { FeedEntry } from '../modules/queries/feed/feed-loops.ts'
import type { Following } from '../modules/watches/reader.ts'
import { NOT_BEGUN } from '../modules/watches/subscription.ts'
import type { RealNode } from '../peer/real-node.ts'
import { NO_LIMIT_MS } from '../ports/timing.ts'
import type { Runtime } from '../runtime.ts'
import { type CurrentPeer, WHY_NO_PEER } from './current-peer.ts'

type State = WatchState<unknown>
type Listener = (state: State) => void

/** Begins a watch at one peer. Throws if the watch is invalid there. */
export type Follow = (runtime: Runtime, listener: Listener) => Following

/**
 * The first value at each peer is as fresh as a read [first-value-is-fresh]. So values never go back, unless a host has lost records
 * that a relaxed policy had deferred.
 */
export class LastingWatch implements Following {
  readonly #current: CurrentPeer
  readonly #follow: Follow
  readonly #listener: Listener
  readonly #awaitingFresh = new Set<() => void>()
  /** `restarts`: what to add to this peer's count; undefined before its first value. */
  #at: { readonly peer: RealNode; following?: Following; restarts?: number } | undefined
  #state: State = NOT_BEGUN

  constructor(current: CurrentPeer, follow: Follow, listener: Listener) {
    this.#current = current
    this.#follow = follow
    this.#listener = listener
    current.listeners.add(this.#begin)
    this.#begin()
  }

  fresh(): Promise<void> {
    return new Promise((resolve) => {
      this.#awaitingFresh.add(resolve)
      if (this.#at?.restarts !== undefined) this.#refresh(resolve)
    })
  }

  why(): string | Error {
    if (this.#at?.peer.isClosing) return WHY_NO_PEER
    return this.#at?.peer[MESH].silentHolder?.() ?? this.#at?.following?.why() ?? ''
  }

  stop(): void {
    this.#current.listeners.delete(this.#begin)
    this.#at?.following?.stop()
    this.#at = undefined
  }

  readonly #begin = (): void => {
    const { newest: peer, isClosed } = this.#current
    if (isClosed) return this.#fail(this.#current.closedError())
    if (peer === undefined || peer.isClosing) return
    this.#at?.following?.stop()
    this.#at = { peer }
    const at = this.#at
    const listener: Listener = (state) => {
      if (this.#at !== at) return
      if (state.isOver && peer.isClosing) return this.#show({ ...this.#state, live: false })
      const isFirst = at.restarts === undefined
      const { hasValue, restarts, lineage } = this.#state
      at.restarts ??= hasValue ? restarts - state.restarts + Number(wasTakenBack(lineage, state.lineage)) : 0
      const waiting = isFirst ? [...this.#awaitingFresh] : []
      this.#show(at.restarts === 0 ? state : { ...state, restarts: state.restarts + at.restarts })
      for (const resolve of waiting) this.#refresh(resolve)
    }
    try {
      at.following = outside(() => this.#follow(peer.runtime, listener))
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  /** If this peer ends first, the next one is asked. */
  #refresh(resolve: () => void): void {
    const at = this.#at
    const done = (): void => {
      if (at !== this.#at || at?.peer.isClosing) return
      this.#awaitingFresh.delete(resolve)
      resolve()
    }
    at?.following?.fresh().then(done, () => {})
  }

  #show(state: State): void {
    this.#state = state
    this.#listener(state)
  }

  #fail(error: Error): void {
    queueMicrotask(() => this.#show({ ...this.#state, isOver: true, error }))
  }
}

/** The next peer begins after the last change that has arrived, and reads to the same end [finite-pass-keeps-cut]. */
export async function* lastingChanges(
  current: CurrentPeer,
  type: string | ActorClass,
  { after, ...options }: ChangesOptions,
): AsyncGenerator<readonly FeedEntry[], undefined> {
  let end: PassEnd | undefined
  for (;;) {
    const peer = current.ready ?? (await current.wait((next) => next, { ...options, timeoutMs: NO_LIMIT_MS }))
    try {
      for await (const [changes, itsEnd] of peer.runtime.queries.relayedChanges(
        type,
        { ...options, after },
        end,
      )) {
        end ??= itsEnd
        after = changes.at(-1)?.cursor ?? after
        yield changes
      }
      if (!peer.isClosing) return
    } catch (error) {
      if (!peer.isClosing) throw error
    }
    await peer.closed
    if (current.ready === peer) throw current.closedError()
  }
}

/** The sockets stay in the process. To them, the end of their peer is like that of a host: they join again. */
export function lastingPath(current: CurrentPeer, request: PathRequest): HostPath {
  const peer = current.newest?.isClosing === false ? current.newest : undefined
  const again = (): void => {
    // An open `path` could find the next host first. The sockets would stay with `peer`, and lose their inputs at its end.
    path?.close()
    request.hear({ kind: 'waiting', why: WHY_NO_PEER })
  }
  const path: HostPath | undefined = peer?.runtime.connections.pathTo({
    ...request,
    target: peer.runtime.targetOf(request.target),
    fail: (error) => (peer.isClosing ? again() : request.fail(error)),
  })
  current.listeners.add(again)
  return {
    look: () => (path ? path.look() : again()),
    send: (...frame) => path?.send(...frame),
    lagMs: () => path?.lagMs() ?? 0,
    close: () => {
      current.listeners.delete(again)
      path?.close()
    },
  }
}
